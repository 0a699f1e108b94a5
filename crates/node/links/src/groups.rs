//! Copies the committed offsets of the groups that this node coordinates, and lets a group in when
//! it has left the source.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt as _, stream};
use tokio::time::{sleep, timeout};
use walrus_admin_api::link::LinkGroup;
use walrus_broker::ask::{self, ANSWER_MAX};
use walrus_frontend::{Refusal, groups::Shard};
use walrus_groups::{
    Answer, Commit, CommittedOffset, NO_LEADER_EPOCH, NewOffset, QueueChange, State,
    records::StoredQueue,
};
use walrus_kafka_client::{GroupOffset, ResponseError};
use walrus_link::groups::{Here, copied};
use walrus_metadata::{Metadata, Topic, link::Stage};
use walrus_queues::{Saved, Stored};
use walrus_types::{Offset, PartitionIndex, TimestampMs, TopicPartition, hash::hash_64};

use crate::{
    source::{Contact, Halt, Source},
    state::Links,
};

/// A copied offset never expires, and that is how it is known.
const NEVER: Option<TimestampMs> = Some(TimestampMs(i64::MAX));
const AT_ONCE_MAX: usize = 8;
/// The groups of one node that the status lists.
const LISTED_MAX: usize = 10_000;
const ADMIT_MAX: Duration = Duration::from_secs(3);
/// Clients repeat a refused request at once.
const REFUSED_AFTER: Duration = Duration::from_millis(250);

/// Up to where both clusters have the same records.
type Ends = BTreeMap<TopicPartition, Offset>;

/// Asks a node for the ends of the linked partitions that it leads.
#[derive(Debug, Default)]
pub struct GetLinkEnds;

/// A group as this cluster has it.
struct Group<'a> {
    name: &'a str,
    source: &'a Source,
    metadata: Arc<Metadata>,
    shard: Arc<Shard>,
    has_members: bool,
    is_share_group: bool,
    /// For the topics of the link.
    offsets: BTreeMap<TopicPartition, (Here, CommittedOffset)>,
}

/// Whether the link copies offsets for this topic, in either direction.
fn is_followed(topic: &Topic, link: &str) -> bool {
    topic
        .linked()
        .is_some_and(|it| it.link == link && (it.stage != Stage::FailedOver || it.is_reversed))
}

fn place(metadata: &Metadata, link: &str, topic: &str, index: i32) -> Option<TopicPartition> {
    let topic = metadata.topic_named(topic).filter(|it| is_followed(it, link))?;
    Some(TopicPartition { topic: topic.id, partition: PartitionIndex(index) })
}

/// The start of a queue. It counts as copied until a leader claims it.
fn as_commit(StoredQueue { stored, .. }: &StoredQueue) -> CommittedOffset {
    CommittedOffset {
        offset: stored.saved.start().0,
        leader_epoch: NO_LEADER_EPOCH,
        metadata: String::new(),
        committed_at: stored.saved.at,
        expires_at: NEVER.filter(|_| stored.claim_number().is_none()),
        committed_in: None,
    }
}

impl<'a> Group<'a> {
    async fn find(links: &Links, source: &'a Source, name: &'a str) -> Result<Self, Refusal> {
        let shard = links
            .frontend
            .groups
            .shard(&links.broker, name)
            .await
            .map_err(|why| Refusal::from(&why))?;
        let metadata = links.broker.metadata();
        let known = |(topic, index, commit): (&str, i32, &CommittedOffset)| {
            let id = place(&metadata, &source.name, topic, index)?;
            let offset = Offset(commit.offset);
            let of_client = Here::of_client(
                metadata.topic(id.topic)?.linked()?,
                metadata.partition(id)?,
                offset,
                commit.committed_at,
            );
            Some((
                id,
                (
                    if commit.expires_at == NEVER { Here::Copied(offset) } else { of_client },
                    commit.clone(),
                ),
            ))
        };
        let found = shard.ask_now(|it, _, _| {
            let starts =
                it.queues(name).into_iter().flatten().filter_map(|(id, queue)| {
                    known((&queue.topic, id.partition.0, &as_commit(queue)))
                });
            (
                it.state(name).is_some_and(|it| it != State::Empty),
                it.queues(name).is_ok(),
                it.offsets(name).filter_map(known).chain(starts).collect(),
            )
        });
        let (has_members, is_share_group, offsets) =
            found.await.map_err(|why| Refusal::from(&why))?;
        Ok(Self { name, source, metadata, shard, has_members, is_share_group, offsets })
    }

