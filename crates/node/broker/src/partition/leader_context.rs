//! Shared by all partitions that this broker leads: the queues for rolls and timers, the
//! replication streams, the lease.
//!
//! A partition needs only its own connection to a follower. For everything else, a broker counts as
//! connected only while all connections to it are open: the first one that ends may be the first
//! sign of its failure, and one that stays closed stalls its partitions.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::{Mutex, RwLock};
use tokio::{runtime::Handle, sync::mpsc, time::Instant};
use walrus_replication::{ReplicaId, SenderLimits, UptimeMs, Writer};
use walrus_types::{BrokerEpoch, NodeId, TopicPartition};

use super::{
    refused::RefusedBatches,
    roll_queue::RollQueue,
    ticks::{self, ScheduledTicks, Tick},
};
use crate::{clock::Clock, lease::Lease, peer::replication_stream::ReplicationStreams};

/// Unanswered bytes per follower and segment.
const WINDOW_BYTES: u64 = 8 << 20;
/// Bytes read at once for a lagging follower.
const READ_BYTES_MAX: u64 = 1 << 20;
/// `replica.lag.time.max.ms`.
const LAG_MAX_MS: u64 = 10_000;
/// An idle follower receives a new high watermark within this time (L12).
const COMMIT_IDLE_MS: u64 = 3;
/// A broker that is not connected for this time counts as unreachable. A starting broker connects
/// sooner, and so does one after a lost connection.
const UNREACHED_AFTER_MS: u64 = 2_000;

pub(super) const SENDER_LIMITS: SenderLimits = SenderLimits {
    window_bytes: WINDOW_BYTES,
    read_bytes_max: READ_BYTES_MAX,
    lag_max_ms: LAG_MAX_MS,
    commit_idle_ms: COMMIT_IDLE_MS,
};

/// The disk at the other end of each open connection, by broker and connection.
type OpenConnections = HashMap<(NodeId, usize), ReplicaId>;

#[derive(Debug)]
pub struct LeaderContext {
    pub(super) writer: Writer,
    pub(super) rolls: RollQueue,
    pub(super) lease: Arc<Lease>,
    pub(super) clock: Clock,
    /// Recently refused batches.
    pub refused: RefusedBatches,
    /// For tasks that a callback of the WAL thread starts.
    pub(super) runtime: Handle,
    streams: Arc<ReplicationStreams>,
    ticks: mpsc::Sender<Tick>,
    open: RwLock<OpenConnections>,
    /// When a connection to a broker last ended, until the broker is connected again.
    lost: RwLock<HashMap<NodeId, Instant>>,
    missed: Mutex<Missed>,
}

/// Brokers that are not connected, with their broker epoch, and since when.
#[derive(Debug, Default)]
struct Missed(HashMap<NodeId, (BrokerEpoch, UptimeMs)>);

impl Missed {
    /// Updates the brokers that are not connected. Returns those that count as unreachable.
    fn look(
        &mut self,
        missed: impl Iterator<Item = (NodeId, BrokerEpoch)>,
        now: UptimeMs,
    ) -> Vec<NodeId> {
        let since = |(node, broker_epoch)| match self.0.get(&node) {
            Some((of, since)) if *of == broker_epoch => (node, (broker_epoch, *since)),
            Some(_) | None => (node, (broker_epoch, now)),
        };
        self.0 = missed.map(since).collect();
        let is_long = |since: UptimeMs| now.since(since) >= UNREACHED_AFTER_MS;
        let long = self.0.iter().filter(|(_, (_, since))| is_long(*since));
        let mut unreached: Vec<NodeId> = long.map(|(node, _)| *node).collect();
        unreached.sort();
        unreached
    }
}

impl LeaderContext {
    /// Must be called in a runtime.
    pub fn new(
        writer: Writer,
        rolls: RollQueue,
        streams: Arc<ReplicationStreams>,
        lease: Arc<Lease>,
        clock: Clock,
    ) -> (Arc<Self>, ScheduledTicks) {
        let (ticks, scheduled) = ticks::channel();
        let context = Self {
            writer,
            rolls,
            lease,
            clock,
            refused: RefusedBatches::default(),
            runtime: Handle::current(),
            streams,
            ticks,
            open: RwLock::default(),
            lost: RwLock::default(),
            missed: Mutex::default(),
        };
        (Arc::new(context), scheduled)
    }

    pub(super) fn streams(&self) -> &ReplicationStreams {
        &self.streams
    }

    /// The disk of a broker, if all connections to it are open.
    fn connected_disk(&self, open: &OpenConnections, node: NodeId) -> Option<ReplicaId> {
        let disk = open.get(&(node, 0))?;
        for connection in 1..self.streams.connections() {
            if open.get(&(node, connection)) != Some(disk) {
                return None;
            }
        }
        Some(*disk)
    }

    /// Whether the connection of this partition to the follower's disk is open.
    pub(super) fn is_connected(&self, member: ReplicaId, partition: TopicPartition) -> bool {
        let connection = self.streams.connection_of(partition);
        self.open.read().get(&(member.node, connection)) == Some(&member)
    }

