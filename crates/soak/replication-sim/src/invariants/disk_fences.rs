//! No node is fenced for a hanging disk if the disks of other replicas hang too, because the
//! partition would lose its quorum.

use walrus_controller::liveness::{Fence, FenceReason};

use crate::{node::Node, raft::Record, world::World};

/// What a controller cannot know yet: the age of a heartbeat plus a flush that began to hang before
/// it.
const UNKNOWN_MS: u64 = 2_500;

impl World {
    pub(crate) fn check_disk_fence(&mut self, applied: usize, fence: &Fence) {
        if matches!(fence.why, FenceReason::StuckFlush { .. }) {
            self.counts.stuck_fences += 1;
            self.raft.opened(applied).for_each(|record| self.check_works_without(record, fence));
        }
    }

    fn check_works_without(&self, record: &Record, fence: &Fence) {
        let hangs = |node: &Node| node.flush_age(self.now) > UNKNOWN_MS;
        let others = record.open.replicas.iter().filter(|member| member.node != fence.node);
        let works = others.filter(|member| {
            let node = self.nodes.iter().find(|node| node.id == member.node);
            !node.is_some_and(hangs)
        });
        let is_member = record.open.replicas.iter().any(|member| member.node == fence.node);
        let works = works.count();
        let needed = record.fences_needed();
        must!(
            !is_member || works >= needed,
            "{} is fenced for its disk, and only {works} of {needed} others work",
            fence.node
        );
    }
}
