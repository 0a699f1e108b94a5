//! The background writer writes the hot tail to segment files, and takes checkpoints, which flush
//! the files and release the WAL.
//!
//! A checkpoint notes how far the WAL is durable, writes everything up to there, flushes the
//! written files, and releases the WAL below the noted group. One thread writes, a second one waits
//! for the flush, so that writing continues and the hot tail stays small. `schedule.rs` decides when.
//! A failed write or flush is final.

use std::{
    collections::VecDeque,
    mem,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use walrus_types::SegmentId;

use super::{
    pages::PageWriter,
    progress::NewWork,
    schedule::Backlog,
    segment::{
        IndexWhen, Piece, Segment, StoreFailed, Swept,
        path::{self, FileKind},
        sizes::in_file,
        state_file,
    },
    shared::Shared,
    unsynced::{Unsynced, failed},
    write_rate::WriteRate,
};
use crate::{disk::DiskFile, planted, wal::Lsn};

/// About the size of the piece that is written to one segment at once.
const PIECE_BYTES: u64 = 1 << 20;
/// When enough bytes wait in all, segments with less than this are not written yet.
const PIECE_BYTES_MIN: u64 = 128 << 10;
/// Batches up to this size are copied into one buffer; larger ones are written directly.
const COPIED_BYTES_MAX: usize = 64 << 10;
/// From this size on, a piece starts its way to the disk at once.
const FLUSHED_EARLY_MIN: u64 = 32 << 10;
/// From this size on, a piece that should not stay in the page cache is not copied there either. The
/// writer then waits for the disk, which would hold smaller pieces up.
const WITHOUT_CACHE_MIN: u64 = 256 << 10;
/// The size of the buffer, and of one write.
const STEP_BYTES: usize = 256 << 10;

const _: () = assert!(PIECE_BYTES_MIN < PIECE_BYTES && COPIED_BYTES_MAX <= STEP_BYTES);

/// Which segments are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flush {
    /// Segments with many bytes, or with something small that is not delayed.
    Large,
    /// All segments with anything to write.
    All,
}

/// The files to be flushed before the WAL is released below a group.
#[derive(Debug)]
pub(super) struct Checkpoint {
    below: Lsn,
    unsynced: Unsynced,
}

/// The background writer. One thread owns it.
#[derive(Debug)]
pub(super) struct Writer {
    shared: Arc<Shared>,
    /// Segments with something to write.
    list: Vec<Arc<Segment>>,
    /// Written batches that the hot tail may drop, oldest first: those of a segment before a
    /// position.
    evictable: VecDeque<(Arc<Segment>, u64)>,
    /// Segments in memory, for the next sweep.
    loaded: Vec<SegmentId>,
    /// The segments from recovery, which stay in memory until the first sweep.
    recovered: Vec<Arc<Segment>>,
    unsynced: Unsynced,
    /// The bytes written since the last checkpoint.
    written: u64,
    write_rate: WriteRate,
    began: Instant,
    scratch: Vec<u8>,
    pages: PageWriter,
}

impl Writer {
    pub(super) fn new(
        shared: Arc<Shared>,
        unsynced: Unsynced,
        recovered: Vec<Arc<Segment>>,
    ) -> Self {
        let list = Vec::new();
        let evictable = VecDeque::new();
        let loaded = Vec::new();
        let written = 0;
        let scratch = Vec::new();
        let write_rate = WriteRate::new(shared.config.past_cache_bytes_per_s);
        let began = Instant::now();
        Self {
            shared,
            list,
            evictable,
            loaded,
            recovered,
            unsynced,
            written,
            write_rate,
            began,
            scratch,
            pages: PageWriter::default(),
        }
    }

    pub(super) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    /// Takes over new work.
    pub(super) fn take(&mut self, work: NewWork) {
        self.list.extend(work.dirty);
        self.loaded.extend(work.loaded);
        if !work.dirs.is_empty() {
            // Segments were pruned: the writer must not hold their handles.
            self.evictable.retain(|(segment, to)| segment.has_tail_before(*to));
            self.recovered.retain(|segment| !segment.is_pruned());
        }
        for dir in work.dirs {
            self.unsynced.add_dir(dir);
        }
    }

