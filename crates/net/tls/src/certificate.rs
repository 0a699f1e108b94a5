//! What a certificate says about its owner.
//!
//! This file uses `x509-cert`, although `trust.rs` reads revocation lists with `x509-parser`. A
//! subject is the principal in ACLs, so it must be written by RFC 2253, and `x509-parser` escapes
//! nothing.

use std::{net::IpAddr, time::Duration};

use x509_cert::{
    attr::AttributeTypeAndValue,
    der::{Decode as _, Encode as _, oid::ObjectIdentifier},
    ext::pkix::{SubjectAltName, name::GeneralName},
    name::Name,
};

/// `O`, the organisation.
const ORGANISATION: ObjectIdentifier = ObjectIdentifier::new_unwrap("2.5.4.10");
/// The attributes that RFC 2253 writes with a keyword: CN, L, ST, O, OU, C, STREET, DC, UID.
const WITH_KEYWORD: [ObjectIdentifier; 9] = [
    ObjectIdentifier::new_unwrap("2.5.4.3"),
    ObjectIdentifier::new_unwrap("2.5.4.7"),
    ObjectIdentifier::new_unwrap("2.5.4.8"),
    ORGANISATION,
    ObjectIdentifier::new_unwrap("2.5.4.11"),
    ObjectIdentifier::new_unwrap("2.5.4.6"),
    ObjectIdentifier::new_unwrap("2.5.4.9"),
    ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.25"),
    ObjectIdentifier::new_unwrap("0.9.2342.19200300.100.1.1"),
];

/// The facts of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    /// The whole name as Kafka writes it (RFC 2253): the most specific part first.
    pub subject: String,
    /// The subject of its CA.
    pub issuer: String,
    /// As [`serial_number`] returns it.
    pub serial: String,
    /// The organisations in the name.
    pub organisations: Vec<String>,
    /// The host names and addresses that it is valid for.
    pub names: Vec<String>,
    /// Begin and end of its validity, since 1970.
    pub valid: (Duration, Duration),
}

impl Certificate {
    /// Reads a certificate in DER form. `None` if it is malformed.
    pub fn read(der: &[u8]) -> Option<Self> {
        let certificate = x509_cert::Certificate::from_der(der).ok()?;
        let body = certificate.tbs_certificate();
        let organisations = body.subject().iter().filter(|attribute| attribute.oid == ORGANISATION);
        let organisations = organisations
            .filter_map(|attribute| String::from_utf8(attribute.value.value().to_vec()).ok())
            .collect();
        let names = body.get_extension::<SubjectAltName>().ok().flatten();
        let names = names.into_iter().flat_map(|(_critical, names)| names.0);
        let validity = body.validity();
        Some(Self {
            subject: whole_name(body.subject()),
            issuer: whole_name(body.issuer()),
            serial: serial_of(body.serial_number().as_bytes()),
            organisations,
            names: names.filter_map(|name| shown(&name)).collect(),
            valid: (validity.not_before.to_unix_duration(), validity.not_after.to_unix_duration()),
        })
    }

    /// Whether clients that connect to `host` accept the certificate.
    pub fn is_for(&self, host: &str) -> bool {
        self.names.iter().any(|name| {
            name.eq_ignore_ascii_case(host)
                || name.strip_prefix('*').is_some_and(|rest| {
                    let first = host.len().checked_sub(rest.len()).filter(|at| *at > 0);
                    let (label, end) = first.map_or(("", ""), |at| {
                        (host.get(..at).unwrap_or(""), host.get(at..).unwrap_or(""))
                    });
                    !label.is_empty() && !label.contains('.') && end.eq_ignore_ascii_case(rest)
                })
        })
    }

    /// Whole days until it expires, seen at `now` since 1970; 0 if it has expired.
    pub fn days_left(&self, now: Duration) -> u64 {
        self.valid.1.saturating_sub(now).as_secs() / 86_400
    }
}

/// A serial number as `openssl x509 -serial` prints it, from the forms of other tools too.
pub fn serial_number(given: &str) -> Option<String> {
    let given = given.trim().to_uppercase().replace(':', "");
    let digits = given.trim_start_matches("SERIAL=").trim_start_matches("0X");
    let is_number = !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let digits = digits.trim_start_matches('0');
    let zeros = if digits.is_empty() { 2 } else { digits.len() % 2 };
    is_number.then(|| "0".repeat(zeros) + digits)
}

pub(crate) fn serial_of(bytes: &[u8]) -> String {
    serial_number(&hex(bytes)).unwrap_or_default()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// RFC 2253 writes the last part first.
pub(crate) fn whole_name(name: &Name) -> String {
    let mut parts = Vec::new();
    for part in name.iter_rdn() {
        let values: Vec<String> = part.iter().map(written).collect();
        parts.push(values.join("+"));
    }
    parts.reverse();
    parts.join(",")
}

/// An attribute as RFC 2253 writes it.
fn written(attribute: &AttributeTypeAndValue) -> String {
    if WITH_KEYWORD.contains(&attribute.oid) {
        return attribute.to_string();
    }
    format!("{}=#{}", attribute.oid, hex(&attribute.value.to_der().unwrap_or_default()))
}

fn shown(name: &GeneralName) -> Option<String> {
    match name {
        GeneralName::DnsName(name) => Some(name.to_string()),
        GeneralName::IpAddress(bytes) => {
            let bytes = bytes.as_bytes();
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            let address = v4.or_else(|_other| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
            address.ok().map(|address| address.to_string())
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_has_the_keywords_that_kafkas_acls_name() {
        let subject = "UID=u,CN=a\\, b,OU=ou,O=o,STREET=s,L=l,ST=st,C=DE,DC=org";
        assert_eq!(whole_name(&subject.parse().unwrap()), subject);
    }

    #[test]
    fn a_serial_number_is_the_same_as_each_tool_prints_it() {
        for given in ["0AF1", "af1", "00:0a:f1", "serial=0AF1\r\n", "0xaf1"] {
            assert_eq!(serial_number(given), Some(serial_of(&[0, 10, 0xf1])), "{given}");
        }
        assert_eq!(["", "alice.pem", "0"].map(serial_number), [None, None, Some("00".into())]);
    }

    #[test]
    fn a_serial_number_of_any_length_is_read() {
        assert_eq!(serial_of(&vec![1; 40_000]).len(), 80_000);
    }
}
