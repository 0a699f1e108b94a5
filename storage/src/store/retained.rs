//! Log files of pruned segments that stay on disk for a grace time, so that a mistake can be
//! undone.
//!
//! `<dir>/pruned/<pruned at, ms>.<topic uuid>.<partition>.<base, 20 digits>.<epoch>.pruned`
//!
//! A file has the record batches of the segment's log. The directory's name is not a topic's, so
//! versions that do not know it leave it alone. [`RetainedLimit`] limits how long files stay.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use walrus_types::{Epoch, Offset, SegmentId, TimestampMs, TopicPartition};

use super::segment::path::{self, FileKind};
use crate::disk::{Disk, OpenMode};

/// The greatest number of files. The oldest are deleted first.
pub const RETAINED_MAX: usize = 10_000;

/// A pruned segment whose log file still exists. Ordered by the time of pruning.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RetainedSegment {
    /// The time of pruning.
    at: TimestampMs,
    /// The segment.
    id: SegmentId,
}

/// The files with their lengths, the oldest first.
type RetainedSegments = BTreeMap<RetainedSegment, u64>;

/// The number and size of the files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RetainedStats {
    /// The number of files.
    pub segments: usize,
    /// The bytes of all files.
    pub bytes: u64,
    /// The time at which the oldest was pruned.
    pub oldest: Option<TimestampMs>,
}

/// The limits for these files. The oldest are deleted until all limits hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RetainedLimit {
    /// Files that were pruned before this time are deleted.
    pub since: TimestampMs,
    /// The greatest size of all files.
    pub bytes_max: u64,
    /// The bytes that deletions should free on the disk.
    pub bytes_missing: u64,
}

impl RetainedLimit {
    /// The number of files to delete.
    fn count(self, kept: &RetainedSegments) -> usize {
        let mut left: u64 = kept.values().sum();
        let mut missing = self.bytes_missing;
        let goes = |(at, (retained, bytes)): &(usize, (&RetainedSegment, &u64))| {
            let is_old = retained.at < self.since || kept.len() - at > RETAINED_MAX;
            let goes = is_old || left > self.bytes_max || missing > 0;
            left -= **bytes;
            missing = missing.saturating_sub(**bytes);
            goes
        };
        kept.iter().enumerate().take_while(goes).count()
    }
}

/// The files; `None` until they are first listed.
#[derive(Debug, Default)]
pub(super) struct Retained(Mutex<Option<RetainedSegments>>);

/// The store's disk and directory.
pub(super) type StoreDirectory<'a> = (&'a Arc<dyn Disk>, &'a Path);

impl Retained {
    /// Calls `act` with the files. Lists them the first time.
    fn with<T>(
        &self,
        (disk, dir): StoreDirectory<'_>,
        act: impl FnOnce(&mut RetainedSegments) -> io::Result<T>,
    ) -> io::Result<T> {
        let mut known = self.0.lock();
        let mut files = match known.take() {
            Some(files) => files,
            None => find(disk, dir)?,
        };
        // After a failure the directory is listed again, because a part may have succeeded.
        let done = act(&mut files)?;
        *known = Some(files);
        Ok(done)
    }

    pub(super) fn stats(&self, place: StoreDirectory<'_>) -> io::Result<RetainedStats> {
        self.with(place, |files| {
            let oldest = files.first_key_value().map(|(retained, _)| retained.at);
            Ok(RetainedStats { segments: files.len(), bytes: files.values().sum(), oldest })
        })
    }

    /// Deletes the files that exceed a limit, and returns how many. Calls `freed` with the bytes of
    /// each.
    pub(super) fn delete(
        &self,
        (disk, dir): StoreDirectory<'_>,
        limit: RetainedLimit,
        freed: &dyn Fn(u64),
    ) -> io::Result<usize> {
        self.with((disk, dir), |files| {
            let count = limit.count(files);
            for _ in 0..count {
                let Some((retained, bytes)) =
                    files.first_key_value().map(|(retained, b)| (*retained, *b))
                else {
                    break;
                };
                match disk.remove_file(&file(dir, retained)) {
                    // An operator has deleted it.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    removed => {
                        removed?;
                        freed(bytes);
                    }
                }
                files.remove(&retained);
            }
            Ok(count)
        })
    }

    /// Moves the log of a segment that was pruned at `at` to the directory; returns whether it exists.
    pub(super) fn keep(
        &self,
        (disk, dir): StoreDirectory<'_>,
        id: SegmentId,
        at: TimestampMs,
    ) -> io::Result<bool> {
        let log = path::file(dir, id, FileKind::Log);
        self.with((disk, dir), |files| {
            let bytes = match disk.open(&log, OpenMode::Read) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
                opened => opened?.len_bytes()?,
            };
            let retained = RetainedSegment { at, id };
            disk.create_dir_all(&folder(dir))?;
            disk.rename(&log, &file(dir, retained))?;
            files.insert(retained, bytes);
            Ok(true)
        })
    }
}

