//! Finds out whether background work delays the appends of producers.
//!
//! A trial compares the slowest append beside the work with the slowest one in a pause right after:
//!
//! ```text
//!  work:     ── runs ──────┤ pauses           ├── runs ──
//!  appends:      │ WATCH   │ SETTLE │ WATCH   │
//! ```
//!
//! A noisy machine makes either of the two the slower one equally often, however the noise changes
//! over the seconds. So the work counts as harmful only after the pause has won far more trials
//! than it has lost.

use std::time::Duration;

/// A smaller rise is not worth slower work. A busy processor delays a thread by as much.
const RISE_MIN: Duration = Duration::from_millis(4);
/// On a slow disk, a clear rise is also one to this many times the latency.
const RISE_TIMES: f64 = 1.2;
/// An append that takes longer is late whatever the trials say. A disk can be so far behind with
/// the work's writes that it does not recover in a pause.
const LATENCY_MAX: Duration = Duration::from_millis(50);

/// The least time before a trial. The disturbance that has caused it must not decide it.
const LEAD: Duration = Duration::from_millis(100);
/// How long appends are watched, both beside the work and in the pause.
const WATCH: Duration = Duration::from_millis(50);
/// The first part of a pause, in which the appends that began beside the work end.
const SETTLE: Duration = LATENCY_MAX;
/// The time between trials while there is no doubt. It leaves the work 95 % of the time, and is not
/// a round number, so that trials do not keep step with a timer.
const INTERVAL: Duration = Duration::from_millis(1_830);

/// The evidence that a trial adds if appends were clearly quicker in the pause.
const FOR_QUICKER: u32 = 4;
/// What it takes away if they were clearly slower. That shows noise, which also wins trials.
const FOR_SLOWER: u32 = 12;
/// What it takes away if there was no clear difference.
const FOR_ALIKE: u32 = 1;
/// From here on the work is harmful.
const EVIDENCE_ENOUGH: u32 = 8 * FOR_QUICKER;
/// Work that has long been harmful still counts as harmful after one lost trial.
const EVIDENCE_MAX: u32 = EVIDENCE_ENOUGH + FOR_SLOWER + FOR_QUICKER;
/// The share of the usual latency that remains after a pause with quicker appends.
const USUAL_FADES_TO: f64 = 0.75;

#[derive(Debug, Clone, Copy)]
enum Schedule {
    /// A trial needs an append so slow that a pause could help it, and does not begin before this.
    Idle {
        until: Duration,
    },
    /// A trial begins with the first work from this time on.
    Wanted {
        from: Duration,
    },
    Running {
        begin: Duration,
    },
}

#[derive(Debug)]
pub(super) struct Trials {
    schedule: Schedule,
    slowest_beside_work: Option<Duration>,
    slowest_in_pause: Option<Duration>,
    /// The slowest append of the last few pauses.
    usual: Duration,
    evidence: u32,
}

impl Trials {
    pub(super) fn new() -> Self {
        Self {
            schedule: Schedule::Idle { until: Duration::ZERO },
            slowest_beside_work: None,
            slowest_in_pause: None,
            usual: Duration::ZERO,
            evidence: 0,
        }
    }

    /// A producer's append has ended `now`.
    pub(super) fn appended(&mut self, took: Duration, now: Duration) {
        match self.schedule {
            Schedule::Idle { until } if took > RISE_MIN => {
                self.schedule = Schedule::Wanted { from: until.max(now + LEAD) };
            }
            Schedule::Running { begin } => self.watch(begin, took, now),
            Schedule::Idle { .. } | Schedule::Wanted { .. } => {}
        }
    }

    fn watch(&mut self, begin: Duration, took: Duration, now: Duration) {
        let settled = begin + WATCH + SETTLE;
        if (begin..begin + WATCH).contains(&now) {
            self.slowest_beside_work = self.slowest_beside_work.max(Some(took));
        } else if (settled..settled + WATCH).contains(&now) {
            self.slowest_in_pause = self.slowest_in_pause.max(Some(took));
        }
    }

    /// Whether an append that took so long is a reason to slow the work.
    pub(super) fn is_late(&self, took: Duration) -> bool {
        let is_harmful = self.evidence >= EVIDENCE_ENOUGH;
        took > LATENCY_MAX || (is_harmful && is_clearly_above(took, self.usual))
    }

    /// The end of the pause in which `at` lies, if there is one.
    pub(super) fn pause_end(&self, at: Duration) -> Option<Duration> {
        let Schedule::Running { begin } = self.schedule else { return None };
        (begin + WATCH..end_of(begin)).contains(&at).then_some(end_of(begin))
    }

    /// Judges a trial that is over, and begins one that is wanted. A worker goes on at `due`, and
    /// none has a longer pause, so none wakes in the pause.
    pub(super) fn advance(&mut self, due: Duration, now: Duration) {
        debug_assert!(due >= now, "work cannot continue in the past");
        if let Schedule::Running { begin } = self.schedule
            && now >= end_of(begin)
        {
            self.judge();
            let is_in_doubt = (1..EVIDENCE_ENOUGH).contains(&self.evidence);
            self.schedule = if is_in_doubt {
                Schedule::Wanted { from: end_of(begin) + LEAD }
            } else {
                Schedule::Idle { until: end_of(begin) + INTERVAL }
            };
        }
        if matches!(self.schedule, Schedule::Wanted { from } if due >= from) {
            self.schedule = Schedule::Running { begin: due };
        }
    }

    fn judge(&mut self) {
        // With few appends it takes several trials until both sides have one.
        let (Some(beside_work), Some(in_pause)) = (self.slowest_beside_work, self.slowest_in_pause)
        else {
            return;
        };
        self.slowest_beside_work = None;
        self.slowest_in_pause = None;
        if in_pause > SETTLE {
            // That append may have begun beside the work, so it shows nothing about the pause.
            self.evidence = self.evidence.saturating_sub(FOR_ALIKE);
            return;
        }
        self.usual = self.usual.mul_f64(USUAL_FADES_TO).max(in_pause);
        self.evidence = if is_clearly_above(beside_work, in_pause) {
            (self.evidence + FOR_QUICKER).min(EVIDENCE_MAX)
        } else if is_clearly_above(in_pause, beside_work) {
            self.evidence.saturating_sub(FOR_SLOWER)
        } else {
            self.evidence.saturating_sub(FOR_ALIKE)
        };
    }
}

/// The end of the trial that begins to watch at `begin`.
fn end_of(begin: Duration) -> Duration {
    begin + WATCH + SETTLE + WATCH
}

fn is_clearly_above(latency: Duration, other: Duration) -> bool {
    latency > other + RISE_MIN && latency.as_secs_f64() > other.as_secs_f64() * RISE_TIMES
}
