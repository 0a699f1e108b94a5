//! The second pass: writes the records that stay as the batches of one segment.
//!
//! ```text
//!  offsets   0 1 2 3 4 5 6 7 8 9
//!  records     a     b   c
//!  batches  [        ][  ][     ]     the last one has no records
//! ```
//!
//! Each batch begins where the one before it ends, so the segment has no gaps and every check of the
//! store holds. Each ends at its last record, so a fetch from any offset gets a record that it wants:
//! several clients stop for ever at a batch without one. Only the offsets before a marker and at
//! the end of the segment need a batch without records, which Fetch passes over.
//!
//! Markers are copied as they are. All other batches have no producer and belong to no transaction,
//! so no reader needs a list of aborted transactions. The sequence numbers are in the segment's state.

use walrus_types::{
    Epoch, Offset,
    batch::{self, BatchHeader, CONTROL, HEADER_BYTES, TRANSACTIONAL},
    limits::INFLATED_BYTES_MAX,
};
use walrus_wire::records::{Record, Records, deflate};

use crate::{error::CompactionError, mark::Counted, survivors::Survivors};

/// Records of successive batches are collected into one of this size, before compression.
const BATCH_BYTES: usize = 64 << 10;
/// A batch of this size that loses nothing is copied without decoding it.
const COPIED_BYTES_MIN: usize = 4 << 10;

/// A batch that is being filled.
#[derive(Debug)]
struct Filling {
    header: BatchHeader,
    records: Vec<u8>,
}

#[derive(Debug)]
pub struct Rewriting {
    epoch: Epoch,
    /// The end of the finished batches.
    end: Offset,
    /// The number of the next record of the input.
    number: u64,
    filling: Option<Filling>,
    finished: Vec<u8>,
}

impl Rewriting {
    /// A segment from `base` on, whose first input record has this number.
    #[must_use]
    pub const fn new(base: Offset, epoch: Epoch, number: u64) -> Self {
        Self { epoch, end: base, number, filling: None, finished: Vec::new() }
    }

    /// Passes over the next segment of the input if none of its records stays. Returns whether it
    /// did: then that segment must not be read.
    pub fn skips(&mut self, segment: &Counted, survivors: &Survivors) -> bool {
        let is_dead = survivors.among(segment.records.clone()) == 0;
        if is_dead {
            self.number = segment.records.end;
        }
        is_dead
    }

    /// Reads the next whole batches of the input.
    ///
    /// # Errors
    /// [`CompactionError`].
    pub fn read(&mut self, batches: &[u8], survivors: &Survivors) -> Result<(), CompactionError> {
        for batch in batch::batches(batches) {
            let (header, batch) = batch?;
            let first = self.number;
            let count = u64::try_from(header.record_count).unwrap_or(0);
            self.number += count;
            let kept = survivors.among(first..self.number);
            let follows = self.filling.as_ref().map_or(self.end, |filling| filling.header.end())
                == header.base_offset;
            if kept > 0 && header.is_control() {
                self.close_batch();
                self.cover_to(header.base_offset);
                self.emit(&BatchHeader { epoch: self.epoch, ..header }, &batch[HEADER_BYTES..]);
            } else if kept == count && follows && batch.len() >= COPIED_BYTES_MIN {
                self.close_batch();
                self.emit(&self.plain(&header), &batch[HEADER_BYTES..]);
            } else if kept > 0 {
                let undecodable = |why| CompactionError::Records(header.base_offset, why);
                let records = Records::decode(batch, INFLATED_BYTES_MAX).map_err(undecodable)?;
                for (_, record) in
                    (first..).zip(&records).filter(|(number, _)| survivors.has(*number))
                {
                    self.add(&header, &record.map_err(undecodable)?);
                }
            }
        }
        Ok(())
    }

    /// The header without its producer and its transaction.
    fn plain(&self, header: &BatchHeader) -> BatchHeader {
        let BatchHeader { producer_id, producer_epoch, base_sequence, .. } = batch::plain_header(0);
        let attributes = header.attributes & !(TRANSACTIONAL | CONTROL);
        BatchHeader {
            epoch: self.epoch,
            attributes,
            producer_id,
            producer_epoch,
            base_sequence,
            ..*header
        }
    }

    fn add(&mut self, of: &BatchHeader, record: &Record<'_>) {
        let of = self.plain(of);
        let deltas = |header: &BatchHeader| {
            let offset = i32::try_from(record.offset.since(header.base_offset)).ok()?;
            Some((offset, record.timestamp.0.checked_sub(header.base_timestamp.0)?))
        };
        let fits = |Filling { header, records }: &Filling| {
            // With the broker's time, all records of a batch have the same timestamp.
            let has_time = !of.is_log_append_time() || header.max_timestamp == record.timestamp;
            header.attributes == of.attributes
                && has_time
                && records.len() < BATCH_BYTES
                && deltas(header).is_some()
        };
        if !self.filling.as_ref().is_some_and(fits) {
            self.close_batch();
            if i32::try_from(record.offset.since(self.end)).is_err() {
                self.cover_to(record.offset);
            }
            let base_timestamp = record.timestamp;
            let max_timestamp = record.timestamp;
            let header = BatchHeader {
                base_offset: self.end,
                base_timestamp,
                max_timestamp,
                record_count: 0,
                ..of
            };
            self.filling = Some(Filling { header, records: Vec::new() });
        }
        let Filling { header, records } = self.filling.as_mut().expect("it was just begun");
        let (offset_delta, timestamp_delta) = deltas(header).expect("the record fits the batch");
        record.encode(records, offset_delta, timestamp_delta);
        header.last_offset_delta = offset_delta;
        header.record_count += 1;
        header.max_timestamp = header.max_timestamp.max(record.timestamp);
    }

    fn close_batch(&mut self) {
        if let Some(Filling { header, records }) = self.filling.take() {
            let codec = header.codec().expect("its records were decoded");
            self.emit(&header, &deflate(codec, records));
        }
    }

    /// Writes batches without records up to `end`.
    fn cover_to(&mut self, end: Offset) {
        while self.end < end {
            let header = BatchHeader { epoch: self.epoch, ..batch::filler(self.end..end) };
            self.emit(&header, &[]);
        }
    }

    fn emit(&mut self, header: &BatchHeader, records: &[u8]) {
        assert_eq!(header.base_offset, self.end, "a compacted segment has a gap or an overlap");
        assert!(
            header.is_control() || !header.is_transactional(),
            "a compacted batch belongs to a transaction"
        );
        self.finished.extend_from_slice(&batch::build(header, records));
        self.end = header.end();
    }

    /// The input is over, and the segment ends at `end`.
    pub fn finish(&mut self, end: Offset) {
        self.close_batch();
        self.cover_to(end);
    }

    /// The size of the finished batches that were not taken yet.
    #[must_use]
    pub const fn finished_bytes(&self) -> usize {
        self.finished.len()
    }

    /// Takes the finished batches.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.finished)
    }
}
