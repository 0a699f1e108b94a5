//! Carries out the rounds of direct writes, one step at a time. One thread owns it, or the
//! simulation, which may cut the power between any two steps.
//!
//! If a write or flush fails, the store stops, and the waiting batches go through the WAL.

use std::{
    collections::{BTreeMap, BTreeSet},
    io, mem,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use walrus_types::SegmentId;

use super::{
    cost::Cost,
    queue::{self, Waiting},
    round::{self, Limits},
};
use crate::{
    disk::{DiskFile, OpenMode},
    planted,
    store::{
        entry,
        pages::PageWriter,
        segment::{
            Segment, StoreFailed,
            path::{self, FileKind},
            sizes::{in_file, in_memory},
        },
        shared::Shared,
        unsynced::failed,
        write_rate::WriteRate,
    },
    wal::{Completion, Entry, WalStats},
};

type Queued = queue::Queued<Arc<Segment>>;

/// After this time without a round the buffer is freed, and the disk is measured again.
const IDLE: Duration = Duration::from_secs(10);

/// The progress of the current round.
#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    /// The announcements of these segments are durable, or on their way through the WAL.
    Announced { segments: Vec<SegmentId> },
    /// The files are written and not flushed.
    Written(Written),
}

#[derive(Debug)]
struct Written {
    entries: usize,
    /// The files, each with the position up to which it has the log.
    files: BTreeMap<SegmentId, (Arc<dyn DiskFile>, u64)>,
    /// Segments whose files may have names that are not durable.
    new: Vec<Arc<Segment>>,
    bytes: u64,
    since: Instant,
}

/// Writes batches straight to their segments' files.
#[derive(Debug)]
pub(crate) struct DirectWriter {
    shared: Arc<Shared>,
    stage: Stage,
    pages: PageWriter,
    write_rate: WriteRate,
    began: Instant,
}

