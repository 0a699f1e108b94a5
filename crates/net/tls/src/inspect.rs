//! A handshake that only finds out which certificate a server shows.

use std::{io, sync::Arc};

use rustls::RootCertStore;
use walrus_host::net::TcpStream;

use crate::{Connector, Stream, foreign::AnyName};

/// Performs a handshake without trusting any CA, because a node does not know which ones its
/// clients trust. [`Stream::unverified_certificate`] has the result. The other side is not
/// authenticated, so no secret may be sent on the stream.
///
/// # Errors
/// The server does not speak TLS, or the connection failed.
pub async fn inspect(host: &str, stream: TcpStream) -> io::Result<Stream> {
    let connector = Connector::new(Arc::new(RootCertStore::empty()), None);
    connector.verified_by(AnyName::new(None, Vec::new())).connect(host, stream).await
}
