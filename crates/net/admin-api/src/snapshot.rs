//! The whole cluster at one moment: `GET /v1/snapshot` and what consoles build from it.
//!
//! The metadata part is one version of the metadata of the node that responds. Stats that only a
//! node itself has (disk, rates, leases) are requested from it and carry their age. A node that
//! does not respond stays in the list with its last stats.

use std::{cmp::Ordering, sync::Arc};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
pub use walrus_admin_parts::node::Traffic;
use walrus_types::{Epoch, NodeId, Offset, PartitionIndex, TimestampMs};

pub use crate::gc::DiskView;
use crate::{
    bucket::BucketView,
    cluster::{MetadataQuorum, ProcessState, SelfStatus},
    gc::GcView,
    health::{ClusterHealth, NodeCheck},
    kind,
    node::{Addresses, Node},
    observed::Observed,
    operation::Operation,
    quarantine::QuarantineView,
    scrub::ScrubView,
    transaction::TransactionsView,
    usage::Latencies,
};

/// Finished operations in a snapshot, at most.
pub const OPERATIONS_MAX: usize = 32;

/// `GET /v1/snapshot`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Snapshot {
    pub cluster: String,
    /// The setting `cluster.name`; missing if it is not set, or the node is too old to have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The node that responded.
    pub answered_by: NodeId,
    /// The metadata version of everything except the [`NodeStats`].
    pub metadata_version: u64,
    /// The response holds only topics and partitions that changed after this metadata version,
    /// which the request named (`?since=VERSION`). Missing when the response is complete.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since: Option<u64>,
    /// Topics to remove from the known snapshot before `topics` is merged into it: deleted topics,
    /// and topics that `topics` replaces as a whole.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gone: Vec<String>,
    /// The time of the snapshot, by the clock of the node that responded.
    pub at_ms: TimestampMs,
    /// The metadata quorum.
    pub group: MetadataQuorum,
    /// All registered nodes, ordered by id.
    pub nodes: Vec<NodeEntry>,
    /// Topics, ordered by name.
    // Two snapshots may share the unchanged ones.
    #[schema(value_type = Vec<TopicEntry>)]
    pub topics: Vec<Arc<TopicEntry>>,
    /// Running operations and the last finished ones, newest first. Missing when none runs and none
    /// started or ended after `since`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operations: Option<Vec<Operation>>,
    /// The verdict of the node that responded, without its checks; missing if it is too old for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<ClusterHealth>)]
    pub health: Option<Arc<ClusterHealth>>,
    /// The time to the next snapshot, in the history that a node records.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every_ms: Option<u64>,
    /// Set if a tool has made this snapshot with Kafka's protocol, and never by a node. The fields
    /// about segments, Raft and data directories have no meaning then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub observed: Option<Observed>,
}

kind!(Snapshot, "Snapshot");

impl Snapshot {
    /// Merges this response into the `known` snapshot. `None` if `known` is not the version that
    /// `since` names: the caller then has to request a complete snapshot.
    #[must_use]
    pub fn onto(mut self, known: &Self) -> Option<Self> {
        let Some(since) = self.since.take() else { return Some(self.sharing(known)) };
        if (since, &self.cluster) != (known.metadata_version, &known.cluster) {
            return None;
        }
        let gone = std::mem::take(&mut self.gone);
        let stays = |topic: &&Arc<TopicEntry>| !gone.contains(&topic.topic);
        let mut topics: Vec<Arc<TopicEntry>> = known.topics.iter().filter(stays).cloned().collect();
        for changed in std::mem::take(&mut self.topics) {
            match topics.binary_search_by(|topic| topic.topic.cmp(&changed.topic)) {
                Ok(at) => Arc::make_mut(&mut topics[at]).take(Arc::unwrap_or_clone(changed)),
                Err(at) => topics.insert(at, changed),
            }
        }
        self.topics = topics;
        for entry in &mut self.nodes {
            let known = known.nodes.iter().find(|known| known.node.node == entry.node.node);
            let before = known.and_then(|known| known.vitals.as_ref());
            entry.vitals = entry.vitals.take().map(|vitals| vitals.after(before));
        }
        self.operations = self.operations.or_else(|| known.operations.clone());
        Some(self)
    }

