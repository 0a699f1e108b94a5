//! Opens connections to other brokers.
//!
//! The name of a broker comes first. If it fails or is slow, the addresses of `routes.rs` are tried
//! too, so that a stale DNS cache or a dead DNS server does not keep brokers apart. An advertised IP
//! address has no fallbacks: it may be that of a proxy, which must not be bypassed.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    pin::pin,
    sync::atomic::Ordering,
    time::Duration,
};

use futures::{StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use tracing::debug;
use walrus_host::net::{CloseWatch, TcpStream};
use walrus_metadata::{FeatureLevel, Node};
use walrus_raft::Lane;
use walrus_tls::WriteHalf;
use walrus_types::{NodeId, StorageId};

use super::Peers;
use crate::peer::{
    frame::{self, Kind, Outgoing, PeerReader},
    hello::{self, Hello, HelloRefusal, PROTOCOL, PeerIdentity},
    tls::PeerTls,
};

/// Timeout of a connection attempt, besides its round trips.
const CONNECT_MAX: Duration = Duration::from_secs(2);
/// One is for TCP, up to two are for TLS, and one is for the hello.
const CONNECT_ROUND_TRIPS: u32 = 4;
/// The name has this much time before other addresses are tried as well.
const HEAD_START: Duration = Duration::from_millis(100);

/// Why [`Peers::probe`] has failed.
#[derive(Debug)]
pub struct Unreached {
    pub text: String,
    /// This broker refuses the other's certificate on purpose.
    pub is_revoked: bool,
}

#[derive(Debug, thiserror::Error)]
pub(in crate::peer) enum ConnectError {
    #[error("{0}")]
    Io(#[from] io::Error),
    #[error("the DNS server has not responded within {CONNECT_MAX:?}")]
    LookupLate,
    #[error("no handshake response within {CONNECT_MAX:?}")]
    Late,
    #[error("{0}")]
    Refused(#[from] HelloRefusal),
    #[error("not a broker's peer port: {0}")]
    NoPeer(String),
    #[error("{node} with storage {storage} answers at this address, not storage {expected}")]
    Other { node: NodeId, storage: StorageId, expected: StorageId },
}

/// A connection after the handshake.
#[derive(Debug)]
pub(in crate::peer) struct Opened {
    pub(in crate::peer) peer: PeerIdentity,
    pub(in crate::peer) address: SocketAddr,
    pub(in crate::peer) reader: PeerReader,
    pub(in crate::peer) half: WriteHalf,
    /// Shows whether the other side has closed the connection.
    pub(in crate::peer) socket: CloseWatch,
}

impl Opened {
    fn having(self, expected: StorageId) -> Result<Self, ConnectError> {
        let PeerIdentity { node, storage, .. } = self.peer;
        if storage == expected {
            Ok(self)
        } else {
            Err(ConnectError::Other { node, storage, expected })
        }
    }
}

/// What all addresses of one attempt have in common.
#[derive(Clone, Copy)]
struct Attempt<'a> {
    peers: &'a Peers,
    me: PeerIdentity,
    tls: Option<&'a PeerTls>,
    lane: Lane,
    until: Instant,
}

pub(super) fn is_name(host: &str) -> bool {
    host.parse::<IpAddr>().is_err()
}

impl Peers {
    fn attempt(&self, me: PeerIdentity, lane: Lane) -> Attempt<'_> {
        let until =
            Instant::now() + CONNECT_MAX + CONNECT_ROUND_TRIPS * self.round_trips.longest_dial();
        Attempt { peers: self, me, tls: self.tls.as_deref(), lane, until }
    }

    /// Connects to `host:port` and introduces this broker as `me`.
    pub(in crate::peer) fn open<'a>(
        &'a self,
        me: PeerIdentity,
        host: &'a str,
        port: u16,
        lane: Lane,
    ) -> BoxFuture<'a, Result<Opened, ConnectError>> {
        Box::pin(async move { self.admit(self.attempt(me, lane).at_host(host, port).await?) })
    }

    /// As [`Peers::open`], with the fallbacks of the broker with this disk if `host` is a name.
    pub(in crate::peer) fn open_to<'a>(
        &'a self,
        me: PeerIdentity,
        host: &'a str,
        port: u16,
        storage: StorageId,
        lane: Lane,
    ) -> BoxFuture<'a, Result<Opened, ConnectError>> {
        if !is_name(host) {
            return self.open(me, host, port, lane);
        }
        Box::pin(async move {
            let opened = self.attempt(me, lane).with_fallbacks(host, port, storage).await?;
            self.routes.worked(&opened.peer, host, opened.address);
            self.admit(opened)
        })
    }

    fn admit(&self, opened: Opened) -> Result<Opened, ConnectError> {
        let needs = FeatureLevel(self.needs.load(Ordering::Relaxed));
        if opened.peer.level < needs {
            return Err(HelloRefusal::old_program(&opened.peer, needs).into());
        }
        self.note(opened.peer);
        Ok(opened)
    }

    /// Tries a new connection to a broker, with the certificates in use or with `other` ones. It uses
    /// no fallback, because a broker that has just started knows none.
    ///
    /// # Errors
    /// Why it has failed.
    pub async fn probe(&self, node: &Node, other: Option<&PeerTls>) -> Result<(), Unreached> {
        let at = &node.addresses.peer;
        let tls = other.or(self.tls.as_deref());
        // The end of a connection for heartbeats would look like the end of this process.
        let attempt = Attempt { tls, ..self.attempt(self.me(), Lane::Copy) };
        let opened = attempt.at_host(&at.host, at.port).await;
        opened.and_then(|opened| opened.having(node.storage)).map(drop).map_err(|why| Unreached {
            is_revoked: walrus_tls::failure_in(&why).is_some_and(|tls| tls.is_revoked()),
            text: format!("{}:{}: {why}", at.host, at.port),
        })
    }

    /// Whether the host refuses connections to this port, so the process is gone. False when that
    /// is not certain. The name may lead elsewhere, so the address that last worked must refuse too.
    pub async fn is_refused(&self, host: &str, port: u16) -> bool {
        let refused = async {
            let Ok(mut addresses) = self.routes.look_up(host, port).await else { return false };
            addresses.extend(self.routes.worked_for(host, port));
            addresses.dedup();
            for address in &addresses {
                let error = TcpStream::connect(*address).await.err();
                if error.is_none_or(|error| error.kind() != io::ErrorKind::ConnectionRefused) {
                    return false;
                }
            }
            !addresses.is_empty()
        };
        timeout(CONNECT_MAX, refused).await.unwrap_or(false)
    }
}

