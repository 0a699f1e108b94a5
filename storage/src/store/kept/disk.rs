//! [`Logs`] as a [`Disk`], so that all code of the store reads and writes logs in one way.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use super::{files::if_found, log_file::Reads, logs::Logs};
use crate::disk::{DirEntry, Disk, DiskFile, GroupWriter, OpenMode};

/// Whether this is the log of a segment, or of a pruned one.
fn is_log(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "log" || extension == "pruned")
}

impl Disk for Logs {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.files.disk.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.files.disk.list(dir)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        if is_log(path) {
            self.open_log(path, Reads::ThroughCache, |disk| disk.open(path, mode))
        } else {
            self.files.disk.open(path, mode)
        }
    }

    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        if is_log(path) { self.open_for_check(path) } else { self.files.disk.open_direct(path) }
    }

    fn open_past_cache(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        if is_log(path) {
            self.open_log(path, Reads::PastCache, |disk| disk.open_past_cache(path))
        } else {
            self.files.disk.open_past_cache(path)
        }
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        if is_log(from) && self.files.has_dir() {
            self.rename_log(from, to)
        } else {
            self.files.disk.rename(from, to)
        }
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        if is_log(path) {
            self.remove_log(path, Duration::ZERO)
        } else {
            self.files.disk.remove_file(path)
        }
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        if self.files.has_dir() {
            for log in self.logs_with_records(dir)? {
                if_found(self.remove_log(&log, Duration::ZERO))?;
            }
        }
        self.files.disk.remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.files.disk.sync_dir(dir)
    }

    fn sync_dirs(&self, dirs: &[PathBuf]) -> io::Result<()> {
        self.files.disk.sync_dirs(dirs)
    }

    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        self.files.disk.sync_files(files)
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        self.files.disk.free_bytes(dir)
    }

    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64> {
        self.files.disk.fill(path, bytes, zeroed)
    }

    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        self.files.disk.zero(path, from, to)
    }

    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        self.files.disk.group_writer(files, depth)
    }
}
