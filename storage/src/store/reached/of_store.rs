//! What the users of a store can ask its record of ends.

use std::io;

use walrus_types::{Offset, SegmentId};

use super::Reached;
use crate::{
    disk::OpenMode,
    store::{
        Removal, Store, Stores,
        segment::path::{self, FileKind},
    },
};

impl Store {
    /// How far an open segment has been durable here. Does not access the disk.
    ///
    /// The background writer raises it, so it may be a moment behind the segment. If it is beyond the
    /// segment's end and nobody has truncated the segment, its file has lost batches.
    #[must_use]
    pub fn reached(&self, id: SegmentId) -> Option<Reached> {
        self.shared().ends.get(id)
    }

    /// All segments that have [reached](Store::reached) an end.
    #[must_use]
    pub fn all_reached(&self) -> Vec<(SegmentId, Reached)> {
        let known = self.shared().ends.known.lock();
        known.ends.iter().map(|(id, reached)| (*id, *reached)).collect()
    }

    /// Forgets how far a segment has reached. This is for one that was sealed or deleted on another
    /// disk, or by a version before 0.5.
    pub fn forget_reached(&self, id: SegmentId) {
        self.shared().ends.forget(Removal::Segment(id));
    }

    /// The length of a segment's file, without loading the segment. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk. A file that does not exist has no length and is no error.
    pub fn log_file_bytes(&self, id: SegmentId) -> io::Result<Option<u64>> {
        let shared = self.shared();
        match shared.disk.open(&path::file(&shared.dir, id, FileKind::Log), OpenMode::Read) {
            Ok(file) => file.len_bytes().map(Some),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The segments that were shorter than they had [reached](Store::reached) when they were loaded,
    /// since the last call. Each has the end that its file had.
    #[must_use]
    pub fn take_short(&self) -> Vec<(SegmentId, Offset)> {
        std::mem::take(&mut self.shared().ends.known.lock().short).into_iter().collect()
    }
}

impl Stores {
    /// As [`Store::reached`]. All disks count, because a segment whose file is gone may have begun
    /// again on another one.
    #[must_use]
    pub fn reached(&self, id: SegmentId) -> Option<Reached> {
        self.each().filter_map(|store| store.reached(id)).max_by_key(|reached| reached.end)
    }
}