    fn has_moved(&self) -> bool {
        self.has_members || self.offsets.values().any(|(here, _)| matches!(here, Here::Own(_)))
    }

    fn linked<'o>(
        &self,
        contact: &Contact,
        theirs: &'o [GroupOffset],
    ) -> BTreeMap<TopicPartition, &'o GroupOffset> {
        let same = theirs.iter().filter(|it| {
            self.metadata.topic_named(&it.topic).is_some_and(|ours| contact.topic(ours).is_ok())
        });
        same.filter_map(|it| {
            Some((place(&self.metadata, &self.source.name, &it.topic, it.partition)?, it))
        })
        .collect()
    }

    /// Stores offsets of the source. Returns false while some wait for their records.
    async fn take(
        &self,
        theirs: &BTreeMap<TopicPartition, &GroupOffset>,
        ends: &Ends,
    ) -> Result<bool, Halt> {
        let mut offsets = Vec::new();
        let mut seen = Vec::new();
        let mut is_current = true;
        for (id, GroupOffset { topic, partition, offset, metadata, .. }) in
            theirs.iter().filter(|_| !self.has_moved())
        {
            let cut = self.metadata.partition(*id).and_then(|chain| chain.link_cut());
            let end = ends.get(id).copied().or(cut);
            is_current &= cut.is_some() || end >= Some(Offset(*offset));
            let (here, known) =
                self.offsets.get(id).map_or((Here::Nothing, None), |(here, it)| (*here, Some(it)));
            let Some(Offset(offset)) = end.and_then(|end| copied(here, Offset(*offset), end))
            else {
                continue;
            };
            if known.is_none_or(|it| (it.offset, &it.metadata) != (offset, metadata)) {
                offsets.push(NewOffset {
                    topic: topic.clone(),
                    partition: *partition,
                    offset,
                    leader_epoch: NO_LEADER_EPOCH,
                    metadata: metadata.clone(),
                });
                seen.push(known);
            }
        }
        if offsets.is_empty() {
            return Ok(is_current);
        }
        if theirs.values().any(|it| it.is_of_queue) {
            return Ok(self.reset_queues(offsets, seen).await? && is_current);
        }
        let asked = self.shard.ask(|coordinator, waiter, at, out| {
            // A client may have committed here while the source was asked.
            let is_same = offsets
                .iter()
                .zip(seen)
                .all(|(it, seen)| coordinator.offset(self.name, &it.topic, it.partition) == seen);
            if !is_same || coordinator.is_committing(self.name) {
                (offsets, is_current) = (Vec::new(), false);
            }
            let commit = Commit {
                group: self.name.to_owned(),
                member: String::new(),
                instance: None,
                generation: -1,
                retention_ms: Some(u64::MAX),
                offsets,
            };
            coordinator.commit(commit, waiter, at, out);
        });
        let refused =
            |why: &dyn std::fmt::Display| Halt::Other(format!("group {}: {why}", self.name));
        let Answer::Commit(results) = asked.await?.answer().await? else {
            return Err(refused(&"unexpected answer"));
        };
        results
            .map_err(|why| refused(&why))?
            .into_iter()
            .collect::<Result<(), _>>()
            .map_err(|why| refused(&why))?;
        Ok(is_current)
    }

    /// Sets the starts of a share group, unless one differs from what was `seen`.
    async fn reset_queues(
        &self,
        starts: Vec<NewOffset>,
        seen: Vec<Option<&CommittedOffset>>,
    ) -> Result<bool, Halt> {
        let mut is_same = true;
        let asked = self.shard.ask(|coordinator, waiter, at, out| {
            let each = starts.into_iter().zip(seen).map(
                |(NewOffset { topic, partition, offset, .. }, seen)| {
                    let id = place(&self.metadata, &self.source.name, &topic, partition)?;
                    let now = coordinator
                        .queues(self.name)
                        .ok()
                        .and_then(|all| all.get(&id))
                        .map(as_commit);
                    let saved = Saved::starting(
                        Offset(offset),
                        self.metadata.partition(id)?.open().key.epoch,
                        at.wall,
                    );
                    (now.as_ref() == seen)
                        .then_some((id, StoredQueue { topic, stored: Stored::unclaimed(saved) }))
                },
            );
            let queues: Option<Vec<_>> = each.collect();
            is_same = queues.is_some();
            coordinator.change_queues(
                self.name,
                QueueChange::Reset(queues.unwrap_or_default()),
                waiter,
                at,
                out,
            );
        });
        match asked.await?.answer().await? {
            Answer::Queues(Err(why)) => Err(Halt::Other(format!("group {}: {why}", self.name))),
            _ => Ok(is_same),
        }
    }

    /// The commits for reversed topics that are ahead of the source's, and whether that is all.
    fn to_send_back(
        &self,
        theirs: &BTreeMap<TopicPartition, &GroupOffset>,
        ends: &Ends,
    ) -> (Vec<GroupOffset>, bool) {
        let mut back = Vec::new();
        let mut is_all = true;
        for (id, (_, ours)) in
            self.offsets.iter().filter(|(_, (here, _))| !matches!(here, Here::Copied(_)))
        {
            let Some(topic) = self
                .metadata
                .topic(id.topic)
                .filter(|it| it.linked().is_some_and(|it| it.is_reversed))
            else {
                continue;
            };
            let offset = ends.get(id).map_or(-1, |end| end.0.min(ours.offset));
            let known = theirs.get(id).map_or(-1, |it| it.offset);
            is_all &= offset.max(known) >= ours.offset;
            if offset > known {
                back.push(GroupOffset {
                    topic: topic.name.to_string(),
                    partition: id.partition.0,
                    offset,
                    metadata: ours.metadata.clone(),
                    is_of_queue: self.is_share_group,
                });
            }
        }
        (back, is_all)
    }
}

