//! Appends one batch to the end of a segment: to the WAL and to the hot tail.

use std::{
    future::poll_fn,
    sync::{Arc, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};

use bytes::Bytes;
use walrus_types::{
    Offset,
    batch::{BatchError, BatchHeader},
};

use super::{
    AppendError, Segment,
    index::Spot,
    sizes::in_file,
    state::{State, TailBatch},
};
use crate::{
    store::{direct::QueuedBatch, entry, reserve::Use, shared::Shared},
    wal::{AppendRefused, Completion, Done, Lsn, WalFailed},
};

/// How far admitted batches may exceed the limits of the hot tail and of the WAL's queue.
const ADMITTED_BYTES_MAX: usize = 1 << 30;

/// Whether a batch may exceed the limits of the hot tail and of the WAL's queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// It is rejected at the limits, as by [`Segment::append`].
    WithinLimits,
    /// Its caller has waited for room, as for [`Segment::append_admitted`].
    Admitted,
}

/// A batch that a segment has accepted.
#[derive(Debug)]
#[non_exhaustive]
pub struct Stored {
    /// The segment's new end.
    pub end: Offset,
    /// The batch as the hot tail has it. A small batch was copied, so this does not keep the
    /// caller's buffer in memory.
    pub batch: Bytes,
}

impl Segment {
    /// Appends one batch, whose base offset and epoch are set, and returns the segment's new end.
    ///
    /// `done` is called when the batch is durable. Calls come in the order of appends on the WAL's
    /// thread, so `done` must be short and must not wait. The first append after a restart may read
    /// the disk; [`Segment::load`] does that in advance. The CRC in the batch is not checked here:
    /// the broker checks it when it receives the batch, and the segment when it reads the batch
    /// from disk.
    ///
    /// # Errors
    /// [`AppendError`]; nothing was appended and `done` is not called.
    pub fn append(self: &Arc<Self>, batch: Bytes, done: Done) -> Result<Offset, AppendError> {
        self.append_with(batch, Admission::WithinLimits, done).map(|stored| stored.end)
    }

    /// As [`Segment::append`], for a caller that has waited for
    /// [`Store::room`](crate::store::Store::room) or limits its batches otherwise. Others may have
    /// taken the room since. The batch is in memory already and would lose its place in the order,
    /// so it may exceed the limits, by 1 GiB at most.
    ///
    /// # Errors
    /// As [`Segment::append`].
    pub fn append_admitted(
        self: &Arc<Self>,
        batch: Bytes,
        done: Done,
    ) -> Result<Offset, AppendError> {
        self.append_with(batch, Admission::Admitted, done).map(|stored| stored.end)
    }

    /// As [`Segment::append`], for callers with many small batches: a small `done` is not allocated.
    ///
    /// # Errors
    /// As [`Segment::append`].
    pub fn append_with(
        self: &Arc<Self>,
        batch: Bytes,
        admission: Admission,
        done: impl FnOnce(Result<Lsn, WalFailed>) + Send + 'static,
    ) -> Result<Stored, AppendError> {
        let over_bytes = match admission {
            Admission::WithinLimits => 0,
            Admission::Admitted => ADMITTED_BYTES_MAX,
        };
        let header = self.check_batch(&batch)?;
        self.shared.check()?;
        self.known()?;
        let bytes = in_file(batch.len());
        if !self.shared.budget.may_hold(bytes, in_file(over_bytes)) {
            return Err(AppendError::Busy);
        }
        if !self.take_room(bytes, &header) {
            return Err(AppendError::Full);
        }
        let mut state = self.state.lock();
        let appended = self.append_locked(&mut state, &header, batch, over_bytes, done);
        drop(state);
        if appended.is_err() {
            self.shared.reserve.give_back(bytes);
        }
        appended
    }

    /// Declares this segment the result of a running compaction: while this handle lives, appends
    /// may use a part of the disk's reserve.
    pub fn mark_as_compaction(&self) {
        self.is_compaction.store(true, Relaxed);
        self.mark_as_copy();
    }

    /// Declares appends through this handle background work, for which no producer waits.
    pub fn mark_as_copy(&self) {
        self.is_copy.store(true, Relaxed);
    }

    /// Counts `bytes` of background work on this segment's disk, and returns how long the work
    /// should pause for producers.
    #[must_use]
    pub fn pause_after(&self, bytes: usize) -> Duration {
        self.shared.background.spend(in_file(bytes))
    }

    /// [`Store::room`](crate::store::Store::room) of this segment's store.
    pub async fn room(&self) {
        poll_fn(|context| self.shared.poll_room(context)).await;
    }

