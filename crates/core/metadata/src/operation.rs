//! Operations: long-running changes that an operator starts. An operation starts once, continues
//! when another node becomes the controller, and ends once.
//!
//! The metadata records what was requested, by whom and why, and the result. The progress is not
//! recorded: it follows from the nodes and segments that the operation changes, so it cannot
//! contradict them.

use serde::{Deserialize, Serialize};
use walrus_types::{
    Epoch, NodeId, Offset, OperationId, PlanId, StorageId, TimestampMs, TopicId, TopicPartition,
};

use crate::{features::Feature, gap::GiveUp};

/// What an operation does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// Moves all leaderships and open segments away from a node.
    Drain(NodeId),
    /// Places new segments on the node again.
    Undrain(NodeId),
    /// Removes a node for good, after it is drained and no segment needs it.
    Remove {
        node: NodeId,
        /// Its disk. A node that returns with an empty disk is another one.
        storage: StorageId,
    },
    /// Rolls partitions.
    Rollover(Rollover),
    /// Makes another voter the leader of the metadata quorum.
    TransferRaft {
        /// The new leader.
        to: NodeId,
    },
    /// Seals a segment without the replicas that a forced seal needs (L19).
    UnsafeSeal {
        partition: TopicPartition,
        /// The leader epoch of the segment.
        epoch: Epoch,
        /// The end of the segment, as shown in the plan.
        end: Offset,
    },
    Steer(Steer),
}

/// The operations since [`Feature::Steering`]. Add new ones at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Steer {
    /// Moves the leaderships away from a node, until it is undrained. Its replicas stay.
    DrainLeaders(NodeId),
    /// Moves the oldest sealed segments of a node to others, until it has `bytes_left`.
    Relieve {
        node: NodeId,
        bytes_left: u64,
    },
    MoveLeader {
        partition: TopicPartition,
        to: NodeId,
    },
    /// Chooses the voters. Without any, the controller chooses.
    SetVoters(Vec<NodeId>),
    /// [`Work::UnsafeSeal`] for the segments that wait for a node, each with its end. Emptied when
    /// the operation ends.
    UnsafeSealWithout {
        node: NodeId,
        seals: Vec<(Target, Offset)>,
    },
    /// Ends as soon as it begins.
    GiveUp(GiveUp),
    /// Follows a node that moves the segments of a disk to its other disks.
    DrainDisk {
        node: NodeId,
        path: String,
    },
    /// Follows promoted mirrors until clients write all their partitions.
    Promote {
        link: String,
        /// Emptied when the operation ends.
        topics: Vec<TopicId>,
    },
}

impl Steer {
    /// What every node has to know before the operation may begin.
    pub const fn feature(&self) -> Feature {
        match self {
            Self::DrainLeaders(_)
            | Self::Relieve { .. }
            | Self::MoveLeader { .. }
            | Self::SetVoters(_)
            | Self::UnsafeSealWithout { .. } => Feature::Steering,
            Self::GiveUp(_) => Feature::Cuts,
            Self::DrainDisk { .. } | Self::Promote { .. } => Feature::DiskAndLinkOperations,
        }
    }
}

/// Open segments that are sealed at a limited rate.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollover {
    /// Emptied when the operation ends.
    pub targets: Vec<Target>,
    /// The number of targets at the start.
    pub total: u32,
    /// The greatest number of rolls per minute.
    pub per_minute: u32,
}

/// An open segment that is to be sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub partition: TopicPartition,
    /// The leader epoch of the segment. The target is reached when the partition has a later one.
    pub epoch: Epoch,
}

