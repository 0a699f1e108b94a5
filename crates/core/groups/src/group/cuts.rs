//! Keeps the positions of a group before the cuts of its partitions.
//!
//! After a cut, new records get the offsets of lost ones. A position from before the cut that lies
//! beyond it would make the group skip them. Each position has an epoch, which shows which cuts came
//! after it, so the rule can be applied any number of times.

use walrus_types::{Offset, planted};

use super::{Group, Phase};
use crate::{
    in_flight::{Change, Context},
    offsets::{CommittedOffset, NamedPartition},
    records::Record,
    topics::Topics,
    typed::Typed,
};

/// What a pass over the positions of a group has found.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Findings {
    /// Members may be reading at offsets that mean other records now, so they have to join again.
    pub(crate) misleads_members: bool,
    /// Some records cannot be written yet, so the pass has to be repeated.
    pub(crate) is_unfinished: bool,
}

impl Findings {
    /// What this pass or the other one has found.
    pub(crate) const fn or(self, other: Self) -> Self {
        Self {
            misleads_members: self.misleads_members || other.misleads_members,
            is_unfinished: self.is_unfinished || other.is_unfinished,
        }
    }
}

impl CommittedOffset {
    /// Lowers the offset to the cuts that came after it, and notes that it has seen them. Returns
    /// whether its consumer may be beyond a cut.
    pub(super) fn follow_cuts(&mut self, named: &NamedPartition, cluster: &dyn Topics) -> bool {
        let (topic, partition) = named;
        let mut is_misled = false;
        if let Some(cut) = self.later_cut(topic, *partition, cluster) {
            let was_beyond = self.lower_to(cut);
            // A client that sends no leader epochs cannot notice that it has read beyond a cut,
            // even if its last commit lies before it.
            let sends_no_epochs = self.committed_in.is_some();
            is_misled = was_beyond || sends_no_epochs;
        }
        // With the current epoch, the offset is only compared with later cuts.
        if is_misled || self.epoch().is_none() {
            self.committed_in = cluster.open_epoch(topic, *partition);
        }
        is_misled
    }

    /// The lowest cut of its partition that came after the commit.
    fn later_cut(&self, topic: &str, partition: i32, cluster: &dyn Topics) -> Option<Offset> {
        if planted::is("commit-not-lowered") {
            return None;
        }
        cluster.lost_from(topic, partition, self.epoch()?)
    }
}

impl Group {
    /// Takes all offsets and queues of the group back to the cuts of their partitions.
    pub(crate) fn follow_cuts(&mut self, context: &mut Context<'_>) -> Findings {
        if self.phase == Phase::Dead {
            return Findings::default();
        }
        if let Some(Typed::Share(share)) = &mut self.typed {
            share.follow_cuts(context.topics);
            self.save_typed(context);
        }
        let of_pending = self.lower_pending_offsets(context.topics);
        let of_committed = self.lower_committed_offsets(context);
        of_pending.or(of_committed)
    }

    /// Lowers the offsets of open transactions. This happens only in memory, because a record for
    /// them would have to be part of their transaction.
    fn lower_pending_offsets(&mut self, cluster: &dyn Topics) -> Findings {
        let mut findings = Findings::default();
        for (named, pending) in self.offsets.pending_mut() {
            findings.misleads_members |= pending.follow_cuts(named, cluster);
        }
        findings
    }

    fn lower_committed_offsets(&mut self, context: &mut Context<'_>) -> Findings {
        let mut findings = Findings::default();
        let mut records = Vec::new();
        for (named, old) in self.offsets_with_later_cuts(context.topics) {
            let mut new = old.clone();
            if !new.follow_cuts(&named, context.topics) {
                continue;
            }
            findings.misleads_members = true;
            if self.is_changing(&named, context) {
                // Clients get the lower offset at once. It keeps its old epoch, so that the next
                // pass finds it again and writes its record.
                self.offsets.put(named, CommittedOffset { offset: new.offset, ..old });
                findings.is_unfinished = true;
            } else {
                records.push(self.put_offset(named, new));
            }
        }
        self.append_followed(records, context);
        findings
    }

    /// Copies of the committed offsets whose partition was cut after their commit.
    fn offsets_with_later_cuts(
        &self,
        cluster: &dyn Topics,
    ) -> Vec<(NamedPartition, CommittedOffset)> {
        let mut found = Vec::new();
        for (topic, partition, offset) in self.offsets.iter() {
            if offset.later_cut(topic, partition, cluster).is_some() {
                found.push(((topic.to_owned(), partition), offset.clone()));
            }
        }
        found
    }

    /// Sets a committed offset at once, and returns its record for [`Group::append_followed`].
    pub(super) fn put_offset(&mut self, named: NamedPartition, offset: CommittedOffset) -> Record {
        let record = Record::Offset { key: self.key(named.clone()), value: Some(offset.clone()) };
        self.offsets.put(named, offset);
        record
    }

    /// Writes the records of positions that have changed in memory already. No client waits for them.
    pub(super) fn append_followed(&mut self, records: Vec<Record>, context: &mut Context<'_>) {
        if !records.is_empty() && self.phase != Phase::Dead {
            self.append(context, Change::Followed, records);
        }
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
            let ids: Vec<String> = self.members.keys().cloned().collect();
            for id in ids {
                self.remove(&id, context);
            }
            self.member_left(context);
        }
    }
}
