//! The Raft log in memory, with the WAL position of each entry.
//!
//! Applies each record in the same way when it is written and when it is replayed, and computes
//! which part of the WAL is still needed. Does no I/O.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    ops::{Bound, RangeBounds},
};

use openraft::{entry::RaftEntry as _, storage::LogState};
use walrus_storage::wal::{self, Lsn};

use super::records::{self, Record};
use crate::types::{Entry, LogId, Payload, TypeConfig, Vote};

/// The entries after the purged ones with their WAL positions, and the vote.
///
/// Invariant: entries have consecutive indexes, and the first follows the purged one. (Before
/// replay reaches the first purge marker, the start is unknown; see [`Memory::finish`].)
#[derive(Debug, Default)]
pub(super) struct Memory {
    entries: VecDeque<LoggedEntry>,
    purged: Option<LogId>,
    /// The last entry that files have.
    filed: Option<u64>,
    vote: Option<Vote>,
    /// The committed index, as of the last written entry.
    committed: Option<u64>,
    /// Entries whose bodies are damaged, as found by replay.
    lost: BTreeSet<u64>,
    replayed: MarkerPositions,
}

/// Where replay found the last marker of each kind.
#[derive(Debug, Default)]
struct MarkerPositions {
    purged: Option<Lsn>,
    filed: Option<Lsn>,
    vote: Option<Lsn>,
}

#[derive(Debug)]
struct LoggedEntry {
    entry: Entry,
    /// `None` until the entry is durable, and for one that was read from a file.
    at: Option<Lsn>,
}

/// What is wrong with a log after replay.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum LogInconsistency {
    #[error("entries are missing: entry {found} follows entry {before}")]
    Gap { before: u64, found: u64 },
    /// The first entries are missing and were never purged.
    #[error("the first entries are missing: the log starts with entry {first}")]
    Front { first: u64, purged: Option<u64> },
    #[error("the file with entry {index} is missing")]
    File { index: u64 },
    /// An entry that is still needed is damaged.
    #[error("entry {index} is damaged")]
    Lost { index: u64 },
    #[error("a record with several entries is damaged")]
    LostRewritten,
}

impl Memory {
    pub(super) fn replay(&mut self, at: Lsn, record: Record) -> Result<(), LogInconsistency> {
        match record {
            Record::Log { entry, committed } => {
                let index = entry.index();
                self.truncate_from(index);
                self.follow(index)?;
                self.committed = self.committed.max(committed);
                self.entries.push_back(LoggedEntry { entry, at: Some(at) });
            }
            Record::LostLog(log_id) => {
                let index = log_id.index;
                self.truncate_from(index);
                self.follow(index)?;
                self.lost.insert(index);
                // A blank entry takes its place until replay knows whether it is still needed.
                let entry = Entry::new(log_id, Payload::Blank);
                self.entries.push_back(LoggedEntry { entry, at: Some(at) });
            }
            Record::Vote(vote) => {
                self.set_vote(vote);
                self.replayed.vote = Some(at);
            }
            Record::TruncateFrom(index) => self.truncate_from(index),
            Record::PurgeTo(log_id) => {
                self.purge(log_id);
                self.replayed.purged = Some(at);
            }
            Record::FiledTo(index) => {
                self.set_filed(index);
                self.replayed.filed = Some(at);
            }
            Record::Rewritten(entries) => {
                for entry in entries {
                    self.replay(at, Record::Log { entry, committed: None })?;
                }
            }
            Record::LostRewritten => return Err(LogInconsistency::LostRewritten),
        }
        Ok(())
    }

    /// After the replay: puts the entries of the files before those that only the ring has.
    pub(super) fn add_filed(
        &mut self,
        mut of_files: BTreeMap<u64, Entry>,
    ) -> Result<(), LogInconsistency> {
        let Some(filed) = self.filed else { return Ok(()) };
        self.entries.retain(|kept| kept.entry.index() > filed);
        self.lost.retain(|index| *index > filed);
        for index in (self.purged.map_or(0, |purged| purged.index + 1)..=filed).rev() {
            let next = self.entries.front().map(|kept| kept.entry.index());
            if let Some(found) = next.filter(|next| *next != index + 1) {
                return Err(LogInconsistency::Gap { before: index, found });
            }
            let entry = of_files.remove(&index).ok_or(LogInconsistency::File { index })?;
            self.entries.push_front(LoggedEntry { entry, at: None });
        }
        Ok(())
    }