    /// Replaces topics that are equal to those of `known` by shared references, to save memory.
    #[must_use]
    pub fn sharing(mut self, known: &Self) -> Self {
        for topic in &mut self.topics {
            let found = known.topics.binary_search_by(|other| other.topic.cmp(&topic.topic));
            if let Some(other) =
                found.ok().map(|at| &known.topics[at]).filter(|other| *other == topic)
            {
                *topic = Arc::clone(other);
            }
        }
        self
    }

    /// Drops the long lists of the node stats, which the stream sent within the last
    /// [`LONG_EVERY_MS`].
    #[must_use]
    pub fn in_short(mut self) -> Self {
        in_short(self.nodes.iter_mut().map(|entry| &mut entry.vitals));
        self
    }

    /// Replaces the node stats by newer ones.
    #[must_use]
    pub fn with(mut self, newer: NodeStatsList) -> Self {
        self.answered_by = newer.answered_by;
        self.at_ms = newer.at_ms;
        self.health = newer.health;
        for update in newer.items {
            if let Some(entry) = self.nodes.iter_mut().find(|entry| entry.node.node == update.node)
            {
                let before = entry.vitals.take();
                entry.vitals = update.vitals.map(|vitals| vitals.after(before.as_ref()));
                entry.vitals_age_ms = update.vitals_age_ms;
                entry.silent = update.silent;
            }
        }
        self
    }
}

/// A topic before and after a change.
pub type Two<'a> = (Option<&'a Arc<TopicEntry>>, Option<&'a Arc<TopicEntry>>);

/// The topics that differ between two snapshots, in pairs of equal names. Topics that both
/// snapshots share by reference are skipped. Works for unsorted lists too, where a topic may appear
/// in two halves.
pub fn unshared<'a>(before: &'a Snapshot, now: &'a Snapshot) -> impl Iterator<Item = Two<'a>> + 'a {
    let mut before = &before.topics[..];
    let mut now = &now.topics[..];
    std::iter::from_fn(move || {
        while let (Some(was), Some(is)) = (before.first(), now.first())
            && Arc::ptr_eq(was, is)
        {
            before = &before[1..];
            now = &now[1..];
        }
        let order = match (before.first(), now.first()) {
            (None, None) => return None,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(was), Some(is)) => was.topic.cmp(&is.topic),
        };
        let was = if order.is_le() { before.split_off_first() } else { None };
        let is = if order.is_ge() { now.split_off_first() } else { None };
        Some((was, is))
    })
}

impl TopicEntry {
    /// Merges changed partitions; the others stay.
    fn take(&mut self, changed: Self) {
        self.replicas_target = changed.replicas_target;
        self.keeps = changed.keeps;
        for partition in changed.partitions {
            let of = |entry: &PartitionEntry| entry.partition.cmp(&partition.partition);
            match self.partitions.binary_search_by(of) {
                Ok(at) => self.partitions[at] = partition,
                Err(at) => self.partitions.insert(at, partition),
            }
        }
    }
}

/// A node: its metadata and its own stats.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeEntry {
    #[serde(flatten)]
    pub node: Node,
    /// The last stats that the node reported; missing if it never did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vitals: Option<NodeStats>,
    /// The age of `vitals`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vitals_age_ms: Option<u64>,
    /// Why the node does not respond now; missing when it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent: Option<String>,
}

