//! The queues of a share group at its coordinator. The leaders of the partitions decide what is in
//! them. The coordinator decides which queues exist, and which leader may write each.

use std::collections::{BTreeMap, BTreeSet};

use walrus_queues::{Fenced, Saved, Stored};
use walrus_types::{Epoch, Offset, TimestampMs, TopicId, TopicPartition};

use super::ShareGroup;
use crate::{
    GroupError, TopicShape,
    records::{Part, StoredQueue},
    topics::{Topics, partitions},
};

/// A request of a partition's leader or of an operator about the queues of a group.
#[derive(Debug, Clone)]
pub enum QueueChange {
    /// A leader takes a queue over, and gets it in the response. Without a queue and without
    /// `first` the response is empty: the leader then finds the start, and claims again.
    Claim {
        id: TopicPartition,
        /// The name of the partition's topic.
        topic: String,
        /// The number with which the leader will write.
        number: u64,
        /// The epoch of the leader's open segment.
        epoch: Epoch,
        /// The queue to begin with, if the group has none in this partition.
        first: Option<Saved>,
    },
    /// The leader whose claim has the number `claim` stores its queue.
    Write { id: TopicPartition, claim: u64, serial: u64, saved: Saved },
    /// Replaces queues. It needs a group without members, and creates a missing one.
    Reset(Vec<(TopicPartition, StoredQueue)>),
    /// Deletes the queues in these topics. It needs a group without members.
    Delete(BTreeSet<TopicId>),
}

impl ShareGroup {
    /// Applies a change, and returns the queue for a claim. `room` is how many more queues the
    /// coordinator can store.
    pub(crate) fn change_queues(
        &mut self,
        change: QueueChange,
        room: usize,
    ) -> Result<Option<Saved>, GroupError> {
        match change {
            QueueChange::Claim { id, topic, number, epoch, first } => {
                if let Some(first) = first {
                    self.create_if_missing(id, topic, first, room)?;
                }
                return self.claim(id, number, epoch);
            }
            QueueChange::Write { id, claim, serial, saved } => {
                self.write(id, claim, serial, saved)?;
            }
            QueueChange::Reset(queues) => self.reset(queues, room)?,
            QueueChange::Delete(topics) => self.delete(&topics)?,
        }
        Ok(None)
    }

    fn create_if_missing(
        &mut self,
        id: TopicPartition,
        topic: String,
        first: Saved,
        room: usize,
    ) -> Result<(), GroupError> {
        if room == 0 && !self.queues.contains_key(&id) {
            return Err(GroupError::TooManyQueues);
        }
        self.add_if_missing(id, topic, first);
        Ok(())
    }

    /// Returns the queue, or `None` if the group has none in this partition.
    fn claim(
        &mut self,
        id: TopicPartition,
        number: u64,
        epoch: Epoch,
    ) -> Result<Option<Saved>, GroupError> {
        let Some(queue) = self.queues.get_mut(&id) else { return Ok(None) };
        queue.stored.claim(number, epoch).map_err(|Fenced| GroupError::ClaimFenced)?;
        self.roster.unsaved.insert(Part::Queue(id));
        Ok(Some(queue.stored.saved.clone()))
    }

    fn write(
        &mut self,
        id: TopicPartition,
        claim: u64,
        serial: u64,
        saved: Saved,
    ) -> Result<(), GroupError> {
        // The deletion of a queue has ended its claim.
        let queue = self.queues.get_mut(&id).ok_or(GroupError::ClaimFenced)?;
        let start = queue.stored.saved.start();
        queue.stored.write(claim, serial, saved).map_err(|Fenced| GroupError::ClaimFenced)?;
        self.starts_before.entry(id).or_insert(start);
        self.roster.unsaved.insert(Part::Queue(id));
        Ok(())
    }

    /// The start of a queue without the writes that a failover could still undo.
    pub(crate) fn committed_start(&self, id: TopicPartition) -> Option<Offset> {
        let start = self.queues.get(&id)?.stored.saved.start();
        // A cut or a reset may have lowered the start since.
        Some(self.starts_before.get(&id).map_or(start, |before| start.min(*before)))
    }