    pub(super) fn has_list(&self) -> bool {
        !self.list.is_empty()
    }

    pub(super) fn backlog(&self) -> Backlog {
        let Shared { config, controls, ends, progress, wal, .. } = &*self.shared;
        let logged = wal.stats();
        Backlog {
            segments: self.list.len(),
            bytes: progress.durable_bytes(),
            has_unsynced: !self.unsynced.is_empty() || controls.has_changed() || ends.has_changed(),
            is_checkpoint_full: self.written >= config.checkpoint_bytes
                || self.unsynced.files() >= config.open_files_max,
            erasure_waits: wal.erasure_waits(),
            logged_entries: logged.entries,
            logged_bytes: logged.bytes,
        }
    }

    pub(super) fn holds_memory(&self) -> bool {
        !self.loaded.is_empty() || !self.recovered.is_empty()
    }

    /// Writes what is durable in the WAL of the segments in the list.
    pub(super) fn flush(&mut self, which: Flush) -> Result<(), StoreFailed> {
        self.shared.check_files()?;
        let list = mem::take(&mut self.list);
        for segment in list {
            let large = segment.durable_unwritten() >= PIECE_BYTES_MIN;
            let is_due = which == Flush::All || segment.has_marks_to_write();
            if is_due || large {
                self.write_segment(&segment, !is_due)?;
            }
            if !segment.leave_list() {
                self.list.push(segment);
            }
        }
        Ok(())
    }

    /// Keeps the limit of open files, however many segments one pass writes.
    fn make_room(&mut self) -> Result<(), StoreFailed> {
        self.unsynced.make_room(&*self.shared.disk, self.shared.config.open_files_max)
    }

    fn write_segment(&mut self, segment: &Arc<Segment>, may_wait: bool) -> Result<(), StoreFailed> {
        self.make_room()?;
        // The lock prevents that files are deleted while they are written, which would create them
        // again.
        let shared = Arc::clone(&self.shared);
        while {
            let _writing = shared.writing.lock();
            self.write_piece(segment, may_wait)?
        } {}
        let _writing = shared.writing.lock();
        if segment.has_marks_to_write() {
            // A sealed segment has no record of its end, so `restore_deleted` passes it over.
            let _alone = segment.file_lock();
            segment.try_to_restore();
        }
        segment.record_end();
        self.write_state(segment)?;
        self.write_index(segment, IndexWhen::Worthwhile)
    }

    /// Writes the next piece; returns false when there is none.
    fn write_piece(&mut self, segment: &Arc<Segment>, may_wait: bool) -> Result<bool, StoreFailed> {
        let alone = segment.file_lock();
        let Some(mut piece) = segment.take_piece(PIECE_BYTES, may_wait) else {
            return Ok(false);
        };
        let id = segment.id();
        let shared = Arc::clone(&self.shared);
        let path = || path::file(&shared.dir, id, FileKind::Log);
        let is_large = piece.unwritten_bytes() >= WITHOUT_CACHE_MIN.min(shared.config.flush_bytes);
        let may_use_name = is_large && segment.try_to_restore().is_none();
        let file = self.unsynced.log(&*shared.disk, &shared.files, &shared.dir, id)?;
        if let Some(cut) = piece.file_cut {
            let cut_off = |source| failed(&path(), "cut", source);
            if file.len_bytes().map_err(cut_off)? > cut {
                file.set_len_bytes(cut).map_err(cut_off)?;
            }
        }
        self.write_batches(id, &*file, &mut piece, may_use_name)
            .map_err(|source| failed(&path(), "written", source))?;
        let at = piece.unwritten.start;
        let bytes = piece.unwritten_bytes();
        let written = segment.piece_written(piece);
        drop(alone);
        // Small pieces of many files are cheaper together, in the checkpoint.
        if bytes >= FLUSHED_EARLY_MIN {
            file.begin_flush(at, bytes);
        }
        if written.start == 0 {
            // A direct write may have created the file, and not flushed its name yet.
            self.unsynced.add_dirs(&shared.dir, &path::partition_dir(&shared.dir, id.partition));
        }
        self.written += written.end - written.start;
        self.evictable.push_back((Arc::clone(segment), written.end));
        self.evict();
        Ok(true)
    }

