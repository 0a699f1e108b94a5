//! The unfinished records of a queue, and what time and retention do to them.

use std::{collections::VecDeque, ops::Range, sync::Arc};

use walrus_types::{Epoch, Offset, TimestampMs, UptimeMs, planted};

use crate::{
    rules::{DELAY_MS_MAX, Rules, UNFINISHED_MAX},
    saved::{Cause, Saved, SavedRun, Totals},
};

/// The circumstances of an event.
#[derive(Debug, Clone)]
pub struct Now<'a> {
    pub uptime: UptimeMs,
    pub wall: TimestampMs,
    pub rules: &'a Rules,
    /// From the log start offset to the high watermark, or to the last stable offset.
    pub readable: Range<Offset>,
    /// Of the open segment.
    pub epoch: Epoch,
}

/// Records that follow each other and are alike. It does not depend on batches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    pub offsets: Range<Offset>,
    /// Deliveries so far.
    pub count: u8,
    pub state: State,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// The `last` holder may still acknowledge it.
    Available {
        due: UptimeMs,
        last: Option<Arc<str>>,
    },
    Acquired {
        by: Arc<str>,
        since: UptimeMs,
        until: UptimeMs,
    },
    Archiving(Cause),
    /// Only within an event.
    Finished,
}

/// Invariants: runs ascend, do not overlap, and are below `end`. Other offsets below it are finished.
#[derive(Debug, Clone)]
pub struct Queue {
    pub(crate) end: Offset,
    pub(crate) runs: Vec<Run>,
    pub(crate) totals: Totals,
    pub(crate) serial: u64,
    /// Who has finished records last, so that an acknowledgement can be repeated.
    pub(crate) recent: VecDeque<(Range<Offset>, Arc<str>)>,
}

impl Now<'_> {
    pub(crate) fn after(&self, ms: impl Into<u64>) -> UptimeMs {
        UptimeMs(self.uptime.0.saturating_add(ms.into()))
    }
}

impl Run {
    pub(crate) const fn fresh(offsets: Range<Offset>) -> Self {
        Self { offsets, count: 0, state: State::Available { due: UptimeMs(0), last: None } }
    }

    pub const fn records(&self) -> u64 {
        self.offsets.end.since(self.offsets.start)
    }

    pub fn holder(&self) -> Option<&Arc<str>> {
        if let State::Acquired { by, .. } = &self.state { Some(by) } else { None }
    }

    pub(crate) fn is_due(&self, now: &Now<'_>) -> bool {
        matches!(self.state, State::Available { due, .. } if due <= now.uptime)
    }

    /// Ends a delivery that has failed.
    pub(crate) fn release(&mut self, now: &Now<'_>) {
        let factor = 2_u32.saturating_pow(self.count.saturating_sub(1).into());
        let due = now.after(now.rules.delay_ms.saturating_mul(factor).min(DELAY_MS_MAX));
        self.state = State::Available { due, last: self.holder().cloned() };
    }
}

impl Queue {
    pub fn load(saved: &Saved, now: &Now<'_>) -> Self {
        let passed_ms = u64::try_from(now.wall.0.saturating_sub(saved.at.0)).unwrap_or(0);
        let runs = saved.runs.iter().map(|run| {
            let due = now.after(run.due_in_ms.saturating_sub(passed_ms));
            let state =
                run.archiving.map_or(State::Available { due, last: None }, State::Archiving);
            Run { offsets: run.offsets.clone(), count: run.count, state }
        });
        Self {
            end: saved.end,
            runs: runs.collect(),
            totals: saved.totals,
            serial: 0,
            recent: VecDeque::new(),
        }
    }

