//! TLS between brokers. Both sides show a certificate of the cluster's own authority, which is not
//! the one that clients trust.

use std::{io, net::SocketAddr, path::Path, time::Duration};

use tokio::time::timeout;
use tracing::warn;
use walrus_config::{Config, PeerTrust, Rules, SecurityConfig, Tls};
use walrus_host::net::TcpStream;
use walrus_tls::{
    Acceptor, Certificate, Checks, Clients, FIRST_BYTE, Stream, TlsError,
    folder::{self, PEER_NAME},
};

/// Timeout of a handshake.
const HANDSHAKE_MAX: Duration = Duration::from_secs(5);

/// The certificate of this broker, and whether others need one.
#[derive(Debug)]
pub struct PeerTls {
    acceptor: Acceptor,
    /// If not, brokers without TLS are accepted as well, while a running cluster is being secured.
    is_required: bool,
    nodes: Nodes,
}

/// Which of the trusted certificates belong to nodes. Their authority may also sign those of
/// clients.
#[derive(Debug, Clone)]
enum Nodes {
    Named,
    All,
    SuperUsers(Box<SecurityConfig>),
}

impl Nodes {
    /// Why the owner of a trusted certificate is no node.
    fn refusal(&self, shown: Option<&Certificate>) -> Option<String> {
        match (self, shown) {
            (Self::All, Some(_)) => None,
            (Self::Named, Some(shown)) if shown.is_for(PEER_NAME) => None,
            (Self::SuperUsers(security), Some(shown)) if security.is_super_user(&shown.subject) => {
                None
            }
            (Self::SuperUsers(_), _) => Some(
                "its certificate is not that of a super user; next: if it is a node, add it to \
                 the super users of all nodes"
                    .into(),
            ),
            _ => Some(format!(
                "its certificate is not for {PEER_NAME}; next: walrusctl tls issue node, or add \
                 that name"
            )),
        }
    }
}

impl PeerTls {
    /// Reads the files of `--tls-dir`.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load(folder: &Path, config: &Config) -> Result<Self, TlsError> {
        let security = &config.security;
        let is_named = security.peer_trust != PeerTrust::Certificate;
        let checks = if is_named { Checks::Strict } else { Checks::AsJava };
        let acceptor = Acceptor::load_with(folder::peer(folder), Clients::MustShow, checks)?;
        let is_super_user = security.is_super_user(&acceptor.path()[0].subject);
        let nodes = if is_named {
            Nodes::Named
        } else if is_super_user && config.rules() == Rules::Applied {
            Nodes::SuperUsers(Box::new(security.clone()))
        } else {
            Nodes::All
        };
        Ok(Self { acceptor, is_required: security.tls() == Tls::Required, nodes })
    }

    /// The names that the certificate of a node must have.
    pub fn names(&self) -> Vec<String> {
        match self.nodes {
            Nodes::Named => vec![PEER_NAME.to_owned()],
            Nodes::All | Nodes::SuperUsers(_) => Vec::new(),
        }
    }

    /// The certificate that other brokers see.
    pub const fn acceptor(&self) -> &Acceptor {
        &self.acceptor
    }

    /// The same with other files, to try them.
    #[must_use]
    pub fn with(&self, acceptor: Acceptor) -> Self {
        Self { acceptor, is_required: self.is_required, nodes: self.nodes.clone() }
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
                let Some(why) = self.nodes.refusal(shown.as_ref()) else { return Some(stream) };
                let subject = shown.map(|shown| shown.subject).unwrap_or_default();
                warn!(%address, subject, "a connection to the peer port was rejected: {why}");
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
            Err(why) => Err(why),
            // The handshake has verified the certificate.
            Ok(stream) => match self.nodes.refusal(stream.unverified_certificate().as_ref()) {
                Some(why) => Err(io::Error::new(io::ErrorKind::PermissionDenied, why)),
                None => Ok(stream),
            },
        }
    }
}
