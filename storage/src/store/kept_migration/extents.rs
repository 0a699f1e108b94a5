//! The file `<name of a log>.extents`, which says which parts of the log lie in kept files.
//!
//! ```text
//!  0 u64 position in the log · 8 u64 kept file, or 0 for the log's own · 16 u32 position in that file
//! 20 u32 length · 24 zeros · 28 u32 CRC-32C of the bytes before
//! ```
//!
//! All numbers are little-endian. Each record replaces what earlier ones say about its range. When
//! 0.4.0 copied a kept file out and deleted it, the records that name it stayed.

use std::{
    collections::BTreeSet,
    io,
    ops::Range,
    path::{Path, PathBuf},
};

use walrus_types::batch::crc32c;

use super::names::{KeptId, if_found};
use crate::{
    disk::{Disk, OpenMode},
    store::segment::sizes::in_memory,
};

pub(super) const NAME_END: &str = ".extents";
const RECORD_BYTES: usize = 32;
const CHECKED_BYTES: usize = RECORD_BYTES - 4;
/// Stands for the log's own file.
const OWN: KeptId = 0;
/// 0.4.0 wrote no longer file.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// A part of a log that lies in a kept file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Extent {
    /// Its position in the log.
    pub(super) position: u64,
    pub(super) file: KeptId,
    /// Its position in the kept file.
    pub(super) at: u64,
    pub(super) bytes: u64,
}

impl Extent {
    pub(super) const fn range(&self) -> Range<u64> {
        self.position..self.position + self.bytes
    }

    /// Its part within `range` of the log, if it has one.
    fn within(&self, range: &Range<u64>) -> Option<Self> {
        let start = self.position.max(range.start);
        let end = self.range().end.min(range.end);
        let at = self.at + (start - self.position).min(self.bytes);
        (start < end).then(|| Self { position: start, file: self.file, at, bytes: end - start })
    }
}

/// What the intact records of one log say.
#[derive(Debug, Default)]
pub(super) struct Extents {
    /// Sorted by position. None is empty or overlaps another.
    pub(super) live: Vec<Extent>,
    /// All files that a record has ever named.
    pub(super) files: BTreeSet<KeptId>,
    /// No record has ever given a kept file a byte from this position on.
    pub(super) reached: u64,
    /// The file exists, and is empty, unreadable, or has a damaged record.
    pub(super) is_damaged: bool,
}

impl Extents {
    /// Reads the records of `log`. A log without a file of records has none.
    pub(super) fn read(disk: &dyn Disk, log: &Path) -> io::Result<Self> {
        let Some(file) = if_found(disk.open(&path_of(log), OpenMode::Read))? else {
            return Ok(Self::default());
        };
        let mut bytes = vec![0; in_memory(file.len_bytes()?.min(FILE_BYTES_MAX))];
        // The heads in the kept files make up for records that cannot be read.
        let read = file.read_at(&mut bytes, 0).unwrap_or(0);
        Ok(Self::decode(&bytes[..read]))
    }

    fn decode(bytes: &[u8]) -> Self {
        let (records, torn) = bytes.as_chunks::<RECORD_BYTES>();
        let mut extents =
            Self { is_damaged: bytes.is_empty() || !torn.is_empty(), ..Self::default() };
        for record in records {
            match decode_record(record) {
                Some(extent) => extents.apply(extent),
                None => extents.is_damaged = true,
            }
        }
        extents
    }

    fn apply(&mut self, new: Extent) {
        let range = new.range();
        let indexes = self.overlapping(&range);
        let replaced = &self.live[indexes.clone()];
        let before = replaced.first().and_then(|first| first.within(&(0..range.start)));
        let after = replaced.last().and_then(|last| last.within(&(range.end..u64::MAX)));
        let mut inserted = None;
        if new.file != OWN {
            self.files.insert(new.file);
            self.reached = self.reached.max(range.end);
            inserted = Some(new);
        }
        self.live.splice(indexes, [before, inserted, after].into_iter().flatten());
    }

