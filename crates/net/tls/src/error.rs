//! Why TLS cannot be used, and what to do about it.

use std::{
    io,
    path::{Path, PathBuf},
};

/// A file or setting with which no TLS connection is possible.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("cannot read {}: {error}\n  next: make the files with walrusctl tls init, or name others", path.display())]
    Unread { path: PathBuf, error: io::Error },
    #[error("{} has no certificate in PEM form (-----BEGIN CERTIFICATE-----); next: convert it with openssl x509 -inform der, or keytool -exportcert -rfc", path.display())]
    NoCertificate { path: PathBuf },
    #[error("{} {why}; next: {next}", path.display())]
    Unusable { path: PathBuf, why: String, next: String },
    #[error("{given:?} is not a host name or an IP address")]
    Name { given: String },
}

impl TlsError {
    pub(crate) fn unusable(path: &Path, why: impl Into<String>, next: impl Into<String>) -> Self {
        Self::Unusable { path: path.into(), why: why.into(), next: next.into() }
    }
}
