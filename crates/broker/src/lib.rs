//! A broker of the cluster: the partitions that it leads, the replicas that it stores for other
//! leaders, and the connections between brokers.
//!
//! ```text
//!  partition    the leader: appends, rolls, reads        walrus-replication decides
//!  replica      the follower: batches, fences, copies    walrus-replication decides
//!  controller   heartbeats that arrive, and their results
//!  peer         the peer port and the connections to it
//!  archive      reads from the bucket
//! ```
//!
//! This crate does not know clients or operators, nor the work in `walrus-background`. Start reading
//! at [`Broker`], which names the parts.

pub mod archive;
mod broker;
pub mod clock;
pub mod compaction_stats;
pub mod controller;
pub mod counters;
pub mod disk;
pub mod frames;
pub mod lease;
pub mod node_events;
pub mod nodes;
pub mod partition;
pub mod peer;
pub mod peer_node;
pub mod process;
pub mod replica;
pub mod retention_stats;
pub mod rpc;
mod scrub_stats;
pub mod tasks;
mod waiting_events;
mod watchers;

pub use broker::{
    Broker, GROUPS_TOPIC, HeldCursors, INTERNAL_TOPICS, Identity, Parts, ServesClients,
    TRANSACTIONS_TOPIC, TopicView,
};
