//! The last batches of one producer, and Kafka's rules for its next one.

use std::collections::VecDeque;

use walrus_types::{
    Offset, ProducerEpoch, Sequence, TimestampMs, limits::PRODUCER_BATCHES_REMEMBERED,
};

use super::{SequenceCheck, SequenceError};

/// Sequence numbers wrap at this value.
const SEQUENCES: i64 = 1 << 31;

/// With more dropped records than this, an old sequence number could not be distinguished from a
/// new one.
pub(super) const FORGOTTEN_MAX: u32 = 1 << 30;

/// A batch of an idempotent producer in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Remembered {
    pub base: Offset,
    /// The offset after its last record.
    pub end: Offset,
    /// Its max timestamp, which is the append time with `LogAppendTime`.
    pub timestamp: TimestampMs,
    /// The sequence number of its first record.
    pub sequence: Sequence,
    pub epoch: ProducerEpoch,
}

impl Remembered {
    /// Number of its offsets, and of its sequence numbers.
    pub(super) const fn records(&self) -> i64 {
        self.end.0 - self.base.0
    }

    /// The sequence number of its last record.
    #[must_use]
    pub fn last_sequence(&self) -> Sequence {
        let last = (i64::from(self.sequence.0) + self.records() - 1) % SEQUENCES;
        Sequence(i32::try_from(last).expect("a remainder of 2^31 that is not negative fits"))
    }

    pub(super) fn next_sequence(&self) -> Sequence {
        let next = (i64::from(self.sequence.0) + self.records()) % SEQUENCES;
        Sequence(i32::try_from(next).expect("a remainder of 2^31 that is not negative fits"))
    }

    /// Whether the producer may write `next` after `self`.
    fn is_followed_by(&self, next: &Self) -> bool {
        if next.epoch == self.epoch {
            next.sequence == self.next_sequence()
        } else {
            next.epoch > self.epoch && next.sequence == Sequence(0)
        }
    }
}

/// The last batches of one producer, oldest first.
///
/// Invariants: never empty; each batch follows the previous one in sequence numbers and offsets. A
/// batch is dropped only when five newer ones are committed, or one of a newer producer epoch: a
/// truncation may make an older batch the last one again (M10). So the window has more than five
/// batches while the high watermark is behind.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Window {
    batches: VecDeque<Remembered>,
    /// Number of dropped records directly before the first batch, in its epoch. All are committed.
    forgotten: u32,
    /// The table's time when the producer last wrote.
    seen: TimestampMs,
}

impl Window {
    pub(super) fn new(batch: Remembered, seen: TimestampMs) -> Self {
        Self { batches: VecDeque::from([batch]), forgotten: 0, seen }
    }

