//! The record batch, magic 2: the one format that crosses every layer unchanged.
//!
//! ```text
//!  0  i64  base offset            set by the leader   ┐ outside
//!  8  i32  length of what follows                     │ the
//! 12  i32  leader epoch           set by the leader   │ CRC
//! 16  i8   magic (2)                                  ┘
//! 17  u32  CRC-32C of bytes 21..
//! 21  i16  attributes: 0-2 codec · 3 LogAppendTime · 4 transactional · 5 control · 6 delete horizon
//! 23  i32  last offset delta
//! 27  i64  base timestamp
//! 35  i64  max timestamp
//! 43  i64  producer id
//! 51  i16  producer epoch
//! 53  i32  base sequence
//! 57  i32  record count
//! 61  …    records, compressed as the codec says
//! ```
//!
//! All numbers are big-endian. Source: Kafka's `RecordBatch` (KIP-98). Nothing here decodes
//! records, except that of a transaction marker: the broker stores and serves batches by their
//! headers alone.

use crate::{
    marker::{Marker, Producer},
    offset::{Epoch, Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs},
};

/// Size of the header; the records follow.
pub const HEADER_BYTES: usize = 61;
/// Bytes that the length field does not count: the base offset and the length itself.
pub const LENGTH_END: usize = 12;
/// The CRC covers everything from this byte on.
pub const CRC_START: usize = 21;
/// The only batch format that is stored.
pub const MAGIC: i8 = 2;
/// The attribute of batches that belong to a transaction.
pub const TRANSACTIONAL: i16 = 1 << 4;
/// The attribute of transaction markers.
pub const CONTROL: i16 = 1 << 5;

const EPOCH_AT: usize = 12;
const MAGIC_AT: usize = 16;
const CRC_AT: usize = 17;
const ATTRIBUTES_AT: usize = 21;
const MAX_TIMESTAMP_AT: usize = 35;
const LOG_APPEND_TIME: i16 = 1 << 3;

const _: () = assert!(CRC_AT + 4 == CRC_START && MAGIC_AT + 1 == CRC_AT && EPOCH_AT == LENGTH_END);

/// Compression of a batch's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Codec {
    None,
    /// RFC 1952.
    Gzip,
    /// Snappy in the framing of xerial's Java library, or raw.
    Snappy,
    /// The LZ4 frame format.
    Lz4,
    /// RFC 8878 (KIP-110).
    Zstd,
}

/// What is wrong with bytes that should be a record batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BatchError {
    /// The slice is shorter than the header, or than the length field says.
    #[error("record batch is truncated: it needs {needed} bytes and has {given}")]
    Truncated { needed: usize, given: usize },
    /// The length field is smaller than a header.
    #[error("record batch has length {0}, which is less than its header")]
    Length(i32),
    #[error("record batch has magic {0}; only magic 2 is supported")]
    Magic(i8),
    /// The bytes were damaged in transit.
    #[error("record batch is corrupt: its CRC is {computed:#010x}, the header says {stored:#010x}")]
    Crc { stored: u32, computed: u32 },
    /// A codec number that Kafka does not define.
    #[error("record batch has unknown compression codec {0}")]
    Codec(i16),
    /// The record count is not the last offset delta plus one, or is below one.
    #[error("record batch has record count {records} but last offset delta {last_delta}")]
    Count { records: i32, last_delta: i32 },
}

/// The 61 bytes before a batch's records, parsed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader {
    pub base_offset: Offset,
    /// Size of the whole batch, header included.
    pub batch_bytes: usize,
    /// Leader epoch, which is the number of the segment.
    pub epoch: Epoch,
    /// CRC-32C as the header says; [`check_crc`] compares it with the bytes.
    pub crc: u32,
    /// Codec and flags, see the drawing above.
    pub attributes: i16,
    pub last_offset_delta: i32,
    /// The records' timestamp deltas are relative to it.
    pub base_timestamp: TimestampMs,
    pub max_timestamp: TimestampMs,
    /// [`ProducerId::NONE`] if the producer is not idempotent.
    pub producer_id: ProducerId,
    pub producer_epoch: ProducerEpoch,
    pub base_sequence: Sequence,
    pub record_count: i32,
    /// The content of a control batch, if its record was there to read.
    pub marker: Option<Marker>,
}

