//! Saves the marks of this node, and those that it remembers of others.
//!
//! An idle node writes nothing. One that writes records or metadata raises its mark twice a second,
//! with one flush in each of its directories. No request waits for that.

use std::{collections::BTreeMap, io, path::Path, sync::Arc};

use tokio::time::sleep;
use tracing::{debug, error, warn};
use walrus_controller::history::{Mark, Past};
use walrus_host::spawn_blocking;
use walrus_metadata::Feature;
use walrus_types::{StorageId, planted};

use super::{Halt, History, TICK};
use crate::data_dir::{
    marks::{Doubt, Marks},
    slots::{Found, SlotFile},
};

/// The marks of other nodes. A slot has room for the greatest number of nodes.
const WITNESSED: SlotFile = SlotFile { name: "witnessed", slot_bytes: 40 << 10 };

/// A witness without this file accuses nobody, and learns the marks again within seconds.
pub(super) fn read_remembered(dir: &Path) -> BTreeMap<StorageId, Mark> {
    match WITNESSED.read(dir) {
        Found::Intact(_, remembered) => remembered,
        Found::Missing | Found::Damaged | Found::NotFlushed(_) => BTreeMap::new(),
    }
}

/// What was last saved.
#[derive(Debug, Default)]
struct Saved {
    /// The entries in the write-ahead logs, and the index of the metadata log.
    activity: (u64, u64),
    /// The copies know of each other's last write only after one more.
    needs_another: bool,
    remembered: BTreeMap<StorageId, Mark>,
    remembered_sequence: u64,
    is_failing: bool,
}

impl History {
    /// Finds the directories that are older than another one says. The node has not used them yet.
    pub(super) fn compare_directories(&self, damage: Option<String>) {
        let own = self.state.lock().marks.clone();
        let mut newest = own.clone();
        let mut copies = Vec::new();
        for directory in self.disks.directories() {
            let Some(path) = directory.path else { continue };
            let found = Marks::read(&path);
            if let Found::Intact(_, copy) = &found
                && copy.owner == self.me
                && copy.sequence > newest.sequence
            {
                newest = copy.clone();
            }
            copies.push((directory.place, path, found));
        }
        let mut doubt = Doubt::default();
        // The data directory is written first, so no crash leaves a newer copy elsewhere.
        let is_outdated = newest.sequence > own.sequence;
        if is_outdated {
            doubt.add(Doubt::of_records("its data directory is older than its other disks".into()));
        }
        for (place, path, found) in &copies {
            if newest.is_set_back(*place, found) {
                let what = match found {
                    Found::Missing => "lacks the file marks, so it may be older than it was",
                    Found::Damaged | Found::NotFlushed(_) | Found::Intact(..) => {
                        "is older than its other directories"
                    }
                };
                let why = format!("{} {what}", path.display());
                doubt.add(Doubt::of_records(why));
            }
        }
        if !self.gate.is_proven() && !own.doubt.metadata {
            let why = damage.unwrap_or_else(|| "its metadata log lacks entries that it had".into());
            doubt.add(Doubt::of_metadata(why));
        }
        self.state.lock().marks = newest;
        if !doubt.is_any() && !own.doubt.is_forked {
            return;
        }
        let why = doubt.why.clone();
        let saved = self.save(|marks| {
            // This start has set a forked log aside.
            marks.doubt.is_forked &= is_outdated;
            marks.doubt.add(doubt);
        });
        // This start has taken its broker epoch and its metadata index from the older copy.
        if saved.is_err() || is_outdated {
            self.halt_after(saved, why);
        }
    }

    pub(super) async fn keep_marks(self: &Arc<Self>) {
        let remembered = self.state.lock().remembered.clone();
        let mut saved = Saved { remembered, ..Saved::default() };
        loop {
            if self.gate.is_forked() {
                let why = "the other nodes have continued without changes of its metadata log";
                self.suspect(Doubt { is_forked: true, ..Doubt::of_metadata(why.into()) });
            }
            if self.has_work(&saved) {
                let history = Arc::clone(self);
                let saving = spawn_blocking(move || history.save_changes(saved));
                let Ok(now_saved) = saving.await else { return };
                saved = now_saved;
            }
            if self.halt().is_some() {
                return;
            }
            tokio::select! {
                () = sleep(TICK) => {}
                () = self.changed.notified() => {}
            }
        }
    }

    fn has_work(&self, saved: &Saved) -> bool {
        let has_news = {
            let state = self.state.lock();
            state.new_doubt.is_some() || state.remembered != saved.remembered
        };
        has_news || saved.needs_another || (self.may_raise() && self.activity() != saved.activity)
    }

    /// Marks begin when no node can return to a version without them.
    fn may_raise(&self) -> bool {
        self.quorum.state().features().allows(Feature::DiskHistory)
            && self.state.lock().is_registered
    }

