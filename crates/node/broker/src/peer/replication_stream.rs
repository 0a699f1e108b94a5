//! Replication streams: the connections from this broker to every other one, on which leaders send
//! batches to followers.
//!
//! ```text
//!   leaders ── push ──> queue ── writer ──> socket ──> PeerHandler::pushed, in order
//!                                                          │
//!   leaders <── FollowerEvents::answered ── reader <── socket <── ReplySender
//! ```
//!
//! Each broker gets the same number of connections, numbered from 0. Each has its own queue, and
//! its own task at both ends. A partition always uses the same one, which keeps its messages in
//! order: see `spread.rs`.
//!
//! A broker is connected as soon as it is known, and reconnected while it belongs to the cluster.
//! Unanswered messages may be lost with a connection. So its end is always reported before it is
//! opened again, and its partitions then start again from the follower's position.
//!
//! This file owns connections and queued bytes. [`Senders`](walrus_replication::Senders) decides
//! which batch a follower gets.

mod queue;
mod spread;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep},
};
use tracing::{debug, warn};
use walrus_admin_parts::rack::Cause;
use walrus_host::net::CloseWatch;
use walrus_raft::Lane;
use walrus_replication::{ReplicaId, Writer};
use walrus_types::{NodeId, StorageId, TopicPartition, wakes};

use self::queue::{Queue, Traffic};
pub use self::spread::connections_per_peer;
use super::{
    append::{AnswerMessage, AppendMessage, decode_answers},
    frame::{Kind, PREFIX_BYTES, PeerReader, Subject},
    hello::PeerIdentity,
    peers::{ConnectError, Opened, Peers},
};
use crate::tasks::Tasks;

/// The first pause before a reconnect; it doubles after each failure.
const PAUSE_MIN: Duration = Duration::from_millis(20);
/// The longest pause before a reconnect.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// After a connection of this duration the pause starts again at the minimum.
const GOOD_AFTER: Duration = Duration::from_secs(1);
/// Timeout of [`ReplicationStreams::stop`]; the tasks only have to close a connection.
const STOP_MAX: Duration = Duration::from_secs(2);

/// The address of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StreamPeer {
    pub node: NodeId,
    /// A broker with another disk at this address gets no batches.
    pub storage: StorageId,
    /// The address of its peer port.
    pub host: String,
    pub port: u16,
}

/// Receives the events of all streams. Called from the connection's task, so it must not block; it
/// may push.
pub trait FollowerEvents: Send + Sync + 'static {
    /// From now on, pushed messages of the partitions of this connection arrive in order: see
    /// [`ReplicationStreams::connection_of`].
    fn connected(&self, to: PeerIdentity, connection: usize);

    /// Unanswered messages of its partitions may be lost, and their pushes fail. Always called
    /// between two calls of [`FollowerEvents::connected`] for the same broker and connection.
    fn disconnected(&self, to: PeerIdentity, connection: usize);

    fn answered(&self, from: PeerIdentity, answers: Vec<AnswerMessage>);
}

/// The streams to all other brokers.
pub struct ReplicationStreams {
    peers: Arc<Peers>,
    /// The number of connections to each broker.
    connections: usize,
    /// The brokers and the receiver of events; streams start when both are set.
    setting: Mutex<Setting>,
    /// By broker and connection.
    streams: RwLock<BTreeMap<(NodeId, usize), Arc<ReplicationStream>>>,
    /// Brokers of `streams` about which a warning was logged, so that their other connections do
    /// not repeat it.
    warned: Mutex<BTreeSet<NodeId>>,
    frames: AtomicU64,
    tasks: Tasks,
}

#[derive(Default)]
struct Setting {
    events: Option<Arc<dyn FollowerEvents>>,
    peers: Vec<StreamPeer>,
}

