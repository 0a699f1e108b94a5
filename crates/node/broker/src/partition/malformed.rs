//! Reports a follower that rejects a batch as malformed.
//!
//! The leader keeps sending the batch, because it may have been damaged on its way. That never ends
//! if the leader's copy is damaged, so the operator has to see it.

use walrus_types::{Offset, UptimeMs};

/// Rejections in one segment are logged again after this time.
const LOG_AGAIN_AFTER_MS: u64 = 60_000;

/// What the operator can do.
pub(super) const NEXT: &str = "check the memory and the disks of both nodes, and stop the faulty \
                               one so that the partition continues on the others";

/// The rejections in one open segment.
#[derive(Debug, Default)]
pub(super) struct Rejections {
    logged_at: Option<UptimeMs>,
}

/// How one rejection is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Report {
    pub(super) is_logged: bool,
    /// The batch is not committed, so producers wait for it. Otherwise only this follower lags.
    pub(super) blocks_commits: bool,
}

impl Rejections {
    /// A follower that has the log up to `durable` has rejected a batch.
    pub(super) fn add(&mut self, durable: Offset, high_watermark: Offset, now: UptimeMs) -> Report {
        let is_logged = self.logged_at.is_none_or(|at| now.since(at) >= LOG_AGAIN_AFTER_MS);
        if is_logged {
            self.logged_at = Some(now);
        }
        Report { is_logged, blocks_commits: durable >= high_watermark }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_batch_is_logged_at_once_and_again_each_minute() {
        let mut rejections = Rejections::default();
        let logged = [5, 105, 60_004, 60_005, 60_105]
            .map(|ms| rejections.add(Offset(3), Offset(3), UptimeMs(ms)).is_logged);
        assert_eq!(logged, [true, false, false, true, false]);
    }

    #[test]
    fn a_rejected_batch_blocks_commits_unless_other_replicas_have_committed_it() {
        let mut rejections = Rejections::default();
        let blocks = [2, 3, 4]
            .map(|committed| rejections.add(Offset(3), Offset(committed), UptimeMs(0)))
            .map(|report| report.blocks_commits);
        assert_eq!(blocks, [true, true, false]);
    }
}
