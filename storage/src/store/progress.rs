//! Counts what is durable in the WAL and not written yet, and wakes the background writer.
//!
//! The WAL's thread calls this for every entry, so the common case is two atomic additions. The
//! writer wakes when there is enough to write, or for the first segment that waits.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::{Condvar, Mutex};
use walrus_types::SegmentId;

use super::segment::Segment;
use crate::wal::Lsn;

/// The state that the WAL's thread, the writer and the store's users share.
#[derive(Debug)]
pub(crate) struct Progress {
    /// The writer is woken each time that this many more bytes wait.
    wake_bytes: u64,
    /// All entries in groups below this one were reported as durable.
    durable: AtomicU64,
    /// The bytes that are durable in the WAL and not in their segment files.
    durable_bytes: AtomicU64,
    inbox: Mutex<Inbox>,
    wake: Condvar,
}

#[derive(Debug, Default)]
struct Inbox {
    dirty: Vec<Arc<Segment>>,
    loaded: Vec<SegmentId>,
    dirs: Vec<PathBuf>,
    /// The writer has a time for its next pass, so further segments need not wake it.
    is_pass_planned: bool,
    /// The writer should check its work now.
    nudged: bool,
    /// The writer should write everything now.
    flush: bool,
    stop: bool,
}

/// New work for the writer.
#[derive(Debug, Default)]
pub(crate) struct NewWork {
    /// Segments with something to write.
    pub(crate) dirty: Vec<Arc<Segment>>,
    /// Segments that were loaded into memory.
    pub(crate) loaded: Vec<SegmentId>,
    /// Directories in which files were deleted.
    pub(crate) dirs: Vec<PathBuf>,
    /// A caller waits until everything is written.
    pub(crate) flush: bool,
    pub(crate) stop: bool,
}

impl Progress {
    pub(crate) fn new(wake_bytes: u64, durable: Lsn) -> Self {
        Self {
            wake_bytes,
            durable: AtomicU64::new(durable.0),
            durable_bytes: AtomicU64::new(0),
            inbox: Mutex::default(),
            wake: Condvar::new(),
        }
    }

    /// Reports that an entry of group `lsn` is durable, and so all groups before it.
    pub(crate) fn durable_up_to(&self, lsn: Lsn) {
        self.durable.store(lsn.0, Ordering::Release);
    }

    /// All entries in groups below this one were reported as durable before this call.
    pub(crate) fn durable(&self) -> Lsn {
        Lsn(self.durable.load(Ordering::Acquire))
    }

    pub(crate) fn durable_bytes(&self) -> u64 {
        self.durable_bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn add_durable(&self, bytes: u64) {
        let before = self.durable_bytes.fetch_add(bytes, Ordering::Relaxed);
        if before / self.wake_bytes != (before + bytes) / self.wake_bytes {
            self.nudge();
        }
    }

    pub(crate) fn sub_durable(&self, bytes: u64) {
        let before = self.durable_bytes.fetch_sub(bytes, Ordering::Relaxed);
        assert!(bytes <= before, "{bytes} of {before} durable bytes are written");
    }

    /// Adds a segment that has something to write.
    pub(crate) fn dirty(&self, segment: Arc<Segment>) {
        let mut inbox = self.inbox.lock();
        inbox.dirty.push(segment);
        if inbox.dirty.len() == 1 && !inbox.is_pass_planned {
            self.wake.notify_all();
        }
    }

    /// Adds a segment that was loaded into memory, to be freed by a sweep.
    pub(crate) fn loaded(&self, id: SegmentId) {
        self.inbox.lock().loaded.push(id);
    }

    /// Adds a directory in which a file was deleted.
    pub(crate) fn unlinked_in(&self, dir: PathBuf) {
        self.inbox.lock().dirs.push(dir);
        self.wake.notify_all();
    }

    /// Wakes the writer.
    pub(crate) fn nudge(&self) {
        self.inbox.lock().nudged = true;
        self.wake.notify_all();
    }

    /// Makes the writer write everything now.
    pub(crate) fn flush(&self) {
        self.inbox.lock().flush = true;
        self.nudge();
    }

    pub(crate) fn stop(&self) {
        self.inbox.lock().stop = true;
        self.wake.notify_all();
    }

    /// Releases the segments that wait to be written. The store has ended.
    pub(crate) fn forget_all(&self) {
        let inbox = std::mem::take(&mut *self.inbox.lock());
        // Dropping a segment uses the store, so it comes after the lock.
        drop(inbox);
    }

    /// Takes the new work; waits up to `patience` until there is some.
    pub(crate) fn wait_for_work(&self, patience: Duration, is_pass_planned: bool) -> NewWork {
        let mut inbox = self.inbox.lock();
        inbox.is_pass_planned = is_pass_planned;
        let quiet = |inbox: &mut Inbox| {
            let needs_pass = !is_pass_planned && !inbox.dirty.is_empty();
            !needs_pass && inbox.dirs.is_empty() && !inbox.nudged && !inbox.stop
        };
        if !patience.is_zero() {
            // After the time-out there is no new work.
            let _timed_out = self.wake.wait_while_for(&mut inbox, quiet, patience);
        }
        inbox.nudged = false;
        NewWork {
            dirty: std::mem::take(&mut inbox.dirty),
            loaded: std::mem::take(&mut inbox.loaded),
            dirs: std::mem::take(&mut inbox.dirs),
            flush: std::mem::take(&mut inbox.flush),
            stop: inbox.stop,
        }
    }
}