    fn overlapping(&self, range: &Range<u64>) -> Range<usize> {
        let first = self.live.partition_point(|extent| extent.range().end <= range.start);
        let end = self.live.partition_point(|extent| extent.position < range.end);
        first..end.max(first)
    }

    /// The live extents in `range` of the log, cut to it.
    pub(super) fn within(&self, range: &Range<u64>) -> Vec<Extent> {
        self.live[self.overlapping(range)]
            .iter()
            .filter_map(|extent| extent.within(range))
            .collect()
    }
}

/// The file with the extents of `log`.
pub(super) fn path_of(log: &Path) -> PathBuf {
    let mut path = log.as_os_str().to_owned();
    path.push(NAME_END);
    path.into()
}

/// Whether writing `kept` over the bytes `own` of a log would only fill zeros.
pub(super) fn fills_only_zeros(own: &[u8], kept: &[u8]) -> bool {
    // Without an early exit the compiler compares many bytes at once.
    own.iter().zip(kept).fold(true, |fits, (own, kept)| fits & ((*own == 0) | (own == kept)))
}

fn decode_record(record: &[u8; RECORD_BYTES]) -> Option<Extent> {
    let u64_at = |at: usize| record[at..].first_chunk().copied().map(u64::from_le_bytes);
    let u32_at = |at: usize| record[at..].first_chunk().copied().map(u32::from_le_bytes);
    let extent = Extent {
        position: u64_at(0)?,
        file: u64_at(8)?,
        at: u32_at(16)?.into(),
        bytes: u32_at(20)?.into(),
    };
    let is_possible = extent.bytes > 0 && extent.position.checked_add(extent.bytes).is_some();
    let is_intact = crc32c(&record[..CHECKED_BYTES]) == u32_at(CHECKED_BYTES)?;
    (is_possible && is_intact).then_some(extent)
}

#[cfg(test)]
mod tests {
    use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

    use super::*;

    fn record(position: u64, file: KeptId, at: u32, bytes: u32) -> Vec<u8> {
        let mut record = [position.to_le_bytes(), file.to_le_bytes()].concat();
        record.extend([at, bytes, 0].map(u32::to_le_bytes).concat());
        record.extend(crc32c(&record).to_le_bytes());
        record
    }

    #[test]
    fn each_byte_is_where_the_last_record_of_its_range_has_put_it() {
        let mut random = StdRng::seed_from_u64(1);
        let mut records = Vec::new();
        let mut expected = [None; 60];
        for number in 1..300 {
            let position = random.random_range(0..50);
            let bytes = random.random_range(1..10);
            let at = random.random_range(0..99);
            let file = if random.random_ratio(2, 3) { number } else { OWN };
            records.extend(record(position, file, at, bytes));
            for step in 0..u64::from(bytes) {
                let place = (file, u64::from(at) + step);
                expected[in_memory(position + step)] = (file != OWN).then_some(place);
            }
            let extents = Extents::decode(&records);
            for (position, expected) in (0..).zip(expected) {
                let found = extents.within(&(position..position + 1)).pop();
                assert_eq!(found.map(|extent| (extent.file, extent.at)), expected);
            }
        }
    }

    #[test]
    fn a_damaged_or_impossible_record_costs_only_its_own_extent() {
        let mut flipped = record(10, 3, 0, 10);
        flipped[9] ^= 1;
        for bad in [flipped, record(u64::MAX, 3, 0, 10), record(10, 3, 0, 0)] {
            let extents =
                Extents::decode(&[record(0, 3, 0, 10), bad, record(20, 3, 0, 10)].concat());
            let ranges: Vec<_> = extents.live.iter().map(Extent::range).collect();
            assert_eq!((ranges, extents.is_damaged), (vec![0..10, 20..30], true));
        }
    }
}