impl NodeEntry {
    /// The input of the health check; `None` until the node has responded or failed to.
    pub fn check(&self) -> Option<NodeCheck> {
        let node = self.node.node;
        let Addresses { admin, peer, .. } = &self.node.addresses;
        if self.silent.is_some() {
            // Nodes ask each other at the peer port, so that is the address that did not respond.
            let error = self.silent.clone();
            return Some(NodeCheck {
                node,
                admin: peer.clone(),
                answer: None,
                error,
                relayed: None,
            });
        }
        let stats = self.vitals.as_ref()?;
        let answer = match &stats.status {
            Some(status) => SelfStatus::clone(status),
            // Older versions send no status with their stats.
            None => SelfStatus {
                version: stats.version.clone(),
                state: ProcessState::Ready.into(),
                disk_full: stats.store.disk_full,
                retention_pause: stats.gc.as_ref().and_then(|gc| gc.pause),
                ..SelfStatus::default()
            },
        };
        let admin = admin.clone();
        Some(NodeCheck { node, admin, answer: Some(answer), error: None, relayed: None })
    }
}

/// The stats of all nodes without metadata. The stream sends them between two snapshots.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = VitalsList)]
pub struct NodeStatsList {
    /// The node that responded.
    pub answered_by: NodeId,
    /// The metadata version of that node.
    pub metadata_version: u64,
    /// The time of the list, by the clock of that node.
    pub at_ms: TimestampMs,
    /// Stats, ordered by node id.
    pub items: Vec<NodeStatsEntry>,
    /// The verdict of the node that responded, without its checks; missing if it is too old for that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<ClusterHealth>)]
    pub health: Option<Arc<ClusterHealth>>,
}

impl NodeStatsList {
    /// See [`Snapshot::in_short`].
    #[must_use]
    pub fn in_short(mut self) -> Self {
        in_short(self.items.iter_mut().map(|node| &mut node.vitals));
        self
    }
}

fn in_short<'a>(nodes: impl Iterator<Item = &'a mut Option<NodeStats>>) {
    for vitals in nodes.flatten() {
        vitals.gc = None;
        vitals.busiest = None;
        vitals.status = None;
    }
}

impl NodeStats {
    /// Keeps `gc` of the previous stats if these have none and the node did not restart since.
    /// `busiest` is not kept: an old list would be wrong.
    #[must_use]
    pub fn after(mut self, before: Option<&Self>) -> Self {
        if self.gc.is_none()
            && let Some(before) = before.filter(|before| before.uptime_ms <= self.uptime_ms)
        {
            self.gc.clone_from(&before.gc);
        }
        self
    }
}

kind!(NodeStatsList, "VitalsList");

/// The last stats of one node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = NodeVitals)]
pub struct NodeStatsEntry {
    pub node: NodeId,
    /// Missing if the node never reported any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vitals: Option<NodeStats>,
    /// The age of `vitals`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vitals_age_ms: Option<u64>,
    /// Why the node does not respond now; missing when it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent: Option<String>,
}

/// What only the node itself can measure: `GET /v1/self/vitals`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[schema(as = Vitals)]
pub struct NodeStats {
    /// The version of walrusd.
    pub version: String,
    /// When the stats were taken, by the node's own clock.
    pub at_ms: TimestampMs,
    /// Milliseconds since the node started with its current broker epoch.
    pub uptime_ms: u64,
    /// The metadata version that the node has applied.
    pub metadata_version: u64,
    /// The metadata quorum as the node sees it.
    pub raft: RaftView,
    /// The partitions that the node leads.
    pub leases: LeaseView,
    /// Totals since the node started.
    pub traffic: Traffic,
    /// The write-ahead log.
    pub wal: WalView,
    #[serde(default)]
    pub store: StoreView,
    /// Deletion of segment files. Missing if the node is too old to report it, and in most stats of
    /// the stream, which sends it once in 5 seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gc: Option<GcView>,
    /// The disk that holds the data; missing if the operating system does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskView>,
    /// Resident memory of the process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resident_bytes: Option<u64>,
    /// CPU time of all threads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu_ms: Option<u64>,
    /// The partitions with the highest write rate among those that the node leads, highest first;
    /// 32 at most. Missing in most stats of the stream, like `gc`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub busiest: Option<Vec<Busy>>,
    /// Missing if the node is too old to report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub security: Option<SecurityView>,
    /// Missing if the node is too old to report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transactions: Option<TransactionsView>,
    /// Missing if the cluster has no bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bucket: Option<BucketView>,
    /// What the node reports for the health check. Missing in most stats of the stream.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<Box<SelfStatus>>,
    /// Of the last 10 seconds; missing if the node is too old to report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latencies: Option<Latencies>,
    /// Each data folder. Empty if the node is too old to report them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disks: Vec<crate::disk::NodeDisk>,
    /// The linked partitions that it leads, by topic: the 100 that need the most attention.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<crate::link::LinkSum>,
    /// Bytes within and across racks. Missing if the node is too old to report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub racks: Option<crate::rack::RackTraffic>,
    /// Delays, memory and the costliest clients. Missing if the node is too old to report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<crate::overload::NodeLoad>,
}

