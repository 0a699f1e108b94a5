//! Size and max timestamp of an open segment, up to its high watermark and up to its log end.
//!
//! A proposal to seal contains both for the records below the proposed end. That end is the high
//! watermark if the quorum was lost, so uncommitted batches are listed one by one. Only `leader.rs`
//! uses the tally; `replica.rs` uses its sums.

use std::collections::VecDeque;

use walrus_types::{Offset, TimestampMs, batch::BatchHeader};

/// Size and max timestamp of consecutive batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sum {
    pub(crate) bytes: u64,
    pub(crate) max_timestamp: TimestampMs,
}

impl Sum {
    const ZERO: Self = Self { bytes: 0, max_timestamp: TimestampMs::NONE };

    pub(crate) fn of(batch: &BatchHeader) -> Self {
        let bytes = u64::try_from(batch.batch_bytes).expect("usize has at most 64 bits");
        Self { bytes, max_timestamp: batch.max_timestamp }
    }

    pub(crate) fn and(self, other: Self) -> Self {
        Self {
            bytes: self.bytes + other.bytes,
            max_timestamp: self.max_timestamp.max(other.max_timestamp),
        }
    }
}

/// One uncommitted batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Mark {
    end: Offset,
    own: Sum,
    /// The sum of the segment up to and including this batch, so that the last batch can be
    /// retracted.
    up_to: Sum,
}

/// Invariants: the ends of the marks ascend and are past the high watermark; the last one is the
/// log end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Tally {
    high_watermark: Offset,
    committed: Sum,
    marks: VecDeque<Mark>,
}

impl Tally {
    pub(crate) const fn new(base: Offset) -> Self {
        Self { high_watermark: base, committed: Sum::ZERO, marks: VecDeque::new() }
    }

    /// Number of uncommitted batches.
    pub(crate) fn uncommitted(&self) -> usize {
        self.marks.len()
    }

    /// The sum below the high watermark.
    pub(crate) const fn committed(&self) -> Sum {
        self.committed
    }

    /// The sum below the log end.
    pub(crate) fn all(&self) -> Sum {
        self.marks.back().map_or(self.committed, |mark| mark.up_to)
    }

    pub(crate) fn log_end(&self) -> Offset {
        self.marks.back().map_or(self.high_watermark, |mark| mark.end)
    }

    /// Whether `end` is the high watermark or the end of an uncommitted batch.
    pub(crate) fn is_boundary(&self, end: Offset) -> bool {
        end == self.high_watermark || self.marks.binary_search_by_key(&end, |mark| mark.end).is_ok()
    }

    pub(crate) fn append(&mut self, end: Offset, batch: &BatchHeader) {
        self.push(end, Sum::of(batch));
    }

    fn push(&mut self, end: Offset, own: Sum) {
        assert!(end > self.log_end(), "a batch ends at {end}, the log at {}", self.log_end());
        let up_to = self.all().and(own);
        self.marks.push_back(Mark { end, own, up_to });
    }

    /// Removes the last batch. Returns the new log end.
    pub(crate) fn retract(&mut self) -> Offset {
        self.marks.pop_back().expect("only a batch that was just appended is retracted");
        self.log_end()
    }

    pub(crate) fn commit(&mut self, high_watermark: Offset) {
        assert!(
            self.is_boundary(high_watermark),
            "high watermark {high_watermark} is inside a batch"
        );
        while let Some(mark) = self.marks.pop_front_if(|mark| mark.end <= high_watermark) {
            self.committed = mark.up_to;
        }
        self.high_watermark = high_watermark;
    }

    /// The tally of the successor, which starts with the uncommitted batches.
    pub(crate) fn carry_over(self) -> Self {
        let mut next = Self::new(self.high_watermark);
        for mark in self.marks {
            next.push(mark.end, mark.own);
        }
        next
    }
}
