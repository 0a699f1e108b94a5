//! Limits the warnings about a failure that is retried several times a second.

use walrus_types::UptimeMs;

const LOG_AGAIN_AFTER_MS: u64 = 60_000;

/// When one kind of warning was last logged.
#[derive(Debug, Default)]
pub(super) struct LogLimit {
    logged_at: Option<UptimeMs>,
}

impl LogLimit {
    /// Whether the warning is logged this time. If so, it is not logged for the next minute.
    pub(super) fn admit(&mut self, now: UptimeMs) -> bool {
        let is_due = self.logged_at.is_none_or(|at| now.since(at) >= LOG_AGAIN_AFTER_MS);
        if is_due {
            self.logged_at = Some(now);
        }
        is_due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_is_logged_at_once_and_again_each_minute() {
        let mut limit = LogLimit::default();
        let logged = [5, 105, 60_004, 60_005, 60_105].map(|ms| limit.admit(UptimeMs(ms)));
        assert_eq!(logged, [true, false, false, true, false]);
    }
}
