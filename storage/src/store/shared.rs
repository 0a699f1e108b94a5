//! The state that the store, its segments and its threads share.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fmt, io,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::{Mutex, RwLock};
use walrus_types::{SegmentId, TopicId};

use super::{
    StoreConfig,
    background::Background,
    being_read::BeingRead,
    budget::Budget,
    buffers::ReadBuffers,
    control::Controls,
    direct::DirectQueue,
    files::OpenFiles,
    kept_migration::LeftFile,
    present::Present,
    progress::Progress,
    pruned::Deletions,
    quarantine::Quarantine,
    reached::Ends,
    reserve::Reserve,
    retained::Retained,
    segment::{CutError, Segment, StoreFailed, sizes::in_memory, state::State},
};
use crate::{
    disk::{Disk, OpenMode},
    wal::Wal,
};

/// Damage in further segments is noted when it is found again.
const DAMAGED_MAX: usize = 1024;

/// Further segments without a digest get one from their next periodic check.
const WITHOUT_DIGEST_MAX: usize = 65_536;

/// The shared state of a store.
pub(crate) struct Shared {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) config: StoreConfig,
    pub(crate) wal: Wal,
    /// Entries go to the WAL through this queue.
    pub(crate) direct: Arc<DirectQueue<Arc<Segment>>>,
    pub(crate) files: OpenFiles,
    pub(crate) buffers: ReadBuffers,
    pub(crate) being_read: BeingRead<Arc<Segment>>,
    pub(crate) budget: Budget,
    pub(crate) background: Background,
    pub(crate) present: Present,
    pub(crate) reserve: Reserve,
    /// Topics that may use a part of the reserve.
    pub(crate) internal: RwLock<HashSet<TopicId>>,
    pub(crate) progress: Progress,
    pub(super) controls: Controls,
    pub(crate) ends: Ends,
    /// Held by the writer while it writes a segment's files. A deletion takes it once after it
    /// has marked the segments, to wait for the writer.
    pub(crate) writing: Mutex<()>,
    /// The same for direct writes.
    pub(super) writing_directly: Mutex<()>,
    pub(super) closed: AtomicBool,
    /// The store has no threads: `driver.rs` takes every step.
    pub(super) inline: bool,
    failed: OnceLock<StoreFailed>,
    pub(super) deletions: Deletions,
    pub(super) retained: Retained,
    pub(crate) quarantine: Quarantine,
    /// The kept files of 0.4.0 that this start could not account for.
    pub(super) left_files: Mutex<Vec<LeftFile>>,
    /// Segments in which loading, a read or the recovery has found damage; [`DAMAGED_MAX`] at most.
    pub(super) damaged: Mutex<BTreeSet<SegmentId>>,
    /// Sealed segments whose index was written without a digest, with their sizes.
    pub(super) without_digest: Mutex<Vec<(SegmentId, u64)>>,
    /// The segments in use. A segment removes itself when its last handle is dropped.
    segments: Mutex<HashMap<SegmentId, Weak<Segment>>>,
}

/// The parts that exist before the store does.
pub(super) struct Parts {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
    pub(super) config: StoreConfig,
    pub(super) wal: Wal,
    pub(super) direct: Arc<DirectQueue<Arc<Segment>>>,
    pub(super) files: OpenFiles,
    pub(super) progress: Progress,
    pub(super) controls: Controls,
    pub(crate) ends: Ends,
    pub(super) inline: bool,
}

impl Shared {
    pub(super) fn new(parts: Parts) -> Self {
        let Parts { disk, dir, config, wal, direct, files, progress, controls, ends, inline } =
            parts;
        Self {
            quarantine: Quarantine::new(Arc::clone(&disk), &dir),
            disk,
            dir,
            config,
            wal,
            direct,
            files,
            buffers: ReadBuffers::default(),
            being_read: BeingRead::new(config.tail_bytes_max),
            budget: Budget::new(config.tail_bytes_max, config.wal.queue_bytes_max as u64),
            background: Background::new(),
            present: Present::default(),
            reserve: Reserve::new(),
            internal: RwLock::default(),
            progress,
            controls,
            ends,
            writing: Mutex::new(()),
            writing_directly: Mutex::new(()),
            closed: AtomicBool::new(false),
            inline,
            failed: OnceLock::new(),
            deletions: Deletions::default(),
            retained: Retained::default(),
            left_files: Mutex::default(),
            damaged: Mutex::default(),
            without_digest: Mutex::default(),
            segments: Mutex::default(),
        }
    }

    /// The handle of a segment, created if there is none.
    pub(super) fn segment(self: &Arc<Self>, id: SegmentId) -> Arc<Segment> {
        self.segment_with(id, State::default)
    }

