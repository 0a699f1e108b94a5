//! The budget of one disk for background work. The work slows down only if that helps producers.
//!
//! `trials.rs` finds out whether appends are quicker while the work pauses, and `allowance.rs` sets
//! the rate. Both are pure: their times are those since any fixed instant.

mod allowance;
#[cfg(test)]
mod tests;
mod trials;

use std::time::{Duration, Instant};

use parking_lot::Mutex;

use self::allowance::Allowance;

/// The budget with its clock.
#[derive(Debug)]
pub(crate) struct Background {
    allowance: Mutex<Allowance>,
    began: Instant,
}

impl Background {
    pub(crate) fn new() -> Self {
        Self { allowance: Mutex::new(Allowance::new()), began: Instant::now() }
    }

    /// A producer's batch has become durable.
    pub(crate) fn appended(&self, bytes: u64, since: Instant) {
        let now = Instant::now();
        self.allowance.lock().appended(bytes, now - since, now - self.began);
    }

    pub(crate) fn set_rate_min(&self, bytes_per_s: u64) {
        self.allowance.lock().set_rate_min(bytes_per_s);
    }

    pub(crate) fn spend(&self, bytes: u64) -> Duration {
        self.allowance.lock().spend(bytes, self.began.elapsed())
    }

    /// How long appends take now.
    pub(crate) fn wait(&self) -> Duration {
        self.allowance.lock().wait(self.began.elapsed()).unwrap_or_default()
    }

    /// The sum of all pauses.
    pub(crate) fn paused(&self) -> Duration {
        self.allowance.lock().paused
    }
}