    fn reset(
        &mut self,
        queues: Vec<(TopicPartition, StoredQueue)>,
        room: usize,
    ) -> Result<(), GroupError> {
        self.require_no_members()?;
        if queues.len() > room {
            return Err(GroupError::TooManyQueues);
        }
        for (id, mut queue) in queues {
            // The dead letters outlive a reset, so the memory of the resent ones has to.
            if let Some(previous) = self.queues.get(&id) {
                queue.stored.saved.resent.clone_from(&previous.stored.saved.resent);
            }
            self.put_queue(id, queue);
        }
        Ok(())
    }

    fn delete(&mut self, topics: &BTreeSet<TopicId>) -> Result<(), GroupError> {
        self.require_no_members()?;
        // A repeated request finds no queues. The new epoch gives it a record all the same, so that
        // its response waits until the records of the first request are committed.
        self.roster.raise_epoch();
        self.remove_queues(|topic, _| topics.contains(&topic));
        Ok(())
    }

    fn require_no_members(&self) -> Result<(), GroupError> {
        if self.roster.seats.is_empty() { Ok(()) } else { Err(GroupError::NonEmpty) }
    }

    /// Adds a queue without a claim, unless the partition has one.
    pub(crate) fn add_if_missing(&mut self, id: TopicPartition, topic: String, saved: Saved) {
        if !self.queues.contains_key(&id) {
            self.put_queue(id, StoredQueue { topic, stored: Stored::unclaimed(saved) });
        }
    }

    fn put_queue(&mut self, id: TopicPartition, queue: StoredQueue) {
        self.queues.insert(id, queue);
        self.roster.unsaved.insert(Part::Queue(id));
    }

    /// Removes the queues in the topics for whose id and name `is_gone` holds, and returns them.
    pub(crate) fn remove_queues(
        &mut self,
        is_gone: impl Fn(TopicId, &str) -> bool,
    ) -> Vec<(TopicPartition, StoredQueue)> {
        let removed: Vec<_> =
            self.queues.extract_if(.., |id, queue| is_gone(id.topic, &queue.topic)).collect();
        for (id, _) in &removed {
            self.roster.unsaved.insert(Part::Queue(*id));
        }
        removed
    }

    /// Takes the queues back to the cuts of their partitions, because other records get the offsets
    /// beyond a cut.
    pub(crate) fn follow_cuts(&mut self, cluster: &dyn Topics) {
        for (id, queue) in &mut self.queues {
            let saved = &mut queue.stored.saved;
            let Some(cut) = cluster.lost_from(&queue.topic, id.partition.0, saved.epoch) else {
                continue;
            };
            let before = saved.clone();
            saved.cut(cut);
            if *saved != before {
                self.roster.unsaved.insert(Part::Queue(*id));
            }
        }
    }

    /// Gives a queue to each partition that was added to a topic which the group reads. All its
    /// records are newer than the group's start in that topic, so `share.auto.offset.reset` must
    /// not skip any. This happens before a member is assigned the partition and can fetch from it.
    pub(super) fn start_added_partitions(
        &mut self,
        topics: &BTreeMap<String, TopicShape>,
        room: usize,
        now: TimestampMs,
    ) {
        let mut added = Vec::new();
        for (name, topic) in topics {
            if let Some(known) = self.known_partitions(*topic) {
                added.extend(partitions(*topic).skip(known).map(|id| (id, name)));
            }
        }
        for (id, name) in added.into_iter().take(room) {
            self.add_if_missing(id, name.clone(), Saved::starting(Offset::ZERO, Epoch(0), now));
        }
    }

    /// How many partitions the topic had when the group last saw it, or `None` if the group has not
    /// begun to read it. The number is not stored, so a new coordinator has to infer it from the
    /// queues and the assignments.
    fn known_partitions(&self, topic: TopicShape) -> Option<usize> {
        let last_queue = partitions(topic).filter(|id| self.queues.contains_key(id)).last()?;
        let mut known = last_queue.partition.0 + 1;
        if let Some(seen) = self.topics.values().find(|seen| seen.id == topic.id) {
            known = known.max(seen.partitions);
        }
        for seat in self.roster.seats.values() {
            for id in seat.own.assigned.range(last_queue..).take_while(|id| id.topic == topic.id) {
                known = known.max(id.partition.0.saturating_add(1));
            }
        }
        usize::try_from(known).ok()
    }
}
