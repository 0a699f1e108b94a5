//! The limit of the rate of requests.

use std::{cell::Cell, time::Duration};

use tokio::time::{Instant, sleep_until};

/// Requests that may be sent at once after a pause.
const BURST: u32 = 6;
/// The time that each further request costs. So no second has more than 17, which leaves room below
/// 20 for the requests that open a connection.
const SPACING: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct Budget {
    /// The time by which all requests so far are paid for.
    paid_at: Cell<Instant>,
}

impl Budget {
    pub(super) fn new() -> Self {
        Self { paid_at: Cell::new(Instant::now()) }
    }

    /// Waits until a request may be sent.
    pub(super) async fn take(&self) {
        sleep_until(self.reserve(Instant::now())).await;
    }

    /// The time at which a request may be sent that is ready now.
    fn reserve(&self, now: Instant) -> Instant {
        let paid_at = self.paid_at.get().max(now);
        self.paid_at.set(paid_at + SPACING);
        now + (paid_at - now).saturating_sub(SPACING * BURST)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_second_has_twenty_requests_however_many_wait() {
        let budget = Budget::new();
        let start = Instant::now();
        let mut sent = Vec::new();
        for ready in [start, start + Duration::from_secs(1), start + Duration::from_secs(60)] {
            sent.extend((0..100).map(|_| budget.reserve(ready)));
        }
        for eighteen in sent.windows(18) {
            assert!(eighteen[17] - eighteen[0] > Duration::from_secs(1));
        }
    }
}
