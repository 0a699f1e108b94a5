//! Why topics, partitions and configs were not changed.

use serde::{Deserialize, Serialize};
use walrus_types::{NodeId, TopicId};

use super::PlacementRefusal;

/// No topic has this id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("there is no topic {topic}")]
pub struct UnknownTopic {
    /// The topic id of the command.
    pub topic: TopicId,
}

/// Why a topic was not created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CreateRefusal {
    /// Kafka allows letters, digits, `.`, `_` and `-`, up to a length; and neither `.` nor `..`.
    #[error("the topic name is not valid: use letters, digits, '.', '_' and '-'")]
    Name,
    /// A topic has this name.
    #[error("topic {id} already has this name")]
    NameTaken {
        /// The topic that has the name.
        id: TopicId,
    },
    /// A topic has this id: the command was applied before, or ids are not random.
    #[error("a topic already has this id")]
    IdTaken,
    /// The topic would have no partitions, or too many.
    #[error(transparent)]
    Count(#[from] PartitionCountRefusal),
    /// The first segment of a partition cannot be placed as proposed.
    #[error("partition {partition}: {why}")]
    Placement {
        /// The number of the partition.
        partition: u32,
        /// What is wrong with the placement.
        why: PlacementRefusal,
    },
    /// The configs exceed a limit.
    #[error(transparent)]
    Configs(#[from] ConfigBounds),
    /// The replication factor is 0 or too great.
    #[error("the replication factor must be 1 to {limit}")]
    ReplicasTarget {
        /// The greatest replication factor.
        limit: u64,
    },
    /// Earlier topics of this name have used all leader epochs.
    #[error("no leader epochs are left for this topic name: choose another one")]
    EpochsSpent,
}

/// Why a topic cannot have this number of partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PartitionCountRefusal {
    /// The command names no partition.
    #[error("at least one partition is needed")]
    None,
    /// The topic would have too many partitions.
    #[error("a topic may have at most {limit} partitions")]
    Topic {
        /// The greatest number of partitions of a topic.
        limit: u64,
    },
    /// The cluster would have too many partitions.
    #[error("the cluster may have at most {limit} partitions")]
    Cluster {
        /// The greatest number of partitions of the cluster.
        limit: u64,
    },
}

/// Why partitions were not added to a topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AddRefusal {
    /// No topic has this id.
    #[error(transparent)]
    UnknownTopic(#[from] UnknownTopic),
    /// The number of partitions has changed since it was read.
    #[error("the topic now has {found} partitions")]
    OtherCount {
        /// The current number of partitions.
        found: u64,
    },
    /// The command adds no partitions, or too many.
    #[error(transparent)]
    Count(#[from] PartitionCountRefusal),
    /// The first segment of a partition cannot be placed as proposed.
    #[error("partition {partition}: {why}")]
    Placement {
        /// The number of the partition.
        partition: u32,
        /// What is wrong with the placement.
        why: PlacementRefusal,
    },
    /// The topic must have the same partitions as at the source of its link.
    #[error("the topic has the partitions of the source of link {0}")]
    Linked(String),
}

/// Which limit configs exceed. Whether a value makes sense is checked before the command is proposed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ConfigBounds {
    /// The topic, the node or the cluster would have too many configs.
    #[error("more than {limit} configs are set")]
    Count {
        /// The greatest number of configs.
        limit: u64,
    },
    /// A config name is empty or too long.
    #[error("a config name must have 1 to {limit} bytes")]
    Key {
        /// The greatest length in bytes.
        limit: u64,
    },
    /// A config value is too long.
    #[error("a config value may have at most {limit} bytes")]
    Value {
        /// The greatest length in bytes.
        limit: u64,
    },
}

/// Why configs were not set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ConfigRefusal {
    /// No topic has this id.
    #[error(transparent)]
    UnknownTopic(#[from] UnknownTopic),
    /// No node has this id.
    #[error("there is no node {node}")]
    UnknownNode {
        /// The node id of the command.
        node: NodeId,
    },
    /// The configs exceed a limit.
    #[error(transparent)]
    Bounds(#[from] ConfigBounds),
    /// A node of the lower level could not read what was written since the upgrade. Nodes of level 1
    /// do not know this reply and never receive it.
    #[error("feature level {known} is finalised: it cannot go back to {given}")]
    LowerLevel {
        /// The finalised level.
        known: u16,
        /// The level of the command.
        given: u16,
    },
    #[error("{limit} groups have configs, the maximum: remove those of unused groups")]
    TooManyGroups { limit: u64 },
}
