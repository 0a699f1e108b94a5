//! The files `ends.1` and `ends.2`. They have the same content, so that damage to one loses nothing.
//!
//! The first block has all ends, and each further one the changes of one checkpoint. A file counts up
//! to its first damaged block, and of the two files the one with the later save.
//!
//! ```text
//! block   0 "WLEN" · 4 u16 version · 6 u16 0 · 8 u64 number of the save
//!         16 u64 group below which its checkpoint releases the WAL · 24 u32 records
//!         28 n x record · u32 CRC-32C of all before in the block
//! record  0 topic uuid · 16 i32 partition · 20 i64 base · 28 i32 epoch · 32 u32 revision
//!         36 i64 end · 44 u64 bytes · 52 i64 greatest timestamp · 60 i64 committed
//! ```
//!
//! All numbers are little-endian. A record with 0 bytes forgets its segment, and the highest bit of
//! the bytes is `Reached::is_rewritten`. Versions before 0.5 ignore the files.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
};

use bytes::{Buf as _, BufMut as _};
use uuid::Uuid;
use walrus_types::{
    Epoch, Offset, PartitionIndex, SegmentId, TimestampMs, TopicId, TopicPartition, batch::crc32c,
};

use super::Reached;
use crate::{
    disk::{Disk, is_unreadable},
    store::{removal::Removal, segment::sizes::in_file, small_file},
    wal::Lsn,
};

pub(super) const NAMES: [&str; 2] = ["ends.1", "ends.2"];

const MAGIC: [u8; 4] = *b"WLEN";
const VERSION: u16 = 1;
const COUNT_AT: usize = 24;
const HEADER_BYTES: usize = 28;
const RECORD_BYTES: usize = 68;
const CRC_BYTES: usize = 4;
const REWRITTEN: u64 = 1 << 63;

/// What the files have.
#[derive(Debug, Default)]
pub(crate) struct Saved {
    pub(super) number: u64,
    /// The WAL was durable below this group.
    pub(crate) below: Lsn,
    pub(super) ends: BTreeMap<SegmentId, Reached>,
    /// The segments whose ends are in the files, and which the replay has deleted since.
    pub(super) forgotten: BTreeSet<SegmentId>,
    /// There are files, but none can be used.
    pub(crate) is_lost: bool,
}

impl Saved {
    /// Reads the better of the two files. A directory of an earlier version has none.
    ///
    /// # Errors
    /// A file may be intact but cannot be opened, as without the permission. It must not be replaced.
    pub(crate) fn load(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let mut best = Self::default();
        let mut best_bytes = None;
        let mut has_unusable = false;
        for name in NAMES {
            let path = dir.join(name);
            let bytes = match small_file::read(disk, &path) {
                Ok(Some(bytes)) => bytes,
                Ok(None) => continue,
                Err(error) if is_unreadable(&error) => {
                    warn_unusable(&path, &error);
                    has_unusable = true;
                    continue;
                }
                Err(error) => return Err(io::Error::new(error.kind(), format!("{name}: {error}"))),
            };
            if best_bytes.as_ref() == Some(&bytes) {
                continue;
            }
            let saved = decode(&bytes);
            if saved.number == 0 {
                warn_unusable(&path, &io::Error::other("it is damaged"));
                has_unusable = true;
            }
            if saved.number > best.number {
                best = saved;
                best_bytes = Some(bytes);
            }
        }
        best.is_lost = has_unusable && best.number == 0;
        Ok(best)
    }

    /// Saves that the WAL begins again, so that no later start takes it for one that is too old.
    pub(crate) fn forget_wal(&mut self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        if self.below == Lsn::ZERO {
            return Ok(());
        }
        self.below = Lsn::ZERO;
        self.write_again(disk, dir)
    }

    /// Replaces both files, durably.
    pub(crate) fn write_again(&mut self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        self.number += 1;
        replace_both(disk, dir, &encode_all(self.number, self.below, &self.ends))?;
        disk.sync_dir(dir)
    }

    pub(crate) fn get(&self, id: SegmentId) -> Option<Reached> {
        self.ends.get(&id).copied()
    }

    pub(crate) fn forget(&mut self, what: Removal) {
        super::forget(&mut self.ends, &mut self.forgotten, what);
    }
}

fn warn_unusable(path: &Path, why: &io::Error) {
    tracing::warn!(
        file = %path.display(), %why,
        "cannot read one of the two records of where open segments end; it is written again"
    );
}

/// Gives both files this content. It is durable when the directory is flushed.
pub(super) fn replace_both(disk: &dyn Disk, dir: &Path, bytes: &[u8]) -> io::Result<()> {
    for name in NAMES {
        small_file::replace(disk, &dir.join(name), bytes)?;
    }
    Ok(())
}

/// The first block of a file.
pub(super) fn encode_all(number: u64, below: Lsn, ends: &BTreeMap<SegmentId, Reached>) -> Vec<u8> {
    let mut block = Block::new(number, below);
    for (id, reached) in ends {
        block.push(*id, Some(reached));
    }
    block.finish()
}

/// The size of a block with this many records.
pub(super) fn block_bytes(records: usize) -> u64 {
    in_file(HEADER_BYTES + records * RECORD_BYTES + CRC_BYTES)
}

/// A block that is being encoded.
pub(super) struct Block {
    bytes: Vec<u8>,
    records: u32,
}

impl Block {
    pub(super) fn new(number: u64, below: Lsn) -> Self {
        let mut bytes = MAGIC.to_vec();
        bytes.put_u16_le(VERSION);
        bytes.put_u16_le(0);
        bytes.put_u64_le(number);
        bytes.put_u64_le(below.0);
        bytes.put_u32_le(0);
        Self { bytes, records: 0 }
    }

