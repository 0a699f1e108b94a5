//! Takes a claim again that a lifecycle rule or a person has deleted.
//!
//! The claim of a cluster that was restored from this one may be lost in the same way. Its snapshots
//! still name this cluster's folders.

use walrus_backup::names;
use walrus_bucket::{Bucket, BucketError};
use walrus_types::ClusterId;

use super::contents;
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
    claims::create(bucket, folder, me, 1).await?;
    claims::check(bucket, folder, me).await
}
