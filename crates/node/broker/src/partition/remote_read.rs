//! Reads segments of which this broker, the leader, has no replica from other brokers or from the
//! bucket. Consumers only ask the leader.

use std::sync::Arc;

use bytes::Bytes;
use tokio::time::{Instant, timeout};
use tracing::debug;
use walrus_backup::names::Object;
use walrus_metadata::{Chain, ReplicaId};
use walrus_storage::segment::{Chunk, HeldFor};
use walrus_types::{Offset, TimestampMs, TopicPartition, batch::BatchHeader};

use super::{
    Attempt, Partition,
    read::{self, FetchFailure, ReadSource},
};
use crate::{
    broker::Broker,
    bucket::{BucketFailure, entry_at},
    peer::PeerError,
    replica::{
        PeerSources, Sources as _,
        asking::{NEXT_AFTER, around_bucket, first_success},
        messages::{ReadRequest, Wanted},
    },
};

/// Reads committed batches from `from` or the log start offset on, wherever they are stored.
/// Returns them with the offset that was used, or `None` when there are none. `whose` names the
/// reader while segments are open.
pub async fn read_committed(
    broker: &Arc<Broker>,
    partition: &Arc<Partition>,
    from: Offset,
    bytes_max: usize,
    whose: &HeldFor,
) -> Result<Option<(Offset, Chunk)>, FetchFailure> {
    loop {
        let marks = partition.marks();
        let metadata = broker.metadata();
        let Some(chain) = metadata.partition(partition.id()) else { return Ok(None) };
        let log_start = marks.log_start.max(chain.log_start());
        let at = from.max(log_start).min(marks.high_watermark.max(log_start));
        let Some(place) = read::locate(&broker.store, chain, partition.id(), marks, at, whose)?
        else {
            return Ok(None);
        };
        let found = read_anywhere(broker, &place, at, bytes_max).await;
        let now = broker.metadata();
        let log_start = now.partition(partition.id()).map(|chain| chain.log_start());
        match found {
            // Retention deleted the segment during the read.
            Err(_gone) if log_start.is_some_and(|log_start| log_start > at) => {}
            Err(_gone) if is_replaced(broker, &place) => {}
            found => {
                broker.note_outcome(partition.id(), Attempt::Read(at), &found);
                return Ok(Some((at, found?)));
            }
        }
    }
}

/// Whether compaction has replaced the segment since it was found.
fn is_replaced(broker: &Broker, place: &ReadSource) -> bool {
    let metadata = broker.metadata();
    let id = place.segment.id();
    let now = metadata.partition(id.partition).and_then(|chain| chain.segment_at(id.base));
    now.is_some_and(|link| link.key().revision > id.revision)
}

/// Reads from this disk, or else from another replica or the bucket. The result has at least one
/// batch.
///
/// # Errors
/// [`FetchFailure`].
pub async fn read_anywhere(
    broker: &Arc<Broker>,
    place: &ReadSource,
    from: Offset,
    bytes_max: usize,
) -> Result<Chunk, FetchFailure> {
    let chunk = read_until(broker, place, from, bytes_max, None).await?;
    Ok(chunk.expect("only a time limit ends a read without a result"))
}

/// As [`read_anywhere`]; `None` if the records have not arrived from the bucket at `until`. The
/// download continues.
///
/// # Errors
/// [`FetchFailure`].
pub async fn read_until(
    broker: &Arc<Broker>,
    place: &ReadSource,
    from: Offset,
    bytes_max: usize,
    until: Option<Instant>,
) -> Result<Option<Chunk>, FetchFailure> {
    let local_failure = match place.read_async(from, bytes_max).await {
        Ok(chunk) if chunk.total > 0 => return Ok(Some(chunk)),
        Ok(_nothing) => None,
        // The copy on this disk is damaged or gone, and another one may be whole.
        Err(failure) => Some(failure),
    };
    let metadata = broker.metadata();
    let is_uploaded = Object::of(&metadata, place.segment.id()).is_some();
    let holders = around_bucket(&metadata, &place.holders, broker.identity.node, is_uploaded);
    let failure = match read_replicas(broker, place, &holders.before, from, bytes_max).await {
        Ok(chunk) => return Ok(Some(chunk)),
        Err(remote_failure) => local_failure.unwrap_or(remote_failure),
    };
    let stored = read_bucket(broker, place, from, bytes_max, until, failure).await;
    if holders.after.is_empty() {
        return stored;
    }
    let read_fenced = || read_replicas(broker, place, &holders.after, from, bytes_max);
    match stored {
        Ok(Some(chunk)) => Ok(Some(chunk)),
        // The bucket may hang. But it may also deliver soon, so a silent node is not awaited.
        Ok(None) => match timeout(NEXT_AFTER, read_fenced()).await {
            Ok(Ok(chunk)) => Ok(Some(chunk)),
            Ok(Err(_)) | Err(_) => Ok(None),
        },
        // The client must learn that the object is lost or damaged.
        Err(failure) => read_fenced().await.map(Some).map_err(|_none_has_it| failure),
    }
}

