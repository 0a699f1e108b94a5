//! The rules for the chain of a mirror: its epochs, the switch of its writer, and the two steps
//! after which it goes on at another offset than its end.

use std::sync::Arc;

use walrus_types::{Epoch, Offset, TopicPartition, planted};

use crate::{
    Chain, Cleaned, LinkRefusal, Metadata, PartitionStep, Reason, Roll, SegmentKey,
    limits::OFFSETS,
    link::{Cut, EPOCH_LEAD, Stage},
    recovery::EPOCH_JUMP,
};

/// A source with a greater epoch would leave too few for the mirror.
const SOURCE_EPOCH_MAX: i32 = i32::MAX - 100 * EPOCH_JUMP;

/// The epoch for a mirror whose source has `theirs`.
pub(super) fn above(theirs: Epoch) -> Result<Epoch, LinkRefusal> {
    let lead = if planted::is("mirror-epoch-too-low") { 0 } else { EPOCH_LEAD };
    (theirs.0 <= SOURCE_EPOCH_MAX).then(|| Epoch(theirs.0.max(0) + lead)).ok_or(LinkRefusal::Range)
}

impl Metadata {
    pub(super) fn step_partition(
        &mut self,
        link: &str,
        id: TopicPartition,
        expected: Epoch,
        step: &PartitionStep,
    ) -> Result<(), LinkRefusal> {
        let linked = self.topic(id.topic).and_then(|topic| topic.linked());
        let stage = linked.filter(|it| it.link == link).ok_or(LinkRefusal::Changed)?.stage;
        let chain = self.partition_mut(id).filter(|chain| chain.open.key.epoch == expected);
        let chain = chain.ok_or(LinkRefusal::Changed)?;
        match *step {
            PartitionStep::Stop(ref why) => chain.linked_mut().stop = Some(why.clone()),
            PartitionStep::Switch(to, at)
                if to == stage && chain.is_mirror() != (to == Stage::Mirror) =>
            {
                chain.linked_mut().switch_at = Some(at);
            }
            _ if !chain.is_mirror() || expected.0 == i32::MAX => return Err(LinkRefusal::Changed),
            PartitionStep::Stale => chain.linked_mut().is_stale = true,
            PartitionStep::Outrank(theirs) => chain.linked_mut().epoch_min = Some(above(theirs)?),
            PartitionStep::Skip(to)
                if (to > chain.open.key.base.max(chain.log_start)
                    || planted::is("skip-goes-back"))
                    && OFFSETS.contains(&to) =>
            {
                chain.log_start = to;
                chain.reopen(to);
            }
            PartitionStep::Rewind { diverged, from, at } if stage == Stage::Mirror => {
                let oldest =
                    chain.chain().map(|it| it.key().epoch).fold(chain.leader_epoch(), Epoch::min);
                chain.linked_mut().rewound =
                    Some(Cut { offset: diverged, epochs: oldest..expected.next() });
                let base = chain.rewound_end(from.min(diverged).max(Offset::ZERO));
                chain.log_start = chain.log_start.min(base);
                chain.reopen(base);
                let linked = self.topic_mut(id.topic).linked.as_mut().expect("it has a stage");
                let linked = Arc::make_mut(linked);
                (linked.since, linked.verified) = (at, None);
            }
            PartitionStep::Switch(..) | PartitionStep::Skip(_) | PartitionStep::Rewind { .. } => {
                return Err(LinkRefusal::Changed);
            }
        }
        Ok(())
    }
}

impl Chain {
    /// Where the log ends without the segment that has `from`, and all later ones.
    pub fn rewound_end(&self, from: Offset) -> Offset {
        self.segment_at(from).map_or(from, |it| it.key().base.max(self.log_start).min(from))
    }

    /// Replaces the open segment by an empty one at `base`, and keeps only what is before that.
    fn reopen(&mut self, base: Offset) {
        let start = self.log_start;
        let epoch = self.open.key.epoch.next();
        for (key, sealed) in &self.sealed.clone() {
            if sealed.end > base || sealed.end <= start {
                self.sealed.remove(key);
            }
        }
        self.forget_outdated();
        let losses = self.losses.iter().filter(|(_, loss)| (start..base).contains(&loss.from));
        self.losses = losses.map(|(key, loss)| (*key, *loss)).collect();
        self.inherited_state.take_if(|_| self.inherited.iter().any(|one| one.end > base));
        for one in Arc::make_mut(&mut self.inherited) {
            (one.end, one.named_end) = (one.end.min(base), one.named_end.min(base));
        }
        if let Some(compaction) = self.compaction.as_mut().map(Arc::make_mut) {
            (compaction.run, compaction.by) = (compaction.run.saturating_add(1), None);
            compaction.cleaned = Cleaned::default();
        }
        (self.open.key, self.open.reason) = (SegmentKey::original(base, epoch), Reason::Created);
        self.led_since = Some(epoch);
        let linked = self.linked_mut();
        (linked.reopened, linked.switch_at, linked.stop) = (Some(epoch), None, None);
        linked.is_stale &= start < base;
    }

    /// Gives the segment that `roll` has just opened its writer and its epoch.
    pub(super) fn after_linked_roll(&mut self, roll: &Roll) {
        let Some(linked) = self.linked.as_mut().map(Arc::make_mut) else { return };
        let SegmentKey { base, epoch: next, .. } = self.open.key;
        let mut epoch = linked.epoch_min.take().map_or(next, |least| least.max(next));
        // Such a roll takes batches of the old writer along.
        if linked.switch_at.take() == Some(base) && roll.reason != Reason::QuorumLost {
            linked.is_mirror = !linked.is_mirror;
            linked.cut = None;
            if !linked.is_mirror {
                epoch.0 = epoch.0.saturating_add(EPOCH_JUMP);
                linked.cut = Some(Cut { offset: base, epochs: Epoch(0)..epoch });
            }
        }
        if epoch > next {
            (self.open.key.epoch, self.led_since) = (epoch, Some(epoch));
        }
    }
}
