//! Creates mirrors, and gives them the partitions and configs of their source.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_broker::{
    Broker,
    ask::{self, ANSWER_MAX},
};
use walrus_config::topic::{
    copied::{Copied, is_copied},
    validation::is_about_schemas,
};
use walrus_host::{random, spawn_blocking};
use walrus_kafka_client::{At, Config};
use walrus_link::roles::is_about_retention;
use walrus_metadata::{LinkChange, NewMirror, NewTopic, Topic};
use walrus_types::{Epoch, Offset, TopicId, limits::TOPIC_PARTITIONS_MAX, planted};

use crate::{
    source::{Contact, Halt, Source},
    state::Links,
    survey::Survey,
};

/// The greatest number of sentences about configs that a link leaves out.
const LEFT_OUT_MAX: usize = 20;

/// Asks a node whether it has no files of a topic, and has applied this version of the metadata.
#[derive(Debug, Serialize, Deserialize)]
pub struct IsTopicRemoved(pub(crate) TopicId, pub(crate) u64);

/// How much of a topic is copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// Only new partitions are copied. A topic without any needs no request.
    NewPartitions,
    /// The configs are compared in any case.
    WithConfigs,
}

/// Copies these topics, and returns a sentence for each config that was rejected. A topic that
/// fails does not hold up the others.
pub(crate) async fn copy(
    links: &Links,
    source: &Source,
    contact: &Contact,
    survey: &Survey<'_>,
    scope: Scope,
) -> Result<Vec<String>, Halt> {
    if links.broker.metadata().link(&source.name).is_some_and(|link| link.cluster.is_none()) {
        source.propose(&links.broker, LinkChange::Pin(contact.cluster.clone())).await?;
    }
    let mut wanted = Vec::new();
    for theirs in &survey.mirrored {
        // During a planned switch each site is a mirror of the other, and one of them has older
        // configs. The promotion copies the newer ones.
        let is_switching = survey.mirrored_from_here.contains(&theirs.name)
            && !planted::is("switch-reverts-config");
        wanted.push((*theirs, if is_switching { Scope::NewPartitions } else { scope }));
    }
    copy_each(links, source, contact, &wanted).await
}

/// As [`copy`], for any topics of the source, each with its own scope.
pub async fn copy_each(
    links: &Links,
    source: &Source,
    contact: &Contact,
    wanted: &[(&walrus_kafka_client::Topic, Scope)],
) -> Result<Vec<String>, Halt> {
    let with_configs = wanted.iter().filter(|(_, scope)| *scope == Scope::WithConfigs);
    let names: Vec<&str> = with_configs.map(|(theirs, _)| theirs.name.as_str()).collect();
    // A request for each topic would take minutes between distant sites. If one topic makes this
    // request fail, each is asked for below, so that the others are still copied.
    let mut read = contact.client.all_topic_configs(&names).await.unwrap_or_default();
    let mut left_out = Vec::new();
    let mut failure = None;
    for (theirs, scope) in wanted {
        let name = &theirs.name;
        match copy_one(links, source, contact, theirs, *scope, read.remove(name)).await {
            Ok(rejected) => {
                left_out.extend(rejected.iter().map(|why| format!("a config of {name}: {why}")));
            }
            Err(why) => failure = Some(Halt::Other(format!("{name}: {why}"))),
        }
    }
    left_out.truncate(LEFT_OUT_MAX);
    failure.map_or(Ok(left_out), Err)
}

/// Creates or updates the mirror of one topic. Returns why some of its configs were rejected.
/// `read` are the configs at the source, if the caller has them.
async fn copy_one(
    links: &Links,
    source: &Source,
    contact: &Contact,
    theirs: &walrus_kafka_client::Topic,
    scope: Scope,
    read: Option<Vec<Config>>,
) -> Result<Vec<String>, Halt> {
    let broker = &links.broker;
    let ours = broker.metadata().topic_named(&theirs.name).cloned();
    let existing = ours.as_ref().map_or(0, |topic| topic.partitions().len());
    let missing = theirs.partitions.len().saturating_sub(existing);
    if missing == 0 && scope == Scope::NewPartitions {
        return Ok(Vec::new());
    }
    let read = match read {
        Some(read) => read,
        None => contact.client.topic_configs(&theirs.name).await?,
    };
    let mut copied = Copied::of(read.iter().filter_map(Config::parts));
    // Other brokers validate in other ways, so their operators set these configs here.
    let validates = copied.is_of_walrus && source.settings.registry.is_some();
    if validates {
        copied.configs.append(&mut copied.validation);
    }
    let refused = copied.left_out();
    let Copied { configs, is_of_walrus, .. } = copied;
    if let Some(ours) = &ours
        && scope == Scope::WithConfigs
    {
        let changes = config_changes(ours, &configs, source.settings.keeps, validates);
        if !changes.is_empty() {
            source.propose(broker, LinkChange::Configs(ours.id, changes)).await?;
        }
    }
    if missing == 0 {
        return Ok(refused);
    }

    let missing = checked_count(missing)?;
    let id = match &ours {
        Some(ours) => ours.id,
        None => id_of_new_mirror(broker, theirs).await?,
    };
    let starts = starts(source, contact, theirs, existing).await?;
    let (partitions, replicas_target) = links.frontend.place_partitions(id, existing, missing)?;
    let topic = NewTopic {
        id,
        name: theirs.name.clone(),
        replicas_target,
        partitions,
        configs: configs.into_iter().collect(),
        at: broker.clock.now(),
    };
    let has = u32::try_from(existing).expect("few partitions");
    let source_drops_markers = is_of_walrus && !contact.keeps_markers().await?;
    let mirror = NewMirror { topic, has, starts, source_drops_markers };
    source.propose(broker, LinkChange::Mirror(mirror)).await?;
    Ok(refused)
}

