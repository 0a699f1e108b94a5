//! The segments that a store has, for a node with several stores.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use walrus_types::SegmentId;

use super::removal::Removal;

/// One entry for each log file, written or not. `None` until the store has listed its files.
#[derive(Debug, Default)]
pub(crate) struct Present(pub(super) Mutex<Option<BTreeSet<SegmentId>>>);

impl Present {
    /// Records new segments. This does nothing until the store has listed its files.
    pub(crate) fn add(&self, ids: impl IntoIterator<Item = SegmentId>) {
        if let Some(segments) = &mut *self.0.lock() {
            segments.extend(ids);
        }
    }

    /// Forgets the segments that `removal` covers.
    pub(crate) fn remove(&self, removal: Removal) {
        let mut listed = self.0.lock();
        let Some(segments) = listed.as_mut() else { return };
        if let Removal::Segment(id) = removal {
            segments.remove(&id);
        } else {
            segments.retain(|id| !removal.covers(*id));
        }
    }
}
