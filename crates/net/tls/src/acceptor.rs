//! The side of a server.

use std::{io, sync::Arc};

use parking_lot::RwLock;
use rustls::{ServerConfig, server::WebPkiClientVerifier};
use tokio::net::TcpStream;
use tokio_rustls::TlsAcceptor;

use crate::{Certificate, Files, Socket, Stream, TlsError, files::Contents, provider};

/// Whether clients have to show a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Clients {
    /// They can. What they show must come from the authority.
    MayShow,
    MustShow,
}

/// Accepts TLS connections. Clones of the files' contents are kept, to notice changes.
#[derive(Debug)]
pub struct Acceptor {
    files: Files,
    clients: Clients,
    current: RwLock<Current>,
}

#[derive(Debug)]
struct Current {
    contents: Contents,
    config: Arc<ServerConfig>,
    certificate: Certificate,
}

impl Acceptor {
    /// Reads the files.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load(files: Files, clients: Clients) -> Result<Self, TlsError> {
        let current = Current::of(&files, clients, files.read()?)?;
        Ok(Self { files, clients, current: RwLock::new(current) })
    }

    /// Reads the files again. New connections get the new certificate; those that are open stay.
    /// Returns whether anything changed.
    ///
    /// # Errors
    /// [`TlsError`]; then the earlier certificate stays in use.
    pub fn reload(&self) -> Result<bool, TlsError> {
        let contents = self.files.read()?;
        if self.current.read().contents == contents {
            return Ok(false);
        }
        // All of it is new, also the keys of session tickets: otherwise a client could resume a
        // session of an authority that is no longer trusted.
        let current = Current::of(&self.files, self.clients, contents)?;
        *self.current.write() = current;
        Ok(true)
    }

    /// The certificate that clients see.
    pub fn certificate(&self) -> Certificate {
        self.current.read().certificate.clone()
    }

    /// Performs the handshake. Returns the certificate that the client has shown, if any.
    ///
    /// # Errors
    /// The client ended the connection, or does not accept the certificate, or the other way round.
    pub async fn accept(&self, stream: TcpStream) -> io::Result<(Stream, Option<Certificate>)> {
        let config = Arc::clone(&self.current.read().config);
        let stream = TlsAcceptor::from(config).accept(Socket::new(stream)).await?;
        let shown = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let shown = shown.and_then(|certificate| Certificate::read(certificate));
        Ok((Stream::from(tokio_rustls::TlsStream::from(stream)), shown))
    }
}

impl Current {
    fn of(files: &Files, clients: Clients, contents: Contents) -> Result<Self, TlsError> {
        let chain = files.chain(&contents)?;
        let roots = files.roots(&contents)?;
        let refused = |error| TlsError::Refused { path: files.certificate.clone(), error };
        // A client that is told whom the node trusts shows no other certificate, and never learns that
        // its own is not accepted.
        let verifier = WebPkiClientVerifier::builder_with_provider(roots, provider())
            .clear_root_hint_subjects();
        let verifier = match clients {
            Clients::MayShow => verifier.allow_unauthenticated(),
            Clients::MustShow => verifier,
        };
        let verifier = verifier.build().map_err(|why| TlsError::Authority {
            path: files.authority.clone(),
            why: why.to_string(),
        })?;
        let no_certificate = || TlsError::NoCertificate { path: files.certificate.clone() };
        let certificate = chain.first().and_then(|first| Certificate::read(first));
        let certificate = certificate.ok_or_else(no_certificate)?;
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .map_err(refused)?
            .with_client_cert_verifier(verifier)
            .with_single_cert(chain, files.key(&contents)?)
            .map_err(refused)?;
        config.ticketer = rustls::crypto::aws_lc_rs::Ticketer::new().map_err(refused)?;
        Ok(Self { contents, config: Arc::new(config), certificate })
    }
}
