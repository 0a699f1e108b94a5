//! The background work of a broker, and the controller while this broker leads the metadata quorum.
//!
//! [`apply_metadata`] applies metadata changes to partitions (a deleted topic, an expired segment,
//! a changed setting), and [`removals`] to files. [`monitor`] checks sizes, ages and retention, and
//! proposes rolls and deletions. `walrus-controller` and `walrus-metadata` decide.
//!
//! ```text
//!  every broker        heartbeat ─────────> state ── Watch ──┐
//!  the controller      term: fences, metadata quorum       <─┘
//!                        ├── seal: the open segments of each fenced broker ── rolls
//!                        └── repair: missing replicas of sealed segments
//! ```
//!
//! [`cluster`] is what the controller needs from outside. [`state`] receives heartbeats and has what
//! the controller last reported. [`messages`] are those between brokers and the controller.

pub(crate) mod apply_metadata;
pub(crate) mod balance;
pub mod broker_cluster;
pub(crate) mod cluster;
#[cfg(test)]
pub(crate) mod fake;
pub(crate) mod heartbeat;
pub mod messages;
pub mod monitor;
pub(crate) mod removals;
pub mod repair;
pub(crate) mod rolls;
mod seal;
pub(crate) mod state;
pub(crate) mod term;
pub mod times;

pub use state::{ControllerState, FailedRepair};
