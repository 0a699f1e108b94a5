//! Sends requests to other brokers. Each address and lane has one connection, opened when first
//! needed.

mod connect;

use std::{
    collections::{BTreeMap, HashMap},
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicU16, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as AsyncMutex, mpsc, oneshot, watch},
    task::AbortHandle,
    time::{Instant, timeout_at},
};
use tracing::debug;
use walrus_admin_parts::rack::Cause;
use walrus_controller::liveness::DELAY_MAX_MS;
use walrus_metadata::{FeatureLevel, Node};
use walrus_raft::{CallError, Destination, Lane, Transport};
use walrus_types::{BrokerEpoch, ClusterId, NodeId, StorageId, planted};

pub(super) use self::connect::{ConnectError, Opened};
use super::{
    frame::{self, INCOMING_BYTES_MAX, Incoming, Kind, Outgoing, QUEUE_MAX, Subject},
    hello::{HelloRefusal, PeerIdentity},
    recipient::Recipient,
    round_trips::RoundTrips,
    routes::Routes,
    tls::PeerTls,
};
use crate::{
    pool::Pool,
    rack_counters::{RackCounters, SharedLocality},
    runtimes::Runtimes,
};

/// Connections to other brokers; a cluster needs far fewer.
const CONNECTIONS_MAX: usize = 4096;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct SlotKey {
    host: String,
    port: u16,
    lane: Lane,
    /// For a name, the expected disk: its fallbacks may lead elsewhere than those of another.
    storage: Option<StorageId>,
}

/// The request connections of this broker.
#[derive(Debug)]
pub struct Peers {
    /// The identity of this broker. Its cluster is added when it joins one.
    me: watch::Sender<PeerIdentity>,
    /// Memory for responses until they are delivered.
    budget: Arc<Pool>,
    slots: Mutex<HashMap<SlotKey, Arc<Slot>>>,
    /// The feature level that other brokers must support.
    needs: AtomicU16,
    /// The last identity of each broker, from either end of a connection. [`CONNECTIONS_MAX`] at most.
    met: Mutex<BTreeMap<NodeId, PeerIdentity>>,
    /// `None`: connections are not encrypted.
    tls: Option<Arc<PeerTls>>,
    /// For tasks that open connections.
    own: Weak<Self>,
    pub(crate) racks: RackCounters,
    pub(crate) routes: Routes,
    pub round_trips: Arc<RoundTrips>,
    runtimes: OnceLock<Runtimes>,
}

/// A connection slot.
#[derive(Debug, Default)]
struct Slot {
    /// Locked while connecting, so that concurrent requests share one connection.
    live: Arc<AsyncMutex<Option<Arc<Live>>>>,
}

/// An open connection.
#[derive(Debug)]
struct Live {
    /// The identity that this broker sent.
    said: PeerIdentity,
    peer: PeerIdentity,
    locality: Arc<SharedLocality>,
    next: AtomicU64,
    waiting: Waiting,
    queue: mpsc::Sender<Outgoing>,
    reader: AbortHandle,
}

/// Requests without a response yet; `None` when the connection is closed.
type Waiting = Arc<Mutex<Option<HashMap<u64, oneshot::Sender<Bytes>>>>>;

impl Peers {
    /// Without TLS.
    pub fn new(me: PeerIdentity) -> Arc<Self> {
        Self::with_tls(me, None)
    }

    pub fn with_tls(me: PeerIdentity, tls: Option<Arc<PeerTls>>) -> Arc<Self> {
        let budget = Pool::new(INCOMING_BYTES_MAX);
        Arc::new_cyclic(|own| Self {
            me: watch::Sender::new(me),
            budget,
            slots: Mutex::default(),
            needs: AtomicU16::new(FeatureLevel::FIRST.0),
            met: Mutex::default(),
            tls,
            own: Weak::clone(own),
            racks: RackCounters::default(),
            routes: Routes::default(),
            round_trips: Arc::default(),
            runtimes: OnceLock::new(),
        })
    }

    /// Sets where connections run. Only the first call has an effect.
    pub fn set_runtimes(&self, runtimes: Runtimes) {
        drop(self.runtimes.set(runtimes));
    }

    pub fn runtimes(&self) -> Runtimes {
        self.runtimes.get().cloned().unwrap_or_else(Runtimes::shared)
    }

