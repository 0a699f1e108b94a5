//! Takes the positions in a deleted topic away from a group, and gives them back after an undelete.
//! In between they are on the group's shelf, where no client sees them.

use std::collections::BTreeSet;

use walrus_queues::Saved;
use walrus_types::{PartitionIndex, TimestampMs, TopicPartition};

use super::{Group, Phase, cuts::Findings};
use crate::{
    in_flight::Context,
    offsets::{CommittedOffset, IsGone, NO_LEADER_EPOCH, NamedPartition},
    records::Record,
    shelf::{Position, Shelved},
    topics::UndeletedTopic,
    typed::Typed,
};

impl Group {
    /// Moves the offsets and queues in deleted topics to the shelf.
    pub(crate) fn forget_topics(&mut self, is_gone: IsGone<'_>, context: &mut Context<'_>) {
        if self.phase == Phase::Dead {
            return;
        }
        if self.as_share().is_some() {
            self.shelve_queues(context);
        } else {
            self.shelve_offsets(is_gone, context);
        }
    }

    /// A queue knows the id of its topic, which also shows whether the name belongs to a new topic.
    fn shelve_queues(&mut self, context: &mut Context<'_>) {
        let Some(Typed::Share(share)) = &mut self.typed else { return };
        let cluster = context.topics;
        let is_gone = |id, name: &str| cluster.find(name).is_none_or(|topic| topic.id != id);
        let mut positions = Vec::new();
        for (id, queue) in share.remove_queues(is_gone) {
            positions.push(((queue.topic, id.partition.0), Position::Queue(queue.stored.saved)));
        }
        // The copies on the shelf reach the log before the queues are deleted there.
        self.shelve(positions, context);
        self.save_typed(context);
    }

    fn shelve_offsets(&mut self, is_gone: IsGone<'_>, context: &mut Context<'_>) {
        let mut positions = Vec::new();
        let mut gone = BTreeSet::new();
        for (topic, partition, offset) in self.offsets.iter() {
            let epoch = offset.epoch().map_or(NO_LEADER_EPOCH, |epoch| epoch.0);
            if is_gone(topic, epoch) {
                let named = (topic.to_owned(), partition);
                gone.insert(named.clone());
                positions.push((named, Position::Offset(offset.clone())));
            }
        }
        // Offsets that are not committed yet are deleted without a copy.
        for named @ (topic, _) in self.upcoming(context) {
            if is_gone(topic, NO_LEADER_EPOCH) {
                gone.insert(named.clone());
            }
        }
        self.shelve(positions, context);
        if !gone.is_empty() {
            self.forget(gone.into_iter().collect(), None, Vec::new(), context);
        }
    }

    /// Keeps positions for as long as their topic can be brought back, if it can at all.
    fn shelve(&mut self, positions: Vec<(NamedPartition, Position)>, context: &mut Context<'_>) {
        let Some(kept_ms) = context.topics.undelete_ms() else { return };
        let expires_at = TimestampMs(context.at.wall.0.saturating_add_unsigned(kept_ms));
        let mut records = Vec::new();
        for (named, position) in positions {
            self.shelf.insert(named.clone(), Shelved { position, expires_at });
            records.push(self.shelf_record(&named));
        }
        self.append_followed(records, context);
    }

    /// Gives the group its positions in the topics that were brought back. A position that it has
    /// taken in such a topic meanwhile stays.
    pub(crate) fn unshelve(
        &mut self,
        undeleted: &[UndeletedTopic],
        context: &mut Context<'_>,
    ) -> Findings {
        let mut findings = Findings::default();
        if self.phase == Phase::Dead {
            return findings;
        }
        let mut records = Vec::new();
        for (deleted, Shelved { position, .. }) in self.shelf.clone() {
            let Some(topic) = undeleted.iter().find(|topic| topic.takes(&deleted, &position))
            else {
                continue;
            };
            let (_, partition) = deleted;
            let named = (topic.name.clone(), partition);
            if self.is_changing(&named, context) {
                findings.is_unfinished = true;
                continue;
            }
            match position {
                Position::Offset(offset) => {
                    if let Some(record) = self.bring_offset_back(named, offset, context) {
                        records.push(record);
                        // Members that read the topic have begun without this offset.
                        findings.misleads_members |= self.is_subscribed(&topic.name);
                    }
                }
                Position::Queue(saved) => self.bring_queue_back(topic, partition, saved),
            }
            self.shelf.remove(&deleted);
            records.push(self.shelf_record(&deleted));
        }
        // The queues reach the log before their copies on the shelf are deleted there.
        self.save_typed(context);
        self.append_followed(records, context);
        findings
    }

    /// Returns the record of the offset, or `None` if the group has a newer one.
    fn bring_offset_back(
        &mut self,
        named: NamedPartition,
        mut offset: CommittedOffset,
        context: &Context<'_>,
    ) -> Option<Record> {
        let (topic, partition) = &named;
        if self.offsets.get(topic, *partition).is_some() {
            return None;
        }
        // The bucket may have lacked the last records of the deleted topic.
        offset.follow_cuts(&named, context.topics);
        Some(self.put_offset(named, offset))
    }

    fn bring_queue_back(&mut self, topic: &UndeletedTopic, partition: i32, saved: Saved) {
        if let Some(Typed::Share(share)) = &mut self.typed {
            let id = TopicPartition { topic: topic.shape.id, partition: PartitionIndex(partition) };
            share.add_if_missing(id, topic.name.clone(), saved);
        }
    }

    /// Deletes the positions in topics that cannot be brought back any more.
    pub(super) fn expire_shelf(&mut self, context: &mut Context<'_>) {
        let now = context.at.wall;
        let expired: Vec<_> =
            self.shelf.extract_if(.., |_, shelved| shelved.expires_at <= now).collect();
        let records = expired.iter().map(|(named, _)| self.shelf_record(named)).collect();
        self.append_followed(records, context);
    }

    /// The record of what the shelf has for a partition. It is a tombstone if the shelf has nothing.
    pub(super) fn shelf_record(&self, named: &NamedPartition) -> Record {
        Record::Shelved { key: self.key(named.clone()), value: self.shelf.get(named).cloned() }
    }
}

impl UndeletedTopic {
    /// Whether this position belongs to the deleted topic, and to a partition that is back. The
    /// leader epoch distinguishes it from a position in another deleted topic with the same name.
    fn takes(&self, (topic, partition): &NamedPartition, position: &Position) -> bool {
        *topic == self.deleted_name
            && *partition < self.shape.partitions
            && position.epoch().is_none_or(|epoch| self.epochs.contains(&epoch))
    }
}
