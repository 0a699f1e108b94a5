//! `disks.json`: the disks of a node. One with a single disk and the usual log has no such file,
//! unless that log has lost entries.
//!
//! ```text
//! <data-dir>/node_<id>/disks.json      and its copy, disks-copy.json
//! <further disk>/node_<id>/            lock, disk.json with the disk's id, and the store
//! <wal-dir>/node_<id>/<disk's id>/     the write-ahead log of one disk
//! ```

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use walrus_admin_parts::{LastResort, disk::DISKS_MAX};
use walrus_host::fs;
use walrus_storage::store::WAL_FOLDER;
use walrus_types::{NodeId, SegmentId, StorageId};

use crate::data_dir::{
    DataDirError, file, folder_of,
    marks::{MarkDirectory, Marks},
    slots::Found,
};

const LIST: &str = "disks.json";
const COPY: &str = "disks-copy.json";
pub(super) const MARK: &str = "disk.json";
const FORMAT: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct List {
    format: u32,
    /// The first is that of `--data-dir`.
    pub disks: Vec<Entry>,
    /// Folders that the settings still name, and that an operator has removed.
    pub(super) removed: Vec<PathBuf>,
    /// The disks that an operator has removed, while the marks of the node may still name them.
    #[serde(default)]
    pub(super) removed_ids: BTreeSet<Uuid>,
    /// What was lost with removed disks, while the metadata has it.
    pub(super) given_up: Vec<SegmentId>,
    /// The segments that were open when a disk lost its latest writes, while they are open.
    #[serde(default)]
    pub(super) maybe_short: BTreeSet<SegmentId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// The lowest that was free; 0 for the first disk.
    pub number: usize,
    pub(super) id: Uuid,
    pub path: PathBuf,
    /// The directory of the write-ahead log, if that is not on the disk.
    pub(super) wal: Option<PathBuf>,
    pub(super) drains: bool,
    /// Why a write has failed. Only an operator brings such a disk back.
    pub failed: Option<String>,
    /// While the disk is missing: the open segments and the only replicas that it may have.
    pub(super) lost: Option<Vec<SegmentId>>,
}

/// `disk.json`. Without it, the empty directory under a missing mount would pass for the disk.
#[derive(Debug, Serialize, Deserialize)]
struct Mark {
    format: u32,
    id: Uuid,
}

impl List {
    /// The list in `dir`, the directory of a node.
    ///
    /// # Errors
    /// It cannot be read.
    pub fn read(dir: &Path, storage: StorageId) -> Result<Self, DataDirError> {
        let (disks, removed, removed_ids, given_up, maybe_short) = Default::default();
        let none = Self { format: FORMAT, disks, removed, removed_ids, given_up, maybe_short };
        let mut list = read_either(dir)?.unwrap_or(none);
        // The data directory may have been moved.
        let path = absolute(dir.parent().unwrap_or(dir));
        match list.disks.first_mut() {
            Some(first) => first.path = path,
            None => list.disks.push(Entry::new(0, storage.0, path)),
        }
        Ok(list)
    }

    pub(super) fn write(&self, dir: &Path) -> Result<(), DataDirError> {
        file::replace(dir, LIST, self)?;
        file::replace(dir, COPY, self)
    }

    /// Writes both files again if they differ. Versions before 0.5 write only the first.
    pub(super) fn mend_files(&self, dir: &Path) -> Result<(), DataDirError> {
        let [list, copy] = [LIST, COPY].map(|name| file::read::<Self>(&dir.join(name), FORMAT));
        match (list, copy) {
            (Ok(list), Ok(copy)) if list == copy => Ok(()),
            _ => self.write(dir),
        }
    }

