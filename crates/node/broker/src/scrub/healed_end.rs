//! Takes the damaged end of a segment out of the quarantine again once the segment is healed.
//!
//! Otherwise damage beside an intact replica would keep health degraded until an operator comes.

use std::{io, ops::Range};

use tracing::warn;
use walrus_host::spawn_blocking;
use walrus_storage::store::{QuarantineContent, QuarantineId, QuarantineReason, Stores};
use walrus_types::{
    Offset, SegmentId,
    batch::{self, BatchHeader},
};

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
    let healed = checksum_at(store, id, first..end);
    for (_, entry) in store.quarantined()? {
        let is_damaged_end =
            entry.content == damaged_end && entry.note.reason == QuarantineReason::Damaged;
        if is_damaged_end && !has_batch_beyond(store, entry.id, end, healed)? {
            store.discard_quarantined(&[entry.id])?;
        }
    }
    Ok(())
}

/// The checksum of the first batch of these offsets; `None` if it cannot be read.
fn checksum_at(store: &Stores, id: SegmentId, offsets: Range<Offset>) -> Option<u32> {
    let chunk = store.segment(id).read(offsets.start, offsets.end, 1).ok()?;
    let header = BatchHeader::parse_prefix(&chunk.bytes.concat()).ok()?;
    Some(header.crc)
}

/// Whether the entry has an intact batch that the segment lacks. That may be its only copy.
///
/// A checksum does not cover the offset, so the damaged batch can look like an intact one beyond the
/// end. It then has the checksum of the batch that has `healed` it.
fn has_batch_beyond(
    store: &Stores,
    entry: QuarantineId,
    end: Offset,
    healed: Option<u32>,
) -> io::Result<bool> {
    let is_in_segment = |header: BatchHeader| header.end() <= end || Some(header.crc) == healed;
    let mut cursor = None;
    while let Some(page) = store.read_quarantined(entry, cursor)? {
        for found in batch::batches(&page.batches) {
            if !found.is_ok_and(|(header, _bytes)| is_in_segment(header)) {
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
