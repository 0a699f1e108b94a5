//! The object of a segment: its batches as they are, then a [`Footer`] (`footer.rs`).
//!
//! An object is read in chunks of about [`CHUNK_BYTES`], which begin and end with a batch.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use walrus_metadata::{Archived, Digest};
use walrus_types::{
    Epoch, Offset, SegmentId, TimestampMs,
    batch::{self, BatchHeader},
    hash::Hasher,
    limits::BATCH_BYTES_MAX,
    planted,
};

use crate::{
    footer::{self, Damage},
    names::ObjectName,
};

/// The size of one read from the bucket.
pub const CHUNK_BYTES: u64 = 4 << 20;
/// The least distance between two entries of the index.
pub const INDEX_INTERVAL_BYTES: u64 = 64 << 10;

/// What follows the batches.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Footer {
    /// The name of the topic, for people who have only the object.
    pub topic: String,
    /// The segment as a chain would record it, but with the `folder` 0.
    pub segment: Archived,
    pub index: Index,
    /// The producer state at the end of the segment.
    pub state: Vec<u8>,
}

impl Footer {
    /// Decodes the footer with which `end` ends.
    ///
    /// # Errors
    /// It is damaged, or belongs to another object.
    pub fn decode(name: ObjectName, end: &[u8]) -> Result<Self, Damage> {
        let footer: Self = footer::decode(end)?;
        if !footer.belongs_to(name) {
            return Err(Damage("its index belongs to another segment"));
        }
        Ok(footer)
    }

    fn belongs_to(&self, name: ObjectName) -> bool {
        let Archived { key, end, bytes, digest, .. } = self.segment;
        let is_named = key == name.segment.into() && digest == name.digest;
        is_named && key.base < end && self.index.covers(key.base, bytes)
    }
}

/// The start of a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    offset: Offset,
    position: u64,
    /// The greatest timestamp of all earlier batches.
    max_before: TimestampMs,
}

/// Where some of the batches begin. It has an entry for position 0.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    entries: Vec<Entry>,
    /// The length of all batches.
    bytes: u64,
}

/// The whole batches around an offset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Located {
    /// The positions of the chunk that has the offset.
    pub chunk: Range<u64>,
    /// The positions of the wanted batches, within the chunk.
    pub part: Range<u64>,
    /// The first offset of the part.
    pub offset: Offset,
}

impl Index {
    /// Where about `bytes_max` bytes from offset `from` on are.
    pub fn locate(&self, from: Offset, bytes_max: u64) -> Located {
        let Entry { offset, position, .. } = self.last(|entry| entry.offset <= from);
        let chunk = self.chunk_at(position);
        let end =
            self.first_from(position + bytes_max.clamp(1, CHUNK_BYTES) + INDEX_INTERVAL_BYTES);
        Located { part: position..end.min(chunk.end), chunk, offset }
    }

    /// The chunk with the batch that begins at `position`; empty at the end.
    pub fn chunk_at(&self, position: u64) -> Range<u64> {
        if position >= self.bytes {
            return self.bytes..self.bytes;
        }
        let start = position / CHUNK_BYTES * CHUNK_BYTES;
        self.first_from(start)..self.first_from(start + CHUNK_BYTES)
    }

    /// An offset before which no record has the timestamp `at` or a later one.
    pub fn before_time(&self, at: TimestampMs) -> Offset {
        self.last(|entry| entry.max_before < at).offset
    }

    /// Whether it can be the index of `bytes` bytes of batches from the offset `base` on. An index
    /// comes from the bucket, so no read may rely on it before this holds.
    fn covers(&self, base: Offset, bytes: u64) -> bool {
        let Some(first) = self.entries.first() else { return false };
        if self.bytes != bytes || first.offset != base || first.position != 0 {
            return false;
        }
        let possible = 1..=BATCH_BYTES_MAX as u64 + INDEX_INTERVAL_BYTES;
        let starts = self.entries.iter().map(|entry| entry.position);
        let ends = starts.clone().skip(1).chain([bytes]);
        starts.zip(ends).all(|(start, end)| possible.contains(&end.saturating_sub(start)))
    }

