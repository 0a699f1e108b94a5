//! The handle of one segment: its id, its end, its state file and its memory.
//!
//! An idle handle is cheap: it holds no file, no index and no batch. Appends are in `append.rs`,
//! reads in `read.rs`, seals and truncations in `cut.rs`. `load.rs` reads the disk at first use,
//! and the background writer calls `flush.rs`.

use std::{
    fmt,
    sync::{Arc, atomic::AtomicBool},
};

use bytes::Bytes;
use parking_lot::{Mutex, MutexGuard};
use walrus_types::{Offset, SegmentId, TimestampMs};

use super::{
    error::{ReadError, StoreFailed},
    hold::Holders,
    path::{self, FileKind},
    state::{Committed, Known, State, TailBatch, Work},
    state_file,
};
use crate::{
    disk::OpenMode,
    store::{entry, shared::Shared},
    wal::{AppendRefused, Done},
};

/// One segment of one partition. Get it from [`Store::segment`](crate::store::Store::segment).
pub struct Segment {
    pub(super) id: SegmentId,
    pub(super) shared: Arc<Shared>,
    pub(super) state: Mutex<State>,
    /// Held while the segment is loaded from disk, so that one thread does it.
    pub(super) loading: Mutex<()>,
    /// Held while the log file is written: by the background writer, or for a direct write.
    pub(super) file: Mutex<()>,
    pub(super) holders: Mutex<Holders>,
    /// See [`Segment::mark_as_compaction`].
    pub(super) is_compaction: AtomicBool,
    /// See [`Segment::mark_as_copy`].
    pub(super) is_copy: AtomicBool,
    pub(super) committed: Committed,
}

/// The extent of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extent {
    /// The offset after the last one.
    pub end: Offset,
    /// The length of the log in bytes.
    pub bytes: u64,
    /// The greatest timestamp of the batches, [`TimestampMs::NONE`] when there is none.
    pub max_timestamp: TimestampMs,
    /// Whether the segment is sealed.
    pub sealed: bool,
    /// XXH3-128 of the log of a sealed segment. One that was open during a restart, or was
    /// truncated, has none until [`Segment::rewrite_index`].
    pub digest: Option<u128>,
}

/// Why a state was not stored. Nothing was written, and its `done` is not called.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// The WAL's queue is full; try again.
    #[error("the write-ahead log's queue is full; try again")]
    Busy,
    /// The state can never be stored.
    #[error("a state of {bytes} bytes is over the limit of {bytes_max}")]
    TooLarge {
        /// The length of the state.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The files were pruned.
    #[error("{0} was pruned")]
    Pruned(SegmentId),
    /// The segment's files could not be read.
    #[error(transparent)]
    Unreadable(ReadError),
    /// The store has stopped for good.
    #[error(transparent)]
    Failed(#[from] StoreFailed),
}

impl From<ReadError> for StateError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Pruned(segment) => Self::Pruned(segment),
            error => Self::Unreadable(error),
        }
    }
}

impl Segment {
    pub(crate) fn new(id: SegmentId, shared: Arc<Shared>, state: State) -> Self {
        let state = Mutex::new(state);
        let loading = Mutex::new(());
        let holders = Mutex::default();
        Self {
            id,
            shared,
            state,
            loading,
            file: Mutex::new(()),
            holders,
            is_compaction: false.into(),
            is_copy: false.into(),
            committed: Committed::new(id.base),
        }
    }

    /// The segment's partition, base offset and epoch.
    #[must_use]
    pub const fn id(&self) -> SegmentId {
        self.id
    }

    /// The offset after the last appended batch, durable or not. The first call after a restart may
    /// read the disk.
    ///
    /// # Errors
    /// [`ReadError::Damaged`] when the last bytes on disk are damaged and the end is not known: a
    /// replica must not report an end then. Otherwise as [`Segment::load`].
    pub fn end(&self) -> Result<Offset, ReadError> {
        let known = self.known()?;
        if known.end_damaged { Err(self.damaged_end(&known)) } else { Ok(known.end.offset) }
    }

    /// The length of the log in bytes. Reads the disk as [`Segment::end`].
    ///
    /// # Errors
    /// As [`Segment::end`].
    pub fn bytes(&self) -> Result<u64, ReadError> {
        self.known().map(|known| known.end.position)
    }

    /// Whether the segment is sealed. Reads the disk as [`Segment::end`].
    ///
    /// # Errors
    /// As [`Segment::end`].
    pub fn is_sealed(&self) -> Result<bool, ReadError> {
        self.known().map(|known| known.sealed)
    }

    /// Replaces the state that is stored beside the log; `done` is called when it is durable.
    ///
    /// # Errors
    /// [`StateError`]; the state has not changed.
    pub fn write_state(self: &Arc<Self>, bytes: Bytes, done: Done) -> Result<(), StateError> {
        self.known()?;
        self.shared.check()?;
        let mut state = self.state.lock();
        if state.pruned {
            return Err(StateError::Pruned(self.id));
        }
        let work = self.work(&mut state);
        let number = work.state_number + 1;
        let segment = Arc::clone(self);
        let kept = bytes.clone();
        let on_done: Done = Box::new(move |result| {
            if let Ok(lsn) = &result {
                segment.shared.progress.durable_up_to(*lsn);
                segment.state_made_durable(number, kept);
            }
            done(result);
        });
        let refused = self.shared.direct.log(entry::state(self.id, bytes.clone()), on_done);
        refused.map_err(|refused| match refused {
            AppendRefused::Full => StateError::Busy,
            AppendRefused::Failed(failed) => StateError::Failed(failed.into()),
            AppendRefused::TooLarge { bytes, bytes_max } => {
                StateError::TooLarge { bytes, bytes_max }
            }
        })?;
        work.state = Some(bytes);
        work.state_number = number;
        work.touched = true;
        Ok(())
    }