/// One of the streams to a broker, with a task of its own.
struct ReplicationStream {
    node: NodeId,
    connection: usize,
    /// `None` when the broker has left the cluster.
    wanted: watch::Sender<Option<StreamPeer>>,
    /// Skips the pause before a reconnect.
    reconnect: Notify,
    queue: Queue,
    /// The socket while connected.
    socket: Mutex<Weak<CloseWatch>>,
}

impl std::fmt::Debug for ReplicationStreams {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReplicationStreams")
            .field("streams", &self.streams.read().len())
            .finish_non_exhaustive()
    }
}

/// Why a connection ended or failed.
#[derive(Debug, thiserror::Error)]
enum Lost {
    #[error("{0}")]
    NotMade(#[from] ConnectError),
    #[error("broker {there} with storage {storage} answers at this address")]
    Other { there: NodeId, storage: StorageId },
    #[error("read failed: {0}")]
    Read(String),
    #[error("write failed: {0}")]
    Write(io::Error),
    #[error("the follower closed the connection")]
    Ended,
    #[error("this broker has a new broker epoch")]
    Renamed,
    #[error("the follower has a new address or left the cluster")]
    Unwanted,
}

impl Lost {
    /// Whether an operator has to fix it.
    fn is_for_a_person(&self) -> bool {
        matches!(
            self,
            Self::NotMade(ConnectError::Refused(_) | ConnectError::Other { .. })
                | Self::Other { .. }
        )
    }
}

impl ReplicationStreams {
    /// No streams yet. Each broker will get this number of connections.
    ///
    /// # Panics
    /// When `connections` is 0.
    pub fn new(peers: Arc<Peers>, connections: usize) -> Arc<Self> {
        assert!(connections > 0, "replication needs a connection");
        Arc::new(Self {
            peers,
            connections,
            setting: Mutex::default(),
            streams: RwLock::default(),
            warned: Mutex::default(),
            frames: AtomicU64::new(0),
            tasks: Tasks::default(),
        })
    }

    /// The number of connections to each broker.
    pub fn connections(&self) -> usize {
        self.connections
    }

    /// The frames that all streams have sent and received.
    pub fn frames(&self) -> u64 {
        self.frames.load(Relaxed)
    }

    /// The connection that a partition uses, to every broker.
    pub fn connection_of(&self, partition: TopicPartition) -> usize {
        spread::connection_of(partition, self.connections)
    }

    /// Starts the streams, which report to `events`. Must be called in a runtime.
    ///
    /// # Panics
    /// When called twice.
    pub fn start(self: &Arc<Self>, events: Arc<dyn FollowerEvents>) {
        let mut setting = self.setting.lock();
        assert!(setting.events.is_none(), "replication streams are started once");
        setting.events = Some(events);
        self.apply(&setting);
    }

    /// Sets the brokers to connect to; this broker is ignored.
    pub fn set_peers(self: &Arc<Self>, peers: Vec<StreamPeer>) {
        let mut setting = self.setting.lock();
        if setting.peers != peers {
            setting.peers = peers;
            self.apply(&setting);
        }
    }

    fn apply(self: &Arc<Self>, Setting { events, peers }: &Setting) {
        let Some(events) = events else { return };
        let me = self.peers.me().node;
        let mut streams = self.streams.write();
        for stream in streams.values() {
            let wanted = peers.iter().find(|peer| peer.node == stream.node && peer.node != me);
            stream.wanted.send_if_modified(|known| {
                let differs = known.as_ref() != wanted;
                if differs {
                    *known = wanted.cloned();
                }
                differs
            });
        }
        for peer in peers.iter().filter(|peer| peer.node != me) {
            for connection in 0..self.connections {
                let entry = streams.entry((peer.node, connection));
                entry.or_insert_with(|| self.spawn_stream(peer, connection, events));
            }
        }
    }

