//! What the properties say about TLS.

use std::path::PathBuf;

use walrus_tls::{Connector, Files, Foreign, ServerNames};

use super::file::Properties;

const AUTHORITY: &[&str] = &["ssl.ca.location", "ssl.truststore.location"];
const AUTHORITY_PASSWORD: &[&str] = &["ssl.truststore.password"];
const CERTIFICATE: &[&str] = &["ssl.certificate.location", "ssl.keystore.location"];
const KEY: &[&str] = &["ssl.key.location"];
const KEY_PASSWORD: &[&str] = &["ssl.key.password", "ssl.keystore.password"];
const NAMES: &[&str] = &["ssl.endpoint.identification.algorithm"];
/// The form of a store is known from its content.
const STORE_TYPES: &[&str] = &["ssl.truststore.type", "ssl.keystore.type"];

pub(super) fn connector(properties: &Properties<'_>) -> Result<Connector, String> {
    let inline_pem =
        ["ssl.truststore.certificates", "ssl.keystore.key", "ssl.ca.pem", "ssl.key.pem"];
    if properties.get(&inline_pem).is_some() {
        let why = "certificates must be files: set ssl.ca.location, ssl.certificate.location and \
                   ssl.key.location";
        return Err(why.into());
    }
    let system = || walrus_tls::system_cas().map(PathBuf::from);
    let authority = properties.path(AUTHORITY).or_else(system);
    let authority = authority.ok_or("set ssl.ca.location to a PEM file")?;
    let own = properties.path(CERTIFICATE).map(|certificate| {
        // A key store has the key beside the certificate.
        let key = properties.path(KEY).unwrap_or_else(|| certificate.clone());
        Files { certificate, key, authority: authority.clone() }
    });
    let foreign = Foreign {
        authority: &authority,
        authority_passwords: &properties.passwords(AUTHORITY_PASSWORD),
        own: own.as_ref(),
        key_passwords: &properties.passwords(KEY_PASSWORD),
        names: properties.get(NAMES).and_then(server_names).unwrap_or(ServerNames::OfHost),
    };
    foreign.connector().map_err(|why| why.to_string())
}

/// Whether [`connector`] does what this property asks for.
pub(super) fn honours(key: &str, value: &str) -> bool {
    if NAMES.contains(&key) {
        return server_names(value).is_some();
    }
    let keys = [AUTHORITY, AUTHORITY_PASSWORD, CERTIFICATE, KEY, KEY_PASSWORD, STORE_TYPES];
    keys.iter().any(|keys| keys.contains(&key))
}

/// Java turns the check off with an empty value, and librdkafka with `none`.
fn server_names(algorithm: &str) -> Option<ServerNames> {
    match algorithm.to_lowercase().as_str() {
        "https" => Some(ServerNames::OfHost),
        "" | "none" => Some(ServerNames::Any),
        _ => None,
    }
}
