//! Deletes segments, partitions and topics, and lists those on disk.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    io,
    path::Path,
    sync::{Arc, Weak},
    time::Instant,
};

use walrus_types::{SegmentId, TimestampMs, TopicId, TopicPartition};

use super::{
    Store, entry,
    pruned::Pruned,
    removal::Removal,
    retained::{self, RetainedLimit, RetainedStats},
    segment::{
        Segment, StoreFailed,
        path::{self, FileKind},
    },
    shared::Shared,
    writer::parent,
};
use crate::{
    disk::{DiskFile, OpenMode},
    wal::{AppendRefused, Done, Erasure},
};

/// Why files were not deleted, or not all of them.
#[derive(Debug, thiserror::Error)]
pub enum RemoveError {
    /// The files are deleted, but the WAL's queue was full, and a crash may bring some back. Try
    /// again.
    #[error("the write-ahead log's queue is full; try again")]
    Busy,
    /// A file could not be deleted.
    #[error("deleting the files of {what} failed: {source}")]
    Io {
        /// The segment, partition or topic.
        what: String,
        /// The error of the system.
        source: io::Error,
    },
    /// The files are deleted, but the store has stopped, and a restart may bring some back.
    #[error(transparent)]
    Failed(#[from] StoreFailed),
}

impl Store {
    /// Deletes a segment's files. A read in progress finishes. Blocks on the disk. Repeating it
    /// does no harm.
    ///
    /// # Errors
    /// [`RemoveError`]; [`StoreStats::deletions`](super::StoreStats::deletions) lists what is left.
    pub fn prune(&self, id: SegmentId) -> Result<(), RemoveError> {
        self.remove(Removal::Segment(id), None)
    }

    /// As [`Store::prune`] at the time `at`, but the log file stays on disk until
    /// [`Store::delete_retained`] deletes it. It lacks batches that the background writer had not
    /// written yet.
    ///
    /// # Errors
    /// As [`Store::prune`].
    pub fn prune_and_retain(&self, id: SegmentId, at: TimestampMs) -> Result<(), RemoveError> {
        self.remove(Removal::Segment(id), Some(at))
    }

    /// Deletes all segments of a partition. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Store::prune`].
    pub fn remove_partition(&self, partition: TopicPartition) -> Result<(), RemoveError> {
        self.remove(Removal::Partition(partition), None)
    }

    /// Deletes all segments of a topic. Blocks on the disk.
    ///
    /// # Errors
    /// As [`Store::prune`].
    pub fn remove_topic(&self, topic: TopicId) -> Result<(), RemoveError> {
        self.remove(Removal::Topic(topic), None)
    }

    fn remove(&self, what: Removal, keep_at: Option<TimestampMs>) -> Result<(), RemoveError> {
        let shared = self.shared();
        shared.mark_pruned_where(|there| what.covers(*there));
        shared.ends.forget(what);
        let recorded = shared.record(what);
        let kept = match (what, keep_at) {
            (Removal::Segment(id), Some(at)) => shared.keep_log(id, at),
            _ => Ok(()),
        };
        let kept = kept.map_err(|source| RemoveError::Io { what: what.to_string(), source });
        let removed = kept.and_then(|()| shared.unlink_all_of(what)).and(recorded);
        // A reader may have opened a log just before its unlink. A new segment with the same id
        // must not be written to that file.
        drop(shared.files.forget_where(|there| what.covers(*there)));
        if removed.is_ok() {
            shared.present.remove(what);
        }
        shared.deletions.outcome(what, removed.as_ref().err().map(ToString::to_string));
        removed
    }

    /// Erases in the background what the write-ahead log has so far. Every deletion does that; call
    /// it after a start, because the last process may have ended before it was done.
    pub fn erase_wal(&self) {
        self.shared().wal.erase();
    }

    /// How far the erasure of deleted records in the write-ahead log has come.
    pub fn wal_erasure(&self) -> Erasure {
        self.shared().wal.erasure()
    }

    /// The number and size of the log files of pruned segments. May wait for the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn retained(&self) -> io::Result<RetainedStats> {
        let shared = self.shared();
        shared.retained.stats((&shared.disk, &shared.dir))
    }

    /// Deletes the files that exceed a limit, and returns how many. Waits for the disk.
    ///
    /// # Errors
    /// The error of the disk; the next call tries the rest again.
    pub fn delete_retained(&self, limit: RetainedLimit) -> io::Result<usize> {
        let shared = self.shared();
        let freed = |bytes| shared.deletions.freed(1, bytes);
        let count = shared.retained.delete((&shared.disk, &shared.dir), limit, &freed)?;
        if count > 0 {
            shared.progress.unlinked_in(retained::folder(&shared.dir));
        }
        Ok(count)
    }