    fn spawn_stream(
        self: &Arc<Self>,
        peer: &StreamPeer,
        connection: usize,
        events: &Arc<dyn FollowerEvents>,
    ) -> Arc<ReplicationStream> {
        let stream = Arc::new(ReplicationStream {
            node: peer.node,
            connection,
            wanted: watch::Sender::new(Some(peer.clone())),
            reconnect: Notify::new(),
            queue: Queue::default(),
            socket: Mutex::default(),
        });
        let streams = Arc::clone(self);
        let events = Arc::clone(events);
        let keeps = Arc::clone(&stream);
        let mut stopping = self.tasks.stopping();
        // The request of an operator may be the first that needs this stream.
        self.tasks.spawn_on(&self.peers.runtimes().data, "replication stream", async move {
            tokio::select! {
                () = streams.keep(&keeps, &events) => {}
                () = stopping.requested() => {}
            }
        });
        stream
    }

    /// Queues a message for a follower, without blocking or copying the batch. Returns false when
    /// the partition's connection to that disk is not open, when this broker connected with another
    /// epoch than [`Append::from`](walrus_replication::Append), or when the queue is full.
    pub fn push(&self, to: ReplicaId, message: AppendMessage) -> bool {
        let connection = self.connection_of(message.partition);
        let streams = self.streams.read();
        streams.get(&(to.node, connection)).is_some_and(|stream| stream.queue.push(to, message))
    }

    /// The broker is back: reconnects without a pause.
    pub fn reconnect(&self, node: NodeId) {
        let streams = self.streams.read();
        for stream in streams.values().filter(|stream| stream.node == node) {
            stream.reconnect.notify_waiters();
        }
    }

    /// Brokers that closed a connection, even if its task has not noticed yet: clients of a
    /// failed broker may ask here before that task runs.
    pub fn closed(&self) -> Vec<NodeId> {
        let open: Vec<(NodeId, Arc<CloseWatch>)> = self
            .streams
            .read()
            .values()
            .filter_map(|stream| Some((stream.node, stream.socket.lock().upgrade()?)))
            .collect();
        let sockets: Vec<&CloseWatch> = open.iter().map(|(_, socket)| &**socket).collect();
        let judged = open.iter().zip(CloseWatch::are_closed(&sockets));
        let mut closed: Vec<NodeId> =
            judged.filter(|(_, is_closed)| *is_closed).map(|((node, _), _)| *node).collect();
        // The streams are sorted by broker.
        closed.dedup();
        closed
    }

    /// Closes all connections and reports each as [`FollowerEvents::disconnected`].
    pub async fn stop(&self) {
        for late in self.tasks.stop(STOP_MAX).await {
            warn!(task = late, "task did not stop in time and was aborted");
        }
    }

    /// Waits until a task panics and returns its name.
    pub async fn panicked(&self) -> &'static str {
        self.tasks.panicked().await
    }

    /// Keeps one connection open until its broker leaves the cluster.
    async fn keep(&self, stream: &ReplicationStream, events: &Arc<dyn FollowerEvents>) {
        let mut wanted = stream.wanted.subscribe();
        let mut pause = PAUSE_MIN;
        loop {
            let Some(peer) = wanted.borrow_and_update().clone() else {
                if self.forget(stream) {
                    return;
                }
                continue;
            };
            let begun = Instant::now();
            let lost = tokio::select! {
                lost = self.stream(&peer, stream, events) => lost,
                _ = wanted.changed() => Lost::Unwanted,
            };
            let StreamPeer { node, host, port, .. } = &peer;
            let connection = stream.connection;
            if lost.is_for_a_person() && self.warned.lock().insert(*node) {
                warn!(%node, host, port, why = %lost, "cannot replicate to a broker");
            } else {
                debug!(%node, host, port, connection, why = %lost, "replication connection closed");
            }
            if let Lost::Unwanted | Lost::Renamed = lost {
                pause = PAUSE_MIN;
                self.warned.lock().remove(node);
                continue;
            }
            if begun.elapsed() >= GOOD_AFTER && !matches!(lost, Lost::NotMade(_)) {
                pause = PAUSE_MIN;
                self.warned.lock().remove(node);
            }
            tokio::select! {
                () = sleep(pause) => pause = (pause * 2).min(PAUSE_MAX),
                () = stream.reconnect.notified() => pause = PAUSE_MIN,
                _ = wanted.changed() => pause = PAUSE_MIN,
            }
        }
    }

