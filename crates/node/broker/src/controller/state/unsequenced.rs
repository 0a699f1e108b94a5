//! Reports to the controller which partitions have producers without idempotence. Such a producer
//! may reorder its batches when the leader changes, so the balance moves other partitions first.

use std::{collections::BTreeSet, sync::Arc};

use walrus_types::{TopicPartition, UptimeMs};

use super::ControllerState;
use crate::partition::Partition;

/// The time between two reports of a leader.
const REPORT_EVERY_MS: u64 = 1_000;
/// A producer counts for this long after its last batch.
const RECENT_MS: u64 = 60_000;
/// The partitions of one report.
const REPORTED_MAX: usize = 2_000;

impl ControllerState {
    /// The report for the next heartbeat, if one is due. `led` returns the loaded partitions.
    pub fn report_unsequenced(
        &self,
        now: UptimeMs,
        led: impl FnOnce() -> Vec<Arc<Partition>>,
    ) -> Option<Vec<TopicPartition>> {
        let (_, due) = &mut *self.unsequenced_due.lock();
        if now < *due {
            return None;
        }
        *due = UptimeMs(now.0 + REPORT_EVERY_MS);
        let is_recent = |at| now.since(at) < RECENT_MS;
        let found = led().into_iter().filter(|one| one.unsequenced_at().is_some_and(is_recent));
        Some(found.map(|one| one.id()).take(REPORTED_MAX).collect())
    }

    /// A new controller gets the report at once, before its first look at the balance.
    pub(super) fn report_to(&self, term: u64) {
        let mut due = self.unsequenced_due.lock();
        if due.0 != term {
            *due = (term, UptimeMs(0));
        }
    }

    /// What all leaders have reported. Empty unless this broker is the controller.
    pub fn unsequenced(&self) -> BTreeSet<TopicPartition> {
        let active = self.active.lock();
        active.iter().flat_map(|active| active.unsequenced.values()).flatten().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use walrus_testing::metadata as fake;

    use super::*;
    use crate::controller::{
        messages::BeatRequest,
        state::tests::{active_controller, beat},
    };

    #[test]
    fn a_report_of_a_leader_counts_until_its_next_one() {
        let state = active_controller(&fake::cluster(3, 2));
        state.quorum_until(UptimeMs(u64::MAX));
        for (node, report, expected) in [
            (1, Some(vec![0]), vec![0]),
            (2, Some(vec![1]), vec![0, 1]),
            (1, None, vec![0, 1]),
            (1, Some(vec![]), vec![1]),
        ] {
            let unsequenced = report.map(|all| all.into_iter().map(fake::partition).collect());
            state.heard(BeatRequest { unsequenced, ..beat(node, 1) }, UptimeMs(10));
            assert_eq!(state.unsequenced(), expected.into_iter().map(fake::partition).collect());
        }
    }
}
