//! The unfinished records of a queue, and what time and retention do to them.
//!
//! ```text
//!        start                                   end
//!          | run |  finished  | run | run |       |  never delivered
//! ---------+-----+------------+-----+-----+-------+------------------> offset
//! ```
//!
//! An event splits runs until the records that it concerns have runs of their own, and changes
//! those. It ends with [`Queue::tick`], which removes the finished runs and joins those that are
//! alike.

use std::{collections::VecDeque, ops::Range, sync::Arc};

use walrus_types::{Offset, TimestampMs, UptimeMs, planted};

use crate::{
    now::Now,
    resent::{Resent, timestamp_max},
    rules::UNFINISHED_MAX,
    run::{Run, State, absorb},
    saved::{Cause, Saved, SavedRun, Totals},
};

/// The greatest number of receipts. A member can repeat an acknowledgement until this many others
/// have followed it.
pub(crate) const RECEIPTS_MAX: usize = 1_024;

/// One share group on one partition, as the partition's leader knows it.
///
/// Invariants between events: the runs are not empty, ascend, do not overlap, and lie below `end`;
/// none is finished; a run with a holder has had a delivery; together they have at most
/// [`UNFINISHED_MAX`] records; there are at most 1,024 receipts.
#[derive(Debug, Clone)]
pub struct Queue {
    /// No record from this offset on has been delivered.
    pub(crate) end: Offset,
    /// The unfinished records below `end`. All other offsets below it are finished.
    pub(crate) runs: Vec<Run>,
    pub(crate) totals: Totals,
    pub(crate) resent: Resent,
    /// No dead letter of the queue has a later timestamp.
    pub(crate) stamped_at: TimestampMs,
    /// See [`Queue::serial`].
    pub(crate) serial: u64,
    /// The latest acknowledgements that have taken records out of delivery, oldest first.
    pub(crate) receipts: VecDeque<Receipt>,
}

/// The memory of an acknowledgement. With it, a member that has missed the response can send the
/// acknowledgement again.
#[derive(Debug, Clone)]
pub(crate) struct Receipt {
    pub offsets: Range<Offset>,
    pub member: Arc<str>,
}

impl Queue {
    /// The queue of a new leader. No member holds a record.
    pub fn load(saved: &Saved, now: &Now<'_>) -> Self {
        let saved = saved.repaired();
        let age_ms = u64::try_from(now.wall.0.saturating_sub(saved.at.0)).unwrap_or(0);
        let queue = Self {
            end: saved.end,
            runs: saved.runs.iter().map(|run| Run::load(run, age_ms, now)).collect(),
            totals: saved.totals,
            resent: saved.resent,
            stamped_at: saved.at.min(timestamp_max(now.wall)),
            serial: 0,
            receipts: VecDeque::new(),
        };
        queue.check();
        queue
    }

    /// What the coordinator stores. Acquisitions are left out, so the failure of a broker uses up
    /// no attempt.
    pub fn save(&self, now: &Now<'_>) -> Saved {
        let mut runs: Vec<SavedRun> = Vec::new();
        for run in &self.runs {
            if planted::is("held-not-saved") && run.holder().is_some() {
                continue;
            }
            runs.push(run.save(now));
        }
        // Runs that differ only in their holders are alike without them.
        runs.dedup_by(|next, run| run.is_like(next) && absorb(&mut run.offsets, &next.offsets));
        // The next leader stamps its dead letters after this time, whatever its own clock says.
        let at = now.wall.max(self.stamped_at);
        Saved {
            epoch: now.epoch,
            at,
            end: self.end,
            runs,
            totals: self.totals,
            resent: self.resent.clone(),
        }
    }

    /// A number that rises with every change that has to be saved. A client gets its response when
    /// the coordinator has stored the serial of its change.
    pub const fn serial(&self) -> u64 {
        self.serial
    }