    /// Adds the disks that the marks of the node know and the list lacks, because it is older or was
    /// lost. Otherwise the node would take their records for lost.
    pub(super) fn add_forgotten(&mut self, dir: &Path, storage: StorageId) {
        let marks = Marks::of_node(dir).filter(|marks| marks.owner.storage == storage);
        let Some(Marks { copies, .. }) = marks else { return };
        self.removed_ids.retain(|id| copies.contains_key(&MarkDirectory::Segments(*id)));
        let copy = file::read::<Self>(&dir.join(COPY), FORMAT).ok().flatten();
        let in_copy = copy.map(|copy| copy.disks).unwrap_or_default();
        for place in copies.keys() {
            let MarkDirectory::Segments(id) = *place else { continue };
            if self.removed_ids.contains(&id) || self.disks.iter().any(|entry| entry.id == id) {
                continue;
            }
            let Some(number) = self.free_number() else { return };
            let known = in_copy.iter().find(|entry| entry.id == id).cloned();
            let entry = known.unwrap_or_else(|| Entry::new(number, id, unknown_path(dir, id)));
            tracing::warn!(disk = %entry.path.display(), "{LIST} lacks a disk that this node has used");
            self.disks.push(Entry { number, ..entry });
        }
    }

    /// Finds the logs that have moved to `wal_dir` without the list knowing it. Otherwise the start
    /// would replace them by empty ones.
    pub(super) fn find_moved_logs(&mut self, dir: &Path, node: NodeId, wal_dir: &Path) {
        for entry in &mut self.disks {
            let apart = entry.wal_in(wal_dir, node);
            let (own, listed) = entry.folders(dir, node);
            // A move that a crash has ended has left the real log at the listed place.
            let has_moved = fs::is_dir(own) && !fs::is_dir(listed);
            if has_moved && id_in(&apart).is_ok_and(|id| id == Some(entry.id)) {
                tracing::warn!(log = %apart.display(), "{LIST} has an old place for this log");
                entry.wal = Some(apart);
            }
        }
    }

    /// The number for a further disk. `None` if the node has the greatest number of disks.
    pub(super) fn free_number(&self) -> Option<usize> {
        (1..DISKS_MAX).find(|number| self.disks.iter().all(|entry| entry.number != *number))
    }

    pub(super) fn find(&self, path: &Path) -> Option<usize> {
        self.disks.iter().position(|entry| entry.path == path)
    }
}

/// The list, or its copy if the list is damaged or missing.
fn read_either(dir: &Path) -> Result<Option<List>, DataDirError> {
    let list = file::read(&dir.join(LIST), FORMAT);
    if matches!(list, Ok(None) | Err(DataDirError::Damaged { .. }))
        && let Ok(Some(copy)) = file::read(&dir.join(COPY), FORMAT)
    {
        tracing::warn!("{LIST} is damaged or missing, so its copy is used");
        return Ok(Some(copy));
    }
    list
}

/// Why a start cannot read the list, and how it can continue.
pub(super) fn with_next_step(why: &DataDirError) -> String {
    if !matches!(why, DataDirError::Damaged { .. }) {
        return why.to_string();
    }
    format!(
        "{}\n  next: its copy cannot be used either, so move {LIST} and {COPY} out of the directory, \
         list all further disks in storage.more-data-dirs, and start the node; or replace this node \
         if others have its records (\"Replace a lost disk\" in docs/runbooks.md)",
        first_line(why)
    )
}

impl Entry {
    pub(super) const fn new(number: usize, id: Uuid, path: PathBuf) -> Self {
        Self { number, id, path, wal: None, drains: false, failed: None, lost: None }
    }

    /// The directories of its segments and of its write-ahead log. `dir` is that of the node.
    pub fn folders(&self, dir: &Path, node: NodeId) -> (PathBuf, PathBuf) {
        let own =
            if self.number == 0 { dir.join("user_data") } else { folder_of(&self.path, node) };
        let wal = self.wal.clone().unwrap_or_else(|| own.join(WAL_FOLDER));
        (own, wal)
    }

    /// The directory of its write-ahead log if `storage.wal-dir` is `root`.
    pub(super) fn wal_in(&self, root: &Path, node: NodeId) -> PathBuf {
        folder_of(&absolute(root), node).join(self.id.to_string())
    }

    /// The directories that have a `disk.json`. The first disk is known by the node's identity.
    fn folders_with_id(&self, dir: &Path, node: NodeId) -> Vec<PathBuf> {
        let own = (self.number > 0).then(|| self.folders(dir, node).0);
        own.into_iter().chain(self.wal.clone()).collect()
    }

