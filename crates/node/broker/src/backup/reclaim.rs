//! Takes a claim again that a lifecycle rule or a person has deleted.
//!
//! The claim of a cluster that was restored from this one may be lost in the same way. Its snapshots
//! still name this cluster's folders.
//!
//! Whatever has deleted the claim may have deleted other objects too. The node that takes the claim
//! looks for the segments, and each leader for its tails when it sees the new claim.

use futures::{StreamExt as _, stream};
use walrus_backup::names::{self, Object};
use walrus_bucket::{Bucket, BucketError};
use walrus_metadata::{BucketChange, BucketRefusal};
use walrus_types::{ClusterId, SegmentId};

use super::{
    common::{CHECKS_AT_ONCE, propose},
    contents, set_back, snapshots,
};
use crate::{
    Broker,
    bucket::{
        BucketFailure,
        claims::{self, Claim},
    },
};

/// As [`claims::check`], and takes a lost claim again. Not in a bucket without a sign of this cluster,
/// which may be a folder that is not mounted.
pub(super) async fn check(
    broker: &Broker,
    bucket: &Bucket,
    folder: ClusterId,
) -> Result<Claim, BucketFailure> {
    let me = broker.identity.cluster;
    set_back::check(broker, bucket).await?;
    match claims::check(bucket, folder, me).await {
        Err(BucketFailure::NoClaim) => {}
        decided => return decided,
    }
    match bucket.head(&names::alive(me)).await {
        Err(BucketError::NotFound(_)) => return Err(BucketFailure::NoClaim),
        other => other?,
    };
    walrus_types::rare::Branch::BucketClaimLost.reached();
    tracing::warn!(%folder, "the bucket has lost a claim; next: look for lifecycle rules with walrusctl bucket check");
    take(broker, bucket, folder).await
}

/// Claims a folder, unless another cluster has claimed it or uses it.
///
/// # Errors
/// [`BucketFailure::TakenOver`], or the store has failed.
pub async fn take(
    broker: &Broker,
    bucket: &Bucket,
    folder: ClusterId,
) -> Result<Claim, BucketFailure> {
    let me = broker.identity.cluster;
    set_back::check(broker, bucket).await?;
    match claims::check(bucket, folder, me).await {
        Err(BucketFailure::NoClaim) => {}
        decided => return decided,
    }
    let own = broker.metadata().bucket().map_or_else(|| vec![me], |record| record.folders.clone());
    let all = bucket.folders().await?;
    let clusters = all.iter().filter_map(|name| ClusterId::parse(name));
    for other in clusters.filter(|cluster| !own.contains(cluster)) {
        if let Some(newest) = contents::snapshots(bucket, other).await?.pop()
            && contents::snapshot(bucket, &newest.name)
                .await?
                .bucket()
                .is_some_and(|record| record.folders.contains(&folder))
        {
            return Err(BucketFailure::TakenOver(other));
        }
    }
    let url = bucket.url().to_string();
    let is_in_use = broker.metadata().bucket().is_some_and(|record| record.url == url);
    // Before the claim, so that the next attempt repeats this after a failure or a crash.
    if is_in_use && folder == me {
        Box::pin(forget_lost_uploads(broker, bucket)).await?;
        snapshots::put(bucket, me, broker.metadata()).await?;
    }
    claims::create(bucket, folder, me, 1).await?;
    claims::check(bucket, folder, me).await
}

/// Looks for every object that the metadata names.
async fn forget_lost_uploads(broker: &Broker, bucket: &Bucket) -> Result<(), BucketFailure> {
    let metadata = broker.metadata();
    let mut objects = Vec::new();
    for (id, chain) in metadata.partitions() {
        objects.extend(Object::all_in(&metadata, id, chain));
    }
    let checks =
        stream::iter(objects).map(|(id, object)| forget_if_lost(broker, bucket, id, object));
    let mut checks = checks.buffer_unordered(CHECKS_AT_ONCE);
    while let Some(checked) = checks.next().await {
        checked?;
    }
    Ok(())
}

/// A missing segment is uploaded again. If no node has it, it becomes a finding.
async fn forget_if_lost(
    broker: &Broker,
    bucket: &Bucket,
    id: SegmentId,
    object: Object,
) -> Result<(), BucketFailure> {
    let found = bucket.head(&object.name.to_string()).await.map_err(BucketFailure::from);
    match &found {
        Ok(_) => return Ok(()),
        Err(why) if why.of_object().is_none() => return Err(why.clone()),
        Err(_) => {}
    }
    match propose(broker, BucketChange::Lost(id)).await {
        Err(BucketFailure::Refused(BucketRefusal::LastCopy | BucketRefusal::Gone)) => {
            broker.bucket.note_read(id.partition, object, &found);
            Ok(())
        }
        other => other,
    }
}
