//! The record store: segments on one disk behind one write-ahead log.
//!
//! `segment/` has the handle of one segment, which uses the store's shared state (`shared.rs`).
//!
//! An append to any segment is durable with the WAL's next flush. Later the background writer
//! (`writer.rs`, `thread.rs`) writes the segment's file in large pieces, and the WAL is released
//! behind it. Large batches skip the WAL (`direct/`).
//! `recovery.rs` replays the WAL at a start.
//! `budget.rs` limits memory, `reserve.rs` the use of the disk, `files.rs` the open files.
//! `being_read.rs` serves readers that lag. `control.rs` stores control records, and
//! `reached.rs` the ends of open segments.
//! `remove.rs` deletes segments, `pruned.rs` has the status of deletions, and `retained.rs` keeps
//! the files of pruned segments for a grace time. `quarantine/` keeps what nobody has deleted.
//!
//! `several/` joins the stores of a node's disks. `background.rs` limits background work on one.
//!
//! `kept_migration/` converts a directory of 0.4.0, and `deprecated.rs` has what is left of its interface.
//!
//! The store does not know leaders or quorums: any caller with a segment's handle may append to it.

mod background;
mod being_read;
mod budget;
mod buffers;
mod config;
mod control;
mod deprecated;
mod direct;
mod driver;
pub(crate) mod entry;
mod files;
mod inspect;
mod kept_migration;
mod lost_entries;
mod open;
mod pages;
mod present;
mod progress;
mod pruned;
mod quarantine;
mod reached;
mod recovery;
mod removal;
mod remove;
pub(crate) mod reserve;
mod retained;
mod schedule;
pub mod segment;
mod several;
pub(crate) mod shared;
mod small_file;
mod stats;
mod thread;
mod unsynced;
mod write_rate;
mod writer;

use std::{
    path::Path,
    sync::{Arc, atomic::Ordering, mpsc},
};

use bytes::Bytes;
use parking_lot::Mutex;
use walrus_types::{SegmentId, TopicId};

#[expect(deprecated, reason = "released items stay")]
pub use self::deprecated::{Keeping, KeptStats, KeptTopics};
pub use self::{
    budget::Room,
    config::{StoreConfig, StoreConfigError},
    control::{CONTROL_BYTES_MAX, CONTROLS_MAX, ControlError},
    direct::{DirectStats, DirectWrites},
    driver::StoreDriver,
    entry::{Logged, logged},
    inspect::{read_log, replay_wal},
    kept_migration::LeftFile,
    open::{StoreOpenError, StoreOpened},
    pruned::{DeletionStats, LEFTOVERS_MAX, Leftover, PrunedHeld},
    quarantine::{
        QuarantineContent, QuarantineCursor, QuarantineError, QuarantineId, QuarantineNote,
        QuarantinePage, QuarantineReason, Quarantined,
    },
    reached::Reached,
    recovery::Damage,
    removal::Removal,
    remove::RemoveError,
    retained::{RETAINED_MAX, RetainedLimit, RetainedStats},
    several::{Loss, Member, Move, MoveError, Moved, Stores},
    stats::StoreStats,
};
use self::{
    segment::{Held, HeldFor, Purpose, Segment, StoreFailed},
    shared::Shared,
    thread::Threads,
    writer::Writer,
};
use crate::{
    disk::Disk,
    wal::{Done, Lsn},
};

/// The usual directory of the write-ahead log, in that of its store.
pub const WAL_FOLDER: &str = "wal";

/// Whether a store makes a directory of this name in its own.
pub fn is_store_folder(name: &str) -> bool {
    let fixed = [WAL_FOLDER, segment::path::PRUNED, quarantine::FOLDER, kept_migration::FOLDER];
    fixed.contains(&name) || segment::path::parse_topic(name).is_some()
}

/// The record store. Clones share it.
#[derive(Debug, Clone)]
pub struct Store {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    shared: Arc<Shared>,
    /// `None` when a [`StoreDriver`] drives the store, or when it is closed.
    threads: Mutex<Option<Threads>>,
}

