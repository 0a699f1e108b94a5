//! Changes settings, the configs of topics, and which topics there are.
//!
//! Two events may change the same key. So each attempt makes the change and looks at its result.

use std::collections::BTreeMap;

use walrus_admin_api::{
    definition::SettingList,
    edit::{Edit, EditRequest, Edited},
};
use walrus_kafka_client::{ConfigChange, Error, ResponseError};
use walrus_metadata::Metadata;

use super::{
    act::{Act, eventually, metadata, metadata_where, sleep_ms},
    admin,
};
use crate::{
    outcome::{Failure, Rule},
    run::Run,
    scenario::Topic,
};

/// A key has another value for some time.
pub(super) struct Change<'a> {
    pub(super) key: &'a str,
    pub(super) value: &'a str,
    pub(super) for_ms: u64,
}

pub(super) async fn setting(act: &Act<'_>, change: &Change<'_>) -> Result<(), Failure> {
    set(act.run, change.key, Some(change.value)).await?;
    act.took_effect(&[]);
    sleep_ms(change.for_ms).await;
    set(act.run, change.key, None).await
}

pub(crate) async fn set(run: &Run, key: &str, value: Option<&str>) -> Result<(), Failure> {
    let attempt = async || try_set(run, key, value).await;
    eventually(run, Rule::OperationsEnd, &format!("{key} is {value:?}"), attempt).await
}

pub(crate) async fn try_set(run: &Run, key: &str, value: Option<&str>) -> Result<(), String> {
    let values = BTreeMap::from([(key.to_owned(), value.map(str::to_owned))]);
    let request = EditRequest { edits: vec![Edit::Settings { node: None, values }] };
    admin::send::<Edited>(run, "/v1/edits", &request).await.map_err(|why| why.to_string())?;
    let mut shown = admin::get::<SettingList>(run, "/v1/settings").await?.items;
    shown.retain(|item| item.key == key);
    let is_set = shown.iter().any(|item| item.source == "cluster");
    if is_set == value.is_some() { Ok(()) } else { Err(format!("the nodes show {shown:?}")) }
}

pub(super) async fn topic_config(
    act: &Act<'_>,
    topic: &str,
    change: &Change<'_>,
) -> Result<(), Failure> {
    let run = act.run;
    let Some(planned) = run.scenario.topics.iter().find(|planned| planned.name == topic) else {
        act.skip("the scenario does not have the topic");
        return Ok(());
    };
    let to = |value| ConfigChange { name: change.key.to_owned(), value };
    alter(run, topic, &to(Some(change.value.to_owned()))).await?;
    act.took_effect(&[]);
    sleep_ms(change.for_ms).await;
    alter(run, topic, &to(planned.config.get(change.key).cloned())).await
}

async fn alter(run: &Run, topic: &str, change: &ConfigChange) -> Result<(), Failure> {
    let attempt = async || {
        let kafka = run.cluster.kafka();
        let altered = kafka.alter_topic(topic, std::slice::from_ref(change), false).await;
        altered.map_err(|why| why.to_string())?;
        let metadata = metadata(run).await?;
        let stored =
            metadata.topic_named(topic).and_then(|known| known.configs().get(&change.name));
        if stored == change.value.as_ref() { Ok(()) } else { Err(format!("it is {stored:?}")) }
    };
    let wanted = format!("{} of {topic} is {:?}", change.name, change.value);
    eventually(run, Rule::OperationsEnd, &wanted, attempt).await
}

pub(super) async fn other_topic(
    act: &Act<'_>,
    name: &str,
    partitions: i32,
    for_ms: u64,
) -> Result<(), Failure> {
    let run = act.run;
    let replicas = i16::from(run.cluster.plan.nodes.min(3));
    let topic = Topic { name: name.to_owned(), partitions, replicas, config: BTreeMap::new() };
    let create =
        async || repeated(run.cluster.create(&topic).await, ResponseError::TopicAlreadyExists);
    eventually(run, Rule::OperationsEnd, &format!("{name} is created"), create).await?;
    let exists = |metadata: &Metadata| metadata.topic_named(name).is_some();
    metadata_where(run, &format!("{name} exists"), exists).await?;
    act.took_effect(&[]);
    sleep_ms(for_ms).await;
    let delete = async || {
        let deleted = run.cluster.kafka().delete_topic(name).await;
        repeated(deleted, ResponseError::UnknownTopicOrPartition)?;
        // A node with old metadata does not know the topic either.
        if exists(&*metadata(run).await?) { Err("it still exists".to_owned()) } else { Ok(()) }
    };
    eventually(run, Rule::OperationsEnd, &format!("{name} is deleted"), delete).await
}

/// Accepts the error with which a request is answered after an attempt whose response was lost.
fn repeated(result: Result<(), Error>, when_done: ResponseError) -> Result<(), String> {
    match result {
        Err(why) if why.code() != Some(when_done) => Err(why.to_string()),
        _ => Ok(()),
    }
}
