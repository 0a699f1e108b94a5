//! The rate of background work on one disk.
//!
//! Work begins at full speed. Each append that is late lowers the rate and each other one raises it
//! a little, so the rate settles where one append in a hundred is late. `trials.rs` says which
//! appends are late. A disk without producers has no limit.

use std::time::Duration;

use super::trials::Trials;

/// The factor for the rate after a late append.
const AFTER_LATE: f64 = 0.8;
/// The factor after any other append: 99 of them undo a late one.
const AFTER_TIMELY: f64 = 1.002_257;
/// Until the store is given another.
const BYTES_PER_S_MIN: f64 = 16_777_216.0;
const BYTES_PER_S_MAX: f64 = 4e9;
/// Work that has not asked for this long has ended, and so have producers.
const ENDED: Duration = Duration::from_secs(1);
/// Work that begins after a longer break is probably of another kind, and is judged again. After a
/// shorter one the rate still holds, or work that comes in short runs would never be slowed.
const LONG_BREAK: Duration = Duration::from_secs(60);
/// Uploads and compaction must keep up with producers: they get this many times their bytes anyway.
const CREDIT_TIMES: u64 = 2;
const CREDIT_BYTES_MAX: u64 = 8 << 20;

#[derive(Debug)]
pub(super) struct Allowance {
    trials: Trials,
    bytes_per_s: f64,
    bytes_per_s_min: f64,
    credit_bytes: u64,
    /// When the work so far is paid for.
    due: Option<Duration>,
    /// The end of the last append, and its latency.
    last: Option<(Duration, Duration)>,
    /// The sum of all pauses.
    pub(super) paused: Duration,
}

impl Allowance {
    pub(super) fn new() -> Self {
        Self {
            trials: Trials::new(),
            bytes_per_s: BYTES_PER_S_MAX,
            bytes_per_s_min: BYTES_PER_S_MIN,
            credit_bytes: 0,
            due: None,
            last: None,
            paused: Duration::ZERO,
        }
    }

    pub(super) fn set_rate_min(&mut self, bytes_per_s: u64) {
        self.bytes_per_s_min = bytes_per_s.max(1) as f64;
        self.set_rate(self.bytes_per_s);
    }

    fn set_rate(&mut self, bytes_per_s: f64) {
        self.bytes_per_s = bytes_per_s.min(BYTES_PER_S_MAX).max(self.bytes_per_s_min);
    }

    /// A producer's append has ended `now`.
    pub(super) fn appended(&mut self, bytes: u64, took: Duration, now: Duration) {
        self.last = Some((now, took));
        self.credit_bytes = (self.credit_bytes + CREDIT_TIMES * bytes).min(CREDIT_BYTES_MAX);
        if !self.has_worked_within(ENDED, now) {
            return;
        }
        self.trials.appended(took, now);
        if self.trials.pause_end(now).is_none() {
            let factor = if self.trials.is_late(took) { AFTER_LATE } else { AFTER_TIMELY };
            self.set_rate(self.bytes_per_s * factor);
        }
    }

    /// Counts work that was done, and returns the pause before the next.
    pub(super) fn spend(&mut self, bytes: u64, now: Duration) -> Duration {
        if !self.has_worked_within(LONG_BREAK, now) {
            self.trials = Trials::new();
            self.set_rate(BYTES_PER_S_MAX);
        }
        let paid = self.due.unwrap_or(now);
        let due = if self.wait(now).is_some() {
            // Time without work is not saved up for a burst.
            let due = now.max(paid + self.charge(bytes));
            self.trials.advance(due, now);
            self.trials.pause_end(due).unwrap_or(due)
        } else {
            now.max(paid)
        };
        self.due = Some(due);
        let pause = due.saturating_sub(now);
        self.paused += pause;
        pause
    }

    /// Pays for `bytes` from the credit, and returns how long the rest takes at the rate.
    fn charge(&mut self, bytes: u64) -> Duration {
        debug_assert!(self.bytes_per_s >= self.bytes_per_s_min, "work gets its least rate");
        let free = bytes.min(self.credit_bytes);
        self.credit_bytes -= free;
        Duration::from_secs_f64((bytes - free) as f64 / self.bytes_per_s)
    }

    fn has_worked_within(&self, time: Duration, now: Duration) -> bool {
        self.due.is_some_and(|due| now < due + time)
    }

    /// The latency of the last append; `None` without producers.
    pub(super) fn wait(&self, now: Duration) -> Option<Duration> {
        self.last.filter(|(at, _)| now < *at + ENDED).map(|(_, took)| took)
    }
}
