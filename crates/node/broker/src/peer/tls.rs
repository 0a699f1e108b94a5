//! TLS between brokers. Both sides show a certificate of the cluster's own authority, which is not
//! the one that clients trust.

use std::{io, net::SocketAddr, path::Path, time::Duration};

use tokio::time::timeout;
use tracing::warn;
use walrus_host::net::TcpStream;
use walrus_tls::{
    Acceptor, Clients, FIRST_BYTE, Stream, TlsError,
    folder::{self, PEER_NAME},
};

/// Timeout of a handshake.
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);

/// The certificate of this broker, and whether others need one.
#[derive(Debug)]
pub struct PeerTls {
    acceptor: Acceptor,
    is_required: bool,
}

impl PeerTls {
    /// Reads the files of `--tls-dir`. Without `is_required`, brokers without TLS are accepted as
    /// well, while a running cluster is being secured.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load(folder: &Path, is_required: bool) -> Result<Self, TlsError> {
        Ok(Self { acceptor: Acceptor::load(folder::peer(folder), Clients::MustShow)?, is_required })
    }

    /// The certificate that other brokers see.
    pub const fn acceptor(&self) -> &Acceptor {
        &self.acceptor
    }

    /// The same with other files, to try them.
    #[must_use]
    pub const fn with(&self, acceptor: Acceptor) -> Self {
        Self { acceptor, is_required: self.is_required }
    }

    /// The encrypted connection, or the plain one if this is allowed and the other side begins
    /// without TLS. `None` if the connection was refused.
    pub(super) async fn accept(&self, stream: TcpStream, address: SocketAddr) -> Option<Stream> {
        let mut first = [0];
        let peeked = timeout(HANDSHAKE_MAX, stream.peek(&mut first)).await;
        if !matches!(peeked, Ok(Ok(1))) {
            return None;
        }
        if first != [FIRST_BYTE] {
            if self.is_required {
                warn!(
                    %address,
                    "a connection without TLS to the peer port was rejected; next: start that \
                     node with --tls-dir, or this one with --tls optional"
                );
                return None;
            }
            return Some(stream.into());
        }
        match timeout(HANDSHAKE_MAX, self.acceptor.accept(stream)).await {
            Ok(Ok((stream, shown))) => {
                // The authority may also sign the certificates of clients.
                if shown.as_ref().is_some_and(|shown| shown.is_for(PEER_NAME)) {
                    return Some(stream);
                }
                let subject = shown.map(|shown| shown.subject).unwrap_or_default();
                warn!(
                    %address, subject,
                    "a connection to the peer port was rejected: its certificate is not for \
                     {PEER_NAME}; next: walrusctl tls issue node, or add that name"
                );
                None
            }
            Ok(Err(error)) => {
                warn!(%address, %error, "TLS with another node failed");
                None
            }
            Err(_elapsed) => None,
        }
    }

    /// The encrypted connection to another broker. `again` connects once more, without TLS, if the
    /// other side has none and that is allowed.
    pub(super) async fn connect(
        &self,
        stream: TcpStream,
        again: impl Future<Output = io::Result<TcpStream>>,
    ) -> io::Result<Stream> {
        match self.acceptor.connect_to_peer(stream).await {
            Err(_no_tls) if !self.is_required => again.await.map(Stream::from),
            connected => connected,
        }
    }
}
