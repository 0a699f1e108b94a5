//! Runs the links. `walrus-link` decides, and `docs/internals/links.md` has the rules.
//!
//! ```text
//!  on each leader      run ── a task for each partition: copy, or back ── worker
//!                      forward: the batches of producers
//!  on coordinators     groups: committed offsets, and who may join
//!  on the controller   topics: new topics and partitions, configs
//!                      schemas: the registry of the source
//! ```
//!
//! The logs and the metadata are the only checkpoints, so each task may end anywhere. The status of
//! links and the requests of operators are in `walrus-operator`.
//!
//! Read next: [`Links`] and [`run()`].

mod back;
mod copy;
mod forward;
mod groups;
pub mod questions;
mod run;
pub mod schemas;
pub mod source;
pub mod state;
pub mod topics;
mod worker;

pub use run::run;
pub use state::Links;
