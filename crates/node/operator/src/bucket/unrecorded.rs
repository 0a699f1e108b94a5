//! Objects that the bucket has although the metadata records no upload.
//!
//! The metadata forgets the upload of a missing object, so that a replica uploads it again. If the
//! replicas are lost and the object is put back, that object is the last copy.

use std::fmt::Display;

use walrus_admin_api::{ApiError, Code};
use walrus_backup::names::Object;
use walrus_broker::{Broker, backup::common::record, bucket::BucketFailure};
use walrus_bucket::BucketError;
use walrus_metadata::{BucketChange, BucketRefusal, GiveUp, LostSegment, Metadata};
use walrus_types::SegmentId;

use super::reader::{read, touch};
use crate::cuts::lost;

/// The segment's unrecorded object, if the store has it. Only its footer is read.
///
/// # Errors
/// The store does not say whether it has the object.
pub(crate) async fn find(
    broker: &Broker,
    metadata: &Metadata,
    id: SegmentId,
) -> Result<Option<Object>, BucketFailure> {
    let Some(object) = Object::unrecorded(metadata, id) else { return Ok(None) };
    let bucket = broker.bucket.store()?;
    match touch(&bucket, object).await {
        Ok(()) => Ok(Some(object)),
        Err(BucketFailure::Store(BucketError::NotFound(_)) | BucketFailure::Damaged { .. }) => {
            Ok(None)
        }
        Err(why) => Err(why),
    }
}

/// The store itself is asked, because the metadata records no tails, and forgets the upload of an
/// object that was missing.
///
/// # Errors
/// The bucket has some of the records, or does not say what it has.
pub(crate) async fn refuse_if_in_bucket(
    broker: &Broker,
    metadata: &Metadata,
    give_up: &GiveUp,
) -> Result<(), ApiError> {
    let (topic, chain) = lost::look_up(metadata, give_up.partition)?;
    let name = format!("{}/{}", topic.name, give_up.partition.partition);
    for LostSegment { key, keeper, gap, .. } in &give_up.segments {
        let id = key.of(give_up.partition);
        let offsets = format!("the offsets of {name} from {} on", gap.from);
        let unreadable = |why: &dyn Display| {
            let what = format!("the bucket may have {offsets}, and cannot be read: {why}");
            ApiError::new(Code::Unavailable, what).hint("walrusctl bucket status")
        };
        let object = find(broker, metadata, id).await;
        if let Some(object) = object.map_err(|why| unreadable(&why))? {
            let what = format!("the bucket has {offsets}, in the object {}", object.name);
            return Err(ApiError::new(Code::Refused, what).hint(
                "use it again: walrusctl bucket verify; if that finds it damaged, move it out of \
                 the bucket and try again",
            ));
        }
        // A node takes records from tails to heal damage, or to complete an only replica.
        let is_inside = chain.sealed().get(key).is_some_and(|sealed| gap.to < sealed.end);
        if is_inside || chain.members(*key) == [*keeper] {
            let tail = broker.replicas.batches_in_tails(id, gap.from..gap.to).await;
            if tail.map_err(|why| unreadable(&why))?.is_some() {
                let what = format!("the bucket has {offsets}, and {} copies them", keeper.node);
                let hint = "wait until walrusctl cluster health no longer names them";
                return Err(ApiError::new(Code::Refused, what).hint(hint));
            }
        }
    }
    Ok(())
}

/// Records the object as the upload of the segment, if it is intact. Returns what to tell the
/// operator.
pub(super) async fn record_if_intact(
    broker: &Broker,
    id: SegmentId,
    object: Object,
) -> Result<String, BucketFailure> {
    let bucket = broker.bucket.store()?;
    let name = object.name;
    if let Err(why) = read(&bucket, object).await {
        let Some(problem) = why.of_object() else { return Err(why) };
        return Ok(format!("{name} is not used: {problem}."));
    }
    let uploaded = BucketChange::Uploaded { segment: id, digest: name.digest };
    match record(broker, &bucket, uploaded).await {
        Ok(()) => Ok(format!("{name} is intact, and its segment counts as uploaded.")),
        Err(BucketFailure::Refused(BucketRefusal::Gone)) => {
            Ok(format!("{name} is no longer needed."))
        }
        Err(why) => Err(why),
    }
}
