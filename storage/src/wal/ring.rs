//! The files of a WAL: their names, their header, and how they are created.
//!
//! The first page of a file has the ring's id and the sizes of the ring. Groups begin on the second
//! page.

use std::{
    io,
    path::{Path, PathBuf},
};

use walrus_types::batch::crc32c;

use super::{
    WalOpenError,
    format::{u32_at, u64_at},
};
use crate::disk::{ALIGN_BYTES, Disk, OpenMode};

/// The position of a file's first group.
pub(crate) const GROUPS_START: u64 = ALIGN_BYTES as u64;

/// The version of the format.
pub(crate) const VERSION: u16 = 1;

const MAGIC: [u8; 8] = *b"WALRUSwl";
const NAME_END: &str = ".wal";
const MAKING_END: &str = ".wal.new";

/// The values that all files of a ring share.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shape {
    /// A random id, chosen when the ring is created.
    pub(crate) ring_id: u64,
    /// The length of each file in bytes.
    pub(crate) file_bytes: u64,
    /// The number of files.
    pub(crate) files: u32,
}

impl Shape {
    /// The file of a turn.
    pub(crate) fn file_of(&self, turn: u64) -> u32 {
        u32::try_from(turn % u64::from(self.files)).expect("a remainder is below its divisor")
    }

    /// The position at which groups with entries must end: the last page is reserved for a mark.
    pub(crate) const fn groups_end(&self) -> u64 {
        self.file_bytes - ALIGN_BYTES as u64
    }

    /// The greatest length of a group.
    pub(crate) const fn group_bytes_max(&self) -> u64 {
        self.groups_end() - GROUPS_START
    }

    fn header(&self, index: u32) -> Vec<u8> {
        let mut page = vec![0; ALIGN_BYTES];
        page[0..8].copy_from_slice(&MAGIC);
        page[12..14].copy_from_slice(&VERSION.to_le_bytes());
        page[16..24].copy_from_slice(&self.ring_id.to_le_bytes());
        page[24..28].copy_from_slice(&index.to_le_bytes());
        page[28..32].copy_from_slice(&self.files.to_le_bytes());
        page[32..40].copy_from_slice(&self.file_bytes.to_le_bytes());
        let crc = crc32c(&page[12..]);
        page[8..12].copy_from_slice(&crc.to_le_bytes());
        page
    }
}

/// The result of parsing a file's first page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileHeader {
    /// An intact header of this version.
    Ours { shape: Shape, index: u32 },
    /// An intact header of a later version.
    Newer(u16),
    /// The first bytes are right, the rest is damaged.
    Damaged,
    /// Not a file of a WAL.
    Foreign,
}

impl FileHeader {
    pub(crate) fn parse(page: &[u8]) -> Self {
        if page.len() < ALIGN_BYTES {
            return Self::Damaged;
        }
        if page[0..8] != MAGIC {
            return Self::Foreign;
        }
        if crc32c(&page[12..ALIGN_BYTES]) != u32_at(page, 8) {
            return Self::Damaged;
        }
        let version = u16::from_le_bytes([page[12], page[13]]);
        if version != VERSION {
            return Self::Newer(version);
        }
        let shape = Shape {
            ring_id: u64_at(page, 16),
            files: u32_at(page, 28),
            file_bytes: u64_at(page, 32),
        };
        Self::Ours { shape, index: u32_at(page, 24) }
    }
}

/// The path of file number `index`.
pub(crate) fn path_of(dir: &Path, index: u32) -> PathBuf {
    dir.join(format!("{index:04}{NAME_END}"))
}

/// A file name in the WAL's directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Name {
    /// A file of the ring, by its number.
    File(u32),
    /// An unfinished file.
    Making,
    /// Another file.
    Other,
}

impl Name {
    pub(crate) fn parse(name: &str) -> Self {
        if name.ends_with(MAKING_END) {
            return Self::Making;
        }
        let digits = name
            .strip_suffix(NAME_END)
            .filter(|digits| digits.len() == 4 && digits.bytes().all(|byte| byte.is_ascii_digit()));
        digits.and_then(|digits| digits.parse().ok()).map_or(Self::Other, Self::File)
    }
}

