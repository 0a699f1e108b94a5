//! Compares all groups that this node coordinates.

use std::collections::{BTreeMap, BTreeSet};

use futures::{StreamExt as _, stream};
use walrus_groups::Coordinator;
use walrus_kafka_client::ListedGroup;
use walrus_metadata::Metadata;

use super::{
    compare::{self, Occasion},
    ends::{Ends, all_ends},
    group::{self, Group},
};
use crate::{
    source::{Contact, Halt, Source},
    state::Links,
};

/// The greatest number of groups that are compared at a time.
const AT_ONCE_MAX: usize = 8;

/// Copies the offsets and configs of this node's groups, and updates their status. A group that
/// fails does not hold up the others.
pub(crate) async fn copy_all(links: &Links, source: &Source) -> Result<(), Halt> {
    let known_groups = links.groups_of(&source.name);
    let has_topics = !links.broker.metadata().topics_of_link(&source.name).is_empty();
    for name in known_groups.names() {
        if !has_topics || !is_ours(links, source, &name) {
            known_groups.remove(&name);
        }
    }
    if source.settings.groups.0.is_empty() || !has_topics {
        known_groups.set_source_reached(false);
        return Ok(());
    }
    // A list of the source that lacks a group proves nothing, so the groups here are compared too.
    let mut names: BTreeSet<String> = known_groups.names().into_iter().collect();
    let of_coordinators = add_groups_here(links, source, &mut names).await;
    let result = copy_with_source(links, source, &names).await;
    known_groups.set_source_reached(result.is_ok());
    match result {
        Ok(first_error) => first_error.map_or(of_coordinators, Err),
        Err(why) => {
            for name in &names {
                note_failure(links, source, name, &why).await;
            }
            Err(why)
        }
    }
}

/// Whether the link names the group, and this node coordinates it.
fn is_ours(links: &Links, source: &Source, name: &str) -> bool {
    let broker = &links.broker;
    source.settings.groups.matches(name)
        && links.frontend.groups.known_coordinator(broker, name) == Some(broker.identity.node)
}

/// Adds the groups of this node that have offsets for topics of the link.
async fn add_groups_here(
    links: &Links,
    source: &Source,
    names: &mut BTreeSet<String>,
) -> Result<(), Halt> {
    let metadata = links.broker.metadata();
    for shard in links.frontend.groups.all(&links.broker).await? {
        let added = shard.ask_now(|coordinator, _, _| {
            for listed in coordinator.list() {
                if source.settings.groups.matches(&listed.group)
                    && reads_link(coordinator, &listed.group, &metadata, &source.name)
                {
                    names.insert(listed.group);
                }
            }
        });
        added.await?;
    }
    Ok(())
}

fn reads_link(coordinator: &Coordinator, name: &str, metadata: &Metadata, link: &str) -> bool {
    let is_of_link = |topic: &str| group::is_of_link(metadata, topic, link);
    if let Ok(queues) = coordinator.queues(name) {
        return queues.values().any(|queue| is_of_link(&queue.topic));
    }
    coordinator.offsets(name).any(|(topic, ..)| is_of_link(topic))
}

/// Compares the groups of the source, and those `here`. Returns the first error of a single group.
///
/// # Errors
/// No group could be compared.
async fn copy_with_source(
    links: &Links,
    source: &Source,
    here: &BTreeSet<String>,
) -> Result<Option<Halt>, Halt> {
    let contact = source.contact(&links.broker).await?;
    let at_source = contact.client.groups().await?;
    if let Some(first) = at_source.first() {
        // No group has a coordinator until this lookup has created the topic for offsets.
        links.frontend.groups.coordinator(&links.broker, &first.name).await?;
    }
    let mut candidates: BTreeMap<&str, Option<&ListedGroup>> =
        here.iter().map(|name| (name.as_str(), None)).collect();
    for listed in &at_source {
        if is_ours(links, source, &listed.name) {
            candidates.insert(&listed.name, Some(listed));
        }
    }
    let ends = if candidates.is_empty() { Ends::new() } else { all_ends(links).await };
    let mut copies = Vec::new();
    for (name, listed) in candidates {
        copies.push(copy_one(links, source, &contact, name, listed, &ends));
    }
    let results: Vec<_> = stream::iter(copies).buffered(AT_ONCE_MAX).collect().await;
    Ok(results.into_iter().find_map(Result::err))
}

/// `listed` is the group in the list of the source.
async fn copy_one(
    links: &Links,
    source: &Source,
    contact: &Contact,
    name: &str,
    listed: Option<&ListedGroup>,
    ends: &Ends,
) -> Result<(), Halt> {
    let occasion = Occasion::Round {
        ends,
        had_members: listed.is_some_and(|listed| listed.has_members),
        has_configs: listed.is_some_and(ListedGroup::has_configs),
    };
    let Err(why) = Box::pin(compare::compare(links, source, contact, name, occasion)).await else {
        return Ok(());
    };
    note_failure(links, source, name, &why).await;
    // The user of the link needs no permission for a group that exists only here.
    if listed.is_none() && group::is_forbidden(&why) { Ok(()) } else { Err(why) }
}

async fn note_failure(links: &Links, source: &Source, name: &str, why: &Halt) {
    if let Ok(group) = Group::find(links, source, name).await {
        compare::without_source(links, &group, why);
    } else {
        let known_groups = links.groups_of(&source.name);
        known_groups.update_if_known(name, |known| known.set_unknown(why.to_string()));
    }
}
