//! Copies the offsets of all groups that this node coordinates, and describes each for the status.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use walrus_admin_api::link::{LinkGroup, WorksAt};

use super::{
    ends::{Ends, all_ends},
    group::{self, Group},
};
use crate::{
    source::{Contact, Halt, Source},
    state::Links,
};

/// The greatest number of groups that are copied at a time.
const AT_ONCE_MAX: usize = 8;
/// The greatest number of groups that the status lists for one node.
const LISTED_MAX: usize = 10_000;

/// A group whose offsets may have to be copied.
struct Candidate {
    name: String,
    /// Whether it had members at the source when the groups were listed there.
    had_members_at_source: bool,
}

/// Copies the offsets of this node's groups, and replaces `listed` with them. A group that fails
/// does not hold up the others.
pub(crate) async fn copy_all(
    links: &Links,
    source: &Source,
    listed: &mut Vec<LinkGroup>,
) -> Result<(), Halt> {
    // If the source cannot be reached, the status keeps these groups, but not as current.
    for group in &mut *listed {
        group.is_current = false;
    }
    let follows_any_topic = group::follows_any_topic(&links.broker.metadata(), &source.name);
    if source.settings.groups.0.is_empty() || !follows_any_topic {
        listed.clear();
        return Ok(());
    }
    let contact = source.contact(&links.broker).await?;
    let candidates = candidates(links, source, &contact).await?;
    let ends = if candidates.is_empty() { Ends::new() } else { all_ends(links).await };
    let mut copies = Vec::new();
    for candidate in &candidates {
        copies.push(copy_one(links, source, &contact, candidate, &ends));
    }
    let results: Vec<_> = stream::iter(copies).buffered(AT_ONCE_MAX).collect().await;

    listed.clear();
    let mut first_error = None;
    for result in results {
        match result {
            Ok(Some(group)) if listed.len() < LISTED_MAX => listed.push(group),
            Ok(_) => {}
            Err(why) => first_error = first_error.or(Some(why)),
        }
    }
    first_error.map_or(Ok(()), Err)
}

/// The groups that the link names and this node coordinates, in the order of their names.
async fn candidates(
    links: &Links,
    source: &Source,
    contact: &Contact,
) -> Result<Vec<Candidate>, Halt> {
    let broker = &links.broker;
    let coordinators = &links.frontend.groups;
    let mut has_members_by_name = BTreeMap::new();
    for group in contact.client.groups().await? {
        has_members_by_name.insert(group.name, group.has_members);
    }
    // The offsets of a group that exists only here also go back to the source.
    let is_any_reversed =
        broker.metadata().topics_of_link(&source.name).iter().any(|(_, linked)| linked.is_reversed);
    if is_any_reversed {
        for shard in coordinators.all(broker).await? {
            let added = shard.ask_now(|coordinator, _, _| {
                for listed in coordinator.list() {
                    has_members_by_name.entry(listed.group).or_insert(false);
                }
            });
            added.await?;
        }
    }
    if let Some(first) = has_members_by_name.keys().next() {
        // No group has a coordinator until this lookup has created the topic for offsets.
        coordinators.coordinator(broker, first).await?;
    }
    let mut candidates = Vec::new();
    for (name, had_members_at_source) in has_members_by_name {
        if source.settings.groups.matches(&name)
            && coordinators.known_coordinator(broker, &name) == Some(broker.identity.node)
        {
            candidates.push(Candidate { name, had_members_at_source });
        }
    }
    Ok(candidates)
}

/// Copies the offsets of one group in both directions. `None` if it reads no topic of the link.
async fn copy_one(
    links: &Links,
    source: &Source,
    contact: &Contact,
    candidate: &Candidate,
    ends: &Ends,
) -> Result<Option<LinkGroup>, Halt> {
    let name = &candidate.name;
    let _exclusive = group::lock(links, name).await;
    let group = Group::find(links, source, name).await?;
    // Only the admission asks for stable offsets: a busy group with transactions seldom has any.
    let at_source = contact.client.group_offsets(name).await?;
    let theirs = group.of_link(contact, &at_source);
    if theirs.is_empty() && !group.has_offsets() {
        return Ok(None);
    }
    let is_copied = group.copy(&theirs, ends).await?;

    let returned = group.to_send_back(&theirs, ends);
    let has_members_at_source =
        candidate.had_members_at_source && contact.client.has_members(name).await?;
    // Kafka takes a commit from outside only for a group without members.
    if !has_members_at_source && !returned.offsets.is_empty() {
        contact.client.commit(name, &returned.offsets).await?;
    }
    let is_held_back = has_members_at_source && !returned.offsets.is_empty();

    let works_at = match (has_members_at_source, group.has_members) {
        (true, true) => WorksAt::Both,
        (true, false) => WorksAt::Source,
        (false, true) => WorksAt::Here,
        (false, false) => WorksAt::Nowhere,
    };
    let topics: BTreeSet<_> = at_source.iter().map(|commit| commit.topic.clone()).collect();
    Ok(Some(LinkGroup {
        group: name.clone(),
        works_at: works_at.into(),
        is_current: is_copied && returned.is_complete && !is_held_back,
        topics: topics.into_iter().collect(),
    }))
}
