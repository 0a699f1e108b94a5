//! Runs the links. `walrus-link` decides, and `docs/internals/links.md` has the rules.
//!
//! ```text
//!  on each node        run ──────── starts a task for each link, and for each partition it leads
//!  for a partition     copy ─────── copies the source into a mirror
//!                      watch ────── looks at the source after a promotion
//!                      back ─────── sends the records of clients to the source
//!                      forward ──── passes the batches of producers to the source
//!  for a link          rounds ───── runs the following at intervals
//!   on the controller  survey ───── compares the topics of both clusters
//!                      topics ───── copies new topics, partitions and configs
//!                      markers ──── notices that an upgraded source keeps markers
//!                      role ─────── settles which site changes schemas and access
//!                      schemas ──── copies the schema registry
//!                      access ───── copies ACLs, quotas and users
//!   on leaders         compaction ─ lets mirrors compact what their source compacts
//!   on coordinators    groups ───── copies offsets and configs of groups, and decides who may join
//! ```
//!
//! The logs and the metadata are the only checkpoints, so each task may end anywhere. The status of
//! links and the requests of operators are in `walrus-operator`.
//!
//! Read next: [`Links`] and [`run()`].

pub mod access;
mod back;
mod compaction;
mod copy;
mod forward;
pub mod groups;
pub mod known_groups;
mod markers;
pub mod questions;
pub mod role;
mod rounds;
mod run;
pub mod schema_ids;
pub mod schemas;
pub mod source;
pub mod state;
pub mod survey;
pub mod topics;
mod watch;
mod worker;

pub use run::run;
pub use state::Links;