    /// Writes the batches of a piece. Each part is hashed just before it is written, while it is in
    /// the processor's cache. With `may_use_name`, the file is opened again to bypass the page cache.
    fn write_batches(
        &mut self,
        id: SegmentId,
        file: &dyn DiskFile,
        piece: &mut Piece,
        may_use_name: bool,
    ) -> std::io::Result<()> {
        let mut at = piece.at;
        let past_cache = self.write_rate.write(piece.unwritten_bytes(), self.began.elapsed());
        let Shared { disk, dir, .. } = &*self.shared;
        if past_cache && may_use_name {
            let pages = disk.open_past_cache(&path::file(dir, id, FileKind::Log))?;
            return self.pages.write(file, Some(&*pages), piece);
        }
        let mut write = |piece: &mut Piece, bytes: &[u8]| {
            for step in bytes.chunks(STEP_BYTES) {
                match piece.pass(at, step) {
                    (_, []) => {}
                    (at, bytes) if past_cache => file.write_past_cache_at(bytes, at)?,
                    (at, bytes) => file.write_at(bytes, at)?,
                }
                at += in_file(step.len());
            }
            std::io::Result::Ok(())
        };
        let scratch = &mut self.scratch;
        scratch.clear();
        for batch in mem::take(&mut piece.batches) {
            let large = batch.len() > COPIED_BYTES_MAX;
            if large || scratch.len() + batch.len() > STEP_BYTES {
                write(piece, scratch)?;
                scratch.clear();
            }
            if large {
                write(piece, &batch)?;
            } else {
                scratch.extend_from_slice(&batch);
            }
        }
        write(piece, scratch)?;
        assert_eq!(at, piece.unwritten.end, "all batches of a piece are written");
        Ok(())
    }

    fn write_state(&mut self, segment: &Arc<Segment>) -> Result<(), StoreFailed> {
        let Some((number, bytes)) = segment.take_state() else {
            return Ok(());
        };
        self.replace_state(segment.id(), &bytes)?;
        segment.state_written(number);
        Ok(())
    }

    /// Replaces the state file.
    fn replace_state(&mut self, id: SegmentId, bytes: &Bytes) -> Result<(), StoreFailed> {
        let shared = Arc::clone(&self.shared);
        let path = path::file(&shared.dir, id, FileKind::State);
        let fresh = path.with_extension("state.new");
        let file = self.unsynced.make(&*shared.disk, &shared.dir, &fresh)?;
        let written = file
            .set_len_bytes(0)
            .and_then(|()| file.write_at(&state_file::encode(bytes), 0))
            .and_then(|()| shared.disk.rename(&fresh, &path));
        written.map_err(|source| failed(&path, "written", source))?;
        // Until the checkpoint the WAL has the state too.
        self.unsynced.add(path, file);
        Ok(())
    }

    fn write_index(&mut self, segment: &Arc<Segment>, when: IndexWhen) -> Result<(), StoreFailed> {
        if segment.lacks_index()
            && let Err(error) = segment.load()
        {
            tracing::warn!(
                segment = %segment.id(), %error,
                "cannot write the index of a sealed segment; reads scan its log instead"
            );
            segment.give_up_footer();
        }
        let Some(write) = segment.take_index(when) else {
            return Ok(());
        };
        let shared = Arc::clone(&self.shared);
        let path = path::file(&shared.dir, segment.id(), FileKind::Index);
        let file = self.unsynced.make(&*shared.disk, &shared.dir, &path)?;
        // Bytes after the intact blocks are left from a torn write.
        let written =
            file.set_len_bytes(write.at).and_then(|()| file.write_at(&write.bytes, write.at));
        written.map_err(|source| failed(&path, "written", source))?;
        segment.index_written(&write);
        self.unsynced.add(path, file);
        Ok(())
    }

