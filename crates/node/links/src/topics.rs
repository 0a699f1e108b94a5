//! Creates mirrors, and gives them the partitions and configs of their source.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;
use walrus_broker::{
    Broker,
    ask::{self, ANSWER_MAX},
};
use walrus_config::topic::copied::{Copied, is_copied};
use walrus_kafka_client::{At, Config};
use walrus_metadata::{LinkChange, Metadata, NewMirror, NewTopic, Topic};
use walrus_types::{Epoch, Offset, TopicId, limits::TOPIC_PARTITIONS_MAX};

use crate::{
    source::{Contact, Halt, Source},
    state::Links,
};

/// The sentences about what a link leaves out.
const LEFT_OUT_MAX: usize = 20;

/// Asks a node whether it has no files of a topic, and has applied this version of the metadata.
#[derive(Debug, Serialize, Deserialize)]
pub struct IsTopicRemoved(pub(crate) TopicId, pub(crate) u64);

/// The topics of the source that are or become mirrors, and why others that it names do not.
pub fn chosen<'a>(
    metadata: &Metadata,
    source: &Source,
    contact: &'a Contact,
) -> (Vec<&'a walrus_kafka_client::Topic>, Vec<String>) {
    let mut chosen = Vec::new();
    let mut left_out = Vec::new();
    let link = &source.name;
    for (name, theirs) in &contact.topics {
        match metadata.topic_named(name) {
            Some(ours) if ours.linked().is_some_and(|it| it.link == *link) => {
                chosen.extend(contact.topic(ours).ok().filter(|_| ours.mirrored_by().is_some()));
            }
            _ if !source.settings.topics.matches(name) => {}
            Some(ours) if ours.id.0 == theirs.id => left_out.push(format!(
                "{name}, which clients write here, until: walrusctl link demote {name}"
            )),
            Some(_) => left_out.push(format!("{name}, because another topic here has this name")),
            None if metadata.link(link).is_some_and(|it| it.deleted.contains(name)) => {
                left_out.push(format!(
                    "{name}, which was deleted here, until: walrusctl link retry {name}"
                ));
            }
            None => chosen.push(theirs),
        }
    }
    (chosen, left_out)
}

/// Returns what is left out. A topic that fails does not hold up the others.
pub(crate) async fn copy(
    links: &Links,
    source: &Source,
    with_configs: bool,
) -> Result<Vec<String>, Halt> {
    let contact = source.contact(&links.broker).await?;
    let metadata = links.broker.metadata();
    if metadata.link(&source.name).is_some_and(|link| link.cluster.is_none()) {
        source.propose(&links.broker, LinkChange::Pin(contact.cluster.clone())).await?;
    }
    let (chosen, mut left_out) = chosen(&metadata, source, &contact);
    let mut failed = None;
    for theirs in chosen {
        match copy_one(links, (source, &contact), theirs, with_configs).await {
            Ok(refused) => left_out
                .extend(refused.iter().map(|why| format!("a config of {}: {why}", theirs.name))),
            Err(why) => failed = Some(Halt::Other(format!("{}: {why}", theirs.name))),
        }
    }
    left_out.truncate(LEFT_OUT_MAX);
    failed.map_or(Ok(left_out), Err)
}

pub async fn configs(contact: &Contact, topic: &str) -> Result<Copied, Halt> {
    Ok(Copied::of(contact.client.topic_configs(topic).await?.iter().filter_map(Config::parts)))
}

