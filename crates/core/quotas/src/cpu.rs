//! Slows costly clients so that a node stays below its CPU quota.
//!
//! When a process has used up its quota, the kernel stops all its threads until the next period. Then
//! every client waits, whatever the order of the work is.

use std::time::Duration;

/// The share of the quota that the process should use.
const TARGET: f64 = 0.9;
/// Costly clients get this share of the quota, even if other work takes all of it.
const LEAST_SHARE: f64 = 0.25;
/// The process may be ahead of its target by this time, because timers cannot wait much less.
const SLACK: Duration = Duration::from_millis(4);
/// The usual period of a quota. What the process has used before that does not stop it now.
const PERIOD: Duration = Duration::from_millis(100);

/// The clocks of a process at one moment.
#[derive(Debug, Clone, Copy, Default)]
pub struct Reading {
    /// Since any fixed moment.
    pub time: Duration,
    /// The CPU time of all its threads.
    pub used: Duration,
}

#[derive(Debug)]
pub struct Pace {
    cores: f64,
    last: Reading,
    /// For how long the process must be idle to meet its target again.
    ahead: Duration,
    /// What costly clients have computed since their last rest.
    computed: Duration,
}

impl Pace {
    /// For a quota of this many cores.
    ///
    /// # Panics
    /// The quota is not positive.
    #[must_use]
    pub fn new(cores: f64, now: Reading) -> Self {
        assert!(cores > 0.0, "a process without any CPU time does not run");
        Self { cores, last: now, ahead: Duration::ZERO, computed: Duration::ZERO }
    }

    /// Counts a turn of a costly client.
    pub fn count_turn(&mut self, computed: Duration) {
        self.computed += computed;
    }

    /// How long the next costly client has to wait before its turn.
    pub fn rest(&mut self, now: Reading) -> Duration {
        let used = now.used.saturating_sub(self.last.used);
        let passed = now.time.saturating_sub(self.last.time);
        let needed = used.div_f64(self.cores * TARGET);
        self.ahead = (self.ahead + needed).saturating_sub(passed).min(PERIOD);
        self.last = now;
        let rest_max = self.computed.div_f64(self.cores * LEAST_SHARE);
        let rest = self.ahead.saturating_sub(SLACK).min(rest_max);
        if !rest.is_zero() || self.ahead.is_zero() {
            self.computed = Duration::ZERO;
        }
        rest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TURN: Duration = Duration::from_millis(1);

    /// The cores that a client gets which never pauses, beside other work that takes `other_cores`.
    fn cores_of_client(quota: f64, other_cores: f64) -> f64 {
        let mut now = Reading::default();
        let mut pace = Pace::new(quota, now);
        let turns = 10_000;
        for _ in 0..turns {
            let passed = pace.rest(now) + TURN;
            pace.count_turn(TURN);
            now.time += passed;
            now.used += TURN + passed.mul_f64(other_cores);
        }
        (TURN * turns).div_duration_f64(now.time)
    }

    #[test]
    fn a_costly_client_gets_what_other_work_leaves_of_nine_tenths_of_the_quota() {
        for (quota, other_cores, expected) in
            [(0.25, 0.0, 0.225), (0.5, 0.2, 0.25), (2.0, 0.0, 1.0)]
        {
            let cores = cores_of_client(quota, other_cores);
            assert!((cores - expected).abs() < 0.005, "{cores} of {quota}");
        }
    }

    #[test]
    fn a_costly_client_keeps_a_share_although_other_work_takes_the_whole_quota() {
        let cores = cores_of_client(0.25, 0.25);
        assert!((0.05..0.07).contains(&cores), "{cores}");
    }
}
