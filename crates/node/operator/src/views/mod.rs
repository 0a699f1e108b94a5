//! Documents that describe the cluster, from the metadata and the state of this node.

mod changes;
pub mod cluster;
pub mod nodes;
pub mod raft;
pub mod snapshot;
