//! Reads one group in both clusters, and commits what `walrus_link::groups` decides.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::link::GroupObstacle;
use walrus_kafka_client::{At, GroupOffset};
use walrus_link::{
    groups::{self, Action, Alone, Cause, LastComparison, Seen, Sides},
    topics::SourceWriter,
};
use walrus_metadata::Topic;
use walrus_types::{Offset, TopicId, TopicPartition};

use super::{
    configs,
    ends::{Ends, all_ends},
    group::{self, Group, LocalOffset, SourceOffsets},
    report::{self, Compared, Outcome},
};
use crate::{
    known_groups::KnownGroup,
    source::{Contact, Halt, Source},
    state::Links,
};

/// Why a group is compared.
#[derive(Clone, Copy)]
pub(super) enum Occasion<'a> {
    Round {
        ends: &'a Ends,
        /// Whether the list of the source has shown members.
        had_members: bool,
        /// Whether the list has shown a type of group to which configs apply.
        has_configs: bool,
    },
    /// A member wants to join, so this is the last copy.
    Join,
}

/// One group in both clusters.
struct Pair<'a> {
    links: &'a Links,
    contact: &'a Contact,
    group: &'a Group<'a>,
    theirs: SourceOffsets<'a>,
    has_members_at_source: bool,
    /// The topics that have failed over, and that the source has begun to mirror from here.
    failed_back: BTreeSet<TopicId>,
}

/// Compares a group, copies what can be copied, and updates its status. Returns why no member may
/// join it here.
pub(super) async fn compare(
    links: &Links,
    source: &Source,
    contact: &Contact,
    name: &str,
    occasion: Occasion<'_>,
) -> Result<Option<GroupObstacle>, Halt> {
    let is_join = matches!(occasion, Occasion::Join);
    let _exclusive = group::lock(links, name).await;
    let may_have_members = !matches!(occasion, Occasion::Round { had_members: false, .. });
    let has_members_at_source = may_have_members && contact.client.has_members(name).await?;
    // The source is read first, so that it has no copy of a commit that is not seen here.
    let at_source = contact.client.group_offsets(name).await?;
    let group = Group::find(links, source, name).await?;
    let theirs = group.of_link(contact, &at_source);
    let failed_back = failed_back(links, contact, &group, &theirs).await?;
    let pair = Pair { links, contact, group: &group, theirs, has_members_at_source, failed_back };

    let known_groups = links.groups_of(&source.name);
    let known = known_groups.get(name);
    if !pair.theirs.is_empty() {
        known_groups.update(name, |known| pair.note_source(known, &at_source));
    }
    let mut partitions = match occasion {
        Occasion::Round { ends, .. } => pair.decide(ends, known.as_ref()).await,
        Occasion::Join if pair.is_empty() => Vec::new(),
        Occasion::Join => pair.decide(&all_ends(links).await, known.as_ref()).await,
    };
    // Members that have not committed yet may read any topic. They matter once a member waits here.
    let may_read_any_topic = has_members_at_source
        && at_source.is_empty()
        && (is_join || known.is_some())
        && group::follows_any_topic(&group.metadata, &source.name);
    if partitions.is_empty() && !may_read_any_topic {
        known_groups.remove(name);
        return Ok(None);
    }
    // An open transaction may still move an offset. A round does not ask, because a busy group with
    // transactions seldom has stable offsets.
    let must_be_stable = is_join && !has_members_at_source;
    if must_be_stable && contact.client.offsets_of_group(name, true).await? != at_source {
        return Ok(Some(GroupObstacle::RecordsMissing));
    }

    pair.copy_configs(occasion, known.as_ref(), &partitions).await;
    let carried_out = pair.carry_out(&mut partitions).await;
    known_groups.update(name, |known| report::remember(known, &partitions));
    carried_out?;
    let outcome = Outcome { group: &group, partitions: &partitions, has_members_at_source };
    known_groups.update(name, |known| outcome.write_to(known));
    Ok(outcome.obstacle())
}

/// Asks the source whether it follows the topics of a group that have failed over. The watch of a
/// partition learns that only seconds later, and a group may move here before.
async fn failed_back(
    links: &Links,
    contact: &Contact,
    group: &Group<'_>,
    theirs: &SourceOffsets<'_>,
) -> Result<BTreeSet<TopicId>, Halt> {
    let ids: BTreeSet<TopicId> = theirs.keys().map(|id| id.topic).collect();
    let mut failed_back = BTreeSet::new();
    for topic in ids.into_iter().filter_map(|id| group.metadata.topic(id)) {
        if !group::is_followed(topic, group.link)
            && contact.writer_of(&links.broker, &topic.name).await? == SourceWriter::LinkFromHere
        {
            failed_back.insert(topic.id);
        }
    }
    Ok(failed_back)
}

