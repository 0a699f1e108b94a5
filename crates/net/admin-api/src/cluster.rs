//! The cluster as one node's metadata has it, and that node's own state.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{BrokerEpoch, NodeId, StorageId, limits::VOTERS_MAX};

use crate::{
    features::first_level, finding::Finding, gc::RetentionPause, kind, names, node::Node,
    scrub::DamagedSegment, transaction::HangingTransaction,
};

names! {
    /// Whether the process of a node serves clients: the values of [`SelfStatus::state`].
    pub enum ProcessState {
        Starting = "starting",
        Ready = "ready",
        /// No metadata quorum answers the node, so it refuses clients.
        NoQuorum = "no_quorum",
        /// The node is stopping. This has nothing to do with `walrusctl node drain`.
        Draining = "draining",
        Failed = "failed",
    }
}

/// The node that responds. Available before the node has joined a cluster too.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SelfStatus {
    /// The version of walrusd.
    pub version: String,
    /// `starting`, `ready`, `no_quorum`, `draining` (it is stopping) or `failed`.
    pub state: String,
    /// Why the node is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The step of its start, or why it has failed: `reason` without the name of the state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// Its start cannot go on until other nodes or an operator do something.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_cluster: bool,
    /// The node waits for `walrusctl cluster bootstrap` or `walrusctl cluster join`.
    pub awaits_bootstrap: bool,
    /// The number of nodes in its `--peers`; missing if it has none, or is too old to report them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub listed_peers: Option<usize>,
    /// Missing until the node has joined a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<Identity>,
    /// The disk is full up to its reserve, so the node rejects produce requests.
    pub disk_full: bool,
    /// The newest feature level that this version of walrusd supports.
    #[serde(default = "first_level")]
    pub feature_level: u16,
    /// Why `retention.ms` deletes nothing at present; missing if it works.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention_pause: Option<RetentionPause>,
    /// Days until a certificate of the node or of its CAs expires; missing if its ports do not use TLS.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_days: Option<u64>,
    /// Why new certificate files cannot be used; the earlier ones stay in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate_problem: Option<String>,
    /// Transactions that hang in partitions which the node leads; 100 at most.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hanging: Vec<HangingTransaction>,
    /// Sealed segments that are damaged on the node's disk and not healed yet; 100 at most.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<DamagedSegment>,
    /// Partitions that clients keep requesting and the node cannot serve; 100 at most.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub failing: Vec<crate::partition::FailingPartition>,
    /// A partition whose compaction keeps failing, and why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compaction_problem: Option<String>,
    /// Why the node cannot erase deleted records in its write-ahead log now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erasure_problem: Option<String>,
    /// Why the node cannot write to the bucket now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bucket_problem: Option<String>,
    /// Why the node cannot read `oauth.key-set` now; the keys that it has read stay in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_set_problem: Option<String>,
    /// The node serves no clients until `walrusctl cluster restore`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub awaits_restore: bool,
    /// The time of a flush, while the disk is slow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_flush_us: Option<u64>,
    /// What the node has found when it tested other nodes, or itself if it is alone.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub probes: Vec<crate::probe::Probe>,
    /// Missing if the node is too old to test and to be tested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_contact: Option<crate::probe::ClientContact>,
    /// Further findings, such as limits that are near and nodes that this one cannot reach.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub findings: Vec<Finding>,
    /// Trouble of the groups, clients and transactions that the node serves.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub troubles: Vec<Finding>,
}

impl SelfStatus {
    /// Whether the node serves clients.
    pub fn is_ready(&self) -> bool {
        self.state == ProcessState::Ready
    }
}

kind!(SelfStatus, "Self");

/// `GET /healthz` and `GET /readyz`: the state of the node, without a login.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Readiness {
    /// As [`SelfStatus::state`].
    pub state: String,
    /// Why the node is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

kind!(Readiness, "Readiness");

/// The identity of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Identity {
    pub node: NodeId,
    /// The id of its data directory.
    pub storage: StorageId,
    /// The cluster id, in the form that Kafka tools print.
    pub cluster: String,
    /// The broker epoch. Each start has a greater one.
    pub incarnation: BrokerEpoch,
}

