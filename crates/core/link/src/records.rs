//! Reads the batches of another cluster.

use walrus_metadata::{limits::OFFSETS, link::Stop};
use walrus_types::{
    Offset,
    batch::{self, BatchError, BatchHeader},
    limits::{BATCH_BYTES_MAX, INFLATED_BYTES_MAX},
    marker::{Ending, Producer},
};
use walrus_wire::records::{Record, Records};

/// The checked batches of a response to a Fetch from `from`. A response may end within a batch, and
/// that batch is left out.
pub fn whole_batches(
    bytes: &[u8],
    mut from: Offset,
) -> impl Iterator<Item = Result<(BatchHeader, &[u8]), Stop>> {
    let whole = batch::batches(bytes)
        .take_while(|found| !matches!(found, Err(BatchError::Truncated { .. })));
    whole.map(move |found| {
        let (header, bytes) = found.map_err(|why| unreadable(from, why))?;
        let checked = batch::check_crc(bytes).map_err(|why| unreadable(from, why))?;
        checked.codec().map_err(|why| unreadable(from, why))?;
        if let Some(why) = flaw(&header) {
            return Err(unreadable(from, why));
        }
        from = from.max(header.end());
        Ok((header, bytes))
    })
}

/// Why a log cannot hold a batch although its CRC is right.
fn flaw(header: &BatchHeader) -> Option<&'static str> {
    let has_producer = header.producer_id.is_some() && header.producer_epoch.0 >= 0;
    let needs_producer =
        (header.is_transactional() || header.producer_id.is_some()) && !aborts_all(header);
    if header.batch_bytes > BATCH_BYTES_MAX {
        Some("it is larger than 32 MiB")
    } else if !OFFSETS.contains(&header.base_offset) || header.last_offset_delta < 0 {
        Some("its offsets are out of range")
    } else if header.record_count < 0 || header.record_count - 1 > header.last_offset_delta {
        Some("its record count does not fit its offsets")
    } else if !has_producer && needs_producer {
        Some("it lacks a producer id or epoch")
    } else {
        None
    }
}

/// Whether it is the marker with which a gap at a Walrus source aborts all open transactions.
pub(crate) fn aborts_all(header: &BatchHeader) -> bool {
    header.is_transactional()
        && header.producer() == Producer::ALL
        && header.marker.is_some_and(|marker| marker.ending == Ending::Abort)
}

pub(crate) fn unreadable(at: Offset, why: impl ToString) -> Stop {
    Stop::Unreadable(at, why.to_string())
}

/// Calls `take` for each record of a batch from an offset on, in the order of their offsets.
pub(crate) fn visit(
    (header, bytes): (BatchHeader, &[u8]),
    from: Offset,
    mut take: impl FnMut(&Record<'_>),
) -> Result<(), Stop> {
    if header.record_count == 0 {
        return Ok(());
    }
    let records = Records::decode(bytes, INFLATED_BYTES_MAX)
        .map_err(|why| unreadable(header.base_offset, why))?;
    let mut next = header.base_offset;
    for record in &records {
        let record = record.map_err(|why| unreadable(header.base_offset, why))?;
        if !(next..header.end()).contains(&record.offset) {
            return Err(unreadable(header.base_offset, "its records are out of order"));
        }
        next = record.offset.plus(1);
        if record.offset >= from {
            take(&record);
        }
    }
    Ok(())
}

/// Appends a record to the encoded `records` of a batch, and counts it in the `header`.
pub(crate) fn push(header: &mut BatchHeader, records: &mut Vec<u8>, record: &Record<'_>) {
    let delta =
        i32::try_from(record.offset.since(header.base_offset)).expect("the record fits the batch");
    record.encode(records, delta, record.timestamp.0.wrapping_sub(header.base_timestamp.0));
    header.record_count += 1;
    header.last_offset_delta = header.last_offset_delta.max(delta);
    header.max_timestamp = header.max_timestamp.max(record.timestamp);
}

/// Builds a batch from encoded records, and compresses them as the header says.
pub(crate) fn build(header: &BatchHeader, records: Vec<u8>) -> Vec<u8> {
    let codec = header.codec().expect("its records were decoded");
    batch::build(header, &walrus_wire::records::deflate(codec, records))
}