    /// Takes `bytes` of the free disk space. What frees space or unblocks readers may use a part of
    /// the reserve.
    fn take_room(&self, bytes: u64, header: &BatchHeader) -> bool {
        let Shared { reserve, internal, .. } = &*self.shared;
        reserve.take(bytes, Use::Records)
            || (self.is_compaction.load(Relaxed) && reserve.take(bytes, Use::Compaction))
            || ((header.is_control() || internal.read().contains(&self.id.partition.topic))
                && reserve.take(bytes, Use::Internal))
    }

    fn check_batch(&self, batch: &[u8]) -> Result<BatchHeader, AppendError> {
        let not_one = |source| AppendError::NotABatch { segment: self.id, source };
        let header = BatchHeader::parse(batch).map_err(not_one)?;
        if header.batch_bytes != batch.len() {
            let needed = header.batch_bytes;
            let given = batch.len();
            return Err(not_one(BatchError::Truncated { needed, given }));
        }
        if header.last_offset_delta < 0 {
            let records = header.record_count;
            let last_delta = header.last_offset_delta;
            return Err(not_one(BatchError::Count { records, last_delta }));
        }
        if header.epoch != self.id.epoch {
            return Err(AppendError::OtherEpoch { segment: self.id, given: header.epoch });
        }
        Ok(header)
    }

    /// The segment's lock gives the WAL and the hot tail the same order of appends.
    fn append_locked(
        self: &Arc<Self>,
        state: &mut parking_lot::MutexGuard<'_, State>,
        header: &BatchHeader,
        batch: Bytes,
        over_bytes: usize,
        done: impl FnOnce(Result<Lsn, WalFailed>) + Send + 'static,
    ) -> Result<Stored, AppendError> {
        let segment = self.id;
        if state.pruned {
            return Err(AppendError::Pruned(segment));
        }
        let known = state.known.expect("it was loaded, and what is known is never unknown again");
        let spot = known.end;
        if known.sealed {
            return Err(AppendError::Sealed { segment, end: spot.offset });
        }
        if known.end_damaged {
            return Err(AppendError::Unreadable(self.damaged_end(&known)));
        }
        if header.base_offset != spot.offset {
            let expected = spot.offset;
            let given = header.base_offset;
            return Err(AppendError::NotNext { segment, expected, given });
        }
        let bytes = in_file(batch.len());
        let end = Spot {
            offset: header.end(),
            position: spot.position + bytes,
            max_before: spot.max_before.max(header.max_timestamp),
        };
        debug_assert!(end.offset > spot.offset, "a batch has at least one offset");
        let work = self.work(state);
        let batch = work.keep(batch, spot.position);
        let entry = entry::append(segment, spot, end.offset, batch.clone());
        let waiting_bytes = end.position - work.durable;
        let queued = QueuedBatch { segment, spot, end, waiting_bytes, over_bytes };
        let done = self.on_durable(end.position, bytes, done);
        // Before the WAL's thread can subtract it.
        self.shared.budget.queued(bytes);
        let appended = self.shared.direct.log_batch(entry, done, (self, queued));
        appended.inspect_err(|_| self.shared.budget.dequeued(bytes)).map_err(|refused| {
            match refused {
                AppendRefused::Full => AppendError::Busy,
                AppendRefused::Failed(failed) => AppendError::Failed(failed.into()),
                AppendRefused::TooLarge { bytes, bytes_max } => {
                    AppendError::TooLarge { segment, bytes, bytes_max }
                }
            }
        })?;
        if spot.position == 0 {
            self.shared.present.add([segment]);
        }
        work.tail.push_back(TailBatch { spot, bytes: batch.clone() });
        work.index.note(spot);
        work.touched = true;
        if let Some(known) = &mut state.known {
            known.end = end;
        }
        self.shared.budget.add(bytes);
        debug_assert!(state.check());
        Ok(Stored { end: end.offset, batch })
    }

    fn on_durable(
        self: &Arc<Self>,
        position: u64,
        bytes: u64,
        done: impl FnOnce(Result<Lsn, WalFailed>) + Send + 'static,
    ) -> Completion {
        let segment = Arc::clone(self);
        let since = (!self.is_copy.load(Relaxed)).then(Instant::now);
        Completion::new(move |result| {
            segment.shared.budget.dequeued(bytes);
            if let Some(since) = since {
                segment.shared.background.appended(bytes, since);
            }
            if let Ok(lsn) = &result {
                segment.shared.progress.durable_up_to(*lsn);
                segment.made_durable(position);
            }
            done(result);
        })
    }

    fn made_durable(self: &Arc<Self>, position: u64) {
        let mut state = self.state.lock();
        if state.pruned {
            return;
        }
        let work = self.work(&mut state);
        // Only durable batches can be truncated, so this never moves back.
        let bytes = position - work.durable;
        work.durable = position;
        // Added before the writer can see the batch, because the writer subtracts it again.
        self.shared.progress.add_durable(bytes);
        let is_listed = work.dirty;
        debug_assert!(state.check());
        if !is_listed {
            self.mark_dirty(state);
        }
    }
}
