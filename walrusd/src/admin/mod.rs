//! The admin port: health, readiness, metrics and the admin API (`/v1`) over HTTP.
//!
//! HTTP/1.1. With `--tls-dir` it is encrypted and needs a login; without, it listens on loopback
//! unless configured. `guard.rs` checks every request, `caller.rs` finds out who sends it. The port
//! opens first and closes last, so that clients can observe how the node starts, stops or fails.
//! [`Health`] is set by the code that runs the node; metrics and `/v1` read the state of the
//! broker.
//! Read next: `../health.rs`, then `routes.rs`, then `v1/mod.rs`.

mod attempts;
mod bootstrap;
mod caller;
mod guard;
mod hangs;
mod hooks;
mod listener;
mod redpanda;
mod registry;
mod routes;
mod server;
mod sources;
mod unread;
mod v1;

pub use bootstrap::{BootstrapChoice, BootstrapSignal};
pub use guard::Policy;
pub use hooks::Hooks;
pub use server::{AdminError, AdminServer};

pub use walrus_operator::State;

pub use crate::health::Health;
