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
use walrus_kafka_client::GroupOffset;
use walrus_link::groups::{self, LocalCommit};
use walrus_metadata::{Metadata, Topic};
use walrus_queues::{Saved, Stored};
use walrus_types::{Offset, PartitionIndex, TimestampMs, TopicPartition, hash::hash_64};

use super::ends::Ends;
use crate::{
    source::{Contact, Halt, Source},
    state::Links,
};

/// The expiry time of a copied offset. No client's commit has it, so it also marks the copies.
const NEVER: Option<TimestampMs> = Some(TimestampMs(i64::MAX));

/// The commits of a group at the source, for the partitions of the link.
pub(super) type SourceOffsets<'a> = BTreeMap<TopicPartition, &'a GroupOffset>;

/// A group as this cluster had it at one moment.
pub(super) struct Group<'a> {
    name: &'a str,
    link: &'a str,
    metadata: Arc<Metadata>,
    shard: Arc<Shard>,
    pub has_members: bool,
    is_share_group: bool,
    /// Its commits for the topics of the link.
    offsets: BTreeMap<TopicPartition, LocalOffset>,
}

/// A commit in this cluster, and who made it.
struct LocalOffset {
    origin: LocalCommit,
    commit: CommittedOffset,
}

/// An offset of the source that is to be stored here.
struct Update<'a> {
    id: TopicPartition,
    offset: NewOffset,
    /// The commit that it replaces. A client may commit here while the source is asked, and the
    /// update is void if the coordinator has another commit than this one.
    replaces: Option<&'a CommittedOffset>,
}

/// The commits that the source of reversed topics gets.
pub(super) struct ReturnedOffsets {
    pub offsets: Vec<GroupOffset>,
    /// Whether the group is then as far at the source as it is here.
    pub is_complete: bool,
}

/// Excludes other copies of a group's offsets, so that older offsets never replace newer ones.
pub(super) async fn lock<'a>(links: &'a Links, group: &str) -> MutexGuard<'a, ()> {
    let locks = &links.group_locks;
    let hash = usize::from(hash_64(group.as_bytes()).to_le_bytes()[0]);
    locks[hash % locks.len()].lock().await
}

/// Whether `link` copies committed offsets for any topic.
pub(super) fn follows_any_topic(metadata: &Metadata, link: &str) -> bool {
    metadata.topics().any(|topic| is_followed(topic, link))
}

fn is_followed(topic: &Topic, link: &str) -> bool {
    topic.linked().is_some_and(|linked| groups::is_followed(linked, link))
}

