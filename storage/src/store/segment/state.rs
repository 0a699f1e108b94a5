//! The state of a segment: its extent, and its data in memory.
//!
//! ```text
//!  0           tail start      written        durable      position (= end)
//!  |  in the file   | in both      |  in the WAL  |  on its way to the WAL
//!  +----------------+--------------+--------------+---------------------> bytes of the log
//!                   |<----------- hot tail ------------------------->|
//! ```
//!
//! The positions and the rules that move them are here. Nothing here locks or does I/O.

use std::{collections::VecDeque, sync::atomic::AtomicI64};

use bytes::Bytes;
use walrus_types::{Offset, TimestampMs, hash::Hasher};

use super::{
    index::{Index, Spot},
    sizes::in_file,
    tail_memory::TailMemory,
};

/// A segment's extent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Known {
    /// The end, with the greatest timestamp of all batches.
    pub(crate) end: Spot,
    pub(crate) sealed: bool,
    /// The last bytes of the file are damaged, and `end` is where they begin.
    pub(crate) end_damaged: bool,
    pub(crate) digest: Option<u128>,
}

impl Known {
    /// The extent of a segment without batches.
    pub(crate) const fn empty(base: Offset) -> Self {
        let end = Spot { offset: base, position: 0, max_before: TimestampMs::NONE };
        Self { end, sealed: false, end_damaged: false, digest: None }
    }
}

/// A batch of the hot tail.
#[derive(Debug, Clone)]
pub(crate) struct TailBatch {
    pub(crate) spot: Spot,
    pub(crate) bytes: Bytes,
}

impl TailBatch {
    pub(crate) fn end_position(&self) -> u64 {
        self.spot.position + in_file(self.bytes.len())
    }
}

/// The digest of the log from its first byte to `position`.
#[derive(Debug)]
pub(crate) struct Digest {
    pub(crate) hasher: Hasher,
    pub(crate) position: u64,
}

/// The content of the index file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IndexFile {
    /// Not read since the handle was created.
    Unknown,
    /// The blocks up to this position are intact and fit the log.
    Whole(u64),
    /// Some of its entries belong to truncated batches: the file is written again from the start.
    Stale,
}

/// A segment's data in memory while it is in use.
///
/// Invariant: `tail start <= written <= durable <= known.end.position`, the tail is without gaps up
/// to the end ([`State::check`] asserts both), and the index covers everything from
/// `index.covers_from()` on.
pub(crate) struct Work {
    pub(crate) tail: VecDeque<TailBatch>,
    tail_memory: TailMemory,
    /// The log is durable in the WAL up to this position.
    pub(crate) durable: u64,
    /// The log is in the segment's file up to this position, perhaps only in the page cache.
    pub(crate) written: u64,
    /// Direct writes have put the log into the file up to this position. It may lie inside a batch,
    /// and after `durable`.
    pub(crate) direct: u64,
    /// The writer is writing up to this position. A cut in the meantime moves it back.
    pub(crate) writing: Option<u64>,
    /// The number of cuts that are not durable in the WAL yet.
    pub(crate) cuts_pending: u32,
    /// A cut that is durable in the WAL: the writer truncates the file here before it writes more.
    pub(crate) file_cut: Option<u64>,
    pub(crate) index: Index,
    pub(crate) index_file: IndexFile,
    pub(crate) digest: Option<Digest>,
    /// The newest state, until it is in the state file, and its number.
    pub(crate) state: Option<Bytes>,
    pub(crate) state_number: u64,
    /// The newest state that is durable in the WAL and not in the state file yet, with its number.
    pub(crate) state_durable: Option<(u64, Bytes)>,
    /// The seal is durable in the WAL.
    pub(crate) seal_durable: bool,
    /// The footer is in the index file.
    pub(crate) footer_written: bool,
    /// The segment is in the writer's list.
    pub(crate) dirty: bool,
    /// The segment was used since the last sweep.
    pub(crate) touched: bool,
    /// Where the last reads from the file ended: a consumer continues there.
    pub(crate) hints: [Option<Spot>; 2],
    /// The store was asked to keep the handle for the next read.
    pub(crate) is_kept: bool,
}