    /// Drops written batches from the hot tail, oldest first, until it is small enough.
    fn evict(&mut self) {
        while self.shared.budget.keeps_too_much()
            && let Some((segment, to)) = self.evictable.pop_front()
        {
            segment.evict(to);
        }
    }

    /// Writes everything that is durable in the WAL now, and returns the files to be flushed for
    /// it.
    pub(super) fn begin_checkpoint(&mut self) -> Result<Checkpoint, StoreFailed> {
        // In this order: an announcement holds its group before a later one is durable.
        let below = self.shared.direct.begin_checkpoint(self.shared.progress.durable());
        self.flush_all()?;
        self.written = 0;
        if planted::is("released-before-flush") {
            self.shared.wal.release(below);
        }
        Ok(Checkpoint { below, unsynced: mem::take(&mut self.unsynced) })
    }

    /// Restores the logs of open segments that somebody has deleted, and has sealed ones checked.
    pub(super) fn restore_deleted(&self) {
        let shared = &self.shared;
        for id in shared.files.deleted() {
            let segment = shared.segment(id);
            let _writing = shared.writing.lock();
            // A deletion by the store forgets the end first, so no such log comes back.
            if shared.ends.get(id).is_some() {
                let _alone = segment.file_lock();
                segment.try_to_restore();
            } else {
                shared.note_damage(id);
            }
        }
    }

    /// Frees the memory of segments that were not used since the last sweep.
    pub(super) fn sweep(&mut self) -> Result<(), StoreFailed> {
        self.restore_deleted();
        self.recovered.clear();
        self.pages = PageWriter::default();
        self.loaded.sort_unstable();
        self.loaded.dedup();
        let mut still = Vec::new();
        for id in mem::take(&mut self.loaded) {
            let Some(segment) = self.shared.segment_in_use(id) else {
                continue;
            };
            let swept = segment.sweep();
            if swept == Swept::StoreIndex {
                self.make_room()?;
                let shared = Arc::clone(&self.shared);
                let _writing = shared.writing.lock();
                self.write_index(&segment, IndexWhen::All)?;
            }
            if swept != Swept::Idle {
                still.push(id);
            }
        }
        self.loaded.extend(still);
        self.shared.being_read.release(|segment| !segment.is_in_memory());
        self.evictable.retain(|(segment, to)| segment.has_tail_before(*to));
        Ok(())
    }

    /// Writes everything that the WAL has reported as durable.
    pub(super) fn flush_all(&mut self) -> Result<(), StoreFailed> {
        let work = self.shared.progress.wait_for_work(Duration::ZERO, true);
        self.take(work);
        self.flush(Flush::All)
    }

    /// Stores the indexes in memory that make the next start quicker.
    pub(super) fn store_indexes(&mut self) -> Result<(), StoreFailed> {
        for segment in self.shared.segments_in_use(|_| true) {
            if segment.has_index_worth_storing() {
                self.make_room()?;
                self.write_index(&segment, IndexWhen::All)?;
            }
        }
        Ok(())
    }
}

impl Checkpoint {
    /// Flushes the files, then releases the WAL.
    pub(super) fn finish(self, shared: &Shared) -> Result<(), StoreFailed> {
        let Self { below, mut unsynced } = self;
        shared.ends.save(&*shared.disk, &shared.dir, below, &mut unsynced)?;
        unsynced.sync(&*shared.disk)?;
        shared.save_controls()?;
        // A failed flush of a direct write may have lost bytes of this checkpoint.
        shared.check_files()?;
        shared.wal.release(below);
        shared.direct.released(below);
        Ok(())
    }

    /// Makes the checkpoint release the whole WAL. Nothing may be appended any more.
    pub(super) fn free_all(mut self) -> Self {
        self.below = self.below.next();
        self
    }
}

/// The directory of a file that was deleted, for the next checkpoint.
pub(super) fn parent(path: &Path) -> PathBuf {
    path.parent().map(PathBuf::from).unwrap_or_default()
}
