//! Serves clients: the Kafka protocol and the text protocol.
//!
//! ```text
//!  connection ──┬── api ───┬── groups (coordinator) ── walrus-groups (its decisions)
//!               │          ├── share (queues at their leader) ── walrus-queues
//!               └── text ──┴── transactions (coordinator) ── walrus-transactions
//! ```
//!
//! Start with `connection.rs`, which reads requests, and [`Frontend`], their shared state.

#![cfg_attr(test, expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime"))]

mod access;
pub mod api;
pub mod audit;
pub mod client_metrics;
mod client_warnings;
mod cluster_view;
mod codes;
pub mod compilations;
pub mod connection;
mod coordinator;
mod deleted_topics;
mod frontend;
pub mod groups;
pub mod knocks;
pub mod linked;
pub mod log_limit;
pub mod login;
mod missing_listeners;
mod named_topics;
pub mod net;
pub mod overload;
mod pattern;
pub mod plan_lines;
mod producer_ids;
pub mod rejections;
pub mod schema_edits;
pub mod shards;
mod share;
pub mod text;
mod throttle;
pub mod timeline;
pub mod trace;
pub mod transactions;
mod unsupported_requests;
pub mod validation;

use walrus_deps as _;

pub use codes::Refusal;
pub use frontend::{Frontend, ServesOperators};
