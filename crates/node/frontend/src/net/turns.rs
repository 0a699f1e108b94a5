//! The turns of costly clients: one for each thread at a time, with rests under a CPU quota.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use walrus_host::process;
use walrus_quotas::cpu::{Pace, Reading};

#[derive(Debug)]
pub(crate) struct Turns {
    places: Semaphore,
    began: Instant,
    is_contested: AtomicBool,
    /// `None` while turns follow each other without rests.
    pace: Mutex<Option<Pace>>,
}

impl Turns {
    pub(super) fn new(threads: usize) -> Self {
        Self {
            places: Semaphore::new(threads),
            began: Instant::now(),
            is_contested: AtomicBool::new(false),
            pace: Mutex::default(),
        }
    }

    /// Sets whether several clients compete. Then rests keep the process below its CPU quota.
    pub(super) fn set_contested(&self, is_contested: bool, quota_cores: Option<f64>) {
        self.is_contested.store(is_contested, Relaxed);
        *self.pace.lock() = match quota_cores {
            Some(cores) if is_contested => Some(Pace::new(cores, self.read_clocks())),
            Some(_) | None => None,
        };
    }

    pub(super) fn is_contested(&self) -> bool {
        self.is_contested.load(Relaxed)
    }

    /// Waits for a turn, which lasts until the result is dropped.
    pub(super) async fn take(&self) -> SemaphorePermit<'_> {
        let place = self.places.acquire().await.expect("nobody closes the semaphore");
        let rest = self.rest();
        if rest.is_zero() {
            // The runtime looks at its sockets and timers before it continues here.
            tokio::task::yield_now().await;
        } else {
            tokio::time::sleep(rest).await;
        }
        place
    }

    /// Counts what a client has computed in its turn.
    pub(super) fn count(&self, computed: Duration) {
        if let Some(pace) = self.pace.lock().as_mut() {
            pace.count_turn(computed);
        }
    }

    fn rest(&self) -> Duration {
        match self.pace.lock().as_mut() {
            Some(pace) => pace.rest(self.read_clocks()),
            None => Duration::ZERO,
        }
    }

    fn read_clocks(&self) -> Reading {
        Reading { time: self.began.elapsed(), used: process::cpu_time() }
    }
}