    /// Removes a stream of a broker that left the cluster. Returns false when it has joined
    /// again.
    fn forget(&self, stream: &ReplicationStream) -> bool {
        // The same lock protects the start of a new stream.
        let mut streams = self.streams.write();
        let unwanted = stream.wanted.borrow().is_none();
        if unwanted {
            streams.remove(&(stream.node, stream.connection));
            self.warned.lock().remove(&stream.node);
        }
        unwanted
    }

    /// One connection, from the handshake to its end.
    async fn stream(
        &self,
        peer: &StreamPeer,
        stream: &ReplicationStream,
        events: &Arc<dyn FollowerEvents>,
    ) -> Lost {
        let mut named = self.peers.watch_me();
        let me = *named.borrow_and_update();
        let opened =
            self.peers.open_to(me, &peer.host, peer.port, peer.storage, Lane::Append).await;
        let Opened { peer: there, mut reader, mut half, socket, .. } = match opened {
            Ok(opened) => opened,
            Err(why) => return why.into(),
        };
        if (there.node, there.storage) != (peer.node, peer.storage) {
            return Lost::Other { there: there.node, storage: there.storage };
        }
        let to = ReplicaId { node: there.node, storage: there.storage };
        stream.queue.open(to, Writer { node: me.node, broker_epoch: me.broker_epoch });
        let socket = Arc::new(socket);
        *stream.socket.lock() = Arc::downgrade(&socket);
        let _ends = Connected { stream, events, to: there };
        events.connected(there, stream.connection);
        let locality = self.peers.racks.locality_of(there.node);
        let count = |Traffic { frames, bytes }| {
            self.frames.fetch_add(frames, Relaxed);
            self.peers.racks.count(Cause::Replication, locality.get(), bytes);
        };
        tokio::select! {
            why = read(&mut reader, there, &**events, &count) => why,
            error = stream.queue.write(&mut half, there.level, &count) => Lost::Write(error),
            _ = named.changed() => Lost::Renamed,
        }
    }
}

/// Passes answers on until the connection ends.
async fn read(
    reader: &mut PeerReader,
    from: PeerIdentity,
    events: &dyn FollowerEvents,
    count: impl Fn(Traffic),
) -> Lost {
    loop {
        let frame = match reader.next().await {
            Ok(Some(frame)) => frame,
            Ok(None) => return Lost::Ended,
            Err(why) => return Lost::Read(why.to_string()),
        };
        count(Traffic { frames: 1, bytes: PREFIX_BYTES + frame.body.len() });
        if (frame.kind, frame.subject) != (Kind::Push, Subject::Position.code()) {
            let kind = frame.kind;
            let subject = frame.subject;
            return Lost::Read(format!("unexpected {kind:?} frame with subject {subject}"));
        }
        match decode_answers(&frame.body) {
            Ok(answers) => wakes::together(|| events.answered(from, answers)),
            Err(why) => return Lost::Read(why.to_string()),
        }
    }
}

/// A connection that was reported; the drop reports its end.
struct Connected<'a> {
    stream: &'a ReplicationStream,
    events: &'a Arc<dyn FollowerEvents>,
    to: PeerIdentity,
}

impl Drop for Connected<'_> {
    fn drop(&mut self) {
        // Closed first, so that no message is accepted that would be lost unnoticed.
        self.stream.queue.close();
        if !std::thread::panicking() {
            self.events.disconnected(self.to, self.stream.connection);
        }
    }
}

#[cfg(test)]
mod tests;
