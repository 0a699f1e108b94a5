//! Limits the rate of retries that each partition, queue or transaction makes by itself.
//!
//! One failure makes all of them retry. With only a pause in each loop, the load after that failure
//! would grow with their number.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

/// So all loops of one kind make at most 1,000 attempts in a second.
pub(crate) const SPACING_MS: u64 = 1;
const SPACING: Duration = Duration::from_millis(SPACING_MS);

/// The retries of one kind. Each kind has its own, so that one failure delays no other recovery.
#[derive(Debug, Default)]
pub struct Retries {
    /// The moment that the last retry was given.
    last: Mutex<Option<Instant>>,
}

impl Retries {
    /// Waits before a retry: for `pause`, and longer if many others retry too.
    pub async fn wait(&self, pause: Duration) {
        sleep(pause).await;
        let now = Instant::now();
        let turn = self.take_turn(now);
        if turn > now {
            sleep_until(turn).await;
        }
    }

    fn take_turn(&self, now: Instant) -> Instant {
        let mut last = self.last.lock();
        let turn = last.map_or(now, |last| now.max(last + SPACING));
        *last = Some(turn);
        turn
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_retry_does_not_wait_and_many_at_once_are_spread_out() {
        let retries = Retries::default();
        let now = Instant::now();
        let turns: Vec<Instant> = (0..=5_000).map(|_| retries.take_turn(now)).collect();
        assert_eq!((turns[0], turns[5_000]), (now, now + Duration::from_secs(5)));
        let later = now + Duration::from_secs(6);
        assert_eq!(retries.take_turn(later), later);
    }
}
