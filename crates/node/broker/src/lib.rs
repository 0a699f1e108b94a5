//! A broker of the cluster: the partitions that it leads, the replicas that it stores for other
//! leaders, and the connections between brokers.
//!
//! ```text
//!  partition    the leader: appends, rolls, reads        walrus-replication decides
//!  replica      the follower: batches, fences, copies    walrus-replication decides
//!  controller   heartbeats, seals, balance, retention    walrus-controller decides
//!  compaction   replaces segments by smaller ones        walrus-compaction decides
//!  backup       writes to the bucket                     walrus-backup decides
//!  bucket       opens the bucket and reads from it
//!  scrub        checks sealed segments
//!  quarantine   keeps what nobody has deleted            deletion decides
//!  history      notices disks that went back in time    walrus-controller decides
//!  peer         the peer port and the connections to it
//!  ask          typed requests to other nodes, for the crates above
//! ```
//!
//! This crate does not know clients or operators. Start reading at [`Broker`], which names the
//! parts, and at [`start`] for what runs by itself.

#![cfg_attr(test, expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime"))]

pub mod ask;
pub mod backup;
mod broker;
pub mod bucket;
pub mod clock;
pub mod compaction;
mod compaction_stats;
mod confirm;
pub mod controller;
pub mod counters;
pub mod data_dir;
mod deletion;
pub mod disk;
pub mod disks;
pub mod frames;
pub mod gc;
pub mod history;
pub mod kept_files;
pub mod lease;
pub mod node_events;
pub mod nodes;
pub mod own_flush;
pub mod partition;
pub mod peer;
pub mod peer_node;
pub mod pool;
pub mod quarantine;
pub mod rack_counters;
pub mod replica;
mod retention_stats;
pub mod retries;
pub mod rpc;
pub mod runtimes;
mod schemas;
mod scrub;
mod scrub_stats;
pub mod settings;
mod start;
pub mod tasks;
pub mod topic_config;
mod wait;
mod waiting_events;
pub mod watchers;

use walrus_deps as _;

pub use broker::{Broker, HeldCursors, Identity, Parts, ServesClients, TopicView};
pub use start::start;
pub use walrus_types::internal_topics::{GROUPS_TOPIC, INTERNAL_TOPICS, TRANSACTIONS_TOPIC};