    /// Checks the result of the replay. The WAL may still have records from before the oldest one
    /// that is needed, so only the final state is checked.
    pub(super) fn finish(&self) -> Result<(), LogInconsistency> {
        if let Some(index) = self.lost.first() {
            return Err(LogInconsistency::Lost { index: *index });
        }
        let Some(first) = self.entries.front().map(|kept| kept.entry.index()) else {
            return Ok(());
        };
        let purged = self.purged.as_ref().map(|log_id| log_id.index);
        if first != purged.map_or(0, |index| index + 1) {
            return Err(LogInconsistency::Front { first, purged });
        }
        Ok(())
    }

    /// Compares entries only, not the purge marker: entries between the two may have been purged
    /// later, and their records are gone from the WAL.
    fn follow(&self, index: u64) -> Result<(), LogInconsistency> {
        match self.entries.back().map(|kept| kept.entry.index()) {
            Some(before) if index != before + 1 => {
                Err(LogInconsistency::Gap { before, found: index })
            }
            _ => Ok(()),
        }
    }

    pub(super) fn append(&mut self, entry: Entry) {
        let index = entry.index();
        let last = self.entries.back().map(|kept| kept.entry.index());
        assert!(last.is_none_or(|last| last + 1 == index), "entry {index} after {last:?}");
        self.entries.push_back(LoggedEntry { entry, at: None });
    }

    pub(super) fn truncate_from(&mut self, index: u64) {
        while self.entries.back().is_some_and(|kept| kept.entry.index() >= index) {
            self.entries.pop_back();
        }
        let _gone = self.lost.split_off(&index);
    }

    pub(super) fn purge(&mut self, to: LogId) {
        while self.entries.front().is_some_and(|kept| kept.entry.index() <= to.index) {
            self.entries.pop_front();
        }
        self.lost = self.lost.split_off(&(to.index + 1));
        self.purged = self.purged.max(Some(to));
    }

    pub(super) fn set_vote(&mut self, vote: Vote) {
        self.vote = Some(vote);
    }

    pub(super) fn set_committed(&mut self, index: Option<u64>) {
        self.committed = index;
    }

    /// An entry became durable. It may have been truncated in the meantime.
    pub(super) fn entry_durable(&mut self, index: u64, at: Lsn) {
        let place = self.place(index);
        if let Some(kept) = place.and_then(|place| self.entries.get_mut(place)) {
            kept.at = Some(at);
        }
    }

    pub(super) fn vote(&self) -> Option<Vote> {
        self.vote
    }

    pub(super) fn committed_index(&self) -> Option<u64> {
        self.committed
    }

    /// The last entry that was known to be committed, if it is still in the log.
    pub(super) fn committed(&self) -> Option<LogId> {
        let index = self.committed?;
        let kept = self.place(index).and_then(|place| self.entries.get(place));
        kept.map(|kept| kept.entry.log_id()).or(self.purged)
    }

    pub(super) fn log_id_at(&self, index: u64) -> Option<LogId> {
        let kept = self.entries.get(self.place(index)?)?;
        Some(kept.entry.log_id())
    }

    /// The index of the newest entry in the log that is committed and durable.
    pub(super) fn settled_index(&self) -> Option<u64> {
        let mut indexes = self.entries.iter().rev().map(|kept| kept.entry.index());
        let settled =
            indexes.find(|index| Some(*index) <= self.committed && !self.awaits_flush(*index));
        settled.or(self.purged.map(|purged| purged.index))
    }

    pub(super) fn log_state(&self) -> LogState<TypeConfig> {
        let last = self.entries.back().map(|kept| kept.entry.log_id());
        LogState { last_purged_log_id: self.purged, last_log_id: last.or(self.purged) }
    }

