//! A cluster that is observed through Kafka's protocol, and so cannot report all that a Walrus node
//! knows. `crates/net/observer` makes its documents.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

use crate::kind;

/// The `leader` of an observed partition that has none.
pub const NO_LEADER: NodeId = NodeId(-1);
/// The `write_quorum` of an observed partition whose `min.insync.replicas` is not known.
pub const NO_MINIMUM: u8 = 0;
/// The `generation` of an observed group whose coordinator does not report one.
pub const NO_GENERATION: i32 = -1;

/// What a snapshot of an observed cluster has in place of the figures of Walrus nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Observed {
    /// Whose view this is, such as `user alice`. Kafka hides what that user may not describe.
    pub viewer: String,
    /// The time between two rounds of requests. It grows with the cluster.
    pub every_ms: u64,
    /// For how long the observer has watched the cluster.
    pub watched_ms: u64,
    /// What could not be seen in the last round.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub gaps: Vec<Gap>,
    /// Ordered by id.
    pub brokers: Vec<ObservedBroker>,
    /// Missing if the cluster uses ZooKeeper, or if `gaps` says why.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum: Option<ObservedQuorum>,
}

impl Observed {
    /// The first reason for which facts of this kind are missing.
    pub fn gap(&self, fact: Fact) -> Option<&str> {
        Gap::about(&self.gaps, fact)
    }

    pub fn broker(&self, node: NodeId) -> Option<&ObservedBroker> {
        self.brokers.iter().find(|broker| broker.node == node)
    }
}

/// The kinds of facts that can be missing, each by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[schema(as = ObservedFact)]
#[serde(rename_all = "snake_case")]
pub enum Fact {
    Topics,
    Configs,
    /// The first and last offsets of partitions.
    Offsets,
    Sizes,
    Groups,
    Members,
    Commits,
    /// The batch that a group has to read next.
    Records,
    Transactions,
    Quorum,
}

impl Fact {
    /// Its name in a sentence.
    pub const fn words(self) -> &'static str {
        match self {
            Self::Topics => "some topics",
            Self::Configs => "configs of topics",
            Self::Offsets => "offsets of partitions",
            Self::Sizes => "sizes and disks",
            Self::Groups => "some groups",
            Self::Members => "members of groups",
            Self::Commits => "committed offsets",
            Self::Records => "ages of unread records",
            Self::Transactions => "open transactions",
            Self::Quorum => "the metadata quorum",
        }
    }
}

/// Facts of one kind that are missing, wholly or in part.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = ObservedGap)]
pub struct Gap {
    pub fact: Fact,
    /// The permission that is needed, or the error.
    pub why: String,
}

impl Gap {
    /// The first reason among `gaps` for which facts of this kind are missing.
    pub fn about(gaps: &[Self], fact: Fact) -> Option<&str> {
        gaps.iter().find(|gap| gap.fact == fact).map(|gap| gap.why.as_str())
    }
}

impl std::fmt::Display for Gap {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}: {}", self.fact.words(), self.why)
    }
}

/// A broker that is in the metadata, in a list of replicas, or was seen earlier.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ObservedBroker {
    pub node: NodeId,
    /// Whether the cluster counts it as running.
    pub is_listed: bool,
    /// What it advertises; missing if it has been down since the observer began.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rack: Option<String>,
    /// Why the observer cannot reach it, although it is listed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent: Option<String>,
    /// The partitions that it leads.
    pub leads: u64,
    pub replicas: u64,
    /// Empty if they are not known.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log_dirs: Vec<LogDir>,
}

impl ObservedBroker {
    /// The size of its replicas, if that is known.
    pub fn bytes(&self) -> Option<u64> {
        self.log_dirs.iter().map(|dir| dir.bytes).reduce(u64::saturating_add)
    }
}

/// The output of `walrusctl node list` for an observed cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerList {
    pub items: Vec<ObservedBroker>,
}

kind!(BrokerList, "BrokerList");

/// A log directory of a broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LogDir {
    pub path: String,
    /// The size of its replicas.
    pub bytes: u64,
    /// The size of its file system; missing before Kafka 3.3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub total_bytes: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub free_bytes: Option<u64>,
    /// Why the broker cannot use it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The controllers of a cluster with KRaft.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ObservedQuorum {
    /// Missing if the quorum has no leader, or has stopped responding.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<NodeId>,
    pub voters: Vec<NodeId>,
    /// The voters that have stopped fetching from the leader.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub silent: Vec<NodeId>,
}

impl ObservedQuorum {
    /// The voters that it needs.
    pub const fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }
}

/// Why figures of an observed topic have no meaning.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Unmeasured {
    /// For `bytes`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<String>,
    /// For `records_in`. The other rates are never measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<String>,
    /// For `keeps` and `configs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configs: Option<String>,
}
