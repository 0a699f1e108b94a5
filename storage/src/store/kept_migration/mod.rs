//! Migrates the directory of a store of 0.4.0, which kept files of its write-ahead log as the home
//! of their batches. No other code knows of these *kept files*.
//!
//! ```text
//!  kept/17.<bytes>.kept  | heads A A B | heads A B B | ..     groups of the write-ahead log
//!                                └┬┘           │
//!  A.log                 |      hole      |  hole  | own bytes |
//!  A.log.extents         says which part of which kept file each hole stands for
//! ```
//!
//! A start takes these steps. After a crash the next one repeats them, and 0.4.0 can open the
//! directory between any two.
//!
//! 1. `ring.rs` copies the kept files that still belong to the write-ahead log into its ring.
//! 2. The store replays the write-ahead log, as at every start.
//! 3. `copy.rs` takes one kept file at a time: it fills the holes, flushes the logs, and deletes the
//!    file. So the migration needs room for only one file. `pieces.rs` decides what goes where.
//!
//! **The migration only fills zeros.** It changes no other byte of a log, and no length. So a wrong
//! or outdated extent destroys nothing, and a step may be repeated after the store has run.
//!
//! **A batch that no log takes stays on the disk**, unless there is a record of its truncation.
//! `left.rs` has those files, and `of_store.rs` shows them to the store's user.
//!
//! `names.rs`, `extents.rs` and `content.rs` read the formats of 0.4.0, and `logs.rs` finds the logs.
//! `unmigrated.rs` lets tools read a directory as it is.

mod content;
mod copy;
mod extents;
mod left;
mod logs;
mod names;
mod of_store;
mod pieces;
mod ring;
mod unmigrated;

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

pub use self::left::LeftFile;
use self::{
    copy::Copier,
    names::{KeptFile, if_found},
    pieces::Recovery,
    ring::InRing,
};
pub(super) use self::{names::FOLDER, unmigrated::Unmigrated};
use super::{
    lost_entries,
    recovery::{Damage, Recovered},
    shared::Shared,
};
use crate::{
    disk::{Disk, OpenMode},
    wal::{self, WalOpenError, WalOpened, find::failed},
};

/// An empty file which says that no log of the store has extents. Without it, a start could notice
/// the loss of the whole directory of kept files only by listing every partition.
const DONE: &str = "no-kept-files";

/// A migration after its first step. Most starts have nothing to migrate.
#[derive(Debug)]
pub(super) struct Migration {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// `None` if the store has no directory of kept files.
    files: Option<Vec<KeptFile>>,
    in_ring: InRing,
}

/// What a migration could not put right.
#[derive(Debug, Default)]
pub(super) struct Migrated {
    damage: Vec<Damage>,
    left: Vec<LeftFile>,
}

impl Migration {
    /// Makes the write-ahead log in `wal` of the store in `dir` complete without kept files.
    pub(super) fn begin(disk: Arc<dyn Disk>, dir: &Path, wal: &Path) -> Result<Self, WalOpenError> {
        let mut files =
            names::list(&*disk, dir).map_err(failed("listing the kept files of", dir))?;
        let in_ring = ring::take_in(&*disk, dir, wal, files.as_deref_mut().unwrap_or_default())?;
        Ok(Self { disk, dir: dir.to_path_buf(), files, in_ring })
    }

    /// The disk on which the store finds its logs complete, once [`Migration::finish`] has run.
    pub(super) fn disk_of_store(&self) -> Arc<dyn Disk> {
        let disk = Arc::clone(&self.disk);
        match &self.files {
            Some(files) if disk.is_untouched() => Arc::new(Unmigrated::new(disk, &self.dir, files)),
            Some(_) | None => disk,
        }
    }

    /// Adds the kept files that the write-ahead log has lost to the result of its recovery.
    pub(super) fn add_losses(&self, opened: &mut WalOpened) {
        for file in &self.in_ring.given_up {
            opened.damage.push(wal::Damage::of_lost_file(file.clone(), opened.next));
        }
    }

    /// Moves all batches to their logs. `recovered` are the segments of the replay.
    pub(super) fn finish(self, recovered: &[Recovered]) -> io::Result<Migrated> {
        let disk = &*self.disk;
        let done = self.dir.join(DONE);
        let is_done = self.files.is_none() && if_found(disk.open(&done, OpenMode::Read))?.is_some();
        if is_done || disk.is_untouched() {
            return Ok(Migrated::default());
        }
        let cut = recovered.iter().filter(|segment| segment.was_cut);
        let cut = cut.map(|segment| segment.id).collect();
        let has_lost_entries = lost_entries::exists(disk, &self.dir)?;
        let recovery =
            if has_lost_entries { Recovery::LostEntries } else { Recovery::Complete(cut) };
        let files = self.files.unwrap_or_default();
        let copier = Copier::new(disk, &self.dir, &files, self.in_ring.ring_id, recovery)?;
        let (damage, left) = copier.run(&files)?;
        if damage.is_empty() && left.is_empty() {
            names::remove_directory(disk, &self.dir)?;
            // If the disk is full, or a crash takes this file, the next start only looks again.
            drop(disk.open(&done, OpenMode::Create));
        }
        Ok(Migrated { damage, left })
    }
}

impl Migrated {
    /// Tells the store what is wrong, and returns the damage.
    pub(super) fn hand_over(self, shared: &Shared) -> Vec<Damage> {
        *shared.left_files.lock() = self.left;
        for damage in &self.damage {
            shared.note_damage(damage.segment);
        }
        self.damage
    }
}