    /// The entries with indexes in `range` that exist.
    pub(super) fn range(&self, range: &impl RangeBounds<u64>) -> Vec<Entry> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before.saturating_add(1),
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last.saturating_add(1),
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let Some(first) = self.entries.front().map(|kept| kept.entry.index()) else {
            return Vec::new();
        };
        let count = usize::try_from(end.saturating_sub(start.max(first))).unwrap_or(usize::MAX);
        let skip = usize::try_from(start.saturating_sub(first)).unwrap_or(usize::MAX);
        self.entries.iter().skip(skip).take(count).map(|kept| kept.entry.clone()).collect()
    }

    /// The position of an entry in `entries`, if it is not purged.
    fn place(&self, index: u64) -> Option<usize> {
        let first = self.entries.front()?.entry.index();
        usize::try_from(index.checked_sub(first)?).ok()
    }

    /// The entries that only the ring has.
    fn in_ring(&self) -> impl Iterator<Item = &LoggedEntry> {
        let filed = self.entries.partition_point(|kept| Some(kept.entry.index()) <= self.filed);
        self.entries.range(filed..)
    }

    /// The durable entries up to `index` that only the ring has.
    pub(super) fn to_file(&self, index: u64) -> Vec<Entry> {
        let ready =
            self.in_ring().take_while(|kept| kept.at.is_some() && kept.entry.index() <= index);
        ready.map(|kept| kept.entry.clone()).collect()
    }

    pub(super) fn has_entries_in_ring(&self) -> bool {
        self.in_ring().next().is_some()
    }

    /// One record with all entries that only the ring has. `None` if there are none, or if they
    /// have more than `bytes_max`.
    pub(super) fn rewritten(&self, bytes_max: u64) -> Option<wal::Entry> {
        let commands: usize = self.in_ring().map(|kept| command_bytes(&kept.entry)).sum();
        if !self.has_entries_in_ring() || commands as u64 > bytes_max {
            return None;
        }
        let entries: Vec<Entry> = self.in_ring().map(|kept| kept.entry.clone()).collect();
        Some(records::rewritten(&entries)).filter(|record| record.body.len() as u64 <= bytes_max)
    }

    /// The record of [`Memory::rewritten`] is durable at `at`. The WAL completes in order, so that
    /// record has every entry of the ring that became durable before it.
    pub(super) fn set_rewritten(&mut self, at: Lsn) {
        for kept in &mut self.entries {
            kept.at = kept.at.map(|before| before.max(at));
        }
    }

    /// Whether the log has this entry, and it is not durable yet.
    pub(super) fn awaits_flush(&self, index: u64) -> bool {
        let kept = self.place(index).and_then(|place| self.entries.get(place));
        Some(index) > self.filed && kept.is_some_and(|kept| kept.at.is_none())
    }

    pub(super) fn has_committed_in_ring(&self) -> bool {
        self.in_ring().next().is_some_and(|first| Some(first.entry.index()) <= self.committed)
    }

    /// Files have the entries up to `index`, which are committed.
    pub(super) fn set_filed(&mut self, index: u64) {
        self.filed = Some(index);
        self.committed = self.committed.max(self.filed);
    }

    /// The newest entry up to `last` that `bytes` of entries do not reach, counted back from there.
    pub(super) fn index_before(&self, last: u64, bytes: u64) -> Option<u64> {
        let entries = self.entries.iter().rev().map(|kept| &kept.entry);
        let mut sum = 0;
        entries.skip_while(|entry| entry.index() > last).find_map(|entry| {
            sum += (size_of::<LoggedEntry>() + command_bytes(entry)) as u64;
            (sum > bytes).then(|| entry.index())
        })
    }

    /// The records that must outlive any part of the ring.
    pub(super) fn markers(&self) -> Vec<wal::Entry> {
        let purged = self.purged.as_ref().map(records::purge_to);
        let filed = self.filed.map(records::filed_to);
        let vote = self.vote.as_ref().map(records::vote);
        [purged, filed, vote].into_iter().flatten().collect()
    }

    /// Where the markers begin that replay has found.
    pub(super) fn replayed_markers(&self) -> Option<Lsn> {
        let MarkerPositions { purged, filed, vote } = self.replayed;
        [purged, filed, vote].into_iter().flatten().min()
    }

    /// The oldest WAL position that is needed if the markers begin at `markers` and are durable.
    /// The WAL completes in order, so an entry that is not durable yet comes after them.
    pub(super) fn needed_from(&self, markers: Lsn) -> Lsn {
        self.in_ring().next().and_then(|first| first.at).map_or(markers, |at| at.min(markers))
    }
}

pub(super) fn command_bytes(entry: &Entry) -> usize {
    if let Payload::Normal(proposal) = &entry.payload { proposal.0.len() } else { 0 }
}
