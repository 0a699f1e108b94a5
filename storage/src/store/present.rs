//! The segments that a store has, for a node with several stores.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use walrus_types::SegmentId;

use super::removal::Removal;

/// One entry for each log file, written or not. `None` until the store has listed its files.
#[derive(Debug, Default)]
pub(crate) struct Present(pub(super) Mutex<Option<BTreeSet<SegmentId>>>);

impl Present {
    pub(crate) fn add(&self, ids: impl IntoIterator<Item = SegmentId>) {
        if let Some(all) = &mut *self.0.lock() {
            all.extend(ids);
        }
    }

    pub(crate) fn remove(&self, what: Removal) {
        match (&mut *self.0.lock(), what) {
            (None, _) => {}
            (Some(all), Removal::Segment(id)) => {
                all.remove(&id);
            }
            (Some(all), _) => all.retain(|id| !what.covers(*id)),
        }
    }
}
