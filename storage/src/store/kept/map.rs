//! The extents of one log, in memory and in their file. All handles of the log share one [`Map`].

use std::{
    io,
    ops::Range,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, MutexGuard, RwLock};

use super::{
    extents::{Extent, Extents},
    files::{ERASURE_PATIENCE, KeptFiles, if_found},
    read_ahead::Windows,
    records::{self, RECORD_BYTES},
};
use crate::{
    disk::{DiskFile, OpenMode},
    planted,
    store::segment::sizes::{in_file, in_memory},
    wal::KeptId,
};

/// The greatest number of extents of a log. That is 8 GiB in the smallest batches that are kept.
const EXTENTS_MAX: usize = 1 << 20;
/// A longer file is not a list of extents.
const FILE_BYTES_MAX: u64 = 256 << 20;

/// Locks, outermost first: `changes`, `extents`, those of `files`.
#[derive(Debug)]
pub(super) struct Map {
    pub(super) log: PathBuf,
    pub(super) files: Arc<KeptFiles>,
    pub(super) extents: RwLock<Extents>,
    pub(super) windows: Mutex<Windows>,
    is_loaded: AtomicBool,
    changes: Mutex<Changes>,
}

#[derive(Debug, Default)]
struct Changes {
    /// No record of the file gives a kept file any byte from this position on.
    reached: u64,
    /// The file of the records, once this has added an extent.
    records: Option<Arc<dyn DiskFile>>,
    /// The log was deleted or renamed. Reads in progress finish, and no record is written.
    is_gone: bool,
}

/// The right to change a log or its extents.
pub(super) struct Changing<'a> {
    map: &'a Map,
    changes: MutexGuard<'a, Changes>,
}

/// The file of a log's records, which the next checkpoint has to flush.
#[derive(Debug)]
pub(crate) struct Recorded {
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<dyn DiskFile>,
    /// Its name may be new too.
    pub(crate) is_new: bool,
}

impl Map {
    pub(super) fn new(log: PathBuf, files: Arc<KeptFiles>) -> Self {
        Self {
            log,
            is_loaded: AtomicBool::new(!files.has_dir()),
            files,
            extents: RwLock::default(),
            windows: Mutex::default(),
            changes: Mutex::default(),
        }
    }

    pub(super) fn is_loaded(&self) -> bool {
        self.is_loaded.load(Ordering::Acquire)
    }

    /// Waits for other changes. It does not load the extents.
    pub(super) fn lock(&self) -> Changing<'_> {
        Changing { map: self, changes: self.changes.lock() }
    }

    /// Waits for other changes, and loads the extents if they are not loaded.
    pub(super) fn change(&self) -> io::Result<Changing<'_>> {
        let mut changing = self.lock();
        changing.load()?;
        Ok(changing)
    }

    pub(super) fn has_extents(&self) -> bool {
        !self.extents.read().all().is_empty()
    }
}