impl Work {
    /// For a log of `position` bytes that are all in its file.
    pub(crate) fn at_rest(position: u64, interval_bytes: u64) -> Self {
        Self {
            tail: VecDeque::new(),
            tail_memory: TailMemory::default(),
            durable: position,
            written: position,
            direct: 0,
            writing: None,
            cuts_pending: 0,
            file_cut: None,
            index: Index::new(position, interval_bytes),
            index_file: IndexFile::Unknown,
            digest: (position == 0).then(|| Digest { hasher: Hasher::default(), position: 0 }),
            state: None,
            state_number: 0,
            state_durable: None,
            seal_durable: false,
            footer_written: false,
            dirty: false,
            touched: true,
            hints: [None; 2],
            is_kept: false,
        }
    }

    /// The bytes of the hot tail, for a log that ends at `end`.
    pub(crate) fn tail_bytes(&self, end: u64) -> u64 {
        bytes_of(&self.tail, end)
    }

    /// The memory for a batch that is appended at `end`.
    pub(crate) fn keep(&mut self, batch: Bytes, end: u64) -> Bytes {
        self.tail_memory.keep(batch, || bytes_of(&self.tail, end))
    }

    /// Reports that a cut at `at` is durable in the WAL.
    pub(crate) fn cut_made_durable(&mut self, at: u64) {
        self.cuts_pending =
            self.cuts_pending.checked_sub(1).expect("each cut becomes durable once");
        self.file_cut = Some(self.file_cut.unwrap_or(at).min(at));
    }

    /// Removes everything from `at` on, all of which is in the file.
    ///
    /// A batch that is only in the WAL must not be removed: the WAL could be released behind it,
    /// and a power cut before the cut's own entry is durable would leave a gap in the segment.
    pub(crate) fn cut(&mut self, at: u64) {
        while self.tail.back().is_some_and(|batch| batch.spot.position >= at) {
            self.tail.pop_back();
        }
        self.cuts_pending += 1;
        self.durable = self.durable.min(at);
        self.written = self.written.min(at);
        self.direct = self.direct.min(at);
        self.writing = self.writing.map(|writing| writing.min(at));
        if self.index.last_stored_position().is_some_and(|stored| stored >= at) {
            self.index_file = IndexFile::Stale;
        }
        self.index.cut(at);
        if self.digest.as_ref().is_some_and(|digest| digest.position > at) {
            self.digest = None;
        }
        for hint in &mut self.hints {
            *hint = hint.filter(|spot| spot.position <= at);
        }
    }

    /// Drops written batches up to `to` from memory; returns their bytes.
    pub(crate) fn evict(&mut self, to: u64) -> u64 {
        let to = to.min(self.written);
        let mut bytes = 0;
        while let Some(first) = self.tail.front()
            && first.end_position() <= to
        {
            bytes += in_file(first.bytes.len());
            self.tail.pop_front();
        }
        if bytes > 0 {
            self.tail_memory.end_block();
        }
        if self.tail.is_empty() {
            self.tail.shrink_to_fit();
        }
        bytes
    }

    /// Whether nothing of the segment waits to be written or flushed.
    pub(crate) fn is_at_rest(&self, end: u64) -> bool {
        self.written == end
            && self.writing.is_none()
            && self.cuts_pending == 0
            && self.file_cut.is_none()
            && self.state.is_none()
            && !self.dirty
    }

    /// The boundary at which a read of `offset` from the file may begin.
    pub(crate) fn start_for(&self, offset: Offset) -> Option<Spot> {
        let hint = self.hints.iter().flatten().find(|spot| spot.offset == offset);
        hint.copied().or_else(|| self.index.before_offset(offset))
    }

    /// Stores where a read ended, in the place of the hint that it started from.
    pub(crate) fn remember(&mut self, started: Offset, ended: Spot) {
        let own = |hint: &&mut Option<Spot>| hint.is_none_or(|spot| spot.offset == started);
        let place = self.hints.iter_mut().find(|hint| own(hint));
        if let Some(place) = place {
            *place = Some(ended);
        } else {
            self.hints.rotate_left(1);
            self.hints[1] = Some(ended);
        }
    }
}

