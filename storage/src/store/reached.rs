//! The record of ends: how far each open segment has been durable.
//!
//! The WAL forgets a quiet segment within seconds. A file that is missing or shorter afterwards
//! would look like a segment that never had those batches. So each checkpoint saves the ends that
//! have changed before it releases the WAL, in the same flush as the segment files.
//!
//! An end never goes down, not by a truncation either. It is forgotten when the seal of its segment
//! is durable, or when the segment is deleted. `reached/file.rs` has the format.

mod file;
mod of_store;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
};

use parking_lot::Mutex;
use walrus_types::{Offset, SegmentId, TimestampMs};

pub(super) use self::file::Saved;
use self::file::{Block, NAMES};
use super::{
    removal::Removal,
    segment::{StoreFailed, index::Spot, sizes::in_file},
    unsynced::{Unsynced, failed},
};
use crate::{
    disk::{Disk, OpenMode},
    planted,
    wal::Lsn,
};

/// The files are written again when they have twice the size that all ends need, and this much.
const REWRITE_BYTES_MIN: u64 = 256 << 10;

/// Further short segments are listed when they are loaded again.
const SHORT_MAX: usize = 1024;

/// How far an open segment has been durable on this disk, whatever its file has now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Reached {
    /// The offset after the last batch.
    pub end: Offset,
    /// The length of the log up to `end`.
    pub bytes: u64,
    /// The greatest timestamp of the batches.
    pub max_timestamp: TimestampMs,
    /// The greatest offset of [`Segment::note_committed`](crate::segment::Segment::note_committed),
    /// but at most `end`.
    pub committed: Offset,
    /// The file was truncated or has been written again, so other batches may have taken the place
    /// of these.
    pub is_rewritten: bool,
}

impl Reached {
    pub(crate) const fn spot(&self) -> Spot {
        Spot { offset: self.end, position: self.bytes, max_before: self.max_timestamp }
    }
}

/// The ends of a store's open segments.
#[derive(Debug)]
pub(crate) struct Ends {
    known: Mutex<Known>,
    /// Held during a save.
    files: Mutex<Files>,
}

#[derive(Debug, Default)]
struct Known {
    ends: BTreeMap<SegmentId, Reached>,
    /// The segments whose end has changed or was forgotten since the last save.
    changed: BTreeSet<SegmentId>,
    /// Segments that were shorter than their record when they were loaded, with the end that they had.
    short: BTreeMap<SegmentId, Offset>,
}

#[derive(Debug)]
struct Files {
    saves: u64,
    /// The length of both files. `None` until this process has written them, because what it has
    /// found may be torn, or intact only in the page cache.
    bytes: Option<u64>,
}

impl Ends {
    pub(super) fn new(saved: Saved) -> Self {
        let known = Known { ends: saved.ends, changed: saved.forgotten, ..Known::default() };
        let files = Files { saves: saved.number, bytes: None };
        Self { known: Mutex::new(known), files: Mutex::new(files) }
    }

    pub(crate) fn get(&self, id: SegmentId) -> Option<Reached> {
        self.known.lock().ends.get(&id).copied()
    }

    /// Records that the segment is durable up to `end`. An end that does not rise stays.
    pub(crate) fn raise(&self, id: SegmentId, end: Spot) {
        let mut known = self.known.lock();
        let before = known.ends.get(&id).copied();
        if end.offset <= before.map_or(id.base, |before| before.end) {
            if let Some(reached) = known.ends.get_mut(&id)
                && reached.spot() != end
                && !reached.is_rewritten
            {
                reached.is_rewritten = true;
                known.changed.insert(id);
            }
            return;
        }
        assert!(end.position > 0, "{id} has no bytes, but ends at {}", end.offset);
        let reached = Reached {
            end: end.offset,
            bytes: end.position,
            max_timestamp: end.max_before,
            committed: before.map_or(id.base, |before| before.committed),
            is_rewritten: false,
        };
        known.ends.insert(id, reached);
        known.changed.insert(id);
    }