impl BatchHeader {
    /// Reads the header at the start of `bytes`, which may hold more after the batch.
    ///
    /// # Errors
    /// [`BatchError`] when the slice is shorter than the header or its length field, or the magic
    /// is not 2. [`check`] verifies the rest.
    pub fn parse(bytes: &[u8]) -> Result<Self, BatchError> {
        let header = Self::parse_prefix(bytes)?;
        if bytes.len() < header.batch_bytes {
            return Err(BatchError::Truncated { needed: header.batch_bytes, given: bytes.len() });
        }
        Ok(header)
    }

    /// Reads the header alone; the records may be missing.
    ///
    /// # Errors
    /// As [`BatchHeader::parse`], except that the records may be missing.
    pub fn parse_prefix(bytes: &[u8]) -> Result<Self, BatchError> {
        // The magic comes first, because the old formats are shorter than this header.
        if let Some(&magic) = bytes.get(MAGIC_AT) {
            let magic = magic.cast_signed();
            if magic != MAGIC {
                return Err(BatchError::Magic(magic));
            }
        }
        let Some((head, records)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
            return Err(BatchError::Truncated { needed: HEADER_BYTES, given: bytes.len() });
        };
        let length = i32::from_be_bytes(field(head, 8));
        let rest = usize::try_from(length).ok().filter(|rest| *rest >= HEADER_BYTES - LENGTH_END);
        let Some(rest) = rest else {
            return Err(BatchError::Length(length));
        };
        let attributes = i16::from_be_bytes(field(head, ATTRIBUTES_AT));
        Ok(Self {
            base_offset: Offset(i64::from_be_bytes(field(head, 0))),
            batch_bytes: rest + LENGTH_END,
            epoch: Epoch(i32::from_be_bytes(field(head, EPOCH_AT))),
            crc: u32::from_be_bytes(field(head, CRC_AT)),
            attributes,
            last_offset_delta: i32::from_be_bytes(field(head, 23)),
            base_timestamp: TimestampMs(i64::from_be_bytes(field(head, 27))),
            max_timestamp: TimestampMs(i64::from_be_bytes(field(head, MAX_TIMESTAMP_AT))),
            producer_id: ProducerId(i64::from_be_bytes(field(head, 43))),
            producer_epoch: ProducerEpoch(i16::from_be_bytes(field(head, 51))),
            base_sequence: Sequence(i32::from_be_bytes(field(head, 53))),
            record_count: i32::from_be_bytes(field(head, 57)),
            marker: if attributes & CONTROL == 0 { None } else { Marker::parse(records) },
        })
    }

    /// The offset after the batch's last record.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.base_offset.plus(i64::from(self.last_offset_delta) + 1)
    }

    #[must_use]
    pub const fn producer(&self) -> Producer {
        Producer { id: self.producer_id, epoch: self.producer_epoch }
    }

    pub fn codec(&self) -> Result<Codec, BatchError> {
        match self.attributes & 7 {
            0 => Ok(Codec::None),
            1 => Ok(Codec::Gzip),
            2 => Ok(Codec::Snappy),
            3 => Ok(Codec::Lz4),
            4 => Ok(Codec::Zstd),
            other => Err(BatchError::Codec(other)),
        }
    }

    /// Whether the timestamps are the broker's (`message.timestamp.type=LogAppendTime`).
    #[must_use]
    pub const fn is_log_append_time(&self) -> bool {
        self.attributes & LOG_APPEND_TIME != 0
    }

    #[must_use]
    pub const fn is_transactional(&self) -> bool {
        self.attributes & TRANSACTIONAL != 0
    }

    /// Whether this is a control batch (a transaction marker), which clients may not produce.
    #[must_use]
    pub const fn is_control(&self) -> bool {
        self.attributes & CONTROL != 0
    }
}

fn field<const N: usize>(head: &[u8; HEADER_BYTES], at: usize) -> [u8; N] {
    let mut bytes = [0; N];
    bytes.copy_from_slice(&head[at..at + N]);
    bytes
}

/// Parses the batch at the start of `bytes` and checks its CRC.
///
/// # Errors
/// [`BatchError`]: as [`BatchHeader::parse`], or [`BatchError::Crc`].
pub fn check_crc(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
    let header = BatchHeader::parse(bytes)?;
    let computed = crc32c(&bytes[CRC_START..header.batch_bytes]);
    if computed != header.crc {
        return Err(BatchError::Crc { stored: header.crc, computed });
    }
    Ok(header)
}

/// Checks everything about a client's batch that needs no decoding of records: length, magic, CRC,
/// codec, and that the record count fits the offsets.
///
/// # Errors
/// [`BatchError`]: the first check that fails.
pub fn check(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
    let header = check_crc(bytes)?;
    header.codec()?;
    let records = header.record_count;
    let last_delta = header.last_offset_delta;
    if records < 1 || last_delta != records - 1 {
        return Err(BatchError::Count { records, last_delta });
    }
    Ok(header)
}

