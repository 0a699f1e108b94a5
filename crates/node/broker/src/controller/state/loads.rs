//! Reports to the controller what its balance weighs: traffic, the use of the disk, and producers
//! without idempotence. Those may reorder their batches when the leader changes, so other
//! partitions move first.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_controller::placement::{Fullness, Traffic};
use walrus_metadata::Metadata;
use walrus_types::{NodeId, TopicPartition, UptimeMs};

use super::ControllerState;
use crate::{controller::messages::LoadReport, nodes::Loads, partition::Partition};

/// The time between two reports of a leader.
const REPORT_EVERY_MS: u64 = 1_000;
/// A producer counts for this long after its last batch.
const RECENT_MS: u64 = 60_000;
/// The partitions of one report.
const REPORTED_MAX: usize = 2_000;

/// What the controller keeps of the reports.
#[derive(Debug, Default)]
pub(super) struct Reported {
    last: BTreeMap<NodeId, LoadReport>,
    of_nodes: Traffic<NodeId>,
    of_partitions: Traffic<TopicPartition>,
}

/// What the balance knows of single partitions.
#[derive(Debug, Default)]
pub(crate) struct PartitionLoads {
    pub(crate) unsequenced: BTreeSet<TopicPartition>,
    /// Bytes per second.
    pub(crate) traffic: BTreeMap<TopicPartition, u64>,
}

impl Reported {
    pub(super) fn add(&mut self, node: NodeId, mut report: LoadReport, now: UptimeMs) {
        self.of_nodes.add(report.written.iter().map(|(_, bytes)| (node, *bytes)), now);
        self.of_partitions.add(report.written.drain(..).take(REPORTED_MAX), now);
        self.last.insert(node, report);
    }

    pub(super) fn keep_running(&mut self, metadata: &Metadata) {
        self.last.retain(|id, _| metadata.node(*id).is_some_and(|node| node.state.serves()));
    }

    /// A broker without a report counts as the fullest one, short of tight: nothing moves to it or
    /// from it on a guess.
    pub(super) fn loads(&self, nodes: impl Iterator<Item = NodeId>) -> Loads {
        let fullest = self.last.values().map(|report| report.fullness).max().unwrap_or_default();
        let fullness = |id| {
            self.last.get(&id).map_or(fullest.min(Fullness::Filling), |report| report.fullness)
        };
        let rates = self.of_nodes.rates();
        nodes.map(|id| (id, (fullness(id), rates.get(&id).copied().unwrap_or(0)))).collect()
    }
}

impl ControllerState {
    /// The report for the next heartbeat, if one is due. `look` returns the loaded partitions, and
    /// the use of the disk.
    pub fn report_load(
        &self,
        now: UptimeMs,
        look: impl FnOnce() -> (Vec<Arc<Partition>>, Fullness),
    ) -> Option<LoadReport> {
        let (_, due) = &mut *self.report_due.lock();
        if now < *due {
            return None;
        }
        *due = UptimeMs(now.0 + REPORT_EVERY_MS);
        let is_recent = |at| now.since(at) < RECENT_MS;
        let (led, fullness) = look();
        let found = led.iter().filter(|leader| leader.unsequenced_at().is_some_and(is_recent));
        let unsequenced = found.map(|leader| leader.id()).take(REPORTED_MAX).collect();
        let written = led.iter().map(|leader| (leader.id(), leader.take_written()));
        let mut written: Vec<_> = written.filter(|(_, bytes)| *bytes > 0).collect();
        written.sort_by_key(|(_, bytes)| Reverse(*bytes));
        written.truncate(REPORTED_MAX);
        Some(LoadReport { unsequenced, written, fullness })
    }

    /// A new controller gets the report at once, before its first look at the balance.
    pub(super) fn report_to(&self, term: u64) {
        let mut due = self.report_due.lock();
        if due.0 != term {
            *due = (term, UptimeMs(0));
        }
    }

    /// What all leaders have reported. Empty unless this broker is the controller.
    pub(crate) fn partition_loads(&self) -> PartitionLoads {
        let active = self.active.lock();
        let of = |Reported { last, of_partitions, .. }: &Reported| PartitionLoads {
            unsequenced: last.values().flat_map(|report| &report.unsequenced).copied().collect(),
            traffic: of_partitions.rates(),
        };
        active.as_ref().map(|active| of(&active.reported)).unwrap_or_default()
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
            let load =
                unsequenced.map(|unsequenced| LoadReport { unsequenced, ..LoadReport::default() });
            state.heard(BeatRequest { load, ..beat(node, 1) }, UptimeMs(10));
            assert_eq!(
                state.partition_loads().unsequenced,
                expected.into_iter().map(fake::partition).collect()
            );
        }
    }
}
