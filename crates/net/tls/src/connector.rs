//! The side of a client.

use std::{io, path::Path, sync::Arc};

use rustls::{
    ClientConfig, RootCertStore,
    client::danger::ServerCertVerifier,
    pki_types::ServerName,
    sign::{CertifiedKey, SingleCertAndKey},
};
use tokio_rustls::{TlsConnector, TlsStream};
use walrus_host::net::TcpStream;

use crate::{
    Checks, Files, Socket, Stream, TlsError, files, identity, provider::provider, words::explained,
};

/// Connects with TLS. Clones share their sessions.
#[derive(Debug, Clone)]
pub struct Connector(Arc<ClientConfig>);

impl Connector {
    pub(crate) fn new(roots: Arc<RootCertStore>, own: Option<Arc<CertifiedKey>>) -> Self {
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has them")
            .with_root_certificates(roots);
        Self(Arc::new(match own {
            Some(own) => config.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(own))),
            None => config.with_no_client_auth(),
        }))
    }

    /// This client with another check of the server's certificate.
    pub(crate) fn verified_by(&self, verifier: Arc<dyn ServerCertVerifier>) -> Self {
        let mut config = self.config();
        config.dangerous().set_certificate_verifier(verifier);
        Self(Arc::new(config))
    }

    /// A client without a certificate, which trusts the authorities in this file.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn trusting(authority: &Path) -> Result<Self, TlsError> {
        Ok(Self::new(files::roots(authority, &files::read(authority)?)?, None))
    }

    /// The same with certificates that are in no file. `origin` stands for its name in errors.
    ///
    /// # Errors
    /// [`TlsError`].
    pub fn trusting_pem(origin: &str, pem: &str) -> Result<Self, TlsError> {
        Ok(Self::new(files::roots(Path::new(origin), pem.as_bytes())?, None))
    }

    /// A client that shows a certificate.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load(files: &Files) -> Result<Self, TlsError> {
        let contents = files.read()?;
        let roots = files::roots(&files.authority, &contents.authority)?;
        Ok(Self::new(roots, Some(Arc::new(identity::read(files, &contents, Checks::Strict)?))))
    }

    /// For a library that makes its own connections.
    pub fn config(&self) -> ClientConfig {
        ClientConfig::clone(&self.0)
    }

    /// Performs the handshake. The certificate of the server must be valid for `host`.
    ///
    /// # Errors
    /// One side does not accept the other, or the connection failed.
    pub async fn connect(&self, host: &str, stream: TcpStream) -> io::Result<Stream> {
        self.handshake(host, stream).await.map(Stream::from)
    }

    pub(crate) async fn handshake(
        &self,
        host: &str,
        stream: TcpStream,
    ) -> io::Result<TlsStream<Socket>> {
        let name = ServerName::try_from(host.to_owned()).map_err(|_invalid| {
            let why = TlsError::Name { given: host.to_owned() };
            io::Error::new(io::ErrorKind::InvalidInput, why.to_string())
        })?;
        let stream = TlsConnector::from(Arc::clone(&self.0)).connect(name, Socket::new(stream));
        Ok(stream.await.map_err(explained)?.into())
    }
}
