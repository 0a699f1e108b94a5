//! All nodes serve the same batch for an offset, and a committed batch stays committed.

use walrus_types::{Offset, ProducerId, Sequence, batch::BatchHeader};

use super::Truth;
use crate::{message::key, node::Node, world::World};

/// In a playbook one check in this many milliseconds is enough, because the comparison covers all
/// batches since the last one.
const CHECKED_EVERY: u64 = 16;

fn place(batch: &BatchHeader) -> (Offset, Offset, (ProducerId, Sequence)) {
    (batch.base_offset, batch.end(), key(batch))
}

impl World {
    /// Compares the batches that a node would serve and that were not compared before.
    pub(crate) fn check_reads(&mut self, at: usize) {
        // A long playbook has thousands of segments.
        if self.playbook.is_some() && !self.now.is_multiple_of(CHECKED_EVERY) {
            return;
        }
        let Node { disk, memory, .. } = &mut self.nodes[at];
        for (seg, replica) in &memory.replicas {
            let record = self.raft.record(*seg).unwrap();
            let truth = &self.truths[seg.part];
            truth.check_served(record, replica);
            let served = disk.unchecked(*seg, replica.readable_end());
            if let Some(first) = served.first() {
                truth.check_same(first.base_offset, served);
            }
        }
    }
}

impl Truth {
    /// Checks the batches that a consumer received.
    pub(crate) fn check_read(&self, from: Offset, read: &[BatchHeader]) {
        let end = read.last().map_or(from, BatchHeader::end);
        must!(end <= self.visible_end(), "{end} was read, {} is visible", self.visible_end());
        self.check_same(from, read);
    }

    fn check_same(&self, from: Offset, served: &[BatchHeader]) {
        let first = self.visible.partition_point(|old| old.end() <= from);
        for (mine, theirs) in served.iter().zip(&self.visible[first..]) {
            must!(place(mine) == place(theirs), "two nodes serve different batches");
        }
    }
}
