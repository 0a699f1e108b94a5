//! Full, slow and hanging disks: of this broker, and of all brokers for the controller.

use std::collections::BTreeSet;

use walrus_controller::liveness::Fence;
use walrus_metadata::{Metadata, Open};
use walrus_replication::UptimeMs;
use walrus_types::NodeId;

use super::{ActiveTerm, ControllerState, heard};
use crate::nodes::NodeReports;

impl ControllerState {
    /// Whether the disk counts as full. `room` is what producers may still append before they reach
    /// the reserve.
    pub fn disk_is_full(&self, room: u64, reserve: u64, now: UptimeMs) -> bool {
        self.disk.lock().look(room, reserve, now)
    }

    /// Brokers that should not lead partitions, because their disks are full or slow.
    pub fn troubled_disks(&self, now: UptimeMs) -> BTreeSet<NodeId> {
        let active = self.active.lock();
        let Some(ActiveTerm { watch, reported, reach, .. }) = active.as_ref() else {
            return BTreeSet::new();
        };
        let NodeReports { full_disks, slow_disks, .. } = heard(watch, reported, reach, now);
        full_disks.iter().chain(&slow_disks).copied().collect()
    }

    /// The fence of a broker whose flush hangs, if every partition can continue without it.
    pub fn stuck_disk(&self, metadata: &Metadata, now: UptimeMs) -> Option<Fence> {
        let mut active = self.active.lock();
        let watch = match active.as_mut() {
            Some(active) if now <= *active.quorum_until.borrow() => &mut active.watch,
            _ => return None,
        };
        let stuck = watch.stuck_disk(now)?;
        let spares = |open: &Open| {
            stuck.spares(
                open.replicas.iter().map(|replica| replica.node),
                usize::from(open.write_quorum),
            )
        };
        let is_spared = metadata.partitions().all(|(_, chain)| spares(chain.open()));
        if is_spared { watch.condemn(&stuck, now) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use walrus_controller::liveness::Heartbeat;
    use walrus_testing::metadata as fake;

    use super::*;
    use crate::controller::{
        messages::BeatRequest,
        state::tests::{active_controller, beat},
    };

    /// Brokers 1 to 3 send heartbeats; `age` returns the age of their oldest flush.
    fn flushing(metadata: &Metadata, until: u64, age: impl Fn(i32, u64) -> u64) -> Option<Fence> {
        let state = active_controller(metadata);
        state.quorum_until(UptimeMs(u64::MAX));
        for now in (0..=until).step_by(100) {
            for node in 1..=3 {
                let BeatRequest { beat, lag, node: id, load } = beat(node, 1);
                let beat = Heartbeat { flush_age_ms: age(node, now), ..beat };
                state.heard(BeatRequest { node: id, beat, lag, load }, UptimeMs(now));
            }
        }
        state.stuck_disk(metadata, UptimeMs(until))
    }

    #[test]
    fn a_node_is_fenced_for_its_disk_when_no_partition_needs_it() {
        let metadata = fake::cluster(3, 4);
        let second_is_slow = |node, now| if node == 2 { now } else { 0 };
        let fence =
            flushing(&metadata, 2_100, second_is_slow).expect("two others have quick disks");
        assert_eq!(fence.node, NodeId(2));
        assert_eq!(flushing(&metadata, 2_000, second_is_slow), None);
        assert_eq!(flushing(&metadata, 3_000, |_, now| now), None, "all are slow alike");
        let two = |node, now| if node == 1 { 0 } else { now };
        assert_eq!(flushing(&metadata, 3_000, two), None, "one is no quorum");
    }

    #[test]
    fn leases_leave_disks_that_are_full_or_slower_than_others() {
        let state = active_controller(&fake::cluster(3, 1));
        state.quorum_until(UptimeMs(u64::MAX));
        let says = |node, disk_full, flush_age_ms| {
            let BeatRequest { beat, lag, node, load } = beat(node, 1);
            let beat = Heartbeat { disk_full, flush_age_ms, ..beat };
            state.heard(BeatRequest { node, beat, lag, load }, UptimeMs(10)).full_disks
        };
        says(1, false, 0);
        says(2, true, 0);
        assert_eq!(says(3, false, 1_001), [NodeId(2), NodeId(3)], "every node is told");
        assert_eq!(state.troubled_disks(UptimeMs(20)), BTreeSet::from([NodeId(2), NodeId(3)]));
    }
}