impl Store {
    /// Opens the store in `dir` and writes what the WAL holds to the segment files.
    ///
    /// Damage is reported in [`StoreOpened`] and is not an error. Only segments with entries in the
    /// WAL are read. The caller must make sure that no other process uses `dir`.
    ///
    /// # Errors
    /// [`StoreOpenError`], when a setting or the disk prevents it.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        config: StoreConfig,
    ) -> Result<(Self, StoreOpened), StoreOpenError> {
        Self::open_apart(disk, dir, &dir.join(WAL_FOLDER), config)
    }

    /// As [`Store::open`], with the write-ahead log in `wal`, which may be on another device. Only
    /// a store that was closed may get a new one.
    ///
    /// # Errors
    /// As [`Store::open`].
    pub fn open_apart(
        disk: Arc<dyn Disk>,
        dir: &Path,
        wal: &Path,
        config: StoreConfig,
    ) -> Result<(Self, StoreOpened), StoreOpenError> {
        let (writer, opened) = open::open(disk, dir, wal, config)?;
        let shared = Arc::clone(writer.shared());
        let threads = Threads::start(writer).map_err(|source| StoreOpenError::Io {
            doing: "starting the threads of",
            path: dir.to_path_buf(),
            source,
        })?;
        Ok((Self::new(shared, Some(threads)), opened))
    }

    /// As [`Store::open`], but without threads: the returned driver takes every step. For the
    /// seeded simulation.
    ///
    /// # Errors
    /// As [`Store::open`].
    pub fn open_inline(
        disk: Arc<dyn Disk>,
        dir: &Path,
        config: StoreConfig,
    ) -> Result<(Self, StoreDriver, StoreOpened), StoreOpenError> {
        Self::open_inline_apart(disk, dir, &dir.join(WAL_FOLDER), config)
    }

    /// [`Store::open_apart`] without threads.
    ///
    /// # Errors
    /// As [`Store::open`].
    pub fn open_inline_apart(
        disk: Arc<dyn Disk>,
        dir: &Path,
        wal: &Path,
        config: StoreConfig,
    ) -> Result<(Self, StoreDriver, StoreOpened), StoreOpenError> {
        let (writer, wal, opened) = open::open_inline(disk, dir, wal, config)?;
        let store = Self::new(Arc::clone(writer.shared()), None);
        Ok((store, StoreDriver::new(writer, wal), opened))
    }

    fn new(shared: Arc<Shared>, threads: Option<Threads>) -> Self {
        Self { inner: Arc::new(Inner { shared, threads: Mutex::new(threads) }) }
    }

    fn shared(&self) -> &Arc<Shared> {
        &self.inner.shared
    }

    /// The handle of a segment, which may be new. Does not access the disk: a segment is loaded at
    /// its first use.
    #[must_use]
    pub fn segment(&self, id: SegmentId) -> Arc<Segment> {
        self.shared().segment(id)
    }

    /// As [`Store::segment`], with a named holder, which the status of deletions shows.
    #[must_use]
    pub fn segment_for(&self, id: SegmentId, purpose: Purpose, whose: Option<HeldFor>) -> Held {
        self.segment(id).held_for(purpose, whose)
    }

    /// Resolves when fewer bytes than [`StoreConfig::tail_bytes_max`] wait to be written, and
    /// batches fill at most half of the WAL's queue. Appends should wait for this first.
    pub const fn room(&self) -> Room<'_> {
        Room { store: self }
    }

    /// Stores a control record, a small value under `key`, and replaces the old one. `done` is
    /// called when it is durable.
    ///
    /// # Errors
    /// [`ControlError`]; the record has not changed.
    pub fn put_control(&self, key: u32, value: Bytes, done: Done) -> Result<(), ControlError> {
        self.shared().put_control(key, value, done)
    }

    /// The newest value of [`Store::put_control`] for `key`, durable or not.
    #[must_use]
    pub fn control(&self, key: u32) -> Option<Bytes> {
        self.shared().controls.get(key)
    }

    /// Why the store has stopped, if it has.
    #[must_use]
    pub fn failed(&self) -> Option<StoreFailed> {
        let wal = || self.shared().wal.failed().map(StoreFailed::Wal);
        self.shared().failed().or_else(wal)
    }

    /// The segments in which loading, a read or the recovery has found damage since the last call.
    #[must_use]
    pub fn take_damaged(&self) -> Vec<SegmentId> {
        std::mem::take(&mut *self.shared().damaged.lock()).into_iter().collect()
    }

    /// The segments that were sealed without a digest since the last call, with their sizes. A
    /// [check](Segment::check) computes it, and [`Segment::rewrite_index`] stores it.
    #[must_use]
    pub fn take_without_digest(&self) -> Vec<(SegmentId, u64)> {
        std::mem::take(&mut *self.shared().without_digest.lock())
    }

    /// Whether appends are refused because only the disk's reserve is left.
    #[must_use]
    pub fn disk_full(&self) -> bool {
        self.shared().reserve.is_used_up()
    }

    /// Creates all files of the write-ahead log now. A new store has only the start of the first
    /// one, and creates the rest when it is used.
    pub fn make_all_files(&self) {
        self.shared().wal.make_all_files();
    }

    /// Sets which batches are written straight to their files. A store begins with none.
    pub fn set_direct_writes(&self, which: DirectWrites) {
        self.shared().direct.set_mode(which);
    }

    /// Sets the internal topics. Appends to them may use the reserve down to a quarter of it (64
    /// MiB at most).
    pub fn set_internal_topics(&self, topics: impl IntoIterator<Item = TopicId>) {
        *self.shared().internal.write() = topics.into_iter().collect();
    }

    /// The free space of the store's file system. May wait for the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn free_bytes(&self) -> std::io::Result<u64> {
        self.shared().disk.free_bytes(&self.shared().dir)
    }

    /// Sets the rate that [`Segment::pause_after`] leaves to all background work together.
    pub fn set_background_rate_min(&self, bytes_per_s: u64) {
        self.shared().background.set_rate_min(bytes_per_s);
    }

    /// The sum of the pauses that [`Segment::pause_after`] has returned.
    #[must_use]
    pub fn background_paused(&self) -> std::time::Duration {
        self.shared().background.paused()
    }

    /// The store's current figures.
    #[must_use]
    pub fn stats(&self) -> StoreStats {
        let shared = self.shared();
        let mut wal = shared.wal.stats();
        let (queued_bytes, refused_full, age) = shared.direct.backlog();
        // Appends wait for both alike.
        wal.queued_bytes += queued_bytes;
        wal.refused_full += refused_full;
        wal.oldest_flush_age = wal.oldest_flush_age.max(age);
        StoreStats {
            wal,
            direct: shared.direct.stats(),
            read_ahead_bytes: 0,
            tail_bytes: shared.budget.held(),
            unwritten_bytes: shared.budget.unwritten(),
            open_files: shared.files.count(),
            handles: shared.handles(),
            disk_full: self.disk_full(),
            room_bytes: shared.reserve.room(),
            deletions: shared.deletions.stats(),
        }
    }

    /// Closes the store: refuses new appends, writes and flushes everything, and leaves a WAL from
    /// which the next start replays nothing. Other clones return [`StoreFailed::Closed`].
    ///
    /// # Errors
    /// Why the store could not write everything. The next start recovers the rest from the WAL.
    pub fn close(self) -> Result<(), StoreFailed> {
        let Some(threads) = self.inner.threads.lock().take() else {
            return Err(StoreFailed::Closed);
        };
        let shared = Arc::clone(self.shared());
        shared.closed.store(true, Ordering::Release);
        shared.budget.wake_all();
        let drained = wait_for_wal(&shared);
        let writer = threads.join();
        let finished =
            drained.and_then(|_| finish_writing(&mut writer.ok_or(StoreFailed::Closed)?));
        // Also after a failure: this process may open the directory again.
        shared.wal.clone().close();
        finished
    }
}

