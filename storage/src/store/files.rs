//! The open log files. Their number is limited; the least recently used one is closed first.

use std::{
    collections::{BTreeMap, HashMap},
    io,
    path::PathBuf,
    sync::{Arc, Weak},
};

use parking_lot::Mutex;
use walrus_types::SegmentId;

use super::segment::path::{self, FileKind};
use crate::disk::{Disk, DiskFile, OpenMode};

/// The open logs by segment. A file stays open while a caller holds it.
#[derive(Debug)]
pub(crate) struct OpenFiles {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    files_max: usize,
    open: Mutex<Open>,
}

#[derive(Debug, Default)]
struct Open {
    files: HashMap<SegmentId, (Arc<dyn DiskFile>, u64)>,
    /// The last use of each, as a number that increases with every use.
    used: BTreeMap<u64, SegmentId>,
    uses: u64,
}

impl OpenFiles {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf, files_max: usize) -> Self {
        Self { disk, dir, files_max, open: Mutex::default() }
    }

    /// Returns the log of a segment if it is open.
    pub(crate) fn get_open(&self, id: SegmentId) -> Option<Arc<dyn DiskFile>> {
        self.open.lock().touch(id)
    }

    /// Returns the log of a segment, and opens it if it is not open; `None` when it does not exist.
    pub(crate) fn get(&self, id: SegmentId) -> io::Result<Option<Arc<dyn DiskFile>>> {
        if let Some(file) = self.get_open(id) {
            return Ok(Some(file));
        }
        let path = path::file(&self.dir, id, FileKind::Log);
        match self.disk.open(&path, OpenMode::ReadWrite) {
            Ok(file) => Ok(Some(self.keep(id, file))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Adds an open log. Returns the other one if the segment has one already.
    pub(crate) fn keep(&self, id: SegmentId, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        let mut open = self.open.lock();
        if let Some(there) = open.touch(id) {
            return there;
        }
        let mut closed = None;
        if open.files.len() >= self.files_max
            && let Some((_, oldest)) = open.used.pop_first()
        {
            closed = open.files.remove(&oldest);
        }
        open.uses += 1;
        let use_number = open.uses;
        open.used.insert(use_number, id);
        open.files.insert(id, (Arc::clone(&file), use_number));
        assert_eq!(open.files.len(), open.used.len(), "each open log has one last use");
        assert!(open.files.len() <= self.files_max, "{} logs are open", open.files.len());
        drop(open);
        // Closing may take a while, so it comes after the lock.
        drop(closed);
        file
    }

    /// Closes a segment's log, which was deleted.
    pub(crate) fn forget(&self, id: SegmentId) {
        let mut open = self.open.lock();
        if let Some((_, used)) = open.files.remove(&id) {
            open.used.remove(&used);
        }
    }

    /// Closes the logs of the segments that `which` selects; returns those that were open. Callers
    /// that hold one keep it.
    pub(crate) fn forget_where(
        &self,
        which: impl Fn(&SegmentId) -> bool,
    ) -> Vec<(SegmentId, Weak<dyn DiskFile>)> {
        let mut closed = Vec::new();
        let mut open = self.open.lock();
        let Open { files, used, .. } = &mut *open;
        files.retain(|id, (file, use_number)| {
            let goes = which(id);
            if goes {
                used.remove(use_number);
                closed.push((*id, Arc::downgrade(file)));
            }
            !goes
        });
        closed
    }

    /// The segments whose logs are open here, and have lost their names.
    pub(crate) fn deleted(&self) -> Vec<SegmentId> {
        let mut logs = Vec::new();
        {
            let open = self.open.lock();
            for id in open.used.values() {
                logs.push((*id, Arc::clone(&open.files[id].0)));
            }
        }
        // Without the lock, because this asks the file system about each.
        logs.retain(|(id, file)| {
            matches!(file.is_at(&path::file(&self.dir, *id, FileKind::Log)), Ok(false))
        });
        logs.into_iter().map(|(id, _)| id).collect()
    }

    /// The number of open logs.
    pub(crate) fn count(&self) -> usize {
        self.open.lock().files.len()
    }
}

impl Open {
    fn touch(&mut self, id: SegmentId) -> Option<Arc<dyn DiskFile>> {
        let (file, used) = self.files.get_mut(&id)?;
        self.used.remove(used);
        self.uses += 1;
        *used = self.uses;
        self.used.insert(self.uses, id);
        Some(Arc::clone(file))
    }
}