/// The directory of the files.
pub(super) fn folder(dir: &Path) -> PathBuf {
    dir.join(path::PRUNED)
}

fn find(disk: &Arc<dyn Disk>, dir: &Path) -> io::Result<RetainedSegments> {
    let entries = match disk.list(&folder(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(RetainedSegments::new()),
        listed => listed?,
    };
    let files = entries.iter().filter(|entry| !entry.is_dir);
    let mut found = RetainedSegments::new();
    for retained in files.filter_map(|entry| parse(&entry.name)) {
        let bytes = disk.open(&file(dir, retained), OpenMode::Read)?.len_bytes()?;
        found.insert(retained, bytes);
    }
    Ok(found)
}

fn file(dir: &Path, retained: RetainedSegment) -> PathBuf {
    let RetainedSegment { at, id } = retained;
    let TopicPartition { topic, partition } = id.partition;
    let topic = topic.0.hyphenated();
    let base = id.base.0;
    let epoch = id.epoch.0;
    folder(dir).join(format!("{at}.{topic}.{partition}.{base:020}.{epoch}.pruned"))
}

/// The segment whose log has this name in the directory.
pub(super) fn segment_of(name: &str) -> Option<SegmentId> {
    parse(name).map(|retained| retained.id)
}

fn parse(name: &str) -> Option<RetainedSegment> {
    let mut parts = name.strip_suffix(".pruned")?.split('.');
    let mut next = || parts.next();
    let at = TimestampMs(next()?.parse().ok()?);
    let topic = path::parse_topic(next()?)?;
    let partition = path::parse_partition(next()?)?;
    let base = Offset(next()?.parse().ok()?);
    let epoch = Epoch(next()?.parse().ok()?);
    let partition = TopicPartition { topic, partition };
    let is_all = next().is_none();
    is_all.then_some(RetainedSegment { at, id: SegmentId::original(partition, base, epoch) })
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use walrus_types::{PartitionIndex, TopicId};

    use super::*;

    fn segment(at: i64) -> RetainedSegment {
        let topic = TopicId(Uuid::from_u128(7));
        let partition = TopicPartition { topic, partition: PartitionIndex(3) };
        let id = SegmentId::original(partition, Offset(42), Epoch(5));
        RetainedSegment { at: TimestampMs(at), id }
    }

    #[test]
    fn a_file_is_named_for_its_segment_and_read_back() {
        let retained = segment(1_797_831_911_000);
        let file = file(Path::new("d"), retained);
        let name = file.file_name().and_then(|name| name.to_str()).unwrap();
        let expected = "1797831911000.00000000-0000-0000-0000-000000000007.3.\
                        00000000000000000042.5.pruned";
        assert_eq!((name, parse(name)), (expected, Some(retained)));
        for other in ["", "x.pruned", "1.2.3.4.5.pruned", &name.replace("5.pruned", "5.6.pruned")] {
            assert_eq!(parse(other), None, "{other:?}");
        }
    }

    #[test]
    fn the_oldest_go_first_and_no_more_than_have_to() {
        let kept: RetainedSegments = (1..=5).map(|at| (segment(at), 10)).collect();
        for (what, since, bytes_max, bytes_missing, expected) in [
            ("there is room", 0, 100, 0, 0),
            ("two are old", 3, 100, 0, 2),
            ("half a disk of them", 0, 25, 0, 3),
            ("the disk is full", 0, 100, 11, 2),
            ("and all of them are too few", 0, 100, 1_000, 5),
            ("nothing is kept", 99, 0, 0, 5),
        ] {
            let limit = RetainedLimit { since: TimestampMs(since), bytes_max, bytes_missing };
            assert_eq!(limit.count(&kept), expected, "{what}");
        }
    }
}
