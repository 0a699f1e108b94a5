//! Decides which revisions of compacted segments may follow each other in a restored chain.
//!
//! Compaction rewrites the oldest segments first. It removes a marker or a tombstone only after it
//! has rewritten the earlier records that this one concerns. So a revision may only follow segments
//! that are at least as new as they were when it was written.

use walrus_metadata::{Chain, SegmentKey};
use walrus_types::{Offset, planted};

/// Which revision is taken where the bucket has several that may follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Preference {
    /// That of the snapshot, or else the nearest older one.
    Known,
    Oldest,
    Newest,
}

/// What the segments that were taken so far allow for the next one.
#[derive(Debug)]
pub(crate) struct Revisions<'a> {
    /// A chain that the partition once had.
    known: &'a Chain,
    preference: Preference,
    /// The least revision among the segments that were taken.
    least: u32,
    /// The least revision among the segments that `known` has already replaced.
    least_replaced: u32,
}

impl<'a> Revisions<'a> {
    pub(crate) const fn new(known: &'a Chain, preference: Preference) -> Self {
        Self { known, preference, least: u32::MAX, least_replaced: u32::MAX }
    }

    /// Whether `next` may follow the segments that were taken.
    pub(crate) fn allows(&self, next: SegmentKey) -> bool {
        // A run leaves a segment alone if nothing in it goes. The bucket cannot tell that from a
        // revision which is lost or was never uploaded: only a chain can.
        let was_written = next.revision <= revision_at(self.known, next.base);
        let limit = if was_written { self.least_replaced } else { self.least };
        next.revision <= limit
            || planted::is("revisions-mixed")
            || planted::is("newest-revision-restored")
    }

    /// The candidate with the least rank is taken.
    pub(crate) fn rank(&self, next: SegmentKey) -> (bool, u32) {
        let known = revision_at(self.known, next.base);
        if planted::is("newest-revision-restored") && next.base > self.known.open().key.base {
            return (false, u32::MAX - next.revision);
        }
        match self.preference {
            Preference::Known => (next.revision > known, next.revision.abs_diff(known)),
            Preference::Oldest => (false, next.revision),
            Preference::Newest => (false, u32::MAX - next.revision),
        }
    }

    /// Notes that the restored chain continues with `next`.
    pub(crate) fn take(&mut self, next: SegmentKey) {
        self.least = self.least.min(next.revision);
        if next.revision < revision_at(self.known, next.base) {
            self.least_replaced = self.least_replaced.min(next.revision);
        }
    }
}

/// The revision of the segment that has `offset`.
pub(crate) fn revision_at(chain: &Chain, offset: Offset) -> u32 {
    chain.segment_at(offset).map_or(0, |link| link.key().revision)
}

/// The offset below which records may have replaced older ones in the segments of `chain`. `None`
/// if none of them is compacted.
pub(crate) fn compacted_against(chain: &Chain) -> Option<Offset> {
    let (_, last) = chain.sealed().iter().filter(|(key, _)| key.revision > 0).last()?;
    // Compaction reads no segment before the bucket has it.
    let waiting =
        chain.sealed().iter().find(|(key, sealed)| sealed.folder == 0 && key.revision == 0);
    let uploaded_to = waiting.map_or(chain.open().key.base, |(key, _)| key.base);
    Some(uploaded_to.max(last.end).max(chain.cleaned().to))
}
