//! The commands that change metadata, and their bytes.
//!
//! The format is that of `encoding.rs`, with version 2 for what every node can read and version 3 for
//! what needs a feature level.
//! Postcard numbers the variants of an enum in their order: add new ones at the end.
//! Times and random ids are part of the command, because `apply` has no clock and no randomness.

use std::fmt;

use serde::{Deserialize, Serialize};
use walrus_quotas::SetQuotas;
use walrus_security::Change;
use walrus_types::{
    BrokerEpoch, ClusterId, Epoch, NodeId, Offset, StorageId, TimestampMs, TopicId, TopicPartition,
};

use crate::{
    bucket::BucketChange,
    compaction::Compact,
    encoding::{DecodeError, Versions},
    features::{Feature, FeatureLevel},
    journal::{Author, Value},
    node::{Addresses, Leader, ReplicaId},
    operation::{BeginOperation, EndOperation, Work},
    partition::Assignment,
    segment::{Coverage, Digest, Reason, SealedAt, SegmentKey},
};

const VERSIONS: Versions = Versions { plain: 2, levelled: 3 };

/// A change of metadata, applied by [`crate::Metadata::apply`].
///
/// Each element of a list is applied or refused on its own. A command that changes a partition
/// names the epoch that it expects, so a late or repeated command is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Registers a node that starts with a new broker epoch.
    Register(Register),
    CreateTopics(Vec<NewTopic>),
    /// Deletes topics with their records.
    DeleteTopics(Vec<TopicId>),
    AddPartitions(AddPartitions),
    SetConfigs(Vec<SetConfigs>),
    /// Seals open segments and opens their successors.
    Roll(Vec<Roll>),
    /// Raises log start offsets and drops the segments below them.
    Prune(Vec<Prune>),
    /// Reserves a range of producer ids.
    ProducerIds,
    /// Fences a broker epoch. The segments that it leads have to be sealed.
    Fence(Fence),
    SetNodeState(SetNodeState),
    /// Changes the replicas of sealed segments.
    SetReplicas(Vec<SetReplicas>),
    /// Reassigns partitions to nodes. The number of nodes becomes the replication factor of the topic.
    Assign(Vec<Assign>),
    /// Starts an operation, which continues when another node becomes the controller.
    BeginOperation(BeginOperation),
    EndOperation(EndOperation),
    /// Changes users, rules and tokens.
    ChangeSecurity(Vec<Change>),
    /// One step of a partition's compaction.
    Compact(Box<Compact>),
    /// Changes client quotas.
    SetQuotas(Vec<SetQuotas>),
    /// Changes the bucket, or what it has.
    Bucket(Box<BucketChange>),
    /// Another command, encoded, whose changes go to the journal. See [`Command::signed`].
    Signed(Author, Vec<u8>),
    /// Changes outside of the metadata, for the journal. It has an effect only if it is signed.
    Note(Vec<Value>),
    /// Changes the configs of a group, which need not exist. `None` deletes a config.
    SetGroupConfigs(String, Vec<(String, Option<String>)>),
    /// Changes the link with this name, or its topics.
    Link(String, Box<crate::LinkChange>),
    /// Changes the schema registry: all or nothing. See [`Schemas::changed`](crate::schemas::Schemas::changed).
    Schemas(Option<u64>, Vec<crate::schemas::SchemaChange>),
    /// Reassigns partitions and [pins](crate::Pin) them there. A change without an assignment releases
    /// the pin, and ends a reassignment where it is.
    Pin(Vec<Assign>),
}

/// Registers a node that starts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Register {
    pub node: NodeId,
    /// The id of its disk.
    pub storage: StorageId,
    /// Its new broker epoch, greater than all earlier ones.
    pub broker_epoch: BrokerEpoch,
    /// The first registration sets the cluster id. Later ones must have the same.
    pub cluster: ClusterId,
    pub rack: Option<String>,
    pub addresses: Addresses,
    /// The time of the registration.
    pub at: TimestampMs,
}

/// Fences a broker epoch: it may not write any more, and each open segment that it leads has to be
/// sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    pub node: NodeId,
    /// The broker epoch to fence. If the node has restarted since, the command is refused.
    pub broker_epoch: BrokerEpoch,
    /// The time of the fence.
    pub at: TimestampMs,
}

/// What an operator can do with a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeChange {
    /// Place nothing new on the node and move its partitions away.
    Drain,
    /// Place new segments on the node again.
    Undrain,
    /// Remove the node for good. It must be draining or fenced, and no segment may need it.
    Remove,
}

/// Drains, undrains or removes a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetNodeState {
    pub node: NodeId,
    /// The broker epoch that the node must have, if it matters: a removal names it.
    pub expected: Option<BrokerEpoch>,
    pub change: NodeChange,
}

