//! Workloads and benchmarks for Kafka-compatible clusters. They use librdkafka, or the protocol
//! itself where a client library would limit the measurement.
//!
//! | module | what it does |
//! |---|---|
//! | [`produce`] | measures throughput and latency of a producer |
//! | [`requests`] | sends Produce requests of a fixed shape, without a producer's work |
//! | [`roundtrip`] | measures latency with one record in flight |
//! | [`pauses`] | records every acknowledgement while the brokers are disturbed |
//! | [`follow`] | measures pauses of a consumer behind a steady producer |
//! | [`consume`] | measures the throughput of a consumer |
//! | [`fetch`] | measures how fast brokers serve Fetch, without a consumer's work |
//! | [`verify`] | checks that every acknowledged record is stored once, at its offset |
//! | [`groups`] | measures commits, heartbeats and rebalances of consumer groups |
//! | [`work`] | runs the workloads of playbooks, and reads everything back at the end |
//! | [`simulate`] | runs a playbook in the simulator of replication, without a cluster |
//! | [`floor`] | serves producers with the least work that a flushing broker must do |
//! | [`topic`] | creates and deletes topics |
//!
//! The other modules are their parts. Only the text protocol in [`work`] is specific to Walrus, so
//! the same program can measure Kafka for comparison (`tests/bench/compare`). All callers print errors
//! and stop, so errors are `anyhow` throughout.

pub mod client;
pub mod consume;
pub mod fetch;
pub mod floor;
pub mod follow;
pub mod groups;
pub mod latency;
pub mod pace;
pub mod pauses;
pub mod payload;
pub mod process;
pub mod produce;
pub mod requests;
pub mod retry;
pub mod roundtrip;
pub mod simulate;
pub mod spread;
pub mod topic;
pub mod verify;
pub mod work;

use walrus_deps as _;
