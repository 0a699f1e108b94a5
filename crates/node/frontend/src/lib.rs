//! Serves clients: the Kafka protocol and the text protocol.
//!
//! ```text
//!  connection ──┬── api ───┬── groups (coordinator) ── walrus-groups (its decisions)
//!               └── text ──┴── transactions (coordinator) ── walrus-transactions
//! ```
//!
//! Start with `connection.rs`, which reads requests, and [`Frontend`], their shared state.

pub mod access;
pub mod api;
pub mod audit;
pub mod cluster_view;
pub mod codes;
pub mod connection;
mod coordinator;
pub mod deleted_topics;
mod frontend;
pub mod groups;
pub mod log_limit;
pub mod login;
pub mod missing_listeners;
pub mod net;
pub mod pattern;
pub mod producer_ids;
pub mod shards;
pub mod text;
pub mod throttle;
pub mod transactions;
pub mod unsupported_requests;

pub use frontend::{Frontend, ServesOperators};