    /// Acquisitions are left out, so the failure of a broker uses up no attempt.
    pub fn save(&self, now: &Now<'_>) -> Saved {
        let runs =
            self.runs.iter().filter(|run| run.holder().is_none() || !planted::is("held-not-saved"));
        let runs = runs.map(|run| {
            let mut count = run.count;
            let mut due_in_ms = 0;
            let mut archiving = None;
            match run.state {
                State::Available { due, .. } => due_in_ms = due.since(now.uptime),
                State::Acquired { .. } => count -= u8::from(!planted::is("acquisition-saved")),
                State::Archiving(cause) => archiving = Some(cause),
                State::Finished => unreachable!("every event ends with a tick"),
            }
            SavedRun { offsets: run.offsets.clone(), count, due_in_ms, archiving }
        });
        let mut runs: Vec<SavedRun> = runs.collect();
        let fate = |run: &SavedRun| (run.count, run.due_in_ms, run.archiving);
        runs.dedup_by(|next, run| fate(next) == fate(run) && join(&mut run.offsets, &next.offsets));
        Saved { epoch: now.epoch, at: now.wall, end: self.end, runs, totals: self.totals }
    }

    /// Rises with every change that has to be saved. A client gets its response after that.
    pub const fn serial(&self) -> u64 {
        self.serial
    }

    /// Asks for a write, which shows whether the claim still holds.
    pub const fn touch(&mut self) -> u64 {
        self.serial += 1;
        self.serial
    }

    pub fn runs(&self) -> &[Run] {
        &self.runs
    }

    /// When a lock or a delay ends next.
    pub fn deadline(&self, now: &Now<'_>) -> Option<UptimeMs> {
        self.runs
            .iter()
            .filter_map(|run| match run.state {
                State::Acquired { until, .. } => Some(until),
                State::Available { due, .. } => Some(due).filter(|due| *due > now.uptime),
                State::Archiving(_) | State::Finished => None,
            })
            .min()
    }

    /// Applies the time, the log start offset and the rules.
    pub fn tick(&mut self, now: &Now<'_>) {
        let log_start = now.readable.start;
        let before = self.totals;
        self.split(log_start);
        self.totals.lost += log_start.since(self.end);
        self.end = self.end.max(log_start);
        for run in &mut self.runs {
            if matches!(run.state, State::Acquired { until, .. } if until <= now.uptime) {
                self.totals.expired += run.records();
                run.release(now);
            }
            if let State::Available { .. } = run.state {
                if run.count >= now.rules.deliveries_max {
                    self.totals.exhausted += run.records();
                    run.state = State::Archiving(Cause::Exhausted);
                } else if run.offsets.start < log_start {
                    self.totals.lost += run.records();
                    run.state = State::Finished;
                }
            }
            if matches!(run.state, State::Archiving(_))
                && (now.rules.letters.is_none() || planted::is("archived-before-letter"))
            {
                run.state = State::Finished;
                self.serial += 1;
            }
        }
        self.serial += u64::from(self.totals != before);
        self.runs.retain(|run| run.state != State::Finished);
        self.runs.dedup_by(|next, run| {
            (next.count, &next.state) == (run.count, &run.state)
                && join(&mut run.offsets, &next.offsets)
        });
        debug_assert!(
            self.runs
                .iter()
                .flat_map(|it| [it.offsets.start, it.offsets.end])
                .chain([self.end])
                .is_sorted()
        );
        debug_assert!(self.unfinished() <= UNFINISHED_MAX.into());
    }

    pub(crate) fn unfinished(&self) -> u64 {
        self.runs.iter().map(Run::records).sum()
    }

    /// Lets a run begin at `offset` if one has it. Returns the index of the first run from there on.
    pub(crate) fn split(&mut self, offset: Offset) -> usize {
        let at = self.runs.partition_point(|run| run.offsets.start < offset);
        if let Some(run) = self.runs[..at].last_mut().filter(|run| offset < run.offsets.end) {
            let rest = Run { offsets: offset..run.offsets.end, ..run.clone() };
            run.offsets.end = offset;
            self.runs.insert(at, rest);
        }
        at
    }

    /// The indexes of the runs that are exactly the unfinished records of `offsets`.
    pub(crate) fn within(&mut self, offsets: &Range<Offset>) -> Range<usize> {
        self.split(offsets.start)..self.split(offsets.end.max(offsets.start))
    }
}

/// Extends `range` by `next` if that follows it at once.
pub(crate) fn join(range: &mut Range<Offset>, next: &Range<Offset>) -> bool {
    let follows = range.end == next.start;
    if follows {
        range.end = next.end;
    }
    follows
}
