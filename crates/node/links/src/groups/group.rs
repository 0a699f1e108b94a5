//! One group as its coordinator here has it, and the commits that a link makes for it.
//!
//! The start offset of a share group's queue is treated like a committed offset.

use std::{collections::BTreeMap, fmt, sync::Arc};

use tokio::sync::MutexGuard;
use walrus_frontend::{Refusal, groups::Shard};
use walrus_groups::{
    Answer, At, Commit, CommittedOffset, Coordinator, NO_LEADER_EPOCH, NewOffset, QueueChange,
    State, records::StoredQueue,
};
use walrus_kafka_client::{GroupOffset, ResponseError};
use walrus_link::groups::{self, LocalCommit, Origin};
use walrus_metadata::{Metadata, Topic};
use walrus_queues::{Saved, Stored};
use walrus_types::{Offset, PartitionIndex, TimestampMs, TopicPartition, hash::hash_64};

use crate::{
    source::{Contact, Halt, Source},
    state::Links,
};

/// The commits of a group at the source, for the partitions of the link.
pub(super) type SourceOffsets<'a> = BTreeMap<TopicPartition, &'a GroupOffset>;

/// A group as this cluster had it at one moment.
pub(super) struct Group<'a> {
    pub name: &'a str,
    pub link: &'a str,
    pub metadata: Arc<Metadata>,
    shard: Arc<Shard>,
    pub has_members: bool,
    pub is_share_group: bool,
    /// When a client last lowered one of its offsets.
    pub lowered_at: Option<TimestampMs>,
    /// Its commits for the topics of the link.
    pub offsets: BTreeMap<TopicPartition, LocalOffset>,
}

/// A commit in this cluster, and who made it.
pub(super) struct LocalOffset {
    pub origin: Origin,
    pub commit: CommittedOffset,
}

/// An offset of the source that is to be stored here.
pub(super) struct Update<'a> {
    id: TopicPartition,
    offset: NewOffset,
    /// The commit that it replaces. A client may commit here while the source is asked, and the
    /// update is void if the coordinator has another commit than this one.
    replaces: Option<&'a CommittedOffset>,
}

/// Excludes other copies of a group's offsets, so that older offsets never replace newer ones.
pub(super) async fn lock<'a>(links: &'a Links, group: &str) -> MutexGuard<'a, ()> {
    let locks = &links.group_locks;
    let hash = usize::from(hash_64(group.as_bytes()).to_le_bytes()[0]);
    locks[hash % locks.len()].lock().await
}

/// Whether `link` copies committed offsets for any topic, whatever its source does.
pub(super) fn follows_any_topic(metadata: &Metadata, link: &str) -> bool {
    metadata.topics().any(|topic| is_followed(topic, link))
}

pub(super) fn is_followed(topic: &Topic, link: &str) -> bool {
    topic.linked().is_some_and(|linked| groups::is_followed(linked, link))
}

/// Whether the topic with this name belongs to `link`.
pub(super) fn is_of_link(metadata: &Metadata, topic: &str, link: &str) -> bool {
    let linked = metadata.topic_named(topic).and_then(|topic| topic.linked());
    linked.is_some_and(|linked| linked.link == link)
}

/// Whether the user of the link lacks a permission for the group at the source.
pub(super) fn is_forbidden(why: &Halt) -> bool {
    matches!(why, Halt::Source(why) if why.code() == Some(ResponseError::GroupAuthorizationFailed))
}

/// The start of a queue as a commit.
fn as_commit(StoredQueue { stored, .. }: &StoredQueue) -> CommittedOffset {
    CommittedOffset {
        offset: stored.saved.start().0,
        leader_epoch: NO_LEADER_EPOCH,
        metadata: String::new(),
        committed_at: stored.saved.at,
        expires_at: None,
        committed_in: Some(stored.saved.epoch),
    }
}

