//! Remembers that the WAL has lost entries without a trace of their segments.
//!
//! Any segment may then end earlier than it did. The next checkpoint releases the damaged groups,
//! so an empty file keeps the fact until the owner of the store has dealt with it.

use std::{io, path::Path};

use super::Store;
use crate::{
    disk::{Disk, OpenMode},
    wal::{self, Lsn, WalOpened},
};

const NAME: &str = "entries-lost";

/// Creates the file if entries may be lost, and returns whether they may. A checkpoint has seen that
/// the WAL was durable `below` a group, so a WAL that ends earlier has gone back in time.
///
/// This must come before the first checkpoint.
pub(super) fn note(disk: &dyn Disk, dir: &Path, wal: &WalOpened, below: Lsn) -> io::Result<bool> {
    let is_older = wal.next < below;
    if is_older {
        tracing::error!(
            dir = %dir.display(), ends_at = wal.next.0, had_reached = below.0,
            "the write-ahead log is older than the segment files beside it"
        );
    }
    let has_lost = is_older || wal.damage.iter().any(|damage| damage.entries_lost != Some(0));
    if has_lost {
        create(disk, dir)?;
    }
    Ok(has_lost)
}

pub(super) fn create(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    disk.open(&dir.join(NAME), OpenMode::Create)?.sync()?;
    disk.sync_dir(dir)
}

/// Whether the store in `dir` has the file.
pub(super) fn exists(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    match disk.open(&dir.join(NAME), OpenMode::Read) {
        Ok(_file) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

impl Store {
    /// For an owner that has opened the store in `dir` before: notes lost entries if all files of
    /// its WAL are gone, and returns whether they are. Opening would take this for a WAL that was
    /// removed on purpose after a close. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn note_missing_wal(disk: &dyn Disk, dir: &Path, wal: &Path) -> io::Result<bool> {
        if wal::exists(disk, wal)? {
            return Ok(false);
        }
        disk.create_dir_all(dir)?;
        create(disk, dir)?;
        Ok(true)
    }

    /// Whether this start or an earlier one has found that any segment may have lost its last
    /// batches. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn has_lost_entries(&self) -> io::Result<bool> {
        let shared = self.shared();
        exists(&*shared.disk, &shared.dir)
    }

    /// Resets [`Store::has_lost_entries`], which must be true. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn forget_lost_entries(&self) -> io::Result<()> {
        let shared = self.shared();
        shared.disk.remove_file(&shared.dir.join(NAME))?;
        shared.disk.sync_dir(&shared.dir)
    }
}
