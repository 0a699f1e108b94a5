//! Opens, extends, renames and deletes logs together with their extents.

use std::{
    collections::HashMap,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;

use super::{
    extents::Extent,
    files::{ERASURE_PATIENCE, KeptFiles, if_found},
    ledger::KeptStats,
    log_file::{LogFile, Reads, begin_reads},
    map::{Changing, Map, Recorded},
    records,
};
use crate::{
    disk::{Aligned, Disk, DiskFile, OpenMode},
    planted,
    store::segment::path::{PRUNED, parse_partition, parse_topic},
    wal::{KeptDir, KeptId, Stage},
};

/// The number of new maps after which the unused ones are removed from the registry.
const UNUSED_MAPS_MAX: usize = 1024;
/// The greatest number of directories between a store's directory and a log.
const DEPTH_MAX: usize = 2;

/// The disk of a store. It shows each log as one file, although parts of it may lie in kept files.
#[derive(Debug)]
pub(crate) struct Logs {
    pub(super) files: Arc<KeptFiles>,
    maps: Mutex<Maps>,
    is_closed: AtomicBool,
}

/// The maps in use, by the path of their log.
#[derive(Debug, Default)]
struct Maps {
    by_log: HashMap<PathBuf, Weak<Map>>,
    /// The number of maps that were left when the unused ones were last removed.
    in_use: usize,
}

impl Logs {
    /// The logs of the store in `dir`. This changes nothing on the disk.
    pub(crate) fn find(disk: Arc<dyn Disk>, dir: &Path) -> io::Result<Self> {
        let files = Arc::new(KeptFiles::find(disk, dir)?);
        Ok(Self { files, maps: Mutex::default(), is_closed: AtomicBool::new(false) })
    }

    /// Returns what the write-ahead log needs for its recovery. The names that the last process has
    /// left may not be durable, and this one will rely on them.
    pub(crate) fn before_recovery(&self) -> io::Result<KeptDir> {
        if self.files.has_dir() {
            let dirs = self.files.dir.ancestors().take(2).map(PathBuf::from);
            self.files.disk.sync_dirs(&dirs.collect::<Vec<_>>())?;
        }
        Ok(self.files.for_wal())
    }

    /// Recovery has left only `in_log` in the log, and has renamed the others.
    pub(crate) fn after_recovery(&self, in_log: &[KeptId]) {
        for id in self.files.for_wal().in_log {
            if !in_log.contains(&id) {
                self.files.ledger.lock().left_log(id, Stage::Mixed, self.files.now());
            }
        }
    }

    pub(crate) fn stats(&self) -> KeptStats {
        self.files.ledger.lock().stats()
    }

    /// The size of the kept files that are about to be given up because they have deleted batches.
    pub(crate) fn unerased_bytes(&self, file_bytes: u64) -> u64 {
        self.files.ledger.lock().unerased_bytes(self.files.now() + ERASURE_PATIENCE, file_bytes)
    }

    /// Runs on the thread that reads ahead, until [`Logs::close`].
    pub(crate) fn read_ahead(&self) {
        while let Some(window) = self.files.read_ahead.next() {
            begin_reads(&self.files, &window);
        }
    }

    /// Ends the reading ahead, and refuses to delete or rename logs from now on. The process may open
    /// the store again, and its new ledger would not learn of that.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        self.files.read_ahead.stop();
    }

    fn check_open(&self) -> io::Result<()> {
        if self.is_closed.load(Ordering::Acquire) {
            return Err(io::Error::other("its store is closed"));
        }
        Ok(())
    }

    fn map(&self, log: &Path) -> Arc<Map> {
        let mut maps = self.maps.lock();
        if let Some(map) = maps.by_log.get(log).and_then(Weak::upgrade) {
            return map;
        }
        if maps.by_log.len() >= maps.in_use + UNUSED_MAPS_MAX {
            maps.by_log.retain(|_, map| map.strong_count() > 0);
            maps.in_use = maps.by_log.len();
        }
        let map = Arc::new(Map::new(log.to_path_buf(), Arc::clone(&self.files)));
        maps.by_log.insert(log.to_path_buf(), Arc::downgrade(&map));
        map
    }

    /// Calls `act` while nothing else changes the log or its name.
    pub(super) fn with_map<T>(
        &self,
        log: &Path,
        act: impl FnOnce(&Arc<Map>, &mut Changing<'_>) -> io::Result<T>,
    ) -> io::Result<T> {
        loop {
            let map = self.map(log);
            let mut changing = map.lock();
            // A map that is gone has left the registry, so the next attempt gets a new one.
            if changing.is_gone() {
                continue;
            }
            let done = act(&map, &mut changing);
            if changing.is_gone() {
                self.maps.lock().by_log.remove(log);
            }
            return done;
        }
    }

    /// Whether an open handle of the log holds extents in memory.
    pub(crate) fn holds_extents(&self, log: impl FnOnce() -> PathBuf) -> bool {
        if !self.files.has_dir() {
            return false;
        }
        let map = self.maps.lock().by_log.get(&log()).and_then(Weak::upgrade);
        map.is_some_and(|map| map.has_extents())
    }

    /// Opens a log whose own file `open` opens.
    pub(super) fn open_log(
        &self,
        log: &Path,
        reads: Reads,
        open: impl FnOnce(&dyn Disk) -> io::Result<Arc<dyn DiskFile>>,
    ) -> io::Result<Arc<dyn DiskFile>> {
        self.with_map(log, |map, _| {
            let own = open(&*self.files.disk)?;
            let file: Arc<dyn DiskFile> = Arc::new(LogFile { own, map: Arc::clone(map), reads });
            Ok(file)
        })
    }

    /// Opens a log for reads of any range that bypass the page cache where the file system can.
    pub(crate) fn open_for_check(&self, log: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open_log(log, Reads::PastCache, |disk| Ok(Arc::new(Aligned(disk.open_direct(log)?))))
    }

    pub(super) fn is_user(&self, log: &Path, id: KeptId) -> bool {
        self.files.ledger.lock().is_user(log, id)
    }

    /// Appends bytes that lie in kept files to a log, which is open as `file`. They are durable after
    /// a flush of that file and of the result. Returns `None` if the log takes no more extents.
    pub(super) fn extend(
        &self,
        log: &Path,
        file: &dyn DiskFile,
        extents: &[Extent],
    ) -> io::Result<Option<Recorded>> {
        let Some(last) = extents.last() else { return Ok(None) };
        let map = self.map(log);
        if !map.change()?.takes_extents() {
            return Ok(None);
        }
        file.set_len_bytes(last.range().end)?;
        map.change()?.add(extents).map(Some)
    }

    /// Overwrites a part of a log durably. A crash leaves each of its sectors as it was or as it
    /// should be, so its extents are given up only when its own file has the bytes.
    pub(crate) fn heal(&self, log: &Path, bytes: &[u8], at: u64) -> io::Result<()> {
        let disk = &self.files.disk;
        self.with_map(log, |_, changing| {
            let own = disk.open(log, OpenMode::ReadWrite)?;
            if changing.load().is_err_and(|error| is_unreadable(&error)) {
                // Without its records no byte of the log can be read, and all are being healed.
                disk.remove_file(&records::path_of(log))?;
                disk.sync_dir(&parent(log))?;
                changing.load_and_report()?;
            }
            changing.load()?;
            let range = at..at + bytes.len() as u64;
            if planted::is("kept-healed-unflushed") {
                changing.overwritten(&range)?;
            }
            own.write_at(bytes, at)?;
            own.sync()?;
            changing.overwritten(&range)
        })
    }

    /// Deletes a log. Its batches leave the kept files within `patience`, or as soon as possible.
    pub(crate) fn remove_log(&self, log: &Path, patience: Duration) -> io::Result<()> {
        let disk = &self.files.disk;
        if !self.files.has_dir() {
            return disk.remove_file(log);
        }
        self.check_open()?;
        self.with_map(log, |_, changing| {
            // Readers that have the log open finish with the extents that they have.
            let removed = disk.remove_file(log);
            if removed.as_ref().is_err_and(|error| error.kind() != io::ErrorKind::NotFound) {
                return removed;
            }
            // The next start removes records that are left.
            let has_no_records = self.remove_records(log);
            changing.deleted(patience.max(ERASURE_PATIENCE));
            has_no_records.and(removed)
        })
    }

    /// Deletes the records of a log that does not exist. It must not come back without them.
    pub(super) fn remove_records(&self, log: &Path) -> io::Result<()> {
        let disk = &self.files.disk;
        let records = records::path_of(log);
        if if_found(disk.open(&records, OpenMode::Read))?.is_some() {
            disk.sync_dirs(&[parent(log)])?;
            if_found(disk.remove_file(&records))?;
        }
        Ok(())
    }

    /// Renames a log. Whichever name a crash leaves, it has its records there.
    pub(super) fn rename_log(&self, from: &Path, to: &Path) -> io::Result<()> {
        let disk = &self.files.disk;
        self.check_open()?;
        self.with_map(from, |map, changing| {
            changing.load()?;
            if !map.has_extents() {
                disk.rename(from, to)?;
            } else {
                // No scan takes the new records for those of a deleted log meanwhile.
                self.with_map(to, |_, target| {
                    let copy = disk.open(&records::path_of(to), OpenMode::Create)?;
                    copy.write_at(&records::encode(map.extents.read().all()), 0)?;
                    copy.sync()?;
                    let dirs = to.ancestors().skip(1).take(2).map(PathBuf::from);
                    disk.sync_dirs(&dirs.collect::<Vec<_>>())?;
                    disk.rename(from, to)?;
                    target.deleted(ERASURE_PATIENCE);
                    self.files.ledger.lock().rename_user(from, to);
                    Ok(())
                })?;
            }
            changing.renamed();
            self.remove_records(from)
        })
    }

    /// The logs below `dir` that have a file of records. Some of them may not exist.
    pub(super) fn logs_with_records(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let mut logs = Vec::new();
        self.add_logs_with_records(dir, 0, &mut logs)?;
        Ok(logs)
    }

    /// Returns whether `dir` exists.
    fn add_logs_with_records(
        &self,
        dir: &Path,
        depth: usize,
        logs: &mut Vec<PathBuf>,
    ) -> io::Result<bool> {
        let entries = match self.files.disk.list(dir) {
            Err(error) if error.kind() == io::ErrorKind::NotADirectory => return Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            listed => listed?,
        };
        for entry in entries {
            let path = dir.join(&entry.name);
            if let Some(name) = records::log_name(&entry.name) {
                logs.push(dir.join(name));
            } else if depth < DEPTH_MAX && is_directory_of_logs(&entry.name) {
                // An operator may have put a symbolic link in its place. If the target is not mounted,
                // its logs still need their kept files.
                if !self.add_logs_with_records(&path, depth + 1, logs)? && !entry.is_dir {
                    let why = format!("{} is a link whose target is missing", path.display());
                    return Err(io::Error::other(why));
                }
            }
        }
        Ok(true)
    }
}

fn is_directory_of_logs(name: &str) -> bool {
    name == PRUNED || parse_topic(name).is_some() || parse_partition(name).is_some()
}

/// Whether the content of a file is lost, so that a retry cannot help.
fn is_unreadable(error: &io::Error) -> bool {
    error.raw_os_error() == Some(libc::EIO) || error.kind() == io::ErrorKind::InvalidData
}

fn parent(path: &Path) -> PathBuf {
    path.parent().map(PathBuf::from).unwrap_or_default()
}
