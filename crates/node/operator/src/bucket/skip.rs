//! Lets consumers go past segments that are lost, as DeleteRecords does.

use std::sync::Arc;

use walrus_admin_api::Code;
use walrus_broker::{
    Broker,
    bucket::{BucketFailure, claims},
};
use walrus_metadata::{Command, Prune, Reply};
use walrus_types::{Offset, PartitionIndex, TopicPartition};

use super::{
    reader::Reader,
    tasks::{Failed, Task},
};
use crate::{
    Operator,
    cuts::{Sketch, questions::Read, readers},
};

/// A roll in between makes a prune fail.
const ATTEMPTS_MAX: usize = 5;

/// Plans; with `to`, carries a plan out.
pub(super) async fn run(
    operator: &Arc<Operator>,
    task: &Task,
    topic: &str,
    partition: PartitionIndex,
    to: Option<Offset>,
) -> Result<(), Failed> {
    let broker = &operator.broker;
    let bucket = broker.bucket.store()?;
    let metadata = broker.metadata();
    let id = metadata.topic_named(topic).map(|found| TopicPartition { topic: found.id, partition });
    let (id, chain) = id.and_then(|id| Some((id, metadata.partition(id)?))).ok_or_else(|| {
        Failed::new(
            Code::NotFound,
            format!("there is no partition {topic}/{partition}"),
            "walrusctl topic list",
        )
    })?;
    if let Some(to) = to {
        return Ok(delete_before(broker, id, to.min(chain.local_start())).await?);
    }
    // With wrong credentials, or a folder that is not mounted, everything would seem lost.
    let check_access = || claims::check(&bucket, broker.identity.cluster, broker.identity.cluster);
    check_access().await?;
    let reader = Reader::new(task, &bucket);
    let objects = reader.only_stored(&metadata, id, chain).await?;
    task.step("looking for objects that cannot be read", objects.len());
    let mut lost = reader.unreadable(objects.clone(), false).await?;
    if lost.is_empty() {
        task.step("looking for damaged objects", objects.len());
        lost = reader.unreadable(objects, true).await?;
    }
    // Credentials may have expired since.
    check_access().await?;
    let start = chain.log_start();
    let to = lost.iter().map(|(object, _)| object.end).max();
    let to = to.ok_or_else(|| {
        Failed::new(
            Code::Refused,
            format!("all of {topic}/{partition} that only the bucket has can be read"),
            "walrusctl bucket status",
        )
    })?;
    let unread: u64 =
        lost.iter().map(|(object, _)| object.end.since(object.name.segment.base.max(start))).sum();
    task.note(format!(
        "This deletes offsets {start} to {} of {topic}/{partition}, of which {} can still be \
         read. Consumers before offset {to} follow their auto.offset.reset: with latest they \
         skip all later records too.",
        to.plus(-1),
        to.since(start).saturating_sub(unread),
    ));
    for (object, why) in lost {
        task.note(format!(
            "Offsets {} to {}: {why}.",
            object.name.segment.base,
            object.end.plus(-1)
        ));
    }
    // Every transaction keeps its marker, because the end of the log stays.
    let sketch =
        Sketch { id, topic: topic.to_owned(), from: start, to: Some(to), open: Ok(Vec::new()) };
    let readers = readers::all(operator, Read::Topics([topic.to_owned()].into())).await;
    task.set_cuts(sketch.planned_alone(&readers).into_iter().collect());
    task.set_skip_to(to);
    Ok(())
}

/// Moves the log start offset.
pub(super) async fn delete_before(
    broker: &Broker,
    partition: TopicPartition,
    log_start: Offset,
) -> Result<(), BucketFailure> {
    for _ in 0..ATTEMPTS_MAX {
        let expected = broker.metadata().partition(partition).map(|chain| chain.open().key.epoch);
        let Some(expected) = expected else { return Ok(()) };
        let reply = broker
            .raft
            .propose(&Command::Prune(vec![Prune { partition, expected, log_start }]))
            .await?;
        if matches!(reply, Reply::Pruned(all) if all.iter().all(Result::is_ok)) {
            tracing::warn!(%partition, %log_start, "an operator gave up records in the bucket");
            return Ok(());
        }
    }
    Err(BucketFailure::local("the partition rolls too often to move its log start offset"))
}