    fn activity(&self) -> (u64, u64) {
        let entries = self.disks.stores.each().map(|store| store.stats().wal.entries).sum();
        (entries, self.quorum.settled_index())
    }

    fn save_changes(&self, mut saved: Saved) -> Saved {
        let new_doubt = self.state.lock().new_doubt.clone();
        if let Some(doubt) = new_doubt {
            let why = doubt.why.clone();
            let has_other_voters = doubt.is_forked || self.state.lock().has_met_other_voters;
            let result = self.save(|marks| {
                marks.has_other_voters |= has_other_voters;
                marks.doubt.add(doubt);
            });
            self.halt_after(result, why);
            return saved;
        }
        let own = self.save_own(&mut saved);
        match own.and(self.save_remembered(&mut saved)) {
            Err(why) if !saved.is_failing => {
                warn!(%why, "cannot save the marks; until that works, a restored snapshot may not be noticed");
                saved.is_failing = true;
            }
            result => saved.is_failing = result.is_err(),
        }
        saved
    }

    fn save_own(&self, saved: &mut Saved) -> io::Result<()> {
        let activity = self.activity();
        if self.may_raise() && activity != saved.activity {
            self.raise()?;
            saved.activity = activity;
            saved.needs_another = true;
            self.risen.notify_one();
        } else if saved.needs_another {
            self.save(|_unchanged| {})?;
            saved.needs_another = false;
        }
        Ok(())
    }

    fn raise(&self) -> io::Result<()> {
        let index = self.quorum.settled_index();
        let has_other_voters = self.has_other_voters(&self.quorum.standing());
        self.save(|marks| {
            if marks.past.mark().is_some_and(|mark| mark.broker_epoch == self.broker_epoch) {
                marks.past.advance();
            } else if marks.doubt.abandoned.take().is_some() {
                marks.past = Past::starting_with(self.broker_epoch);
            } else {
                marks.past.begin(self.broker_epoch);
            }
            marks.metadata_index = marks.metadata_index.max(index);
            marks.has_other_voters = has_other_voters;
        })
    }

    fn save_remembered(&self, saved: &mut Saved) -> io::Result<()> {
        let is_open = self.is_open.lock();
        let remembered = self.state.lock().remembered.clone();
        if !*is_open || remembered == saved.remembered || planted::is("witness-forgets") {
            return Ok(());
        }
        if saved.remembered_sequence == 0
            && let Found::Intact(sequence, ()) = WITNESSED.read(&self.dir)
        {
            saved.remembered_sequence = sequence;
        }
        saved.remembered_sequence += 1;
        WITNESSED.write(&self.dir, saved.remembered_sequence, &remembered)?;
        saved.remembered = remembered;
        Ok(())
    }

    /// Whatever was written after the last tick counts too, and nothing is written afterwards.
    pub(super) fn save_last(&self) {
        if self.may_raise()
            && !self.has_new_doubt()
            && let Err(why) = self.raise().and_then(|()| self.save(|_unchanged| {}))
        {
            warn!(%why, "cannot save the marks at the stop");
        }
        *self.is_open.lock() = false;
    }

    /// Saves that a part of the doubt has ended, unless new evidence has come meanwhile.
    pub(super) fn settle(&self, change: impl FnOnce(&mut Marks)) -> io::Result<()> {
        self.save(|marks| {
            if !self.has_new_doubt() {
                change(marks);
            }
        })
    }

    /// Changes the marks in every directory, and only then in memory.
    fn save(&self, change: impl FnOnce(&mut Marks)) -> io::Result<()> {
        let is_open = self.is_open.lock();
        if !*is_open {
            return Ok(());
        }
        let mut marks = {
            let mut state = self.state.lock();
            // A write that fails may still reach the disk, so its number is not used again.
            state.marks.sequence += 1;
            state.marks.clone()
        };
        change(&mut marks);
        let directories = self.disks.directories();
        marks.copies.retain(|place, _| directories.iter().any(|known| known.place == *place));
        let mut copies = marks.copies.clone();
        for directory in directories {
            let Some(path) = directory.path else { continue };
            match marks.write(&path) {
                Ok(()) => drop(copies.insert(directory.place, marks.sequence)),
                Err(why) if directory.is_essential => {
                    return Err(io::Error::new(why.kind(), format!("{}: {why}", path.display())));
                }
                Err(why) => {
                    debug!(directory = %path.display(), %why, "cannot save the marks on a disk");
                }
            }
        }
        self.state.lock().marks = Marks { copies, ..marks };
        Ok(())
    }

    fn halt_after(&self, saved: io::Result<()>, why: String) {
        error!(why, "the disk of this node has gone back in time");
        let halt = match saved {
            Ok(()) => Halt::Restart(why),
            Err(error) => Halt::Failed(format!(
                "the disk of this node has gone back in time ({why}), and it cannot save that: \
                 {error}\n  next: check the file system and its free space, and start the node again"
            )),
        };
        self.halt.send_replace(Some(halt));
    }
}
