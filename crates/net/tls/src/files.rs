//! Reads certificates and keys.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};

use crate::TlsError;

/// The files of one side of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The own certificate, followed by those between it and the authority.
    pub certificate: PathBuf,
    pub key: PathBuf,
    /// The certificates that the other side's must come from.
    pub authority: PathBuf,
}

/// The contents of [`Files`].
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Contents {
    pub(crate) certificate: Vec<u8>,
    pub(crate) key: Vec<u8>,
    pub(crate) authority: Vec<u8>,
}

impl std::fmt::Debug for Contents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Contents")
    }
}

impl Files {
    pub(crate) fn read(&self) -> Result<Contents, TlsError> {
        Ok(Contents {
            certificate: read(&self.certificate)?,
            key: read(&self.key)?,
            authority: read(&self.authority)?,
        })
    }

    pub(crate) fn chain(
        &self,
        contents: &Contents,
    ) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        certificates(&self.certificate, &contents.certificate)
    }

    pub(crate) fn key(&self, contents: &Contents) -> Result<PrivateKeyDer<'static>, TlsError> {
        let key = PrivateKeyDer::from_pem_slice(&contents.key);
        key.map_err(|_not_pem| TlsError::NoKey { path: self.key.clone() })
    }

    pub(crate) fn roots(&self, contents: &Contents) -> Result<Arc<RootCertStore>, TlsError> {
        roots(&self.authority, &contents.authority)
    }
}

/// A file without the byte-order mark that some editors write.
pub(crate) fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    let read = fs::read(path).map_err(|error| TlsError::Unread { path: path.into(), error })?;
    Ok(read.strip_prefix(b"\xef\xbb\xbf").map(<[u8]>::to_vec).unwrap_or(read))
}

pub(crate) fn certificates(
    path: &Path,
    pem: &[u8],
) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let none = || TlsError::NoCertificate { path: path.into() };
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    read.ok().filter(|chain| !chain.is_empty()).ok_or_else(none)
}

pub(crate) fn roots(path: &Path, pem: &[u8]) -> Result<Arc<RootCertStore>, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates(path, pem)? {
        roots
            .add(certificate)
            .map_err(|why| TlsError::Authority { path: path.into(), why: why.to_string() })?;
    }
    Ok(Arc::new(roots))
}
