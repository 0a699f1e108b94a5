//! Takes the damaged end of a segment out of the quarantine again once the segment is healed.
//!
//! Otherwise damage beside an intact replica would keep health degraded until an operator comes.

use std::io;

use tracing::warn;
use walrus_host::spawn_blocking;
use walrus_storage::store::{QuarantineContent, QuarantineId, QuarantineReason, Stores};
use walrus_types::{Offset, SegmentId, batch};

use crate::Broker;

/// The scrubber has just found the segment intact, whose file was damaged from `first` on.
pub(super) async fn release(broker: &Broker, id: SegmentId, first: Offset) {
    let Some(end) = shared_end(broker, id) else { return };
    let store = broker.store.clone();
    if let Ok(Err(why)) = spawn_blocking(move || discard(&store, id, first, end)).await {
        warn!(segment = %id, %why, "the damaged end of a healed segment stays in the quarantine");
    }
}

/// The end of a sealed segment that has no gap, and whose records other replicas vouch for.
fn shared_end(broker: &Broker, id: SegmentId) -> Option<Offset> {
    let metadata = broker.metadata();
    let chain = metadata.partition(id.partition)?;
    let sealed = chain.sealed().get(&id.into())?;
    let is_shared = chain.members(id.into()).len() > 1 && chain.gaps_of(id.into()).is_empty();
    is_shared.then_some(sealed.end)
}

/// Blocks on the disk.
fn discard(store: &Stores, id: SegmentId, first: Offset, end: Offset) -> io::Result<()> {
    let damaged_end = QuarantineContent::Batches { segment: id, first };
    for (_, entry) in store.quarantined()? {
        let is_damaged_end =
            entry.content == damaged_end && entry.note.reason == QuarantineReason::Damaged;
        if is_damaged_end && !has_batch_beyond(store, entry.id, end)? {
            store.discard_quarantined(&[entry.id])?;
        }
    }
    Ok(())
}

/// Whether the entry has an intact batch that the segment lacks. That may be its only copy.
fn has_batch_beyond(store: &Stores, entry: QuarantineId, end: Offset) -> io::Result<bool> {
    let mut cursor = None;
    while let Some(page) = store.read_quarantined(entry, cursor)? {
        for found in batch::batches(&page.batches) {
            if !found.is_ok_and(|(header, _bytes)| header.end() <= end) {
                return Ok(true);
            }
        }
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    Ok(false)
}
