//! Finds where a byte of a segment's log lies, if that is a kept file of the write-ahead log.

use std::{
    collections::BTreeMap,
    ops::Range,
    path::{Path, PathBuf},
};

use walrus_types::batch::crc32c;

use super::redundancy::File;

/// A record as `storage/src/store/kept/records.rs` writes it. It ends with its checksum.
pub(super) const RECORD_BYTES: u64 = 32;
const CHECKED_BYTES: usize = 28;

/// A position in a file of a drive.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) path: PathBuf,
    pub(super) at: u64,
}

/// A byte of a log that lies in a kept file.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct KeptByte {
    pub(super) byte: Place,
    /// The start of the record that leads there.
    pub(super) record: Place,
}

/// The list of a file's extents. It is empty for any file but a log that has used kept files.
#[derive(Default)]
pub(super) struct Extents {
    path: PathBuf,
    records: Vec<Record>,
}

struct Record {
    /// Its own position in the list.
    at: u64,
    in_log: Range<u64>,
    /// `None` means that the log's own file has these bytes.
    kept: Option<Place>,
}

impl Extents {
    pub(super) fn of(file: &File) -> Self {
        let path = file.path.with_added_extension("extents");
        let Ok(content) = file.drive.content(&path) else { return Self::default() };
        let mut kept_files = BTreeMap::new();
        for (other, _bytes) in file.drive.files() {
            if let Some(id) = kept_id(&other) {
                kept_files.insert(id, other);
            }
        }
        Self::decode(path, &content, &kept_files)
    }

    fn decode(path: PathBuf, content: &[u8], kept_files: &BTreeMap<u64, PathBuf>) -> Self {
        let mut records = Vec::new();
        for (index, record) in (0..).zip(content.chunks_exact(CHECKED_BYTES + 4)) {
            let (fields, checksum) = record.split_at(CHECKED_BYTES);
            if little_endian(checksum) != u64::from(crc32c(fields)) {
                continue;
            }
            let start = little_endian(&fields[0..8]);
            let file = kept_files.get(&little_endian(&fields[8..16]));
            let at = little_endian(&fields[16..20]);
            let bytes = little_endian(&fields[20..24]);
            records.push(Record {
                at: index * RECORD_BYTES,
                in_log: start..start + bytes,
                kept: file.map(|path| Place { path: path.clone(), at }),
            });
        }
        Self { path, records }
    }

    /// Whether a record names a kept file that still belongs to the write-ahead log.
    pub(super) fn has_some_in_wal(&self) -> bool {
        let mut places = self.records.iter().filter_map(|record| record.kept.as_ref());
        places.any(|place| is_wal(&place.path))
    }

    /// `None` means that the log's own file has the byte at this position.
    pub(super) fn find(&self, position: u64) -> Option<KeptByte> {
        let record = self.records.iter().rfind(|record| record.in_log.contains(&position))?;
        let kept = record.kept.as_ref()?;
        let at = kept.at + (position - record.in_log.start);
        Some(KeptByte {
            byte: Place { path: kept.path.clone(), at },
            record: Place { path: self.path.clone(), at: record.at },
        })
    }
}

/// Whether this is a file of a ring, or a kept file that stands in for one.
pub(super) fn is_wal(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "wal")
}

pub(super) fn little_endian(field: &[u8]) -> u64 {
    field.iter().rev().fold(0, |sum, byte| (sum << 8) | u64::from(*byte))
}

/// The names are those of `storage/src/wal/kept/name.rs`.
fn kept_id(path: &Path) -> Option<u64> {
    if !path.parent()?.ends_with("kept") {
        return None;
    }
    let (id, _stage) = path.file_name()?.to_str()?.split_once('.')?;
    id.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIST: &str = "a.log.extents";
    const CLOSED: &str = "kept/1.500.kept";

    fn record(position: u64, file: u64, at: u32, bytes: u32) -> Vec<u8> {
        let mut record = [position.to_le_bytes(), file.to_le_bytes()].concat();
        record.extend([at, bytes, 0].map(u32::to_le_bytes).concat());
        let checksum = crc32c(&record);
        record.extend(checksum.to_le_bytes());
        record
    }

    fn extents(records: &[Vec<u8>]) -> Extents {
        let paths = [CLOSED, "kept/2.wal"].map(PathBuf::from);
        let kept_files = paths.into_iter().map(|path| (kept_id(&path).unwrap(), path)).collect();
        Extents::decode(LIST.into(), &records.concat(), &kept_files)
    }

    #[test]
    fn the_last_intact_record_says_where_a_byte_lies() {
        let mut damaged = record(100, 0, 0, 100);
        damaged[24] ^= 1;
        let own = record(150, 0, 0, 10);
        let in_deleted_file = record(0, 9, 4096, 100);
        let extents = extents(&[in_deleted_file, record(100, 1, 5000, 100), own, damaged]);
        let expected = KeptByte {
            byte: Place { path: CLOSED.into(), at: 5020 },
            record: Place { path: LIST.into(), at: RECORD_BYTES },
        };
        assert_eq!(extents.find(120), Some(expected));
        for position in [99, 150, 200] {
            assert_eq!(extents.find(position), None, "{position}");
        }
    }

    #[test]
    fn a_closed_kept_file_does_not_belong_to_the_write_ahead_log() {
        assert!(!extents(&[record(0, 1, 5000, 100)]).has_some_in_wal());
        assert!(extents(&[record(0, 2, 5000, 100)]).has_some_in_wal());
    }
}
