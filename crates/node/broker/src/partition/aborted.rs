//! Finds the aborted transactions among the records of a `read_committed` fetch.
//!
//! The producer state at the end of a segment lists the transactions that were aborted in it, and
//! those that are still open. So the search begins in the segment of the records, and continues until
//! no transaction that began among them is open. The state of a sealed segment never changes: it is
//! read from this disk or from another replica once, and then kept in memory. If nobody has it, it is
//! made again from the segment's batches.

use std::{fmt, ops::Range, sync::Arc};

use tracing::info;
use walrus_metadata::{Sealed, Segment as Link};
use walrus_replication::{Aborted, ProducerTable, Transactions};
use walrus_storage::segment::{CHUNK_BYTES_MAX, Purpose};
use walrus_types::{Offset, SegmentId, TopicPartition, batch};

use super::{
    read::{FetchFailure, ReadSource},
    registry::Unavailable,
    remote_read::{read_anywhere, unfolded_at},
    served::Served,
};
use crate::broker::Broker;

/// The aborted transactions that have records or their marker in `offsets`, which are below the
/// last stable offset. Sorted by first offset.
///
/// # Errors
/// [`FetchFailure`], if the state of a segment is not available now.
pub async fn aborted_in(
    broker: &Arc<Broker>,
    partition: &Served,
    offsets: Range<Offset>,
) -> Result<Vec<Aborted>, FetchFailure> {
    let Range { start: mut from, end: to } = offsets;
    let mut found = Vec::new();
    loop {
        if let Some(aborted) = partition.aborted_in_open(from, to) {
            found.extend(aborted);
            break;
        }
        let (end, state) = sealed_at(broker, partition.id(), from).await?;
        found.extend(state.aborted_between(from, to).ok_or_else(changed)?);
        if state.oldest_open().is_none_or(|first| first >= to) {
            break;
        }
        from = end;
    }
    found.sort_by_key(|aborted| aborted.first);
    Ok(found)
}

/// The end and the transactions of the sealed segment that has `offset`.
async fn sealed_at(
    broker: &Arc<Broker>,
    id: TopicPartition,
    offset: Offset,
) -> Result<(Offset, Arc<Transactions>), FetchFailure> {
    let metadata = broker.metadata();
    let chain = metadata.partition(id).ok_or(Unavailable::Unknown)?;
    let chain = unfolded_at(broker, id, chain, offset).await?;
    let Some(Link::Sealed(key, sealed)) = chain.segment_at(offset) else { return Err(changed()) };
    if key.revision > 0 {
        return Err(changed());
    }
    let segment = key.of(id);
    if let Some(state) = broker.sealed_transactions.get(segment) {
        return Ok((sealed.end, state));
    }
    let state = Arc::new(sealed_state(broker, segment).await?.into_aborted());
    broker.sealed_transactions.keep(segment, &state);
    Ok((sealed.end, state))
}

/// The producer state at the end of a sealed segment, with the transactions that were aborted in it.
///
/// # Errors
/// [`FetchFailure`], if neither the state nor the batches can be read now.
pub async fn sealed_state(
    broker: &Arc<Broker>,
    id: SegmentId,
) -> Result<ProducerTable, FetchFailure> {
    let sealed = find(broker, id).await?;
    // A compacted segment has no aborted records.
    let aborted_from = if id.revision > 0 { sealed.end } else { id.base };
    let found = broker.replicas.fetch_with_aborted(id.partition, aborted_from..sealed.end).await;
    let table = match found {
        Ok(table) => table,
        Err(why) if id.revision > 0 => return Err(unreadable(id, &why)),
        Err(why) => {
            let table = rebuilt(broker, id, &sealed).await?;
            walrus_types::rare::Branch::StateRebuiltForFetch.reached();
            info!(segment = %id, %why, "rebuilt the producer state of a segment from its batches");
            table
        }
    };
    // Otherwise the table may be that of a log which begins after the segment.
    find(broker, id).await.map(|_| table)
}

async fn find(broker: &Broker, id: SegmentId) -> Result<Sealed, FetchFailure> {
    let chain = broker.metadata().partition(id.partition).cloned().ok_or_else(changed)?;
    let chain = unfolded_at(broker, id.partition, &chain, id.base).await?;
    chain.sealed().get(&id.into()).cloned().ok_or_else(changed)
}

/// Adds the batches of a segment to the state before it. Version 0.2.0 may have stored a state
/// without the aborted transactions, on every replica.
async fn rebuilt(
    broker: &Arc<Broker>,
    id: SegmentId,
    sealed: &Sealed,
) -> Result<ProducerTable, FetchFailure> {
    let before = broker.replicas.fetch_producers(id.partition, id.base).await;
    let mut table = before.map_err(|why| unreadable(id, &why))?;
    table.begin_segment(id.base);
    let segment = broker.store.segment_for(id, Purpose::Read, None);
    let holders = broker.metadata().partition(id.partition).map(|chain| chain.members(id.into()));
    let source =
        ReadSource { segment, end: sealed.end, holders: holders.ok_or_else(changed)?.into() };
    while table.end() < sealed.end {
        let chunk = read_anywhere(broker, &source, table.end(), CHUNK_BYTES_MAX).await?;
        for batch in chunk.bytes.iter().flat_map(|piece| batch::batches(piece)) {
            let (header, _) = batch.map_err(|why| unreadable(id, &why))?;
            if header.base_offset != table.end() || header.end() <= table.end() {
                return Err(unreadable(id, &"its batches do not follow each other"));
            }
            table.appended(&header);
        }
        table.all_committed();
    }
    Ok(table)
}

fn unreadable(id: SegmentId, why: &dyn fmt::Display) -> FetchFailure {
    FetchFailure::Storage(format!("the transactions of {id} cannot be read: {why}").into())
}

/// Retention or compaction has removed the segment since its records were read.
fn changed() -> FetchFailure {
    FetchFailure::Storage("the segment was deleted or compacted during the read: try again".into())
}

/// Whether a batch belongs to one of these transactions.
pub fn is_aborted(header: &batch::BatchHeader, all: &[Aborted]) -> bool {
    header.is_transactional()
        && all.iter().any(|aborted| {
            aborted.producer == header.producer_id
                && (aborted.first..aborted.marker).contains(&header.base_offset)
        })
}
