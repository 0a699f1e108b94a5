//! Moves the cluster to another bucket, or to none. Nothing is deleted in the old one.
//!
//! The objects that only the old bucket has are copied before the metadata changes. A second pass
//! afterwards copies those that the nodes have deleted meanwhile. The nodes upload all other
//! segments again.

use std::collections::BTreeSet;

use futures::FutureExt as _;
use tokio::sync::Semaphore;
use walrus_admin_api::{Code, event::Severity};
use walrus_backup::names::Object;
use walrus_broker::{
    Broker,
    backup::{common::propose, reclaim},
    bucket::BucketFailure,
    node_events,
};
use walrus_bucket::{Bucket, BucketError, Part, Url};
use walrus_metadata::{BucketChange, Feature};
use walrus_types::size::Size;

use super::{
    check,
    reader::{Reader, for_all, touch},
    skip, status,
    tasks::{Failed, Task},
};
use crate::Operator;

/// An object is copied in pieces of this size.
const PIECE_BYTES: u64 = 8 << 20;
/// The most objects that are copied at once. Each copy takes up to 40 MiB of memory.
const COPIES_MAX: usize = 4;

/// Replaces the bucket by the one at `url`. With `discard`, the records that only the old bucket has
/// are given up instead of copied.
pub(super) async fn run(
    operator: &Operator,
    task: &Task,
    url: Option<&str>,
    discard: bool,
    only_plan: bool,
) -> Result<(), Failed> {
    let broker = &operator.broker;
    let metadata = operator.broker.metadata();
    let known = metadata.bucket().ok_or(BucketFailure::NoBucket)?;
    let url: Option<Url> = url.map(str::parse).transpose()?;
    plan(operator, task, url.as_ref(), discard)?;
    let mut new = None;
    if let Some(url) = url {
        Bucket::create_folder(&url)?;
        let bucket = new.insert(broker.bucket.open(url)?);
        check::try_all(operator, task, bucket).await?;
    }
    if only_plan {
        return Ok(());
    }
    let old = broker.bucket.store();
    if let Some(new) = &new {
        for folder in &known.folders {
            reclaim::take(broker, new, *folder).await?;
        }
    }
    if discard {
        task.step("giving up records", 0);
        for (id, chain) in metadata.partitions() {
            if chain.local_start() > chain.log_start() {
                skip::delete_before(broker, id, chain.local_start()).await?;
            }
        }
    }
    copy_all(broker, task, &old, new.as_ref()).await.map_err(|why| {
        let next = "the old bucket stays in use; make the object readable, and repeat the command";
        Failed::new(Code::Refused, format!("an object cannot be copied: {why}"), next).last_resort(
            "walrusctl bucket skip, or --discard",
            "all records up to the lost segments, or all that only the old bucket has",
        )
    })?;
    let url = new.as_ref().map(|bucket| bucket.url().to_string());
    let what = format!(
        "an operator replaced the bucket {} by {}",
        known.url,
        url.as_deref().unwrap_or("none")
    );
    propose(broker, BucketChange::Replace { url }).await?;
    tracing::info!("{what}");
    node_events::add_own(broker, Severity::Info, what);
    copy_all(broker, task, &old, new.as_ref()).await.map_err(|why| {
        let next = "keep the old bucket, and copy the objects that walrusctl bucket verify names";
        Failed::new(
            Code::Unknown,
            format!("the new bucket is in use, but may lack objects: {why}"),
            next,
        )
    })
}

/// Rejects a replacement that is not possible, and notes the consequences of any other.
fn plan(operator: &Operator, task: &Task, url: Option<&Url>, discard: bool) -> Result<(), Failed> {
    let metadata = operator.broker.metadata();
    let status = status::of(operator);
    let refuse = |why: String, next| Err(Failed::new(Code::Refused, why, next));
    if !metadata.features().allows(Feature::OtherBucket) {
        return Err(Failed::new(
            Code::OlderNodes,
            "this needs a finished upgrade",
            "walrusctl cluster features",
        ));
    }
    let only_stored = format!(
        "{} in {}",
        Size(status.only_stored.bytes),
        walrus_admin_api::health::count(status.only_stored.segments, "segment")
    );
    if let Some(url) = url {
        if status.url == Some(url.to_string()) {
            return refuse(format!("{url} is the bucket of the cluster"), "walrusctl bucket check");
        }
        task.note(
            "The nodes upload their segments again. Until then, a restore lacks these \
             segments.",
        );
    } else if let Some(topic) =
        metadata.topics().find(|topic| operator.broker.view(topic).config.is_tiered)
    {
        return refuse(
            format!("topic {} is tiered", topic.name),
            "walrusctl topic alter NAME --set remote.storage.enable=false",
        );
    } else if status.only_stored.segments > 0 && !discard {
        let why = format!("only the bucket has {only_stored}");
        return Err(Failed::new(Code::Refused, why, "wait until retention has deleted them")
            .last_resort("give them up with --discard", "the records that only the bucket has"));
    } else {
        task.note("The cluster has no backup afterwards.");
    }
    task.note("Topics that were deleted before can no longer be undeleted.");
    task.note(format!(
        "What only the old bucket has is {}: {only_stored}.",
        if discard { "LOST" } else { "kept" }
    ));
    if discard {
        for topic in metadata.topics() {
            let lost: u64 = topic
                .partitions()
                .iter()
                .map(|(_, chain)| chain.local_start().since(chain.log_start()))
                .sum();
            if lost > 0 {
                task.note(format!("{} loses its oldest {lost} offsets.", topic.name));
            }
        }
    }
    Ok(())
}

/// Gives `new` all objects that no node has. `old` is used only for those that it lacks.
async fn copy_all(
    broker: &Broker,
    task: &Task,
    old: &Result<Bucket, BucketFailure>,
    new: Option<&Bucket>,
) -> Result<(), BucketFailure> {
    let Some(new) = new else { return Ok(()) };
    let metadata = broker.metadata();
    // The reader gets a task of its own, because a missing manifest is expected here and must not
    // be reported.
    let reader = Reader::new(&Task::default(), new);
    let turns = Semaphore::new(COPIES_MAX);
    task.step("copying partitions", metadata.partitions_total());
    for (id, chain) in metadata.partitions() {
        // A copied manifest names further objects, so this repeats until none is new.
        let mut done = BTreeSet::new();
        loop {
            let mut objects = reader.only_stored(&metadata, id, chain).await?;
            objects.retain(|object| done.insert(object.name));
            if objects.is_empty() {
                break;
            }
            let turns = &turns;
            for_all(objects, |object| {
                async move {
                    let _turn = turns.acquire().await;
                    copy(old, new, object).await
                }
                .boxed()
            })
            .await?;
        }
        task.advance();
    }
    Ok(())
}

/// Copies an object, unless `new` has it intact, and checks the copy.
async fn copy(
    old: &Result<Bucket, BucketFailure>,
    new: &Bucket,
    object: Object,
) -> Result<(), BucketFailure> {
    match touch(new, object).await {
        Err(BucketFailure::Store(BucketError::NotFound(_)) | BucketFailure::Damaged { .. }) => {}
        found => return found,
    }
    let old = old.clone()?;
    let name = object.name.to_string();
    let size = old.head(&name).await?.bytes;
    let mut upload = new.upload(name.clone());
    for piece in 0..size.div_ceil(PIECE_BYTES) {
        let range = piece * PIECE_BYTES..size.min((piece + 1) * PIECE_BYTES);
        upload.write(old.get(&name, Part::Range(range)).await?).await?;
    }
    upload.complete().await?;
    touch(new, object).await
}
