//! The drives of a machine, as one tree of files.
//!
//! The `SimDisk` of the storage engine decides what a power cut keeps. `drive.rs` adds time and
//! faults to it, `file.rs` applies them to open files, and `writer.rs` to the groups of a WAL.

mod drive;
mod file;
mod unreadable;
mod writer;

use std::{
    collections::BTreeMap,
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use walrus_host::machine::FileSystem;
use walrus_storage::disk::{DirEntry, Disk, DiskFile, GroupWriter, OpenMode};
use walrus_types::chance::Chance;

pub use self::drive::{Drive, DriveFaults, Snapshot};
use self::{drive::Access, file::OpenFile, writer::Writer};
use crate::timeline::Timeline;

/// Routes each path to the drive with the longest mount point.
pub(crate) struct Mounts {
    timeline: &'static Timeline,
    drives: Mutex<BTreeMap<PathBuf, Arc<Drive>>>,
}

impl Mounts {
    pub(crate) fn new(timeline: &'static Timeline) -> Self {
        Self { timeline, drives: Mutex::default() }
    }

    pub(crate) fn mount(&self, path: &Path, size_bytes: u64, random: Chance) -> Arc<Drive> {
        let mut drives = self.drives.lock();
        let device = drives.values().map(|drive| drive.device()).max().unwrap_or(0) + 1;
        let drive = Arc::new(Drive::new(self.timeline, device, size_bytes, random));
        if let Some(replaced) = drives.insert(path.to_owned(), Arc::clone(&drive)) {
            replaced.unplug();
        }
        drop(drives);
        self.create_mount_points();
        drive
    }

    /// A mount point is a directory of its own drive, and of each drive above it.
    fn create_mount_points(&self) {
        let drives = self.drives.lock();
        for point in drives.keys() {
            for drive in point.ancestors().filter_map(|above| drives.get(above)) {
                drive.disk().create_dir_all(point).expect("a simulated disk creates any directory");
            }
        }
    }

    pub(crate) fn drive(&self, path: &Path) -> Option<Arc<Drive>> {
        self.drives.lock().get(path).cloned()
    }

    pub(crate) fn cut_power(&self) {
        for drive in self.drives.lock().values() {
            drive.cut_power();
        }
    }

    pub(crate) fn file_system(&self, path: &Path) -> io::Result<FileSystem> {
        let access = self.access(path)?;
        if !access.disk.contains(path) {
            return Err(io::Error::from_raw_os_error(libc::ENOENT));
        }
        let free_bytes = access.disk.free_bytes(path)?;
        Ok(FileSystem {
            device: access.drive.device(),
            size_bytes: access.drive.size_bytes(),
            unused_bytes: free_bytes,
            free_bytes,
        })
    }

    fn access(&self, path: &Path) -> io::Result<Access> {
        let drives = self.drives.lock();
        // Of the mount points above a path, the longest one sorts last.
        let found = drives.iter().rev().find(|(point, _)| path.starts_with(point));
        let (_, drive) = found.ok_or_else(|| io::Error::from_raw_os_error(libc::ENOENT))?;
        drive.access()
    }

    fn open_file(&self, path: &Path, mode: OpenMode) -> io::Result<OpenFile> {
        OpenFile::open(self.access(path)?, path, mode)
    }
}

impl Disk for Mounts {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.access(dir)?.disk.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.access(dir)?.disk.list(dir)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(self.open_file(path, mode)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let access = self.access(from)?;
        if !Arc::ptr_eq(&access.drive, &self.access(to)?.drive) {
            return Err(io::Error::from_raw_os_error(libc::EXDEV));
        }
        if !to.parent().is_some_and(|dir| access.disk.contains(dir)) {
            return Err(io::Error::from_raw_os_error(libc::ENOENT));
        }
        if access.disk.list(from).is_err() {
            return rename_file(&access, from, to);
        }
        rename_directory(&access, from, to)?;
        // Directories are durable at once, so their files have to follow them.
        access.disk.sync_names_below(from);
        access.disk.sync_names_below(to);
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let access = self.access(path)?;
        access.disk.remove_file(path)?;
        access.drive.unreadable(|sectors| sectors.removed(path));
        Ok(())
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        let Access { drive, disk, .. } = self.access(dir)?;
        disk.remove_dir_all(dir)?;
        drive.unreadable(|sectors| sectors.removed(dir));
        // The removal of the directory is durable at once. A power cut must not bring back files
        // without it, because nobody could sync their removal.
        disk.sync_names_below(dir);
        let is_busy = self.drives.lock().keys().any(|point| point.starts_with(dir));
        if is_busy {
            self.create_mount_points();
            return Err(io::Error::from_raw_os_error(libc::EBUSY));
        }
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let access = self.access(dir)?;
        access.disk.sync_dir_after(dir, || access.wait_for_flush())
    }

    fn sync_dirs(&self, dirs: &[PathBuf]) -> io::Result<()> {
        drive::flush_together(self.timeline.now(), || {
            for dir in dirs {
                match self.sync_dir(dir) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    synced => synced?,
                }
            }
            Ok(())
        })
    }

    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        drive::flush_together(self.timeline.now(), || files.iter().try_for_each(|file| file.sync()))
    }

    fn sync_side_by_side(&self, files: &[Arc<dyn DiskFile>]) -> Vec<io::Result<()>> {
        drive::flush_together(self.timeline.now(), || {
            files.iter().map(|file| file.sync()).collect()
        })
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        Ok(self.file_system(dir)?.free_bytes)
    }

    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64> {
        self.open_file(path, OpenMode::Create)?.fill(bytes, zeroed)
    }

    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        self.open_file(path, OpenMode::ReadWrite)?.zero(from, to)
    }

    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        let first = files.first().ok_or(io::ErrorKind::InvalidInput)?;
        let mut writer = Writer::new(self.access(first)?, depth);
        for path in files {
            writer.add_file(path)?;
        }
        Ok(Box::new(writer))
    }
}

fn rename_file(access: &Access, from: &Path, to: &Path) -> io::Result<()> {
    access.disk.rename(from, to)?;
    access.drive.unreadable(|sectors| sectors.renamed(from, to));
    Ok(())
}

fn rename_directory(access: &Access, from: &Path, to: &Path) -> io::Result<()> {
    access.disk.create_dir_all(to)?;
    for DirEntry { name, is_dir } in access.disk.list(from)? {
        if is_dir {
            rename_directory(access, &from.join(&name), &to.join(&name))?;
        } else {
            rename_file(access, &from.join(&name), &to.join(&name))?;
        }
    }
    access.disk.remove_dir_all(from)
}

impl fmt::Debug for Mounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.drives.lock().keys()).finish()
    }
}