impl LocalOffset {
    /// The commit as the rule needs it.
    pub(super) const fn summary(&self) -> LocalCommit {
        LocalCommit {
            offset: Offset(self.commit.offset),
            at: self.commit.committed_at,
            origin: self.origin,
        }
    }
}

impl<'a> Group<'a> {
    /// Reads the group from its coordinator, which must be this node.
    pub(super) async fn find(
        links: &Links,
        source: &'a Source,
        name: &'a str,
    ) -> Result<Self, Refusal> {
        let shard = links.frontend.groups.shard(&links.broker, name).await;
        let shard = shard.map_err(|why| Refusal::from(&why))?;
        let mut group = Self {
            name,
            link: &source.name,
            metadata: links.broker.metadata(),
            shard: Arc::clone(&shard),
            has_members: false,
            is_share_group: false,
            lowered_at: None,
            offsets: BTreeMap::new(),
        };
        let read = shard.ask_now(|coordinator, _, _| group.read_from(coordinator)).await;
        read.map_err(|why| Refusal::from(&why))?;
        Ok(group)
    }

    fn read_from(&mut self, coordinator: &Coordinator) {
        self.has_members = coordinator.state(self.name).is_some_and(|state| state != State::Empty);
        self.lowered_at = coordinator.lowered_at(self.name);
        for (topic, index, commit) in coordinator.offsets(self.name) {
            let origin = commit.is_copy().then_some(Origin::Copied);
            self.add_commit(topic, index, commit.clone(), origin);
        }
        if let Ok(queues) = coordinator.queues(self.name) {
            self.is_share_group = true;
            for (id, queue) in queues {
                let origin = self.origin_of_queue(*id, &queue.stored);
                self.add_commit(&queue.topic, id.partition.0, as_commit(queue), origin);
            }
        }
    }

    /// `None` if workers have moved the start of the queue.
    fn origin_of_queue(&self, id: TopicPartition, stored: &Stored) -> Option<Origin> {
        if stored.claim_number().is_none() {
            return Some(Origin::CopiedOrReset);
        }
        // A leader saves a queue when the log start passes it, even if its workers have left. In a
        // mirror, that start comes from the source.
        let chain = self.metadata.partition(id)?;
        let is_at_copied_start = chain.is_mirror() && stored.saved.start() <= chain.log_start();
        is_at_copied_start.then_some(Origin::Copied)
    }

    /// Ignores a commit for a partition that is not of the link. Without an `origin`, a client has
    /// made the commit.
    fn add_commit(
        &mut self,
        topic: &str,
        index: i32,
        commit: CommittedOffset,
        origin: Option<Origin>,
    ) {
        let Some(id) = self.linked_partition(topic, index) else { return };
        let linked = self.metadata.topic(id.topic).and_then(|topic| topic.linked());
        let Some((linked, chain)) = linked.zip(self.metadata.partition(id)) else { return };
        let of_client = Origin::of_client(
            linked,
            chain,
            Offset(commit.offset),
            commit.committed_at,
            commit.epoch(),
        );
        self.offsets.insert(id, LocalOffset { origin: origin.unwrap_or(of_client), commit });
    }

    /// The partition may not exist here yet.
    fn linked_partition(&self, topic: &str, index: i32) -> Option<TopicPartition> {
        let id = self.metadata.topic_named(topic)?.id;
        let id = TopicPartition { topic: id, partition: PartitionIndex(index) };
        is_of_link(&self.metadata, topic, self.link).then_some(id)
    }

    /// Whether a client has committed here since this cluster has got the topic.
    pub(super) fn has_worked_here(&self) -> bool {
        self.offsets.values().any(|local| local.origin == Origin::Own)
    }