/// Creates file number `index` atomically.
pub(crate) fn make_file(disk: &dyn Disk, dir: &Path, shape: &Shape, index: u32) -> io::Result<()> {
    begin_file(disk, dir, shape, index, shape.file_bytes)?;
    finish_file(disk, dir, shape, index)
}

/// The first half of [`make_file`]: creates the file under another name, with zeros in at least its
/// first `bytes` bytes. Returns that name and the length of the zeros.
pub(crate) fn begin_file(
    disk: &dyn Disk,
    dir: &Path,
    shape: &Shape,
    index: u32,
    bytes: u64,
) -> io::Result<(PathBuf, u64)> {
    let making = dir.join(format!("{index:04}{MAKING_END}"));
    let written = disk.fill(&making, shape.file_bytes, bytes.min(shape.file_bytes))?;
    Ok((making, written))
}

/// The second half of [`make_file`]: writes the header and renames the file.
pub(crate) fn finish_file(
    disk: &dyn Disk,
    dir: &Path,
    shape: &Shape,
    index: u32,
) -> io::Result<()> {
    let making = dir.join(format!("{index:04}{MAKING_END}"));
    write_header(disk, &making, shape, index)?;
    disk.rename(&making, &path_of(dir, index))?;
    disk.sync_dir(dir)
}

/// Writes the first page of a file.
pub(crate) fn write_header(
    disk: &dyn Disk,
    path: &Path,
    shape: &Shape,
    index: u32,
) -> io::Result<()> {
    let file = disk.open(path, OpenMode::ReadWrite)?;
    file.write_at(&shape.header(index), 0)?;
    file.sync()
}

/// Checks that the sizes are possible.
pub(crate) fn check_shape(path: &Path, shape: &Shape, index: u32) -> Result<(), WalOpenError> {
    let whole_pages = shape.file_bytes.is_multiple_of(ALIGN_BYTES as u64);
    let sane = whole_pages && ((32 << 10)..=(1 << 30)).contains(&shape.file_bytes);
    if sane && (2..=1000).contains(&shape.files) && index < shape.files {
        return Ok(());
    }
    let why = format!(
        "its header has impossible sizes: file {index} of {} with {} bytes each",
        shape.files, shape.file_bytes
    );
    Err(WalOpenError::NotOurs { path: path.to_path_buf(), why })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHAPE: Shape = Shape { ring_id: 9, file_bytes: 65_536, files: 4 };

    #[test]
    fn a_file_header_says_which_file_of_which_ring_it_is() {
        let page = SHAPE.header(3);
        assert_eq!(FileHeader::parse(&page), FileHeader::Ours { shape: SHAPE, index: 3 });
    }

    #[test]
    fn a_file_header_that_is_not_ours_is_told_from_one_that_is_damaged_or_newer() {
        let page = SHAPE.header(0);
        assert_eq!(FileHeader::parse(&[0; ALIGN_BYTES]), FileHeader::Foreign);
        assert_eq!(FileHeader::parse(&page[..100]), FileHeader::Damaged);
        let mut damaged = page.clone();
        damaged[33] ^= 1;
        assert_eq!(FileHeader::parse(&damaged), FileHeader::Damaged);
        let mut newer = page;
        newer[12] = 2;
        let crc = crc32c(&newer[12..]);
        newer[8..12].copy_from_slice(&crc.to_le_bytes());
        assert_eq!(FileHeader::parse(&newer), FileHeader::Newer(2));
    }

    #[test]
    fn only_ring_files_have_a_number() {
        for (name, expected) in [
            ("0000.wal", Name::File(0)),
            ("0123.wal", Name::File(123)),
            ("0123.wal.new", Name::Making),
            ("123.wal", Name::Other),
            ("+123.wal", Name::Other),
            ("lock", Name::Other),
        ] {
            assert_eq!(Name::parse(name), expected, "{name}");
        }
    }
}
