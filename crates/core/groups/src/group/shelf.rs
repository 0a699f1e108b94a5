//! Takes the positions in a deleted topic away from a group, and gives them back after an undelete.

use walrus_types::{PartitionIndex, TimestampMs, TopicPartition};

use super::{
    Group, Phase,
    cuts::{Pass, follow_cuts},
};
use crate::{
    in_flight::{Change, Context},
    offsets::{IsGone, NO_LEADER_EPOCH, NamedPartition},
    records::Record,
    shelf::{Position, Shelved},
    topics::UndeletedTopic,
    typed::Typed,
};

impl Group {
    /// Deletes the offsets and queues of deleted topics.
    pub(crate) fn forget_topics(&mut self, is_gone: IsGone<'_>, context: &mut Context<'_>) {
        if self.phase == Phase::Dead {
            return;
        }
        if let Some(Typed::Share(share)) = &mut self.typed {
            let topics = context.topics;
            let queues =
                share.remove_queues(|id, name| topics.find(name).is_none_or(|now| now.id != id));
            let positions = queues.into_iter().map(|(id, queue)| {
                ((queue.topic, id.partition.0), Position::Queue(queue.stored.saved))
            });
            self.shelve(positions.collect(), context);
            return self.save_typed(context);
        }
        let mut positions = Vec::new();
        for (topic, partition, offset) in self.offsets.iter() {
            if is_gone(topic, offset.epoch().map_or(NO_LEADER_EPOCH, |epoch| epoch.0)) {
                positions.push(((topic.to_owned(), partition), Position::Offset(offset.clone())));
            }
        }
        let mut gone: Vec<NamedPartition> =
            positions.iter().map(|(named, _)| named.clone()).collect();
        let upcoming = self.upcoming(context);
        gone.extend(upcoming.filter(|(topic, _)| is_gone(topic, NO_LEADER_EPOCH)).cloned());
        gone.sort();
        gone.dedup();
        self.shelve(positions, context);
        if !gone.is_empty() {
            self.forget(gone, None, Vec::new(), context);
        }
    }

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

    /// Gives the group its positions in the topics that were brought back.
    pub(crate) fn unshelve(
        &mut self,
        undeleted: &[UndeletedTopic],
        context: &mut Context<'_>,
    ) -> Pass {
        let mut pass = Pass::default();
        if self.phase == Phase::Dead {
            return pass;
        }
        let mut records = Vec::new();
        for (old, shelved) in self.shelf.clone() {
            let Some(topic) = undeleted.iter().find(|topic| topic.takes(&old, &shelved.position))
            else {
                continue;
            };
            let new = (topic.name.clone(), old.1);
            if self.is_changing(&new, context) {
                pass.is_unfinished = true;
                continue;
            }
            // A position that the group has taken in the new topic meanwhile stays.
            match shelved.position {
                Position::Offset(mut offset) if self.offsets.get(&new.0, new.1).is_none() => {
                    follow_cuts(&mut offset, &new, context.topics);
                    records.push(Record::Offset {
                        key: self.key(new.clone()),
                        value: Some(offset.clone()),
                    });
                    self.offsets.put(new, offset);
                    pass.misleads_members |= self.is_subscribed(&topic.name);
                }
                Position::Offset(_) => {}
                Position::Queue(saved) => {
                    let id =
                        TopicPartition { topic: topic.shape.id, partition: PartitionIndex(old.1) };
                    if let Some(Typed::Share(share)) = &mut self.typed {
                        share.add_if_missing(id, new.0, saved);
                    }
                }
            }
            self.shelf.remove(&old);
            records.push(self.shelf_record(&old));
        }
        // First, so that a queue is in the log before its copy on the shelf is deleted there.
        self.save_typed(context);
        self.append_followed(records, context);
        pass
    }

    pub(super) fn expire_shelf(&mut self, context: &mut Context<'_>) {
        let now = context.at.wall;
        let expired = self.shelf.extract_if(.., |_, shelved| shelved.expires_at <= now);
        let expired: Vec<NamedPartition> = expired.map(|(named, _)| named).collect();
        let records = expired.iter().map(|named| self.shelf_record(named)).collect();
        self.append_followed(records, context);
    }

    /// The record of what the shelf has for a partition now.
    pub(super) fn shelf_record(&self, named: &NamedPartition) -> Record {
        Record::Shelved { key: self.key(named.clone()), value: self.shelf.get(named).cloned() }
    }

    pub(super) fn append_followed(&mut self, records: Vec<Record>, context: &mut Context<'_>) {
        if !records.is_empty() && self.phase != Phase::Dead {
            self.append(context, Change::Followed, records);
        }
    }
}

impl UndeletedTopic {
    /// Whether this position belongs to the deleted topic, and to a partition that is back.
    fn takes(&self, (topic, partition): &NamedPartition, position: &Position) -> bool {
        *topic == self.deleted_name
            && *partition < self.shape.partitions
            && position.epoch().is_none_or(|epoch| self.epochs.contains(&epoch))
    }
}
