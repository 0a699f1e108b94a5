//! Transaction markers: the control batches that end a transaction in a partition.
//!
//! ```text
//! header  attributes: transactional and control · producer id and epoch · sequence -1 · one record
//! key     i16 version (0) · i16 type (0 abort, 1 commit)
//! value   i16 version (0) · i32 coordinator epoch
//! ```
//!
//! Kafka's compaction gives the record a timestamp delta, so that of a mirror may be longer.

use serde::{Deserialize, Serialize};

use crate::{
    batch::{self, BatchHeader, CONTROL, TRANSACTIONAL},
    offset::{ProducerEpoch, ProducerId, TimestampMs},
};

/// The record up to the last byte of the type: length, attributes, both deltas, the key.
const BEFORE_TYPE: [u8; 8] = [32, 0, 0, 0, 8, 0, 0, 0];
/// The length of the value, and its version.
const BEFORE_EPOCH: [u8; 3] = [12, 0, 0];

/// How a transaction ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    Abort,
    Commit,
}

impl Ending {
    /// From the `committed` field of Kafka's requests.
    #[must_use]
    pub const fn of(committed: bool) -> Self {
        if committed { Self::Commit } else { Self::Abort }
    }
}

/// A producer id with its epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Producer {
    pub id: ProducerId,
    pub epoch: ProducerEpoch,
}

impl Producer {
    /// The producer of a marker that ends all open transactions of its partition. Only a gap has
    /// one, when it has fewer offsets than transactions to abort.
    pub const ALL: Self = Self::new(-1, -1);

    /// From the fields of Kafka's requests.
    #[must_use]
    pub const fn new(id: i64, epoch: i16) -> Self {
        Self { id: ProducerId(id), epoch: ProducerEpoch(epoch) }
    }
}

/// The content of a marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Marker {
    pub ending: Ending,
    /// Rises when another node becomes the transaction coordinator.
    pub coordinator_epoch: i32,
}

impl Marker {
    /// Reads the records of a control batch; `None` if they are not a marker.
    pub(crate) fn parse(records: &[u8]) -> Option<Self> {
        let delta = records.get(2..)?;
        let last = delta.iter().take(10).position(|byte| byte & 0x80 == 0)?;
        let (kind, rest) = delta[last + 1..].strip_prefix(&BEFORE_TYPE[3..])?.split_first()?;
        let epoch = rest.strip_prefix(&BEFORE_EPOCH)?.first_chunk()?;
        let ending = match kind {
            0 => Ending::Abort,
            1 => Ending::Commit,
            _ => return None,
        };
        Some(Self { ending, coordinator_epoch: i32::from_be_bytes(*epoch) })
    }
}

/// Builds the batch of a marker. The leader sets its offset.
#[must_use]
pub fn build(producer: Producer, marker: Marker, at: TimestampMs) -> Vec<u8> {
    let kind = [u8::from(marker.ending == Ending::Commit)];
    let epoch = marker.coordinator_epoch.to_be_bytes();
    let no_headers = [0];
    let record = [&BEFORE_TYPE[..], &kind, &BEFORE_EPOCH, &epoch, &no_headers].concat();
    let header = BatchHeader {
        attributes: TRANSACTIONAL | CONTROL,
        base_timestamp: at,
        max_timestamp: at,
        producer_id: producer.id,
        producer_epoch: producer.epoch,
        ..batch::plain_header(1)
    };
    batch::build(&header, &record)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_marker_is_read_with_its_header() {
        for ending in [Ending::Abort, Ending::Commit] {
            let marker = Marker { ending, coordinator_epoch: 70_000 };
            let bytes = build(Producer::new(5, 2), marker, TimestampMs(9));
            let header = batch::check(&bytes).unwrap();
            assert_eq!((header.marker, header.producer()), (Some(marker), Producer::new(5, 2)));
            assert!(header.is_control() && header.is_transactional());
        }
    }

    #[test]
    fn a_record_that_looks_like_a_marker_is_none_without_the_control_flag() {
        let marker = Marker { ending: Ending::Abort, coordinator_epoch: 1 };
        let bytes = build(Producer::new(5, 2), marker, TimestampMs(9));
        let plain = batch::build(&batch::plain_header(1), &bytes[batch::HEADER_BYTES..]);
        assert_eq!(batch::check(&plain).unwrap().marker, None);
    }
}
