//! Reads certificates and keys.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject as _},
};

use crate::TlsError;

/// The files of one side of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Files {
    /// The own certificate, with those between it and the authority; or a PKCS#12 key store.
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
    pub(crate) password: Option<Vec<u8>>,
    /// The passwords from the properties of a client, which are tried first.
    pub(crate) given_passwords: Vec<String>,
    pub(crate) revocations: Option<Vec<u8>>,
}

impl std::fmt::Debug for Contents {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Contents")
    }
}

/// How a file holds its certificates.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Form {
    Pem,
    Pkcs12,
    Jks,
}

impl Form {
    pub(crate) fn of(bytes: &[u8]) -> Self {
        match bytes {
            // A PKCS#12 store is a sequence that begins with the version 3.
            [0x30, 0x82, _, _, 2, 1, 3, ..]
            | [0x30, 0x83, _, _, _, 2, 1, 3, ..]
            | [0x30, 0x80, 2, 1, 3, ..] => Self::Pkcs12,
            [0xfe, 0xed, 0xfe, 0xed, ..] => Self::Jks,
            _ => Self::Pem,
        }
    }
}

impl Files {
    /// The same with `NAME.p12` for certificate and key, if only that file exists.
    #[must_use]
    pub fn or_key_store(self) -> Self {
        let store = self.certificate.with_extension("p12");
        if self.certificate.is_file() || !store.is_file() {
            return self;
        }
        Self { certificate: store.clone(), key: store, ..self }
    }

    /// Has the password of an encrypted key or of a key store.
    pub(crate) fn password(&self) -> PathBuf {
        self.key.with_extension("password")
    }

    /// Has the revocation lists of the authorities.
    pub(crate) fn revocations(&self) -> PathBuf {
        self.authority.with_extension("crl")
    }

    pub(crate) fn read(&self) -> Result<Contents, TlsError> {
        Ok(Contents {
            certificate: read(&self.certificate)?,
            key: read(&self.key)?,
            authority: read(&self.authority)?,
            // Most keys need none, and the others name the file.
            password: read(&self.password()).ok(),
            given_passwords: Vec::new(),
            revocations: match read(&self.revocations()) {
                Err(TlsError::Unread { error, .. }) if error.kind() == ErrorKind::NotFound => None,
                read => Some(read?),
            },
        })
    }
}

/// Where Debian, Red Hat, SUSE, and Alpine and macOS keep the CAs that they trust.
const SYSTEM_CAS: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/ssl/cert.pem",
];

/// The file with the CAs of the operating system. The search of a library would take
/// `SSL_CERT_FILE` instead, which at a node names the CA of the bucket.
pub fn system_cas() -> Option<&'static Path> {
    SYSTEM_CAS.map(Path::new).into_iter().find(|path| path.is_file())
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
    roots_of(path, certificates(path, pem)?)
}

pub(crate) fn roots_of(
    path: &Path,
    certificates: Vec<CertificateDer<'static>>,
) -> Result<Arc<RootCertStore>, TlsError> {
    let mut roots = RootCertStore::empty();
    for certificate in certificates {
        roots.add(certificate).map_err(|_malformed| {
            TlsError::unusable(path, "has a damaged certificate", "copy it again")
        })?;
    }
    Ok(Arc::new(roots))
}
