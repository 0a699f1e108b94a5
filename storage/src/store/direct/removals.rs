//! Truncations and deletions that a replay of the WAL could repeat.
//!
//! A replay restores later batches from the WAL, but not those that were written directly: it would
//! delete them, or overwrite them with the truncated ones. So such a segment gets no direct writes
//! until the entry is released.

use std::collections::VecDeque;

use walrus_types::SegmentId;

use crate::{planted, store::Removal, wal::Lsn};

/// Beyond this number, the last one counts as a removal of everything.
const REMOVALS_MAX: usize = 256;

#[derive(Debug, Clone, Copy)]
struct Noted {
    /// `None` for all segments.
    what: Option<Removal>,
    number: u64,
    /// The group of its entry, or a later one; `None` until that is durable.
    lsn: Option<Lsn>,
}

/// The removals that are not released, oldest first.
#[derive(Debug, Default)]
pub(super) struct Removals {
    noted: VecDeque<Noted>,
    count: u64,
}

impl Removals {
    /// After a start that has replayed removals up to group `last`. They count for all segments.
    pub(super) fn recovered(last: Lsn) -> Self {
        let all = (last > Lsn::ZERO).then_some(Noted { what: None, number: 0, lsn: Some(last) });
        Self { noted: all.into_iter().collect(), count: 0 }
    }

    /// Adds a removal, and returns its number for [`Removals::durable`].
    pub(super) fn note(&mut self, what: Removal) -> u64 {
        self.count += 1;
        let is_full = self.noted.len() >= REMOVALS_MAX;
        self.noted.truncate(REMOVALS_MAX - 1);
        let what = (!is_full).then_some(what);
        self.noted.push_back(Noted { what, number: self.count, lsn: None });
        self.count
    }

    /// Reports that the entry of this removal is in group `lsn`. An earlier one that the WAL has
    /// refused counts as being there too.
    pub(super) fn durable(&mut self, number: u64, lsn: Lsn) {
        for noted in self.noted.iter_mut().take_while(|noted| noted.number <= number) {
            noted.lsn.get_or_insert(lsn);
        }
    }

    /// Reports that the groups below `below` are released.
    pub(super) fn released(&mut self, below: Lsn) {
        self.noted.retain(|noted| noted.lsn.is_none_or(|lsn| lsn >= below));
    }

    /// Whether a replay could truncate or delete this segment.
    pub(super) fn cover(&self, id: SegmentId) -> bool {
        !planted::is("direct-after-truncation")
            && self.noted.iter().any(|noted| noted.what.is_none_or(|what| what.covers(id)))
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{Epoch, Offset, TopicPartition};

    use super::*;

    fn id(epoch: i32) -> SegmentId {
        SegmentId::original(TopicPartition::default(), Offset(0), Epoch(epoch))
    }

    #[test]
    fn a_removal_covers_its_segments_until_its_group_is_released() {
        let mut removals = Removals::default();
        let number = removals.note(Removal::Segment(id(1)));
        assert!(removals.cover(id(1)) && !removals.cover(id(2)));
        removals.released(Lsn(100));
        assert!(removals.cover(id(1)), "its group is not known yet");
        removals.durable(number, Lsn(100));
        removals.released(Lsn(100));
        assert!(removals.cover(id(1)));
        removals.released(Lsn(101));
        assert!(!removals.cover(id(1)));
    }

    #[test]
    fn too_many_removals_cover_everything_until_the_last_is_released() {
        let mut removals = Removals::default();
        let numbers: Vec<_> = (0..1000).map(|_| removals.note(Removal::Segment(id(1)))).collect();
        assert_eq!(removals.noted.len(), REMOVALS_MAX);
        removals.durable(numbers[998], Lsn(1));
        removals.released(Lsn(2));
        assert!(removals.cover(id(2)));
        removals.durable(numbers[999], Lsn(2));
        removals.released(Lsn(3));
        assert!(!removals.cover(id(1)));
    }
}
