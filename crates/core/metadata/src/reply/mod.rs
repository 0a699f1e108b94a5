//! The replies to commands. A refusal is a reply like any other, and the same on every node.
//!
//! The reasons of refusals are in files by subject: `nodes.rs`, `topics.rs`, `segments.rs` and
//! `operations.rs`. Nodes send replies to each other, and postcard numbers the variants of an enum in
//! their order: add new ones at the end.

mod bucket;
mod links;
mod nodes;
mod operations;
mod segments;
mod topics;

use serde::{Deserialize, Serialize};
use walrus_quotas::QuotaRefusal;
use walrus_security::Refusal;
use walrus_types::{Epoch, Offset, OperationId, ProducerId};

pub use self::{
    bucket::BucketRefusal,
    links::LinkRefusal,
    nodes::{FenceRefusal, NodeStateRefusal, RegisterRefusal},
    operations::OperationRefusal,
    segments::{
        AssignRefusal, CompactRefusal, CoverageRefusal, PlacementRefusal, PruneRefusal,
        ReplicasRefusal, RollRefusal,
    },
    topics::{
        AddRefusal, ConfigBounds, ConfigRefusal, CreateRefusal, PartitionCountRefusal, UnknownTopic,
    },
};
use crate::node::NodeState;

/// The reply to a [`crate::Command`]. The replies to a list are in the order of the list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The list of the command is too long. Nothing was changed.
    TooMany {
        /// The greatest length.
        limit: u64,
    },
    /// To `Register`.
    Registered(Result<Registered, RegisterRefusal>),
    /// To `CreateTopics`.
    TopicsCreated(Vec<Result<TopicCreated, CreateRefusal>>),
    /// To `DeleteTopics`.
    TopicsDeleted(Vec<Result<(), UnknownTopic>>),
    /// To `AddPartitions`.
    PartitionsAdded(Result<(), AddRefusal>),
    /// To `SetConfigs`.
    ConfigsSet(Vec<Result<(), ConfigRefusal>>),
    /// To `Roll`.
    Rolled(Vec<Result<Rolled, RollRefusal>>),
    /// To `Prune`.
    Pruned(Vec<Result<Pruned, PruneRefusal>>),
    /// To `ProducerIds`.
    ProducerIds(Result<ProducerIdBlock, ProducerIdsSpent>),
    /// To `Fence`.
    Fenced(Result<Fenced, FenceRefusal>),
    /// To `SetNodeState`: the state of the node after the command, changed or not.
    NodeStateSet(Result<NodeState, NodeStateRefusal>),
    /// To `SetReplicas`.
    ReplicasSet(Vec<Result<(), ReplicasRefusal>>),
    /// To `Assign`.
    Assigned(Vec<Result<(), AssignRefusal>>),
    /// To `BeginOperation` and `EndOperation`.
    Operation(Result<OperationId, OperationRefusal>),
    /// To `ChangeSecurity`: whether each change had an effect.
    SecurityChanged(Vec<Result<bool, Refusal>>),
    /// To `Compact`.
    Compacted(Result<(), CompactRefusal>),
    /// To `SetQuotas`.
    QuotasSet(Vec<Result<(), QuotaRefusal>>),
    /// To `Bucket`.
    BucketChanged(Result<(), BucketRefusal>),
    /// To `Command::Note`.
    Noted,
    /// To `Link`.
    LinkChanged(Result<(), LinkRefusal>),
    /// To `Schemas`.
    SchemasChanged(Result<(), crate::schemas::SchemaRefusal>),
}

/// The node is registered with its new broker epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    /// The log index of the registration. The node serves nothing before it has applied it (L4).
    pub index: u64,
}

/// The topic was created.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicCreated {
    /// The leader epoch of the first segment of each partition.
    pub epoch: Epoch,
}

/// The segment is sealed and its successor is open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rolled {
    /// The leader epoch of the successor. It begins at the end that was proposed.
    pub epoch: Epoch,
    /// Whether the sealed segment is in the chain. An empty one is not.
    pub stays: bool,
}

/// The log start offset after a `Prune`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pruned {
    /// The log start offset.
    pub log_start: Offset,
    /// How many segments were removed from the chain.
    pub dropped: u32,
}

/// The broker epoch is fenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fenced {
    /// How many open segments it led. They have to be sealed.
    pub leads: u32,
}

/// A range of producer ids for one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerIdBlock {
    /// The least id of the range.
    pub first: ProducerId,
    /// The length of the range.
    pub count: i64,
}

/// All producer ids were handed out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("no producer ids are left")]
pub struct ProducerIdsSpent;
