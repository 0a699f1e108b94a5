//! The encoding of a producer table in the `.state` file of a sealed segment.
//!
//! ```text
//! u8   version (1, or 2 if the partition has transactions)
//! i64  end      i64 commit      i64 clock
//! u32  producers, then for each, ids ascending:
//!        i64 id    i64 seen    u32 records forgotten    u32 batches, then for each, oldest first:
//!          i16 epoch    i32 sequence    i64 base    u32 records    i64 timestamp
//! version 2 only:
//! u32  open transactions:  i64 id   i16 epoch   i64 first offset   i64 timestamp
//! u32  last markers:       i64 id   i16 epoch   i32 coordinator epoch   i64 offset   i64 timestamp
//! i64  the offset since which aborted transactions are listed
//! u32  aborted:            i64 id   i64 first offset   i64 marker   i64 stable
//! ```
//!
//! Transactions begin only when every node can read version 2. A sealed segment has no uncommitted
//! markers, so what would undo them is not written.
//!
//! All numbers are big-endian. The file has a checksum. Still, decoding trusts no count: no input
//! makes it panic or allocate more than a few times the input's size.

use std::collections::VecDeque;

use walrus_types::{
    Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, limits::PRODUCERS_PER_PARTITION_MAX,
};

use super::{
    Aborted, LastMarker, OpenTransaction, ProducerTable, Transactions,
    window::{Remembered, Window},
};

const WITHOUT_TRANSACTIONS: u8 = 1;
const VERSION: u8 = 2;
/// Sizes of the fields before the producers, of one producer, and of one batch.
const HEAD_BYTES: usize = 29;
const PRODUCER_BYTES: usize = 24;
const BATCH_BYTES: usize = 26;

/// Why the bytes are not a valid producer table. The table can always be rebuilt from the batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error(
        "the producer table has version {0}, but this program supports versions up to {VERSION}"
    )]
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
        let Self { producers, transactions, end, high_watermark, clock } = self;
        let batches: usize = producers.values().map(|window| window.iter().len()).sum();
        let room = HEAD_BYTES + producers.len() * PRODUCER_BYTES + batches * BATCH_BYTES;
        let mut out = Vec::with_capacity(room);
        out.push(if transactions.is_unused() { WITHOUT_TRANSACTIONS } else { VERSION });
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
        if !transactions.is_unused() {
            put_transactions(&mut out, transactions);
        }
        out
    }

    /// Reads what [`ProducerTable::encode`] wrote.
    ///
    /// # Errors
    /// [`DecodeError`] for anything else.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut bytes = Reader(bytes);
        let [version] = bytes.take()?;
        if !(WITHOUT_TRANSACTIONS..=VERSION).contains(&version) {
            return Err(DecodeError::Version(version));
        }
        let end = Offset(bytes.i64()?);
        let high_watermark = Offset(bytes.i64()?);
        let clock = TimestampMs(bytes.i64()?);
        if high_watermark > end || high_watermark.0 < 0 {
            return Err(DecodeError::Unsound("the high watermark is past the log end"));
        }
        let mut table = Self { high_watermark, clock, ..Self::starting_at(end) };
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
        if version == VERSION {
            table.transactions = take_transactions(&mut bytes, end)?;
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
        let epoch = bytes.epoch()?;
        let sequence = Sequence(i32::from_be_bytes(bytes.take()?));
        let base = Offset(bytes.i64()?);
        let end = base.plus(i64::from(bytes.u32()?));
        let timestamp = TimestampMs(bytes.i64()?);
        batches.push_back(Remembered { base, end, timestamp, sequence, epoch });
    }
    Window::from_parts(batches, forgotten, seen)
        .ok_or(DecodeError::Unsound("the batches of a producer are not consecutive"))
}

fn put_transactions(out: &mut Vec<u8>, transactions: &Transactions) {
    let put = |out: &mut Vec<u8>, numbers: &[i64]| {
        out.extend(numbers.iter().flat_map(|number| number.to_be_bytes()));
    };
    put_count(out, transactions.open.len());
    for (id, OpenTransaction { first, epoch, timestamp }) in &transactions.open {
        put(out, &[id.0]);
        out.extend_from_slice(&epoch.0.to_be_bytes());
        put(out, &[first.0, timestamp.0]);
    }
    put_count(out, transactions.markers.len());
    for (id, LastMarker { offset, epoch, coordinator_epoch, timestamp }) in &transactions.markers {
        put(out, &[id.0]);
        out.extend_from_slice(&epoch.0.to_be_bytes());
        out.extend_from_slice(&coordinator_epoch.to_be_bytes());
        put(out, &[offset.0, timestamp.0]);
    }
    put(out, &[transactions.aborted_since.0]);
    put_count(out, transactions.aborted.len());
    for Aborted { producer, first, marker, stable } in &transactions.aborted {
        put(out, &[producer.0, first.0, marker.0, stable.0]);
    }
}

fn take_transactions(bytes: &mut Reader<'_>, end: Offset) -> Result<Transactions, DecodeError> {
    let mut all = Transactions::none();
    for _ in 0..bytes.u32()? {
        let id = ProducerId(bytes.i64()?);
        let epoch = bytes.epoch()?;
        let first = bytes.offset_below(end)?;
        let timestamp = TimestampMs(bytes.i64()?);
        all.open.insert(id, OpenTransaction { first, epoch, timestamp });
    }
    for _ in 0..bytes.u32()? {
        let id = ProducerId(bytes.i64()?);
        let epoch = bytes.epoch()?;
        let coordinator_epoch = i32::from_be_bytes(bytes.take()?);
        let offset = bytes.offset_below(end)?;
        let timestamp = TimestampMs(bytes.i64()?);
        all.markers.insert(id, LastMarker { offset, epoch, coordinator_epoch, timestamp });
    }
    all.aborted_since = Offset(bytes.i64()?);
    for _ in 0..bytes.u32()? {
        let producer = ProducerId(bytes.i64()?);
        let first = bytes.offset_below(end)?;
        let marker = bytes.offset_below(end)?;
        let stable = bytes.offset_below(end)?;
        all.aborted.push(Aborted { producer, first, marker, stable });
    }
    if !all.aborted.is_sorted_by_key(|aborted| aborted.marker) {
        return Err(DecodeError::Unsound("the aborted transactions are not in order"));
    }
    all.index_open();
    Ok(all)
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

    fn epoch(&mut self) -> Result<ProducerEpoch, DecodeError> {
        Ok(ProducerEpoch(i16::from_be_bytes(self.take()?)))
    }

    fn offset_below(&mut self, end: Offset) -> Result<Offset, DecodeError> {
        let offset = Some(Offset(self.i64()?)).filter(|at| (Offset::ZERO..end).contains(at));
        offset.ok_or(DecodeError::Unsound("a transaction is outside the log"))
    }

    fn u32(&mut self) -> Result<u32, DecodeError> {
        Ok(u32::from_be_bytes(self.take()?))
    }
}
