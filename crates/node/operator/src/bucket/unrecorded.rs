//! Objects that the bucket has although the metadata records no upload.
//!
//! The metadata forgets the upload of a missing object, so that a replica uploads it again. If the
//! replicas are lost and the object is put back, that object is the last copy.

use walrus_backup::names::Object;
use walrus_broker::{Broker, backup::common::record, bucket::BucketFailure};
use walrus_bucket::BucketError;
use walrus_metadata::{BucketChange, BucketRefusal, Metadata};
use walrus_types::SegmentId;

use super::reader::{read, touch};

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