/// CRC-32C (Castagnoli), the checksum of record batches.
#[must_use]
pub fn crc32c(bytes: &[u8]) -> u32 {
    // The checksum of a 32-bit polynomial fits in 32 bits.
    u32::try_from(crc_fast::checksum(crc_fast::CrcAlgorithm::Crc32Iscsi, bytes))
        .expect("a 32-bit checksum")
}

/// Writes base offset and leader epoch, the two fields that the leader sets. Both lie outside the
/// CRC.
///
/// # Panics
/// When `batch` is shorter than a header.
pub fn set_place(batch: &mut [u8], base_offset: Offset, epoch: Epoch) {
    batch[..8].copy_from_slice(&base_offset.0.to_be_bytes());
    batch[EPOCH_AT..MAGIC_AT].copy_from_slice(&epoch.0.to_be_bytes());
}

/// Replaces the timestamp by the broker's (`message.timestamp.type=LogAppendTime`) and updates the
/// CRC.
///
/// # Panics
/// When `batch` is not exactly one parsed batch.
pub fn set_log_append_time(batch: &mut [u8], now: TimestampMs) {
    let attributes = i16::from_be_bytes([batch[ATTRIBUTES_AT], batch[ATTRIBUTES_AT + 1]]);
    batch[ATTRIBUTES_AT..ATTRIBUTES_AT + 2]
        .copy_from_slice(&(attributes | LOG_APPEND_TIME).to_be_bytes());
    set_max_timestamp(batch, now);
}

/// Writes the max timestamp and updates the CRC.
///
/// # Panics
/// When `batch` is not exactly one parsed batch.
pub fn set_max_timestamp(batch: &mut [u8], newest: TimestampMs) {
    batch[MAX_TIMESTAMP_AT..MAX_TIMESTAMP_AT + 8].copy_from_slice(&newest.0.to_be_bytes());
    let crc = crc32c(&batch[CRC_START..]);
    batch[CRC_AT..CRC_START].copy_from_slice(&crc.to_be_bytes());
}

/// Iterates over consecutive batches. A parse error is the last item.
pub fn batches(bytes: &[u8]) -> impl Iterator<Item = Result<(BatchHeader, &[u8]), BatchError>> {
    let mut rest = bytes;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        match BatchHeader::parse(rest) {
            Ok(header) => {
                let (batch, after) = rest.split_at(header.batch_bytes);
                rest = after;
                Some(Ok((header, batch)))
            }
            Err(error) => {
                rest = &[];
                Some(Err(error))
            }
        }
    })
}

/// Builds an uncompressed batch with a valid CRC, for tests and for the broker's own records.
///
/// `records` are `header.record_count` encoded records, each with its own length.
#[must_use]
pub fn build(header: &BatchHeader, records: &[u8]) -> Vec<u8> {
    let length = i32::try_from(HEADER_BYTES - LENGTH_END + records.len())
        .expect("a batch the broker builds itself is small");
    let mut batch = Vec::with_capacity(HEADER_BYTES + records.len());
    batch.extend_from_slice(&header.base_offset.0.to_be_bytes());
    batch.extend_from_slice(&length.to_be_bytes());
    batch.extend_from_slice(&header.epoch.0.to_be_bytes());
    batch.push(MAGIC.cast_unsigned());
    batch.extend_from_slice(&[0; 4]);
    batch.extend_from_slice(&header.attributes.to_be_bytes());
    batch.extend_from_slice(&header.last_offset_delta.to_be_bytes());
    batch.extend_from_slice(&header.base_timestamp.0.to_be_bytes());
    batch.extend_from_slice(&header.max_timestamp.0.to_be_bytes());
    batch.extend_from_slice(&header.producer_id.0.to_be_bytes());
    batch.extend_from_slice(&header.producer_epoch.0.to_be_bytes());
    batch.extend_from_slice(&header.base_sequence.0.to_be_bytes());
    batch.extend_from_slice(&header.record_count.to_be_bytes());
    batch.extend_from_slice(records);
    let crc = crc32c(&batch[CRC_START..]);
    batch[CRC_AT..CRC_START].copy_from_slice(&crc.to_be_bytes());
    batch
}

