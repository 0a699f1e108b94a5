//! Knows which logs have bytes in which kept files, and decides which file is given up next.
//!
//! Nothing of this is stored: the lists of extents are the only truth, and a start reads them all in
//! the background. Times are those since any fixed instant.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use super::extents::Extent;
use crate::wal::{KeptId, Stage};

/// Kept files may take one byte more for this many live ones.
const LIVE_PER_DEAD_MIN: u64 = 4;

/// The figures of a store's kept files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct KeptStats {
    /// The number of kept files.
    pub files: u64,
    /// The size of those that have left the write-ahead log. After a start it is 0 until they have
    /// been measured.
    pub bytes: u64,
    /// The part of `bytes` that no segment needs.
    pub dead_bytes: u64,
    /// The bytes of batches that have stayed in kept files since the store was opened.
    pub written_once_bytes: u64,
    /// The bytes that were copied from kept files to their segments since the store was opened.
    pub copied_out_bytes: u64,
}

impl KeptStats {
    /// Adds the figures of another disk.
    pub(crate) fn add(&mut self, other: &Self) {
        self.files += other.files;
        self.bytes += other.bytes;
        self.dead_bytes += other.dead_bytes;
        self.written_once_bytes += other.written_once_bytes;
        self.copied_out_bytes += other.copied_out_bytes;
    }
}

#[derive(Debug)]
struct File {
    stage: Stage,
    /// Its length; 0 while it belongs to the log, or is not measured.
    bytes: u64,
    /// The bytes that logs have in it.
    live: u64,
    /// All ranges that this process has given to logs, while the file belongs to the log.
    claimed: Vec<Range<u32>>,
    /// When it has to go, because it has deleted batches.
    erase_by: Option<Duration>,
}

impl File {
    const fn new(stage: Stage) -> Self {
        Self { stage, bytes: 0, live: 0, claimed: Vec::new(), erase_by: None }
    }

    const fn dead(&self) -> u64 {
        self.bytes.saturating_sub(self.live)
    }

    const fn has_deleted_batches(&self) -> bool {
        match self.stage {
            Stage::InLog => false,
            Stage::Clean { batch_bytes } => self.live < batch_bytes || self.live == 0,
            Stage::Mixed => true,
        }
    }

    const fn is_worth_giving_up(&self) -> bool {
        self.has_deleted_batches() || self.dead() * LIVE_PER_DEAD_MIN > self.live
    }

    fn erase_by(&mut self, time: Duration) {
        self.erase_by = Some(self.erase_by.map_or(time, |earlier| earlier.min(time)));
    }
}

/// What decides whether a file is given up now, beside the files themselves.
#[derive(Debug, Clone, Copy)]
pub(super) struct Situation {
    pub(super) now: Duration,
    /// So many dead bytes are not worth a copy, however few live ones there are.
    pub(super) dead_bytes_free: u64,
    /// The disk has little room left.
    pub(super) is_short: bool,
}

/// Invariant: the `live` of a file is the sum of what `users` have in it, `stats` has the sums of
/// all files, and `candidates` are those that are worth giving up.
#[derive(Debug, Default)]
pub(super) struct Ledger {
    files: BTreeMap<KeptId, File>,
    /// The bytes of each log in each file. A log is named by its path.
    users: BTreeMap<PathBuf, BTreeMap<KeptId, u64>>,
    candidates: BTreeSet<KeptId>,
    stats: KeptStats,
    /// The newest file that the start has found, until all logs of the disk are in `users`. It and
    /// the older ones may have other users meanwhile.
    unsure_up_to: Option<KeptId>,
}

impl Ledger {
    /// The files that a start has found.
    pub(super) fn new(found: impl IntoIterator<Item = (KeptId, Stage)>) -> Self {
        let mut ledger = Self::default();
        for (id, stage) in found {
            ledger.add(id, stage);
        }
        ledger.unsure_up_to = ledger.newest();
        ledger
    }

    pub(super) fn add(&mut self, id: KeptId, stage: Stage) {
        self.files.insert(id, File::new(stage));
        self.change(id, |_| {});
    }

    /// Changes a file, if it exists, and keeps the invariant.
    fn change(&mut self, id: KeptId, change: impl FnOnce(&mut File)) {
        let Some(file) = self.files.get_mut(&id) else { return };
        self.stats.bytes -= file.bytes;
        self.stats.dead_bytes -= file.dead();
        change(file);
        self.stats.bytes += file.bytes;
        self.stats.dead_bytes += file.dead();
        if file.is_worth_giving_up() {
            self.candidates.insert(id);
        } else {
            self.candidates.remove(&id);
        }
    }

    pub(super) fn stage(&self, id: KeptId) -> Option<Stage> {
        self.files.get(&id).map(|file| file.stage)
    }

    pub(super) fn live(&self, id: KeptId) -> u64 {
        self.files.get(&id).map_or(0, |file| file.live)
    }

    pub(super) fn files(&self) -> Vec<(KeptId, Stage)> {
        self.files.iter().map(|(id, file)| (*id, file.stage)).collect()
    }

    pub(super) fn newest(&self) -> Option<KeptId> {
        self.files.last_key_value().map(|(id, _)| *id)
    }

    pub(super) fn stats(&self) -> KeptStats {
        let mut stats = KeptStats { files: self.files.len() as u64, ..self.stats };
        if !self.is_complete() {
            stats.dead_bytes = 0;
        }
        stats
    }

