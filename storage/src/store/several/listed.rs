//! Which segments a store has.

use std::{collections::BTreeSet, io};

use walrus_types::SegmentId;

use crate::store::Store;

impl Store {
    /// Reads which segments the store has, once, and keeps that list current afterwards.
    /// Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn list_segments(&self) -> io::Result<()> {
        let present = &self.shared().present;
        match &mut *present.0.lock() {
            Some(_) => return Ok(()),
            none => *none = Some(BTreeSet::new()),
        }
        // A segment is in use until it has a file. So none is missed if those in use are listed
        // before the files.
        let in_use = self.shared().segments_in_use(|_| true);
        let written: Vec<_> = in_use
            .iter()
            .filter(|segment| segment.has_batches())
            .map(|segment| segment.id())
            .collect();
        present.add(written);
        let list = || {
            for topic in self.topics_on_disk()? {
                for partition in self.partitions_on_disk(topic)? {
                    present.add(self.segments_on_disk(partition)?);
                }
            }
            Ok(())
        };
        list().inspect_err(|_| *present.0.lock() = None)
    }

    /// Whether the store has the segment, if only as an empty file. False before
    /// [`Store::list_segments`].
    #[must_use]
    pub fn has(&self, id: SegmentId) -> bool {
        self.shared().present.0.lock().as_ref().is_some_and(|all| all.contains(&id))
    }

    /// All segments that the store [has](Store::has).
    #[must_use]
    pub fn segments(&self) -> Vec<SegmentId> {
        self.shared().present.0.lock().iter().flatten().copied().collect()
    }

    /// The number of its segments; `None` before [`Store::list_segments`].
    #[must_use]
    pub fn segment_count(&self) -> Option<usize> {
        self.shared().present.0.lock().as_ref().map(BTreeSet::len)
    }
}
