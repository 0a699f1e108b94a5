//! Finds the batches of other segments in the file of an open one.
//!
//! Segments of different partitions often have the same base offset and epoch, so each batch of a
//! misplaced file or page looks right by itself. But it rarely fits the record of ends.

use std::io;

use walrus_types::batch::BatchHeader;

use super::{index::Spot, scan::Log, sizes::in_file};
use crate::store::Reached;

/// Where the segment's own batches end, if the log contradicts what it has `reached`. `first` is the
/// start of the log.
pub(super) fn end_of_own(
    log: &Log<'_>,
    first: Spot,
    reached: &Reached,
) -> io::Result<Option<Spot>> {
    // The end of the batches that follow each other from the start of the log.
    let mut unbroken = first;
    let mut is_foreign_before_damage = false;
    let mut is_foreign_after_damage = false;
    log.scan(first, &mut |start, header| {
        let end = Spot {
            offset: header.end(),
            position: start.position + in_file(header.batch_bytes),
            max_before: start.max_before.max(header.max_timestamp),
        };
        if start == unbroken {
            unbroken = end;
            // Damage hides timestamps, so only an unbroken log must have the greatest one.
            let is_older = end.offset == reached.end && end.max_before < reached.max_timestamp;
            is_foreign_before_damage |= is_older || contradicts(reached, start, header, end);
        } else {
            is_foreign_after_damage |= contradicts(reached, start, header, end);
        }
    })?;
    if is_foreign_before_damage {
        return Ok(Some(first));
    }
    Ok(is_foreign_after_damage.then_some(unbroken))
}

/// Whether the batch from `start` to `end` cannot be in the log that has `reached` its end.
fn contradicts(reached: &Reached, start: Spot, header: &BatchHeader, end: Spot) -> bool {
    let is_misplaced =
        |spot: Spot| spot.offset.cmp(&reached.end) != spot.position.cmp(&reached.bytes);
    let spans_end = start.offset < reached.end && reached.end < end.offset;
    let is_newer = end.offset <= reached.end && header.max_timestamp > reached.max_timestamp;
    is_misplaced(start) || is_misplaced(end) || spans_end || is_newer
}
