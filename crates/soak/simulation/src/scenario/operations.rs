//! The operations as a scenario names them, and the targets of all events. This is only data.

use serde::{Deserialize, Serialize};

/// A `position` counts from 0 among the nodes that qualify, and wraps around.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Operation {
    /// Drains a node, and undrains it `for_ms` after the drain has ended.
    Drain { target: Target, for_ms: u64 },
    /// The same for its leaders only.
    DrainLeaders { target: Target, for_ms: u64 },
    /// Starts a drain, and cancels it.
    CancelDrain { target: Target, after_ms: u64 },
    /// Makes one of the followers the leader.
    MoveLeader { topic: String, partition: i32, position: usize },
    /// Kafka's election of the preferred leaders.
    ElectLeaders { topic: String },
    /// Moves a partition to the nodes from `position` on. At an odd position its pin is released.
    Reassign { topic: String, partition: i32, position: usize },
    /// Rolls all partitions once.
    Rollover,
    /// Rolls all partitions again and again.
    RolloverStorm { for_ms: u64 },
    /// Starts a slow rollover, and cancels it.
    CancelRollover { after_ms: u64 },
    /// Makes another voter the controller.
    TransferRaft { position: usize },
    /// Lets the nodes from `position` on vote, and later leaves the choice to the controller.
    SetVoters { position: usize, voters: usize, for_ms: u64 },
    /// Adds a node, which stays.
    Join,
    /// Removes the target, or another node if the cluster cannot spare the target.
    Remove { target: Target },
    /// Restarts each node as soon as it may stop.
    RollingRestart,
    /// Adds a drive to a node, and later drains and removes it.
    FurtherDrive { target: Target, for_ms: u64 },
    /// Changes a dynamic setting of the cluster.
    Setting { key: String, value: String, for_ms: u64 },
    /// Changes a config of one of the scenario's topics.
    TopicConfig { topic: String, key: String, value: String, for_ms: u64 },
    /// Creates a topic that no client uses, and deletes it.
    OtherTopic { name: String, partitions: i32, for_ms: u64 },
}

/// Positions and partitions count from 0 and wrap around, so a target stays valid in a smaller
/// cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "who", rename_all = "kebab-case")]
pub(crate) enum Target {
    Node {
        position: usize,
    },
    Leader {
        topic: String,
        partition: usize,
    },
    Follower {
        topic: String,
        partition: usize,
        position: usize,
    },
    Controller,
    GroupCoordinator {
        partition: usize,
    },
    TransactionCoordinator {
        partition: usize,
    },
    /// The node at this position, and the others of its rack.
    Rack {
        position: usize,
    },
    /// More than half of the nodes, from this position on.
    Majority {
        position: usize,
    },
    All,
}
