//! A small client of the Kafka protocol, for the tools of Walrus.
//!
//! ```no_run
//! # async fn example() -> Result<(), walrus_kafka_client::Error> {
//! use walrus_kafka_client::{At, Client, Limits};
//! let client = Client::new(vec!["127.0.0.1:9091".parse().unwrap()], Limits::default());
//! let topics = client.topics().await?; // every topic, its partitions and their leaders
//! let ends = client.offsets("orders", &[0, 1], At::End).await?; // ListOffsets
//! client.commit_offsets("readers", "orders", &ends).await?; // as a consumer without a group
//! # Ok(()) }
//! ```
//!
//! [`Client`] is cheap to clone. It keeps one connection to each node, uses the newest version of
//! each request that both sides support, and repeats requests after errors that pass: another
//! leader, a lost connection, a coordinator that loads. [`Limits::retry`] ends that. An [`Error`]
//! names the address, the topic or the group, and Kafka's error in words.
//!
//! [`Reader`] reads partitions from any offset and [`Producer`] writes; both bound their memory.
//! [`Session`] fetches many partitions for links, and [`Worker`] is a member of a share group.
//! [`StreamsMember`] is a member of a Streams group.
//!
//! `client.rs` finds the right node, `connection` exchanges requests and responses; `topics.rs`,
//! `leaders.rs`, `offsets.rs`, `groups.rs`, `partition.rs`, `cluster.rs`, `configs.rs`, `access.rs`
//! and `describe.rs` have one method for each request. [`survey`] asks one broker about many things
//! at once.

mod access;
mod client;
mod cluster;
mod codes;
mod configs;
mod connection;
pub mod describe;
mod error;
mod filter;
mod groups;
mod leaders;
mod login;
mod offsets;
mod outcomes;
mod partition;
mod producer;
mod properties;
mod purpose;
mod quotas;
mod reader;
mod records;
pub mod reset;
pub mod secret_file;
mod security;
mod session;
mod streams;
pub mod survey;
mod token;
mod topics;
mod versions;
mod worker;

pub use client::{Client, Limits};
pub use cluster::{ApiRange, Broker, Overview, Quorum, QuorumMember};
pub use configs::Configured;
pub use error::Error;
pub use filter::{Condition, Filter};
pub use groups::{GroupOffset, ListedGroup};
pub use offsets::At;
pub use outcomes::{Isolation, Uncommitted};
pub use partition::{Fetched, Located, ProducerState};
pub use producer::{Producer, Writing, Written};
pub use properties::registry_login;
pub use purpose::{Purpose, TooOld};
pub use reader::Reader;
pub use records::Page;
pub use security::Security;
pub use session::{Answer, Session};
pub use streams::StreamsMember;
pub use token::SuppliesTokens;
pub use topics::{Config, ConfigChange, NewTopic, Partition, Topic};
/// `host:port` of a node's client port.
pub use walrus_admin_api::Endpoint;
pub use walrus_queues::AcknowledgeType;
pub use walrus_types::batch::Codec;
pub use walrus_wire::{
    kafka_protocol::error::ResponseError,
    records::{NewRecord, Record},
};
pub use worker::{Delivered, Worker};
