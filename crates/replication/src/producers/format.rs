//! The encoding of a producer table in the `.state` file of a sealed segment.
//!
//! ```text
//! u8   version (1)
//! i64  end      i64 commit      i64 clock
//! u32  producers, then for each, ids ascending:
//!        i64 id    i64 seen    u32 records forgotten    u32 batches, then for each, oldest first:
//!          i16 epoch    i32 sequence    i64 base    u32 records    i64 timestamp
//! ```
//!
//! All numbers are big-endian. The file has a checksum. Still, decoding trusts no count: no input
//! makes it panic or allocate more than a few times the input's size.

use std::collections::{BTreeMap, VecDeque};

use walrus_types::{
    Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, limits::PRODUCERS_PER_PARTITION_MAX,
};

use super::{
    ProducerTable,
    window::{Remembered, Window},
};

const VERSION: u8 = 1;
/// Sizes of the fields before the producers, of one producer, and of one batch.
const HEAD_BYTES: usize = 29;
const PRODUCER_BYTES: usize = 24;
const BATCH_BYTES: usize = 26;

/// Why the bytes are not a valid producer table. The table can always be rebuilt from the batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("the producer table has version {0}, but this program supports version {VERSION}")]
    Version(u8),
    #[error("the producer table is truncated")]
    Truncated,
    #[error("the producer table has {0} trailing bytes")]
    Trailing(usize),
    #[error("the producer table is invalid: {0}")]
    Unsound(&'static str),
}

impl ProducerTable {
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let Self { producers, end, high_watermark, clock } = self;
        let batches: usize = producers.values().map(|window| window.iter().len()).sum();
        let room = HEAD_BYTES + producers.len() * PRODUCER_BYTES + batches * BATCH_BYTES;
        let mut out = Vec::with_capacity(room);
        out.push(VERSION);
        for number in [end.0, high_watermark.0, clock.0] {
            out.extend_from_slice(&number.to_be_bytes());
        }
        put_count(&mut out, producers.len());
        for (id, window) in producers {
            out.extend_from_slice(&id.0.to_be_bytes());
            out.extend_from_slice(&window.seen().0.to_be_bytes());
            out.extend_from_slice(&window.forgotten().to_be_bytes());
            put_count(&mut out, window.iter().len());
            for batch in window.iter() {
                put_batch(&mut out, batch);
            }
        }
        assert_eq!(out.len(), room, "the sizes of the fields are known");
        out
    }

    /// Reads what [`ProducerTable::encode`] wrote.
    ///
    /// # Errors
    /// [`DecodeError`] for anything else.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut bytes = Reader(bytes);
        let [version] = bytes.take()?;
        if version != VERSION {
            return Err(DecodeError::Version(version));
        }
        let (end, high_watermark) = (Offset(bytes.i64()?), Offset(bytes.i64()?));
        let clock = TimestampMs(bytes.i64()?);
        if high_watermark > end || high_watermark.0 < 0 {
            return Err(DecodeError::Unsound("the high watermark is past the log end"));
        }
        let mut table = Self { producers: BTreeMap::new(), end, high_watermark, clock };
        for _ in 0..bytes.u32()? {
            let id = ProducerId(bytes.i64()?);
            let last = table.producers.last_key_value().map_or(ProducerId::NONE, |(id, _)| *id);
            if id <= last {
                return Err(DecodeError::Unsound("the producers are not in order"));
            }
            if table.producers.len() == PRODUCERS_PER_PARTITION_MAX {
                return Err(DecodeError::Unsound("it has too many producers"));
            }
            let window = take_window(&mut bytes)?;
            if window.end() > end {
                return Err(DecodeError::Unsound("a batch is past the log end"));
            }
            table.producers.insert(id, window);
        }
        if bytes.0.is_empty() { Ok(table) } else { Err(DecodeError::Trailing(bytes.0.len())) }
    }
}

fn put_count(out: &mut Vec<u8>, count: usize) {
    let count = u32::try_from(count).expect("producers and their windows are bounded far below");
    out.extend_from_slice(&count.to_be_bytes());
}

fn put_batch(out: &mut Vec<u8>, batch: &Remembered) {
    let Remembered { base, end, timestamp, sequence, epoch } = batch;
    let records = u32::try_from(end.since(*base)).expect("a batch's offsets are counted in an i32");
    out.extend_from_slice(&epoch.0.to_be_bytes());
    out.extend_from_slice(&sequence.0.to_be_bytes());
    out.extend_from_slice(&base.0.to_be_bytes());
    out.extend_from_slice(&records.to_be_bytes());
    out.extend_from_slice(&timestamp.0.to_be_bytes());
}

fn take_window(bytes: &mut Reader<'_>) -> Result<Window, DecodeError> {
    let seen = TimestampMs(bytes.i64()?);
    let forgotten = bytes.u32()?;
    // Grows batch by batch, never by the count alone.
    let mut batches = VecDeque::new();
    for _ in 0..bytes.u32()? {
        let epoch = ProducerEpoch(i16::from_be_bytes(bytes.take()?));
        let sequence = Sequence(i32::from_be_bytes(bytes.take()?));
        let base = Offset(bytes.i64()?);
        let end = base.plus(i64::from(bytes.u32()?));
        let timestamp = TimestampMs(bytes.i64()?);
        batches.push_back(Remembered { base, end, timestamp, sequence, epoch });
    }
    Window::from_parts(batches, forgotten, seen)
        .ok_or(DecodeError::Unsound("the batches of a producer are not consecutive"))
}

/// The unread rest.
struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    fn take<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (field, rest) = self.0.split_first_chunk::<N>().ok_or(DecodeError::Truncated)?;
        self.0 = rest;
        Ok(*field)
    }

    fn i64(&mut self) -> Result<i64, DecodeError> {
        Ok(i64::from_be_bytes(self.take()?))
    }

    fn u32(&mut self) -> Result<u32, DecodeError> {
        Ok(u32::from_be_bytes(self.take()?))
    }
}
