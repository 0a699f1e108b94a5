//! The simulated time, and the hash of everything that has happened until then.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use twox_hash::XxHash3_64;

/// What a correct wall clock shows when a simulation begins: 2027-01-01, 00:00 UTC.
const WALL_CLOCK_START: Duration = Duration::from_secs(1_798_761_600);

/// Drives and buckets need only this of their simulation.
#[derive(Debug, Default)]
pub(crate) struct Timeline {
    now_nanos: AtomicU64,
    hash: AtomicU64,
}

impl Timeline {
    /// The time since the start.
    pub(crate) fn now(&self) -> Duration {
        Duration::from_nanos(self.now_nanos.load(Ordering::Relaxed))
    }

    /// The time since 1970 by a correct wall clock.
    pub(crate) fn wall_clock(&self) -> Duration {
        WALL_CLOCK_START + self.now()
    }

    pub(crate) fn advance_to(&self, now: Duration) {
        let nanos = u64::try_from(now.as_nanos()).expect("less than 500 years pass");
        self.now_nanos.store(nanos, Ordering::Relaxed);
    }

    pub(crate) fn hash(&self) -> u64 {
        self.hash.load(Ordering::Relaxed)
    }

    /// Adds bytes that are sent or written now to the hash.
    pub(crate) fn trace(&self, bytes: &[u8]) {
        let nanos = self.now_nanos.load(Ordering::Relaxed);
        let hash = XxHash3_64::oneshot_with_seed(self.hash() ^ nanos, bytes);
        self.hash.store(hash, Ordering::Relaxed);
    }
}
