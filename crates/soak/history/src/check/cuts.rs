//! Where restores have cut partitions. What clients saw beyond a cut before it must be gone, and
//! everything else is checked as usual.

use std::collections::BTreeMap;

use super::{clients::Place, error::EntryError};

/// A history with more is refused, because all of them are kept in memory.
const CUTS_MAX: usize = 1_000_000;

/// See `Entry::Restored`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Cut {
    pub(super) t: u64,
    pub(super) start: u64,
    pub(super) end: u64,
    pub(super) safe_until: u64,
}

#[derive(Debug, Default)]
pub(super) struct Cuts {
    all: BTreeMap<Place, Vec<Cut>>,
    count: usize,
}

impl Cuts {
    pub(super) fn add(&mut self, place: Place, cut: Cut) -> Result<(), EntryError> {
        if self.count == CUTS_MAX {
            return Err(EntryError::TooMany { kind: "restored partitions", max: CUTS_MAX });
        }
        self.count += 1;
        self.all.entry(place).or_default().push(cut);
        Ok(())
    }

    /// All restores after the time `t` as one. Without any, it cuts nothing.
    pub(super) fn after(&self, place: Place, t: u64) -> Cut {
        let later = self.all.get(&place).into_iter().flatten().filter(|cut| cut.t > t);
        let none = Cut { t, start: u64::MAX, end: u64::MAX, safe_until: u64::MAX };
        later.fold(none, |all, one| Cut {
            t,
            start: all.start.min(one.start),
            end: all.end.min(one.end),
            safe_until: all.safe_until.min(one.safe_until),
        })
    }
}