    /// Raises the serial without a change, and returns it. The write that follows shows whether the
    /// leader's claim still holds.
    pub const fn touch(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    /// The unfinished records that are in the window, in the order of their offsets.
    pub fn runs(&self) -> &[Run] {
        &self.runs
    }

    /// When a lock or a delay ends next.
    pub fn deadline(&self, now: &Now<'_>) -> Option<UptimeMs> {
        self.runs.iter().filter_map(|run| run.deadline(now)).min()
    }

    /// Applies the time, the log start offset and the rules.
    pub fn tick(&mut self, now: &Now<'_>) {
        let totals_before = self.totals;
        self.follow_log_start(now.readable.start);
        for run in &mut self.runs {
            if run.is_lock_over(now) {
                self.totals.expired += run.records();
                run.release(now);
            }
            if run.is_available() {
                give_up_if_undeliverable(run, &mut self.totals, now);
            }
            if run.is_archiving() && !writes_letters(now) {
                run.state = State::Finished;
                self.serial += 1;
            }
        }
        if self.totals != totals_before {
            self.serial += 1;
        }
        self.runs.retain(|run| run.state != State::Finished);
        self.runs.dedup_by(|next, run| run.absorb(next));
        self.check_after_event();
    }

    /// Skips the deleted records that were never delivered. Afterwards each run is either deleted
    /// as a whole or not at all.
    fn follow_log_start(&mut self, log_start: Offset) {
        self.split(log_start);
        self.totals.lost += log_start.since(self.end);
        self.end = self.end.max(log_start);
    }

    /// The oldest unfinished offset.
    pub(crate) fn start(&self) -> Offset {
        self.runs.first().map_or(self.end, |run| run.offsets.start)
    }

    /// The number of records in all runs.
    pub(crate) fn unfinished(&self) -> u64 {
        self.runs.iter().map(Run::records).sum()
    }

    /// The run that has `offset`.
    pub(crate) fn run_at(&self, offset: Offset) -> Option<&Run> {
        let index = self.runs.partition_point(|run| run.offsets.end <= offset);
        self.runs.get(index).filter(|run| run.offsets.contains(&offset))
    }

    /// Gives the unfinished records of `offsets` runs of their own, and returns the indexes of those.
    pub(crate) fn isolate(&mut self, offsets: &Range<Offset>) -> Range<usize> {
        let first = self.split(offsets.start);
        let end = self.split(offsets.end.max(offsets.start));
        first..end
    }

    /// Splits the run that has `offset`, so that its second part begins there. Returns the index of
    /// the first run from `offset` on.
    pub(crate) fn split(&mut self, offset: Offset) -> usize {
        let index = self.runs.partition_point(|run| run.offsets.start < offset);
        if let Some(run) = self.runs[..index].last_mut()
            && offset < run.offsets.end
        {
            let second_part = Run { offsets: offset..run.offsets.end, ..run.clone() };
            run.offsets.end = offset;
            self.runs.insert(index, second_part);
            self.check_run(index);
        }
        index
    }

    /// Asserts all invariants. Debug builds do this after every event, and so does the simulation.
    ///
    /// # Panics
    /// When one is broken.
    pub fn check(&self) {
        self.check_cheaply();
        for (index, run) in self.runs.iter().enumerate() {
            self.check_run(index);
            assert!(run.state != State::Finished, "{run:?} is finished and still there");
        }
        let unfinished = self.unfinished();
        assert!(unfinished <= UNFINISHED_MAX.into(), "{unfinished} records are unfinished");
    }

    pub(crate) fn check_after_event(&self) {
        if cfg!(debug_assertions) {
            self.check();
        } else {
            self.check_cheaply();
        }
    }

    /// Asserts what takes constant time.
    fn check_cheaply(&self) {
        let receipts = self.receipts.len();
        assert!(receipts <= RECEIPTS_MAX, "{receipts} receipts are kept");
        if let Some(last) = self.runs.len().checked_sub(1) {
            self.check_run(last);
        }
    }

    /// Asserts that a run is sound, and fits between its neighbours. All builds do this for each run
    /// that an event adds or locks.
    pub(crate) fn check_run(&self, index: usize) {
        let run = &self.runs[index];
        assert!(!run.offsets.is_empty(), "{run:?} is empty");
        assert!(run.offsets.end <= self.end, "{run:?} is past the end {}", self.end);
        assert!(run.holder().is_none() || run.count > 0, "{run:?} is held without a delivery");
        if let Some(previous) = self.runs[..index].last() {
            assert!(previous.offsets.end <= run.offsets.start, "{previous:?} reaches into {run:?}");
        }
        if let Some(next) = self.runs.get(index + 1) {
            assert!(run.offsets.end <= next.offsets.start, "{run:?} reaches into {next:?}");
        }
    }
}

/// Takes an available run out of delivery if it has had its last attempt, or was deleted from the log.
fn give_up_if_undeliverable(run: &mut Run, totals: &mut Totals, now: &Now<'_>) {
    if run.is_exhausted(now) {
        totals.exhausted += run.records();
        run.state = State::Archiving(Cause::Exhausted);
    } else if run.offsets.start < now.readable.start {
        totals.lost += run.records();
        run.state = State::Finished;
    }
}

/// Whether an archived record has to wait for a dead letter.
fn writes_letters(now: &Now<'_>) -> bool {
    now.rules.letters.is_some() && !planted::is("archived-before-letter")
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use super::*;

    type Damage = fn(&mut Queue);

    /// Offsets 0 and 1 are available, and 5 and 6 are held.
    fn sound() -> Queue {
        let state = State::Acquired { by: "a".into(), since: UptimeMs(0), until: UptimeMs(9) };
        let held = Run { offsets: Offset(5)..Offset(7), count: 1, state };
        Queue {
            end: Offset(9),
            runs: vec![Run::fresh(Offset(0)..Offset(2)), held],
            totals: Totals::default(),
            resent: Resent::default(),
            stamped_at: TimestampMs(0),
            serial: 0,
            receipts: VecDeque::new(),
        }
    }

    /// Asserts that `check` passes the sound queue, and fails with `expected` for a damaged one.
    #[track_caller]
    fn assert_caught(check: fn(&Queue), damage: Damage, expected: &str) {
        let mut queue = sound();
        check(&queue);
        damage(&mut queue);
        let failure = catch_unwind(|| check(&queue)).expect_err(expected);
        let message = failure.downcast_ref::<String>().unwrap();
        assert!(message.contains(expected), "{message}");
    }

    #[test]
    fn release_builds_catch_a_broken_last_run_and_too_many_receipts() {
        let too_many_receipts: Damage = |queue| {
            let receipt = Receipt { offsets: Offset(2)..Offset(3), member: "a".into() };
            queue.receipts.resize(RECEIPTS_MAX + 1, receipt);
        };
        let cases: [(Damage, &str); 5] = [
            (|queue| queue.runs[1].offsets.end = Offset(5), "is empty"),
            (|queue| queue.end = Offset(6), "is past the end"),
            (|queue| queue.runs[1].count = 0, "is held without a delivery"),
            (|queue| queue.runs.reverse(), "reaches into"),
            (too_many_receipts, "receipts are kept"),
        ];
        for (damage, expected) in cases {
            assert_caught(Queue::check_cheaply, damage, expected);
        }
    }

    #[test]
    fn the_check_of_a_run_sees_the_next_one() {
        let overlap: Damage = |queue| queue.runs[0].offsets.end = Offset(6);
        assert_caught(|queue| queue.check_run(0), overlap, "reaches into");
    }

    #[test]
    fn the_whole_check_catches_any_broken_run_and_too_many_records() {
        let too_many_records: Damage = |queue| {
            queue.end = Offset(i64::from(UNFINISHED_MAX) + 4);
            queue.runs[1].offsets.end = queue.end;
        };
        let cases: [(Damage, &str); 3] = [
            (|queue| queue.runs[0].offsets.end = Offset(0), "is empty"),
            (|queue| queue.runs[0].state = State::Finished, "is finished"),
            (too_many_records, "20001 records are unfinished"),
        ];
        for (damage, expected) in cases {
            assert_caught(Queue::check, damage, expected);
        }
    }
}
