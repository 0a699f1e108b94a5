//! The process: starts and stops a node, and serves its operators.
//!
//! ```text
//!  server ────── start, serve, stop
//!  startup ───── finds the cluster, opens metadata and log
//!  dev ───────── walrusd --dev: the temporary directory, ports and topics
//!  admin ─────── the admin port: health, metrics, /v1
//!  tools ─────── walrusd storage: selftest, inspect, verify, dump
//!  ───────────────────────────────────────────────
//!  walrus-operator    lag of groups, node stats, operations, events, metrics
//!  walrus-frontend    serves clients
//!  walrus-broker      partitions, replicas, the controller
//!  walrus-config      settings
//! ```
//!
//! Read next: [`server`] for start and stop, [`admin`] for what operators use.

#![cfg_attr(test, expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime"))]

pub mod admin;
mod assembly;
pub mod banner;
pub mod bootstrap;
pub mod config_check;
mod dev;
mod exposure;
pub mod features;
pub mod founding;
mod health;
mod key_set;
pub mod listeners;
mod log_tail;
pub mod logging;
mod lost_identity;
pub mod notify;
mod own_metadata;
pub mod registration;
pub mod reload;
mod removed;
mod requests;
mod running;
pub mod secrets;
pub mod server;
pub mod shutdown;
pub mod startup;
pub mod tools;

use walrus_deps as _;

pub use server::run;
use walrus_broker::data_dir;
