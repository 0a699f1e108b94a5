//! Notices that the bucket has newer metadata than the cluster's only voter.
//!
//! No other node can tell that voter that its disk has gone back in time. Its uploads would mix two
//! histories in the bucket, and its deletions would destroy the only copy of the newer records. So it
//! leaves that bucket alone.

use bytes::Bytes;
use tokio::sync::oneshot;
use tracing::error;
use walrus_backup::names::last_part;
use walrus_bucket::Bucket;
use walrus_types::planted;

use super::contents;
use crate::{Broker, bucket::BucketFailure};

/// The key of the store's control record with the URL of a bucket that is ahead.
const AHEAD: u32 = 0x4148_4541;

/// Must succeed before this cluster writes or deletes in a bucket.
///
/// # Errors
/// [`BucketFailure::Ahead`], or the bucket has failed.
pub(super) async fn check(broker: &Broker, bucket: &Bucket) -> Result<(), BucketFailure> {
    let url = bucket.url().to_string();
    let is_in_use = broker.metadata().bucket().is_some_and(|record| record.url == url);
    let mut is_compared = broker.bucket.is_compared.lock().await;
    if broker.store.first().control(AHEAD).is_some_and(|ahead| ahead == url) {
        return Err(BucketFailure::Ahead);
    }
    let own = broker.history.last_index_if_alone();
    if let Some(own) = own
        && is_in_use
        && !*is_compared
        && !planted::is("bucket-no-witness")
    {
        let newest = contents::snapshots(bucket, broker.identity.cluster).await?.pop();
        let newest = newest.and_then(|snapshot| last_part(&snapshot.name).parse::<u64>().ok());
        if newest.is_some_and(|newest| newest > own) {
            error!(bucket = url, own, newest, "{}", BucketFailure::Ahead);
            remember(broker, url).await?;
            return Err(BucketFailure::Ahead);
        }
    }
    *is_compared = true;
    Ok(())
}

/// The metadata soon passes the bucket's version, so the next start could not see this any more.
async fn remember(broker: &Broker, url: String) -> Result<(), BucketFailure> {
    let (sender, receiver) = oneshot::channel();
    let done = Box::new(move |outcome| drop(sender.send(outcome)));
    let stored = broker.store.first().put_control(AHEAD, Bytes::from(url), done);
    stored.map_err(BucketFailure::local)?;
    receiver.await.map_err(BucketFailure::local)?.map_err(BucketFailure::local)?;
    Ok(())
}