fn bytes_of(tail: &VecDeque<TailBatch>, end: u64) -> u64 {
    tail.front().map_or(0, |first| end - first.spot.position)
}

impl std::fmt::Debug for Work {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Work")
            .field("tail", &self.tail.len())
            .field("written", &self.written)
            .field("durable", &self.durable)
            .finish_non_exhaustive()
    }
}

/// What an append and the background writer exchange without a lock.
#[derive(Debug)]
pub(super) struct Committed {
    pub(super) offset: AtomicI64,
    /// The end that the writer has recorded last. A high watermark below it changes the record.
    pub(super) recorded_end: AtomicI64,
}

impl Committed {
    pub(super) const fn new(base: Offset) -> Self {
        Self { offset: AtomicI64::new(base.0), recorded_end: AtomicI64::new(base.0) }
    }
}

/// Everything under a segment's lock.
#[derive(Debug, Default)]
pub(crate) struct State {
    /// `None` until the segment was loaded from disk.
    pub(crate) known: Option<Known>,
    pub(crate) work: Option<Box<Work>>,
    /// The running digest of an open segment while it has no `work`.
    pub(crate) resting_digest: Option<Box<Digest>>,
    /// The segment was pruned.
    pub(crate) pruned: bool,
    /// The writer's list has a handle of this segment.
    pub(crate) listed: bool,
    /// A direct write has flushed the name of the log file.
    pub(crate) name_is_durable: bool,
    /// The number of cuts since the handle was created.
    pub(crate) cuts: u32,
}

impl State {
    /// Asserts the invariant of [`Work`]. Returns true, so that `debug_assert!` can call it.
    pub(crate) fn check(&self) -> bool {
        let (Some(known), Some(work)) = (&self.known, &self.work) else { return true };
        let Work { tail, durable, written, writing, .. } = &**work;
        let end = known.end.position;
        let written = *written;
        let durable = *durable;
        let start = tail.front().map_or(written, |first| first.spot.position);
        assert!(
            start <= written && written <= durable && durable <= end,
            "the hot tail starts at {start}, {written} is written, {durable} durable, the end {end}"
        );
        let tail_end = tail.back().map_or(written, TailBatch::end_position);
        assert_eq!(tail_end, end, "the hot tail reaches to the segment's end");
        let in_progress = writing.unwrap_or(written);
        assert!(
            (written..=durable).contains(&in_progress),
            "the writer writes up to {in_progress}, {written} is written, {durable} durable"
        );
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A segment of 30 bytes in three batches.
    fn state() -> State {
        let spot = |position: u64| Spot {
            offset: Offset(i64::try_from(position).unwrap()),
            position,
            max_before: TimestampMs::NONE,
        };
        let mut work = Work::at_rest(0, 1 << 10);
        let batch = |position| TailBatch { spot: spot(position), bytes: vec![0u8; 10].into() };
        work.tail = [0, 10, 20].map(batch).into();
        let known = Known { end: spot(30), ..Known::empty(Offset(0)) };
        State { known: Some(known), work: Some(Box::new(work)), ..State::default() }
    }

    #[test]
    fn the_check_refuses_positions_that_are_out_of_order() {
        // Written, durable, whether that is possible.
        for (written, durable, is_possible) in [
            (0, 0, true),
            (0, 30, true),
            (10, 20, true),
            (30, 30, true),
            (20, 10, false),
            (10, 40, false),
        ] {
            let mut state = state();
            let work = state.work.as_mut().unwrap();
            work.written = written;
            work.durable = durable;
            let checked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| state.check()));
            assert_eq!(checked.is_ok(), is_possible, "{written} written, {durable} durable");
        }
    }

    #[test]
    fn evicting_and_cutting_keep_the_order() {
        let mut state = state();
        let work = state.work.as_mut().unwrap();
        work.written = 20;
        work.durable = 30;
        assert_eq!(work.evict(u64::MAX), 20);
        assert!(state.check());
        let work = state.work.as_mut().unwrap();
        work.written = 30;
        work.cut(20);
        state.known.as_mut().unwrap().end.position = 20;
        assert!(state.check());
    }
}
