//! Checks a node's own certificate as its clients and the other nodes will.

use rustls::{
    CertificateError as Invalid, Error,
    client::verify_server_cert_signed_by_trust_anchor,
    pki_types::{CertificateDer, UnixTime},
    server::ParsedCertificate,
};

use crate::{
    Certificate, Failure,
    provider::provider,
    trust::{Trust, facts},
};

/// Why others would refuse a certificate.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{cause}; next: {next}")]
pub struct Flaw {
    pub kind: FlawKind,
    pub cause: String,
    /// What the operator should do.
    pub next: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FlawKind {
    /// It has expired or is not valid yet, so nobody accepts it.
    Dates,
    /// It does not lead to the CAs that this node trusts. Clients may trust others.
    Chain,
    /// It lacks this name. Clients may not check names.
    Name(String),
    Other,
}

impl From<Error> for Flaw {
    fn from(why: Error) -> Self {
        let why = Failure(why);
        let kind = match &why.0 {
            Error::InvalidCertificate(
                Invalid::ExpiredContext { .. } | Invalid::NotValidYetContext { .. },
            ) => FlawKind::Dates,
            _ if why.is_unknown_ca() => FlawKind::Chain,
            _ => FlawKind::Other,
        };
        Self { kind, cause: why.cause(), next: why.next() }
    }
}

/// The own certificate and each issuer up to the CA. Of issuers with one name the newest counts.
pub(crate) fn path(chain: &[CertificateDer<'_>], trust: &Trust) -> Vec<Certificate> {
    let mut path = facts(chain);
    let mut rest = [path.split_off(1), trust.authorities.clone()].concat();
    while let Some(last) = path.last().filter(|last| last.issuer != last.subject)
        && let Some(next) = rest
            .extract_if(.., |issuer| issuer.subject == last.issuer)
            .max_by_key(|issuer| issuer.valid.1)
    {
        path.push(next);
    }
    path
}

/// With `connects`, the certificate is also that of a client.
pub(crate) fn of(
    chain: &[CertificateDer<'_>],
    trust: &Trust,
    hosts: &[String],
    connects: bool,
) -> Vec<Flaw> {
    let now = UnixTime::now();
    let path = path(chain, trust);
    let algorithms = provider().signature_verification_algorithms.all;
    let mut as_server = ParsedCertificate::try_from(&chain[0]).and_then(|own| {
        verify_server_cert_signed_by_trust_anchor(&own, &trust.roots, &chain[1..], now, algorithms)
    });
    if trust.java_accepts(&chain[0], now) {
        as_server = Ok(());
    }
    let as_client = if connects { trust.check(chain, now) } else { trust.check_revoked(&path) };
    // The library does not look at the dates of a CA, but OpenSSL does.
    let ends = path.iter().map(|certificate| UnixTime::since_unix_epoch(certificate.valid.1));
    let expired = ends
        .filter(|end| *end < now)
        .map(|not_after| Invalid::ExpiredContext { time: now, not_after }.into());
    let names = hosts.iter().filter(|host| !path[0].is_for(host)).map(|host| Flaw {
        kind: FlawKind::Name(host.clone()),
        cause: format!("the certificate is for [{}] and not for {host}", path[0].names.join(", ")),
        next: format!(
            "add that name, with walrusctl --tls-dir AUTHORITY tls issue node NAME --host {host}"
        ),
    });
    let refusals = as_server.and(as_client).err().into_iter().chain(expired);
    let mut all: Vec<_> = refusals.map(Flaw::from).chain(names).collect();
    all.dedup();
    all
}
