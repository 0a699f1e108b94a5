//! Converts the records of the group coordinator to batches of the log, and back.

use walrus_broker::partition::Prepared;
use walrus_groups::{
    records::TypedRecord,
    records::{DecodeError, Record},
};
use walrus_types::{
    TimestampMs,
    marker::{self, Producer},
};

use crate::shards::log::{self, Stored};

/// Encodes records as batches. A marker is one of its own, and so are the offsets of a transaction.
pub(super) fn batches(records: &[Record], timestamp: TimestampMs) -> Vec<Prepared> {
    let is_marker = |record: &Record| matches!(record, Record::Marker { .. });
    let runs =
        records.chunk_by(|a, b| transaction(a) == transaction(b) && !is_marker(a) && !is_marker(b));
    let encode = |run: &[Record]| match &run[0] {
        Record::Marker { producer, marker } => {
            vec![Prepared::own(&marker::build(*producer, *marker, timestamp))]
        }
        first => log::batches(run.iter().map(Record::encode), transaction(first), timestamp),
    };
    runs.flat_map(encode).collect()
}

const fn transaction(record: &Record) -> Option<Producer> {
    if let Record::PendingOffset { producer, .. } = record { Some(*producer) } else { None }
}

/// Decodes a record of the log; `None` for kinds that are ignored.
pub(super) fn decode(
    Stored { header, key, value }: Stored<'_>,
) -> Result<Option<Record>, DecodeError> {
    let producer = header.producer();
    if header.is_control() {
        return Ok(header.marker.map(|marker| Record::Marker { producer, marker }));
    }
    let record = Record::decode(key, value)?;
    Ok(if header.is_transactional() {
        record.map(|record| record.in_transaction(producer))
    } else {
        record
    })
}

/// The number of ranges in the queues among `records`.
pub(super) fn ranges(records: &[Record]) -> usize {
    records
        .iter()
        .map(|record| match record {
            Record::Typed { record: TypedRecord::Queue(_, Some(queue)), .. } => {
                queue.stored.saved.ranges()
            }
            _ => 0,
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use walrus_groups::{CommittedOffset, records::OffsetKey};

    use super::*;

    fn record(partition: i32, words: usize) -> Record {
        let offset = i64::from(partition);
        let metadata = "y".repeat(words);
        let leader_epoch = -1;
        let committed_at = TimestampMs(7);
        let value = CommittedOffset {
            offset,
            leader_epoch,
            metadata,
            committed_at,
            expires_at: None,
            committed_in: None,
        };
        let key = OffsetKey { group: "g".into(), topic: "t".into(), partition };
        Record::Offset { key, value: (partition % 2 == 0).then_some(value) }
    }

    #[test]
    fn records_are_read_from_batches_in_order() {
        for (count, words, expected) in [(1, 0, 1), (10, 0, 1), (2_000, 30_000, 3)] {
            let records: Vec<Record> = (0..count).map(|at| record(at, words)).collect();
            let batches = batches(&records, TimestampMs(9));
            assert_eq!(batches.len(), expected, "{count} records");
            assert_eq!(read(&batches), records);
        }
    }

    #[test]
    fn offsets_of_transactions_and_markers_keep_their_producer() {
        let a = Producer::new(1, 0);
        let b = Producer::new(2, 7);
        let marker = marker::Marker { ending: marker::Ending::Commit, coordinator_epoch: 3 };
        let records = [
            record(0, 0),
            record(2, 0).in_transaction(a),
            record(4, 0).in_transaction(a),
            record(2, 0).in_transaction(b),
            Record::Marker { producer: a, marker },
            Record::Marker { producer: b, marker },
        ];
        let batches = batches(&records, TimestampMs(9));
        assert_eq!((batches.len(), read(&batches)), (5, records.to_vec()));
    }

    fn read(batches: &[Prepared]) -> Vec<Record> {
        let mut back = Vec::new();
        for batch in batches {
            log::each_record(&batch.bytes, |stored| back.extend(decode(stored).unwrap())).unwrap();
        }
        back
    }
}
