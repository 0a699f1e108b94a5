//! The metadata of the cluster: nodes, topics, configs, and for each partition the chain of its
//! segments. A pure state machine without clock, randomness and I/O, so every node computes the
//! same state.
//!
//! [`Metadata::apply`] applies a [`Command`] and returns a [`Reply`]. A refusal is a reply. A clone
//! of [`Metadata`] costs almost nothing and never changes, so readers and snapshots use a clone
//! while commands are applied. The log of commands and the consensus are in the crate `raft`.
//!
//! Where to read next: `partition.rs` for the chain, `apply/` for the rules, `queries.rs` for what
//! the controller needs, `map/` for the persistent map that makes clones cheap, `snapshot.rs` for
//! the bytes.

#![warn(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]

mod apply;
mod bucket;
mod command;
mod compaction;
mod cut;
mod deletions;
mod diff;
mod encoding;
mod epochs;
pub mod features;
mod gap;
mod home;
pub mod journal;
pub mod limits;
pub mod link;
mod link_change;
mod link_check;
mod listeners;
mod malformed;
mod manifest;
pub mod map;
mod metadata;
mod node;
mod operation;
mod partition;
mod parts;
mod queries;
pub mod quorum;
pub mod recovery;
mod reply;
pub mod schemas;
mod segment;
mod snapshot;
mod stop_lock;
mod topic;

pub use bucket::{
    AdoptedChain, AdoptedTopic, Archived, Bucket, BucketChange, Followed, Inherited, ReadOnly,
    Restore,
};
pub use command::{
    AddPartitions, Assign, Command, ConfigResource, Fence, NewTopic, NodeChange, Placement, Prune,
    Register, Roll, SetConfigs, SetNodeState, SetReplicas,
};
pub use compaction::{Cleaned, Compact, CompactStep, Replace};
pub use cut::{Cut, CutCause};
pub use diff::Difference;
pub use encoding::DecodeError;
pub use epochs::ClientEpoch;
pub use features::{Feature, FeatureLevel, Features};
pub use gap::{Gap, GiveUp, LostSegment};
pub use link_change::{Demotions, LinkChange, NewMirror, PartitionStep, TopicStep};
pub use listeners::{LISTENERS_CONFIG, listeners_config};
pub use malformed::Malformed;
pub use manifest::{FOLDED, Refold};
pub use metadata::Metadata;
pub use node::{Address, Addresses, Fences, Leader, Node, NodeState, ReplicaId, SETTINGS_CONFIG};
pub use operation::{
    BeginOperation, End, EndOperation, Operation, Outcome, Rollover, Steer, Target, Work,
};
pub use partition::{Assignment, Chain, Pin};
pub use queries::{Alike, Holding, Outstanding};
pub use reply::{
    AddRefusal, AssignRefusal, BucketRefusal, CompactRefusal, ConfigBounds, ConfigRefusal,
    CoverageRefusal, CreateRefusal, FenceRefusal, Fenced, LinkRefusal, NodeStateRefusal,
    OperationRefusal, PartitionCountRefusal, PlacementRefusal, ProducerIdBlock, ProducerIdsSpent,
    PruneRefusal, Pruned, RegisterRefusal, Registered, ReplicasRefusal, Reply, RollRefusal, Rolled,
    TopicCreated, UnknownTopic,
};
pub use segment::{Coverage, Digest, Loss, Open, Reason, Sealed, SealedAt, Segment, SegmentKey};
pub use snapshot::SnapshotError;
pub use stop_lock::{STOP_LOCK_CONFIG, stop_lock_config};
pub use topic::{Topic, Undeleted};
pub use walrus_security as security;

/// Configs of the cluster and its nodes that only Walrus changes.
pub const OWN_CONFIGS: [&str; 6] = [
    features::CONFIG,
    LISTENERS_CONFIG,
    SETTINGS_CONFIG,
    STOP_LOCK_CONFIG,
    node::LEADERS_DRAINED,
    node::CHOSEN_VOTER,
];