/// Records that a group could not be compared. Returns why no member may join it here.
pub(super) fn without_source(
    links: &Links,
    group: &Group<'_>,
    why: &Halt,
) -> Option<GroupObstacle> {
    let known_groups = links.groups_of(group.link);
    let known = known_groups.get(group.name).unwrap_or_default();
    let metadata = &group.metadata;
    let here = group.offsets.keys().filter_map(|id| metadata.topic(id.topic));
    let at_source = known.status.topics.iter().filter_map(|name| metadata.topic_named(name));
    let topics: Vec<_> =
        here.chain(at_source).filter(|topic| group::is_followed(topic, group.link)).collect();
    // A source that is down must not stop the groups that have nothing to do with it.
    if topics.is_empty() {
        known_groups.remove(group.name);
        return None;
    }
    let alone = Alone {
        last: known.last,
        has_worked_here: group.has_worked_here(),
        reads_mirror: topics.iter().any(|topic| topic.mirrored_by().is_some()),
    };
    let obstacle = (!alone.may_join()).then_some(GroupObstacle::NotCompared);
    known_groups.update(group.name, |known| report::write_failure(known, group, why, obstacle));
    obstacle
}

impl Pair<'_> {
    fn is_empty(&self) -> bool {
        self.theirs.is_empty() && self.group.offsets.is_empty()
    }

    /// Records what the source has said, so that a failure of a later step does not let the group in.
    fn note_source(&self, known: &mut KnownGroup, at_source: &[GroupOffset]) {
        let topics: BTreeSet<_> = at_source.iter().map(|commit| commit.topic.clone()).collect();
        known.status.topics = topics.into_iter().collect();
        let has_changed = self.theirs.iter().any(|(id, theirs)| {
            known.seen.get(id).and_then(Seen::source) != Some(Offset(theirs.offset))
        });
        if has_changed || self.has_members_at_source {
            known.last = LastComparison::Blocked;
        }
    }

    /// Decides for each partition for which either cluster has an offset.
    async fn decide(&self, ends: &Ends, known: Option<&KnownGroup>) -> Vec<Compared> {
        let ids: BTreeSet<_> = self.theirs.keys().chain(self.group.offsets.keys()).collect();
        let mut sides_by_id = BTreeMap::new();
        for id in ids {
            if let Some(sides) = self.sides(*id, ends) {
                sides_by_id.insert(*id, sides);
            }
        }
        self.add_source_ends(&mut sides_by_id).await;
        let mut partitions = Vec::new();
        for (id, sides) in sides_by_id {
            let decision = groups::decide(&sides, known.and_then(|known| known.seen.get(&id)));
            let is_before_start = self.is_before_start(id, &sides).await == Some(true);
            partitions.push(Compared { id, sides, decision, is_before_start });
        }
        partitions
    }

    /// See [`Compared::is_before_start`]. `None` if there is no reason to ask the source, or if it
    /// does not answer.
    async fn is_before_start(&self, id: TopicPartition, sides: &Sides) -> Option<bool> {
        let metadata = &self.group.metadata;
        let topic = self.topic(id)?;
        let start = metadata.partition(id)?.log_start();
        // Any other mirror lacks only what its source has deleted too.
        let may_be_partial = metadata.keeps_retention(topic)
            || metadata.link(self.group.link)?.settings.contains_key("from");
        if !sides.is_mirror || !may_be_partial || sides.source? >= start {
            return None;
        }
        let source_start = self.contact.client.offset(&topic.name, id.partition.0, At::Beginning);
        Some(source_start.await.ok()? < start)
    }

    fn topic(&self, id: TopicPartition) -> Option<&Topic> {
        let topic: &Topic = self.group.metadata.topic(id.topic)?;
        Some(topic)
    }

    /// `None` if the offsets of the two clusters say nothing about each other.
    fn sides(&self, id: TopicPartition, ends: &Ends) -> Option<Sides> {
        let topic = self.topic(id)?;
        let linked = topic.linked()?;
        self.contact.topic(topic).ok()?;
        let chain = self.group.metadata.partition(id);
        let cut = chain.and_then(|chain| chain.link_cut());
        let common_end = ends.get(&id).copied().or(cut);
        let is_followed =
            groups::is_followed(linked, self.group.link) || self.failed_back.contains(&id.topic);
        if !is_followed && !groups::is_source_following(common_end, cut) {
            return None;
        }
        Some(Sides {
            here: self.group.offsets.get(&id).map(LocalOffset::summary),
            source: self.theirs.get(&id).map(|commit| Offset(commit.offset)),
            lowered_at: self.group.lowered_at,
            has_members_here: self.group.has_members,
            has_members_at_source: self.has_members_at_source,
            is_mirror: topic.mirrored_by().is_some()
                || chain.is_some_and(|chain| chain.is_mirror()),
            is_reversed: linked.is_reversed,
            common_end,
            source_end: None,
            now: self.links.broker.clock.now(),
        })
    }

    /// Asks the source for the ends of the partitions in which the group is ahead of the link.
    async fn add_source_ends(&self, sides_by_id: &mut BTreeMap<TopicPartition, Sides>) {
        let mut ahead = BTreeMap::<&str, Vec<TopicPartition>>::new();
        for (id, theirs) in &self.theirs {
            if sides_by_id.get(id).is_some_and(|sides| sides.source > sides.common_end) {
                ahead.entry(&theirs.topic).or_default().push(*id);
            }
        }
        for (topic, ids) in ahead {
            let indexes: Vec<i32> = ids.iter().map(|id| id.partition.0).collect();
            // Without an end the offset is not copied, and the status shows the difference.
            let Ok(ends) = self.contact.client.offsets(topic, &indexes, At::End).await else {
                continue;
            };
            for id in ids {
                if let Some(sides) = sides_by_id.get_mut(&id) {
                    sides.source_end = ends.get(&id.partition.0).copied().map(Offset);
                }
            }
        }
    }

    /// Copies the group configs if that is due, and always before a member joins.
    async fn copy_configs(
        &self,
        occasion: Occasion<'_>,
        known: Option<&KnownGroup>,
        partitions: &[Compared],
    ) {
        let is_due = match occasion {
            Occasion::Round { has_configs, .. } => has_configs && configs::are_due(known),
            Occasion::Join => {
                known.is_some_and(|known| known.has_configs) && !self.has_members_at_source
            }
        };
        if is_due {
            configs::refresh(self.links, self.contact, self.group, partitions).await;
        }
    }

    /// Commits in both clusters, and notes in `partitions` what has succeeded.
    async fn carry_out(&self, partitions: &mut [Compared]) -> Result<(), Halt> {
        let mut updates = Vec::new();
        let mut returned = Vec::new();
        for Compared { id, decision, .. } in &*partitions {
            match decision.action {
                Some(Action::Take(offset)) => {
                    let theirs = self.theirs.get(id);
                    updates
                        .extend(theirs.and_then(|theirs| self.group.update(*id, offset, theirs)));
                }
                Some(Action::SendBack(offset)) => returned.extend(self.returned(*id, offset)),
                None => {}
            }
        }
        if !updates.is_empty() {
            let is_stored = if self.theirs.values().any(|commit| commit.is_of_queue) {
                self.group.reset_queues(updates).await?
            } else {
                self.group.commit(updates).await?
            };
            if is_stored {
                note_done(partitions, |action| matches!(action, Action::Take(_)));
            } else {
                note_overtaken(partitions);
            }
        }
        if !returned.is_empty() {
            self.contact.client.commit(self.group.name, &returned).await?;
            note_done(partitions, |action| matches!(action, Action::SendBack(_)));
        }
        Ok(())
    }

    /// The commit that the source gets for a partition.
    fn returned(&self, id: TopicPartition, Offset(offset): Offset) -> Option<GroupOffset> {
        Some(GroupOffset {
            topic: self.topic(id)?.name.to_string(),
            partition: id.partition.0,
            offset,
            metadata: self.group.offsets.get(&id)?.commit.metadata.clone(),
            is_of_queue: self.group.is_share_group,
        })
    }
}

fn note_done(partitions: &mut [Compared], is_done: fn(Action) -> bool) {
    for Compared { decision, .. } in partitions {
        if let Some(action) = decision.action.filter(|action| is_done(*action)) {
            decision.seen = decision.seen.after(action);
        }
    }
}

/// A client has committed here meanwhile, so the next comparison has to decide again.
fn note_overtaken(partitions: &mut [Compared]) {
    for Compared { decision, .. } in partitions {
        let is_taken = matches!(decision.action, Some(Action::Take(_)));
        if is_taken && decision.seen.here() != decision.seen.source() {
            decision.cause = Some(Cause::NotCopiedYet);
        }
    }
}