/// The configs to set, or with `None` to remove, so that a mirror has those of its source.
fn config_changes(
    ours: &Topic,
    theirs: &BTreeMap<String, String>,
    link_keeps: bool,
    validates: bool,
) -> Vec<(String, Option<String>)> {
    let topic_keeps = ours.linked().is_some_and(|linked| linked.demotion.keeps_retention);
    let only_ours = ours.configs().keys().filter(|name| !theirs.contains_key(*name));
    let mut changes = Vec::new();
    for name in theirs.keys().chain(only_ours) {
        let is_decided_here = (link_keeps && name.starts_with("retention."))
            || (topic_keeps && is_about_retention(name));
        let is_followed = is_copied(name) || (validates && is_about_schemas(name));
        if is_followed && !is_decided_here && ours.configs().get(name) != theirs.get(name) {
            changes.push((name.clone(), theirs.get(name).cloned()));
        }
    }
    changes
}

fn checked_count(partitions: usize) -> Result<u16, Halt> {
    match u16::try_from(partitions) {
        Ok(count) if i32::from(count) <= TOPIC_PARTITIONS_MAX => Ok(count),
        _ => {
            Err(Halt::Other(format!("a topic can have {TOPIC_PARTITIONS_MAX} partitions at most")))
        }
    }
}

/// The first offset to copy and the source's epoch, for each partition after the `existing` ones.
async fn starts(
    source: &Source,
    contact: &Contact,
    theirs: &walrus_kafka_client::Topic,
    existing: usize,
) -> Result<Vec<(Offset, Epoch)>, Halt> {
    let indexes: Vec<i32> = (0..).take(theirs.partitions.len()).skip(existing).collect();
    let at = source.settings.from.map_or(At::Beginning, |from| At::Time(from.0));
    let offsets = contact.client.offsets(&theirs.name, &indexes, at).await?;
    let starts = indexes
        .iter()
        .zip(&theirs.partitions[existing..])
        .map(|(index, partition)| (Offset(offsets[index]), Epoch(partition.leader_epoch)));
    Ok(starts.collect())
}

/// A mirror has the id of its source, so that clients which move here see the same topic.
async fn id_of_new_mirror(
    broker: &Arc<Broker>,
    theirs: &walrus_kafka_client::Topic,
) -> Result<TopicId, Halt> {
    if theirs.id.is_nil() {
        return Ok(TopicId(random::uuid()));
    }
    let id = TopicId(theirs.id);
    check_unused(broker, id, &theirs.name).await?;
    Ok(id)
}

/// The id of a deleted topic may return only when nothing of that topic is left to delete.
async fn check_unused(broker: &Arc<Broker>, id: TopicId, name: &str) -> Result<(), Halt> {
    let metadata = broker.metadata();
    if !metadata.was_deleted(name) {
        return Ok(());
    }
    let is_purged = walrus_broker::backup::is_purged(broker, id).await;
    if is_purged.map_err(|why| Halt::Other(why.to_string()))? {
        let why = "an earlier mirror of it was purged from the bucket, so this cluster cannot use \
                   its id again";
        return Err(Halt::Other(why.into()));
    }
    let request = IsTopicRemoved(id, metadata.applied());
    let others = ask::others(broker, request, ANSWER_MAX).await;
    let may_remain = !others.missing.is_empty() || others.received.contains(&false);
    if may_remain || !is_removed(broker, id, 0).await {
        let why = "not all nodes have removed the files of its deleted mirror yet";
        return Err(Halt::Other(why.into()));
    }
    Ok(())
}

/// Whether this node has applied a version of the metadata, and has no files of the topic.
pub(crate) async fn is_removed(broker: &Arc<Broker>, id: TopicId, version: u64) -> bool {
    let broker = Arc::clone(broker);
    let check = move || {
        broker.metadata().applied() >= version
            && broker.store.topics_on_disk().is_ok_and(|topics| !topics.contains(&id))
    };
    spawn_blocking(check).await.unwrap_or(false)
}
