//! Keeps the positions of a group before the cuts of its partitions.
//!
//! After a cut, new records get the offsets of lost ones. A position from before the cut that lies
//! beyond it would make the group skip them. Each position has an epoch, which shows which cuts came
//! after it, so the rule can be applied any number of times.

use super::{Group, Phase};
use crate::{
    in_flight::Context,
    offsets::{CommittedOffset, NamedPartition},
    records::Record,
    topics::Topics,
    typed::Typed,
};

/// What a pass over the positions of a group has found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Pass {
    /// Members may be reading at offsets that mean other records now.
    pub(crate) misleads_members: bool,
    /// Some records cannot be written yet, so the pass has to be repeated.
    pub(crate) is_unfinished: bool,
}

/// Lowers `offset` to the cuts that came after it, and notes that it has seen them. Returns whether
/// its consumer may be beyond a cut.
pub(super) fn follow_cuts(
    offset: &mut CommittedOffset,
    (topic, partition): &NamedPartition,
    topics: &dyn Topics,
) -> bool {
    let cut = offset.epoch().and_then(|epoch| topics.lost_from(topic, *partition, epoch));
    // A client that sends no leader epochs cannot notice that it has read beyond a cut.
    let is_unaware = offset.committed_in.is_some();
    let is_misled = cut.is_some_and(|cut| offset.lower_to(cut) || is_unaware);
    if is_misled || offset.epoch().is_none() {
        offset.committed_in = topics.open_epoch(topic, *partition);
    }
    is_misled
}

impl Group {
    pub(crate) fn obey_cuts(&mut self, context: &mut Context<'_>) -> Pass {
        let mut pass = Pass::default();
        if self.phase == Phase::Dead {
            return pass;
        }
        if let Some(Typed::Share(share)) = &mut self.typed {
            share.follow_cuts(context.topics);
            self.save_typed(context);
        }
        for (named, pending) in self.offsets.pending_mut() {
            pass.misleads_members |= follow_cuts(pending, named, context.topics);
        }
        let mut records = Vec::new();
        for (named, mut offset) in self.offsets_before_cuts(context.topics) {
            let before = offset.clone();
            if !follow_cuts(&mut offset, &named, context.topics) {
                continue;
            }
            pass.misleads_members = true;
            if self.is_changing(&named, context) {
                // The old epoch stays, so that the next pass finds the offset again.
                offset = CommittedOffset { offset: offset.offset, ..before };
                pass.is_unfinished = true;
            } else {
                let key = self.key(named.clone());
                records.push(Record::Offset { key, value: Some(offset.clone()) });
            }
            self.offsets.put(named, offset);
        }
        self.append_followed(records, context);
        pass
    }

    fn offsets_before_cuts(&self, topics: &dyn Topics) -> Vec<(NamedPartition, CommittedOffset)> {
        let mut found = Vec::new();
        for (topic, partition, offset) in self.offsets.iter() {
            if offset
                .epoch()
                .is_some_and(|epoch| topics.lost_from(topic, partition, epoch).is_some())
            {
                found.push(((topic.to_owned(), partition), offset.clone()));
            }
        }
        found
    }

    /// Whether a record for this offset would overwrite a later change in the log: one that is in
    /// flight, or that belongs to an open transaction.
    pub(super) fn is_changing(&self, named: &NamedPartition, context: &Context<'_>) -> bool {
        context.in_flight.changes_offset(&self.id, named)
            || self.offsets.pending().any(|(pending, ..)| pending == named)
    }

    /// Removes all members. They join again, and continue at the committed offsets. The members of
    /// a share group have no positions of their own, and stay.
    pub(crate) fn dismiss_members(&mut self, context: &mut Context<'_>) {
        if let Some(Typed::Streams(streams)) = &mut self.typed {
            streams.roster.remove_all(context.at);
            self.save_typed(context);
        } else if let Some(consumers) = &mut self.consumers {
            consumers.remove_all(context.at.wall);
            self.save(None, context);
        } else if !self.members.is_empty() {
            for id in self.members.keys().cloned().collect::<Vec<_>>() {
                self.remove(&id, context);
            }
            self.member_left(context);
        }
    }
}
