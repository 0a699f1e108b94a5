//! A segment's side of the record of ends (`store/reached.rs`).

use std::sync::atomic::Ordering::SeqCst;

use walrus_types::Offset;

use super::{Segment, index::Spot, state::State};
use crate::store::Removal;

impl Segment {
    /// Notes that the batches before `offset` are committed, for
    /// [`Reached::committed`](crate::store::Reached::committed). Never waits for the disk.
    pub fn note_committed(&self, offset: Offset) {
        let before = self.committed.offset.fetch_max(offset.0, SeqCst);
        if before < offset.0 && before < self.committed.recorded_end.load(SeqCst) {
            self.shared.ends.raise_committed(self.id, offset);
        }
    }

    /// Records how far the file has the log. Only the background writer calls this, and it holds the
    /// lock for which a deletion waits.
    pub(crate) fn record_end(&self) {
        let state = self.state.lock();
        if state.pruned {
            return;
        }
        let is_sealed = state.work.as_ref().is_some_and(|work| work.seal_durable);
        let Some(end) = state.written_end() else { return };
        drop(state);
        if is_sealed {
            self.shared.ends.forget(Removal::Segment(self.id));
            return;
        }
        // In this order, either the writer sees a new high watermark or its caller sees the new end.
        self.shared.ends.raise(self.id, end);
        self.committed.recorded_end.store(end.offset.0, SeqCst);
        self.shared.ends.raise_committed(self.id, Offset(self.committed.offset.load(SeqCst)));
    }
}

impl State {
    /// The end of the batches that are in the file. `None` until the segment is loaded.
    pub(super) fn written_end(&self) -> Option<Spot> {
        let end = self.known?.end;
        let Some(work) = &self.work else { return Some(end) };
        let first_unwritten = work.tail.partition_point(|batch| batch.spot.position < work.written);
        Some(work.tail.get(first_unwritten).map_or(end, |batch| batch.spot))
    }
}