    /// From now on, refuses brokers that do not support this feature level.
    pub fn require(&self, level: FeatureLevel) {
        self.needs.fetch_max(level.0, Ordering::Relaxed);
    }

    /// Remembers a connected broker.
    pub(crate) fn note(&self, peer: PeerIdentity) {
        let mut met = self.met.lock();
        if met.len() < CONNECTIONS_MAX || met.contains_key(&peer.node) {
            met.insert(peer.node, peer);
        }
    }

    /// The highest feature level that a broker supports, if it connected in its current broker
    /// epoch.
    pub fn level_of(&self, id: NodeId, node: &Node) -> Option<FeatureLevel> {
        let met = self.met.lock();
        let is_same = |peer: &&PeerIdentity| {
            (peer.storage, peer.broker_epoch) == (node.storage, node.broker_epoch)
        };
        met.get(&id).filter(is_same).map(|peer| peer.level)
    }

    pub fn me(&self) -> PeerIdentity {
        *self.me.borrow()
    }

    pub fn joined(&self, cluster: ClusterId) {
        self.me.send_modify(|me| me.cluster = Some(cluster));
    }

    /// Sets a new broker epoch. All connections are reopened, so that the others learn of it.
    pub fn set_broker_epoch(&self, broker_epoch: BrokerEpoch) {
        self.me.send_modify(|me| me.broker_epoch = broker_epoch);
    }

    pub(super) fn watch_me(&self) -> watch::Receiver<PeerIdentity> {
        self.me.subscribe()
    }

    /// Sends a request to a broker and waits up to `limit` for the response, or longer if the round
    /// trips to that broker are longer.
    ///
    /// # Errors
    /// [`CallError`] tells whether the request may have been carried out.
    pub async fn ask(
        &self,
        to: Recipient<'_>,
        lane: Lane,
        subject: Subject,
        body: Bytes,
        limit: Duration,
    ) -> Result<(PeerIdentity, Bytes), CallError> {
        self.exchange(Cause::Control, to, lane, subject, |_peer| body, limit).await
    }

    /// Like [`Peers::ask`], for a request whose bytes have another cause than [`Cause::Control`].
    pub(crate) async fn ask_for(
        &self,
        cause: Cause,
        to: Recipient<'_>,
        lane: Lane,
        subject: Subject,
        body: Bytes,
        limit: Duration,
    ) -> Result<(PeerIdentity, Bytes), CallError> {
        self.exchange(cause, to, lane, subject, |_peer| body, limit).await
    }

    /// Like [`Peers::ask`], with a body that depends on the other broker: see
    /// [`PeerIdentity::level`].
    pub async fn ask_in_form(
        &self,
        to: Recipient<'_>,
        lane: Lane,
        subject: Subject,
        body: impl FnOnce(PeerIdentity) -> Bytes + Send,
        limit: Duration,
    ) -> Result<(PeerIdentity, Bytes), CallError> {
        self.exchange(Cause::Control, to, lane, subject, body, limit).await
    }

    async fn exchange(
        &self,
        cause: Cause,
        to: Recipient<'_>,
        lane: Lane,
        subject: Subject,
        body: impl FnOnce(PeerIdentity) -> Bytes + Send,
        limit: Duration,
    ) -> Result<(PeerIdentity, Bytes), CallError> {
        let until = Instant::now() + limit;
        let Recipient { host, port, .. } = to;
        let live = self.live_to(to, lane, until).await?;
        let count = |body_bytes: usize| {
            self.racks.count(cause, live.locality.get(), frame::PREFIX_BYTES + body_bytes);
        };
        let body = body(live.peer);
        let request_bytes = body.len();
        let node = live.peer.node;
        let sent = Instant::now();
        let mut answer = live.request(subject, body)?;
        count(request_bytes);
        let is_impatient = planted::is("late-answers-dropped");
        let patience = if is_impatient { Duration::ZERO } else { self.round_trips.patience(node) };
        let until = until.max(sent + patience);
        // Brokers compare their marks every few seconds, and answer from memory.
        let is_measured = subject == Subject::History;
        match timeout_at(until, &mut answer.received).await {
            Ok(Ok(bytes)) => {
                count(bytes.len());
                if is_measured {
                    self.round_trips.answered(node, sent);
                }
                Ok((live.peer, bytes))
            }
            Ok(Err(_)) => Err(CallError::NoAnswer(format!("{host}:{port}: connection lost"))),
            Err(_) => {
                if is_measured {
                    tokio::spawn(measure_late(answer, node, sent, Arc::clone(&self.round_trips)));
                }
                Err(CallError::NoAnswer(format!("{host}:{port}: no response within {limit:?}")))
            }
        }
    }

