//! Workloads of consumer groups.
//!
//! | module | what it measures |
//! |---|---|
//! | [`commits`] | throughput and latency of commits, and whether each is stored |
//! | [`idle`] | the cost of many groups that only send heartbeats |
//! | [`heartbeats`] | gaps between heartbeats while a coordinator is disturbed |
//! | [`committing`] | the same for commits of librdkafka |
//! | [`rebalance`] | how long partitions that are not reassigned stop during a rebalance |
//!
//! [`link`] and [`member`] replace a client library where that would limit the measurement.

pub mod commits;
pub mod committing;
mod crew;
pub mod heartbeats;
pub mod idle;
pub mod link;
pub mod member;
pub mod rebalance;

use std::collections::BTreeMap;

use kafka_protocol::ResponseError;
use rdkafka::error::KafkaError;

/// Number of errors by their message.
pub type Reasons = BTreeMap<String, u64>;

fn count(reasons: &mut Reasons, why: impl Into<String>) {
    *reasons.entry(why.into()).or_default() += 1;
}

/// The name of an error code.
pub(crate) fn name_of(code: i16) -> String {
    ResponseError::try_from_code(code).map_or_else(|| format!("error {code}"), |e| format!("{e:?}"))
}

/// The name of librdkafka's code for an error, or its message if it has none.
fn name_of_error(error: &KafkaError) -> String {
    match error.rdkafka_error_code() {
        Some(code) => format!("{code:?}"),
        None => error.to_string(),
    }
}