    /// The last entry for which `holds` is true, or else the first one.
    fn last(&self, holds: impl Fn(&Entry) -> bool) -> Entry {
        self.entries[self.entries.partition_point(holds).saturating_sub(1)]
    }

    /// The position of the first entry from `position` on, or else the end.
    fn first_from(&self, position: u64) -> u64 {
        let at = self.entries.partition_point(|entry| entry.position < position);
        self.entries.get(at).map_or(self.bytes, |entry| entry.position)
    }
}

/// Checks the first batch of `bytes`: its checksum, and the offset and epoch that it does not cover.
///
/// # Errors
/// It is damaged or incomplete.
pub fn checked(bytes: &[u8], offset: Offset, epoch: Epoch) -> Result<BatchHeader, Damage> {
    let damage = Damage("a batch is damaged");
    let length = BatchHeader::parse(bytes).map_err(|_unreadable| damage)?.batch_bytes;
    let whole = bytes.get(..length).ok_or(damage)?;
    let header = batch::check_crc(whole).map_err(|_mismatch| damage)?;
    if header.base_offset != offset || header.end() <= offset || header.epoch != epoch {
        return Err(damage);
    }
    Ok(header)
}

/// The batches of `offsets` in `bytes`, which begin at `offset`: at least one, and no more than
/// `bytes_max` otherwise. Returns their place and the offset after them.
///
/// # Errors
/// The first of them, or one before it, is damaged.
pub fn select(
    bytes: &[u8],
    mut offset: Offset,
    epoch: Epoch,
    offsets: Range<Offset>,
    bytes_max: usize,
) -> Result<(Range<usize>, Offset), Damage> {
    let mut taken = 0..0;
    loop {
        let header = match checked(&bytes[taken.end..], offset, epoch) {
            Err(damage) if taken.is_empty() => return Err(damage),
            Err(_) => return Ok((taken, offset)),
            Ok(header) => header,
        };
        let is_too_much =
            header.end() > offsets.end || taken.len() + header.batch_bytes > bytes_max;
        if is_too_much && !taken.is_empty() {
            return Ok((taken, offset));
        }
        taken.end += header.batch_bytes;
        offset = header.end();
        if offset <= offsets.start {
            // The batch lies before the wanted offsets.
            taken.start = taken.end;
        }
    }
}

/// Checks the batches of a segment in order, and computes their digest and index.
pub struct Summary {
    epoch: Epoch,
    hasher: Hasher,
    index: Index,
    /// The offset after the last batch.
    end: Offset,
    max_timestamp: TimestampMs,
}

impl Summary {
    pub fn new(SegmentId { base, epoch, .. }: SegmentId) -> Self {
        Self {
            epoch,
            hasher: Hasher::default(),
            index: Index::default(),
            end: base,
            max_timestamp: TimestampMs::NONE,
        }
    }

    /// Adds whole batches.
    ///
    /// # Errors
    /// One of them is damaged, or does not follow the one before it.
    pub fn add(&mut self, mut batches: &[u8]) -> Result<(), Damage> {
        self.hasher.write(batches);
        while !batches.is_empty() {
            let header = checked(batches, self.end, self.epoch)?;
            let Index { entries, bytes } = &mut self.index;
            if entries.last().is_none_or(|last| *bytes >= last.position + INDEX_INTERVAL_BYTES) {
                let offset = self.end;
                let max_before = self.max_timestamp;
                entries.push(Entry { offset, position: *bytes, max_before });
            }
            *bytes += header.batch_bytes as u64;
            self.max_timestamp = self.max_timestamp.max(header.max_timestamp);
            self.end = header.end();
            batches = &batches[header.batch_bytes..];
        }
        Ok(())
    }

    pub fn digest(&self) -> Digest {
        self.hasher.finish().into()
    }

    pub const fn end(&self) -> Offset {
        self.end
    }

    pub const fn bytes(&self) -> u64 {
        self.index.bytes
    }

    pub const fn max_timestamp(&self) -> TimestampMs {
        self.max_timestamp
    }

