//! The segments whose announcement the WAL still has, and how far it may be released.
//!
//! An announcement serves all rounds until the next checkpoint begins. Each round holds the oldest
//! one that it may rely on, until its own entries are durable.

use std::collections::{BTreeSet, VecDeque};

use walrus_types::SegmentId;

use crate::{planted, wal::Lsn};

/// Further segments are announced for each round.
const STANDING_MAX: usize = 4096;

#[derive(Debug, Default)]
pub(super) struct Announced {
    standing: BTreeSet<SegmentId>,
    /// The group of the oldest of these announcements.
    oldest: Option<Lsn>,
    /// A group for each round that is not durable, oldest first.
    holds: VecDeque<Lsn>,
    /// The newest round has no group yet: it waits for its first announcement.
    lacks_hold: bool,
}

impl Announced {
    pub(super) fn is_standing(&self, id: SegmentId) -> bool {
        self.standing.contains(&id)
    }

    /// Begins a round, which may use the standing announcements.
    pub(super) fn begin_round(&mut self) {
        self.holds.extend(self.oldest);
        self.lacks_hold = self.oldest.is_none();
    }

    /// Reports that an announcement of the newest round is durable.
    pub(super) fn durable(&mut self, id: SegmentId, lsn: Lsn) {
        if self.lacks_hold {
            self.lacks_hold = false;
            self.holds.push_back(lsn);
        }
        self.oldest.get_or_insert(lsn);
        if self.standing.len() < STANDING_MAX {
            self.standing.insert(id);
        }
    }

    /// Reports that the entries of the oldest round are durable.
    pub(super) fn end_round(&mut self) {
        self.holds.pop_front();
    }

    /// Ends the standing announcements: later rounds make their own.
    pub(super) fn expire(&mut self) {
        self.standing = BTreeSet::new();
        self.oldest = None;
    }

    /// The oldest group that must not be released.
    pub(super) fn held(&self) -> Option<Lsn> {
        if planted::is("announcement-released") {
            return None;
        }
        self.holds.front().copied()
    }
}