fn lock<'a>(links: &'a Links, group: &str) -> &'a tokio::sync::Mutex<()> {
    let locks = &links.group_locks;
    &locks[usize::from(hash_64(group.as_bytes()).to_le_bytes()[0]) % locks.len()]
}

/// For the linked partitions that this node leads, except promoted ones, which end at their cut.
pub(crate) fn ends_here(links: &Links) -> Vec<(TopicPartition, Offset)> {
    let metadata = links.broker.metadata();
    let end = |id: &TopicPartition| {
        let partition = links.broker.partitions().loaded(*id)?;
        let chain = metadata.partition(*id)?;
        let end =
            if chain.is_mirror() { partition.high_watermark_seen() } else { partition.sent_back() };
        (chain.link_cut() <= Some(end)).then_some((*id, end))
    };
    links.partitions.lock().keys().filter_map(end).collect()
}

async fn ends(links: &Links) -> Ends {
    // The partitions of a node that does not respond have no end.
    let others = ask::others(&links.broker, GetLinkEnds, ANSWER_MAX).await;
    others.received.into_iter().flatten().chain(ends_here(links)).collect()
}

/// Copies the offsets of this node's groups, and lists these. One that fails does not hold up the others.
pub(crate) async fn copy_all(
    links: &Links,
    source: &Source,
    listed: &mut Vec<LinkGroup>,
) -> Result<(), Halt> {
    let broker = &links.broker;
    let groups = &links.frontend.groups;
    let metadata = links.broker.metadata();
    let topics = metadata.topics_of_link(&source.name);
    for group in &mut *listed {
        group.is_current = false;
    }
    if source.settings.groups.0.is_empty()
        || !topics.iter().any(|(it, _)| is_followed(it, &source.name))
    {
        listed.clear();
        return Ok(());
    }
    let contact = source.contact(broker).await?;
    let theirs = contact.client.groups().await?.into_iter();
    let mut names: BTreeMap<String, bool> = theirs.map(|it| (it.name, it.has_members)).collect();
    if topics.iter().any(|(_, linked)| linked.is_reversed) {
        for shard in groups.all(broker).await? {
            shard
                .ask_now(|it, _, _| {
                    it.list().for_each(|one| _ = names.entry(one.group).or_default());
                })
                .await?;
        }
    }
    if let Some(first) = names.keys().next() {
        // It creates the topic for offsets.
        groups.coordinator(broker, first).await?;
    }
    names.retain(|name, _| {
        source.settings.groups.matches(name)
            && groups.known_coordinator(broker, name) == Some(broker.identity.node)
    });
    let ends = if names.is_empty() { Ends::new() } else { ends(links).await };
    let each: Vec<_> = names
        .iter()
        .map(|(name, is_there)| copy_one(links, (source, &contact), name, *is_there, &ends))
        .collect();
    let results: Vec<_> = stream::iter(each).buffered(AT_ONCE_MAX).collect().await;
    *listed = results.iter().flatten().flatten().take(LISTED_MAX).cloned().collect();
    results.into_iter().try_for_each(|one| one.map(drop))
}

