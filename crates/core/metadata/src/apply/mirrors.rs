//! The rules for the chain of a mirror: its epochs, the switch of its writer, and the two steps
//! after which it continues at another offset than its end, a skip and a rewind.

use std::sync::Arc;

use walrus_types::{Epoch, Offset, TimestampMs, TopicId, TopicPartition, planted};

use crate::{
    Chain, Cleaned, LinkRefusal, Metadata, PartitionStep, Reason, Roll, SegmentKey,
    limits::OFFSETS,
    link::{Cut, EPOCH_LEAD, Stage},
    recovery::EPOCH_JUMP,
};

/// A source with a greater epoch would leave too few for the mirror.
const SOURCE_EPOCH_MAX: i32 = i32::MAX - 100 * EPOCH_JUMP;

/// The least epoch for a mirror whose source has `source_epoch`. A source without epochs has -1.
pub(super) fn epoch_above(source_epoch: Epoch) -> Result<Epoch, LinkRefusal> {
    if source_epoch.0 > SOURCE_EPOCH_MAX {
        return Err(LinkRefusal::Range);
    }
    let lead = if planted::is("mirror-epoch-too-low") { 0 } else { EPOCH_LEAD };
    Ok(Epoch(source_epoch.0.max(0) + lead))
}

impl Metadata {
    /// Applies a step that was decided while the open segment had the epoch `expected`.
    pub(super) fn step_partition(
        &mut self,
        link: &str,
        id: TopicPartition,
        expected: Epoch,
        step: &PartitionStep,
    ) -> Result<(), LinkRefusal> {
        let stage = self.stage_in_link(link, id.topic).ok_or(LinkRefusal::Changed)?;
        let chain = self.partition_mut(id).ok_or(LinkRefusal::Changed)?;
        require_unchanged(chain.open.key.epoch == expected)?;
        match step {
            // A reversed partition can stop too, and a demoted one switches to being a mirror.
            PartitionStep::Stop(why) => chain.linked_mut().stop = Some(why.clone()),
            PartitionStep::Switch(for_stage, at) => {
                require_unchanged(*for_stage == stage && chain.awaits_switch(stage))?;
                chain.linked_mut().switch_at = Some(*at);
            }
            PartitionStep::Stale => {
                chain.require_mirror()?;
                chain.linked_mut().is_stale = true;
            }
            PartitionStep::Outrank(source_epoch) => {
                chain.require_mirror()?;
                chain.linked_mut().epoch_min = Some(epoch_above(*source_epoch)?);
            }
            PartitionStep::Skip(to) => {
                chain.require_mirror()?;
                chain.skip_to(*to)?;
            }
            PartitionStep::Rewind { diverged, from, at } => {
                chain.require_mirror()?;
                require_unchanged(stage == Stage::Mirror)?;
                chain.rewind(*diverged, *from);
                self.note_rewind(id.topic, *at);
            }
        }
        Ok(())
    }

    /// The stage of a topic, if it belongs to `link`.
    fn stage_in_link(&self, link: &str, topic: TopicId) -> Option<Stage> {
        let linked = self.topic(topic)?.linked()?;
        (linked.link == link).then_some(linked.stage)
    }

    /// An earlier comparison with the source says nothing about a topic that was rewound.
    fn note_rewind(&mut self, topic: TopicId, at: TimestampMs) {
        let linked = self.topic_mut(topic).linked.as_mut().expect("the caller has found its stage");
        let linked = Arc::make_mut(linked);
        linked.since = at;
        linked.verified = None;
    }
}

impl Chain {
    /// Where the log ends without the segment that has `from`, and without all later ones.
    pub fn rewound_end(&self, from: Offset) -> Offset {
        let Some(segment) = self.segment_at(from) else { return from };
        let first_readable = segment.key().base.max(self.log_start);
        first_readable.min(from)
    }

    /// Whether the open segment has another writer than `stage` asks for.
    pub(crate) fn awaits_switch(&self, stage: Stage) -> bool {
        let should_be_mirror = stage == Stage::Mirror;
        self.is_mirror() != should_be_mirror
    }

