//! What Java accepts and rustls does not. Many keystores of Kafka clusters have such certificates:
//! before OpenSSL 3.2, `openssl x509 -req` made those of X.509 version 1.

use rustls::{
    CertificateError, DigitallySignedStruct, Error,
    client::danger::HandshakeSignatureValid,
    crypto,
    pki_types::{CertificateDer, SubjectPublicKeyInfoDer, UnixTime},
    server::ParsedCertificate,
};
use x509_cert::der::{AnyRef, Decode as _, Encode as _};
use x509_parser::{certificate::X509Certificate, x509::X509Version};

use crate::provider::provider;

/// Whose rules decide about certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checks {
    /// Those of rustls.
    Strict,
    /// Those of Java: a certificate may have version 1, or be trusted itself.
    AsJava,
}

fn parsed<'a>(der: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    Some(x509_parser::parse_x509_certificate(der).ok()?.1)
}

/// Whether a trusted certificate vouches for others. Without this check, a client whose own
/// certificate is in the truststore could sign one for any name.
pub(crate) fn may_sign(trusted: &CertificateDer<'_>) -> bool {
    parsed(trusted).is_some_and(|trusted| {
        let is_old_root = trusted.version == X509Version::V1 && trusted.subject == trusted.issuer;
        is_old_root || trusted.is_ca()
    })
}

/// Whether `own` is valid now, and is either trusted itself, or has version 1 and the signature of
/// a trusted CA. Version 1 has no extensions, so nothing else is left to check.
pub(crate) fn accepts(
    own: &CertificateDer<'_>,
    trusted: &[CertificateDer<'_>],
    now: UnixTime,
) -> bool {
    let Some(certificate) = parsed(own) else { return false };
    let now = i64::try_from(now.as_secs()).unwrap_or(i64::MAX);
    let validity = certificate.validity();
    if now < validity.not_before.timestamp() || now > validity.not_after.timestamp() {
        return false;
    }
    if trusted.iter().any(|other| other.as_ref() == own.as_ref()) {
        return true;
    }
    if certificate.version != X509Version::V1 || !certificate.extensions().is_empty() {
        return false;
    }
    let mut authorities = trusted.iter().filter(|der| may_sign(der)).filter_map(|der| parsed(der));
    authorities.any(|authority| {
        authority.subject == certificate.issuer
            && certificate.verify_signature(Some(authority.public_key())).is_ok()
    })
}

/// The public key in a certificate of any version.
pub(crate) fn public_key(der: &CertificateDer<'_>) -> Option<SubjectPublicKeyInfoDer<'static>> {
    Some(parsed(der)?.public_key().raw.to_vec().into())
}

/// Checks the signature of a handshake of TLS 1.3 by a certificate of any version.
pub(crate) fn verify_tls13_signature(
    message: &[u8],
    own: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let key = public_key(own).ok_or(CertificateError::BadEncoding)?;
    let algorithms = provider().signature_verification_algorithms;
    crypto::verify_tls13_signature_with_raw_key(message, &key, signed, &algorithms)
}

/// The same for TLS 1.2, for which rustls has no function that takes a bare key.
pub(crate) fn verify_tls12_signature(
    message: &[u8],
    own: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let algorithms = provider().signature_verification_algorithms;
    if ParsedCertificate::try_from(own).is_ok() {
        return crypto::verify_tls12_signature(message, own, signed, &algorithms);
    }
    let (kind, key) = kind_and_bytes_of_key(own).ok_or(CertificateError::BadEncoding)?;
    let of_scheme = algorithms.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
    for algorithm in of_scheme.flat_map(|(_, algorithms)| algorithms.iter()) {
        if algorithm.public_key_alg_id().as_ref() == kind.as_slice()
            && algorithm.verify_signature(&key, message, signed.signature()).is_ok()
        {
            return Ok(HandshakeSignatureValid::assertion());
        }
    }
    Err(CertificateError::BadSignature.into())
}

fn kind_and_bytes_of_key(der: &CertificateDer<'_>) -> Option<(Vec<u8>, Vec<u8>)> {
    let certificate = x509_cert::Certificate::from_der(der).ok()?;
    let key = certificate.tbs_certificate().subject_public_key_info();
    let algorithm = key.algorithm.to_der().ok()?;
    let kind = AnyRef::from_der(&algorithm).ok()?.value().to_vec();
    Some((kind, key.subject_public_key.as_bytes()?.to_vec()))
}