/// Changes the replicas of a sealed segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetReplicas {
    pub partition: TopicPartition,
    pub segment: SegmentKey,
    /// The current replicas, in their order. If they differ, the command is refused.
    pub expected: Vec<ReplicaId>,
    /// The new replicas. At least one current replica stays, because the new ones copy from it.
    pub replicas: Vec<ReplicaId>,
    /// The digest of the segment, if it was computed. It is set once.
    pub digest: Option<Digest>,
}

/// Sets or removes the assignment of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assign {
    pub partition: TopicPartition,
    /// The current assignment. If it differs, the command is refused.
    pub expected: Option<Assignment>,
    /// The new assignment; `None` when the partition has reached its nodes, or may stay where it
    /// is.
    pub assignment: Option<Assignment>,
}

/// Leader, replicas and write quorum of a new segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Placement {
    /// Its node is one of the replicas.
    pub leader: Leader,
    pub replicas: Vec<ReplicaId>,
    /// How many replicas must have a batch on disk before it is committed: at least a majority.
    pub write_quorum: u8,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewTopic {
    /// A new random id.
    pub id: TopicId,
    pub name: String,
    /// The replication factor.
    pub replicas_target: u8,
    /// The placement of each partition's first segment.
    pub partitions: Vec<Placement>,
    pub configs: Vec<(String, String)>,
    /// The time of the creation.
    pub at: TimestampMs,
}

/// Adds partitions to a topic. Their numbers follow the existing ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AddPartitions {
    pub topic: TopicId,
    /// The current number of partitions. If it differs, the command is refused.
    pub expected: u32,
    /// The placement of each new partition's first segment.
    pub partitions: Vec<Placement>,
    /// The time of the creation.
    pub at: TimestampMs,
}

/// What a config applies to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ConfigResource {
    /// All nodes.
    Cluster,
    Node(NodeId),
    Topic(TopicId),
}

/// Changes configs of one resource: all of them, or none if one is refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetConfigs {
    pub resource: ConfigResource,
    /// New values; `None` deletes a config. If a name occurs twice, the last value counts.
    pub changes: Vec<(String, Option<String>)>,
}

/// Seals the open segment of a partition and opens its successor.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Roll {
    pub partition: TopicPartition,
    /// The leader epoch of the open segment.
    pub expected: Epoch,
    /// The end and the size of the open segment.
    pub sealed: SealedAt,
    /// Which replicas have the segment up to its end.
    pub coverage: Coverage,
    /// The placement of the successor.
    pub next: Placement,
    pub reason: Reason,
    /// The time of the seal.
    pub at: TimestampMs,
}

/// Raises the log start offset of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prune {
    pub partition: TopicPartition,
    /// The leader epoch of the open segment. The proposer has checked that `log_start` is not above
    /// the high watermark of that segment.
    pub expected: Epoch,
    /// The new log start offset. One that is not greater than the current one changes nothing.
    pub log_start: Offset,
}

impl Command {
    /// The feature level that a node needs to decode the command. Before that level is finalised
    /// the command is not proposed.
    pub fn needs(&self) -> FeatureLevel {
        match self {
            Self::BeginOperation(BeginOperation { work: Work::Steer(steer), .. }) => {
                steer.feature().since()
            }
            Self::Roll(rolls) if rolls.iter().any(|roll| roll.reason == Reason::Damage) => {
                Feature::DamageRolls.since()
            }
            Self::Register(_)
            | Self::CreateTopics(_)
            | Self::DeleteTopics(_)
            | Self::AddPartitions(_)
            | Self::SetConfigs(_)
            | Self::Roll(_)
            | Self::Prune(_)
            | Self::ProducerIds
            | Self::Fence(_)
            | Self::SetNodeState(_)
            | Self::SetReplicas(_)
            | Self::Assign(_)
            | Self::BeginOperation(_)
            | Self::EndOperation(_) => FeatureLevel::FIRST,
            Self::ChangeSecurity(all) if all.iter().any(Change::gives_to_user_group) => {
                Feature::UserGroups.since()
            }
            Self::ChangeSecurity(all)
                if all.iter().any(|change| matches!(change, Change::SetRevoked(..))) =>
            {
                Feature::Revocations.since()
            }
            Self::ChangeSecurity(all) if all.iter().any(Change::is_for_subject) => {
                Feature::Schemas.since()
            }
            Self::ChangeSecurity(_) => Feature::Security.since(),
            Self::Schemas(..) => Feature::Schemas.since(),
            Self::Compact(_) => Feature::Compaction.since(),
            Self::Pin(_) => Feature::Pins.since(),
            Self::SetQuotas(_) => Feature::Quotas.since(),
            Self::SetGroupConfigs(..) => Feature::Settings.since(),
            Self::Bucket(change) => change.needs().since(),
            Self::Link(_, change) => change.needs().since(),
            Self::Note(values) if values.iter().any(|value| value.of.is_reason()) => {
                Feature::Reasons.since()
            }
            Self::Signed(..) | Self::Note(_) => Feature::Journal.since(),
        }
    }

