//! Whole file systems, and the flushes of their directories.

use std::{io, path::Path, sync::Arc};

use walrus_disk::{Backend, Disk, OpenMode, RealDisk};

use crate::machine::{FileSystem, simulated};

/// The files of the machine, for the storage engine and the metadata log.
pub fn disk(backend: Backend) -> Arc<dyn Disk> {
    match simulated() {
        None => Arc::new(RealDisk::new(backend)),
        Some(machine) => machine.disk(),
    }
}

/// The file system that holds `path`.
pub fn file_system(path: &Path) -> io::Result<FileSystem> {
    if let Some(machine) = simulated() {
        return machine.file_system(path);
    }
    let stat = rustix::fs::statvfs(path)?;
    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
    Ok(FileSystem {
        device: rustix::fs::stat(path)?.st_dev,
        size_bytes: bytes(stat.f_blocks),
        unused_bytes: bytes(stat.f_bfree),
        free_bytes: bytes(stat.f_bavail),
    })
}

/// Makes creations, renames and removals in a directory durable.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    match simulated() {
        None => walrus_disk::sync_dir(dir),
        Some(machine) => machine.disk().sync_dir(dir),
    }
}

/// Makes everything below `dir` durable, whichever process has written it.
pub fn sync_file_system(dir: &Path) -> io::Result<()> {
    match simulated() {
        None => Ok(rustix::fs::syncfs(std::fs::File::open(dir)?)?),
        Some(machine) => sync_tree(&*machine.disk(), dir),
    }
}

fn sync_tree(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    for entry in disk.list(dir)? {
        let path = dir.join(&entry.name);
        if entry.is_dir {
            sync_tree(disk, &path)?;
        } else {
            disk.open(&path, OpenMode::ReadWrite)?.sync()?;
        }
    }
    disk.sync_dir(dir)
}