/// Whom a node refused since it started, and how long its certificate is valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct SecurityView {
    /// Days until the certificate for clients expires; missing without TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_days: Option<u64>,
    /// TLS handshakes that failed.
    pub handshakes_failed: u64,
    /// Logins with a wrong password or an unknown user.
    pub logins_failed: u64,
    /// Requests that the rules denied, or would have denied if they are only logged.
    pub requests_denied: u64,
}

/// The stream sends the long lists of node stats at this interval.
pub const LONG_EVERY_MS: u64 = 5_000;

/// Partitions in [`NodeStats::busiest`], at most.
pub const BUSIEST_MAX: usize = 32;

/// The write rate of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Busy {
    pub topic: String,
    pub partition: PartitionIndex,
    /// The leader epoch of the open segment.
    pub epoch: Epoch,
    /// Bytes of the batches in the open segment.
    pub bytes: u64,
    /// Milliseconds since the first of these batches was appended.
    pub since_ms: u64,
}

impl Busy {
    /// Bytes appended per second, on average since the first append.
    #[must_use]
    pub fn per_second(&self) -> f64 {
        self.bytes as f64 * 1_000.0 / self.since_ms.max(1_000) as f64
    }
}

kind!(NodeStats, "Vitals");

/// The metadata quorum (Raft) as one node sees it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct RaftView {
    /// The Raft role: `leader`, `follower`, `candidate` or `learner`.
    #[serde(default)]
    pub state: String,
    pub term: u64,
    /// The leader (the active controller), if the node knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<NodeId>,
    /// Index of the last entry in the node's log.
    pub last: u64,
    /// Index of the last applied entry.
    pub applied: u64,
    /// Index of the last entry that the node knows to be committed.
    #[serde(default)]
    pub committed: u64,
    /// Index of the last entry in the node's snapshot.
    #[serde(default)]
    pub snapshot: u64,
    /// Index of the last entry that was removed from the log.
    #[serde(default)]
    pub purged: u64,
}

/// Partitions that a node leads, and whether its leases are valid.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct LeaseView {
    /// Partitions that the node leads and has loaded.
    pub loaded: u64,
    /// Partitions whose open segment is being rolled.
    pub rolling: u64,
    /// Partitions that the node must not serve because its lease expired.
    pub without_lease: u64,
    /// Milliseconds since the controller last extended the leases.
    pub silent_ms: u64,
}

