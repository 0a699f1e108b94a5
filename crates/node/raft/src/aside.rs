//! Directories of damaged metadata. They are kept beside the log as `<its name>.damaged-<number>`,
//! because they may still have entries that no other node has. All functions block on the disk.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_storage::disk::Disk;

use crate::file;

/// Renames the directory of a log, and creates an empty one in its place. Returns the new name, or
/// `None` if the directory had no files.
///
/// # Errors
/// The directory cannot be renamed or created.
pub fn set_aside(disk: &Arc<dyn Disk>, dir: &Path) -> io::Result<Option<PathBuf>> {
    if disk.list(dir)?.is_empty() {
        return Ok(None);
    }
    let last = all(disk, dir)?.into_keys().next_back().unwrap_or(0);
    let aside = parent(dir).join(format!("{}{}", prefix(dir), last.saturating_add(1)));
    disk.rename(dir, &aside)?;
    disk.create_dir_all(dir)?;
    disk.sync_dir(parent(dir))?;
    Ok(Some(aside))
}

/// The directories that were set aside, the newest first.
///
/// # Errors
/// The parent directory cannot be listed.
pub fn kept_aside(disk: &Arc<dyn Disk>, dir: &Path) -> io::Result<Vec<PathBuf>> {
    Ok(all(disk, dir)?.into_values().rev().collect())
}

fn all(disk: &Arc<dyn Disk>, dir: &Path) -> io::Result<BTreeMap<u64, PathBuf>> {
    file::series(disk, parent(dir), &prefix(dir))
}

fn parent(dir: &Path) -> &Path {
    dir.parent().unwrap_or(dir)
}

fn prefix(dir: &Path) -> String {
    format!("{}.damaged-", dir.file_name().unwrap_or_default().to_string_lossy())
}
