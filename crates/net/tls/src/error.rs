//! Why TLS cannot be used, and what to do about it.

use std::{io, path::PathBuf};

/// A file or setting with which no TLS connection is possible.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("cannot read {}: {error}\n  next: make the files with walrusctl tls init, or name others", path.display())]
    Unread { path: PathBuf, error: io::Error },
    #[error("{} has no certificate in PEM form (-----BEGIN CERTIFICATE-----)", path.display())]
    NoCertificate { path: PathBuf },
    #[error(
        "{} has no private key in PEM form without a passphrase; next: convert it with \
         openssl pkey -in KEY -out NEWKEY", path.display()
    )]
    NoKey { path: PathBuf },
    #[error("{} cannot be used: {error}", path.display())]
    Refused { path: PathBuf, error: rustls::Error },
    #[error("{} cannot be used as an authority: {why}", path.display())]
    Authority { path: PathBuf, why: String },
    #[error("{given:?} is not a host name or an IP address")]
    Name { given: String },
}