/// The part of [`read_until`] that reads the bucket. It returns `failure`, that of the replicas, if
/// the segment is not uploaded.
async fn read_bucket(
    broker: &Broker,
    place: &ReadSource,
    from: Offset,
    bytes_max: usize,
    until: Option<Instant>,
    failure: FetchFailure,
) -> Result<Option<Chunk>, FetchFailure> {
    let metadata = broker.metadata();
    let id = place.segment.id();
    let bucket = &broker.bucket;
    let Some(chain) = metadata.partition(id.partition) else { return Err(failure) };
    let chain = bucket.unfolded_until(id.partition, chain, entry_at(from), until);
    let Some(chain) = Box::pin(chain).await.map_err(from_bucket)? else { return Ok(None) };
    let object = Object::at(&metadata, id.partition, &chain, from);
    let object =
        object.filter(|object| object.name.segment.revision == id.revision).ok_or(failure)?;
    let offsets = from..place.end.min(object.end);
    let store = bucket.store().map_err(from_bucket)?;
    let read = bucket.reader.read(&store, object, offsets, bytes_max, until).await;
    bucket.note_read(id.partition, object, &read);
    read.map_err(from_bucket)
}

/// The chain in which the entry at `offset` is a segment, and no manifest.
///
/// # Errors
/// The bucket has failed.
pub async fn unfolded_at(
    broker: &Broker,
    id: TopicPartition,
    chain: &Arc<Chain>,
    offset: Offset,
) -> Result<Arc<Chain>, FetchFailure> {
    broker.bucket.unfolded(id, chain, entry_at(offset)).await.map_err(from_bucket)
}

/// Where a search for the timestamp `at` can begin in a segment that this broker does not have.
///
/// # Errors
/// Only the bucket has the segment, and it has failed.
pub async fn search_start(
    broker: &Broker,
    place: &ReadSource,
    at: TimestampMs,
) -> Result<Offset, FetchFailure> {
    let id = place.segment.id();
    let bucket = &broker.bucket;
    let metadata = broker.metadata();
    if !place.holders.is_empty() {
        return Ok(id.base);
    }
    let Some(chain) = metadata.partition(id.partition) else { return Ok(id.base) };
    let first_with_it = |chain: &Chain| {
        let mut within = chain
            .sealed()
            .iter()
            .filter(|(key, sealed)| sealed.end > id.base && key.base < place.end);
        within.find(|(_, sealed)| sealed.max_timestamp >= at).map(|(key, _)| *key)
    };
    let chain = bucket.unfolded(id.partition, chain, first_with_it).await.map_err(from_bucket)?;
    let key = first_with_it(&chain).filter(|key| key.revision == id.revision);
    let object = key.and_then(|key| Object::at(&metadata, id.partition, &chain, key.base));
    let Some(object) = object else { return Ok(id.base) };
    let store = bucket.store().map_err(from_bucket)?;
    let read = bucket.reader.before_time(&store, object, at).await;
    bucket.note_read(id.partition, object, &read);
    read.map_err(from_bucket)
}