    /// Selects the commits for topics of the link. Those for a topic that the source has created
    /// again are left out, because they refer to other records.
    pub(super) fn of_link<'o>(
        &self,
        contact: &Contact,
        at_source: &'o [GroupOffset],
    ) -> SourceOffsets<'o> {
        let mut selected = SourceOffsets::new();
        for theirs in at_source {
            let Some(ours) = self.metadata.topic_named(&theirs.topic) else { continue };
            if contact.topic(ours).is_ok()
                && let Some(id) = self.linked_partition(&theirs.topic, theirs.partition)
            {
                selected.insert(id, theirs);
            }
        }
        selected
    }

    /// The update that gives a partition this offset, with the text of `theirs`. `None` if it has
    /// both already.
    pub(super) fn update(
        &self,
        id: TopicPartition,
        Offset(offset): Offset,
        theirs: &GroupOffset,
    ) -> Option<Update<'_>> {
        let replaces = self.offsets.get(&id).map(|local| &local.commit);
        if replaces.is_some_and(|ours| ours.offset == offset && ours.metadata == theirs.metadata) {
            return None;
        }
        let offset = NewOffset {
            topic: theirs.topic.clone(),
            partition: theirs.partition,
            offset,
            leader_epoch: NO_LEADER_EPOCH,
            metadata: theirs.metadata.clone(),
        };
        Some(Update { id, offset, replaces })
    }

    /// Commits all updates, or none if a client has committed meanwhile. Returns false then.
    pub(super) async fn commit(&self, updates: Vec<Update<'_>>) -> Result<bool, Halt> {
        let mut is_unchanged = true;
        let asked = self.shard.ask(|coordinator, waiter, at, out| {
            is_unchanged = !coordinator.is_committing(self.name)
                && updates.iter().all(|Update { offset, replaces, .. }| {
                    coordinator.offset(self.name, &offset.topic, offset.partition) == *replaces
                });
            // The waiter needs an answer in any case, so a void commit is sent without offsets.
            let updates = if is_unchanged { updates } else { Vec::new() };
            let commit = Commit {
                group: self.name.to_owned(),
                member: String::new(),
                instance: None,
                generation: -1,
                // This marks the commits as copies: see `CommittedOffset::is_copy`.
                retention_ms: Some(u64::MAX),
                offsets: updates.into_iter().map(|update| update.offset).collect(),
            };
            coordinator.commit(commit, waiter, at, out);
        });
        let Answer::Commit(results) = asked.await?.answer().await? else {
            return Err(self.rejected("unexpected answer"));
        };
        for result in results.map_err(|why| self.rejected(why))? {
            result.map_err(|why| self.rejected(why))?;
        }
        Ok(is_unchanged)
    }

    /// Sets the starts of a share group's queues, or none of them if one has changed meanwhile.
    /// Returns false then.
    pub(super) async fn reset_queues(&self, updates: Vec<Update<'_>>) -> Result<bool, Halt> {
        let mut is_unchanged = true;
        let asked = self.shard.ask(|coordinator, waiter, at, out| {
            let queues: Option<Vec<_>> =
                updates.into_iter().map(|update| self.new_queue(coordinator, update, at)).collect();
            is_unchanged = queues.is_some();
            let reset = QueueChange::Reset(queues.unwrap_or_default());
            coordinator.change_queues(self.name, reset, waiter, at, out);
        });
        match asked.await?.answer().await? {
            Answer::Queues(Err(why)) => Err(self.rejected(why)),
            _ => Ok(is_unchanged),
        }
    }

    /// The queue that begins at the offset of an update. `None` if the update is void.
    fn new_queue(
        &self,
        coordinator: &Coordinator,
        Update { id, offset, replaces }: Update<'_>,
        at: At,
    ) -> Option<(TopicPartition, StoredQueue)> {
        let current = coordinator.queues(self.name).ok().and_then(|queues| queues.get(&id));
        if current.map(as_commit).as_ref() != replaces {
            return None;
        }
        let epoch = self.metadata.partition(id)?.open().key.epoch;
        let saved = Saved::starting(Offset(offset.offset), epoch, at.wall);
        Some((id, StoredQueue { topic: offset.topic, stored: Stored::unclaimed(saved) }))
    }

    fn rejected(&self, why: impl fmt::Display) -> Halt {
        Halt::Other(format!("group {}: {why}", self.name))
    }
}
