//! Direct writes: large batches go to the disk once, straight to their place in the segment's file.
//! The WAL gets only a short entry for each.
//!
//! ```text
//!  append ──> queue.rs ──── nothing waits and the batch is small ─────────────────────> WAL
//!                │                                                                       ^
//!                └─> writer.rs: announce in the WAL ─> write the files ─> flush them ─> entries
//! ```
//!
//! Three rules make recovery as simple as without direct writes:
//!
//! 1. A batch is durable in its file before its entry is written. An entry never lacks its batch.
//! 2. Before a file grows, a durable entry announces it, and the WAL keeps that entry until those of
//!    the batches are durable. So recovery visits the file and removes batches that have no entry
//!    (`announced.rs`).
//! 3. A segment gets no direct writes while a replay could truncate or delete it (`removals.rs`).
//!
//! Only whole pages are written directly. The rest of the last batch is the body of its entry, and
//! the background writer writes it later.
//!
//! Entries reach the WAL in the order of their appends: all that follow a direct batch wait for it.
//! `round.rs` decides what is written together, and `cost.rs` when a direct write is cheaper.

mod announced;
mod cost;
mod queue;
mod removals;
mod round;
mod writer;

pub(crate) use self::{
    queue::{DirectQueue, QueuedBatch},
    writer::DirectWriter,
};

/// Which batches a store writes straight to their segment files, instead of through the write-ahead
/// log. Either way a batch is durable when its `done` is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum DirectWrites {
    /// None, so that version 0.1.0 can still recover the store after a crash.
    #[default]
    Never,
    /// Those for which a flush of the file costs less time than writing them twice.
    WhenCheaper,
    /// All, as soon as this many bytes of a segment are not durable yet.
    From(u64),
}

/// The figures of direct writes since the store was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DirectStats {
    /// Bytes of batches that did not pass through the write-ahead log.
    pub bytes: u64,
    /// Flushes of segment files for them.
    pub flushes: u64,
    /// A segment is written directly when this many of its bytes wait; `None` when none is.
    pub from_bytes: Option<u64>,
}