/// Waits until everything that was appended is durable.
fn wait_for_wal(shared: &Shared) -> Result<Lsn, StoreFailed> {
    let (sender, outcome) = mpsc::sync_channel(1);
    shared.append_mark(|| {
        let sender = sender.clone();
        Box::new(move |result| {
            // The receiver is gone when an earlier mark has answered already.
            let _sent = sender.send(result);
        })
    })?;
    drop(sender);
    // The WAL calls `done`, or drops it if its thread panics.
    let result = outcome.recv().map_err(|_dropped| StoreFailed::Closed)?;
    let lsn = result?;
    shared.progress.durable_up_to(lsn);
    Ok(lsn)
}

/// Takes the last checkpoint. The store is closed for appends, and everything in the WAL is
/// durable.
fn finish_writing(writer: &mut Writer) -> Result<(), StoreFailed> {
    writer.flush_all()?;
    writer.restore_deleted();
    writer.store_indexes()?;
    let checkpoint = writer.begin_checkpoint()?.free_all();
    checkpoint.finish(writer.shared())
}

impl Drop for Inner {
    fn drop(&mut self) {
        if let Some(threads) = self.threads.get_mut().take() {
            self.shared.closed.store(true, Ordering::Release);
            // Without a clean close the next start recovers from the WAL what was not written.
            drop(threads.join());
            // Queued entries hold segments, and segments hold the WAL, so it would never end by
            // itself. It must end before the directory is opened again.
            self.shared.wal.clone().close();
        }
        self.shared.progress.forget_all();
        self.shared.being_read.close();
    }
}
