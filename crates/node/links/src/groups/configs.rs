//! Copies the group configs of the source, so that a queue keeps its rules when it moves.
//!
//! Configs travel in the direction of the records: a group gets them while it reads only mirrors
//! and has not moved here. So the two links between two sites never copy them in a circle.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::Instant;
use walrus_config::group::check;
use walrus_frontend::{Refusal, api::manage};
use walrus_kafka_client::Config;
use walrus_link::groups::Cause;
use walrus_metadata::Command;

use super::{
    group::{Group, is_forbidden},
    report::Compared,
};
use crate::{
    known_groups::KnownGroup,
    source::{Contact, Halt, Source},
    state::Links,
};

const CONFIGS_EVERY: Duration = Duration::from_secs(30);
/// For this time after a demotion the source may still lack configs that were changed here.
const HANDOVER_MS: i64 = 60_000;
/// The greatest number of sentences about the configs of a group.
const SENTENCES_MAX: usize = 5;

/// How the configs of a group differ from those at the source.
#[derive(Debug, Default, PartialEq, Eq)]
struct Differences {
    /// The values that make them equal. `None` removes a config.
    changes: Vec<(String, Option<String>)>,
    /// A sentence for each config of the source that cannot be set here.
    rejected: Vec<String>,
}

pub(super) fn are_due(known: Option<&KnownGroup>) -> bool {
    let copied_at = known.and_then(|known| known.configs_copied_at);
    copied_at.is_none_or(|at| at.elapsed() >= CONFIGS_EVERY)
}

/// Copies or compares the configs of a group, and puts what still differs into its status. A failure
/// goes there too: a user without DescribeConfigs on groups can still copy their offsets.
pub(super) async fn refresh(
    links: &Links,
    contact: &Contact,
    group: &Group<'_>,
    partitions: &[Compared],
) {
    let result = if follows_source(group, partitions) {
        copy(links, contact, group.name).await
    } else {
        read(links, contact, group.name).await.map(Differences::into_sentences)
    };
    let mut sentences = result.unwrap_or_else(|why| vec![format!("they cannot be copied: {why}")]);
    sentences.truncate(SENTENCES_MAX);
    links.groups_of(group.link).update(group.name, |known| {
        known.has_configs = true;
        known.configs_copied_at = Some(Instant::now());
        known.status.configs = sentences;
    });
}

/// Copies the configs of these groups before a promotion, after which no round copies them.
///
/// # Errors
/// The source cannot be asked, or the metadata quorum does not take the change.
pub async fn copy_last_configs(links: &Links, source: &Source, names: &[&str]) -> Result<(), Halt> {
    let contact = source.contact(&links.broker).await?;
    for listed in contact.client.groups().await? {
        if !listed.has_configs() || !names.contains(&listed.name.as_str()) {
            continue;
        }
        // The plan names a group whose configs the link may not read.
        if let Err(why) = copy(links, &contact, &listed.name).await
            && !is_forbidden(&why)
        {
            return Err(why);
        }
    }
    Ok(())
}

fn follows_source(group: &Group<'_>, partitions: &[Compared]) -> bool {
    let is_led_by_source = |Compared { id, sides, decision, .. }: &Compared| {
        let linked = group.metadata.topic(id.topic).and_then(|topic| topic.linked());
        let is_handed_over = linked.is_some_and(|linked| {
            !linked.was_demoted || sides.now.0.saturating_sub(linked.since.0) > HANDOVER_MS
        });
        sides.is_mirror && is_handed_over && decision.cause != Some(Cause::Moved)
    };
    !group.has_members && partitions.iter().all(is_led_by_source)
}

/// Returns a sentence for each config that cannot be set here.
async fn copy(links: &Links, contact: &Contact, name: &str) -> Result<Vec<String>, Halt> {
    let Differences { changes, rejected } = read(links, contact, name).await?;
    if !changes.is_empty() {
        let command = Command::SetGroupConfigs(name.to_owned(), changes);
        manage::accepted(links.broker.raft.propose(&command).await.map_err(Refusal::from)?)?;
    }
    Ok(rejected)
}

async fn read(links: &Links, contact: &Contact, name: &str) -> Result<Differences, Halt> {
    let theirs = contact.client.group_configs(name).await?;
    let ours = links.broker.metadata().group_configs().get(name).cloned().unwrap_or_default();
    Ok(Differences::between(&ours, &theirs))
}

impl Differences {
    /// A config that the source does not know stays, such as a dead letter topic with Kafka 4.3.
    fn between(ours: &BTreeMap<String, String>, theirs: &[Config]) -> Self {
        let mut differences = Self::default();
        for Config { name, value, is_set } in theirs {
            let set = if *is_set { value.as_deref() } else { None };
            match set.map(|value| check(name, value)).transpose() {
                Ok(stored) if stored.as_ref() == ours.get(name) => {}
                Ok(stored) => differences.changes.push((name.clone(), stored)),
                Err(_not_allowed) => {
                    let value = set.unwrap_or_default();
                    differences.rejected.push(format!("Walrus does not take {name}={value}"));
                }
            }
        }
        differences
    }

    /// For a group whose configs stay as they are.
    fn into_sentences(self) -> Vec<String> {
        let mut sentences = self.rejected;
        for (name, value) in self.changes {
            sentences.push(match value {
                Some(value) => format!("only the source has {name}={value}"),
                None => format!("only this cluster has {name}"),
            });
        }
        sentences
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_gets_the_configs_of_the_source_and_keeps_those_that_the_source_does_not_know() {
        let ours = [
            ("errors.deadletterqueue.topic.name", "dlq.jobs"),
            ("share.delivery.count.limit", "3"),
            ("share.record.lock.duration.ms", "5000"),
        ];
        let ours = BTreeMap::from(ours.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let theirs = [
            ("share.unknown.ms", "1", true),
            ("share.auto.offset.reset", "latest", false),
            ("share.delivery.count.limit", "5", false),
            ("share.isolation.level", "READ_COMMITTED", true),
            ("share.record.lock.duration.ms", "5000", true),
        ];
        let theirs = theirs.map(|(name, value, is_set)| Config {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            is_set,
        });
        assert_eq!(
            Differences::between(&ours, &theirs).into_sentences(),
            [
                "Walrus does not take share.unknown.ms=1",
                "only this cluster has share.delivery.count.limit",
                "only the source has share.isolation.level=read_committed",
            ]
        );
    }
}
