//! What outlives a leader. These types are the format of a record of `__consumer_offsets`, so their
//! fields keep their order and their types.

mod format;

use std::ops::Range;

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, TimestampMs, planted};

use crate::{resent::Resent, rules::UNFINISHED_MAX};

/// A whole queue, with its acquisitions undone. Because it is whole, only the last write counts,
/// and a repeated write does no harm. `saved/format.rs` encodes it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Saved {
    /// The epoch of the segment that was open at the time. It shows whether the log was cut since,
    /// so that offsets of the queue belong to other records.
    pub epoch: Epoch,
    /// When it was saved.
    pub at: TimestampMs,
    /// All records from this offset on are unfinished.
    pub(crate) end: Offset,
    /// The unfinished records below `end`.
    pub(crate) runs: Vec<SavedRun>,
    pub totals: Totals,
    /// Empty before feature level 4.
    pub resent: Resent,
}

/// Consecutive unfinished records that are alike.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedRun {
    pub offsets: Range<Offset>,
    /// The number of deliveries that have ended.
    pub count: u8,
    /// How long after [`Saved::at`] the records may be delivered.
    pub due_in_ms: u64,
    /// Set if the records wait for their dead letters.
    pub archiving: Option<Cause>,
}

/// Why a record is archived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// A member has rejected it.
    Rejected,
    /// Its last attempt has failed.
    Exhausted,
}

/// Numbers of records since the queue began or was reset.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    pub accepted: u64,
    /// Records that a member has released, or held when its session ended.
    pub released: u64,
    /// Records whose lock has run out.
    pub expired: u64,
    pub rejected: u64,
    /// Records whose last attempt has failed.
    pub exhausted: u64,
    /// Records whose dead letter is committed.
    pub letters: u64,
    /// Unfinished offsets that the log start offset has passed.
    pub lost: u64,
}

impl Saved {
    /// A new queue, whose first record has the offset `start`.
    pub fn starting(start: Offset, epoch: Epoch, at: TimestampMs) -> Self {
        Self { end: start, epoch, at, ..Self::default() }
    }

    /// The oldest unfinished offset.
    pub fn start(&self) -> Offset {
        self.runs.first().map_or(self.end, |run| run.offsets.start)
    }

    /// Where the start would be if records were finished in their order.
    pub fn finished(&self) -> Offset {
        let unfinished = self.lag(Offset::ZERO..self.end);
        Offset(self.end.0.saturating_sub_unsigned(unfinished))
    }

    /// The number of unfinished offsets in `log`.
    pub fn lag(&self, log: Range<Offset>) -> u64 {
        let in_log =
            |offsets: &Range<Offset>| offsets.end.min(log.end).since(offsets.start.max(log.start));
        let mut lag = in_log(&(self.end..log.end));
        for run in &self.runs {
            lag = lag.saturating_add(in_log(&run.offsets));
        }
        lag
    }

    /// Whether records wait for their dead letters.
    pub fn owes_letters(&self) -> bool {
        self.runs.iter().any(|run| run.archiving.is_some())
    }

    /// The number of records that the queue has given up without a dead letter.
    pub fn dropped(&self) -> u64 {
        let Totals { rejected, exhausted, letters, .. } = self.totals;
        let mut dropped = rejected.saturating_add(exhausted).saturating_sub(letters);
        for run in self.runs.iter().filter(|run| run.archiving.is_some()) {
            dropped = dropped.saturating_sub(run.offsets.end.since(run.offsets.start));
        }
        dropped
    }

    /// The number of its runs, on which the size of its record depends.
    pub const fn ranges(&self) -> usize {
        self.runs.len()
    }

    /// Forgets the offsets from `from` on, because other records get them.
    pub fn cut(&mut self, from: Offset) {
        self.end = self.end.min(from);
        self.runs.retain_mut(|run| {
            run.offsets.end = run.offsets.end.min(from);
            !run.offsets.is_empty()
        });
    }

    /// A copy that meets the invariants of a queue. The bytes come from a disk or from another node,
    /// so they can be anything. What a queue has saved stays as it is. Of a damaged one no unfinished
    /// record is skipped, but finished ones may be delivered again.
    pub(crate) fn repaired(&self) -> Self {
        let mut sorted = self.runs.clone();
        sorted.sort_by_key(|run| run.offsets.start);
        let mut end = self.end.max(Offset::ZERO);
        let mut room = u64::from(UNFINISHED_MAX);
        let mut runs: Vec<SavedRun> = Vec::new();
        for run in sorted {
            let previous_end = runs.last().map_or(Offset::ZERO, |previous| previous.offsets.end);
            let start = run.offsets.start.max(previous_end);
            let room_end = Offset(start.0.saturating_add_unsigned(room));
            if run.offsets.end > room_end {
                // The records that have no room count as never delivered.
                end = end.min(room_end);
            }
            let offsets = start..run.offsets.end.min(end);
            if !offsets.is_empty() {
                room -= offsets.end.since(offsets.start);
                runs.push(SavedRun { offsets, ..run });
            }
        }
        Self {
            epoch: self.epoch,
            at: self.at,
            end,
            runs,
            totals: self.totals.repaired(),
            resent: self.resent.repaired(),
        }
    }
}

