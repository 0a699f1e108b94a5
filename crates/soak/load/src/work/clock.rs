//! The clock of a run: microseconds since its start, equal in all processes of this machine.

use std::time::Instant;

use anyhow::{Context as _, Result};
use rustix::time::{ClockId, clock_gettime};

use crate::pace::micros;

/// A monotonic clock that starts with the run.
#[derive(Debug, Clone, Copy)]
pub(super) struct RunClock {
    began: Instant,
    /// The time of the run at `began`.
    began_us: u64,
}

impl RunClock {
    /// `origin_us` is `CLOCK_MONOTONIC` at the start of the run; `None`: the run starts now.
    pub(super) fn new(origin_us: Option<u64>) -> Result<Self> {
        let began = Instant::now();
        let now = clock_gettime(ClockId::Monotonic);
        let now_us = u64::try_from(now.tv_sec)? * 1_000_000 + u64::try_from(now.tv_nsec)? / 1000;
        let began_us = now_us.checked_sub(origin_us.unwrap_or(now_us)).with_context(|| {
            format!(
                "--origin-us is in the future: it must be CLOCK_MONOTONIC of this machine in \
                 microseconds, which is {now_us} now"
            )
        })?;
        Ok(Self { began, began_us })
    }

    pub(super) fn now_us(&self) -> u64 {
        self.began_us + micros(self.began.elapsed())
    }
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