    /// The topics that have a directory. The broker deletes those that are not in the metadata.
    /// Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn topics_on_disk(&self) -> io::Result<Vec<TopicId>> {
        let entries = self.shared().disk.list(&self.shared().dir)?;
        let dirs = entries.iter().filter(|entry| entry.is_dir);
        Ok(dirs.filter_map(|entry| path::parse_topic(&entry.name)).collect())
    }

    /// The partitions of a topic that have a directory. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk. A topic without a directory has no partitions and is no error.
    pub fn partitions_on_disk(&self, topic: TopicId) -> io::Result<Vec<TopicPartition>> {
        let mut partitions = self.shared().partitions_of(topic)?;
        partitions.sort();
        Ok(partitions)
    }

    /// The segments of a partition that have a log file, oldest first. A segment whose batches are
    /// all in the hot tail has none yet. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk. A partition without a directory has no segments and is no error.
    pub fn segments_on_disk(&self, partition: TopicPartition) -> io::Result<Vec<SegmentId>> {
        let mut segments = self.shared().logs_on_disk(partition)?;
        segments.sort();
        Ok(segments)
    }

    /// Those of [`Store::segments_on_disk`] that have an index and a state too. Opens none of them.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn segments_with_state(&self, partition: TopicPartition) -> io::Result<Vec<SegmentId>> {
        let entries =
            list_or_none(self.shared(), &path::partition_dir(&self.shared().dir, partition))?;
        let names: BTreeSet<String> = entries.into_iter().map(|entry| entry.name).collect();
        let has_all = |id: &SegmentId| {
            FileKind::ALL.iter().all(|kind| names.contains(&path::name(*id, *kind)))
        };
        Ok(names
            .iter()
            .filter_map(|name| path::parse_log(partition, name))
            .filter(has_all)
            .collect())
    }

    /// Those of [`Store::segments_with_state`] whose logs have the size that `sizes` gives them.
    /// Reads none of these files. A log that cannot be opened does not count.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn complete_segments(
        &self,
        partition: TopicPartition,
        sizes: &BTreeMap<SegmentId, u64>,
    ) -> io::Result<Vec<SegmentId>> {
        let mut complete = Vec::new();
        for id in self.segments_with_state(partition)? {
            let Some(size) = sizes.get(&id) else { continue };
            let log = path::file(&self.shared().dir, id, FileKind::Log);
            let file = self.shared().disk.open(&log, crate::disk::OpenMode::Read);
            if file.and_then(|file| file.len_bytes()).is_ok_and(|bytes| bytes == *size) {
                complete.push(id);
            }
        }
        Ok(complete)
    }
}

fn list_or_none(shared: &Shared, dir: &Path) -> io::Result<Vec<crate::disk::DirEntry>> {
    match shared.disk.list(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed,
    }
}

impl Shared {
    /// Marks segments as pruned and closes their files. From now on nothing of them is written.
    fn mark_pruned_where(&self, which: impl Fn(&SegmentId) -> bool) {
        let segments = self.segments_in_use(&which);
        for segment in &segments {
            segment.mark_pruned();
            self.forget_pruned(segment);
        }
        self.being_read.release(|segment| which(&segment.id()));
        let mut logs = self.files.forget_where(&which);
        // Waits until the writers have finished a file that they may be writing.
        drop(self.writing.lock());
        drop(self.writing_directly.lock());
        logs.extend(self.files.forget_where(&which));
        self.deletions.pruned(pruned(&segments, logs));
    }

    /// Records the deletion in the WAL, so that a replay does not create the files again, and
    /// has the deleted batches erased there.
    fn record(self: &Arc<Self>, what: Removal) -> Result<(), RemoveError> {
        let done = self.on_logged(|shared| shared.wal.erase());
        self.direct.log_removal(what.entry(), done, what).map_err(|refused| match refused {
            AppendRefused::Full | AppendRefused::TooLarge { .. } => RemoveError::Busy,
            AppendRefused::Failed(failed) => RemoveError::Failed(failed.into()),
        })
    }

    /// Appends a mark, so that the next checkpoint releases all groups before it.
    pub(super) fn advance_wal(self: &Arc<Self>) {
        // The entries of a full queue do the same, and a WAL that has stopped has reported it.
        let _queued = self.direct.log(entry::mark(), self.on_logged(|_| {}));
    }

    /// The `done` of an entry that nobody waits for.
    fn on_logged(self: &Arc<Self>, then: fn(&Self)) -> Done {
        let shared = Arc::clone(self);
        Box::new(move |result| {
            if let Ok(lsn) = result {
                shared.progress.durable_up_to(lsn);
                then(&shared);
            }
        })
    }