    /// The index, if the batches are those of `segment`.
    ///
    /// # Errors
    /// They are not.
    pub fn index_of(self, segment: &Archived) -> Result<Index, Damage> {
        let is_same = self.end == segment.end
            && self.bytes() == segment.bytes
            && self.digest() == segment.digest;
        if !is_same && !planted::is("digest-not-compared") {
            return Err(Damage("its batches have another digest"));
        }
        Ok(self.index)
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{TopicPartition, chance::Chance};

    use super::*;

    const EPOCH: Epoch = Epoch(3);

    /// 9 MiB in batches of two offsets each, from offset 100 on; the timestamp of one is its offset.
    fn segment() -> (Vec<u8>, Summary) {
        let mut chance = Chance::seeded(1);
        let mut log = Vec::new();
        let mut summary =
            Summary::new(SegmentId::original(TopicPartition::default(), Offset(100), EPOCH));
        while log.len() < 9 << 20 {
            let size = if chance.one_in(40) { 300_000 } else { chance.index(20_000) };
            let max_timestamp = TimestampMs(summary.end.0);
            let header = BatchHeader { max_timestamp, ..batch::plain_header(2) };
            let mut batch = batch::build(&header, &vec![1; size]);
            batch::set_place(&mut batch, summary.end, EPOCH);
            summary.add(&batch).unwrap();
            log.extend(batch);
        }
        (log, summary)
    }

    fn part(log: &[u8], range: Range<u64>) -> &[u8] {
        &log[usize::try_from(range.start).unwrap()..usize::try_from(range.end).unwrap()]
    }

    #[test]
    fn other_batches_than_those_of_the_segment_get_no_index() {
        let summary = |payload: &[u8]| {
            let id = SegmentId::original(TopicPartition::default(), Offset(0), EPOCH);
            let mut summary = Summary::new(id);
            let mut encoded = batch::build(&batch::plain_header(1), payload);
            batch::set_place(&mut encoded, id.base, EPOCH);
            summary.add(&encoded).unwrap();
            (id, summary)
        };
        let (id, sealed) = summary(b"a");
        let segment = Archived {
            key: id.into(),
            end: sealed.end,
            bytes: sealed.bytes(),
            max_timestamp: TimestampMs(0),
            leader: walrus_types::NodeId(1),
            reason: walrus_metadata::Reason::Created,
            digest: sealed.digest(),
            folder: 0,
        };
        for (payload, is_same) in [(b"a", true), (b"b", false)] {
            assert_eq!(summary(payload).1.index_of(&segment).is_ok(), is_same);
        }
    }

    #[test]
    fn every_offset_and_time_is_found_within_one_chunk_and_chunks_have_no_gaps() {
        let (log, Summary { index, end, .. }) = segment();
        let mut chunks = vec![index.chunk_at(0)];
        while let Some(last) = chunks.last().filter(|last| !last.is_empty()) {
            let next = index.chunk_at(last.end);
            assert_eq!(next.start, last.end);
            chunks.push(next);
        }
        assert_eq!(chunks.len(), 4);
        for (from, bytes_max) in (100..end.0).step_by(3).zip([1_u32, 30_000].into_iter().cycle()) {
            let Located { chunk, part: range, offset } =
                index.locate(Offset(from), bytes_max.into());
            assert!(
                chunks.contains(&chunk) && chunk.start <= range.start && range.end <= chunk.end
            );
            let bytes = part(&log, range);
            let bytes_max = bytes_max as usize;
            let (taken, next) = select(bytes, offset, EPOCH, Offset(from)..end, bytes_max).unwrap();
            let first = BatchHeader::parse(&bytes[taken.clone()]).unwrap();
            assert_eq!(first.base_offset.0, from / 2 * 2);
            assert!(taken.len() <= bytes_max || next == first.end(), "from {from}");
            assert_eq!(index.before_time(first.max_timestamp), offset);
        }
    }

    #[test]
    fn a_flipped_bit_in_any_field_ends_a_read_before_its_batch() {
        let (log, _) = segment();
        let first = BatchHeader::parse(&log).unwrap().batch_bytes;
        for at in [7, 11, 15, 16, 18, 30, 70] {
            let mut flipped = log[..1 << 20].to_vec();
            flipped[first + at] ^= 1;
            let read =
                |from| select(&flipped, Offset(100), EPOCH, Offset(from)..Offset(999), 1 << 20);
            assert_eq!((read(100), read(102).ok()), (Ok((0..first, Offset(102))), None), "{at}");
        }
    }
}