    /// Gives the segment that `roll` has just opened its writer and its epoch.
    pub(super) fn after_linked_roll(&mut self, roll: &Roll) {
        let Some(linked) = self.linked.as_mut().map(Arc::make_mut) else { return };
        let opened = self.open.key;
        let mut epoch = linked.epoch_min.take().map_or(opened.epoch, |min| min.max(opened.epoch));

        // A switch holds for one roll. After a roll at another offset the leader proposes it again.
        let is_at_switch = linked.switch_at.take() == Some(opened.base);
        // This roll carries batches of the old writer over into the new segment.
        let carries_batches = roll.reason == Reason::QuorumLost;
        if is_at_switch && !carries_batches {
            if linked.is_mirror {
                // Consumers may bring epochs of the source that the mirror has never seen.
                epoch = Epoch(epoch.0.saturating_add(EPOCH_JUMP));
                linked.is_mirror = false;
                linked.cut = Some(Cut { offset: opened.base, epochs: Epoch(0)..epoch });
            } else {
                linked.is_mirror = true;
                linked.cut = None;
            }
        }

        if epoch > opened.epoch {
            self.open.key.epoch = epoch;
            self.led_since = Some(epoch);
        }
    }

    /// Checks that the link writes the open segment, and that an epoch is left for another one.
    fn require_mirror(&self) -> Result<(), LinkRefusal> {
        require_unchanged(self.is_mirror() && self.open.key.epoch.0 < i32::MAX)
    }

    /// Drops all records, and continues at the later offset `to`.
    fn skip_to(&mut self, to: Offset) -> Result<(), LinkRefusal> {
        let is_ahead = to > self.open.key.base.max(self.log_start) || planted::is("skip-goes-back");
        require_unchanged(is_ahead && OFFSETS.contains(&to))?;
        self.log_start = to;
        self.reopen(to);
        Ok(())
    }

    /// See [`PartitionStep::Rewind`].
    fn rewind(&mut self, diverged: Offset, from: Offset) {
        // A consumer may have read the removed records in any epoch that the chain has.
        let epochs = self.chain().map(|segment| segment.key().epoch);
        let oldest = epochs.fold(self.leader_epoch(), Epoch::min);
        let cut = Cut { offset: diverged, epochs: oldest..self.open.key.epoch.next() };
        self.linked_mut().rewound = Some(cut);

        let base = self.rewound_end(from.min(diverged).max(Offset::ZERO));
        self.log_start = self.log_start.min(base);
        self.reopen(base);
    }

    /// Replaces the open segment by an empty one at `base`, and keeps only what is before that.
    fn reopen(&mut self, base: Offset) {
        self.keep_before(base);
        self.restart_compaction();

        let epoch = self.open.key.epoch.next();
        self.open.key = SegmentKey::original(base, epoch);
        self.open.reason = Reason::Created;
        self.led_since = Some(epoch);

        let has_records = self.log_start < base;
        let linked = self.linked_mut();
        linked.reopened = Some(epoch);
        linked.switch_at = None;
        linked.stop = None;
        // An empty log has no record that a missed tombstone should have deleted.
        if !has_records {
            linked.is_stale = false;
        }
    }

    /// Drops the sealed segments that are not between the log start offset and `end`, and all that
    /// the chain records about their offsets.
    fn keep_before(&mut self, end: Offset) {
        let start = self.log_start;
        for (key, sealed) in &self.sealed.clone() {
            if sealed.end > end || sealed.end <= start {
                self.sealed.remove(key);
            }
        }
        self.forget_outdated();
        let losses = self.losses.iter().filter(|(_, loss)| (start..end).contains(&loss.from));
        self.losses = losses.map(|(key, loss)| (*key, *loss)).collect();
        self.cut_inherited(end);
    }

    /// The new number of the run rejects what a running compaction has made of the old segments.
    fn restart_compaction(&mut self) {
        let Some(compaction) = self.compaction.as_mut().map(Arc::make_mut) else { return };
        compaction.run = compaction.run.saturating_add(1);
        compaction.by = None;
        compaction.cleaned = Cleaned::default();
    }
}

/// Rejects a step that has been overtaken by another change of its partition.
fn require_unchanged(holds: bool) -> Result<(), LinkRefusal> {
    if holds { Ok(()) } else { Err(LinkRefusal::Changed) }
}
