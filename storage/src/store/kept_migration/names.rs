//! The directory `kept`, and the names of its files: an id of 20 digits, and the file's stage.

use std::{
    io,
    path::{Path, PathBuf},
};

use crate::disk::Disk;

pub(crate) const FOLDER: &str = "kept";
/// The name of an empty file begins with this, and ends with the greatest id that 0.4.0 has used.
const LAST_ID: &str = "last-id-";
/// A file that is being written, until it is flushed and renamed.
pub(super) const UNFINISHED: &str = "unfinished";

/// Identifies a kept file. Newer files have greater ids.
pub(super) type KeptId = u64;

/// What a kept file has. 0.4.0 does not know the last two names, so it leaves such files alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// `<id>.wal` is a part of the write-ahead log.
    InLog,
    /// `<id>.<bytes>.kept` has this many bytes of batches that extents have named, and no others.
    Clean { batch_bytes: u64 },
    /// `<id>.mixed.kept` may also have batches that went to their logs, or were never acknowledged.
    Mixed,
    /// `<id>.<bytes>.unclaimed` has this many bytes of batches that no log has taken.
    Unclaimed { batch_bytes: u64 },
    /// `<id>.damaged` may have batches that cannot be read, or whose segment is not known.
    Damaged,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct KeptFile {
    pub(super) id: KeptId,
    pub(super) stage: Stage,
}

impl KeptFile {
    /// Its path in the store in `dir`.
    pub(super) fn path(self, dir: &Path) -> PathBuf {
        directory(dir).join(self.name())
    }

    fn name(self) -> String {
        let id = self.id;
        match self.stage {
            Stage::InLog => format!("{id:020}.wal"),
            Stage::Clean { batch_bytes } => format!("{id:020}.{batch_bytes}.kept"),
            Stage::Mixed => format!("{id:020}.mixed.kept"),
            Stage::Unclaimed { batch_bytes } => format!("{id:020}.{batch_bytes}.unclaimed"),
            Stage::Damaged => format!("{id:020}.damaged"),
        }
    }

    /// `None` for the name of any other file.
    fn parse(name: &str) -> Option<Self> {
        let (id, rest) = name.split_once('.')?;
        let stage = match rest.split_once('.') {
            None if rest == "wal" => Stage::InLog,
            None if rest == "damaged" => Stage::Damaged,
            Some(("mixed", "kept")) => Stage::Mixed,
            Some((bytes, "kept")) => Stage::Clean { batch_bytes: bytes.parse().ok()? },
            Some((bytes, "unclaimed")) => Stage::Unclaimed { batch_bytes: bytes.parse().ok()? },
            Some(_) | None => return None,
        };
        let file = Self { id: id.parse().ok()?, stage };
        (file.id > 0 && file.name() == name).then_some(file)
    }
}

/// The directory of the kept files of the store in `dir`.
pub(super) fn directory(dir: &Path) -> PathBuf {
    dir.join(FOLDER)
}

/// The kept files of the store in `dir`, oldest first; `None` if it has no directory for them.
pub(super) fn list(disk: &dyn Disk, dir: &Path) -> io::Result<Option<Vec<KeptFile>>> {
    let Some(entries) = if_found(disk.list(&directory(dir)))? else { return Ok(None) };
    Ok(Some(entries.iter().filter_map(|entry| KeptFile::parse(&entry.name)).collect()))
}

/// Removes the directory of the kept files, unless it has a file that somebody may need.
pub(super) fn remove_directory(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let Some(entries) = if_found(disk.list(&directory(dir)))? else { return Ok(()) };
    if entries.iter().all(|entry| entry.name.starts_with(LAST_ID)) {
        disk.remove_dir_all(&directory(dir))?;
    }
    Ok(())
}

/// Turns the error for a missing file into `None`.
pub(super) fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_gives_back_its_id_and_stage() {
        let batch_bytes = 12;
        let with_bytes = [Stage::Clean { batch_bytes }, Stage::Unclaimed { batch_bytes }];
        for stage in [Stage::InLog, Stage::Mixed, Stage::Damaged].into_iter().chain(with_bytes) {
            let file = KeptFile { id: 7, stage };
            assert_eq!(KeptFile::parse(&file.name()), Some(file));
        }
    }

    #[test]
    fn a_file_with_a_similar_name_is_not_taken_for_a_kept_file() {
        for name in ["7.wal", "00000000000000000007.wal.bak", "00000000000000000007.+1.kept"] {
            assert_eq!(KeptFile::parse(name), None, "{name}");
        }
    }
}
