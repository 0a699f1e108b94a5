//! Builds and reads batches.
//!
//! A record of the history has a header with its writer, its number and a checksum. So its key and
//! value are free, and a tombstone can be recognised too.

use std::{collections::BTreeSet, time::UNIX_EPOCH};

use walrus_checker::entry::Span;
use walrus_types::{
    TimestampMs,
    batch::{self, BatchError, BatchHeader, Codec},
    hash::hash_64,
    limits::INFLATED_BYTES_MAX,
    marker::Ending,
};
use walrus_wire::{
    kafka_protocol::messages::fetch_response::PartitionData,
    records::{self, NewRecord, Records, deflate, encode_record},
};

use super::offsets::Position;
use crate::scenario::workloads::{Compression, Isolation};

const LABEL_HEADER: &str = "id";

/// A record that a consumer has received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) partition: i32,
    pub(crate) offset: i64,
    pub(crate) timestamp: i64,
    pub(crate) key: Option<Vec<u8>>,
    pub(crate) value: Option<Vec<u8>>,
    /// `None` if no writer of the history has made the record, or if its bytes are altered.
    pub(crate) origin: Option<Span>,
}

/// A record that is to be sent.
#[derive(Debug, Clone)]
pub(super) struct Draft {
    pub(super) key: Option<String>,
    pub(super) value: Option<Vec<u8>>,
    pub(super) timestamp: TimestampMs,
}

impl Compression {
    const fn codec(self) -> Codec {
        match self {
            Self::None => Codec::None,
            Self::Gzip => Codec::Gzip,
            Self::Snappy => Codec::Snappy,
            Self::Lz4 => Codec::Lz4,
            Self::Zstd => Codec::Zstd,
        }
    }
}

/// The true time, which no fault changes on the machine of the clients.
pub(crate) fn now() -> TimestampMs {
    let since = walrus_host::clock::wall().duration_since(UNIX_EPOCH).unwrap_or_default();
    TimestampMs(i64::try_from(since.as_millis()).expect("the simulated date is an ordinary one"))
}

/// The header and the body of a batch without a producer. `span` numbers the drafts for the history.
pub(super) fn encode(
    drafts: &[Draft],
    span: Option<Span>,
    compression: Compression,
) -> (BatchHeader, Vec<u8>) {
    let first = drafts.first().expect("a batch has records").timestamp;
    let mut newest = first;
    let mut count = 0_i32;
    let mut body = Vec::new();
    for draft in drafts {
        let key = draft.key.as_deref().map(str::as_bytes);
        let value = draft.value.as_deref();
        let label = span.map(|span| {
            let seq = span.seq + u64::from(count.unsigned_abs());
            [span.writer, seq, checksum(span.partition, key, value)].map(u64::to_be_bytes).concat()
        });
        let header = label.as_deref().map(|label| (LABEL_HEADER, Some(label)));
        let timestamp = draft.timestamp;
        let record = NewRecord { timestamp, key, value, headers: header.as_slice() };
        encode_record(&mut body, count, timestamp.0 - first.0, &record);
        newest = newest.max(timestamp);
        count += 1;
    }
    let header = BatchHeader {
        attributes: compression as i16,
        base_timestamp: first,
        max_timestamp: newest,
        ..batch::plain_header(count)
    };
    (header, deflate(compression.codec(), body))
}

fn checksum(partition: i32, key: Option<&[u8]>, value: Option<&[u8]>) -> u64 {
    let hashes = key.map_or(0, hash_64).rotate_left(1) ^ value.map_or(0, hash_64);
    hashes ^ u64::from(partition.unsigned_abs())
}

impl Record {
    pub(crate) fn of(partition: i32, record: &records::Record<'_>) -> Self {
        Self {
            partition,
            offset: record.offset.0,
            timestamp: record.timestamp.0,
            key: record.key.map(<[u8]>::to_vec),
            value: record.value.map(<[u8]>::to_vec),
            origin: origin_of(partition, record),
        }
    }
}

