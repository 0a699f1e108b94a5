//! The copies and checks of sealed segments that keep failing, so that an operation can say what it
//! waits for.

use std::collections::BTreeMap;

use walrus_replication::UptimeMs;
use walrus_types::{NodeId, SegmentId};

use super::ControllerState;

/// An operator needs examples, not all of them.
const SEGMENTS_MAX: usize = 256;
/// Failures in a row before one is reported. The first ones often end when damage is healed.
const REPORTED_FROM: u32 = 4;
/// A segment that has not been tried again for this long needs no repair any more.
const KEPT_MS: u64 = 300_000;

/// The last failure of a copy or a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedRepair {
    pub segment: SegmentId,
    /// The node that was asked to copy or check.
    pub node: NodeId,
    pub why: String,
}

#[derive(Debug)]
struct Streak {
    last: FailedRepair,
    times: u32,
    at: UptimeMs,
}

/// The failures in a row, by segment.
#[derive(Debug, Default)]
pub(super) struct Failures(BTreeMap<SegmentId, Streak>);

impl Failures {
    fn add(&mut self, last: FailedRepair, now: UptimeMs) {
        self.0.retain(|_, streak| now.since(streak.at) < KEPT_MS);
        let before = self.0.remove(&last.segment).map_or(0, |streak| streak.times);
        if self.0.len() < SEGMENTS_MAX {
            self.0.insert(last.segment, Streak { last, times: before.saturating_add(1), at: now });
        }
    }

    fn lasting(&self, now: UptimeMs) -> Vec<FailedRepair> {
        let lasts =
            |streak: &&Streak| streak.times >= REPORTED_FROM && now.since(streak.at) < KEPT_MS;
        self.0.values().filter(lasts).map(|streak| streak.last.clone()).collect()
    }
}

impl ControllerState {
    pub(crate) fn note_repair_failed(&self, failed: FailedRepair, now: UptimeMs) {
        if let Some(active) = self.active.lock().as_mut() {
            active.failures.add(failed, now);
        }
    }

    pub(crate) fn note_repaired(&self, segment: SegmentId) {
        if let Some(active) = self.active.lock().as_mut() {
            active.failures.0.remove(&segment);
        }
    }

    /// The copies and checks that keep failing. Only known to the controller.
    pub fn failing_repairs(&self, now: UptimeMs) -> Vec<FailedRepair> {
        let active = self.active.lock();
        active.as_ref().map(|term| term.failures.lasting(now)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{Epoch, Offset};

    use super::*;

    #[test]
    fn a_failure_is_reported_only_while_it_repeats() {
        let partition = walrus_testing::metadata::partition(0);
        let segment = SegmentId::original(partition, Offset(0), Epoch(0));
        let failed = FailedRepair { segment, node: NodeId(1), why: "damaged".to_owned() };
        let mut failures = Failures::default();
        for _ in 0..REPORTED_FROM {
            assert_eq!(failures.lasting(UptimeMs(0)), []);
            failures.add(failed.clone(), UptimeMs(0));
        }
        assert_eq!(failures.lasting(UptimeMs(0)), [failed]);
        assert_eq!(failures.lasting(UptimeMs(KEPT_MS)), []);
    }
}
