//! Logs errors of Produce requests with acks=0, which have no response that could report them.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use tracing::warn;
use walrus_types::UptimeMs;

use crate::codes::Refusal;

/// At most one line is logged in this time. It counts the errors since the last one.
const LOG_EVERY_MS: u64 = 10_000;

/// Limits the rate of log lines and counts the errors between them.
#[derive(Debug, Default)]
pub(crate) struct AcksZeroErrors {
    /// The earliest time of the next line.
    next_ms: AtomicU64,
    /// Errors since the last line.
    others: AtomicU64,
}

impl AcksZeroErrors {
    /// Reports that a batch was rejected and that the connection of `client` is closed.
    pub(super) fn refused(
        &self,
        client: SocketAddr,
        topic: &str,
        partition: i32,
        refusal: &Refusal,
        now: UptimeMs,
    ) {
        let Some(others) = self.may_log(now) else { return };
        let error = refusal.code;
        let why = &refusal.message;
        warn!(%client, topic, partition, ?error, why, others,
            "a Produce with acks=0 was rejected: its connection is closed, so that the client \
             requests metadata and finds the leader");
    }

    /// If a line may be logged now, the number of errors since the last one.
    fn may_log(&self, now: UptimeMs) -> Option<u64> {
        let next = self.next_ms.load(Relaxed);
        let until = now.0 + LOG_EVERY_MS;
        let is_mine =
            now.0 >= next && self.next_ms.compare_exchange(next, until, Relaxed, Relaxed).is_ok();
        if is_mine {
            return Some(self.others.swap(0, Relaxed));
        }
        self.others.fetch_add(1, Relaxed);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_line_in_ten_seconds_counts_the_others() {
        let unanswered = AcksZeroErrors::default();
        for (now, expected) in
            [(5, Some(0)), (6, None), (10_004, None), (10_005, Some(2)), (30_000, Some(0))]
        {
            assert_eq!(unanswered.may_log(UptimeMs(now)), expected, "at {now}");
        }
    }
}
