//! What really happened, and the rules that it must satisfy, one per file. `I1` to `I8` are in
//! `docs/internals/rules.md`, and the TLA+ model in `tests/spec` has them under the same names.
//!
//! A broken rule panics with a message that begins with its name.

/// Like `assert!`, unless only what clients see is checked.
macro_rules! must {
    ($held:expr, $($why:tt)+) => {
        let is_held: bool = $held;
        if !is_held && !$crate::invariants::are_muted() {
            panic!($($why)+);
        }
    };
}

mod acked_stays;
mod committed_on_quorum;
mod disk_fences;
mod end_decided_once;
mod fence_meets_quorum;
mod leases;
mod no_gap;
mod nothing_past_end;
mod one_writer;
mod prefix;
mod reads_agree;
mod sealed_on_quorum;
mod sequences;

use std::{cell::Cell, collections::BTreeMap};

use walrus_metadata::{Placement, Reason, Roll};
use walrus_replication::{ProducerTable, ReplicaId};
use walrus_types::{Epoch, Offset, ProducerId, Sequence, batch::BatchHeader};

use crate::{
    message::Key,
    node::Node,
    raft::{Chain, Record},
};

thread_local! {
    static MUTED: Cell<bool> = const { Cell::new(false) };
}

fn are_muted() -> bool {
    MUTED.get()
}

/// Turns the invariants off. A bug must then show in what clients see.
pub(crate) fn mute(on: bool) {
    MUTED.set(on);
}

#[derive(Default)]
pub(crate) struct Truth {
    /// Each batch that a leader wrote, by segment and offset.
    written: BTreeMap<(Epoch, Offset), BatchHeader>,
    /// Every batch that any node has reported as committed, in order.
    visible: Vec<BatchHeader>,
    /// The number of each producer's next record.
    next: BTreeMap<ProducerId, Sequence>,
    /// The acknowledged offset of each batch.
    acked: BTreeMap<Key, Offset>,
    /// The high watermark that the leader of each segment reached.
    commits: BTreeMap<Epoch, Offset>,
    /// When each segment was sealed.
    pub(super) sealed_at: BTreeMap<Epoch, u64>,
    ends: BTreeMap<Epoch, Offset>,
}

impl Truth {
    pub(crate) fn visible_end(&self) -> Offset {
        self.visible.last().map_or(Offset::ZERO, BatchHeader::end)
    }

    /// The node that still has the replica's disk.
    fn keeper(nodes: &[Node], member: ReplicaId) -> Option<&Node> {
        nodes.iter().find(|node| node.disk.storage == member.storage)
    }

    /// The number of replicas with everything below `end` on disk. A disk that was lost since then
    /// counts.
    fn holders(nodes: &[Node], record: &Record, end: Offset) -> usize {
        let holds = |member: &&ReplicaId| {
            end == record.open.base
                || Self::keeper(nodes, **member)
                    .is_none_or(|node| node.disk.durable(record.seg()) >= end)
        };
        record.open.replicas.iter().filter(holds).count()
    }

    /// Everything in this segment below `end` is committed now.
    fn reveal(&mut self, record: &Record, end: Offset) {
        while self.visible_end() < end {
            let at = self.visible_end();
            must!(at >= record.open.base, "I6: a hole before a visible batch");
            let batch = self.written.get(&(record.open.epoch, at));
            let batch = *batch.expect("what is committed was written");
            must!(batch.end() <= end, "{end} is inside a batch");
            self.check_sequence(&batch);
            self.visible.push(batch);
        }
    }

    /// A leader raises its high watermark to `commit`.
    pub(crate) fn committed(&mut self, nodes: &[Node], record: &Record, commit: Offset) {
        Self::check_commit(nodes, record, commit);
        Self::check_commit_below_end(record, commit);
        self.commits.insert(record.open.epoch, commit);
        self.reveal(record, commit);
    }

    /// A Roll was applied that sealed the segment `record`.
    pub(crate) fn rolls(&mut self, nodes: &[Node], record: &Record, roll: &Roll, now: u64) {
        self.check_decided(record, roll.sealed.end);
        self.check_nothing_lost(record, roll.sealed.end);
        if roll.reason == Reason::Failover {
            Self::check_fences(nodes, record);
        }
        self.sealed_at.insert(record.open.epoch, now);
        Self::check_sealed(nodes, record, roll);
        self.reveal(record, roll.sealed.end);
        self.check_no_gap(roll.sealed.end);
    }

    /// Whether a node may lose its disk: another disk has all committed batches, and enough
    /// replicas remain to seal the open segment. Walrus does not promise more.
    pub(crate) fn can_lose(&self, nodes: &[Node], chain: &Chain, lost: ReplicaId) -> bool {
        chain.records.iter().all(|record| {
            let others = || {
                let others = record.open.replicas.iter().filter(|member| **member != lost);
                others.filter_map(|member| Self::keeper(nodes, *member))
            };
            let visible = record.end.unwrap_or(self.visible_end()).min(self.visible_end());
            let holds = |node: &Node| {
                visible <= record.open.base || node.disk.durable(record.seg()) >= visible
            };
            let enough = others().count() >= record.fences_needed();
            others().any(holds) && (enough || record.end.is_some())
        })
    }

    /// Whether enough replicas of the new segment still have their disks to seal it. No node can
    /// know this, so it is not a rule; without it the world could not end.
    pub(crate) fn can_be_sealed(nodes: &[Node], roll: &Roll) -> bool {
        let Placement { replicas, write_quorum, .. } = &roll.next;
        let kept = replicas.iter().filter(|member| Self::keeper(nodes, **member).is_some());
        kept.count() > replicas.len() - usize::from(*write_quorum)
    }

    /// The producer table that a replica without one gets from another node.
    pub(crate) fn table(&self, upto: Offset) -> ProducerTable {
        let mut table = ProducerTable::default();
        for batch in self.visible.iter().take_while(|batch| batch.end() <= upto) {
            table.appended(batch);
            table.committed(table.end());
        }
        table
    }
}