    pub(super) fn segment_with(
        self: &Arc<Self>,
        id: SegmentId,
        state: impl FnOnce() -> State,
    ) -> Arc<Segment> {
        let mut segments = self.segments.lock();
        if let Some(segment) = segments.get(&id).and_then(Weak::upgrade) {
            return segment;
        }
        let segment = Arc::new(Segment::new(id, Arc::clone(self), state()));
        segments.insert(id, Arc::downgrade(&segment));
        segment
    }

    /// The handle of a segment, if it is in use.
    pub(super) fn segment_in_use(&self, id: SegmentId) -> Option<Arc<Segment>> {
        self.segments.lock().get(&id).and_then(Weak::upgrade)
    }

    /// The handles in use that `which` selects, sorted by id.
    pub(super) fn segments_in_use(&self, which: impl Fn(&SegmentId) -> bool) -> Vec<Arc<Segment>> {
        let mut found: Vec<Arc<Segment>> = {
            let segments = self.segments.lock();
            segments.iter().filter(|(id, _)| which(id)).filter_map(|(_, s)| s.upgrade()).collect()
        };
        found.sort_by_key(|segment| segment.id());
        found
    }

    /// Removes a segment whose last handle was dropped, unless a new one exists.
    pub(crate) fn forget(&self, id: SegmentId) {
        let mut segments = self.segments.lock();
        if segments.get(&id).is_some_and(|segment| segment.strong_count() == 0) {
            segments.remove(&id);
        }
    }

    /// Removes a pruned segment, so that the next handle of this id is a new one.
    pub(super) fn forget_pruned(&self, segment: &Arc<Segment>) {
        let mut segments = self.segments.lock();
        let same = |there: &Weak<Segment>| std::ptr::eq(there.as_ptr(), Arc::as_ptr(segment));
        if segments.get(&segment.id()).is_some_and(same) {
            segments.remove(&segment.id());
        }
    }

    pub(crate) fn note_damage(&self, id: SegmentId) {
        let mut damaged = self.damaged.lock();
        if damaged.len() < DAMAGED_MAX {
            damaged.insert(id);
        }
    }

    pub(crate) fn note_without_digest(&self, id: SegmentId, bytes: u64) {
        let mut without_digest = self.without_digest.lock();
        if without_digest.len() < WITHOUT_DIGEST_MAX {
            without_digest.push((id, bytes));
        }
    }

    pub(super) fn handles(&self) -> usize {
        self.segments.lock().len()
    }

    /// Fails when the store has stopped.
    pub(crate) fn check(&self) -> Result<(), StoreFailed> {
        match self.failed() {
            None => Ok(()),
            Some(failed) => Err(failed),
        }
    }

    /// Wakes the writer and waits a moment; the caller checks again whether everything is written.
    pub(crate) fn wait_for_writer(&self) -> Result<(), CutError> {
        self.check()?;
        if let Some(failed) = self.wal.failed() {
            return Err(CutError::Failed(failed.into()));
        }
        if self.inline {
            return Err(CutError::Busy);
        }
        self.progress.flush();
        std::thread::sleep(Duration::from_micros(300));
        Ok(())
    }

    /// As [`Shared::check`], for the writer, which still works while the store is closing.
    pub(super) fn check_files(&self) -> Result<(), StoreFailed> {
        self.failed.get().cloned().map_or(Ok(()), Err)
    }

    pub(super) fn failed(&self) -> Option<StoreFailed> {
        if let Some(failed) = self.failed.get() {
            return Some(failed.clone());
        }
        self.closed.load(Ordering::Acquire).then_some(StoreFailed::Closed)
    }

    /// Stops the store for good. Only the first reason is stored.
    pub(super) fn fail(&self, failed: StoreFailed) {
        tracing::error!(
            %failed, "the store has stopped and accepts nothing until the process restarts"
        );
        // A later failure is a consequence of the first.
        let _first = self.failed.set(failed);
        self.budget.wake_all();
    }

    /// Reads a small file; `None` when it does not exist or is longer than `bytes_max`.
    pub(crate) fn read_whole(&self, path: &Path, bytes_max: u64) -> io::Result<Option<Vec<u8>>> {
        let file = match self.disk.open(path, OpenMode::Read) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let bytes = file.len_bytes()?;
        if bytes > bytes_max {
            return Ok(None);
        }
        let mut whole = vec![0; in_memory(bytes)];
        let read = file.read_at(&mut whole, 0)?;
        whole.truncate(read);
        Ok(Some(whole))
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared").field("dir", &self.dir).finish_non_exhaustive()
    }
}
