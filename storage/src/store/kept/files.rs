//! The kept files of one disk: their directory, their ledger, and those that are open.

use std::{
    collections::VecDeque,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant, SystemTime},
};

use parking_lot::Mutex;

use super::{ledger::Ledger, read_ahead::ReadAhead};
use crate::{
    disk::{Aligned, Disk, DiskFile, OpenMode},
    planted,
    wal::{KeptDir, KeptId, Stage},
};

/// The directory of the kept files, in that of their store. Its name is not a topic's.
const DIRECTORY: &str = "kept";
/// The name of an empty file begins with this, and ends with the greatest id that was ever used. A
/// list of extents may name a deleted file, so no id may be used twice.
const LAST_ID: &str = "last-id-";
/// Kept files that stay open for readers. A reader goes through them in order.
const OPEN_MAX: usize = 32;
/// How long deleted batches wait for the deletion of their neighbours, which would save the copy.
pub(super) const ERASURE_PATIENCE: Duration = Duration::from_secs(5);

/// Locks, outermost first: `open`, `ledger`.
#[derive(Debug)]
pub(super) struct KeptFiles {
    /// The disk without kept files.
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) ledger: Mutex<Ledger>,
    pub(super) read_ahead: ReadAhead,
    /// The last used one is at the back. Held while a file is opened, renamed or deleted.
    open: Mutex<VecDeque<(KeptId, Arc<dyn DiskFile>)>>,
    /// The id in the name of the file [`LAST_ID`], if that exists.
    last_id: Mutex<Option<KeptId>>,
    has_dir: AtomicBool,
    began: Instant,
}

impl KeptFiles {
    /// Lists the kept files of the store in `store_dir`.
    pub(super) fn find(disk: Arc<dyn Disk>, store_dir: &Path) -> io::Result<Self> {
        let dir = store_dir.join(DIRECTORY);
        let entries = if_found(disk.list(&dir))?;
        let has_dir = entries.is_some();
        let entries = entries.unwrap_or_default();
        let found = entries.iter().filter_map(|entry| KeptId::parse(&entry.name));
        let last_id = entries.iter().filter_map(|entry| entry.name.strip_prefix(LAST_ID));
        let last_id = last_id.filter_map(|id| id.parse().ok()).map(KeptId).max();
        Ok(Self {
            ledger: Mutex::new(Ledger::new(found)),
            disk,
            dir,
            read_ahead: ReadAhead::default(),
            open: Mutex::default(),
            last_id: Mutex::new(last_id),
            has_dir: AtomicBool::new(has_dir),
            began: Instant::now(),
        })
    }

    /// Whether the store has ever had a kept file. If not, no log has extents.
    pub(super) fn has_dir(&self) -> bool {
        self.has_dir.load(Ordering::Acquire)
    }

    /// The time for the ledger.
    pub(super) fn now(&self) -> Duration {
        self.began.elapsed()
    }

    /// What the write-ahead log needs for its recovery.
    pub(super) fn for_wal(&self) -> KeptDir {
        let files = self.ledger.lock().files().into_iter();
        let in_log = files.filter(|(_, stage)| *stage == Stage::InLog).map(|(id, _)| id);
        KeptDir { dir: self.dir.clone(), in_log: in_log.collect() }
    }

