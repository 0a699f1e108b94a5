//! The clock of a run: microseconds since its start, equal in all processes of this machine.

use anyhow::{Result, ensure};
use rustix::time::{ClockId, clock_gettime};

/// A monotonic clock that starts with the run.
#[derive(Debug, Clone, Copy)]
pub(super) struct RunClock {
    origin_us: u64,
}

impl RunClock {
    /// `origin_us` is `CLOCK_MONOTONIC` at the start of the run; `None`: the run starts now.
    pub(super) fn new(origin_us: Option<u64>) -> Result<Self> {
        let now_us = monotonic_us();
        let origin_us = origin_us.unwrap_or(now_us);
        ensure!(
            origin_us <= now_us,
            "--origin-us is in the future: it must be CLOCK_MONOTONIC of this machine in \
             microseconds, which is {now_us} now"
        );
        Ok(Self { origin_us })
    }

    pub(super) fn now_us(&self) -> u64 {
        monotonic_us() - self.origin_us
    }
}

/// Read each time. An `Instant` that is set against it once is wrong for the whole run by any
/// pause between those two readings, and the checker compares the times of processes.
fn monotonic_us() -> u64 {
    let now = clock_gettime(ClockId::Monotonic);
    now.tv_sec.unsigned_abs() * 1_000_000 + now.tv_nsec.unsigned_abs() / 1_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_count_from_the_origin_and_an_origin_in_the_future_is_refused() {
        let clock = RunClock::new(None).expect("the run begins now");
        assert!(clock.now_us() < 60_000_000);
        let up = RunClock::new(Some(0)).expect("the machine was started before");
        assert!(up.now_us() > clock.now_us());
        assert!(RunClock::new(Some(u64::MAX)).is_err());
    }
}
