//! Finds the logs that have batches in kept files, and checks them afterwards.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use walrus_types::{SegmentId, TopicPartition};

use super::{extents, names::if_found};
use crate::{
    disk::{DirEntry, Disk, OpenMode},
    store::{
        recovery::Damage,
        retained,
        segment::{
            path::{self, FileKind},
            scan::{self, Hole},
            state::Known,
        },
    },
};

const WHY_DAMAGED: &str = "its kept file of version 0.4.0 is missing or damaged";

/// The file with a segment's batches. It may not exist.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Log {
    pub(super) segment: SegmentId,
    pub(super) path: PathBuf,
    /// The segment is deleted, and its log is retained for the grace time.
    pub(super) is_pruned: bool,
}

impl Log {
    /// Reads all of it, and returns the offsets that are not intact.
    pub(super) fn damage(&self, disk: &dyn Disk) -> io::Result<Vec<Damage>> {
        let Some(file) = if_found(disk.open(&self.path, OpenMode::Read))? else {
            return Ok(Vec::new());
        };
        let segment = self.segment;
        let limit = file.len_bytes()?;
        let log = scan::Log { file: &*file, epoch: segment.epoch, limit, end: None };
        let holes = match log.scan(Known::empty(segment.base).end, &mut |_, _| {}) {
            Ok(scanned) => scanned.holes,
            Err(_unreadable) => vec![Hole { from: segment.base, to: segment.base }],
        };
        let damage = |Hole { from, to }| Damage { segment, from, to, why: WHY_DAMAGED };
        Ok(holes.into_iter().map(damage).collect())
    }
}

/// The logs of a store.
#[derive(Debug)]
pub(super) struct Logs {
    dir: PathBuf,
    /// Those that have a file of extents.
    pub(super) with_extents: Vec<Log>,
    pruned: BTreeMap<SegmentId, PathBuf>,
}

impl Logs {
    /// Lists every partition of the store in `dir`.
    pub(super) fn find(disk: &dyn Disk, dir: &Path) -> io::Result<Self> {
        let mut logs = Self { dir: dir.into(), with_extents: Vec::new(), pruned: BTreeMap::new() };
        for topic in list(disk, dir)?.iter().filter_map(|entry| path::parse_topic(&entry.name)) {
            for entry in list(disk, &path::topic_dir(dir, topic))? {
                if let Some(partition) = path::parse_partition(&entry.name) {
                    logs.add_partition(disk, TopicPartition { topic, partition })?;
                }
            }
        }
        let folder = retained::folder(dir);
        for DirEntry { name, .. } in list(disk, &folder)? {
            if let Some(segment) = retained::segment_of(&name) {
                logs.pruned.insert(segment, folder.join(name));
            } else if let Some(name) = name.strip_suffix(extents::NAME_END)
                && let Some(segment) = retained::segment_of(name)
            {
                logs.with_extents.push(Log { segment, path: folder.join(name), is_pruned: true });
            }
        }
        Ok(logs)
    }

    fn add_partition(&mut self, disk: &dyn Disk, partition: TopicPartition) -> io::Result<()> {
        let folder = path::partition_dir(&self.dir, partition);
        for entry in list(disk, &folder)? {
            if let Some(name) = entry.name.strip_suffix(extents::NAME_END)
                && let Some(segment) = path::parse_log(partition, name)
            {
                self.with_extents.push(Log { segment, path: folder.join(name), is_pruned: false });
            }
        }
        Ok(())
    }

    /// The log of a segment, or its retained one if it has only that.
    pub(super) fn of(&self, disk: &dyn Disk, segment: SegmentId) -> io::Result<Log> {
        let path = path::file(&self.dir, segment, FileKind::Log);
        if let Some(pruned) = self.pruned.get(&segment)
            && if_found(disk.open(&path, OpenMode::Read))?.is_none()
        {
            return Ok(Log { segment, path: pruned.clone(), is_pruned: true });
        }
        Ok(Log { segment, path, is_pruned: false })
    }
}

/// A link whose target is missing counts as an empty directory. The batches of its logs then stay in
/// their kept files.
fn list(disk: &dyn Disk, dir: &Path) -> io::Result<Vec<DirEntry>> {
    match disk.list(dir) {
        Ok(entries) => Ok(entries),
        Err(error) => match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => Ok(Vec::new()),
            kind => Err(io::Error::new(kind, format!("cannot list {}: {error}", dir.display()))),
        },
    }
}
