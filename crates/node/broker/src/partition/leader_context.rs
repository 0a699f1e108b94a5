//! Shared by all partitions that this broker leads: the queues for rolls and timers, the
//! replication streams, the lease.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use tokio::{runtime::Handle, sync::mpsc, task::JoinHandle, time::Instant};
use walrus_replication::{ReplicaId, SenderLimits, UptimeMs, Writer};
use walrus_types::{BrokerEpoch, NodeId, limits};

use super::{Partition, refused::RefusedBatches, roll_queue::RollQueue};
use crate::{clock::Clock, lease::Lease, peer::replication_stream::ReplicationStreams};

/// Unanswered bytes per follower and segment.
const WINDOW_BYTES: u64 = 8 << 20;
/// Bytes read at once for a lagging follower.
const READ_BYTES_MAX: u64 = 1 << 20;
/// `replica.lag.time.max.ms`.
const LAG_MAX_MS: u64 = 10_000;
/// An idle follower receives a new high watermark within this time (L12).
const COMMIT_IDLE_MS: u64 = 3;
/// A broker without a connection for this time counts as unreachable. A starting broker connects
/// sooner, and so does one after a lost connection.
const UNREACHED_AFTER_MS: u64 = 2_000;
/// The longest sleep of the timer task; it wakes up for new timers.
const IDLE: Duration = Duration::from_secs(3600);

pub(super) const SENDER_LIMITS: SenderLimits = SenderLimits {
    window_bytes: WINDOW_BYTES,
    read_bytes_max: READ_BYTES_MAX,
    lag_max_ms: LAG_MAX_MS,
    commit_idle_ms: COMMIT_IDLE_MS,
};

/// When to call [`Partition::tick`], and for which partition.
type Tick = (UptimeMs, Weak<Partition>);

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
    /// Connected brokers with their disks.
    connected: RwLock<HashMap<NodeId, ReplicaId>>,
    /// When the connection to a broker ended, until it is connected again.
    lost: RwLock<HashMap<NodeId, Instant>>,
    missed: Mutex<Missed>,
}

/// Brokers without a connection, with their broker epoch, and since when.
#[derive(Debug, Default)]
struct Missed(HashMap<NodeId, (BrokerEpoch, UptimeMs)>);

impl Missed {
    /// Updates the brokers without a connection. Returns those that count as unreachable.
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

/// The timer task of the partitions.
#[derive(Debug)]
pub struct ScheduledTicks(mpsc::Receiver<Tick>);

impl LeaderContext {
    /// Must be called in a runtime.
    pub fn new(
        writer: Writer,
        rolls: RollQueue,
        streams: Arc<ReplicationStreams>,
        lease: Arc<Lease>,
        clock: Clock,
    ) -> (Arc<Self>, ScheduledTicks) {
        // A partition has at most one pending timer, and one earlier one.
        let (ticks, ordered) = mpsc::channel(2 * limits::PARTITIONS_MAX);
        let context = Self {
            writer,
            rolls,
            lease,
            clock,
            refused: RefusedBatches::default(),
            runtime: Handle::current(),
            streams,
            ticks,
            connected: RwLock::default(),
            lost: RwLock::default(),
            missed: Mutex::default(),
        };
        (Arc::new(context), ScheduledTicks(ordered))
    }

    pub(super) fn streams(&self) -> &ReplicationStreams {
        &self.streams
    }

    /// Whether the follower's disk is connected.
    pub(super) fn is_connected(&self, member: ReplicaId) -> bool {
        self.connected.read().get(&member.node) == Some(&member)
    }

    pub fn connected(&self, member: ReplicaId) {
        self.lost.write().remove(&member.node);
        self.connected.write().insert(member.node, member);
    }

    pub fn disconnected(&self, member: ReplicaId) {
        let mut connected = self.connected.write();
        if connected.get(&member.node) == Some(&member) {
            connected.remove(&member.node);
            self.lost.write().insert(member.node, Instant::now());
        }
    }

    /// Brokers whose connection ended within `time` and is not restored.
    pub fn lost_within(&self, time: Duration) -> Vec<NodeId> {
        let lost = self.lost.read();
        let lately = lost.iter().filter(|(_, since)| since.elapsed() < time);
        lately.map(|(node, _)| *node).collect()
    }

    /// Time since the connection to `node` ended, if it is not restored.
    pub fn lost_for(&self, node: NodeId) -> Option<Duration> {
        self.lost.read().get(&node).map(Instant::elapsed)
    }

    /// Those of `others` that this broker cannot reach (L16). Must be called regularly.
    pub fn unreached(&self, others: impl Iterator<Item = (NodeId, BrokerEpoch)>) -> Vec<NodeId> {
        let connected = self.connected.read();
        let missed = others.filter(|(node, _)| !connected.contains_key(node));
        self.missed.lock().look(missed, self.clock.uptime())
    }

    /// Schedules a tick of `partition`. Returns false when the queue is full.
    pub(super) fn schedule_tick(&self, at: UptimeMs, partition: &Arc<Partition>) -> bool {
        self.ticks.try_send((at, Arc::downgrade(partition))).is_ok()
    }
}

impl ScheduledTicks {
    /// Starts the task, which runs until all partitions are dropped.
    pub fn spawn(self, clock: Clock) -> JoinHandle<()> {
        tokio::spawn(self.run(clock))
    }

    async fn run(mut self, clock: Clock) {
        let mut due: BTreeMap<(UptimeMs, u64), Weak<Partition>> = BTreeMap::new();
        let mut number = 0;
        loop {
            let now = clock.uptime();
            while let Some(first) = due.first_entry().filter(|first| first.key().0 <= now) {
                if let Some(partition) = first.remove().upgrade() {
                    partition.tick(now);
                }
            }
            let wait =
                due.first_key_value().map(|((at, _), _)| Duration::from_millis(at.since(now)));
            tokio::select! {
                ordered = self.0.recv() => match ordered {
                    Some((at, partition)) => {
                        number += 1;
                        due.insert((at, number), partition);
                    }
                    None => return,
                },
                () = tokio::time::sleep(wait.unwrap_or(IDLE)) => {}
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
