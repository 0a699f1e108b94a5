//! Deletes the directory of a disk or of a write-ahead log, and nothing that only lies inside it.
//!
//! Operators choose the paths, so such directories can be nested. If `storage.wal-dir` names an
//! additional disk, the logs of all disks are in that disk's directory.

use std::{io, path::Path};

use tracing::{info, warn};
use walrus_host::fs;
use walrus_storage::store::is_store_folder;

use super::list::MARK;

/// Deletes a directory that the list does not name any more.
pub(super) fn delete(folder: &Path) {
    if let Err(why) = delete_own_files(folder) {
        warn!(folder = %folder.display(), %why, "cannot delete a directory that is no longer used; it may hold records, so delete it by hand");
    }
}

/// Deletes what a store or a log has put into `folder`, and then `folder` if it is empty.
pub(super) fn delete_own_files(folder: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(folder) {
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    let mut is_empty = true;
    for entry in entries {
        let entry = entry?;
        let path = entry.path();
        if !fs::is_dir(&path) {
            fs::remove_file(&path)?;
        } else if entry.file_name().to_str().is_some_and(is_store_folder) && !has_mark(&path)? {
            fs::remove_dir_all(&path)?;
        } else {
            info!(folder = %path.display(), "keeping a directory that lies in a deleted one, but is not part of it");
            is_empty = false;
        }
    }
    if is_empty { fs::remove_dir_all(folder) } else { Ok(()) }
}

/// Whether `folder`, or a directory below it, belongs to a disk or a log of the list.
fn has_mark(folder: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let path = entry.path();
        if entry.file_name() == MARK || (fs::is_dir(&path) && has_mark(&path)?) {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_is_deleted_without_what_only_lies_inside_it() {
        let id = "0e4f9f5c-58f8-4a52-9d6c-3f1f0a6a7b10";
        let own = ["lock", MARK, "wal/0", "pruned/old.log", &format!("{id}/0/1.log")];
        let foreign = [
            // `storage.wal-dir` is the path of the disk, its directory, or the usual place of its log.
            "7d1c1d0e-0000-4000-8000-000000000001/disk.json",
            "node_1/7d1c1d0e-0000-4000-8000-000000000001/disk.json",
            "wal/node_1/7d1c1d0e-0000-4000-8000-000000000001/disk.json",
            // Somebody has put a bucket or a data directory there.
            "bucket/claim",
            "data/node_2/identity.json",
        ];
        for inside in foreign.map(Some).into_iter().chain([None]) {
            let temporary = tempfile::tempdir().unwrap();
            let folder = temporary.path().join("node_1");
            for path in own.into_iter().chain(inside).map(|name| folder.join(name)) {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, "").unwrap();
            }
            delete_own_files(&folder).unwrap();

            let exists = |name: &str| fs::try_exists(folder.join(name)).unwrap();
            assert!(inside.is_none_or(exists), "{inside:?}");
            assert!(![MARK, "pruned", id].into_iter().any(exists), "{inside:?}");
            assert_eq!(fs::is_dir(&folder), inside.is_some());
        }
    }
}
