//! The way of every entry of the store into the WAL: at once, or behind batches that wait for a
//! direct write.
//!
//! Locks, outermost first: a segment's state, this queue, the WAL's queue.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex, MutexGuard};
use walrus_types::SegmentId;

use super::{
    DirectStats, DirectWrites, announced::Announced, cost::Cost, removals::Removals, round::Item,
};
use crate::{
    store::{
        Removal,
        segment::{index::Spot, sizes::in_file},
    },
    wal::{AppendRefused, Completion, Done, Entry, Lsn, Wal},
};

/// Small batches are written directly only if this much of them waits. Less is no backlog, but the few
/// requests that one producer has in flight, and it would wait for two flushes.
const SMALL_TOGETHER_BYTES: u64 = 512 << 10;

/// The place of a batch in its segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct QueuedBatch {
    pub(crate) segment: SegmentId,
    pub(crate) spot: Spot,
    pub(crate) end: Spot,
    /// The bytes of the segment that are not durable, with this batch.
    pub(crate) waiting_bytes: u64,
    /// How far the batch may take the queue past its limit.
    pub(crate) over_bytes: usize,
}

/// An entry that waits.
pub(super) struct Waiting<S> {
    pub(super) entry: Entry,
    pub(super) done: Completion,
    pub(super) batch: Option<(S, QueuedBatch)>,
    is_wanted: bool,
}

/// Everything under the queue's lock. An entry stays in `waiting` until the WAL has it.
pub(super) struct Queued<S> {
    pub(super) waiting: VecDeque<Waiting<S>>,
    pub(super) bytes: usize,
    pub(super) removals: Removals,
    pub(super) announced: Announced,
    /// Announcements of the current round that are not durable and have not failed.
    pub(super) announcing: usize,
    /// An announcement has failed: the WAL has stopped.
    pub(super) has_failed: bool,
    pub(super) stop: bool,
    pub(super) mode: DirectWrites,
    pub(super) cost: Cost,
    pub(super) stats: DirectStats,
    /// The start of the write or flush in progress.
    pub(super) disk_since: Option<Instant>,
}

/// The entries that wait for direct writes. `S` is the handle of a segment.
pub(crate) struct DirectQueue<S> {
    wal: Wal,
    pub(super) queued: Mutex<Queued<S>>,
    pub(super) changed: Condvar,
    refused_full: AtomicU64,
}

impl<S> Queued<S> {
    /// The bytes of a segment from which it is written directly.
    fn least_bytes(&self) -> Option<u64> {
        match self.mode {
            DirectWrites::Never => None,
            DirectWrites::WhenCheaper => Some(self.cost.least_bytes()),
            DirectWrites::From(bytes) => Some(bytes),
        }
    }

    /// The waiting entries as `round.rs` sees them.
    pub(super) fn items(&self) -> impl Iterator<Item = Item> {
        self.waiting.iter().map(|Waiting { entry, batch, is_wanted, .. }| {
            let body = entry.body.len();
            let segment = batch.as_ref().map(|(_, batch)| batch.segment);
            Item {
                bytes: (in_file(entry.bytes() - body), in_file(body)),
                segment: segment.filter(|id| !self.removals.cover(*id)),
                is_wanted: *is_wanted,
            }
        })
    }
}

