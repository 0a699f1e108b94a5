//! The state of a consumer group in one partition: its members and commits.

use std::collections::{BTreeMap, VecDeque};

/// The number of commits that are kept, to check fetches that were in flight at the same time.
const COMMITS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Group {
    owner: Option<u32>,
    /// When and at which offset each member last started to read.
    starts: BTreeMap<u32, (u64, u64)>,
    /// Until when each member has read.
    reads: BTreeMap<u32, u64>,
    commits: VecDeque<Commit>,
    /// The lowest offset at which a member started to read since the last commit.
    lowest_start: Option<u64>,
    /// The offset after the last record that any member has received.
    pub(super) furthest: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
struct Commit {
    t: u64,
    by: u32,
    offset: u64,
}

impl Group {
    /// A member starts to read. Returns whether another one had the partition before.
    pub(super) fn starts(&mut self, reader: u32, t: u64, offset: u64) -> bool {
        self.starts.insert(reader, (t, offset));
        self.lowest_start = Some(self.lowest_start.map_or(offset, |known| known.min(offset)));
        self.owner.replace(reader).is_some_and(|before| before != reader)
    }

    /// A member has read without a pause. Returns another member that did so at the same time for
    /// longer than `handover_us`.
    pub(super) fn reads(
        &mut self,
        reader: u32,
        t: u64,
        until: u64,
        handover_us: u64,
    ) -> Option<u32> {
        let both = |other_until: u64| other_until.min(until).saturating_sub(t);
        let other = self
            .reads
            .iter()
            .find(|(other, until)| **other != reader && both(**until) > handover_us)
            .map(|(other, _)| *other);
        let known = self.reads.entry(reader).or_default();
        *known = until.max(*known);
        other
    }

    /// A commit was acknowledged. Returns the previous committed offset if it was higher and the
    /// member has not sought back.
    pub(super) fn commits(
        &mut self,
        by: u32,
        t: u64,
        offset: u64,
        asked: Option<u64>,
    ) -> Option<u64> {
        let before = self.commits.back().copied();
        if self.commits.len() == COMMITS_MAX {
            self.commits.pop_front();
        }
        self.commits.push_back(Commit { t, by, offset });
        self.lowest_start = None;
        let before = before?;
        let is_later = asked.map_or(before.by == by, |asked| asked >= before.t);
        let has_sought =
            self.starts.get(&by).is_some_and(|(at, from)| *at >= before.t && *from <= offset);
        (offset < before.offset && is_later && !has_sought).then_some(before.offset)
    }

    /// The coordinator returned this offset. If it is too low, returns the lowest valid one.
    pub(super) fn lost(&self, fetched: Option<u64>, asked: Option<u64>) -> Option<u64> {
        let asked = asked?;
        let known = self.commits.iter().rposition(|commit| commit.t < asked)?;
        let least = self.commits.range(known..).map(|commit| commit.offset).min()?;
        let Some(fetched) = fetched else { return Some(least) };
        // A member that started at a lower offset may have committed it meanwhile.
        let may_be_lower = self.lowest_start.is_some_and(|start| start <= fetched);
        (fetched < least && !may_be_lower).then_some(least)
    }
}