    fn state_made_durable(self: &Arc<Self>, number: u64, bytes: Bytes) {
        let mut state = self.state.lock();
        if state.pruned {
            return;
        }
        self.work(&mut state).state_durable = Some((number, bytes));
        self.mark_dirty(state);
    }

    /// The last state from [`Segment::write_state`]. `None` when there is none or its file is
    /// damaged: the caller must be able to rebuild it.
    ///
    /// # Errors
    /// [`ReadError::Io`] or [`ReadError::Pruned`].
    pub fn read_state(&self) -> Result<Option<Bytes>, ReadError> {
        {
            let state = self.state.lock();
            if state.pruned {
                return Err(ReadError::Pruned(self.id));
            }
            if let Some(bytes) = state.work.as_ref().and_then(|work| work.state.clone()) {
                return Ok(Some(bytes));
            }
        }
        let path = path::file(&self.shared.dir, self.id, FileKind::State);
        let read = self.shared.read_whole(&path, state_file::FILE_BYTES_MAX);
        let bytes = read.map_err(|source| self.io_error(source))?;
        Ok(bytes.and_then(state_file::decode))
    }

    /// The memory that the segment takes now, without the batches of its hot tail.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        let state = self.state.lock();
        let work = state.work.as_ref().map_or(0, |work| {
            let tail = work.tail.capacity() * size_of::<TailBatch>();
            size_of::<Work>() + work.index.memory_bytes() + tail
        });
        size_of::<Self>() + work
    }

    /// Gives a segment without batches an empty file, by which a later start knows its disk. Blocks
    /// on the disk; the name is durable with the next checkpoint.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn create_file(&self) -> std::io::Result<()> {
        let Shared { disk, dir, writing, present, progress, .. } = &*self.shared;
        // A deletion waits for this lock, so that no file is created again after it.
        let _not_deleted = writing.lock();
        if !self.is_pruned() {
            let folder = path::partition_dir(dir, self.id.partition);
            disk.create_dir_all(&folder)?;
            disk.open(&path::file(dir, self.id, FileKind::Log), OpenMode::Create)?;
            present.add([self.id]);
            folder.ancestors().take(3).for_each(|changed| progress.unlinked_in(changed.into()));
        }
        Ok(())
    }

    /// Whether it is known to have batches. Does not read the disk.
    pub(crate) fn has_batches(&self) -> bool {
        self.state.lock().known.is_some_and(|known| known.end.position > 0)
    }

    /// Whether no appended batch waits for its flush.
    pub(crate) fn is_durable(&self) -> bool {
        let state = self.state.lock();
        state
            .known
            .zip(state.work.as_ref())
            .is_none_or(|(known, work)| work.durable == known.end.position)
    }

    /// Whether the index or batches are in memory: until the segment is unused or pruned.
    pub(crate) fn is_in_memory(&self) -> bool {
        self.state.lock().work.is_some()
    }

    /// The segment's data in memory, created if there is none. Only for a segment whose extent is
    /// known.
    pub(super) fn work<'a>(&self, state: &'a mut MutexGuard<'_, State>) -> &'a mut Work {
        if state.work.is_none() {
            let position = state.known.map_or(0, |known| known.end.position);
            let mut work = Work::at_rest(position, self.shared.config.index_interval_bytes);
            if let Some(digest) = state.resting_digest.take() {
                work.digest = Some(*digest);
            }
            state.work = Some(Box::new(work));
            self.shared.progress.loaded(self.id);
        }
        state.work.as_mut().expect("it was just made")
    }

    /// Puts the segment into the writer's list, once.
    pub(super) fn mark_dirty(self: &Arc<Self>, mut state: MutexGuard<'_, State>) {
        if state.pruned {
            return;
        }
        let work = self.work(&mut state);
        let newly = !std::mem::replace(&mut work.dirty, true);
        state.listed = true;
        drop(state);
        if newly {
            self.shared.progress.dirty(Arc::clone(self));
        }
    }

    pub(super) fn io_error(&self, source: std::io::Error) -> ReadError {
        ReadError::Io { segment: self.id, source }
    }

    pub(super) fn extent(known: &Known) -> Extent {
        Extent {
            end: known.end.offset,
            bytes: known.end.position,
            max_timestamp: known.end.max_before,
            sealed: known.sealed,
            digest: known.digest,
        }
    }
}

impl fmt::Debug for Segment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Segment").field("id", &self.id).finish_non_exhaustive()
    }
}

impl Drop for Segment {
    fn drop(&mut self) {
        // The batches in memory were written, the segment was pruned, or the store has failed: in
        // each case the budget gets their bytes back.
        let state = self.state.get_mut();
        if let (Some(known), Some(work)) = (&state.known, &state.work) {
            let end = known.end.position;
            self.shared.budget.forget(work.tail_bytes(end), end - work.written);
        }
        self.shared.forget(self.id);
    }
}