    /// Opens the connection that [`Peers::ask`] would use, and returns who is at its other end.
    pub(crate) async fn connect(
        &self,
        to: Recipient<'_>,
        lane: Lane,
        until: Instant,
    ) -> Result<PeerIdentity, CallError> {
        Ok(self.live_to(to, lane, until).await?.peer)
    }

    async fn live_to(
        &self,
        to: Recipient<'_>,
        lane: Lane,
        until: Instant,
    ) -> Result<Arc<Live>, CallError> {
        let Recipient { host, port, storage: expected } = to;
        let storage = if connect::is_name(host) { expected } else { None };
        let slot = self.slot(SlotKey { host: host.to_owned(), port, lane, storage })?;
        let late = || CallError::NotSent(format!("{host}:{port}: connection timed out"));
        let live = timeout_at(until, self.live(&slot, host, port, expected, lane));
        let live = live.await.map_err(|_elapsed| late())??;
        if let Some(expected) = expected.filter(|expected| *expected != live.peer.storage) {
            let there = live.peer;
            return Err(CallError::NotSent(format!(
                "{host}:{port} is {} with storage {}, not storage {expected}",
                there.node, there.storage
            )));
        }
        Ok(live)
    }

    /// Returns the identity of the broker at `host:port`, over a connection of its own. It
    /// dials no other address.
    pub async fn greet(&self, host: &str, port: u16) -> Result<PeerIdentity, GreetError> {
        match self.open(self.me(), host, port, Lane::Control).await {
            Ok(opened) => Ok(opened.peer),
            Err(ConnectError::Refused(why)) => Err(GreetError::SentAway(why)),
            Err(why) => Err(GreetError::NoAnswer(why.to_string())),
        }
    }

    /// Like [`Peers::greet`], for a broker that runs. `None` if no broker there accepts this one.
    pub async fn identify(&self, host: &str, port: u16) -> Option<PeerIdentity> {
        // The end of a connection for heartbeats would look like the end of this process.
        let opened = self.open(self.me(), host, port, Lane::Copy).await.ok()?;
        Some(opened.peer)
    }

    /// Whether a new connection to `address` arrives at this very process.
    pub async fn leads_here(&self, address: std::net::SocketAddr) -> bool {
        let me = self.me();
        let there = self.identify(&address.ip().to_string(), address.port()).await;
        there.is_some_and(|there| {
            (there.storage, there.broker_epoch) == (me.storage, me.broker_epoch)
        })
    }

    fn slot(&self, key: SlotKey) -> Result<Arc<Slot>, CallError> {
        let mut slots = self.slots.lock();
        if slots.len() >= CONNECTIONS_MAX && !slots.contains_key(&key) {
            return Err(CallError::NotSent(format!(
                "limit of {CONNECTIONS_MAX} connections to other brokers reached"
            )));
        }
        Ok(Arc::clone(slots.entry(key).or_default()))
    }

    fn live<'a>(
        &'a self,
        slot: &'a Slot,
        host: &'a str,
        port: u16,
        expected: Option<StorageId>,
        lane: Lane,
    ) -> BoxFuture<'a, Result<Arc<Live>, CallError>> {
        Box::pin(async move {
            let mut live = Arc::clone(&slot.live).lock_owned().await;
            let me = self.me();
            let is_known = |peer: &PeerIdentity| peer.level.0 >= self.needs.load(Ordering::Relaxed);
            let is_good =
                |live: &&Arc<Live>| live.is_open() && live.said == me && is_known(&live.peer);
            if let Some(live) = live.as_ref().filter(is_good) {
                return Ok(Arc::clone(live));
            }
            *live = None;
            let not_sent =
                |why: &dyn std::fmt::Display| CallError::NotSent(format!("{host}:{port}: {why}"));
            let peers = self.own.upgrade().ok_or_else(|| not_sent(&"this broker is stopping"))?;
            let at = host.to_owned();
            // An attempt that outlasts its request continues in the background, for the next one.
            let connecting = self.runtimes().of(lane).spawn(async move {
                let opened = match expected {
                    Some(storage) => peers.open_to(me, &at, port, storage, lane).await?,
                    None => peers.open(me, &at, port, lane).await?,
                };
                debug!(host = at, port, peer = %opened.peer.node, ?lane, "connected to a broker");
                let locality = peers.racks.locality_of(opened.peer.node);
                let started = Arc::new(Live::start(me, opened, locality));
                Ok::<_, ConnectError>(Arc::clone(live.insert(started)))
            });
            let connected = connecting.await.map_err(|why| not_sent(&why))?;
            connected.map_err(|why| not_sent(&why))
        })
    }
}

