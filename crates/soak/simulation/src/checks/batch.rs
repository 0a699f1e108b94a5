//! A record batch, as far as the checks compare it.

use walrus_types::{
    Offset, TimestampMs,
    batch::{self, BatchHeader},
    limits::INFLATED_BYTES_MAX,
};
use walrus_wire::records::Records;

#[derive(Debug, Clone)]
pub(super) struct Batch {
    pub(super) header: BatchHeader,
    /// A marker has one record too.
    pub(super) records: Vec<Record>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Record {
    pub(super) offset: Offset,
    pub(super) timestamp: TimestampMs,
    pub(super) key: Option<Vec<u8>>,
    /// A tombstone has none.
    pub(super) value_crc: Option<u32>,
}

impl Batch {
    /// The batches at the start of `bytes`, up to the first that is damaged or incomplete.
    pub(super) fn intact(mut bytes: &[u8]) -> Vec<Self> {
        let mut batches = Vec::new();
        while let Some(batch) = Self::first_of(bytes) {
            bytes = &bytes[batch.header.batch_bytes..];
            batches.push(batch);
        }
        batches
    }

    fn first_of(bytes: &[u8]) -> Option<Self> {
        let header = batch::check_crc(bytes).ok()?;
        let decoded = Records::decode(bytes, INFLATED_BYTES_MAX).ok()?;
        let mut records = Vec::new();
        for record in &decoded {
            let record = record.ok()?;
            records.push(Record {
                offset: record.offset,
                timestamp: record.timestamp,
                key: record.key.map(<[u8]>::to_vec),
                value_crc: record.value.map(batch::crc32c),
            });
        }
        Some(Self { header, records })
    }

    pub(super) const fn base(&self) -> Offset {
        self.header.base_offset
    }

    pub(super) fn end(&self) -> Offset {
        self.header.end()
    }

    /// The leader epoch does not count, because a Fetch may show another one than the file has.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.base() == other.base() && self.header.crc == other.header.crc
    }
}

/// Builds the batches of a test. Each word is a batch with one record, whose timestamp is ten times
/// its offset: `1` is a record in a transaction of producer 1, `1c` its commit, `1a` its abort, and
/// a word without a digit is a plain record with that key.
#[cfg(test)]
pub(super) fn script(words: &str) -> Vec<Batch> {
    use std::collections::BTreeMap;

    use walrus_types::{
        ProducerEpoch, ProducerId, Sequence,
        marker::{Ending, Marker},
    };

    let mut sequences = BTreeMap::<u32, i32>::new();
    let mut batches = Vec::new();
    for (offset, word) in (0..).map(Offset).zip(words.split_whitespace()) {
        let crc = batch::crc32c(word.as_bytes());
        let mut header = BatchHeader { base_offset: offset, crc, ..batch::plain_header(1) };
        if let Some(producer) = word.chars().next().and_then(|first| first.to_digit(10)) {
            header.producer_id = ProducerId(producer.into());
            header.producer_epoch = ProducerEpoch(0);
            header.attributes = batch::TRANSACTIONAL;
            if word.len() == 1 {
                let next = sequences.entry(producer).or_default();
                header.base_sequence = Sequence(*next);
                *next += 1;
            } else {
                let ending = Ending::of(word.ends_with('c'));
                header.attributes |= batch::CONTROL;
                header.marker = Some(Marker { ending, coordinator_epoch: 0 });
            }
        }
        let timestamp = TimestampMs(10 * offset.0);
        let record = Record { offset, timestamp, key: Some(word.into()), value_crc: Some(crc) };
        batches.push(Batch { header, records: vec![record] });
    }
    batches
}

#[cfg(test)]
mod tests {
    use walrus_wire::records::{NewRecord, build_batch};

    use super::*;

    #[test]
    fn batches_are_intact_up_to_the_first_damage() {
        let batch = build_batch(&[NewRecord { value: Some(b"value"), ..NewRecord::default() }]);
        let mut bytes = batch.repeat(3);
        assert_eq!(Batch::intact(&bytes).len(), 3);
        assert_eq!(Batch::intact(&bytes[..bytes.len() - 1]).len(), 2);
        bytes[2 * batch.len() - 2] ^= 1;
        assert_eq!(Batch::intact(&bytes).len(), 1);
    }
}
