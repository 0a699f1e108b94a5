//! A run of unfinished records, and its steps from one state to the next.

use std::{ops::Range, sync::Arc};

use walrus_types::{Offset, UptimeMs, planted};

use crate::{
    now::Now,
    rules::DELAY_MS_MAX,
    saved::{Cause, SavedRun},
};

/// Consecutive records with the same state and delivery count. Runs do not depend on batches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    pub offsets: Range<Offset>,
    /// The number of deliveries so far, including the one that is under way.
    pub count: u8,
    pub state: State,
}

/// Where a record is on its way through the queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum State {
    /// No member holds the record.
    Available {
        /// The record is not delivered before this time.
        due: UptimeMs,
        /// The member that held the record last. It may still acknowledge it.
        last: Option<Arc<str>>,
    },
    /// The member `by` holds the record, and its lock ends at `until`.
    Acquired { by: Arc<str>, since: UptimeMs, until: UptimeMs },
    /// The record is not delivered again, and waits for its dead letter to be committed.
    Archiving(Cause),
    /// The record leaves the queue. A run has this state only within an event.
    Finished,
}

impl State {
    /// Available at once, and no member may acknowledge it.
    pub(crate) const FREE: Self = Self::Available { due: UptimeMs(0), last: None };
}

impl Run {
    /// Records that have never been delivered.
    pub(crate) const fn fresh(offsets: Range<Offset>) -> Self {
        Self { offsets, count: 0, state: State::FREE }
    }

    /// A run that was saved `age_ms` ago. That time counts towards its delay.
    pub(crate) fn load(saved: &SavedRun, age_ms: u64, now: &Now<'_>) -> Self {
        let due = now.after(saved.due_in_ms.saturating_sub(age_ms));
        let state = match saved.archiving {
            Some(cause) => State::Archiving(cause),
            None => State::Available { due, last: None },
        };
        Self { offsets: saved.offsets.clone(), count: saved.count, state }
    }

    /// The run as the next leader gets it: a delivery that is under way has not happened.
    pub(crate) fn save(&self, now: &Now<'_>) -> SavedRun {
        let offsets = self.offsets.clone();
        let mut saved = SavedRun { offsets, count: self.count, due_in_ms: 0, archiving: None };
        match self.state {
            State::Available { due, .. } => saved.due_in_ms = due.since(now.uptime),
            State::Acquired { .. } if planted::is("acquisition-saved") => {}
            State::Acquired { .. } => saved.count -= 1,
            State::Archiving(cause) => saved.archiving = Some(cause),
            State::Finished => unreachable!("every event ends with a tick"),
        }
        saved
    }

    /// The number of its records.
    pub const fn records(&self) -> u64 {
        self.offsets.end.since(self.offsets.start)
    }

    /// The member that has a lock on its records.
    pub fn holder(&self) -> Option<&Arc<str>> {
        if let State::Acquired { by, .. } = &self.state { Some(by) } else { None }
    }

    pub(crate) const fn is_available(&self) -> bool {
        matches!(self.state, State::Available { .. })
    }

    pub(crate) const fn is_archiving(&self) -> bool {
        matches!(self.state, State::Archiving(_))
    }

    /// Whether its records can be delivered now.
    pub(crate) fn is_due(&self, now: &Now<'_>) -> bool {
        matches!(self.state, State::Available { due, .. } if due <= now.uptime)
    }

    pub(crate) fn is_lock_over(&self, now: &Now<'_>) -> bool {
        matches!(self.state, State::Acquired { until, .. } if until <= now.uptime)
    }

    /// Whether its records have had their last attempt.
    pub(crate) const fn is_exhausted(&self, now: &Now<'_>) -> bool {
        self.count >= now.rules.deliveries_max
    }

    /// When its lock or its delay ends, if it has one.
    pub(crate) fn deadline(&self, now: &Now<'_>) -> Option<UptimeMs> {
        match self.state {
            State::Acquired { until, .. } => Some(until),
            State::Available { due, .. } if due > now.uptime => Some(due),
            State::Available { .. } | State::Archiving(_) | State::Finished => None,
        }
    }

    /// Begins a delivery.
    pub(crate) fn lock(&mut self, member: &Arc<str>, now: &Now<'_>) {
        let until = now.after(now.rules.lock_ms);
        self.count += 1;
        self.state = State::Acquired { by: Arc::clone(member), since: now.uptime, until };
    }

    /// Starts the time of its lock again.
    pub(crate) fn renew(&mut self, now: &Now<'_>) {
        if let State::Acquired { until, .. } = &mut self.state {
            *until = now.after(now.rules.lock_ms);
        }
    }

    /// Ends a delivery that has failed. The delay before the next one doubles with each failure.
    pub(crate) fn release(&mut self, now: &Now<'_>) {
        let earlier_failures = self.count.saturating_sub(1);
        let factor = 2_u32.saturating_pow(earlier_failures.into());
        let delay_ms = now.rules.delay_ms.saturating_mul(factor).min(DELAY_MS_MAX);
        self.state = State::Available { due: now.after(delay_ms), last: self.holder().cloned() };
    }

    /// Ends a delivery as if it had never begun, so that it uses up no attempt.
    pub(crate) fn undo_delivery(&mut self) {
        self.count -= 1;
        self.state = State::FREE;
    }

    /// Takes over the records of `next` if they follow at once and are alike. Returns whether it did.
    pub(crate) fn absorb(&mut self, next: &Self) -> bool {
        self.count == next.count
            && self.state == next.state
            && absorb(&mut self.offsets, &next.offsets)
    }
}

/// Extends `range` by `next` if that follows it at once. Returns whether it did.
pub(crate) fn absorb(range: &mut Range<Offset>, next: &Range<Offset>) -> bool {
    let follows = range.end == next.start;
    if follows {
        range.end = next.end;
    }
    follows
}