impl Transport for Peers {
    fn call(
        &self,
        to: Destination,
        lane: Lane,
        request: Bytes,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Bytes, CallError>> {
        Box::pin(async move {
            let host = to.peer.host.as_str();
            let storage = Some(StorageId::from(to.member));
            let recipient = Recipient { host, port: to.peer.port, storage };
            let asked = self.ask(recipient, lane, Subject::Raft, request, limit).await;
            asked.map(|(_peer, answer)| answer)
        })
    }
}

/// Why a broker could not be identified.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GreetError {
    /// No broker answers at that address.
    #[error("{0}")]
    NoAnswer(String),
    /// The broker refused the connection.
    #[error("{0}")]
    SentAway(HelloRefusal),
}

/// An answer that comes after its timeout still shows how long the next request has to wait.
async fn measure_late(
    mut answer: Awaited,
    node: NodeId,
    sent: Instant,
    round_trips: Arc<RoundTrips>,
) {
    let until = sent + Duration::from_millis(DELAY_MAX_MS);
    if let Ok(Ok(_)) = timeout_at(until, &mut answer.received).await {
        round_trips.answered(node, sent);
    }
}

fn deliver(waiting: &Waiting, frame: Incoming) {
    if frame.kind != Kind::Answer {
        return;
    }
    let waits = waiting.lock().as_mut().and_then(|waiting| waiting.remove(&frame.number));
    if let Some(waits) = waits {
        // The request may have timed out.
        drop(waits.send(frame.body));
    }
}

/// A pending response; dropping it cancels the wait.
struct Awaited {
    received: oneshot::Receiver<Bytes>,
    _turn: Turn,
}

/// An entry in [`Waiting`], removed on drop.
struct Turn {
    waiting: Waiting,
    number: u64,
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(waiting) = self.waiting.lock().as_mut() {
            waiting.remove(&self.number);
        }
    }
}

impl Live {
    fn start(
        said: PeerIdentity,
        Opened { peer, mut reader, half, .. }: Opened,
        locality: Arc<SharedLocality>,
    ) -> Self {
        let (queue, frames) = mpsc::channel(QUEUE_MAX);
        let writer = tokio::spawn(frame::write_all(half, frames));
        let waiting: Waiting = Arc::new(Mutex::new(Some(HashMap::new())));
        let answers = Arc::clone(&waiting);
        let reading = tokio::spawn(async move {
            while let Ok(Some(frame)) = reader.next().await {
                deliver(&answers, frame);
            }
            // Dropping the senders fails all pending requests.
            drop(answers.lock().take());
            writer.abort();
        });
        let next = AtomicU64::new(1);
        Self { said, peer, locality, next, waiting, queue, reader: reading.abort_handle() }
    }

    fn is_open(&self) -> bool {
        self.waiting.lock().is_some() && !self.queue.is_closed()
    }

    fn request(&self, subject: Subject, body: Bytes) -> Result<Awaited, CallError> {
        let number = self.next.fetch_add(1, Ordering::Relaxed);
        let (answer, received) = oneshot::channel();
        let lost = || CallError::NotSent("the connection was lost".into());
        self.waiting.lock().as_mut().ok_or_else(lost)?.insert(number, answer);
        let turn = Turn { waiting: Arc::clone(&self.waiting), number };
        let frame = Outgoing::new(Kind::Request, number, Some(subject), body);
        // A full queue means that the peer does not read: the request fails at once.
        self.queue.try_send(frame).map_err(|why| match why {
            mpsc::error::TrySendError::Full(_) => {
                CallError::NotSent(format!("limit of {QUEUE_MAX} queued requests reached"))
            }
            mpsc::error::TrySendError::Closed(_) => lost(),
        })?;
        Ok(Awaited { received, _turn: turn })
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        self.reader.abort();
    }
}