    /// Registers a new file of the log. Its id is at least the time in microseconds, which
    /// keeps ids apart even if the whole directory was deleted by hand.
    pub(super) fn new_id(&self) -> KeptId {
        let since_1970 = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH);
        let now = u64::try_from(since_1970.unwrap_or_default().as_micros()).unwrap_or_default();
        let last_id = *self.last_id.lock();
        let mut ledger = self.ledger.lock();
        let after_last = ledger.newest().max(last_id).map_or(1, |last| last.0.saturating_add(1));
        let id = KeptId(now.max(after_last));
        ledger.add(id, Stage::InLog);
        id
    }

    /// Allocates the file of a new id, without writing to it, and makes its name durable.
    pub(super) fn create(&self, id: KeptId, bytes: u64) -> io::Result<()> {
        if !self.has_dir() {
            self.disk.create_dir_all(&self.dir)?;
            self.disk.sync_dir(self.dir.parent().expect("it lies in its store's directory"))?;
            self.has_dir.store(true, Ordering::Release);
        }
        self.save_last_id(id)?;
        self.disk.fill(&id.path(&self.dir, Stage::InLog), bytes, 0)?;
        if planted::is("kept-name-unflushed") { Ok(()) } else { self.disk.sync_dir(&self.dir) }
    }

    fn save_last_id(&self, id: KeptId) -> io::Result<()> {
        let path = |id: KeptId| self.dir.join(format!("{LAST_ID}{}", id.0));
        let mut last_id = self.last_id.lock();
        let renamed = last_id.map(|last| if_found(self.disk.rename(&path(last), &path(id))));
        if renamed.transpose()?.flatten().is_none() {
            self.disk.open(&path(id), OpenMode::Create)?;
        }
        *last_id = Some(id);
        Ok(())
    }

    /// The file, if it is open and no other thread is opening one.
    pub(super) fn get_open(&self, id: KeptId) -> Option<Arc<dyn DiskFile>> {
        touch(&mut *self.open.try_lock()?, id)
    }

    /// The file, for reads through the page cache; `None` if it does not exist.
    pub(super) fn get(&self, id: KeptId) -> io::Result<Option<Arc<dyn DiskFile>>> {
        let mut open = self.open.lock();
        if let Some(file) = touch(&mut open, id) {
            return Ok(Some(file));
        }
        let Some(path) = self.path(id) else { return Ok(None) };
        let Some(file) = if_found(self.disk.open(&path, OpenMode::Read))? else { return Ok(None) };
        // What follows an extent belongs to other segments, or is being written past the cache.
        file.never_read_ahead();
        if open.len() == OPEN_MAX {
            open.pop_front();
        }
        open.push_back((id, Arc::clone(&file)));
        Ok(Some(file))
    }

    /// The file, for reads past the page cache; `None` if it does not exist.
    pub(super) fn get_direct(&self, id: KeptId) -> io::Result<Option<Arc<dyn DiskFile>>> {
        let _not_renamed = self.open.lock();
        let Some(path) = self.path(id) else { return Ok(None) };
        let Some(file) = if_found(self.disk.open_direct(&path))? else { return Ok(None) };
        Ok(Some(Arc::new(Aligned(file))))
    }

    /// The present name of the file; `None` if it is deleted.
    pub(super) fn path(&self, id: KeptId) -> Option<PathBuf> {
        self.ledger.lock().stage(id).map(|stage| id.path(&self.dir, stage))
    }

    /// Gives a file of the log the name of `stage`. If a crash undoes that, the next start treats
    /// the file as mixed.
    pub(super) fn leave_log(&self, id: KeptId, stage: Stage) -> io::Result<()> {
        let _not_opened = self.open.lock();
        let from = id.path(&self.dir, Stage::InLog);
        if_found(self.disk.rename(&from, &id.path(&self.dir, stage)))?;
        self.ledger.lock().left_log(id, stage, self.now());
        Ok(())
    }

    /// Deletes a file that no log needs. Its extents then stand for the logs' own files.
    pub(super) fn delete(&self, id: KeptId) -> io::Result<()> {
        let Some(path) = self.path(id) else { return Ok(()) };
        if_found(self.disk.remove_file(&path))?;
        // The directory is missing if the first file could not be created.
        if_found(self.disk.sync_dir(&self.dir))?;
        let mut open = self.open.lock();
        self.ledger.lock().deleted(id);
        let index = open.iter().position(|(other, _)| *other == id);
        let closed = index.and_then(|index| open.remove(index));
        drop(open);
        // The last close frees the blocks, which may take a while.
        drop(closed);
        Ok(())
    }
}

fn touch(
    open: &mut VecDeque<(KeptId, Arc<dyn DiskFile>)>,
    id: KeptId,
) -> Option<Arc<dyn DiskFile>> {
    let index = open.iter().rposition(|(other, _)| *other == id)?;
    let (_, file) = open.remove(index)?;
    open.push_back((id, Arc::clone(&file)));
    Some(file)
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
    use crate::disk::SimDisk;

    #[test]
    fn the_id_of_a_deleted_file_is_not_used_again_even_if_the_clock_is_behind() {
        let disk = SimDisk::new(1);
        disk.create_dir_all(Path::new("/data")).unwrap();
        let files = KeptFiles::find(Arc::new(disk.clone()), Path::new("/data")).unwrap();
        let future = KeptId(u64::MAX / 2);
        files.ledger.lock().add(future, Stage::InLog);
        files.create(future, 4096).unwrap();
        files.delete(future).unwrap();
        assert!(files.new_id() > future);

        let restarted = KeptFiles::find(Arc::new(disk.power_cut()), Path::new("/data")).unwrap();
        assert!(restarted.new_id() > future);
    }
}
