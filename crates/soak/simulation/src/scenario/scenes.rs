//! The scenes as a scenario names them. This is only data.

use serde::{Deserialize, Serialize};
pub(crate) use walrus_scenes::Harm;

use super::{damage::DamagePlan, links::LinkPlan};

/// The first five play on the cluster of the scenario. The others have a cluster of their own.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Scene {
    /// A minority of the nodes is killed, paused, isolated or has a hanging drive, until every
    /// partition has served.
    NodesDown,
    /// Only the witness, whose partitions are idle through most faults.
    Uncut {
        script: Script,
    },
    Fork {
        script: Script,
    },
    /// The topic is deleted and brought back.
    Undelete {
        script: Script,
    },
    /// DeleteRecords and retention move the log start.
    Retention {
        script: Script,
        limit: Limit,
        /// Halfway, the topic is deleted and created again under its name.
        recreates: bool,
    },
    /// The only replica of open segments is away. They are sealed without it, and it returns.
    UnsafeSeal {
        script: Script,
    },
    /// The same, but its sealed segments are given up too.
    GiveUpSegments {
        script: Script,
    },
    /// A further drive breaks, and is removed with all that only it has.
    GiveUpDisk {
        script: Script,
    },
    /// The bucket loses a segment that no node has, and the log starts behind it. Last, the cluster
    /// loses its claim to the bucket.
    SkipObject {
        script: Script,
        harm: Harm,
    },
    /// All nodes are lost, and empty ones are restored from the bucket.
    Restore {
        script: Script,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        damage: Option<Damage>,
    },
    /// Two of three nodes are lost. The third one was down for the last `missed_steps`.
    Recover {
        script: Script,
        missed_steps: u32,
    },
    /// A leader is killed and returns, and then the other replica goes down.
    SecondFailure {
        script: Script,
    },
    /// Any files are damaged, missing or older, also those with the last copy of a record.
    DamageFiles {
        script: Script,
        plan: DamagePlan,
    },
    /// A leader with a lease of 3 s loses the controller, and after this time its other follower too.
    DeposedLeader {
        script: Script,
        second_cut_ms: u64,
    },
    /// All three nodes are slow, or short of CPU time or memory.
    Overload {
        script: Script,
        strain: Strain,
    },
    /// A node catches up with more metadata than the ring of its log holds.
    GrowMetadata {
        seed: u64,
        newcomer: Newcomer,
    },
    /// Nodes join and restart, while Metadata is compared with the segments.
    ReplicaLists {
        seed: u64,
        steps: u32,
    },
    /// A link joins the cluster of the scenario and a second one.
    Link {
        link: LinkPlan,
    },
}

/// The topic of a scene, and what its witness does there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Script {
    /// Decides the steps, and all choices that the scene leaves open.
    pub(crate) seed: u64,
    pub(crate) steps: u32,
    pub(crate) partitions: u8,
    pub(crate) replicas: u8,
    pub(crate) keeping: Keeping,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) segment_bytes: Option<u32>,
    /// So much is written just before a loss. Its repair takes a second for each MiB.
    #[serde(default)]
    pub(crate) ballast_mib: u8,
}

/// What makes the nodes of a cluster slow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "by", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Strain {
    /// Each round trip between two nodes and each flush takes this long, and the controller dies.
    Delays { round_trip_ms: u64, flush_ms: u64 },
    /// Each node may do `headroom` times the work that it does at rest, and then all of them pause.
    CpuLimit { headroom: u64, pause_ms: u64 },
    /// Each node has little memory, and one client misbehaves. With `headroom`, CPU time is limited too.
    CarelessClient {
        habit: Habit,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        headroom: Option<u64>,
    },
}

/// What a careless client does on each of its connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Habit {
    /// It asks for records, and never reads the response.
    Freeze,
    /// It asks for the metadata of all topics without a pause.
    Flood,
    /// It connects again for each request.
    Reconnect,
    /// It commits offsets for a new group each time.
    InventGroups,
}

/// How a topic keeps its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Keeping {
    Plain,
    Compacted,
    Tiered,
    /// It is tiered, and gets enough segments for a manifest.
    Folded,
}

/// The limit of retention that a topic has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "by", rename_all = "kebab-case")]
pub(crate) enum Limit {
    Time { ms: u64 },
    Size { bytes: u64 },
}

/// What happens to an object of the bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Damage {
    pub(crate) object: ObjectKind,
    pub(crate) harm: Harm,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ObjectKind {
    Segment,
    Manifest,
    Tail,
    /// The newest snapshot of the metadata.
    Snapshot,
}

/// The node that lacks metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Newcomer {
    Joins,
    Returns,
}