/// Returns why configs were refused.
pub async fn copy_one(
    links: &Links,
    (source, contact): (&Source, &Contact),
    theirs: &walrus_kafka_client::Topic,
    with_configs: bool,
) -> Result<Vec<String>, Halt> {
    let broker = &links.broker;
    let count = theirs.partitions.len();
    let ours = broker.metadata().topic_named(&theirs.name).cloned();
    let has = ours.as_ref().map_or(0, |it| it.partitions().len());
    if count <= has && !with_configs {
        return Ok(Vec::new());
    }
    let Copied { configs, refused, is_of_walrus } = configs(contact, &theirs.name).await?;
    if let Some(ours) = &ours
        && let changes = changes(ours, &configs, source.settings.keeps)
        && !changes.is_empty()
    {
        source.propose(broker, LinkChange::Configs(ours.id, changes)).await?;
    }
    if count <= has {
        return Ok(refused);
    }
    let more =
        u16::try_from(count - has).ok().filter(|more| i32::from(*more) <= TOPIC_PARTITIONS_MAX);
    let more = more.ok_or_else(|| {
        Halt::Other(format!("a topic can have {TOPIC_PARTITIONS_MAX} partitions at most"))
    })?;
    let id = match &ours {
        Some(ours) => ours.id,
        None if theirs.id.is_nil() => TopicId(uuid::Uuid::new_v4()),
        None => unused(broker, TopicId(theirs.id), &theirs.name).await?,
    };
    let indexes: Vec<i32> = (0..).take(count).skip(has).collect();
    let at = source.settings.from.map_or(At::Beginning, |from| At::Time(from.0));
    let offsets = contact.client.offsets(&theirs.name, &indexes, at).await?;
    let starts = indexes
        .iter()
        .zip(&theirs.partitions[has..])
        .map(|(index, it)| (Offset(offsets[index]), Epoch(it.leader_epoch)));
    let (partitions, replicas_target) = links.frontend.place_partitions(id, has, more)?;
    let topic = NewTopic {
        id,
        name: theirs.name.clone(),
        replicas_target,
        partitions,
        configs: configs.into_iter().collect(),
        at: broker.clock.now(),
    };
    let new = NewMirror {
        topic,
        has: u32::try_from(has).expect("few partitions"),
        starts: starts.collect(),
        source_drops_markers: is_of_walrus,
    };
    source.propose(broker, LinkChange::Mirror(new)).await?;
    Ok(refused)
}

fn changes(
    ours: &Topic,
    theirs: &BTreeMap<String, String>,
    keeps: bool,
) -> Vec<(String, Option<String>)> {
    let names =
        theirs.keys().chain(ours.configs().keys().filter(|name| !theirs.contains_key(*name)));
    let copied = names.filter(|name| is_copied(name) && !(keeps && name.starts_with("retention.")));
    copied
        .filter(|name| ours.configs().get(*name) != theirs.get(*name))
        .map(|name| (name.clone(), theirs.get(name).cloned()))
        .collect()
}

/// The id of a deleted topic returns only when nothing of that topic is left to delete.
async fn unused(broker: &Arc<Broker>, id: TopicId, name: &str) -> Result<TopicId, Halt> {
    let metadata = broker.metadata();
    if !metadata.was_deleted(name) {
        return Ok(id);
    }
    if walrus_broker::backup::is_purged(broker, id)
        .await
        .map_err(|why| Halt::Other(why.to_string()))?
    {
        return Err(Halt::Other("an earlier mirror of it was purged from the bucket, so this cluster cannot use its id again".into()));
    }
    let request = IsTopicRemoved(id, metadata.applied());
    let others = ask::others(broker, request, ANSWER_MAX).await;
    let may_remain = !others.missing.is_empty() || others.received.contains(&false);
    if may_remain || !is_removed(broker, id, 0).await {
        return Err(Halt::Other(
            "not all nodes have removed the files of its deleted mirror yet".into(),
        ));
    }
    Ok(id)
}

/// Whether this node has applied a version of the metadata, and has no files of the topic.
pub(crate) async fn is_removed(broker: &Arc<Broker>, id: TopicId, version: u64) -> bool {
    let broker = Arc::clone(broker);
    let look = move || {
        broker.metadata().applied() >= version
            && broker.store.topics_on_disk().is_ok_and(|all| !all.contains(&id))
    };
    spawn_blocking(look).await.unwrap_or(false)
}