impl Changing<'_> {
    pub(super) fn is_gone(&self) -> bool {
        self.changes.is_gone
    }

    /// Reads the records, once. Those beyond the log's end are left from a crash.
    pub(super) fn load(&mut self) -> io::Result<()> {
        let Map { log, files, .. } = self.map;
        if self.map.is_loaded() || self.is_gone() {
            return Ok(());
        }
        if let Some(file) = if_found(files.disk.open(&records::path_of(log), OpenMode::Read))? {
            let (mut extents, reached) = records::decode(&read_whole(&*file)?);
            let own = if_found(files.disk.open(log, OpenMode::Read))?;
            let log_bytes = own.map_or(Ok(0), |own| own.len_bytes())?;
            extents.remove(&(log_bytes..u64::MAX));
            let ledger = files.ledger.lock();
            extents.keep_files(|id| ledger.stage(id).is_some());
            drop(ledger);
            *self.map.extents.write() = extents;
            self.changes.reached = reached;
            self.report();
        }
        self.map.is_loaded.store(true, Ordering::Release);
        Ok(())
    }

    /// As [`Changing::load`], and corrects the ledger if the records were removed by hand.
    pub(super) fn load_and_report(&mut self) -> io::Result<()> {
        self.load()?;
        self.report();
        Ok(())
    }

    /// Tells the ledger what the log has in kept files now.
    fn report(&self) {
        let Map { log, files, extents, .. } = self.map;
        let bytes = extents.read().bytes_by_file();
        files.ledger.lock().set_user(log, bytes, files.now() + ERASURE_PATIENCE);
    }

    /// Whether [`Changing::add`] is allowed.
    pub(super) fn takes_extents(&self) -> bool {
        !self.is_gone() && self.map.extents.read().all().len() < EXTENTS_MAX
    }

    /// Adds extents behind all others. The log's own file must be long enough to contain them.
    pub(super) fn add(&mut self, new: &[Extent]) -> io::Result<Recorded> {
        let Map { log, files, .. } = self.map;
        let path = records::path_of(log);
        let is_new = self.changes.records.is_none();
        let file = match &self.changes.records {
            Some(file) => Arc::clone(file),
            None => files.disk.open(&path, OpenMode::Create)?,
        };
        self.changes.records = Some(Arc::clone(&file));
        append(&*file, &records::encode(new))?;
        let mut extents = self.map.extents.write();
        for extent in new {
            debug_assert!(extents.within(&extent.range()).is_empty(), "{extent:?} is not new");
            self.changes.reached = self.changes.reached.max(extent.range().end);
            extents.insert(*extent);
        }
        drop(extents);
        files.ledger.lock().claim(log, new);
        Ok(Recorded { path, file, is_new })
    }

    /// The log's own file has got the bytes of `range`.
    ///
    /// If any record has ever named them, a new one is flushed at once, whatever the extents in memory
    /// say: a record that this process has read may be only in the page cache. This is rare. It
    /// happens in a replay, in a healing, and after a truncation.
    pub(super) fn overwritten(&mut self, range: &Range<u64>) -> io::Result<()> {
        if range.is_empty() || range.start >= self.changes.reached || self.is_gone() {
            return Ok(());
        }
        if !planted::is("kept-overwrite-unrecorded") {
            // This has a descriptor of its own, so that the checkpoint sees a failure too.
            let path = records::path_of(&self.map.log);
            let file = self.map.files.disk.open(&path, OpenMode::Create)?;
            append(&*file, &records::encode_own(range))?;
            file.sync()?;
        }
        if self.map.extents.write().remove(range) {
            self.report();
        }
        Ok(())
    }

    /// The log was truncated to `bytes`. Without a record of that, damage to a later record could
    /// bring truncated batches back.
    pub(super) fn truncated(&mut self, bytes: u64) -> io::Result<()> {
        let reached = self.changes.reached;
        self.overwritten(&(bytes..reached))
    }

    /// The log's own file has all its bytes of kept file `id`, durably. That needs no record: the
    /// extents stay true until the file is deleted, and are ignored afterwards.
    pub(super) fn copied_out(&mut self, id: KeptId) {
        if !self.is_gone() {
            self.map.extents.write().keep_files(|other| other != id);
            self.report();
        }
    }

    /// The log is gone for good. Its batches must leave the kept files within `patience`.
    pub(super) fn deleted(&mut self, patience: Duration) {
        let Map { log, files, .. } = self.map;
        self.changes.is_gone = true;
        files.ledger.lock().set_user(log, [].into(), files.now().saturating_add(patience));
    }

    /// The log has another path, and another [`Map`] there.
    pub(super) fn renamed(&mut self) {
        self.changes.is_gone = true;
    }
}

/// Appends records behind the last one, also if that is torn.
fn append(file: &dyn DiskFile, records: &[u8]) -> io::Result<()> {
    let at = file.len_bytes()?.next_multiple_of(in_file(RECORD_BYTES));
    file.write_at(records, at)
}

fn read_whole(file: &dyn DiskFile) -> io::Result<Vec<u8>> {
    let length = file.len_bytes()?;
    if length > FILE_BYTES_MAX {
        let why = format!("its list of extents has {length} bytes, which no log needs");
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    let mut bytes = vec![0; in_memory(length)];
    let read = file.read_at(&mut bytes, 0)?;
    bytes.truncate(read);
    Ok(bytes)
}
