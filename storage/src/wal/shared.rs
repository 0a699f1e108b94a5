//! The state that a WAL's users and its thread share: the queue, the released groups, the counters.
//!
//! The limit of the queue is checked here.

use std::{
    collections::VecDeque,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use parking_lot::{Mutex, MutexGuard};

use super::{
    AppendRefused, Completion, Entry, KIND_FIRST, Lsn, WalConfig, WalFailed, WalFault, WalStats,
    caller::Callers,
    erase::Eraser,
    fill::Filler,
    format::{HEADER_BYTES, entry_bytes},
    ring::Shape,
};
use crate::disk::{SMALL_GROUP_BYTES, WakeFlag, Waker};

/// A queued entry with its `done`.
pub(crate) struct Waiting {
    pub(crate) entry: Entry,
    pub(crate) done: Completion,
}

/// Entries that are appended together.
pub(crate) type Entries = Vec<(Entry, Completion)>;

/// Entries in the order of their appends.
#[derive(Default)]
struct Queue {
    waiting: VecDeque<Waiting>,
    /// The thread waits for an entry and wants to be woken.
    wake_requested: bool,
    closing: bool,
    failed: Option<WalFailed>,
}

/// The shared state.
pub(crate) struct Shared {
    dir: Arc<PathBuf>,
    pub(crate) entry_bytes_max: usize,
    queue_bytes_max: usize,
    shape: Shape,
    queue: Mutex<Queue>,
    /// The bytes of entries that are not packed into a group yet.
    queued_bytes: AtomicUsize,
    refused_full: AtomicU64,
    released: AtomicU64,
    /// The number of files that exist.
    files_made: AtomicU32,
    /// The part of the first file that is filled with zeros and may be used.
    first_made: AtomicU64,
    pub(crate) filler: Filler,
    pub(crate) eraser: Eraser,
    /// Ends a wait for the disk.
    waker: Arc<dyn Waker>,
    /// Ends a wait with nothing in flight, which costs less.
    rest: WakeFlag,
    rests: AtomicBool,
    pub(super) callers: Callers,
    pub(crate) seen: Mutex<Seen>,
}

/// The counters, which the thread updates.
#[derive(Default)]
pub(crate) struct Seen {
    pub(crate) stats: WalStats,
    /// The time when the oldest group in flight was submitted.
    pub(crate) oldest_flush: Option<Instant>,
    /// The time of a flush, while flushes overlap.
    pub(crate) overlapping_flush: Option<Duration>,
}

impl Shared {
    pub(crate) fn new(
        dir: &Path,
        config: &WalConfig,
        shape: &Shape,
        waker: Arc<dyn Waker>,
        eraser: Eraser,
    ) -> Self {
        let group_bytes_max =
            usize::try_from(shape.group_bytes_max()).expect("a file is at most 1 GiB");
        let stats = WalStats {
            ring_bytes: shape.file_bytes * u64::from(shape.files),
            ..WalStats::default()
        };
        Self {
            dir: Arc::new(dir.to_path_buf()),
            entry_bytes_max: group_bytes_max - HEADER_BYTES,
            queue_bytes_max: config.queue_bytes_max,
            shape: *shape,
            queue: Mutex::default(),
            queued_bytes: AtomicUsize::new(0),
            refused_full: AtomicU64::new(0),
            released: AtomicU64::new(0),
            files_made: AtomicU32::new(0),
            first_made: AtomicU64::new(0),
            filler: Filler::default(),
            eraser,
            waker,
            rest: WakeFlag::default(),
            rests: false.into(),
            callers: Callers::default(),
            seen: Mutex::new(Seen { stats, ..Seen::default() }),
        }
    }

    /// The entry may take the queue `over_bytes` past its limit.
    pub(crate) fn append(
        &self,
        entry: Entry,
        done: Completion,
        over_bytes: usize,
    ) -> Result<(), AppendRefused> {
        let mut queue = self.queue.lock();
        self.check(&queue, &entry, 0, over_bytes).inspect_err(|refused| {
            let is_full = matches!(refused, AppendRefused::Full);
            self.refused_full.fetch_add(u64::from(is_full), Ordering::Relaxed);
        })?;
        self.queued_bytes.fetch_add(entry_bytes(&entry), Ordering::Relaxed);
        queue.waiting.push_back(Waiting { entry, done });
        self.wake_if_requested(queue);
        Ok(())
    }

    pub(crate) fn admit(
        &self,
        entry: &Entry,
        elsewhere: usize,
        over_bytes: usize,
    ) -> Result<(), AppendRefused> {
        self.check(&self.queue.lock(), entry, elsewhere, over_bytes)
    }

    pub(crate) fn append_admitted(&self, entries: Entries) -> Result<(), (WalFailed, Entries)> {
        let mut queue = self.queue.lock();
        if let Some(failed) = &queue.failed {
            return Err((failed.clone(), entries));
        }
        let bytes = entries.iter().map(|(entry, _)| entry_bytes(entry)).sum();
        self.queued_bytes.fetch_add(bytes, Ordering::Relaxed);
        queue.waiting.extend(entries.into_iter().map(|(entry, done)| Waiting { entry, done }));
        self.wake_if_requested(queue);
        Ok(())
    }

    fn check(
        &self,
        queue: &Queue,
        entry: &Entry,
        elsewhere: usize,
        over_bytes: usize,
    ) -> Result<(), AppendRefused> {
        assert!(entry.kind >= KIND_FIRST, "kind {} is the log's own", entry.kind);
        let bytes = entry_bytes(entry);
        if bytes > self.entry_bytes_max {
            return Err(AppendRefused::TooLarge { bytes, bytes_max: self.entry_bytes_max });
        }
        if let Some(failed) = &queue.failed {
            return Err(AppendRefused::Failed(failed.clone()));
        }
        let queued = self.queued_bytes.load(Ordering::Relaxed) + elsewhere;
        if queued > 0 && queued + bytes > self.queue_bytes_max.saturating_add(over_bytes) {
            return Err(AppendRefused::Full);
        }
        Ok(())
    }

    fn wake_if_requested(&self, mut queue: MutexGuard<'_, Queue>) {
        let is_small = self.queued_bytes.load(Ordering::Relaxed) < SMALL_GROUP_BYTES;
        let wake = !self.callers.take_over(queue.wake_requested && is_small)
            && std::mem::take(&mut queue.wake_requested);
        drop(queue);
        if wake {
            self.wake();
        }
    }

    pub(super) fn wake(&self) {
        self.rest.wake();
        if !self.rests.load(Ordering::SeqCst) {
            self.waker.wake();
        }
    }

    /// The wait of the log's thread while nothing is in flight.
    pub(super) fn rest(&self, at_most: Option<Duration>, watches: bool) {
        self.rests.store(true, Ordering::SeqCst);
        self.callers.is_watched.store(watches, Ordering::SeqCst);
        self.rest.wait(at_most);
        self.callers.is_watched.store(false, Ordering::SeqCst);
        self.rests.store(false, Ordering::SeqCst);
    }

    pub(crate) fn release(&self, below: Lsn) {
        if self.released.fetch_max(below.0, Ordering::Relaxed) < below.0 {
            self.wake();
        }
    }

    pub(crate) fn released(&self) -> Lsn {
        Lsn(self.released.load(Ordering::Relaxed))
    }

    /// Moves all queued entries to the end of `taken`.
    pub(crate) fn take(&self, taken: &mut VecDeque<Waiting>) {
        let mut queue = self.queue.lock();
        queue.wake_requested = false;
        if taken.is_empty() {
            std::mem::swap(taken, &mut queue.waiting);
        } else {
            taken.append(&mut queue.waiting);
        }
    }

    /// Makes the next append wake the thread; returns false when an entry is queued already.
    pub(crate) fn request_wake(&self) -> bool {
        let mut queue = self.queue.lock();
        queue.wake_requested = queue.waiting.is_empty();
        queue.wake_requested
    }

    /// Reports that entries of `bytes` were packed into a group.
    pub(crate) fn packed(&self, bytes: usize) {
        self.queued_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }

    /// Refuses new entries, and wakes the thread.
    pub(crate) fn close(&self) {
        self.queue.lock().closing = true;
        self.refuse(WalFault::Closed);
        self.wake();
    }

    pub(crate) fn is_closing(&self) -> bool {
        self.queue.lock().closing
    }

    /// Refuses new entries for this reason. The first reason stays, but a fault replaces
    /// [`WalFault::Closed`].
    pub(crate) fn refuse(&self, fault: WalFault) -> WalFailed {
        let mut queue = self.queue.lock();
        let known = queue.failed.take_if(|known| {
            matches!(*known.what, WalFault::Closed) && !matches!(fault, WalFault::Closed)
        });
        drop(known);
        let failed = WalFailed { dir: Arc::clone(&self.dir), what: Arc::new(fault) };
        queue.failed.get_or_insert(failed).clone()
    }

    pub(crate) fn failed(&self) -> Option<WalFailed> {
        self.queue.lock().failed.clone()
    }

    /// Reports to the thread that files `0..files` exist.
    pub(crate) fn files_were_made(&self, files: u32) {
        self.files_made.store(files, Ordering::Release);
        self.wake();
    }

    /// Reports to the thread that the first file is filled up to `bytes`.
    pub(crate) fn first_was_made(&self, bytes: u64) {
        self.first_made.store(bytes, Ordering::Release);
        self.wake();
    }

    pub(crate) fn first_made(&self) -> u64 {
        self.first_made.load(Ordering::Acquire)
    }

    /// Whether all files exist.
    pub(crate) fn is_whole(&self) -> bool {
        self.first_made() == self.shape.file_bytes && self.files_made() >= self.shape.files
    }

    pub(crate) fn files_made(&self) -> u32 {
        self.files_made.load(Ordering::Acquire)
    }

    /// The bytes of files that are not created yet.
    pub(crate) fn unmade_bytes(&self) -> u64 {
        let files = self.shape.files.saturating_sub(self.files_made());
        self.shape.file_bytes * u64::from(files)
    }

    pub(crate) fn stats(&self) -> WalStats {
        let seen = self.seen.lock();
        WalStats {
            queued_bytes: self.queued_bytes.load(Ordering::Relaxed) as u64,
            refused_full: self.refused_full.load(Ordering::Relaxed),
            oldest_flush_age: seen.oldest_flush.map(|since| since.elapsed()),
            ..seen.stats
        }
    }
}