    /// `None` if the parts break an invariant.
    pub(super) fn from_parts(
        batches: VecDeque<Remembered>,
        forgotten: u32,
        seen: TimestampMs,
    ) -> Option<Self> {
        let window = Self { batches, forgotten, seen };
        window.is_sound().then_some(window)
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &Remembered> {
        self.batches.iter()
    }

    pub(super) const fn forgotten(&self) -> u32 {
        self.forgotten
    }

    pub(super) const fn seen(&self) -> TimestampMs {
        self.seen
    }

    pub(super) fn end(&self) -> Offset {
        self.last().end
    }

    fn first(&self) -> &Remembered {
        self.batches.front().expect("a window is never empty")
    }

    pub(super) fn last(&self) -> &Remembered {
        self.batches.back().expect("a window is never empty")
    }

    /// Checks a batch of `records` records.
    pub(super) fn check(
        &self,
        epoch: ProducerEpoch,
        given: Sequence,
        records: i64,
    ) -> Result<SequenceCheck, SequenceError> {
        let last = self.last();
        if epoch < last.epoch {
            return Err(SequenceError::InvalidEpoch { given: epoch, current: last.epoch });
        }
        if epoch > last.epoch {
            let expected = Sequence(0);
            return if given == expected {
                Ok(SequenceCheck::Fresh)
            } else {
                Err(SequenceError::OutOfOrder { expected, given })
            };
        }
        let same = |old: &&Remembered| {
            old.epoch == epoch && old.sequence == given && old.records() == records
        };
        let expected = last.next_sequence();
        if let Some(original) = self.batches.iter().rev().find(same) {
            walrus_types::rare::Branch::DuplicateBatch.reached();
            Ok(SequenceCheck::Duplicate(*original))
        } else if given == expected {
            Ok(SequenceCheck::Fresh)
        } else if self.has_forgotten(epoch, given, records) {
            walrus_types::rare::Branch::DuplicateForgotten.reached();
            Err(SequenceError::DuplicateOld { given })
        } else {
            Err(SequenceError::OutOfOrder { expected, given })
        }
    }

    /// Whether all these records were stored before the window's first batch.
    fn has_forgotten(&self, epoch: ProducerEpoch, given: Sequence, records: i64) -> bool {
        let first = self.first();
        let before = (i64::from(first.sequence.0) - i64::from(given.0)).rem_euclid(SEQUENCES);
        epoch == first.epoch && (records..=i64::from(self.forgotten)).contains(&before)
    }

    /// Adds a batch of the log. If it does not follow the last one, it was accepted by a leader
    /// that did not know the producer any more; then the window starts with this batch.
    pub(super) fn push(&mut self, batch: Remembered, high_watermark: Offset, seen: TimestampMs) {
        if !self.last().is_followed_by(&batch) {
            *self = Self::new(batch, seen);
            return;
        }
        self.batches.push_back(batch);
        self.seen = seen;
        self.trim(high_watermark);
    }

    /// Drops the batches that no retry and no truncation can need any more.
    pub(super) fn trim(&mut self, high_watermark: Offset) {
        while self.may_forget_first(high_watermark) {
            let gone = self.batches.pop_front().expect("a window is never empty");
            let same_epoch = self.first().epoch == gone.epoch;
            let records = u32::try_from(gone.records()).unwrap_or(FORGOTTEN_MAX);
            let sum = if same_epoch { self.forgotten.saturating_add(records) } else { 0 };
            self.forgotten = sum.min(FORGOTTEN_MAX);
        }
        debug_assert!(self.is_sound(), "{self:?}");
    }

    fn may_forget_first(&self, high_watermark: Offset) -> bool {
        let epoch = self.first().epoch;
        let mut committed = self.batches.iter().take_while(|batch| batch.end <= high_watermark);
        committed.clone().nth(PRODUCER_BATCHES_REMEMBERED).is_some()
            || committed.any(|batch| batch.epoch > epoch)
    }

    /// Removes the batches past `end`. Returns false if none is left.
    pub(super) fn undo_from(&mut self, end: Offset) -> bool {
        while let Some(last) = self.batches.back().filter(|last| last.end > end) {
            assert!(
                last.base >= end,
                "cut at {end}, inside the batch [{}, {})",
                last.base,
                last.end
            );
            walrus_types::rare::Branch::SequenceUndone.reached();
            self.batches.pop_back();
        }
        !self.batches.is_empty()
    }

    fn is_sound(&self) -> bool {
        let Self { batches, forgotten, seen: _ } = self;
        let follow =
            |(old, new): (&Remembered, &Remembered)| old.end <= new.base && old.is_followed_by(new);
        let whole = |batch: &Remembered| {
            let Remembered { base, end, timestamp: _, sequence, epoch } = batch;
            base.0 >= 0 && end > base && sequence.0 >= 0 && epoch.0 >= 0
        };
        !batches.is_empty()
            && batches.iter().all(whole)
            && batches.iter().zip(batches.iter().skip(1)).all(follow)
            && *forgotten <= FORGOTTEN_MAX
    }
}
