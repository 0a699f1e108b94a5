//! Why a node was not registered, fenced, drained or removed. Nothing was changed then.

use serde::{Deserialize, Serialize};
use walrus_types::{BrokerEpoch, ClusterId, NodeId, StorageId};

use crate::queries::Holding;

/// Why a node was not registered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RegisterRefusal {
    /// The data directory belongs to a node of another cluster.
    #[error("this is cluster {ours}, but the data directory of the node belongs to {given}")]
    OtherCluster {
        /// The id of this cluster.
        ours: ClusterId,
        /// The id in the node's data directory.
        given: ClusterId,
    },
    /// The node id is in use with another disk: the disk was replaced, or two nodes have the same id.
    #[error("the node id is registered with storage {known}, but the node has storage {given}")]
    OtherStorage {
        /// The registered disk.
        known: StorageId,
        /// The disk of the node that wants to register.
        given: StorageId,
    },
    /// The disk is registered under another node id.
    #[error("this storage belongs to node {owner}")]
    StorageOfOther {
        /// The node that has the disk.
        owner: NodeId,
    },
    /// The broker epoch is not greater than the last one: the data directory is an old copy, or the
    /// command was applied before.
    #[error("broker epoch {given} is not greater than the last one, {known}")]
    StaleBrokerEpoch {
        /// The last broker epoch.
        known: BrokerEpoch,
        /// The broker epoch of the command.
        given: BrokerEpoch,
    },
    /// The node was removed, and a removed disk never comes back.
    #[error("the node was removed from the cluster with this storage")]
    Removed,
    /// The cluster has as many nodes as are allowed, removed ones included.
    #[error("the cluster has {limit} nodes, the maximum")]
    TooManyNodes {
        /// The greatest number of nodes.
        limit: u64,
    },
    /// A host name or the rack is too long.
    #[error("a host name or the rack is longer than {limit} bytes")]
    TooLong {
        /// The greatest length in bytes.
        limit: u64,
    },
    /// The disk belonged to a removed node whose node id is in use with another disk.
    #[error("this storage was removed from the cluster with node {owner}")]
    StorageSpent {
        /// The node id that it was removed with.
        owner: NodeId,
    },
    /// Too many removed node ids were used again with new disks.
    #[error("{limit} removed node ids were used again, the maximum")]
    TooManyStorages {
        /// The greatest number of such disks.
        limit: u64,
    },
}

/// Why a node was not fenced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum FenceRefusal {
    /// No node has this id.
    #[error("there is no node {node}")]
    UnknownNode {
        /// The node id of the command.
        node: NodeId,
    },
    /// The node has restarted since, or never had this broker epoch.
    #[error("the current broker epoch is {known}, not {given}")]
    OtherBrokerEpoch {
        /// The current broker epoch.
        known: BrokerEpoch,
        /// The broker epoch of the command.
        given: BrokerEpoch,
    },
    /// The command was applied before, or another controller was first.
    #[error("the node is already fenced")]
    Already,
    /// The node was removed from the cluster.
    #[error("the node was removed from the cluster")]
    Removed,
}

/// Why a node was not drained, undrained or removed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum NodeStateRefusal {
    /// No node has this id.
    #[error("there is no node {node}")]
    UnknownNode {
        /// The node id of the command.
        node: NodeId,
    },
    /// The node has restarted since its state was read.
    #[error("the node has restarted: its broker epoch is {known}, not {given}")]
    OtherBrokerEpoch {
        /// The current broker epoch.
        known: BrokerEpoch,
        /// The broker epoch of the command.
        given: BrokerEpoch,
    },
    /// The node was removed from the cluster.
    #[error("the node was removed from the cluster")]
    Removed,
    /// Only a draining or fenced node can be removed.
    #[error("the node is active: drain it before removing it")]
    Active,
    /// Segments have the node as leader or replica.
    #[error(
        "the node leads {} segments and stores {} open and {} sealed ones{}",
        .0.leads, .0.open, .0.sealed, .0.one.map_or_else(String::new, |id| format!(", such as {id}"))
    )]
    Needed(Holding),
}
