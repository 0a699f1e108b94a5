//! Encodes the requests of one connection. They differ only in partitions and sequence numbers.

use std::time::{SystemTime, UNIX_EPOCH};

use anyhow::Result;
use bytes::BufMut as _;
use walrus_types::{
    ProducerEpoch, ProducerId, Sequence, TimestampMs,
    batch::{self, BatchHeader},
};
use walrus_wire::records::{NewRecord, build_batch};

use super::RequestsSettings;

/// The last version without tagged fields, which the floor knows too.
pub(super) const PRODUCE_VERSION: i16 = 7;
const CLIENT_ID: &str = "walrus-load";
const TIMEOUT_MS: i32 = 30_000;
const LENGTH_BYTES: usize = 4;

pub(super) struct Requests {
    topic: String,
    batches: u16,
    header: BatchHeader,
    /// The encoded records of every batch.
    records: Vec<u8>,
    /// Each with its next sequence number.
    partitions: Vec<(i32, Sequence)>,
    /// The index in `partitions` of the next batch.
    turn: usize,
    frame: Vec<u8>,
}

impl Requests {
    pub(super) fn new(settings: &RequestsSettings, producer: ProducerId, led: &[i32]) -> Self {
        let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let timestamp = TimestampMs(i64::try_from(since_1970.as_millis()).unwrap_or(0));
        let value = vec![b'v'; settings.size as usize];
        let record = NewRecord { timestamp, key: None, value: Some(&value), headers: &[] };
        let mut batch = build_batch(&vec![record; settings.records.into()]);
        let header = BatchHeader::parse(&batch).expect("the batch was just built");
        Self {
            topic: settings.topic.clone(),
            batches: settings.batches,
            header: BatchHeader {
                producer_id: producer,
                producer_epoch: ProducerEpoch(0),
                ..header
            },
            records: batch.split_off(batch::HEADER_BYTES),
            partitions: led.iter().map(|index| (*index, Sequence(0))).collect(),
            turn: 0,
            frame: Vec::new(),
        }
    }

    /// The next request with its length.
    pub(super) fn next_frame(&mut self) -> Result<&[u8]> {
        let frame = &mut self.frame;
        frame.clear();
        frame.put_bytes(0, LENGTH_BYTES);
        // The key of Produce, and a correlation id that nobody needs.
        frame.put_i16(0);
        frame.put_i16(PRODUCE_VERSION);
        frame.put_i32(0);
        put_text(frame, CLIENT_ID)?;
        // No transactional id, and acks=all.
        frame.put_i16(-1);
        frame.put_i16(-1);
        frame.put_i32(TIMEOUT_MS);
        // One topic.
        frame.put_i32(1);
        put_text(frame, &self.topic)?;
        frame.put_i32(self.batches.into());
        for _ in 0..self.batches {
            let (index, sequence) = &mut self.partitions[self.turn];
            let header = BatchHeader { base_sequence: *sequence, ..self.header };
            let batch = batch::build(&header, &self.records);
            frame.put_i32(*index);
            frame.put_u32(batch.len().try_into()?);
            frame.put_slice(&batch);
            *sequence = sequence.plus(header.record_count);
            self.turn = (self.turn + 1) % self.partitions.len();
        }
        let length = u32::try_from(frame.len() - LENGTH_BYTES)?;
        frame[..LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
        Ok(frame)
    }
}

fn put_text(frame: &mut Vec<u8>, text: &str) -> Result<()> {
    frame.put_u16(text.len().try_into()?);
    frame.put_slice(text.as_bytes());
    Ok(())
}