impl DirectWriter {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        let write_rate = WriteRate::new(shared.config.past_cache_bytes_per_s);
        let stage = Stage::Idle;
        let pages = PageWriter::default();
        let began = Instant::now();
        Self { shared, stage, pages, write_rate, began }
    }

    /// Takes steps until the store stops.
    pub(crate) fn run(&mut self) {
        let shared = Arc::clone(&self.shared);
        loop {
            while self.step() {}
            let mut queued = shared.direct.queued.lock();
            if queued.stop && queued.waiting.is_empty() {
                return;
            }
            if !queued.waiting.is_empty() && (queued.announcing == 0 || queued.stop) {
                continue;
            }
            if !queued.cost.is_measured() {
                shared.direct.changed.wait(&mut queued);
            } else if shared.direct.changed.wait_for(&mut queued, IDLE).timed_out() {
                queued.cost = Cost::default();
                self.pages = PageWriter::default();
            }
        }
    }

    /// Takes the next step; returns whether there was one.
    pub(crate) fn step(&mut self) -> bool {
        let shared = Arc::clone(&self.shared);
        let mut queued = shared.direct.queued.lock();
        let must_end = queued.stop || queued.has_failed || shared.check_files().is_err();
        if queued.waiting.is_empty() || (queued.announcing > 0 && !must_end) {
            return false;
        }
        let stepped = match mem::take(&mut self.stage) {
            _ if must_end => {
                let entries = queued.waiting.len();
                drop(queued);
                self.pass_on(entries, &BTreeMap::new(), false);
                Ok(())
            }
            Stage::Idle => {
                queued.cost.follow(shared.wal.overlapping_flush());
                let plain = self.announce(&mut queued);
                drop(queued);
                self.pass_on(plain, &BTreeMap::new(), false);
                Ok(())
            }
            Stage::Announced { segments } => {
                assert_eq!(queued.announcing, 0, "a file grows before its announcement is durable");
                let round = round::plan(queued.items(), &segments, self.limits(&queued));
                for id in round.segments.keys() {
                    assert!(segments.contains(id), "{id} is written without an announcement");
                    debug_assert!(!queued.removals.cover(*id), "a replay could truncate {id}");
                }
                let last = |index: usize| queued.waiting[index].batch.clone();
                let ends = round.segments.values().filter_map(|batches| last(batches.end - 1));
                let ends: Vec<_> =
                    ends.map(|(segment, batch)| (segment, batch.end.position)).collect();
                drop(queued);
                self.write(round.entries, ends).map(|written| self.stage = Stage::Written(written))
            }
            Stage::Written(written) => {
                drop(queued);
                self.flush(&written).map(|()| self.pass_on(written.entries, &written.files, true))
            }
        };
        shared.direct.queued.lock().disk_since = None;
        if let Err(failed) = stepped {
            shared.fail(failed);
        }
        true
    }

    fn limits(&self, queued: &Queued) -> Limits {
        let wal_bytes = in_file(self.shared.wal.entry_bytes_max() / 2);
        let bytes = queued.cost.round_bytes();
        let is_together = queued.cost.flushes_together();
        let file_bytes = if is_together { bytes } else { 2 * queued.cost.least_bytes() };
        Limits { bytes, wal_bytes, file_bytes }
    }

    /// Announces the segments of the next round. If it has none, returns the number of its entries.
    fn announce(&mut self, queued: &mut Queued) -> usize {
        let limits = self.limits(queued);
        let wal = &self.shared.wal;
        let wanted = round::wanted(queued.items(), limits);
        let segments: Vec<_> = wanted.keys().copied().collect();
        let round = round::plan(queued.items(), &segments, limits);
        if round.segments.is_empty() {
            return round.entries;
        }
        // An old announcement could keep the WAL from making room for the round's own entries.
        let WalStats { ring_used_bytes, queued_bytes, ring_bytes, .. } = wal.stats();
        if ring_used_bytes + queued_bytes > ring_bytes / 4 {
            queued.announced.expire();
        }
        queued.announced.begin_round();
        let new = wanted.into_iter().filter(|(id, _)| !queued.announced.is_standing(*id));
        let entries: Vec<_> = new
            .filter_map(|(id, first)| {
                let (_, first) = queued.waiting[first].batch.as_ref()?;
                let is_left_out = planted::is("direct-unannounced");
                let entry =
                    if is_left_out { entry::mark() } else { entry::announce(id, first.spot) };
                Some((entry, self.on_announced(id)))
            })
            .collect();
        let count = entries.len();
        if count > 0 {
            match wal.append_admitted(entries) {
                Ok(()) => queued.announcing = count,
                Err(_stopped) => queued.has_failed = true,
            }
        }
        self.stage = Stage::Announced { segments };
        0
    }

    fn on_announced(&self, id: SegmentId) -> Completion {
        let shared = Arc::clone(&self.shared);
        let since = Instant::now();
        Completion::new(move |result| {
            let mut queued = shared.direct.queued.lock();
            match result {
                // Before a later group counts as durable, which lets a checkpoint release this one.
                Ok(lsn) => queued.announced.durable(id, lsn),
                Err(_) => queued.has_failed = true,
            }
            queued.announcing -= 1;
            if queued.announcing == 0 {
                queued.cost.flushed(since.elapsed());
                shared.direct.changed.notify_all();
            }
        })
    }

    /// Writes the whole pages of each segment up to its position.
    fn write(
        &mut self,
        entries: usize,
        ends: Vec<(Arc<Segment>, u64)>,
    ) -> Result<Written, StoreFailed> {
        let shared = Arc::clone(&self.shared);
        let since = Instant::now();
        let mut written =
            Written { entries, files: BTreeMap::new(), new: Vec::new(), bytes: 0, since };
        for (segment, end) in ends {
            self.uses_disk();
            // A deletion waits for this lock, so that no file is created again after it.
            let _not_deleted = shared.writing_directly.lock();
            let _alone = segment.file_lock();
            let Some(mut piece) = segment.take_pages(end) else { continue };
            let id = segment.id();
            assert!(piece.unwritten.end <= end, "{id}: bytes after {end} would have no entry");
            let nameless = segment.try_to_restore();
            let path = path::file(&shared.dir, id, FileKind::Log);
            let bytes = piece.unwritten_bytes();
            let past_cache = self.write_rate.write(bytes, self.began.elapsed());
            let past_cache = past_cache && nameless.is_none();
            let file = nameless.map_or_else(|| self.create(&path), Ok);
            let file = file.map_err(|source| failed(&path, "opened", source))?;
            // Only a file that the store keeps open can be restored after a deletion.
            shared.files.get(id).map_err(|source| failed(&path, "opened", source))?;
            let pages = past_cache.then(|| shared.disk.open_past_cache(&path)).transpose();
            let pages = pages.map_err(|source| failed(&path, "opened", source))?;
            let wrote = self.pages.write(&*file, pages.as_deref(), &mut piece);
            wrote.map_err(|source| failed(&path, "written", source))?;
            written.files.insert(id, (file, piece.unwritten.end));
            written.bytes += bytes;
            if segment.pages_written(piece) {
                written.new.push(Arc::clone(&segment));
            }
        }
        Ok(written)
    }

    /// Opens a log for this round alone: a flush reports an error once for each descriptor, and the
    /// checkpoint must see it too.
    fn create(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        let disk = &self.shared.disk;
        match (disk.open(path, OpenMode::Create), path.parent()) {
            (Err(error), Some(dir)) if error.kind() == io::ErrorKind::NotFound => {
                disk.create_dir_all(dir)?;
                disk.open(path, OpenMode::Create)
            }
            (opened, _) => opened,
        }
    }

    /// Flushes each file by itself: a flush of the file system would wait for all other files too.
    fn flush_files(&self, written: &Written) -> Result<(), StoreFailed> {
        let Shared { dir, disk, direct, .. } = &*self.shared;
        let not_flushed =
            |id, source| failed(&path::file(dir, id, FileKind::Log), "flushed", source);
        let is_together = direct.queued.lock().cost.flushes_together();
        if is_together && written.files.len() > 1 {
            self.uses_disk();
            let files: Vec<_> = written.files.values().map(|(file, _)| Arc::clone(file)).collect();
            for (id, flushed) in written.files.keys().zip(disk.sync_side_by_side(&files)) {
                flushed.map_err(|source| not_flushed(*id, source))?;
            }
            return Ok(());
        }
        for (id, (file, _)) in &written.files {
            let since = self.uses_disk();
            file.sync().map_err(|source| not_flushed(*id, source))?;
            direct.queued.lock().cost.flushed(since.elapsed());
        }
        Ok(())
    }

    /// Makes the files of a round durable, with their names.
    fn flush(&self, written: &Written) -> Result<(), StoreFailed> {
        let Shared { dir, disk, direct, .. } = &*self.shared;
        if !planted::is("direct-unflushed") {
            self.flush_files(written)?;
        }
        let took = written.since.elapsed();
        let mut dirs = BTreeSet::<PathBuf>::new();
        for segment in &written.new {
            if planted::is("direct-name-unflushed") {
                break;
            }
            let lowest = path::partition_dir(dir, segment.id().partition);
            dirs.extend(
                lowest.ancestors().take_while(|above| above.starts_with(dir)).map(PathBuf::from),
            );
        }
        for directory in dirs {
            self.uses_disk();
            match disk.sync_dir(&directory) {
                // The partition was deleted.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                synced => synced.map_err(|source| failed(&directory, "flushed", source))?,
            }
        }
        written.new.iter().for_each(|segment| segment.name_made_durable());
        let mut queued = direct.queued.lock();
        let files = in_file(written.files.len());
        if files > 0 {
            queued.cost.written(files, written.bytes, took);
        }
        queued.stats.flushes += files;
        Ok(())
    }

    fn uses_disk(&self) -> Instant {
        *self.shared.direct.queued.lock().disk_since.insert(Instant::now())
    }

    /// Passes the first entries to the WAL, without the bytes that are durable in `files`.
    fn pass_on(
        &self,
        entries: usize,
        files: &BTreeMap<SegmentId, (Arc<dyn DiskFile>, u64)>,
        ends_hold: bool,
    ) {
        if entries == 0 {
            return;
        }
        let mut queued = self.shared.direct.queued.lock();
        let Queued { waiting, bytes, stats, .. } = &mut *queued;
        let mut passed: Vec<(Entry, Completion)> = Vec::with_capacity(entries);
        for Waiting { mut entry, done, batch, .. } in waiting.drain(..entries) {
            *bytes -= entry.bytes();
            if let Some((segment, batch)) = batch
                && let Some((_, in_file_to)) = files.get(&segment.id())
                && batch.spot.position < *in_file_to
            {
                let direct = batch.end.position.min(*in_file_to) - batch.spot.position;
                stats.bytes += direct;
                let rest = entry.body.slice(in_memory(direct)..);
                entry = entry::direct(segment.id(), batch.spot, batch.end, rest);
            }
            passed.push((entry, done));
        }
        if ends_hold && let Some((entry, done)) = passed.pop() {
            let shared = Arc::clone(&self.shared);
            let done = Completion::new(move |result| {
                if result.is_ok() {
                    shared.direct.queued.lock().announced.end_round();
                }
                done.report(result);
            });
            passed.push((entry, done));
        }
        let refused = self.shared.wal.append_admitted(passed);
        drop(queued);
        if let Err((why, entries)) = refused {
            for (_, done) in entries {
                done.report(Err(why.clone()));
            }
        }
    }
}