/// Numbers of segments, by the state of their replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Segments {
    pub total: u64,
    /// Open segments: one for each partition.
    pub open: u64,
    /// Open segments without a live leader: clients cannot use these partitions. A partition whose
    /// only replica was restarted does not count: that node opens the next segment at the first
    /// request.
    pub leaderless: u64,
    /// Open segments with fewer live replicas than `min.insync.replicas`: `acks=all` is rejected.
    pub below_min_insync: u64,
    /// Segments with fewer replicas on live nodes than their topic's replication factor.
    pub below_target: u64,
    /// Those of `below_target` for which there are enough active nodes to make more copies.
    pub repairable: u64,
    /// Segments with one replica whose topic has a greater replication factor.
    pub single: u64,
    /// Segments that neither a live node nor the bucket has.
    pub unreachable: u64,
    /// Segments that were sealed by force and may lack acknowledged records.
    pub losses: u64,
    /// Segments with more replicas in one rack than the running nodes make necessary.
    #[serde(default)]
    pub crowded: u64,
    /// Open segments of pinned partitions whose replication factor is not that of their topic.
    #[serde(default)]
    pub other_factor: u64,
    /// Sealed segments that still have to be copied to the nodes to which their partition has moved.
    #[serde(default)]
    pub following: u64,
}

/// What a plan says when a node gets its share of the partitions.
pub const OLD_SEGMENTS_FOLLOW: &str = "partitions with one or two replicas that move to the node \
    take their old segments along, in the background; those with more replicas copy nothing";

/// Topics in [`AffectedTopics::topics`], at most. `topics_more` counts the others.
pub const TOPICS_NAMED_MAX: usize = 3;

/// Examples of the segments that [`Segments`] counts.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct Affected {
    pub leaderless: AffectedTopics,
    pub below_min_insync: AffectedTopics,
    pub unreachable: AffectedTopics,
    pub losses: AffectedTopics,
    pub repairable: AffectedTopics,
    /// Without those of `repairable`.
    pub below_target: AffectedTopics,
    pub crowded: AffectedTopics,
    pub other_factor: AffectedTopics,
    pub following: AffectedTopics,
    /// For each rack, the partitions that could not be written without it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub needing_rack: BTreeMap<String, u64>,
}

/// Topics with segments in one of these states, and the nodes whose return would help.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Places)]
#[serde(default)]
pub struct AffectedTopics {
    /// The first topics; 3 at most.
    pub topics: Vec<String>,
    /// Topics that `topics` leaves out.
    pub topics_more: u64,
    /// One of the partitions, as TOPIC/PARTITION.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub example: Option<String>,
    /// Nodes that hold replicas of these segments and do not run.
    pub nodes: Vec<NodeId>,
}

/// The metadata quorum (Raft).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = MetadataGroup)]
pub struct MetadataQuorum {
    /// The active controller, if the node that responds knows it.
    pub leader: Option<NodeId>,
    /// The Raft term.
    pub term: u64,
    /// Nodes that vote.
    pub voters: u64,
    /// Nodes that should vote; missing if the node that responds is too old to say.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters_wanted: Option<u64>,
    /// Voters that are needed for a majority.
    pub quorum: u64,
    /// For how long no quorum has answered the node that responds; missing while one does. Leaders
    /// and the states of nodes are then so old, and the node refuses clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent_ms: Option<u64>,
}

impl MetadataQuorum {
    /// Whether a learner that catches up will be one more voter.
    pub fn lacks_voters(&self) -> bool {
        self.voters < self.voters_wanted.unwrap_or(VOTERS_MAX as u64)
    }
}

/// `GET /v1/cluster`: the state of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterStatus {
    /// The cluster id, in the form that Kafka tools print.
    pub cluster: String,
    /// The setting `cluster.name`; missing if it is not set, or the node is too old to have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The node that responded, from its own metadata.
    pub answered_by: NodeId,
    /// The metadata version of this response.
    pub metadata_version: u64,
    /// The metadata quorum.
    pub group: MetadataQuorum,
    pub topics: u64,
    /// Partitions of all topics.
    pub partitions: u64,
    pub segments: Segments,
    /// Examples of segments that need attention; missing if the node is too old to report them.
    #[serde(default)]
    pub affected: Affected,
    /// All nodes, including removed ones.
    pub nodes: Vec<Node>,
    /// The feature level that the cluster uses.
    #[serde(default = "first_level")]
    pub feature_level: u16,
}

kind!(ClusterStatus, "ClusterStatus");

impl ClusterStatus {
    /// Nodes that were not removed.
    pub fn members(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| node.state != crate::node::NodeState::Removed)
    }

    pub fn node(&self, id: NodeId) -> Option<&Node> {
        self.nodes.iter().find(|node| node.node == id)
    }
}

/// Creates a new cluster with a node that waits for this (`--await-bootstrap`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BootstrapRequest {}

/// Makes a node that waits for this (`--await-bootstrap`) join a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JoinRequest {
    /// The peer port of any node of that cluster, as host:port.
    pub peer: String,
}

/// The result of [`BootstrapRequest`] or [`JoinRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FormAnswer {
    /// The node accepted the request and carries it out now: follow it with `GET /v1/self`. False
    /// if the node was already in a cluster.
    pub told: bool,
    /// The cluster that the node was already in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
}

kind!(FormAnswer, "Form");