    /// Adds the end of a segment, or that it is forgotten.
    pub(super) fn push(&mut self, id: SegmentId, reached: Option<&Reached>) {
        let nothing = Reached {
            end: id.base,
            bytes: 0,
            max_timestamp: TimestampMs::NONE,
            committed: id.base,
            is_rewritten: false,
        };
        let reached = reached.unwrap_or(&nothing);
        let bytes = &mut self.bytes;
        bytes.put_u128(id.partition.topic.0.as_u128());
        bytes.put_i32_le(id.partition.partition.0);
        bytes.put_i64_le(id.base.0);
        bytes.put_i32_le(id.epoch.0);
        bytes.put_u32_le(id.revision);
        bytes.put_i64_le(reached.end.0);
        bytes.put_u64_le(if reached.is_rewritten {
            reached.bytes | REWRITTEN
        } else {
            reached.bytes
        });
        bytes.put_i64_le(reached.max_timestamp.0);
        bytes.put_i64_le(reached.committed.0);
        self.records += 1;
    }

    pub(super) fn finish(self) -> Vec<u8> {
        let Self { mut bytes, records } = self;
        bytes[COUNT_AT..HEADER_BYTES].copy_from_slice(&records.to_le_bytes());
        let crc = crc32c(&bytes);
        bytes.put_u32_le(crc);
        bytes
    }
}

/// Applies the blocks up to the first one that is damaged or out of order.
fn decode(mut bytes: &[u8]) -> Saved {
    let mut saved = Saved::default();
    while let Some(block) = intact_block(bytes) {
        bytes = &bytes[block.len() + CRC_BYTES..];
        let (mut header, records) = block.split_at(HEADER_BYTES);
        header.advance(8);
        let number = header.get_u64_le();
        if saved.number > 0 && saved.number.checked_add(1) != Some(number) {
            break;
        }
        saved.number = number;
        saved.below = Lsn(header.get_u64_le());
        let (records, _rest) = records.as_chunks::<RECORD_BYTES>();
        for record in records {
            let (id, reached) = decode_record(record);
            if reached.bytes > 0 && reached.end > id.base {
                saved.ends.insert(id, reached);
            } else {
                saved.ends.remove(&id);
            }
        }
    }
    saved
}

/// The block at the start of `bytes` without its checksum, if that matches.
fn intact_block(bytes: &[u8]) -> Option<&[u8]> {
    let header = bytes.get(..HEADER_BYTES)?;
    if header[..4] != MAGIC || header[4..6] != VERSION.to_le_bytes() {
        return None;
    }
    let records = usize::try_from((&header[COUNT_AT..]).get_u32_le()).ok()?;
    let length = records.checked_mul(RECORD_BYTES)?.checked_add(HEADER_BYTES)?;
    let (block, rest) = bytes.split_at_checked(length)?;
    let crc = u32::from_le_bytes(*rest.first_chunk::<CRC_BYTES>()?);
    (crc == crc32c(block)).then_some(block)
}

fn decode_record(mut record: &[u8]) -> (SegmentId, Reached) {
    let topic = TopicId(Uuid::from_u128(record.get_u128()));
    let partition = PartitionIndex(record.get_i32_le());
    let id = SegmentId {
        partition: TopicPartition { topic, partition },
        base: Offset(record.get_i64_le()),
        epoch: Epoch(record.get_i32_le()),
        revision: record.get_u32_le(),
    };
    let end = Offset(record.get_i64_le());
    let bytes = record.get_u64_le();
    let reached = Reached {
        end,
        bytes: bytes & !REWRITTEN,
        is_rewritten: bytes & REWRITTEN != 0,
        max_timestamp: TimestampMs(record.get_i64_le()),
        committed: Offset(record.get_i64_le()),
    };
    (id, reached)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(partition: i32) -> SegmentId {
        let topic = TopicId(Uuid::from_u128(1 << 100 | 5));
        let partition = TopicPartition { topic, partition: PartitionIndex(partition) };
        SegmentId::original(partition, Offset(70), Epoch(4))
    }

    fn reached(end: i64) -> Reached {
        let max_timestamp = TimestampMs(9);
        Reached {
            end: Offset(end),
            bytes: 500,
            max_timestamp,
            committed: Offset(71),
            is_rewritten: true,
        }
    }

    fn block(number: u64, records: &[(i32, Option<i64>)]) -> Vec<u8> {
        let mut block = Block::new(number, Lsn(number * 10));
        for (partition, end) in records {
            block.push(id(*partition), end.map(reached).as_ref());
        }
        block.finish()
    }

    #[test]
    fn a_file_counts_up_to_its_first_damaged_block() {
        let first = block(7, &[(0, Some(80)), (1, Some(90))]);
        let whole = [first.clone(), block(8, &[(0, None), (1, Some(95))])].concat();
        assert_eq!(in_file(first.len()), block_bytes(2));
        let saved = decode(&whole);
        assert_eq!((saved.number, saved.below), (8, Lsn(80)));
        assert_eq!(saved.ends, BTreeMap::from([(id(1), reached(95))]));
        for at in 0..whole.len() {
            let expected = if at < first.len() { (0, 0) } else { (7, 2) };
            let mut flipped = whole.clone();
            flipped[at] ^= 1;
            for saved in [decode(&flipped), decode(&whole[..at])] {
                assert_eq!((saved.number, saved.ends.len()), expected, "byte {at}");
            }
        }
    }

    #[test]
    fn a_block_behind_a_lost_one_does_not_count() {
        let saved = decode(&[block(7, &[(0, Some(80))]), block(9, &[(1, Some(90))])].concat());
        assert_eq!((saved.number, saved.ends.len()), (7, 1));
    }
}
