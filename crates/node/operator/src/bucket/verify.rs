//! Compares objects with their digests, and rehearses a restore without a second cluster.

use std::sync::Arc;

use futures::FutureExt as _;
use tokio::time::Instant;
use walrus_admin_api::Code;
use walrus_backup::{
    footer::Damage,
    names::{Object, ObjectName},
    object::Summary,
};
use walrus_broker::{
    Broker,
    backup::common::propose,
    bucket::{self, BucketFailure},
};
use walrus_bucket::{Bucket, Part};
use walrus_metadata::{BucketChange, BucketRefusal};
use walrus_types::{size::Size, time::Span};

use super::survey::{Survey, each, manifests, newest_snapshot, usable};
use crate::bucket::tasks::{Failed, Task};

/// The objects of a sample.
const SAMPLE_MAX: usize = 16;

pub(super) async fn run(broker: &Arc<Broker>, task: &Task, all: bool) -> Result<(), Failed> {
    // Before the list: every object that it records is in the bucket by then.
    let (bucket, metadata, began) = (broker.bucket.store()?, broker.metadata(), Instant::now());
    let snapshot = newest_snapshot(task, &bucket, broker.identity.cluster, None, |_| true).await?;
    let snapshot = snapshot.ok_or_else(|| {
        Failed::new(Code::Refused, "the bucket has no intact snapshot", "walrusctl bucket status")
    })?;
    let survey = Survey::take(task, &bucket, snapshot, None, |_| true).await?;
    task.set_plan(survey.shown(&survey.plan()));
    let ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
    task.note(format!("Planning a restore took {}.", Span(ms)));

    let manifests = manifests(task, &bucket, &metadata, Object::all(&metadata).collect()).await?;
    let with_listed = |(id, object)| manifests.with_listed(object).map(move |one| (id, one));
    let recorded: Vec<_> = Object::all(&metadata).flat_map(with_listed).collect();
    let every = if all { 1 } else { recorded.len().div_ceil(SAMPLE_MAX).max(1) };
    let first = rand::random_range(0..every);
    let is_read = |(at, object): &(usize, Object)| {
        let is_unread = object.name.is_manifest() && manifests.listed(&object.name).is_none();
        at % every == first || is_unread || !survey.holdings.objects.contains_key(&object.name)
    };
    let objects = recorded.iter().map(|(_, object)| *object).enumerate().filter(is_read);
    let objects: Vec<_> = objects.map(|(_, object)| object).collect();
    let damaged = damaged(task, &bucket, &objects).await?;
    let segments = objects.iter().filter(|object| !object.name.is_manifest());
    let (count, bytes) = (objects.len(), Size(segments.map(|object| object.bytes).sum()));
    task.note(format!("{count} of {} objects were read whole: {bytes}.", recorded.len()));
    let mut lost = 0;
    for (id, object) in recorded.iter().filter(|(_, object)| damaged.contains(&object.name)) {
        match propose(broker, BucketChange::Lost(*id)).await {
            Ok(()) => task.note(format!("Segment {id} is uploaded again from a replica.")),
            // It may have been folded since.
            Err(BucketFailure::Refused(BucketRefusal::Gone))
                if !object.name.is_recorded_in(&broker.metadata()) => {}
            Err(BucketFailure::Refused(BucketRefusal::Gone | BucketRefusal::LastCopy)) => lost += 1,
            Err(why) => return Err(why.into()),
        }
    }
    if lost == 0 {
        return Ok(());
    }
    let why = format!("{lost} damaged or missing segments have no replica on any node");
    Err(Failed::new(
        Code::Refused,
        why,
        "put back an earlier version of these objects in the store",
    ))
}

/// Reads the objects whole, and returns those that are damaged or missing.
pub(super) async fn damaged(
    task: &Task,
    bucket: &Bucket,
    objects: &[Object],
) -> Result<Vec<ObjectName>, BucketFailure> {
    let checks = objects.iter().map(|object| {
        let read = read(bucket, *object);
        read.map(|read| Ok(usable(task, read)?.is_none().then_some(object.name))).boxed()
    });
    let found = each(task, "comparing segments with their digests", checks.collect()).await?;
    Ok(found.into_iter().flatten().collect())
}

async fn read(bucket: &Bucket, object: Object) -> Result<(), BucketFailure> {
    if object.name.is_manifest() {
        return bucket::read_manifest(bucket, object.name).await.map(drop);
    }
    let (name, damage) = (object.name.to_string(), BucketFailure::of(&object.name));
    if bucket.head(&name).await?.bytes <= object.bytes {
        return Err(damage(Damage("it is too short")));
    }
    let footer = bucket::footer(bucket, object).await?;
    let mut summary = Summary::new(object.name.segment);
    while let chunk = footer.index.chunk_at(summary.bytes())
        && !chunk.is_empty()
    {
        summary.add(&bucket.get(&name, Part::Range(chunk)).await?).map_err(&damage)?;
    }
    summary.index_of(&footer.segment).map(drop).map_err(damage)
}
