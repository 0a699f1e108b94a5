//! What a queue remembers of the dead letters whose records it has delivered again.
//!
//! The letters of a queue get rising timestamps, and an operator resends all letters from some time
//! on. So a few ranges describe any number of letters. They are saved in the same write as the
//! records that start again, which is why no interruption can separate the two.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{Offset, TimestampMs};

/// The greatest number of ranges. Beyond it the oldest is forgotten.
const RANGES_MAX: usize = 64;
/// How far the timestamp of a letter may be ahead of the leader's clock.
const AHEAD_MS_MAX: i64 = 3_600_000;

/// Identifies a dead letter among those of its queue, also in a mirror of its topic. Letters are
/// ordered by their timestamps.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema,
)]
pub struct LetterId {
    /// The timestamp of the letter.
    pub at_ms: TimestampMs,
    /// The offset of the record that has failed.
    pub offset: Offset,
}

/// The dead letters from `start` up to, but not including, `end`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub(crate) struct LetterRange {
    pub start: LetterId,
    pub end: LetterId,
}

/// The dead letters of a queue whose records were sent again.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Resent {
    /// Nothing is known about earlier letters.
    known_from: LetterId,
    /// They ascend, and do not touch each other. There are 64 at most.
    ranges: Vec<LetterRange>,
}

/// Whether the record of a letter was sent again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Recall {
    Sent,
    NotSent,
    Unknown,
}

impl LetterId {
    /// The least id that is greater.
    pub(crate) const fn next(self) -> Self {
        Self { at_ms: self.at_ms, offset: Offset(self.offset.0.saturating_add(1)) }
    }
}

impl Resent {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn recall(&self, letter: LetterId) -> Recall {
        if self.ranges.iter().any(|range| (range.start..range.end).contains(&letter)) {
            Recall::Sent
        } else if letter < self.known_from {
            Recall::Unknown
        } else {
            Recall::NotSent
        }
    }

    /// The timestamp of the newest letter that is remembered.
    pub(crate) fn newest(&self) -> TimestampMs {
        self.ranges.last().map_or(self.known_from, |range| range.end).at_ms
    }

    pub(crate) fn add(&mut self, mut added: LetterRange) {
        added.start = added.start.max(self.known_from);
        if added.start >= added.end {
            return;
        }
        let first = self.ranges.partition_point(|range| range.end < added.start);
        let end = self.ranges.partition_point(|range| range.start <= added.end);
        for touched in self.ranges.drain(first..end) {
            added.start = added.start.min(touched.start);
            added.end = added.end.max(touched.end);
        }
        self.ranges.insert(first, added);
        if self.ranges.len() > RANGES_MAX {
            self.known_from = self.ranges.remove(0).end;
        }
    }

    /// A copy that meets the invariants, whatever a disk or another node has supplied.
    pub(crate) fn repaired(&self) -> Self {
        let mut repaired = Self { known_from: self.known_from, ranges: Vec::new() };
        for range in &self.ranges {
            repaired.add(*range);
        }
        repaired
    }
}

/// The greatest timestamp that a queue gives to a letter, or remembers. Without a limit, one letter
/// from a wrong clock would move all later ones into the future.
pub(crate) const fn timestamp_max(now: TimestampMs) -> TimestampMs {
    TimestampMs(now.0.saturating_add(AHEAD_MS_MAX))
}