/// The write-ahead log of the node's records.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = WalVitals)]
pub struct WalView {
    /// Size of the log's files, which are reused as a ring.
    pub ring_bytes: u64,
    /// Bytes of the ring that hold records which are not yet in segment files.
    pub used_bytes: u64,
    pub flushes: u64,
    /// Median duration of a flush in the last 10 seconds, in microseconds.
    pub flush_p50_us: u64,
    /// Its 99th percentile.
    pub flush_p99_us: u64,
    /// Bytes of batches that are not yet written to segment files.
    pub hot_tail_bytes: u64,
    /// The limit of `hot_tail_bytes`: `storage.hot-tail-bytes`.
    pub hot_tail_max_bytes: u64,
    /// Entries made durable since the node started.
    #[serde(default)]
    pub entries: u64,
    /// Bytes made durable since the node started, with headers and padding.
    #[serde(default)]
    pub bytes: u64,
    /// A histogram of flush durations: entry `i` counts flushes of at least `2^(i-1)` and less than
    /// `2^i` microseconds. Zeros at the end are left out.
    #[serde(default)]
    pub flush_counts: Vec<u64>,
}

/// The segment files of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = StoreVitals)]
pub struct StoreView {
    /// Open segment files.
    pub open_files: u64,
    /// The disk is full up to its reserve, so the node rejects produce requests.
    pub disk_full: bool,
    /// Deleted segments whose files are still open because something reads them.
    pub pruned_held: u64,
    /// The number of these readers.
    pub pruned_holders: u64,
    /// Missing if the node is too old to report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writes: Option<WritesView>,
    /// Missing if the node is too old to report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scrub: Option<ScrubView>,
    /// Missing if the node is too old to have one, or cannot read it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quarantine: Option<QuarantineView>,
}

/// How a node writes, and what its appends wait for at this moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct WritesView {
    /// Bytes that were written straight to segment files since the node started.
    pub direct_bytes: u64,
    /// Bytes that wait for the disk.
    pub queued_bytes: u64,
    /// Records that are durable on this node, their leader, and wait for followers.
    pub unreplicated_records: u64,
    /// The processors that the node may use.
    pub cores: u64,
}

/// A topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TopicEntry {
    pub topic: String,
    /// The replication factor of new segments.
    pub replicas_target: u8,
    /// Retention limits; missing if the node is too old to report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keeps: Option<Keeps>,
    /// Ordered by partition number.
    pub partitions: Vec<PartitionEntry>,
}

impl TopicEntry {
    /// The replication factor of one of its partitions.
    #[must_use]
    pub fn factor_of(&self, partition: &PartitionEntry) -> usize {
        if partition.pinned.is_empty() {
            self.replicas_target.into()
        } else {
            partition.pinned.len()
        }
    }
}

/// Retention limits of each partition. A missing limit means: keep everything.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Keeps {
    /// `retention.ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ms: Option<u64>,
    /// `retention.bytes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// The number of sealed segments to keep: `walrus.retention.generations`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub segments: Option<u64>,
}

/// A partition with its open segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PartitionEntry {
    pub partition: PartitionIndex,
    /// The leader epoch of the open segment.
    pub epoch: Epoch,
    /// The first offset of the open segment.
    pub base: Offset,
    pub leader: NodeId,
    /// The leader is registered and not fenced.
    pub leader_serves: bool,
    /// The replicas of the open segment, in order of preference.
    pub members: Vec<NodeId>,
    /// The in-sync replicas; only in an observed cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub in_sync: Option<Vec<NodeId>>,
    /// The nodes to which the partition is pinned. It has one replica on each of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pinned: Vec<NodeId>,
    /// Replicas that must have a batch on disk before it is committed. In an observed cluster:
    /// `min.insync.replicas`, or 0 if that is not known.
    pub write_quorum: u8,
    /// The log start offset.
    pub log_start: Offset,
    /// All segments of the partition, including the open one.
    pub segments: u64,
    /// Bytes of the sealed segments, counted once and not per replica.
    pub sealed_bytes: u64,
    /// The greatest timestamp in the oldest sealed segment. `retention.ms` deletes that segment
    /// when this is too old.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_ms: Option<TimestampMs>,
    /// Why the open segment was created: `created`, `size`, `failover` …
    pub reason: String,
}
