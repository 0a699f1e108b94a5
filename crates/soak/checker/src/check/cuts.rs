//! Where plans have cut partitions. What clients saw beyond the new end of a log must be gone. The
//! records of a gap may be gone at once, and must be after the run. Everything else is checked as
//! usual.

use std::collections::{BTreeMap, BTreeSet};

use super::{clients::PartitionKey, error::EntryError};
use crate::entry::Undecided;

/// A history with more is refused, because all of them are kept in memory.
const CUTS_MAX: usize = 1_000_000;

/// See `Entry::Restored` and `Entry::Cut`.
#[derive(Debug, Clone)]
pub(super) struct Cut {
    pub(super) t: u64,
    /// The first offset that is given up.
    pub(super) from: u64,
    /// The end of a gap. Without it the log ends at `from`.
    pub(super) to: Option<u64>,
    pub(super) undecided: Undecided,
    /// Set if the whole cluster was put together again.
    pub(super) restore: Option<Restore>,
}

/// A restore or a recovery cuts the internal topics too, so it may lose positions of readers.
#[derive(Debug, Clone, Copy)]
pub(super) struct Restore {
    /// The new log start offset.
    pub(super) start: u64,
    pub(super) safe_until: u64,
    pub(super) lost_at: u64,
}

impl Cut {
    /// The time from which no request has reached the log as it was before.
    pub(super) fn began(&self) -> u64 {
        self.restore.map_or(self.t, |restore| restore.lost_at)
    }

    /// Whether the records continue behind it at their old offsets.
    const fn is_gap(&self) -> bool {
        self.to.is_some()
    }

    /// Whether it gives up the record that had this offset before it.
    fn takes(&self, offset: u64) -> bool {
        self.from <= offset && self.to.is_none_or(|to| offset < to)
    }
}

/// What all cuts after some time leave of a partition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Remainder {
    /// The log start offset may go back to this one.
    pub(super) start: u64,
    /// The offsets from here on are used again.
    pub(super) end: u64,
    /// A record that was acknowledged until then must not be lost, even if it is beyond `end`.
    pub(super) records_until: u64,
    /// A position that was stored until then must not be lost.
    pub(super) positions_until: u64,
}

impl Remainder {
    /// The remainder if no cut follows.
    const EVERYTHING: Self =
        Self { start: u64::MAX, end: u64::MAX, records_until: u64::MAX, positions_until: u64::MAX };

    /// Whether a restore follows, which may lose positions of readers.
    pub(super) const fn may_lose_positions(self) -> bool {
        self.positions_until < u64::MAX
    }
}

#[derive(Debug, Default)]
pub(super) struct Cuts {
    /// In the order of their times.
    all: BTreeMap<PartitionKey, Vec<Cut>>,
    count: usize,
    /// The topics without retention.
    retained: BTreeSet<u32>,
}

impl Cuts {
    pub(super) fn add(&mut self, place: PartitionKey, cut: Cut) -> Result<(), EntryError> {
        if self.count == CUTS_MAX {
            return Err(EntryError::TooMany { kind: "cuts of partitions", max: CUTS_MAX });
        }
        self.count += 1;
        let cuts = self.all.entry(place).or_default();
        cuts.insert(cuts.partition_point(|known| known.t <= cut.t), cut);
        Ok(())
    }

    /// Declares that a topic has no retention.
    pub(super) fn retain(&mut self, topic: u32) {
        self.retained.insert(topic);
    }

    pub(super) fn of(&self, place: PartitionKey) -> &[Cut] {
        self.all.get(&place).map_or(&[], Vec::as_slice)
    }

    /// What the cuts after the time `t` leave. Gaps do not count, because they move no offset.
    pub(super) fn after(&self, place: PartitionKey, t: u64) -> Remainder {
        let mut left = Remainder::EVERYTHING;
        for cut in self.of(place) {
            if cut.t <= t || cut.is_gap() {
                continue;
            }
            left.end = left.end.min(cut.from);
            match cut.restore {
                Some(Restore { start, safe_until, .. }) => {
                    left.start = left.start.min(start);
                    left.records_until = left.records_until.min(safe_until);
                    left.positions_until = left.positions_until.min(safe_until);
                }
                // Any other plan gives up all records beyond its end, and no position.
                None => left.records_until = 0,
            }
        }
        left
    }

    /// The first cut that gives up a record which had this offset at the time `t`.
    pub(super) fn taking(&self, place: PartitionKey, offset: u64, t: u64) -> Option<&Cut> {
        self.of(place).iter().find(|cut| cut.t > t && cut.takes(offset))
    }

    /// Whether a cut begins between the records at two offsets.
    pub(super) fn separates(&self, place: PartitionKey, offset: u64, other: u64) -> bool {
        self.of(place).iter().any(|cut| (offset < cut.from) != (other < cut.from))
    }

    /// Whether the offset is in a gap at the time `t`. A later cut may have freed it for a new record.
    pub(super) fn is_in_gap(&self, place: PartitionKey, offset: u64, t: u64) -> bool {
        let newest = self.of(place).iter().rfind(|cut| cut.t <= t && cut.takes(offset));
        newest.is_some_and(Cut::is_gap)
    }

    /// The greatest log start offset that the plans allow at the time `t`: the end of the gaps that
    /// follow each other from offset 0. With retention any start is allowed.
    pub(super) fn start_max(&self, place: PartitionKey, t: u64) -> u64 {
        if !self.retained.contains(&place.topic()) {
            return u64::MAX;
        }
        let mut gaps = Vec::new();
        for cut in self.of(place) {
            if cut.t <= t
                && let Some(to) = cut.to
            {
                gaps.push((cut.from, to));
            }
        }
        gaps.sort_unstable();
        let mut start = 0;
        for (from, to) in gaps {
            if from <= start {
                start = start.max(to);
            }
        }
        start
    }
}