fn origin_of(partition: i32, record: &records::Record<'_>) -> Option<Span> {
    let (_, label) = record.headers().flatten().find(|(key, _)| *key == LABEL_HEADER.as_bytes())?;
    let ([writer, seq, sum], []) = label?.as_chunks::<8>() else { return None };
    if u64::from_be_bytes(*sum) != checksum(partition, record.key, record.value) {
        return None;
    }
    let writer = u64::from_be_bytes(*writer);
    Some(Span { writer, partition, seq: u64::from_be_bytes(*seq), count: 1 })
}

/// The offset up to which a response says that a consumer may read.
pub(super) const fn readable_end(data: &PartitionData, isolation: Isolation) -> i64 {
    match isolation {
        Isolation::Committed => data.last_stable_offset,
        Isolation::Uncommitted => data.high_watermark,
    }
}

/// The records that the Java consumer would deliver from `position` on. Moves `position` behind them.
pub(super) fn decode(
    data: &PartitionData,
    isolation: Isolation,
    position: &mut Position,
) -> Result<Vec<Record>, String> {
    let end = readable_end(data, isolation);
    let mut listed = data.aborted_transactions.clone().unwrap_or_default();
    let mut aborted = BTreeSet::new();
    let mut delivered = Vec::new();
    for found in batch::batches(data.records.as_deref().unwrap_or_default()) {
        let (header, bytes) = match found {
            Ok(found) => found,
            // A response may end within a batch.
            Err(BatchError::Truncated { .. }) => break,
            Err(why) => return Err(why.to_string()),
        };
        let base = header.base_offset.0;
        batch::check_crc(bytes).map_err(|why| format!("the batch at offset {base}: {why}"))?;
        if base >= end {
            return Err(format!("it has a batch at offset {base}, but may be read up to {end}"));
        }
        let begun = listed.extract_if(.., |listed| listed.first_offset < header.end().0);
        aborted.extend(begun.map(|begun| begun.producer_id.0));
        if header.marker.is_some_and(|marker| marker.ending == Ending::Abort) {
            aborted.remove(&header.producer_id.0);
        }
        let is_aborted = header.is_transactional() && aborted.contains(&header.producer_id.0);
        if !is_aborted && !header.is_control() && header.record_count > 0 {
            let records = read_batch(data.partition_index, bytes)
                .map_err(|why| format!("the batch at offset {base}: {why}"))?;
            delivered.extend(records.into_iter().filter(|record| record.offset >= position.offset));
        }
        if header.end().0 > position.offset {
            *position = Position { offset: header.end().0, epoch: header.epoch.0 };
        }
    }
    Ok(delivered)
}

fn read_batch(partition: i32, bytes: &[u8]) -> Result<Vec<Record>, String> {
    let records = Records::decode(bytes, INFLATED_BYTES_MAX).map_err(|why| why.to_string())?;
    let mut all = Vec::new();
    for record in &records {
        all.push(Record::of(partition, &record.map_err(|why| why.to_string())?));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_has_its_origin_only_in_its_own_partition() {
        let span = Span { writer: 7, partition: 2, seq: 40, count: 2 };
        let value = Draft { key: None, value: Some(vec![1]), timestamp: TimestampMs(9) };
        let tombstone = Draft { key: Some("a".to_owned()), value: None, timestamp: TimestampMs(5) };
        let (header, body) = encode(&[value, tombstone], Some(span), Compression::Lz4);
        let bytes = batch::build(&header, &body);
        let origins = |partition| -> Vec<Option<Span>> {
            read_batch(partition, &bytes).unwrap().iter().map(|record| record.origin).collect()
        };
        assert_eq!(origins(2), [40, 41].map(|seq| Some(Span { seq, count: 1, ..span })));
        assert_eq!(origins(1), [None, None]);
    }
}