    /// Appends a mark; its `done` is called when all entries before it are durable.
    pub(super) fn append_mark(&self, done: impl Fn() -> Done) -> Result<(), StoreFailed> {
        loop {
            match self.direct.log(entry::mark(), done()) {
                Ok(()) => return Ok(()),
                Err(AppendRefused::Failed(failed)) => return Err(failed.into()),
                // The store is closing: the queue empties and gets no other entries.
                Err(AppendRefused::Full | AppendRefused::TooLarge { .. }) => {
                    std::thread::sleep(std::time::Duration::from_millis(1));
                }
            }
        }
    }

    /// Moves the log of a segment that was pruned at `at` to the retained files, if it exists.
    fn keep_log(&self, id: SegmentId, at: TimestampMs) -> io::Result<()> {
        if self.retained.keep((&self.disk, &self.dir), id, at)? {
            self.progress.unlinked_in(retained::folder(&self.dir));
        }
        Ok(())
    }

    fn unlink_all_of(&self, what: Removal) -> Result<(), RemoveError> {
        let io_error = |source| RemoveError::Io { what: what.to_string(), source };
        let removed = match what {
            Removal::Segment(id) => self.unlink_segment(id),
            Removal::Partition(partition) => {
                self.unlink_dir(&path::partition_dir(&self.dir, partition), self.logs_of(partition))
            }
            Removal::Topic(topic) => {
                let partitions = self.partitions_of(topic).unwrap_or_default();
                let logs = partitions.into_iter().flat_map(|partition| self.logs_of(partition));
                self.unlink_dir(&path::topic_dir(&self.dir, topic), logs.collect())
            }
        };
        removed.map_err(io_error)
    }

    fn unlink_segment(&self, id: SegmentId) -> io::Result<()> {
        for kind in FileKind::ALL {
            let path = path::file(&self.dir, id, kind);
            let bytes = if kind == FileKind::Log { self.measure(id) } else { None };
            match self.disk.remove_file(&path) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                removed => {
                    removed?;
                    if kind == FileKind::Log {
                        self.deletions.freed(1, bytes.unwrap_or(0));
                    }
                }
            }
        }
        self.progress.unlinked_in(path::partition_dir(&self.dir, id.partition));
        Ok(())
    }

    fn unlink_dir(&self, dir: &Path, logs: Vec<SegmentId>) -> io::Result<()> {
        let bytes = logs.iter().filter_map(|id| self.measure(*id)).sum();
        match self.disk.remove_dir_all(dir) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            removed => removed?,
        }
        self.deletions.freed(u64::try_from(logs.len()).unwrap_or(u64::MAX), bytes);
        self.progress.unlinked_in(parent(dir));
        Ok(())
    }

    /// The length of a log that will be deleted, for the statistics; `None` when it cannot be read.
    fn measure(&self, id: SegmentId) -> Option<u64> {
        let log = self.disk.open(&path::file(&self.dir, id, FileKind::Log), OpenMode::Read).ok()?;
        let bytes = log.len_bytes().ok()?;
        self.deletions.measured(id, bytes);
        Some(bytes)
    }

    /// The logs of a partition, for the statistics; none when they cannot be listed.
    fn logs_of(&self, partition: TopicPartition) -> Vec<SegmentId> {
        self.logs_on_disk(partition).unwrap_or_default()
    }

    fn logs_on_disk(&self, partition: TopicPartition) -> io::Result<Vec<SegmentId>> {
        let entries = list_or_none(self, &path::partition_dir(&self.dir, partition))?;
        let logs = entries.iter().filter(|entry| !entry.is_dir);
        Ok(logs.filter_map(|entry| path::parse_log(partition, &entry.name)).collect())
    }

    fn partitions_of(&self, topic: TopicId) -> io::Result<Vec<TopicPartition>> {
        let entries = list_or_none(self, &path::topic_dir(&self.dir, topic))?;
        let dirs = entries.iter().filter(|entry| entry.is_dir);
        let named = dirs.filter_map(|entry| path::parse_partition(&entry.name));
        Ok(named.map(|partition| TopicPartition { topic, partition }).collect())
    }
}

/// The pruned segments that had a handle or an open log.
fn pruned(segments: &[Arc<Segment>], logs: Vec<(SegmentId, Weak<dyn DiskFile>)>) -> Vec<Pruned> {
    let at = Instant::now();
    let mut logs: HashMap<SegmentId, Weak<dyn DiskFile>> = logs.into_iter().collect();
    let of_handle = |segment: &Arc<Segment>| Pruned {
        id: segment.id(),
        bytes: None,
        at,
        handle: Some(Arc::downgrade(segment)),
        log: logs.remove(&segment.id()),
    };
    let mut all: Vec<Pruned> = segments.iter().map(of_handle).collect();
    let open = |(id, log)| Pruned { id, bytes: None, at, handle: None, log: Some(log) };
    all.extend(logs.into_iter().map(open));
    all
}
