//! A broker of the cluster: the partitions that it leads, the replicas that it stores for other
//! leaders, the controller, and the connections between brokers.
//!
//! ```text
//!  partition    the leader: appends, rolls, reads        walrus-replication decides
//!  replica      the follower: batches, fences, copies    walrus-replication decides
//!  controller   heartbeats, fences, seals, balance       walrus-controller decides
//!  peer         the peer port and the connections to it
//!  backup       writes to the bucket                    walrus-backup decides
//!  archive      reads from the bucket
//! ```
//!
//! This crate does not know clients or operators. Start reading at [`Broker`], which names the
//! parts.

pub mod archive;
pub mod background;
pub mod backup;
mod broker;
pub mod clock;
pub mod compaction;
mod compaction_stats;
pub mod controller;
pub mod counters;
pub mod disk;
pub mod frames;
pub mod gc;
pub mod lease;
pub mod node_events;
pub mod nodes;
pub mod partition;
pub mod peer;
pub mod peer_node;
pub mod process;
pub mod replica;
mod retention_stats;
pub mod rpc;
pub mod scrub;
mod scrub_stats;
pub mod tasks;
mod waiting_events;
mod watchers;

pub use broker::{
    Broker, GROUPS_TOPIC, HeldCursors, INTERNAL_TOPICS, Identity, Parts, ServesClients,
    TRANSACTIONS_TOPIC, TopicView,
};