/// A header for `count` uncompressed records from offset 0 on, as a start for [`build`].
#[must_use]
pub fn plain_header(count: i32) -> BatchHeader {
    BatchHeader {
        base_offset: Offset::ZERO,
        batch_bytes: HEADER_BYTES,
        epoch: Epoch(-1),
        crc: 0,
        attributes: 0,
        last_offset_delta: count - 1,
        base_timestamp: TimestampMs(0),
        max_timestamp: TimestampMs(0),
        producer_id: ProducerId::NONE,
        producer_epoch: ProducerEpoch(-1),
        base_sequence: Sequence(-1),
        record_count: count,
        marker: None,
    }
}

/// The header of a batch without records that takes `offsets`, or as many of them as one batch can.
#[must_use]
pub fn filler(offsets: std::ops::Range<Offset>) -> BatchHeader {
    let count = i32::try_from(offsets.end.since(offsets.start)).unwrap_or(i32::MAX);
    BatchHeader {
        base_offset: offsets.start,
        base_timestamp: TimestampMs::NONE,
        max_timestamp: TimestampMs::NONE,
        record_count: 0,
        ..plain_header(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch() -> Vec<u8> {
        build(&plain_header(3), b"three records, or so the header says")
    }

    #[test]
    fn a_built_batch_passes_its_own_check() {
        let bytes = batch();
        let header = check(&bytes).unwrap();
        assert_eq!(header.batch_bytes, bytes.len());
        assert_eq!(header.end(), Offset(3));
        assert_eq!(header.codec(), Ok(Codec::None));
    }

    #[test]
    fn the_leaders_fields_lie_outside_the_crc() {
        let mut bytes = batch();
        set_place(&mut bytes, Offset(1 << 40), Epoch(9));
        let header = check(&bytes).unwrap();
        assert_eq!((header.base_offset, header.epoch), (Offset(1 << 40), Epoch(9)));
    }

    #[test]
    fn a_stamped_batch_carries_the_brokers_time_and_a_right_crc() {
        let mut bytes = batch();
        set_log_append_time(&mut bytes, TimestampMs(42));
        let header = check(&bytes).unwrap();
        assert!(header.is_log_append_time());
        assert_eq!(header.max_timestamp, TimestampMs(42));
    }

    #[test]
    fn every_flipped_byte_under_the_crc_is_found() {
        let good = batch();
        for at in CRC_AT..good.len() {
            let mut bytes = good.clone();
            bytes[at] ^= 1;
            assert!(matches!(check(&bytes), Err(BatchError::Crc { .. })), "byte {at}");
        }
    }

    #[test]
    fn every_cut_is_an_error_and_never_a_panic() {
        let good = batch();
        for end in 0..good.len() {
            assert!(check(&good[..end]).is_err(), "cut at {end}");
        }
        for length in [i32::MIN, -1, 0, 48, i32::MAX] {
            let mut bytes = good.clone();
            bytes[8..12].copy_from_slice(&length.to_be_bytes());
            assert!(check(&bytes).is_err(), "length {length}");
        }
    }

    #[test]
    fn a_count_that_does_not_fit_the_offsets_is_refused() {
        for (records, last_delta) in [(0, -1), (3, 1), (3, 3), (-1, -2), (1, i32::MAX)] {
            let mut header = plain_header(1);
            header.record_count = records;
            header.last_offset_delta = last_delta;
            let bytes = build(&header, b"");
            assert_eq!(check(&bytes), Err(BatchError::Count { records, last_delta }));
        }
    }

    #[test]
    fn an_unknown_codec_and_an_old_magic_are_named() {
        let mut header = plain_header(1);
        header.attributes = 5;
        assert_eq!(check(&build(&header, b"")), Err(BatchError::Codec(5)));
        for magic in [0_i8, 1, 3] {
            let mut bytes = batch();
            bytes[MAGIC_AT] = magic.cast_unsigned();
            assert_eq!(check(&bytes), Err(BatchError::Magic(magic)));
            // Old messages are shorter than this header: the magic is named all the same.
            assert_eq!(check(&bytes[..20]), Err(BatchError::Magic(magic)));
        }
    }

    #[test]
    fn batches_back_to_back_are_walked_and_a_cut_tail_is_the_last_item() {
        let mut bytes = batch();
        bytes.extend(batch());
        assert_eq!(batches(&bytes).filter(Result::is_ok).count(), 2);
        bytes.truncate(bytes.len() - 1);
        let walked: Vec<_> = batches(&bytes).collect();
        assert!(walked[0].is_ok() && walked[1].is_err() && walked.len() == 2);
    }
}