async fn copy_one(
    links: &Links,
    (source, contact): (&Source, &Contact),
    name: &str,
    is_there: bool,
    ends: &Ends,
) -> Result<Option<LinkGroup>, Halt> {
    let _alone = lock(links, name).lock().await;
    let group = Group::find(links, source, name).await?;
    // Stable offsets are asked for at the end: a busy group with transactions seldom has any.
    let all = contact.client.group_offsets(name).await?;
    let theirs = group.linked(contact, &all);
    if theirs.is_empty() && group.offsets.is_empty() {
        return Ok(None);
    }
    let is_taken = group.take(&theirs, ends).await?;
    let (back, is_all) = group.to_send_back(&theirs, ends);
    let is_there = is_there && contact.client.has_members(name).await?;
    if !is_there && !back.is_empty() {
        contact.client.commit(name, &back).await?;
    }
    let works_at = match (is_there, group.has_members) {
        (true, true) => "both",
        (true, false) => "source",
        (false, true) => "here",
        (false, false) => "none",
    };
    let topics = Vec::from_iter(all.iter().map(|it| it.topic.clone()).collect::<BTreeSet<_>>());
    Ok(Some(LinkGroup {
        group: name.to_owned(),
        works_at: works_at.to_owned(),
        is_current: is_taken && is_all && (back.is_empty() || !is_there),
        topics,
    }))
}

/// Refuses with a retriable error while the group works at the source of a link.
pub(crate) async fn admit(links: &Links, name: &str) -> Result<(), Refusal> {
    let metadata = links.broker.metadata();
    let sources: Vec<_> =
        metadata.links().by_name.keys().filter_map(|link| links.source(&metadata, link)).collect();
    for source in sources.iter().filter(|it| it.settings.groups.matches(name)) {
        let group = Group::find(links, source, name).await?;
        if group.has_moved() || !metadata.topics().any(|it| is_followed(it, &source.name)) {
            continue;
        }
        let mut is_linked = !group.offsets.is_empty();
        let why = match timeout(ADMIT_MAX, take_over(links, source, name, &mut is_linked)).await {
            Ok(Ok(())) => continue,
            // A source that is down must not stop the groups that have nothing to do with it.
            _ if !is_linked => continue,
            Ok(Err(why)) => why.to_string(),
            Err(_elapsed) => "the source does not respond".to_owned(),
        };
        sleep(REFUSED_AFTER).await;
        return Err(Refusal::new(
            ResponseError::CoordinatorLoadInProgress,
            format!("the group waits for link {}: {why}", source.name),
        ));
    }
    Ok(())
}

/// Copies the last offsets of a group that has left the source. Sets `is_linked` if the group may
/// read topics of the link there.
async fn take_over(
    links: &Links,
    source: &Source,
    name: &str,
    is_linked: &mut bool,
) -> Result<(), Halt> {
    let contact = source.contact(&links.broker).await?;
    let _alone = lock(links, name).lock().await;
    let group = Group::find(links, source, name).await?;
    let is_there = contact.client.has_members(name).await?;
    let all = contact.client.group_offsets(name).await?;
    *is_linked |= (is_there && all.is_empty()) || !group.linked(&contact, &all).is_empty();
    if is_there {
        return Err(Halt::Other("it has members at the source".into()));
    }
    let all = contact.client.offsets_of_group(name, true).await?;
    let theirs = group.linked(&contact, &all);
    let is_current = theirs.is_empty() || group.take(&theirs, &ends(links).await).await?;
    if is_current {
        Ok(())
    } else {
        Err(Halt::Other("it has read records that are not copied yet".into()))
    }
}