/// The start of a queue as a commit. It counts as copied until a leader claims the queue.
fn as_commit(StoredQueue { stored, .. }: &StoredQueue) -> CommittedOffset {
    CommittedOffset {
        offset: stored.saved.start().0,
        leader_epoch: NO_LEADER_EPOCH,
        metadata: String::new(),
        committed_at: stored.saved.at,
        expires_at: if stored.claim_number().is_none() { NEVER } else { None },
        committed_in: None,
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
            offsets: BTreeMap::new(),
        };
        let read = shard.ask_now(|coordinator, _, _| group.read_from(coordinator)).await;
        read.map_err(|why| Refusal::from(&why))?;
        Ok(group)
    }

    fn read_from(&mut self, coordinator: &Coordinator) {
        self.has_members = coordinator.state(self.name).is_some_and(|state| state != State::Empty);
        for (topic, index, commit) in coordinator.offsets(self.name) {
            self.add_commit(topic, index, commit);
        }
        if let Ok(queues) = coordinator.queues(self.name) {
            self.is_share_group = true;
            for (id, queue) in queues {
                self.add_commit(&queue.topic, id.partition.0, &as_commit(queue));
            }
        }
    }

    /// Ignores a commit for a partition that is not of the link.
    fn add_commit(&mut self, topic: &str, index: i32, commit: &CommittedOffset) {
        if let Some(id) = self.followed_partition(topic, index)
            && let Some(origin) = self.origin(id, commit)
        {
            self.offsets.insert(id, LocalOffset { origin, commit: commit.clone() });
        }
    }

    fn followed_partition(&self, topic: &str, index: i32) -> Option<TopicPartition> {
        let topic = self.metadata.topic_named(topic)?;
        let id = TopicPartition { topic: topic.id, partition: PartitionIndex(index) };
        is_followed(topic, self.link).then_some(id)
    }

    /// Who made a commit. `None` if its partition does not exist.
    fn origin(&self, id: TopicPartition, commit: &CommittedOffset) -> Option<LocalCommit> {
        let topic = self.metadata.topic(id.topic)?.linked()?;
        let chain = self.metadata.partition(id)?;
        let offset = Offset(commit.offset);
        if commit.expires_at == NEVER {
            return Some(LocalCommit::Copied(offset));
        }
        Some(LocalCommit::of_client(topic, chain, offset, commit.committed_at))
    }

    /// Whether it has a commit here for a topic of the link.
    pub(super) fn has_offsets(&self) -> bool {
        !self.offsets.is_empty()
    }

    /// Whether the group works in this cluster, so that the link must leave its offsets alone.
    pub(super) fn has_moved(&self) -> bool {
        self.has_members
            || self.offsets.values().any(|local| matches!(local.origin, LocalCommit::Own(_)))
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
                && let Some(id) = self.followed_partition(&theirs.topic, theirs.partition)
            {
                selected.insert(id, theirs);
            }
        }
        selected
    }

    /// Stores offsets of the source. Returns false if some have to be copied again later.
    pub(super) async fn copy(&self, theirs: &SourceOffsets<'_>, ends: &Ends) -> Result<bool, Halt> {
        if self.has_moved() {
            return Ok(true);
        }
        let mut updates = Vec::new();
        let mut has_all_records = true;
        for (id, commit) in theirs {
            let cut = self.metadata.partition(*id).and_then(|chain| chain.link_cut());
            let end = ends.get(id).copied().or(cut);
            if groups::waits_for_records(Offset(commit.offset), end, cut) {
                has_all_records = false;
            }
            if let Some(update) = end.and_then(|end| self.update(*id, commit, end)) {
                updates.push(update);
            }
        }
        if updates.is_empty() {
            return Ok(has_all_records);
        }
        let is_stored = if theirs.values().any(|commit| commit.is_of_queue) {
            self.reset_queues(updates).await?
        } else {
            self.commit(updates).await?
        };
        Ok(is_stored && has_all_records)
    }

    /// What a commit of the source changes here, for a partition that is copied up to `end`.
    fn update(&self, id: TopicPartition, theirs: &GroupOffset, end: Offset) -> Option<Update<'_>> {
        let local = self.offsets.get(&id);
        let origin = local.map_or(LocalCommit::Nothing, |local| local.origin);
        let Offset(offset) = groups::copied(origin, Offset(theirs.offset), end)?;
        let replaces = local.map(|local| &local.commit);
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
    async fn commit(&self, updates: Vec<Update<'_>>) -> Result<bool, Halt> {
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
    async fn reset_queues(&self, updates: Vec<Update<'_>>) -> Result<bool, Halt> {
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

    /// The commits of clients for reversed topics that are ahead of those at the source.
    pub(super) fn to_send_back(&self, theirs: &SourceOffsets<'_>, ends: &Ends) -> ReturnedOffsets {
        let mut returned = ReturnedOffsets { offsets: Vec::new(), is_complete: true };
        for (id, LocalOffset { origin, commit }) in &self.offsets {
            let Some(topic) = self.metadata.topic(id.topic) else { continue };
            let is_reversed = topic.linked().is_some_and(|linked| linked.is_reversed);
            if !is_reversed || matches!(origin, LocalCommit::Copied(_)) {
                continue;
            }
            let at_source = theirs.get(id).map(|commit| Offset(commit.offset));
            let way_back =
                groups::way_back(Offset(commit.offset), at_source, ends.get(id).copied());
            returned.is_complete &= way_back.is_complete;
            if let Some(Offset(offset)) = way_back.commit {
                returned.offsets.push(GroupOffset {
                    topic: topic.name.to_string(),
                    partition: id.partition.0,
                    offset,
                    metadata: commit.metadata.clone(),
                    is_of_queue: self.is_share_group,
                });
            }
        }
        returned
    }
}
