//! Reads segments for other brokers and for consumers.

use std::{fmt::Display, sync::Arc};

use bytes::Bytes;
use walrus_storage::segment::{CHUNK_BYTES_MAX, Chunk, Held, Purpose, ReadError, Segment};
use walrus_types::{Offset, SegmentId, StorageId};

use super::{
    OpenError, Replicas,
    jobs::blocking,
    messages::{ProducersRequest, ReadRequest},
    open::{SegmentState, segment_state},
};
use crate::peer::PeerError;

impl Replicas {
    /// Reads whole batches of a segment that are durable, or below the end of a sealed segment.
    /// Returns no bytes when there are none.
    pub async fn read(self: &Arc<Self>, request: ReadRequest) -> Result<Bytes, PeerError> {
        let ReadRequest { segment: id, storage, from, to, bytes_max } = request;
        self.check_storage(storage)?;
        if from < id.base {
            return Err(PeerError::Failed(format!("{id} starts after offset {from}")));
        }
        let (segment, end) = self.readable_by_replicas(id).await?;
        let segment = segment.held_for(Purpose::Copy, None);
        let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX).min(CHUNK_BYTES_MAX);
        let chunk = read_chunk(segment, from, to.min(end), bytes_max).await?;
        Ok(match <[Bytes; 1]>::try_from(chunk.bytes) {
            Ok([whole]) => whole,
            Err(pieces) => pieces.concat().into(),
        })
    }

    /// The producer state at the end of a sealed segment that is complete here.
    pub async fn read_producers(
        self: &Arc<Self>,
        request: ProducersRequest,
    ) -> Result<Bytes, PeerError> {
        let ProducersRequest { segment: id, storage } = request;
        self.check_storage(storage)?;
        let chain = self.chain(id.partition);
        let SegmentState::Sealed(sealed) = segment_state(chain.as_deref(), id) else {
            return Err(PeerError::Failed(format!("{id} is not sealed yet")));
        };
        let end = sealed.end;
        let replicas = Arc::clone(self);
        let _turn = self.jobs.turn().await;
        let table = blocking(move || replicas.producers_at(id.partition, end)).await?;
        let incomplete = || PeerError::Failed(format!("{id} is incomplete on this broker"));
        Ok(table.ok_or_else(incomplete)?.encode().into())
    }

    /// The segment and the end of what a consumer may read here: up to the high watermark of an
    /// open segment, or what this disk has of a sealed one. `None` when nothing can be read here.
    pub async fn readable(self: &Arc<Self>, id: SegmentId) -> Option<(Arc<Segment>, Offset)> {
        let chain = self.chain(id.partition);
        match segment_state(chain.as_deref(), id) {
            SegmentState::Open(_) => {
                let replica = self.replica(id).await.ok()?;
                Some((Arc::clone(replica.segment()), replica.marks().readable))
            }
            SegmentState::Sealed(_) | SegmentState::Dropped | SegmentState::Unknown => {
                self.readable_by_replicas(id).await.ok()
            }
        }
    }

    /// Whether this disk has a whole sealed segment. May block on the disk.
    pub async fn is_whole(self: &Arc<Self>, id: SegmentId) -> bool {
        let chain = self.chain(id.partition);
        let SegmentState::Sealed(sealed) = segment_state(chain.as_deref(), id) else {
            return false;
        };
        self.readable_by_replicas(id).await.is_ok_and(|(_, end)| end == sealed.end)
    }

    pub(super) fn check_storage(&self, storage: StorageId) -> Result<(), PeerError> {
        if storage == self.me.storage {
            return Ok(());
        }
        let why = format!("this broker has storage {}, not {storage}", self.me.storage);
        Err(PeerError::Failed(why))
    }

    /// The segment and the end of what other replicas may read.
    async fn readable_by_replicas(
        self: &Arc<Self>,
        id: SegmentId,
    ) -> Result<(Arc<Segment>, Offset), PeerError> {
        let refused = |why: &dyn Display| PeerError::Failed(format!("{id}: {why}"));
        let chain = self.chain(id.partition);
        match segment_state(chain.as_deref(), id) {
            SegmentState::Open(_) => match self.replica(id).await {
                Ok(replica) => Ok((Arc::clone(replica.segment()), replica.marks().durable)),
                // A follower whose copy is damaged asks only for records that are committed.
                Err(OpenError::Led) => Ok((self.store.segment(id), Offset(i64::MAX))),
                Err(why) => Err(refused(&why)),
            },
            SegmentState::Sealed(sealed) => {
                // Everything below the end of a sealed segment is valid here, durable or not: the
                // end is decided, and a replica is a prefix of what the leader wrote.
                let end = sealed.end;
                if let Some(replica) = self.opened(id) {
                    return Ok((Arc::clone(replica.segment()), replica.marks().end.min(end)));
                }
                let segment = self.store.segment(id);
                let looked = Arc::clone(&segment);
                let here = blocking(move || intact_end(&looked)).await?;
                let here = here.map_err(|why| refused(&why))?;
                Ok((segment, here.min(end)))
            }
            SegmentState::Dropped | SegmentState::Unknown => Err(refused(&"unknown segment")),
        }
    }
}

/// The end of the intact batches of a sealed segment. Damaged bytes after them are no reason to
/// withhold them, because this disk may have their only copy. Blocks on the disk.
fn intact_end(segment: &Arc<Segment>) -> Result<Offset, ReadError> {
    // `Segment::end` comes first, because it reports the damage to the scrubber.
    match segment.end() {
        Err(ReadError::Damaged { .. }) => Ok(segment.load()?.end),
        other => other,
    }
}

/// Reads from memory if possible, otherwise on a blocking thread.
async fn read_chunk(
    segment: Held,
    from: Offset,
    to: Offset,
    bytes_max: usize,
) -> Result<Chunk, PeerError> {
    match segment.try_read(from, to, bytes_max) {
        Ok(Some(chunk)) => Ok(chunk),
        Ok(None) => {
            let read = blocking(move || segment.read(from, to, bytes_max)).await?;
            read.map_err(read_failure)
        }
        Err(why) => Err(read_failure(why)),
    }
}

/// A failed read as a part of a message that already names the topic and the next step.
pub(super) fn read_failure(why: ReadError) -> PeerError {
    match why {
        ReadError::Damaged { from, .. } => {
            PeerError::failed(format!("its replica is damaged at offset {from}"))
        }
        other => PeerError::failed(other),
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{Epoch, PartitionIndex, TopicId, TopicPartition};

    use super::*;

    #[test]
    fn damage_is_reported_without_a_topic_id_and_without_advice() {
        let partition = TopicPartition { topic: TopicId::default(), partition: PartitionIndex(0) };
        let segment = SegmentId::original(partition, Offset(0), Epoch(1));
        let damage = ReadError::Damaged { segment, from: Offset(50), to: Offset(100) };
        assert_eq!(read_failure(damage).to_string(), "its replica is damaged at offset 50");
    }
}
