//! Keeps batches without records, which compacted segments and mirrors have, away from clients.
//!
//! With such a batch kafkajs requests the same offset for ever, and kafka-go starts again at offset
//! 1. So Fetch passes over them. Where the log ends in them, clients still have to reach its end.

use std::ops::Range;

use bytes::Bytes;
use walrus_replication::Aborted;
use walrus_storage::segment::Chunk;
use walrus_types::{
    Offset,
    batch::{self, BatchHeader},
    marker::Producer,
};

/// A record without key, value and headers, with both deltas 0.
const BLANK_RECORD: [u8; 7] = [12, 0, 0, 0, 1, 1, 0];

/// Removes the batches without records. The chunk may be empty afterwards.
pub(super) fn keep_records(chunk: &mut Chunk) {
    let has_filler =
        |piece: &Bytes| batch::batches(piece).flatten().any(|(header, _)| header.record_count == 0);
    if !chunk.bytes.iter().any(has_filler) {
        return;
    }
    let mut kept: Vec<Bytes> = Vec::new();
    for piece in &chunk.bytes {
        let mut from = 0;
        let mut at = 0;
        for (header, _) in batch::batches(piece).flatten() {
            if header.record_count == 0 {
                kept.push(piece.slice(from..at));
                from = at + header.batch_bytes;
            }
            at += header.batch_bytes;
        }
        kept.push(piece.slice(from..));
    }
    kept.retain(|piece| !piece.is_empty());
    chunk.total = kept.iter().map(Bytes::len).sum();
    chunk.bytes = kept;
}

/// Removes the batches after the first marker of [`Producer::ALL`].
///
/// Clients do not know such a marker, so until the end of the response they would skip the later
/// transactions of the producers that it has aborted. Only a mirror has batches after one in the
/// same segment.
pub(super) fn end_at_abort_of_all(chunk: &mut Chunk, aborted: &[Aborted]) {
    if !aborted.is_empty()
        && let Some(end) = cut_after_abort_of_all(&mut chunk.bytes)
    {
        chunk.total = chunk.bytes.iter().map(Bytes::len).sum();
        chunk.next = end;
    }
}

/// Returns the end of the marker, if there is one.
fn cut_after_abort_of_all(pieces: &mut Vec<Bytes>) -> Option<Offset> {
    let (index, length, end) = pieces.iter().enumerate().find_map(|(index, piece)| {
        let mut length = 0;
        for (header, _) in batch::batches(piece).flatten() {
            length += header.batch_bytes;
            if header.is_control() && header.producer() == Producer::ALL {
                return Some((index, length, header.end()));
            }
        }
        None
    })?;
    pieces.truncate(index + 1);
    pieces[index].truncate(length);
    Some(end)
}

/// A batch that takes a client over `offsets`, which it has requested and which have no records.
///
/// It has the shape that Kafka's compaction leaves: its only record is before the requested offset,
/// where every client skips it, and its last offset is later. Only at offset 0 it has no record.
pub(super) fn bridge(offsets: Range<Offset>) -> Bytes {
    let (base_offset, record_count, records) = if offsets.start > Offset::ZERO {
        (offsets.start.plus(-1), 1, &BLANK_RECORD[..])
    } else {
        (offsets.start, 0, &[][..])
    };
    let header = BatchHeader { record_count, ..batch::filler(base_offset..offsets.end) };
    batch::build(&header, records).into()
}

#[cfg(test)]
mod tests {
    use walrus_types::{
        Epoch, TimestampMs,
        marker::{self, Ending, Marker},
    };
    use walrus_wire::records::Records;

    use super::*;

    #[test]
    fn a_response_ends_at_a_marker_that_aborts_all_transactions() {
        let abort = |producer, offset| {
            let marker = Marker { ending: Ending::Abort, coordinator_epoch: 0 };
            let mut bytes = marker::build(producer, marker, TimestampMs(0));
            batch::set_place(&mut bytes, Offset(offset), Epoch(0));
            bytes
        };
        let single = Producer::new(7, 0);
        let first = Bytes::from(abort(single, 0));
        let second = Bytes::from([abort(Producer::ALL, 1), abort(single, 2)].concat());
        let mut pieces = vec![first.clone(), second, abort(single, 3).into()];
        assert_eq!(cut_after_abort_of_all(&mut pieces), Some(Offset(2)));
        assert_eq!(pieces, [first.clone(), Bytes::from(abort(Producer::ALL, 1))]);
        assert_eq!(cut_after_abort_of_all(&mut vec![first]), None);
    }

    #[test]
    fn a_bridge_reaches_the_end_and_has_no_record_that_the_client_has_requested() {
        let far = 1 << 40;
        for (from, to, end, expected) in [
            (9, 11, 11, &[8][..]),
            (1, 2, 2, &[0]),
            (0, 7, 7, &[]),
            (5, far, 4 + i64::from(i32::MAX), &[4]),
        ] {
            let batch = bridge(Offset(from)..Offset(to));
            assert_eq!(BatchHeader::parse(&batch).unwrap().end(), Offset(end));
            let offsets = |records: Records<'_>| {
                (&records).into_iter().map(|record| record.unwrap().offset.0).collect()
            };
            let found: Vec<i64> = Records::decode(&batch, 100).map(offsets).unwrap_or_default();
            assert_eq!(found, expected, "{from} to {to}");
        }
    }
}
