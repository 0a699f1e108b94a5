//! Creates a topic that shares the objects of another one, which may be deleted; and purges the
//! objects of deleted topics.

use std::{collections::BTreeSet, sync::Arc};

use walrus_admin_api::Code;
use walrus_backup::restore::Adoption;
use walrus_broker::{
    Broker, INTERNAL_TOPICS, backup,
    backup::{
        common::{propose, record},
        contents,
    },
    bucket::{BucketFailure, claims},
};
use walrus_host::random;
use walrus_metadata::{BucketChange, Feature, Metadata, Topic};
use walrus_types::{TimestampMs, TopicId};

use super::{
    adopt::{self, adopt, record_states},
    effects::Copy,
    survey::{Survey, Terms, newest_snapshot},
};
use crate::{
    Operator,
    bucket::tasks::{Failed, Task},
    cuts::{questions::Read, readers},
};

/// See `TaskRequest::Fork`.
pub(super) struct Wanted {
    pub(super) source: String,
    pub(super) name: String,
    pub(super) deleted: bool,
    pub(super) at: Option<TimestampMs>,
    pub(super) only_plan: bool,
}

pub(super) async fn run(
    operator: &Arc<Operator>,
    task: &Task,
    wanted: Wanted,
) -> Result<(), Failed> {
    let broker = &operator.broker;
    let Wanted { source, name, deleted, at, only_plan } = wanted;
    let bucket = broker.bucket.store()?;
    let me = broker.identity.cluster;
    let current = broker.metadata();
    let known = current.bucket().ok_or(BucketFailure::NoBucket)?;
    check_names(&current, &source, &name)?;
    claims::check(&bucket, me, me).await?;
    let purged = contents::purged(&bucket, &known.folders).await?;
    let has = |metadata: &Metadata| {
        let id = metadata.topic_named(&source).map(|topic| topic.id);
        id.is_some_and(|id| !(purged.contains(&id) || deleted && current.topic(id).is_some()))
    };
    let snapshot = if deleted || at.is_some() {
        newest_snapshot(task, &bucket, me, at, has).await?
    } else {
        has(&current).then(|| (Arc::clone(&current), broker.clock.now()))
    };
    let snapshot = snapshot.ok_or_else(|| {
        let why =
            format!("the bucket has no {}topic {source}", if deleted { "deleted " } else { "" });
        Failed::new(
            Code::NotFound,
            why,
            "a deleted topic stays for bucket.window-ms, unless it is purged",
        )
    })?;
    let is_source = |topic: &Topic| *topic.name == *source;
    let terms = Terms { at, ..Terms::default() };
    let survey = Survey::take(task, &bucket, snapshot, terms, is_source).await?;
    let keeps_positions = deleted && current.features().allows(Feature::Cuts);
    let old_id = survey.snapshot.topic_named(&source).map(|topic| topic.id);
    if deleted && !keeps_positions {
        task.note(
            "Groups and queues get their positions back only after a finished upgrade: see \
             walrusctl cluster features.",
        );
    }
    let copy = if keeps_positions {
        let mut readers = readers::all(operator, Read::Deleted(source.clone())).await;
        readers.rename(&source, &name);
        Copy::Undelete { name: name.clone(), readers, operator: Arc::clone(operator) }
    } else {
        Copy::Fork { name: name.clone() }
    };
    if only_plan {
        return Ok(adopt::only_plan(broker, task, &survey, &copy).await?);
    }
    // A new id also for an undelete: nodes may still be removing the files of the old one.
    let new = (TopicId(random::uuid()), name);
    let how = (Adoption { restore: 0, jumps: 0 }, known.own_number());
    for topic in adopt(broker, task, (survey, &copy), how, |_| new.clone()).await? {
        let change = match old_id {
            Some(old_id) if keeps_positions => {
                BucketChange::Undelete(topic, old_id, source.clone())
            }
            _ => BucketChange::Adopt(topic),
        };
        record(broker, &bucket, change).await?;
    }
    record_states(broker, task, |topic| topic == new.0).await;
    tracing::info!(source, topic = new.1, "an operator created a topic from the bucket");
    Ok(())
}

fn check_names(current: &Metadata, source: &str, name: &str) -> Result<(), Failed> {
    if INTERNAL_TOPICS.contains(&source) || INTERNAL_TOPICS.contains(&name) {
        let why = "only the coordinators write internal topics";
        return Err(Failed::new(Code::Refused, why, "choose another topic"));
    }
    if current.topic_named(name).is_some() {
        return Err(Failed::new(
            Code::Refused,
            format!("topic {name} exists"),
            "choose another name",
        ));
    }
    Ok(())
}

pub(super) async fn purge(broker: &Arc<Broker>, task: &Task, name: &str) -> Result<(), Failed> {
    let bucket = broker.bucket.store()?;
    let mut ids = BTreeSet::new();
    let collect = |snapshot: &Metadata| {
        ids.extend(snapshot.topic_named(name).map(|topic| topic.id));
        false
    };
    newest_snapshot(task, &bucket, broker.identity.cluster, None, collect).await?;
    // The deletion may have been made through another node a moment ago.
    let barrier = BucketChange::DropReplicas(Vec::new());
    propose(broker, barrier).await?;
    ids.retain(|id| broker.metadata().topic(*id).is_none());
    if ids.is_empty() {
        task.note(format!("The bucket knows no deleted topic {name}."));
        return Ok(());
    }
    task.step("deleting objects", 0);
    let deleted = backup::purge(broker, &ids).await?;
    task.note(format!(
        "{deleted} objects were deleted. Objects that a fork uses stay. The newest records share \
         objects with other topics, and are deleted once those topics are uploaded."
    ));
    Ok(())
}
