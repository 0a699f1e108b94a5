//! Why segments were not placed, sealed, pruned or given other replicas. Nothing was changed then.

use serde::{Deserialize, Serialize};
use walrus_types::{BrokerEpoch, Epoch, NodeId, Offset, StorageId};

use crate::segment::Digest;

/// Why a segment cannot be placed as proposed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PlacementRefusal {
    /// The list of replicas is empty or too long, or names a node twice.
    #[error("a segment has 1 to {limit} replicas, each on another node")]
    Replicas {
        /// The greatest number of replicas.
        limit: u64,
    },
    /// There are active nodes for more replicas, up to the replication factor of the topic.
    #[error("{given} replicas are not enough: at least {least} are needed")]
    TooFew {
        /// The number of proposed replicas.
        given: u64,
        /// The least number of replicas.
        least: u64,
    },
    /// A replica's node has another disk, or was removed.
    #[error("node {node} is not registered with storage {storage}")]
    UnknownReplica {
        /// The node of the replica.
        node: NodeId,
        /// The disk of the replica.
        storage: StorageId,
    },
    /// The leader is not one of the replicas.
    #[error("leader {node} is not one of the replicas")]
    LeaderNotReplica {
        /// The proposed leader.
        node: NodeId,
    },
    /// The leader has restarted or is fenced, so it may not write with this broker epoch.
    #[error("leader {node} has broker epoch {known} or is fenced; epoch {given} may not write")]
    StaleBrokerEpoch {
        /// The proposed leader.
        node: NodeId,
        /// Its current broker epoch.
        known: BrokerEpoch,
        /// The proposed broker epoch.
        given: BrokerEpoch,
    },
    /// The write quorum is not a majority of the replicas, or greater than their number.
    #[error("a write quorum of {write_quorum} does not fit {replicas} replicas")]
    Quorum {
        /// The proposed write quorum.
        write_quorum: u8,
        /// The number of proposed replicas.
        replicas: u64,
    },
    /// Too many replicas are fenced: no batch could be committed.
    #[error("{live} replicas are alive, fewer than the write quorum of {write_quorum}")]
    Dead {
        /// The number of replicas that are neither fenced nor removed.
        live: u64,
        /// The proposed write quorum.
        write_quorum: u8,
    },
}

impl PlacementRefusal {
    /// Whether the cause may be a node that joined or left after the placement was computed. A new
    /// placement may succeed then.
    pub fn is_overtaken(&self) -> bool {
        match self {
            Self::TooFew { .. }
            | Self::UnknownReplica { .. }
            | Self::StaleBrokerEpoch { .. }
            | Self::Dead { .. } => true,
            Self::Replicas { .. } | Self::LeaderNotReplica { .. } | Self::Quorum { .. } => false,
        }
    }
}

/// Why a segment was not sealed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RollRefusal {
    /// The partition does not exist.
    #[error("there is no such partition")]
    UnknownPartition,
    /// Another segment is open: this one was sealed before, or never existed.
    #[error("the open segment has leader epoch {current}")]
    OtherEpoch {
        /// The leader epoch of the open segment.
        current: Epoch,
    },
    /// The end is before the first offset or the log start offset, or contradicts the size.
    #[error(
        "the end does not fit a segment that begins at {base}, with log start offset {log_start}"
    )]
    End {
        /// The first offset of the segment.
        base: Offset,
        /// The log start offset of the partition.
        log_start: Offset,
    },
    /// The successor cannot be placed as proposed.
    #[error(transparent)]
    Placement(#[from] PlacementRefusal),
    /// The partition has used all leader epochs.
    #[error("the partition has no leader epochs left")]
    EpochsSpent,
    /// The list of replicas that hold the segment contradicts its replicas or the reason of the seal.
    #[error(transparent)]
    Coverage(#[from] CoverageRefusal),
    /// Only the leader may seal the segment until it is fenced.
    #[error("leader {node} with broker epoch {broker_epoch} is not fenced")]
    LeaderLives {
        /// The leader.
        node: NodeId,
        /// Its broker epoch.
        broker_epoch: BrokerEpoch,
    },
}

/// What is wrong with the [`Coverage`](crate::Coverage) of a seal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CoverageRefusal {
    /// A holder is not a replica of the segment, or is named twice.
    #[error("each holder must be a replica of the segment and be named once")]
    Holders,
    /// A narrow seal has at least one holder and fewer than the write quorum.
    #[error("a narrow seal has 1 or more holders, but fewer than {write_quorum}: not {given}")]
    Count {
        /// The number of holders.
        given: u64,
        /// The write quorum of the segment.
        write_quorum: u8,
    },
    /// Only a forced seal may lose records, an unsafe one always may, and the greatest end that was
    /// seen is never below the decided one.
    #[error("only a forced seal may lose records, and none below its end")]
    Loss,
}

/// Why a log start offset was not raised.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum PruneRefusal {
    /// The partition does not exist.
    #[error("there is no such partition")]
    UnknownPartition,
    /// Another segment is open than the one that the command expects.
    #[error("the open segment has leader epoch {current}")]
    OtherEpoch {
        /// The leader epoch of the open segment.
        current: Epoch,
    },
}

/// Why a sealed segment was not given other replicas.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ReplicasRefusal {
    /// The partition does not exist.
    #[error("there is no such partition")]
    UnknownPartition,
    /// The segment was deleted, or never existed.
    #[error("there is no such segment")]
    UnknownSegment,
    /// The replicas of an open segment are fixed until it is sealed.
    #[error("the segment is open")]
    Open,
    /// The replicas have changed since they were read.
    #[error("the replicas of the segment have changed")]
    OtherReplicas,
    /// The segment cannot have these replicas.
    #[error(transparent)]
    Placement(#[from] PlacementRefusal),
    /// At least one current replica must stay, because the new ones copy from it.
    #[error("none of the current replicas would stay")]
    NoneStays,
    /// The copies differ. An operator has to find out which one is right before a replica is removed.
    #[error("the digest of the segment is {known}, but that of the copy is {given}")]
    OtherDigest {
        /// The recorded digest.
        known: Digest,
        /// The digest of the command.
        given: Digest,
    },
}

/// Why a partition was not reassigned.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum AssignRefusal {
    /// The partition does not exist.
    #[error("there is no such partition")]
    UnknownPartition,
    /// The assignment has changed since it was read, or is complete.
    #[error("the assignment of the partition has changed")]
    OtherAssignment,
    /// The list of nodes is empty or too long, or names a node twice.
    #[error("a partition is assigned to 1 to {limit} different nodes")]
    Nodes {
        /// The greatest number of nodes.
        limit: u64,
    },
    /// A node does not exist or was removed.
    #[error("node {node} is not in the cluster")]
    UnknownNode {
        /// The missing node.
        node: NodeId,
    },
}

/// Why a step of a compaction was refused. The run is over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum CompactRefusal {
    #[error("the partition does not exist")]
    UnknownPartition,
    #[error("another run of the compaction has begun or ended")]
    OtherRun,
    #[error("the segments have changed since they were read")]
    OtherSegments,
    #[error("the result does not fit the partition")]
    Invalid,
    #[error(transparent)]
    Replicas(#[from] PlacementRefusal),
}
