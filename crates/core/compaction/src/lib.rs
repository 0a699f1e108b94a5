//! Compaction: which segments to compact, which of their records stay, and the bytes of the result.
//!
//! ```text
//!  plan.rs      the sealed segments from the log start on, if a run is due
//!  mark.rs      first pass: the hash of every key ── sort.rs ──> one bit for each record that stays
//!  plan.rs      which neighbours become one segment
//!  rewrite.rs   second pass: the records that stay, as new batches without gaps between them
//! ```
//!
//! There are no files, sockets, clocks or tasks here. The broker passes in batches, and scratch files
//! for the sort. `docs/internals/compaction.md` has the rules.

#![warn(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]

mod error;
mod mark;
mod plan;
mod rewrite;
mod sort;
mod survivors;

pub use error::CompactionError;
pub use mark::{Counted, Marked, Marking};
pub use plan::{CompactionPlan, Joining, Policy, RECORDS_PER_RUN_MAX, groups};
pub use rewrite::Rewriting;
pub use sort::{NewScratch, Scratch};
pub use survivors::Survivors;
