//! The format of the file that lists the extents of a log: `<name of the log>.extents`.
//!
//! ```text
//!  0 u64 position in the log · 8 u64 kept file, or 0 for the log's own · 16 u32 position in that file
//! 20 u32 length · 24 zeros · 28 u32 CRC-32C of the bytes before
//! ```
//!
//! All numbers are little-endian. Records are only appended, and each replaces what earlier ones say
//! about its range. Each has a checksum of its own, so damage to one costs only its batches.

use std::{
    ops::Range,
    path::{Path, PathBuf},
};

use walrus_types::batch::crc32c;

use super::extents::{Extent, Extents};
use crate::wal::{KeptId, Place};

pub(super) const RECORD_BYTES: usize = 32;
const CHECKED_BYTES: usize = RECORD_BYTES - 4;
const NAME_END: &str = ".extents";
/// Stands for the log's own file.
const OWN: KeptId = KeptId(0);

/// The file with the extents of `log`.
pub(super) fn path_of(log: &Path) -> PathBuf {
    let mut path = log.as_os_str().to_owned();
    path.push(NAME_END);
    path.into()
}

/// The name of the log, if `name` is that of a file with extents.
pub(super) fn log_name(name: &str) -> Option<&str> {
    name.strip_suffix(NAME_END)
}

pub(super) fn encode(extents: &[Extent]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(extents.len() * RECORD_BYTES);
    for Extent { position, place } in extents {
        let start = bytes.len();
        bytes.extend(position.to_le_bytes());
        bytes.extend(place.file.0.to_le_bytes());
        bytes.extend(place.at.to_le_bytes());
        bytes.extend(place.bytes.to_le_bytes());
        bytes.extend([0; 4]);
        let crc = crc32c(&bytes[start..]);
        bytes.extend(crc.to_le_bytes());
    }
    bytes
}

/// The record which says that `range` is in the log's own file. Its length is limited to 4 GiB, which
/// is more than a segment has.
pub(super) fn encode_own(range: &Range<u64>) -> Vec<u8> {
    let bytes = u32::try_from(range.end - range.start).unwrap_or(u32::MAX);
    encode(&[Extent { position: range.start, place: Place { file: OWN, at: 0, bytes } }])
}

/// Applies all intact records. Also returns the greatest position that any has given a kept file.
pub(super) fn decode(bytes: &[u8]) -> (Extents, u64) {
    let mut extents = Extents::default();
    let mut reached = 0;
    let (records, _torn) = bytes.as_chunks::<RECORD_BYTES>();
    for extent in records.iter().filter_map(decode_record) {
        if extent.place.file == OWN {
            extents.remove(&extent.range());
        } else {
            reached = reached.max(extent.range().end);
            extents.insert(extent);
        }
    }
    (extents, reached)
}

fn decode_record(record: &[u8; RECORD_BYTES]) -> Option<Extent> {
    let u64_at = |at: usize| record[at..].first_chunk().copied().map(u64::from_le_bytes);
    let u32_at = |at: usize| record[at..].first_chunk().copied().map(u32::from_le_bytes);
    let position = u64_at(0)?;
    let place = Place { file: KeptId(u64_at(8)?), at: u32_at(16)?, bytes: u32_at(20)? };
    let is_possible = place.bytes > 0
        && place.at.checked_add(place.bytes).is_some()
        && position.checked_add(place.bytes.into()).is_some();
    let is_intact = crc32c(&record[..CHECKED_BYTES]) == u32_at(CHECKED_BYTES)?;
    (is_possible && is_intact).then_some(Extent { position, place })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn extent(position: u64, bytes: u32) -> Extent {
        Extent { position, place: Place { file: KeptId(3), at: 4096, bytes } }
    }

    #[test]
    fn a_damaged_or_torn_record_costs_only_its_own_extent() {
        let all = [extent(0, 10), extent(10, 10), extent(20, 10)];
        for at in RECORD_BYTES..2 * RECORD_BYTES {
            let mut bytes = encode(&all);
            bytes[at] ^= 1;
            bytes.extend([0; RECORD_BYTES + 5]);
            assert_eq!(decode(&bytes).0.all(), [all[0], all[2]], "byte {at}");
        }
    }

    #[test]
    fn a_later_record_gives_a_range_back_to_the_own_file() {
        let bytes = [encode(&[extent(0, 30)]), encode_own(&(10..40))].concat();
        let (extents, reached) = decode(&bytes);
        assert_eq!((extents.all(), reached), (&[extent(0, 10)][..], 30));
    }

    #[test]
    fn an_intact_record_with_impossible_numbers_is_left_out() {
        let bytes = encode(&[extent(u64::MAX, 10), extent(0, u32::MAX), extent(0, 0)]);
        assert!(decode(&bytes).0.all().is_empty());
    }
}
