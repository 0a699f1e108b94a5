//! Finds the aborted transactions among the records of a `read_committed` fetch.
//!
//! The producer state at the end of a segment lists the transactions that were aborted in it, and
//! those that are still open. So the search begins in the segment of the records, and goes on until
//! no transaction that began among them is open. The state of a sealed segment never changes: it is
//! read from this disk or from another replica once, and then kept in memory.

use std::{ops::Range, sync::Arc};

use walrus_metadata::Segment as Link;
use walrus_replication::{Aborted, Transactions};
use walrus_types::{Offset, TopicPartition};

use super::{read::FetchFailure, registry::Unavailable, served::Served};
use crate::broker::Broker;

/// The aborted transactions that have records or their marker in `offsets`, which are below the
/// last stable offset. Sorted by first offset.
///
/// # Errors
/// [`FetchFailure`], if the state of a segment is not available now.
pub async fn aborted_in(
    broker: &Broker,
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
    broker: &Broker,
    id: TopicPartition,
    offset: Offset,
) -> Result<(Offset, Arc<Transactions>), FetchFailure> {
    let metadata = broker.metadata();
    let chain = metadata.partition(id).ok_or(Unavailable::Unknown)?;
    let Some(Link::Sealed(key, sealed)) = chain.segment_at(offset) else { return Err(changed()) };
    if key.revision > 0 {
        return Err(changed());
    }
    let segment = key.of(id);
    if let Some(state) = broker.sealed_transactions.get(segment) {
        return Ok((sealed.end, state));
    }
    let table = broker.replicas.fetch_producers(id, sealed.end).await.map_err(|why| {
        FetchFailure::Storage(format!("the transactions of {segment} cannot be read: {why}").into())
    })?;
    // Otherwise the table may be that of a log which begins after the segment.
    if !broker.metadata().partition(id).is_some_and(|chain| chain.contains(key)) {
        return Err(changed());
    }
    let state = Arc::new(table.into_aborted());
    broker.sealed_transactions.keep(segment, &state);
    Ok((sealed.end, state))
}

/// Retention or compaction has removed the segment since its records were read.
fn changed() -> FetchFailure {
    FetchFailure::Storage("the segment was deleted or compacted during the read: try again".into())
}