    pub fn connected(&self, member: ReplicaId, connection: usize) {
        let mut open = self.open.write();
        open.insert((member.node, connection), member);
        if self.connected_disk(&open, member.node).is_some() {
            self.lost.write().remove(&member.node);
        }
    }

    pub fn disconnected(&self, member: ReplicaId, connection: usize) {
        let mut open = self.open.write();
        if open.get(&(member.node, connection)) == Some(&member) {
            open.remove(&(member.node, connection));
            self.lost.write().insert(member.node, Instant::now());
        }
    }

    /// Brokers to which a connection ended within `time`, and which are not connected again.
    pub fn lost_within(&self, time: Duration) -> Vec<NodeId> {
        let lost = self.lost.read();
        let lately = lost.iter().filter(|(_, since)| since.elapsed() < time);
        lately.map(|(node, _)| *node).collect()
    }

    /// Time since a connection to `node` last ended, unless it is connected again.
    pub fn lost_for(&self, node: NodeId) -> Option<Duration> {
        self.lost.read().get(&node).map(Instant::elapsed)
    }

    /// Those of `others` that this broker cannot reach (L16). Must be called regularly.
    pub fn unreached(&self, others: impl Iterator<Item = (NodeId, BrokerEpoch)>) -> Vec<NodeId> {
        let open = self.open.read();
        let missed = others.filter(|(node, _)| self.connected_disk(&open, *node).is_none());
        self.missed.lock().look(missed, self.clock.uptime())
    }

    /// Returns false when the queue is full.
    pub(super) fn schedule_tick(&self, tick: Tick) -> bool {
        self.ticks.try_send(tick).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use walrus_controller::liveness::LeaseTimes;
    use walrus_metadata::FeatureLevel;
    use walrus_types::{PartitionIndex, StorageId, TopicId};

    use super::*;
    use crate::{
        partition::roll,
        peer::{PeerIdentity, Peers},
    };

    const FOLLOWER: ReplicaId =
        ReplicaId { node: NodeId(2), storage: StorageId(Uuid::from_u128(2)) };

    /// The context of a broker whose three connections to [`FOLLOWER`] are open.
    fn connected_context() -> Arc<LeaderContext> {
        let me = PeerIdentity {
            cluster: None,
            node: NodeId(1),
            storage: StorageId(Uuid::from_u128(1)),
            broker_epoch: BrokerEpoch(1),
            level: FeatureLevel::NEWEST,
        };
        let (context, _ticks) = LeaderContext::new(
            Writer { node: me.node, broker_epoch: me.broker_epoch },
            roll::orders().0,
            ReplicationStreams::new(Peers::new(me), 3),
            Arc::new(Lease::new(LeaseTimes::default())),
            Clock::start(),
        );
        for connection in 0..3 {
            context.connected(FOLLOWER, connection);
        }
        context
    }

    #[tokio::test]
    async fn a_partition_needs_only_its_own_connection() {
        let context = connected_context();
        context.disconnected(FOLLOWER, 1);
        for index in 0..12 {
            let topic = TopicId(Uuid::from_u128(9));
            let partition = TopicPartition { topic, partition: PartitionIndex(index) };
            let is_open = context.streams().connection_of(partition) != 1;
            assert_eq!(context.is_connected(FOLLOWER, partition), is_open, "{partition}");
        }
    }

    #[tokio::test]
    async fn a_broker_is_lost_from_the_end_of_any_connection_until_all_are_open_again() {
        let context = connected_context();
        let assert_lost = |is_lost: bool| {
            assert_eq!(context.lost_for(FOLLOWER.node).is_some(), is_lost);
            context.unreached([(FOLLOWER.node, BrokerEpoch(1))].into_iter());
            assert_eq!(context.missed.lock().0.contains_key(&FOLLOWER.node), is_lost);
        };
        assert_lost(false);
        context.disconnected(FOLLOWER, 2);
        assert_lost(true);
        context.disconnected(FOLLOWER, 0);
        context.connected(FOLLOWER, 0);
        assert_lost(true);
        context.connected(FOLLOWER, 2);
        assert_lost(false);
    }

    #[test]
    fn a_broker_without_a_connection_for_a_while_is_unreachable() {
        let mut missed = Missed::default();
        let mut look = |brokers: &[(i32, u64)], now| {
            let brokers = brokers
                .iter()
                .map(|(node, broker_epoch)| (NodeId(*node), BrokerEpoch(*broker_epoch)));
            missed.look(brokers, UptimeMs(now))
        };
        assert_eq!(look(&[(2, 1), (3, 1)], 1000), []);
        assert_eq!(look(&[(2, 1), (3, 1)], 2999), []);
        assert_eq!(look(&[(2, 1), (3, 1)], 3000), [NodeId(2), NodeId(3)]);
        // It was connected in between, or has a new broker epoch.
        assert_eq!(look(&[(3, 2)], 3100), []);
        assert_eq!(look(&[(2, 1), (3, 2)], 5100), [NodeId(3)]);
    }
}