    pub(super) const fn is_complete(&self) -> bool {
        self.unsure_up_to.is_none()
    }

    /// All logs of the disk have been reported.
    pub(super) fn completed(&mut self, now: Duration) {
        self.unsure_up_to = None;
        for file in self.files.values_mut().filter(|file| file.has_deleted_batches()) {
            file.erase_by(now);
        }
    }

    pub(super) fn measured(&mut self, id: KeptId, bytes: u64) {
        self.change(id, |file| file.bytes = bytes);
    }

    pub(super) fn is_user(&self, log: &Path, id: KeptId) -> bool {
        self.users.get(log).is_some_and(|files| files.contains_key(&id))
    }

    pub(super) fn users_of(&self, id: KeptId) -> Vec<PathBuf> {
        let users = self.users.iter().filter(|(_, files)| files.contains_key(&id));
        users.map(|(log, _)| log.clone()).collect()
    }

    /// `log` has got further extents.
    pub(super) fn claim(&mut self, log: &Path, extents: &[Extent]) {
        for Extent { place, .. } in extents {
            let bytes = u64::from(place.bytes);
            if !self.users.contains_key(log) {
                self.users.insert(log.to_path_buf(), BTreeMap::new());
            }
            let files = self.users.get_mut(log).expect("it was just added");
            *files.entry(place.file).or_default() += bytes;
            self.stats.written_once_bytes += bytes;
            self.change(place.file, |file| {
                file.live += bytes;
                file.claimed.push(place.at..place.at + place.bytes);
            });
        }
    }

    /// Sets all that `log` has in kept files. The batches that it has given up must be gone from the
    /// disk at `erase_by`.
    pub(super) fn set_user(&mut self, log: &Path, now: BTreeMap<KeptId, u64>, erase_by: Duration) {
        let before = self.users.remove(log).unwrap_or_default();
        for (id, bytes) in &now {
            self.change(*id, |file| file.live += bytes);
        }
        for (id, bytes) in before {
            let has_shrunk = now.get(&id).is_none_or(|left| *left < bytes);
            self.change(id, |file| {
                file.live -= bytes;
                if has_shrunk {
                    file.erase_by(erase_by);
                }
            });
        }
        if !now.is_empty() {
            self.users.insert(log.to_path_buf(), now);
        }
    }

    /// The log has another path.
    pub(super) fn rename_user(&mut self, from: &Path, to: &Path) {
        if let Some(files) = self.users.remove(from) {
            let replaced = self.users.insert(to.to_path_buf(), files);
            assert!(replaced.is_none(), "{} has extents of its own", to.display());
        }
    }

    /// The ranges of a file of the log that were given to logs, sorted.
    pub(super) fn claimed(&self, id: KeptId) -> Vec<Range<u32>> {
        let mut claimed = self.files.get(&id).map(|file| file.claimed.clone()).unwrap_or_default();
        claimed.sort_unstable_by_key(|range| range.start);
        claimed
    }

    /// The file has left the log.
    pub(super) fn left_log(&mut self, id: KeptId, stage: Stage, now: Duration) {
        self.change(id, |file| {
            file.stage = stage;
            file.claimed = Vec::new();
            if stage == Stage::Mixed {
                file.erase_by(now);
            }
        });
    }

    pub(super) const fn copied_out(&mut self, bytes: u64) {
        self.stats.copied_out_bytes += bytes;
    }

    /// The file is deleted. A log that was read meanwhile may have named it again, with bytes that
    /// its own file has too.
    pub(super) fn deleted(&mut self, id: KeptId) {
        self.change(id, |file| file.bytes = 0);
        self.files.remove(&id);
        self.candidates.remove(&id);
    }

    /// The file whose live bytes are copied out next, so that it can be deleted. It is one of those
    /// that `may_try` selects.
    pub(super) fn next_to_give_up(
        &self,
        situation: Situation,
        may_try: impl Fn(KeptId) -> bool,
    ) -> Option<KeptId> {
        let live = self.stats.bytes - self.stats.dead_bytes;
        let dead_max = (live / LIVE_PER_DEAD_MIN).max(situation.dead_bytes_free);
        let needs_room = situation.is_short || self.stats.dead_bytes > dead_max;
        let mut best: Option<(u64, KeptId)> = None;
        let known = self.candidates.iter().filter(|id| Some(**id) > self.unsure_up_to);
        for id in known.filter(|id| may_try(**id)) {
            let file = &self.files[id];
            if file.live == 0 {
                return Some(*id);
            }
            let is_due = file.erase_by.is_some_and(|time| time <= situation.now);
            // The file with the least share of live bytes frees most for what it costs.
            let live_per_mille = file.live * 1000 / file.bytes.max(1);
            if (is_due || needs_room) && best.is_none_or(|(least, _)| live_per_mille < least) {
                best = Some((live_per_mille, *id));
            }
        }
        best.map(|(_, id)| id)
    }

    /// The size of the files whose deleted batches must be gone at `time`. While some logs are not
    /// known, any file may be such a file, and counts with `file_bytes`.
    pub(super) fn unerased_bytes(&self, time: Duration, file_bytes: u64) -> u64 {
        if !self.is_complete() {
            return self.files.len() as u64 * file_bytes;
        }
        let files = self.candidates.iter().map(|id| &self.files[id]);
        let due = files.filter(|file| file.erase_by.is_some_and(|by| by <= time));
        due.map(|file| file.bytes).sum()
    }
}

#[cfg(test)]
mod tests;
