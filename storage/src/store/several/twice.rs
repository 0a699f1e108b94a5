//! Segments that two disks have: after a crash in a move, or when a failed disk is back.
//!
//! Length and seal do not tell which copy is whole. If a crash came right after a deletion, the
//! write-ahead log brings back the end of that copy, behind a hole.

use walrus_types::{Offset, SegmentId};

use crate::{
    planted,
    store::{
        RemoveError, Store,
        segment::{CHUNK_BYTES_MAX, ReadError, Segment},
    },
};

/// A crash leaves one segment twice, a disk that is back perhaps terabytes. Beyond this number only
/// those are read in which the start has found damage.
const READ_MAX: usize = 8;

/// Deletes the worse copy of each.
pub(super) fn keep_one(first: &Store, second: &Store) -> Result<(), RemoveError> {
    for (count, id) in second.segments().into_iter().filter(|id| first.has(*id)).enumerate() {
        let is_damaged = |store: &Store| store.shared().damaged.lock().contains(&id);
        let reads = count < READ_MAX || is_damaged(first) || is_damaged(second);
        let reads = reads && !planted::is("copies-not-read");
        let first_worth = worth(first, id, reads);
        let second_worth = worth(second, id, reads);
        let keeps_second = second_worth > first_worth && !planted::is("first-copy-kept");
        let worse = if keeps_second { first } else { second };
        worse.prune(id)?;
    }
    Ok(())
}

/// The number of intact offsets, and whether it is sealed. `None` if it cannot be read.
fn worth(store: &Store, id: SegmentId, reads: bool) -> Option<(i64, bool)> {
    let segment = store.segment(id);
    let extent = segment.load().ok()?;
    Some((
        if reads { intact(&segment, extent.end) } else { extent.end.0 - id.base.0 },
        extent.sealed,
    ))
}

fn intact(segment: &Segment, end: Offset) -> i64 {
    let mut from = segment.id().base;
    let mut count = 0;
    loop {
        match segment.read(from, end, CHUNK_BYTES_MAX) {
            Ok(chunk) if chunk.total > 0 => {
                count += chunk.next.0 - from.0;
                from = chunk.next;
            }
            Err(ReadError::Damaged { to, .. }) if to > from => from = to,
            Ok(_) | Err(_) => return count,
        }
    }
}
