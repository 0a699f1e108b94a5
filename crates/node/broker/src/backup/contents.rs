//! Lists and reads what a folder of the bucket has.

use std::{collections::BTreeSet, sync::Arc};

use walrus_backup::{
    footer::Damage,
    names::{Area, ObjectName, last_part},
};
use walrus_bucket::{Bucket, Listed, Part};
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, SnapshotError};
use walrus_types::{ClusterId, TopicId};

use crate::bucket::BucketFailure;
pub use crate::bucket::pieces;

/// The snapshots of a folder, oldest first.
///
/// # Errors
/// The store has failed.
pub async fn snapshots(bucket: &Bucket, folder: ClusterId) -> Result<Vec<Listed>, BucketFailure> {
    let mut all = bucket.list(&Area::Snapshots.of(folder)).await?;
    all.retain(|object| last_part(&object.name).parse::<u64>().is_ok());
    Ok(all)
}

/// Reads one of [`snapshots`].
///
/// # Errors
/// The store has failed, or the snapshot is damaged or of a later version.
pub async fn snapshot(bucket: &Bucket, name: &str) -> Result<Metadata, BucketFailure> {
    let bytes = bucket.get(name, Part::Whole).await?;
    if bytes.len() <= size_of::<u32>() {
        return Err(BucketFailure::of(&name)(Damage("it is too short for a checksum")));
    }
    let decoded = spawn_blocking(move || Metadata::decode(&bytes)).await;
    decoded.map_err(BucketFailure::local)?.map_err(|why| match why {
        SnapshotError::Crc { .. } => BucketFailure::of(&name)(Damage("its checksum is wrong")),
        other => BucketFailure::local(format_args!("{name}: {other}")),
    })
}

/// The objects of segments and manifests in a folder, but for those that `known` records.
///
/// # Errors
/// The store has failed.
pub async fn objects(
    bucket: &Bucket,
    folder: ClusterId,
    known: Arc<Metadata>,
) -> Result<impl Iterator<Item = (ObjectName, Listed)> + use<>, BucketFailure> {
    let is_other = move |object: &Listed| {
        ObjectName::parse(&object.name).is_some_and(|name| !name.is_recorded_in(&known))
    };
    let all = bucket.list_where(&Area::Segments.of(folder), is_other).await?;
    Ok(all.into_iter().filter_map(|object| Some((ObjectName::parse(&object.name)?, object))))
}

/// The topics that were purged in any of these folders.
///
/// # Errors
/// The store has failed.
pub async fn purged(
    bucket: &Bucket,
    folders: &[ClusterId],
) -> Result<BTreeSet<TopicId>, BucketFailure> {
    let mut topics = BTreeSet::new();
    for folder in folders {
        let all = bucket.list(&Area::Purged.of(*folder)).await?;
        topics.extend(all.iter().filter_map(|object| TopicId::parse(last_part(&object.name))));
    }
    Ok(topics)
}
