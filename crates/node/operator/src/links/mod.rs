//! Runs the links. `walrus-link` decides, and `docs/internals/links.md` has the rules.
//!
//! ```text
//!  on each leader      run ── a task for each partition: copy, or back ── worker
//!                      forward: the batches of producers
//!  on coordinators     groups: committed offsets, and who may join
//!  on the controller   topics: new topics and partitions, configs
//!  on any node         status, requests with their plans
//! ```
//!
//! The logs and the metadata are the only checkpoints, so each task may end anywhere.

mod back;
mod copy;
mod forward;
pub(crate) mod groups;
mod plans;
pub(crate) mod questions;
pub mod requests;
pub(crate) mod run;
pub(crate) mod schemas;
mod source;
pub(crate) mod state;
pub mod status;
pub(crate) mod topics;
mod worker;