    /// Records a high watermark for a segment that has an end here.
    pub(crate) fn raise_committed(&self, id: SegmentId, committed: Offset) {
        let known = &mut *self.known.lock();
        let Some(reached) = known.ends.get_mut(&id) else { return };
        let committed = committed.min(reached.end);
        if committed > reached.committed {
            reached.committed = committed;
            known.changed.insert(id);
        }
    }

    pub(crate) fn forget(&self, what: Removal) {
        let known = &mut *self.known.lock();
        forget(&mut known.ends, &mut known.changed, what);
    }

    /// Compares a segment that was just loaded with its record. Returns whether it lacks batches.
    pub(crate) fn note_if_short(&self, id: SegmentId, end: Offset) -> bool {
        let mut known = self.known.lock();
        let is_short = known.ends.get(&id).is_some_and(|reached| end < reached.end);
        if is_short && known.short.len() < SHORT_MAX {
            known.short.insert(id, end);
        }
        is_short
    }

    /// Whether the next checkpoint has something to save.
    pub(super) fn has_changed(&self) -> bool {
        !self.known.lock().changed.is_empty()
    }
}

/// Removes the ends that `what` covers, and adds their segments to `forgotten`.
fn forget(
    ends: &mut BTreeMap<SegmentId, Reached>,
    forgotten: &mut BTreeSet<SegmentId>,
    what: Removal,
) {
    if let Removal::Segment(id) = what {
        if ends.remove(&id).is_some() {
            forgotten.insert(id);
        }
        return;
    }
    for (id, _reached) in ends.extract_if(.., |id, _| what.covers(*id)) {
        forgotten.insert(id);
    }
}

impl Ends {
    /// Saves the ends that have changed, for a checkpoint that releases the WAL `below` a group.
    /// They are durable when `unsynced` is flushed.
    pub(super) fn save(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        below: Lsn,
        unsynced: &mut Unsynced,
    ) -> Result<(), StoreFailed> {
        if !self.has_changed() || planted::is("ends-not-saved") {
            return Ok(());
        }
        let mut files = self.files.lock();
        let needed_bytes = file::block_bytes(self.known.lock().ends.len());
        let bytes_max = REWRITE_BYTES_MIN.max(2 * needed_bytes);
        let Some(at) = files.bytes.filter(|bytes| *bytes < bytes_max) else {
            unsynced.add_dir(dir.to_path_buf());
            return self.rewrite(disk, dir, &mut files, below);
        };
        files.saves += 1;
        let mut block = Block::new(files.saves, below);
        {
            let known = &mut *self.known.lock();
            for id in std::mem::take(&mut known.changed) {
                block.push(id, known.ends.get(&id));
            }
        }
        let block = block.finish();
        let mut bytes = Some(at + in_file(block.len()));
        for name in NAMES {
            let path = dir.join(name);
            let not_written = |source| failed(&path, "written", source);
            let file = disk.open(&path, OpenMode::Create).map_err(not_written)?;
            if file.len_bytes().map_err(not_written)? != at {
                // Somebody else has deleted or changed the file, so the next save replaces it.
                bytes = None;
            }
            file.write_at(&block, at).map_err(not_written)?;
            unsynced.add(path, file);
        }
        files.bytes = bytes;
        Ok(())
    }

    /// Replaces both files by one block with all ends. The caller flushes the directory.
    fn rewrite(
        &self,
        disk: &dyn Disk,
        dir: &Path,
        files: &mut Files,
        below: Lsn,
    ) -> Result<(), StoreFailed> {
        files.saves += 1;
        let block = {
            let mut known = self.known.lock();
            known.changed.clear();
            file::encode_all(files.saves, below, &known.ends)
        };
        let replaced = file::replace_both(disk, dir, &block);
        replaced.map_err(|source| failed(&dir.join(NAMES[0]), "written", source))?;
        files.bytes = Some(in_file(block.len()));
        Ok(())
    }
}