impl Totals {
    /// A copy to which all offsets of a log can still be added without an overflow.
    fn repaired(self) -> Self {
        let bounded = |total: u64| total.min(u64::MAX / 2);
        Self {
            accepted: bounded(self.accepted),
            released: bounded(self.released),
            expired: bounded(self.expired),
            rejected: bounded(self.rejected),
            exhausted: bounded(self.exhausted),
            letters: bounded(self.letters),
            lost: bounded(self.lost),
        }
    }
}

impl SavedRun {
    /// Whether the two differ only in their offsets.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.count == other.count
            && self.due_in_ms == other.due_in_ms
            && self.archiving == other.archiving
    }
}

/// A queue at its coordinator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stored {
    pub saved: Saved,
    /// The newest claim, whose leader alone may write: its number, and the epoch of the leader's
    /// open segment when it was made.
    claim: Option<(u64, Epoch)>,
    /// The serial of the last write under that claim.
    serial: u64,
}

/// A newer claim or a newer write has come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Fenced;

impl Stored {
    /// A queue that no leader may write before it has claimed it.
    pub const fn unclaimed(saved: Saved) -> Self {
        Self { saved, claim: None, serial: 0 }
    }

    /// `None` until a leader has used the queue since its reset.
    pub fn claim_number(&self) -> Option<u64> {
        self.claim.map(|(number, _)| number)
    }

    /// Ends all earlier claims. The coordinator draws the `number`, so a request that arrives late
    /// revives no claim.
    ///
    /// # Errors
    /// A leader with a newer epoch has claimed the queue.
    pub fn claim(&mut self, number: u64, epoch: Epoch) -> Result<(), Fenced> {
        if self.claim.is_some_and(|(_, newest_epoch)| epoch < newest_epoch) {
            return Err(Fenced);
        }
        self.claim = Some((number, epoch));
        self.serial = 0;
        Ok(())
    }

    /// Replaces the queue by that of the leader with the number `claim`.
    ///
    /// # Errors
    /// The claim has ended, or a later write has overtaken this one.
    pub fn write(&mut self, claim: u64, serial: u64, saved: Saved) -> Result<(), Fenced> {
        if self.claim_number() != Some(claim) && !planted::is("old-claim-writes") {
            return Err(Fenced);
        }
        if serial < self.serial {
            return Err(Fenced);
        }
        self.saved = saved;
        self.serial = serial;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::UptimeMs;

    use super::*;
    use crate::{Now, Queue, Rules};

    fn saved(runs: &[(i64, i64)], end: i64) -> Saved {
        let run = |&(start, end): &(i64, i64)| SavedRun {
            offsets: Offset(start)..Offset(end),
            count: 1,
            due_in_ms: 0,
            archiving: None,
        };
        Saved { end: Offset(end), runs: runs.iter().map(run).collect(), ..Saved::default() }
    }

    /// What a leader saves after it has loaded `saved`, in a log that begins at `log_start`.
    fn reloaded(saved: &Saved, log_start: i64) -> Saved {
        let rules = Rules::default();
        let now = Now {
            uptime: UptimeMs(0),
            wall: saved.at,
            rules: &rules,
            readable: Offset(log_start)..Offset(i64::MAX),
            epoch: saved.epoch,
        };
        let mut queue = Queue::load(saved, &now);
        queue.tick(&now);
        queue.save(&now)
    }

    #[test]
    fn a_damaged_queue_is_loaded_without_skipping_a_record() {
        for (why, given, expected) in [
            ("sound", saved(&[(1, 3), (5, 6)], 9), saved(&[(1, 3), (5, 6)], 9)),
            ("just full", saved(&[(0, 20_000)], 30_000), saved(&[(0, 20_000)], 30_000)),
            ("unsorted", saved(&[(5, 6), (1, 3)], 9), saved(&[(1, 3), (5, 6)], 9)),
            ("overlapping", saved(&[(1, 4), (2, 3), (3, 6)], 9), saved(&[(1, 6)], 9)),
            ("empty", saved(&[(2, 2), (7, 4)], 9), saved(&[], 9)),
            ("past the end", saved(&[(7, 12), (15, 16)], 9), saved(&[(7, 9)], 9)),
            ("negative", saved(&[(i64::MIN, 2)], 9), saved(&[(0, 2)], 9)),
            ("a negative end", saved(&[(1, 2)], i64::MIN), saved(&[], 0)),
            (
                "too many records",
                saved(&[(0, 1), (10, 50_000), (60_000, 60_001)], 70_000),
                saved(&[(0, 1), (10, 20_009)], 20_009),
            ),
        ] {
            assert_eq!(reloaded(&given, 0), expected, "{why}");
        }
    }

    #[test]
    fn damaged_numbers_do_not_overflow() {
        let mut damaged = saved(&[(0, i64::MAX); 3], i64::MAX);
        damaged.totals.lost = u64::MAX;
        assert_eq!(damaged.lag(Offset::ZERO..Offset(i64::MAX)), u64::MAX);
        assert_eq!(reloaded(&damaged, 50_000).start(), Offset(50_000));
    }
}