    /// The command as it is written to the Raft log and sent to other nodes.
    pub fn encode(&self) -> Vec<u8> {
        let needed = Some(self.needs()).filter(|level| *level > FeatureLevel::FIRST);
        VERSIONS.encode(needed, self)
    }

    /// Decodes a command that [`Command::encode`] wrote.
    ///
    /// # Errors
    /// When the bytes are anything else, or need a later version of walrusd.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let command = VERSIONS.decode(bytes)?;
        if let Self::Signed(_, inner) = &command {
            VERSIONS.decode::<Self>(inner)?;
        }
        Ok(command)
    }

    /// This command with its author; `None` for routine, which the journal leaves out.
    pub fn signed(&self, author: Author) -> Option<Self> {
        let is_kept = match self {
            Self::Register(_)
            | Self::CreateTopics(_)
            | Self::DeleteTopics(_)
            | Self::AddPartitions(_)
            | Self::SetConfigs(_)
            | Self::Fence(_)
            | Self::SetNodeState(_)
            | Self::BeginOperation(_)
            | Self::EndOperation(_)
            | Self::ChangeSecurity(_)
            | Self::SetQuotas(_)
            | Self::SetGroupConfigs(..)
            | Self::Schemas(..)
            | Self::Pin(_)
            | Self::Note(_) => true,
            Self::Bucket(change) => {
                matches!(**change, BucketChange::Adopt(_) | BucketChange::Undelete(..))
            }
            Self::Link(_, change) => !change.is_routine(),
            Self::Prune(_) | Self::Assign(_) => !author.name.is_empty(),
            Self::Roll(_)
            | Self::ProducerIds
            | Self::SetReplicas(_)
            | Self::Compact(_)
            | Self::Signed(..) => false,
        };
        is_kept.then(|| Self::Signed(author, self.encode()))
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Register(new) => {
                write!(f, "register {} with broker epoch {}", new.node, new.broker_epoch)
            }
            Self::CreateTopics(topics) => write!(f, "create {} topics", topics.len()),
            Self::DeleteTopics(topics) => write!(f, "delete {} topics", topics.len()),
            Self::AddPartitions(add) => {
                write!(f, "add {} partitions to {}", add.partitions.len(), add.topic)
            }
            Self::SetConfigs(sets) => write!(f, "set configs of {} resources", sets.len()),
            Self::Roll(rolls) => write!(f, "roll {} partitions", rolls.len()),
            Self::Prune(prunes) => write!(f, "prune {} partitions", prunes.len()),
            Self::ProducerIds => f.write_str("reserve producer ids"),
            Self::Fence(fence) => {
                write!(f, "fence broker epoch {} of {}", fence.broker_epoch, fence.node)
            }
            Self::SetNodeState(set) => {
                let what = match set.change {
                    NodeChange::Drain => "drain",
                    NodeChange::Undrain => "undrain",
                    NodeChange::Remove => "remove",
                };
                write!(f, "{what} {}", set.node)
            }
            Self::SetReplicas(sets) => write!(f, "set replicas of {} segments", sets.len()),
            Self::Assign(assigns) => write!(f, "assign {} partitions", assigns.len()),
            Self::Pin(pins) => write!(f, "pin or release {} partitions", pins.len()),
            Self::BeginOperation(begin) => {
                write!(f, "begin the operation with plan {}", begin.plan)
            }
            Self::EndOperation(end) => write!(f, "end operation {}", end.id),
            Self::ChangeSecurity(changes) => write!(f, "change {} users or rules", changes.len()),
            Self::Compact(compact) => write!(f, "compact {}", compact.partition),
            Self::SetQuotas(sets) => write!(f, "set quotas of {} entities", sets.len()),
            Self::SetGroupConfigs(..) => f.write_str("set configs of a group"),
            Self::Schemas(..) => f.write_str("change schemas"),
            Self::Link(name, _) => write!(f, "change link {name}"),
            Self::Bucket(_) => f.write_str("change what the bucket has"),
            Self::Signed(..) => f.write_str("a change for the journal"),
            Self::Note(values) => write!(f, "note {} changes", values.len()),
        }
    }
}