impl Rollover {
    /// How many targets may have been started after this time. The first one starts at once.
    pub fn due(&self, since_ms: u64) -> usize {
        let due = since_ms.saturating_mul(u64::from(self.per_minute.max(1))) / 60_000;
        usize::try_from(due.saturating_add(1)).unwrap_or(usize::MAX).min(self.targets.len())
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Operation {
    pub work: Work,
    /// The plan that the operator confirmed.
    pub plan: PlanId,
    /// The user who started the operation. The name is not verified.
    pub actor: String,
    /// The reason that the user gave.
    pub reason: String,
    /// The number of segments that the plan moves, rolls or copies.
    pub segments: u64,
    /// Whether the node was draining before. If so, it continues to drain when the operation is
    /// cancelled.
    pub drained_before: bool,
    pub began_at: TimestampMs,
    /// `None` while the operation is running.
    pub end: Option<End>,
}

/// How and when an operation ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    pub outcome: Outcome,
    pub at: TimestampMs,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// Everything was done.
    Done,
    /// A user cancelled the operation. What was done until then stays.
    Cancelled {
        /// The user. The name is not verified.
        by: String,
    },
    /// The rest of the operation is impossible.
    Failed { why: String },
}

impl Operation {
    pub fn is_running(&self) -> bool {
        self.end.is_none()
    }
}

impl Work {
    /// Whether `other` must not start while this is running. A removal may replace a drain, and an
    /// undrain ends both.
    pub fn keeps_out(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::TransferRaft { .. }, Self::TransferRaft { .. })
            | (Self::Steer(Steer::SetVoters(_)), Self::Steer(Steer::SetVoters(_))) => true,
            (
                Self::Drain(node)
                | Self::Remove { node, .. }
                | Self::Steer(Steer::DrainLeaders(node)),
                Self::Drain(other) | Self::Steer(Steer::DrainLeaders(other)),
            )
            | (Self::Remove { node, .. }, Self::Remove { node: other, .. }) => node == other,
            (
                Self::UnsafeSeal { partition, epoch, .. },
                Self::UnsafeSeal { partition: other_partition, epoch: other_epoch, .. },
            ) => partition == other_partition && epoch == other_epoch,
            (Self::Steer(Steer::DrainDisk { .. }), _) => self == other,
            (
                Self::Drain(_)
                | Self::Undrain(_)
                | Self::Remove { .. }
                | Self::Rollover(_)
                | Self::TransferRaft { .. }
                | Self::UnsafeSeal { .. }
                | Self::Steer(_),
                _,
            ) => false,
        }
    }

    /// The node that the operation changes, if any.
    pub fn node(&self) -> Option<NodeId> {
        match self {
            Self::Drain(node)
            | Self::Undrain(node)
            | Self::Remove { node, .. }
            | Self::Steer(Steer::DrainLeaders(node)) => Some(*node),
            Self::Rollover(_)
            | Self::TransferRaft { .. }
            | Self::UnsafeSeal { .. }
            | Self::Steer(_) => None,
        }
    }
}

/// Starts an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BeginOperation {
    pub work: Work,
    /// The plan that the operator confirmed.
    pub plan: PlanId,
    /// The user who starts the operation. The name is not verified.
    pub actor: String,
    pub reason: String,
    /// The number of segments that the plan moves, rolls or copies.
    pub segments: u64,
    pub at: TimestampMs,
}

/// Records the end of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndOperation {
    pub id: OperationId,
    pub outcome: Outcome,
    pub at: TimestampMs,
}

#[cfg(test)]
mod tests {
    use walrus_types::PartitionIndex;

    use super::*;

    #[test]
    fn targets_start_at_the_requested_rate() {
        let target = |index| Target {
            partition: TopicPartition {
                topic: TopicId(uuid::Uuid::nil()),
                partition: PartitionIndex(index),
            },
            epoch: Epoch(1),
        };
        let rollover = |total: i32, per_minute| Rollover {
            targets: (0..total).map(target).collect(),
            total: 0,
            per_minute,
        };
        for (total, per_minute, since_ms, due) in [
            (10, 60, 0, 1),
            (10, 60, 999, 1),
            (10, 60, 1_000, 2),
            (10, 60, 3_600_000, 10),
            (100, 1_200, 0, 1),
            (100, 1_200, 500, 11),
            (3, 1, 0, 1),
            (3, 1, 59_999, 1),
            (3, 1, 60_000, 2),
            (3, 0, 60_000, 2),
            (0, 60, 9_000, 0),
            (5, u32::MAX, u64::MAX, 5),
        ] {
            let found = rollover(total, per_minute).due(since_ms);
            assert_eq!(found, due, "{total} at {per_minute} a minute after {since_ms} ms");
        }
    }
}