/// Never an error after which a client would skip records.
fn from_bucket(why: BucketFailure) -> FetchFailure {
    let text = format!("a segment cannot be read from the bucket: {why}").into();
    if matches!(why, BucketFailure::Damaged { .. }) {
        walrus_types::rare::Branch::BucketReadFindsDamage.reached();
        tracing::error!(%why, "corrupt data in the bucket; it is not served to consumers");
        return FetchFailure::Damaged(text);
    }
    debug!(%why, "cannot read a segment from the bucket");
    FetchFailure::Storage(text)
}

/// Reads from the first of `holders` that has the records.
///
/// # Errors
/// [`FetchFailure::Storage`] when no replica can be read.
async fn read_replicas(
    broker: &Broker,
    place: &ReadSource,
    holders: &[ReplicaId],
    from: Offset,
    bytes_max: usize,
) -> Result<Chunk, FetchFailure> {
    let metadata = broker.metadata();
    let id = place.segment.id();
    let sources = &PeerSources::for_reads(Arc::clone(&broker.peers));
    let mut requests = Vec::new();
    for &holder in holders {
        let node = metadata.node(holder.node).filter(|node| node.storage == holder.storage);
        let Some(node) = node else { continue };
        let at = (node.addresses.peer.host.clone(), node.addresses.peer.port);
        let wanted = Wanted::Batches(ReadRequest {
            segment: id,
            storage: holder.storage,
            from,
            to: place.end,
            bytes_max: u32::try_from(bytes_max).unwrap_or(u32::MAX),
        });
        requests.push(async move {
            match sources.read(at, wanted).await.and_then(|bytes| chunk(bytes, from)) {
                Ok(chunk) if chunk.total > 0 => Ok(chunk),
                Ok(_nothing) => Err(format!("{} has no such records", holder.node)),
                Err(why) => Err(format!("{}: {why}", holder.node)),
            }
        });
    }
    let mut refused = match first_success(requests).await {
        Ok(chunk) => return Ok(chunk),
        Err(refused) => refused,
    };
    if refused.is_empty() {
        refused.push("no other node has a replica".to_owned());
    }
    let why = format!(
        "the segment at offset {} is not on this broker and cannot be read from another: {}",
        id.base,
        refused.join("; ")
    );
    debug!(segment = %id, %why, "cannot read a segment from another broker");
    Err(FetchFailure::Storage(why.into()))
}

/// Checks that a response has whole batches with the right offsets.
fn chunk(bytes: Bytes, from: Offset) -> Result<Chunk, PeerError> {
    let mut rest = &bytes[..];
    let mut next = from;
    while !rest.is_empty() {
        let header = BatchHeader::parse(rest).map_err(PeerError::failed)?;
        // The first batch may begin before the requested offset; the others must be contiguous.
        let is_first = rest.len() == bytes.len();
        let begins = if is_first { header.base_offset <= next } else { header.base_offset == next };
        if !begins || header.end() <= next || header.batch_bytes > rest.len() {
            return Err(PeerError::failed("the response has the wrong offsets"));
        }
        (rest, next) = (&rest[header.batch_bytes..], header.end());
    }
    Ok(Chunk { total: bytes.len(), bytes: vec![bytes], next })
}

#[cfg(test)]
mod tests {
    use walrus_types::batch::{build, plain_header};

    use super::*;

    fn batch(base: i64, count: i32) -> Vec<u8> {
        build(&BatchHeader { base_offset: Offset(base), ..plain_header(count) }, b"records")
    }

    #[test]
    fn only_whole_batches_that_follow_each_other_are_passed_on() {
        let two = [batch(4, 3), batch(7, 1)].concat();
        for (bytes, from, expected) in [
            (two.clone(), 4, Some(8)),
            (two.clone(), 5, Some(8)),
            (vec![], 4, Some(4)),
            (two[..two.len() - 1].to_vec(), 4, None),
            (two.clone(), 3, None),
            (two.clone(), 7, None),
            ([batch(4, 3), batch(8, 1)].concat(), 4, None),
            ([batch(4, 3), batch(4, 3)].concat(), 4, None),
            (
                b"nonsense that is long enough to be taken for a batch header, one would think"
                    .to_vec(),
                4,
                None,
            ),
        ] {
            let found = chunk(Bytes::from(bytes), Offset(from)).ok().map(|chunk| chunk.next.0);
            assert_eq!(found, expected, "from {from}");
        }
    }
}