impl<S: Clone + Send + 'static> DirectQueue<S> {
    /// `last_removal` is the last group in which the start has replayed a removal.
    pub(crate) fn new(wal: Wal, last_removal: Lsn) -> Self {
        let queued = Queued {
            waiting: VecDeque::new(),
            bytes: 0,
            removals: Removals::recovered(last_removal),
            announced: Announced::default(),
            announcing: 0,
            has_failed: false,
            stop: false,
            mode: DirectWrites::Never,
            cost: Cost::default(),
            stats: DirectStats::default(),
            disk_since: None,
        };
        Self { wal, queued: Mutex::new(queued), changed: Condvar::new(), refused_full: 0.into() }
    }

    pub(crate) fn mode(&self) -> DirectWrites {
        self.queued.lock().mode
    }

    pub(crate) fn set_mode(&self, mode: DirectWrites) {
        self.queued.lock().mode = mode;
    }

    /// Limits `below`, the durable group, to what a checkpoint that begins now may release.
    pub(crate) fn begin_checkpoint(&self, below: Lsn) -> Lsn {
        let announced = &mut self.queued.lock().announced;
        announced.expire();
        announced.held().map_or(below, |held| below.min(held))
    }

    /// Reports that the WAL has released the groups below `below`.
    pub(crate) fn released(&self, below: Lsn) {
        self.queued.lock().removals.released(below);
    }

    /// Makes the thread pass on what waits, and end.
    pub(crate) fn stop(&self) {
        self.queued.lock().stop = true;
        self.changed.notify_all();
    }

    /// Drops the waiting entries, which hold their segments, as a crash would.
    pub(crate) fn forget_all(&self) {
        let waiting = std::mem::take(&mut self.queued.lock().waiting);
        drop(waiting);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queued.lock().waiting.is_empty()
    }

    pub(crate) fn stats(&self) -> DirectStats {
        let queued = self.queued.lock();
        DirectStats { from_bytes: queued.least_bytes(), ..queued.stats }
    }

    /// The waiting bytes, the refused appends, and the age of the write or flush in progress.
    pub(crate) fn backlog(&self) -> (u64, u64, Option<Duration>) {
        let queued = self.queued.lock();
        let age = queued.disk_since.map(|since| since.elapsed());
        (in_file(queued.bytes), self.refused_full.load(Ordering::Relaxed), age)
    }

    /// Appends an entry to the WAL, behind all earlier ones.
    pub(crate) fn log(&self, entry: Entry, done: Done) -> Result<(), AppendRefused> {
        self.enqueue(self.queued.lock(), entry, Completion::new(done), None)
    }

    /// As [`DirectQueue::log`] for a batch, which may be written directly.
    pub(crate) fn log_batch(
        &self,
        entry: Entry,
        done: Completion,
        batch: (&S, QueuedBatch),
    ) -> Result<(), AppendRefused> {
        self.enqueue(self.queued.lock(), entry, done, Some(batch))
    }

    /// As [`DirectQueue::log`] for an entry that truncates or deletes `what`.
    pub(crate) fn log_removal(
        self: &Arc<Self>,
        entry: Entry,
        done: Done,
        what: Removal,
    ) -> Result<(), AppendRefused> {
        let mut queued = self.queued.lock();
        let number = queued.removals.note(what);
        let queue = Arc::clone(self);
        let done = Completion::new(move |result| {
            if let Ok(lsn) = &result {
                queue.queued.lock().removals.durable(number, *lsn);
            }
            done(result);
        });
        if queued.waiting.is_empty() {
            // Under the lock, so that removals become durable in the order of their numbers.
            return self.wal.append_over(entry, done, 0);
        }
        self.enqueue(queued, entry, done, None)
    }

    fn enqueue(
        &self,
        mut queued: MutexGuard<'_, Queued<S>>,
        entry: Entry,
        done: Completion,
        batch: Option<(&S, QueuedBatch)>,
    ) -> Result<(), AppendRefused> {
        let least = if queued.stop { None } else { queued.least_bytes() };
        let is_wanted = batch.zip(least).is_some_and(|((_, batch), least)| {
            let is_small =
                queued.mode == DirectWrites::WhenCheaper && in_file(entry.body.len()) < least;
            batch.waiting_bytes >= least.max(if is_small { SMALL_TOGETHER_BYTES } else { 0 })
                && !queued.removals.cover(batch.segment)
        });
        let over_bytes = batch.map_or(0, |(_, batch)| batch.over_bytes);
        if queued.waiting.is_empty() && !is_wanted {
            drop(queued);
            return self.wal.append_over(entry, done, over_bytes);
        }
        self.wal.admit(&entry, queued.bytes, over_bytes).inspect_err(|refused| {
            let is_full = matches!(refused, AppendRefused::Full);
            self.refused_full.fetch_add(u64::from(is_full), Ordering::Relaxed);
        })?;
        queued.bytes += entry.bytes();
        let batch = batch.map(|(segment, batch)| (segment.clone(), batch));
        queued.waiting.push_back(Waiting { entry, done, batch, is_wanted });
        if queued.waiting.len() == 1 {
            self.changed.notify_all();
        }
        Ok(())
    }
}
