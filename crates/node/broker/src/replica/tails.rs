//! The tails in the bucket as a source of batches, for a segment that was not uploaded whole yet.

use std::ops::Range;

use bytes::Bytes;
use walrus_types::{Offset, SegmentId, planted};

use super::Replicas;
use crate::{TRANSACTIONS_TOPIC, peer::PeerError};

impl Replicas {
    /// The batches at the start of `offsets`, if a tail has them. They end before the next gap,
    /// because what was given up does not come back.
    ///
    /// # Errors
    /// The bucket does not say what it has.
    pub async fn batches_in_tails(
        &self,
        id: SegmentId,
        mut offsets: Range<Offset>,
    ) -> Result<Option<Bytes>, PeerError> {
        let metadata = self.state();
        let (Some(bucket), Some(cluster), Some(chain)) =
            (self.bucket.get(), metadata.cluster(), metadata.partition(id.partition))
        else {
            return Ok(None);
        };
        for gap in chain.gaps_of(id.into()).iter().filter(|gap| gap.to > offsets.start) {
            offsets.end = offsets.end.min(gap.from);
        }
        if offsets.is_empty() || !self.may_have_tails(id) {
            return Ok(None);
        }
        let read = async { bucket.tails.read(&bucket.store()?, cluster, id, offsets).await };
        let read = Box::pin(read).await;
        read.map_err(|why| PeerError::NotReady(format!("the bucket cannot be read: {why}")))
    }

    pub(super) fn may_have_tails(&self, id: SegmentId) -> bool {
        let metadata = self.state();
        let is_backed_up = metadata.bucket().is_some() && !metadata.is_read_only();
        let topic = metadata.topic(id.partition.topic);
        is_backed_up
            && id.revision == 0
            && topic.is_some_and(|topic| *topic.name != *TRANSACTIONS_TOPIC)
            && !planted::is("lost-without-bucket")
    }
}