    /// Checks that its directories are what they were.
    ///
    /// # Errors
    /// What is missing.
    pub fn check(&self, dir: &Path, node: NodeId) -> Result<(), String> {
        self.check_folders(dir, &self.folders_with_id(dir, node))
    }

    /// What [`Entry::check`] will say after [`Entry::restore_ids`]. Changes nothing.
    pub(super) fn check_before_start(&self, dir: &Path, node: NodeId) -> Result<(), String> {
        let mut folders = self.folders_with_id(dir, node);
        folders.retain(|folder| !self.can_restore_id(folder, dir));
        self.check_folders(dir, &folders)
    }

    fn check_folders(&self, dir: &Path, folders: &[PathBuf]) -> Result<(), String> {
        if self.path == unknown_path(dir, self.id) {
            return Err(format!(
                "{LIST} was lost, so the path of this disk is unknown; add the path to \
                 storage.more-data-dirs, and restart the node"
            ));
        }
        for folder in folders {
            match id_in(folder).map_err(|why| first_line(&why))? {
                Some(id) if id == self.id => {}
                Some(_) => return Err(format!("{} belongs to another disk", folder.display())),
                None => return Err(self.why_missing(folder)),
            }
        }
        Ok(())
    }

    fn why_missing(&self, folder: &Path) -> String {
        let mark = folder.join(MARK);
        let why =
            format!("{} is missing: the device is not mounted, or is a new one", mark.display());
        if self.wal.as_deref() != Some(folder) {
            return why;
        }
        let new_log = LastResort::new(
            format!(
                "if the device is lost for good, create the empty directory {} and start the node",
                folder.display()
            ),
            "the writes of about the last second, unless other nodes have them",
        );
        format!("{why}\n  next: mount the device with the write-ahead log\n  {new_log}")
    }

    /// Writes a damaged or missing `disk.json` again.
    pub(super) fn restore_ids(&self, dir: &Path, node: NodeId) -> Result<(), DataDirError> {
        for folder in &self.folders_with_id(dir, node) {
            if self.can_restore_id(folder, dir) {
                tracing::warn!(folder = %folder.display(), "{MARK} is damaged or missing, and is written again");
                self.mark(folder)?;
            }
        }
        Ok(())
    }

    /// Whether `disk.json` is damaged or missing, and the marks beside it are those of the node. An
    /// empty directory for the log counts too: it is named after the disk, so somebody has made it
    /// or emptied it.
    fn can_restore_id(&self, folder: &Path, dir: &Path) -> bool {
        let is_lost = matches!(id_in(folder), Ok(None) | Err(DataDirError::Damaged { .. }));
        let is_empty_log = self.wal.as_deref() == Some(folder)
            && fs::read_dir(folder).is_ok_and(|inside| inside.len() == 0);
        is_lost && (is_empty_log || is_of_node(folder, dir))
    }

    pub(super) fn mark(&self, folder: &Path) -> Result<(), DataDirError> {
        file::replace(folder, MARK, &Mark { format: FORMAT, id: self.id })
    }
}

/// Stands for the path of a disk until the settings name it. Nothing is ever there.
fn unknown_path(dir: &Path, id: Uuid) -> PathBuf {
    absolute(&dir.join(format!("unknown-disk-{id}")))
}

/// Whether the marks in `folder` are those of the node whose directory is `dir`.
fn is_of_node(folder: &Path, dir: &Path) -> bool {
    let Found::Intact(_, there) = Marks::read(folder) else { return false };
    Marks::of_node(dir).is_some_and(|marks| marks.owner == there.owner)
}

/// The id of the disk to which a directory belongs.
pub(super) fn id_in(folder: &Path) -> Result<Option<Uuid>, DataDirError> {
    Ok(file::read::<Mark>(&folder.join(MARK), FORMAT)?.map(|mark| mark.id))
}

pub(super) fn absolute(path: &Path) -> PathBuf {
    fs::absolute(path).unwrap_or_else(|_| path.into()).components().collect()
}

/// An error without its next step, which is about `--data-dir`.
pub fn first_line(why: &dyn std::fmt::Display) -> String {
    why.to_string().lines().next().unwrap_or_default().to_owned()
}
