//! The side of a client.

use std::{io, path::Path, sync::Arc};

use parking_lot::RwLock;
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::{
    Files, Socket, Stream, TlsError,
    files::{self, Contents},
    folder::PEER_NAME,
    provider,
};

/// Connects with TLS. Clones share their sessions.
#[derive(Debug, Clone)]
pub struct Connector {
    /// Read again by [`Connector::reload`].
    files: Option<Files>,
    current: Arc<RwLock<(Option<Contents>, Arc<ClientConfig>)>>,
}

impl Connector {
    /// A client without a certificate, which trusts the authorities in this file.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn trusting(authority: &Path) -> Result<Self, TlsError> {
        let roots = files::roots(authority, &files::read(authority)?)?;
        let config = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(|error| TlsError::Refused { path: authority.into(), error })?
            .with_root_certificates(roots)
            .with_no_client_auth();
        Ok(Self { files: None, current: Arc::new(RwLock::new((None, Arc::new(config)))) })
    }

    /// A client that shows a certificate.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load(files: Files) -> Result<Self, TlsError> {
        let contents = files.read()?;
        let config = config_of(&files, &contents)?;
        let current = Arc::new(RwLock::new((Some(contents), Arc::new(config))));
        Ok(Self { files: Some(files), current })
    }

    /// Reads the files again, as [`Acceptor::reload`](crate::Acceptor::reload).
    ///
    /// # Errors
    /// [`TlsError`]; then the earlier certificate stays in use.
    pub fn reload(&self) -> Result<bool, TlsError> {
        let Some(files) = &self.files else { return Ok(false) };
        let contents = files.read()?;
        if self.current.read().0.as_ref() == Some(&contents) {
            return Ok(false);
        }
        let config = config_of(files, &contents)?;
        *self.current.write() = (Some(contents), Arc::new(config));
        Ok(true)
    }

    /// For a library that makes its own connections.
    pub fn config(&self) -> ClientConfig {
        ClientConfig::clone(&self.current.read().1)
    }

    /// Performs the handshake. The certificate of the server must be valid for `host`.
    ///
    /// # Errors
    /// One side does not accept the other, or the connection failed.
    pub async fn connect(&self, host: &str, stream: TcpStream) -> io::Result<Stream> {
        let name = ServerName::try_from(host.to_owned()).map_err(|_invalid| {
            let why = TlsError::Name { given: host.to_owned() };
            io::Error::new(io::ErrorKind::InvalidInput, why.to_string())
        })?;
        let config = Arc::clone(&self.current.read().1);
        let stream = TlsConnector::from(config).connect(name, Socket::new(stream)).await?;
        Ok(Stream::from(tokio_rustls::TlsStream::from(stream)))
    }

    /// Performs the handshake with another node, whatever its address is.
    ///
    /// # Errors
    /// As [`Connector::connect`].
    pub async fn connect_to_peer(&self, stream: TcpStream) -> io::Result<Stream> {
        self.connect(PEER_NAME, stream).await
    }
}

fn config_of(files: &Files, contents: &Contents) -> Result<ClientConfig, TlsError> {
    let refused = |error| TlsError::Refused { path: files.certificate.clone(), error };
    ClientConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .map_err(refused)?
        .with_root_certificates(files.roots(contents)?)
        .with_client_auth_cert(files.chain(contents)?, files.key(contents)?)
        .map_err(refused)
}
