//! Limits the connections of the admin port and the time that they may stay silent.
//!
//! A connection is closed if the node sent nothing on it for [`SILENT_MAX`], even if bytes arrive.
//! So slow clients cannot block the port for long.

use std::{
    future::Future as _,
    io,
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use futures::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{Instant, Sleep, sleep, timeout},
};
use walrus_broker::clock::Clock;
use walrus_frontend::{log_limit::LogLimit, login::Identity};
use walrus_host::{
    PerProcess,
    net::{TcpListener, TcpStream},
};
use walrus_metadata::security::PrincipalRules;
use walrus_tls::{Acceptor, FIRST_BYTE, Stream};

use super::caller::Caller;

/// Further connections wait in the system's queue.
pub(super) const CONNECTIONS_MAX: usize = 128;
/// The longest time without a response.
const SILENT_MAX: Duration = Duration::from_secs(30);
/// The pause after a failed accept, which mostly means that no file descriptors are left.
const ACCEPT_RETRY: Duration = Duration::from_millis(100);

/// The longest time for a TLS handshake.
const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

static FAILED_HANDSHAKES: PerProcess<(LogLimit, Clock)> =
    PerProcess::new(|| (LogLimit::default(), Clock::start()));

/// Accepts connections up to the limit, with TLS if there is a certificate.
pub(super) struct Bounded {
    listener: TcpListener,
    encryption: Option<Encryption>,
    /// Connections in their handshake. Others are accepted meanwhile.
    begun: FuturesUnordered<BoxFuture<'static, Option<(Connection, Caller)>>>,
    room: Arc<Semaphore>,
    silent_max: Duration,
}

/// How connections are encrypted.
#[derive(Debug, Clone)]
pub(super) struct Encryption {
    pub(super) acceptor: Arc<Acceptor>,
    /// From the name in a certificate to the user.
    pub(super) rules: PrincipalRules,
}

impl Encryption {
    /// The connection after its handshake, and what the client's certificate proves. `None` if it
    /// failed. A client without TLS is refused later, in HTTP, so that it can read why.
    async fn begin(self, stream: TcpStream) -> Option<(Stream, Option<Identity>)> {
        let mut first = [0];
        if !matches!(stream.peek(&mut first).await, Ok(1)) {
            return None;
        }
        if first != [FIRST_BYTE] {
            return Some((stream.into(), None));
        }
        let address = stream.peer_addr().ok()?.ip().to_canonical();
        match self.acceptor.accept(stream).await {
            Ok((stream, shown)) => Some((
                stream,
                shown.and_then(|certificate| Identity::of_certificate(&certificate, &self.rules)),
            )),
            Err(error) => {
                let (logged, clock) = &*FAILED_HANDSHAKES;
                if let Some(count) = logged.note(format!("{address} {error}"), clock.uptime()) {
                    tracing::info!(%address, %error, count, "a TLS handshake at the admin port or the registry port failed");
                }
                None
            }
        }
    }
}

impl Bounded {
    pub(super) fn new(
        listener: TcpListener,
        encryption: Option<Encryption>,
        connections_max: usize,
    ) -> Self {
        let room = Arc::new(Semaphore::new(connections_max));
        let begun = FuturesUnordered::new();
        Self { listener, encryption, begun, room, silent_max: SILENT_MAX }
    }

    /// Begins the handshake of a connection.
    fn begin(&self, (stream, address): (TcpStream, SocketAddr), room: OwnedSemaphorePermit) {
        let encryption = self.encryption.clone();
        let silent_max = self.silent_max;
        self.begun.push(Box::pin(async move {
            let local = stream.local_addr().ok()?;
            stream.set_nodelay(true).ok()?;
            let (stream, certificate) = match encryption {
                Some(encryption) => {
                    timeout(HANDSHAKE_MAX, encryption.begin(stream)).await.ok()??
                }
                None => (stream.into(), None),
            };
            let is_encrypted = stream.is_encrypted();
            let patience = Box::pin(sleep(silent_max));
            let connection = Connection { stream, patience, silent_max, _room: room };
            Some((connection, Caller { address, local, is_encrypted, certificate }))
        }));
    }
}

impl axum::serve::Listener for Bounded {
    type Io = Connection;
    type Addr = Caller;

    async fn accept(&mut self) -> (Connection, Caller) {
        loop {
            let accepted = async {
                let room = Arc::clone(&self.room).acquire_owned().await;
                let room = room.expect("the semaphore is never closed");
                (self.listener.accept().await, room)
            };
            let (accepted, room) = tokio::select! {
                Some(begun) = self.begun.next() => match begun {
                    Some(connection) => return connection,
                    None => continue,
                },
                accepted = accepted => accepted,
            };
            match accepted {
                Ok(accepted) => self.begin(accepted, room),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept a connection on the admin port or the registry port");
                    tokio::time::sleep(ACCEPT_RETRY).await;
                }
            }
        }
    }

    fn local_addr(&self) -> io::Result<Caller> {
        let local = self.listener.local_addr()?;
        Ok(Caller { address: local, local, is_encrypted: false, certificate: None })
    }
}

pub(super) struct Connection {
    stream: Stream,
    patience: Pin<Box<Sleep>>,
    silent_max: Duration,
    _room: OwnedSemaphorePermit,
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.patience.as_mut().poll(context).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        if matches!(written, Poll::Ready(Ok(_))) {
            let until = Instant::now() + self.silent_max;
            self.patience.as_mut().reset(until);
        } else if self.patience.as_mut().poll(context).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        written
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use axum::serve::Listener as _;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test]
    async fn a_client_that_only_trickles_is_closed() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut bounded = Bounded {
            silent_max: Duration::from_millis(50),
            ..Bounded::new(listener, None, CONNECTIONS_MAX)
        };
        let mut client = TcpStream::connect(address).await.unwrap();
        let (mut connection, _) = bounded.accept().await;
        // Bytes are always there to be read, and yet reading ends.
        tokio::spawn(async move { while client.write_all(b"G").await.is_ok() {} });
        let mut byte = [0];
        let read = async {
            loop {
                if let Err(error) = connection.read_exact(&mut byte).await {
                    return error;
                }
            }
        };
        let ended = tokio::time::timeout(Duration::from_secs(30), read).await;
        let ended = ended.expect("it must be closed long before");
        assert_eq!(ended.kind(), io::ErrorKind::TimedOut);
    }
}