impl Attempt<'_> {
    async fn look_up(self, host: &str, port: u16) -> Result<Vec<SocketAddr>, ConnectError> {
        let found = timeout_at(self.until, self.peers.routes.look_up(host, port)).await;
        Ok(found.map_err(|_elapsed| ConnectError::LookupLate)??)
    }

    async fn at(self, addresses: &[SocketAddr]) -> Result<Opened, ConnectError> {
        let connecting = Box::pin(connect(self, addresses));
        timeout_at(self.until, connecting).await.unwrap_or(Err(ConnectError::Late))
    }

    async fn at_host(self, host: &str, port: u16) -> Result<Opened, ConnectError> {
        self.at(&self.look_up(host, port).await?).await
    }

    async fn at_fallback(
        self,
        address: SocketAddr,
        node: NodeId,
        storage: StorageId,
    ) -> Option<Opened> {
        let opened = self.at(&[address]).await.ok()?;
        (opened.peer.node == node && opened.peer.storage == storage).then_some(opened)
    }

    /// The first connection to the broker with this disk. The error is always that of the name.
    async fn with_fallbacks(
        self,
        host: &str,
        port: u16,
        storage: StorageId,
    ) -> Result<Opened, ConnectError> {
        let routes = &self.peers.routes;
        let mut moves = routes.watch_moves();
        let named = Mutex::new(Vec::new());
        let mut by_name = pin!(async {
            let addresses = self.look_up(host, port).await?;
            named.lock().clone_from(&addresses);
            self.at(&addresses).await?.having(storage)
        });
        let mut head_start = pin!(sleep(HEAD_START));
        let mut is_late = false;
        let mut failure = None;
        let mut tried = Vec::new();
        let mut others = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                opened = &mut by_name, if failure.is_none() => match opened {
                    Ok(opened) => return Ok(opened),
                    Err(why) => failure = Some(why),
                },
                Some(opened) = others.next() => if let Some(opened @ Opened { address, .. }) = opened {
                    debug!(host, port, %address, "connected to a broker at a fallback address");
                    return Ok(opened);
                },
                () = &mut head_start, if !is_late => is_late = true,
                // Moves must not extend the attempt.
                () = sleep_until(self.until) => return Err(failure.unwrap_or(ConnectError::Late)),
                // The broker may have started just now, at an address that has refused before.
                _ = moves.changed() => if failure.is_some() {
                    named.lock().clear();
                },
            }
            if is_late || failure.is_some() {
                for (node, address) in routes.fallbacks(storage, port) {
                    if !tried.contains(&address) && !named.lock().contains(&address) {
                        tried.push(address);
                        others.push(self.at_fallback(address, node, storage));
                    }
                }
            }
            if let Some(why) = failure.take_if(|_| others.is_empty()) {
                return Err(why);
            }
        }
    }
}

async fn connect(attempt: Attempt<'_>, addresses: &[SocketAddr]) -> Result<Opened, ConnectError> {
    let Attempt { peers, me, tls, lane, .. } = attempt;
    let dial = || async move {
        let began = Instant::now();
        let stream = walrus_tls::dial(addresses).await?;
        peers.round_trips.dialled(began);
        frame::prepare(&stream)?;
        io::Result::Ok(stream)
    };
    let stream = match tls {
        Some(tls) => tls.connect(dial().await?, dial()).await?,
        None => dial().await?.into(),
    };
    let address = stream.tcp().peer_addr()?;
    let socket = stream.tcp().watch_close()?;
    let (read_half, mut half) = stream.into_split();
    let hello = Hello { protocol: PROTOCOL, from: me, lane }.encode();
    let mut first = vec![Outgoing::new(Kind::Hello, 0, None, hello)];
    frame::write_frames(&mut half, &mut first, |_bytes| {}).await?;
    let mut reader = PeerReader::new(read_half, &peers.budget);
    let no_peer = |why: &dyn std::fmt::Display| ConnectError::NoPeer(why.to_string());
    let gone = || ConnectError::NoPeer("it closed the connection".into());
    let answer = reader.next().await.map_err(|why| {
        // With TLS 1.3 the refusal of this broker's certificate arrives only now.
        walrus_tls::failure_in(&why)
            .map_or_else(|| no_peer(&why), |tls| ConnectError::Io(tls.into()))
    });
    let answer = answer?.ok_or_else(gone)?;
    if answer.kind != Kind::Welcome {
        return Err(no_peer(&format!(
            "received {:?} instead of a handshake response",
            answer.kind
        )));
    }
    let peer = hello::decode_welcome(&answer.body).map_err(|why| no_peer(&why))??;
    reader.greeted(lane);
    Ok(Opened { peer, address, reader, half, socket })
}
