//! The controller of a read-only cluster takes over what the source has uploaded.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;
use walrus_backup::follow::{self, Changes};
use walrus_metadata::{AddPartitions, AdoptedTopic, BucketChange, Command, Metadata};
use walrus_types::{ClusterId, limits};

use super::{
    common::{blocking, propose},
    contents, placed,
};
use crate::{
    Broker, INTERNAL_TOPICS,
    bucket::{BucketFailure, claims},
};

/// The newest snapshot of the source that was read, with its name.
type Newest = Option<(String, Arc<Metadata>)>;

pub(super) async fn run(broker: &Broker, source: ClusterId) {
    let mut newest = None;
    loop {
        let result = if broker.controller.is_controller() {
            follow(broker, source, &mut newest).await
        } else {
            newest = None;
            Ok(())
        };
        broker.bucket.report("updates from the bucket", &result);
        sleep(Duration::from_millis(broker.config.bucket.snapshot_ms)).await;
    }
}

async fn follow(broker: &Broker, id: ClusterId, newest: &mut Newest) -> Result<(), BucketFailure> {
    let bucket = broker.bucket.store()?;
    if let Some(claim) = claims::highest(&bucket, id).await?.filter(|claim| claim.owner != id) {
        return Err(BucketFailure::local(format_args!(
            "cluster {} has replaced its source; create a new read-only cluster from that one",
            claim.owner
        )));
    }
    let last = contents::snapshots(&bucket, id).await?.pop();
    let name = last.ok_or_else(|| BucketFailure::local("its source has no snapshot"))?.name;
    let source = match newest.take().filter(|(known, _)| *known == name) {
        Some((_, known)) => known,
        None => Arc::new(contents::snapshot(&bucket, &name).await?),
    };
    *newest = Some((name, Arc::clone(&source)));
    let folders = &source.bucket().ok_or(BucketFailure::NoBucket)?.folders;
    let purged = contents::purged(&bucket, folders).await?;
    let own = broker.metadata();
    let schemas =
        [own.schemas().surplus(source.schemas()), own.schemas().lacks(source.schemas())].concat();
    let copied = broker.change_schemas(schemas).await.map_err(BucketFailure::local);
    let changes = blocking(move || {
        let is_own = |topic: &walrus_metadata::Topic| INTERNAL_TOPICS.contains(&&*topic.name);
        Ok::<_, BucketFailure>(follow::changes(&own, &source, is_own, |id| purged.contains(&id)))
    });
    carry_out(broker, changes.await?).await.and(copied)
}

/// The next pass repeats a deletion or an addition of partitions that was refused.
async fn carry_out(broker: &Broker, changes: Changes) -> Result<(), BucketFailure> {
    let Changes { deleted, created, grown, followed } = changes;
    for some in deleted.chunks(limits::CHANGES_PER_COMMAND_MAX) {
        broker.raft.propose(&Command::DeleteTopics(some.to_vec())).await?;
    }
    if !followed.is_empty() {
        propose(broker, BucketChange::Follow(followed)).await?;
    }
    let place = (broker, &broker.nodes());
    for (topic, count) in grown {
        let has = topic.partitions().len();
        let partitions = placed::partitions(place, &topic, has, count)?;
        let expected = u32::try_from(has).map_err(BucketFailure::local)?;
        let add = AddPartitions { topic: topic.id, expected, partitions, at: broker.clock.now() };
        broker.raft.propose(&Command::AddPartitions(add)).await?;
    }
    for (like, chains) in created {
        let mut topic = placed::topic(place, &like, (like.id, like.name.to_string()))?;
        placed::for_reading(&mut topic);
        let topic = AdoptedTopic { topic, first_epoch: like.first_epoch, chains };
        propose(broker, BucketChange::Adopt(topic)).await?;
    }
    Ok(())
}
