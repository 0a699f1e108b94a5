//! The directory of the quarantine, and its list in memory.
//!
//! A file gets the name of an entry only when its bytes are durable, and the caller deletes the
//! original only when that name is durable. So after a power cut one of the two exists, or both.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::SystemTime,
};

use parking_lot::Mutex;
use walrus_types::{Offset, TimestampMs};

use super::entry::{
    DESCRIPTION_BYTES_MAX, QuarantineContent, QuarantineId, QuarantineNote, Quarantined,
};
use crate::{
    disk::{Disk, DiskFile, OpenMode},
    planted,
};

pub(crate) const FOLDER: &str = "quarantine";
/// The file to which a copy is written before it becomes an entry.
const UNFINISHED: &str = "unfinished";

type Entries = BTreeMap<QuarantineId, Arc<Quarantined>>;

/// The quarantine of one store. It works before the store is open too.
#[derive(Debug)]
pub(crate) struct Quarantine {
    disk: Arc<dyn Disk>,
    store_dir: PathBuf,
    /// `None` until the directory is read. Never locked while the disk works.
    entries: Mutex<Option<Entries>>,
    /// Held while the directory is read or changed.
    changing: Mutex<()>,
}

/// A file that is to become an entry.
#[derive(Debug)]
pub(super) struct Arrival {
    pub(super) path: PathBuf,
    pub(super) content: QuarantineContent,
    pub(super) note: QuarantineNote,
    pub(super) end: Option<Offset>,
}

impl Quarantine {
    pub(crate) fn new(disk: Arc<dyn Disk>, store_dir: &Path) -> Self {
        let store_dir = store_dir.to_path_buf();
        Self { disk, store_dir, entries: Mutex::default(), changing: Mutex::default() }
    }

    /// Moves a file of the store's file system into the quarantine, durably.
    pub(crate) fn move_file(
        &self,
        path: &Path,
        note: QuarantineNote,
    ) -> io::Result<Arc<Quarantined>> {
        let name = path.file_name().ok_or(io::ErrorKind::InvalidInput)?;
        let content = QuarantineContent::File(name.to_string_lossy().into_owned());
        let arrival = Arrival { path: path.to_path_buf(), content, note, end: None };
        Ok(self.move_in(vec![arrival])?.remove(0))
    }

    pub(super) fn list(&self) -> io::Result<Vec<Arc<Quarantined>>> {
        self.with_entries(|entries| entries.values().cloned().collect())
    }

    pub(super) fn get(&self, id: QuarantineId) -> io::Result<Option<Arc<Quarantined>>> {
        self.with_entries(|entries| entries.get(&id).cloned())
    }

    pub(super) fn open(&self, entry: &Quarantined) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(&self.dir().join(entry.file_name()), OpenMode::Read)
    }

    /// Renames files, which needs no room for their bytes. Returns one entry for each.
    pub(super) fn move_in(&self, arrivals: Vec<Arrival>) -> io::Result<Vec<Arc<Quarantined>>> {
        self.change(|| {
            self.create_dir()?;
            let at = TimestampMs::from(SystemTime::now());
            let mut files = Vec::new();
            let mut moves = Vec::new();
            for Arrival { path, content, note, end } in arrivals {
                let file = self.disk.open(&path, OpenMode::ReadWrite)?;
                let id = self.unused_id(format!("{} {at}", content.name()));
                let bytes = file.len_bytes()?;
                let entry = Quarantined { id, content, note, at: Some(at), end, bytes };
                files.push(file);
                match self.write_description(&entry) {
                    Ok(description) => files.push(description),
                    // On a full disk the records matter more than their description.
                    Err(why) => tracing::warn!(%id, %why, "cannot describe a quarantined file"),
                }
                moves.push((path, entry));
            }
            self.disk.sync_files(&files)?;
            self.rename_all(moves)
        })
    }

    /// Makes an entry of what `write` puts into an empty file. An entry with the same id is
    /// replaced, so `write` must derive the id from the bytes.
    pub(super) fn copy_in<E: From<io::Error>>(
        &self,
        write: impl FnOnce(&dyn DiskFile) -> Result<Option<Quarantined>, E>,
    ) -> Result<Option<Arc<Quarantined>>, E> {
        self.change(|| {
            self.create_dir()?;
            let path = self.dir().join(UNFINISHED);
            let copy = || {
                let file = self.disk.open(&path, OpenMode::Create)?;
                file.set_len_bytes(0)?;
                let Some(entry) = write(&*file)? else { return Ok(None) };
                let description = self.write_description(&entry)?;
                if !planted::is("quarantine-unflushed") {
                    self.disk.sync_files(&[file, description])?;
                }
                Ok(self.rename_all(vec![(path.clone(), entry)])?.pop())
            };
            let copied: Result<_, E> = copy();
            if !matches!(copied, Ok(Some(_))) {
                self.remove_rubbish(&path);
            }
            copied
        })
    }

    pub(super) fn discard(&self, ids: &[QuarantineId]) -> io::Result<Vec<Arc<Quarantined>>> {
        self.change(|| {
            let mut discarded = Vec::new();
            for id in ids {
                let Some(entry) = self.loaded(|entries| entries.get(id).cloned()) else { continue };
                match self.disk.remove_file(&self.dir().join(entry.file_name())) {
                    // An operator has deleted it.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    removed => removed?,
                }
                self.loaded(|entries| entries.remove(id));
                self.remove_rubbish(&self.description_path(*id));
                discarded.push(entry);
            }
            if !discarded.is_empty() {
                self.disk.sync_dirs(&[self.dir()])?;
            }
            Ok(discarded)
        })
    }

    fn dir(&self) -> PathBuf {
        self.store_dir.join(FOLDER)
    }

    fn description_path(&self, id: QuarantineId) -> PathBuf {
        self.dir().join(format!("{id}.about"))
    }

    fn create_dir(&self) -> io::Result<()> {
        self.disk.create_dir_all(&self.dir())?;
        self.disk.sync_dir(&self.store_dir)
    }

    fn unused_id(&self, mut seed: String) -> QuarantineId {
        while self.loaded(|entries| entries.contains_key(&QuarantineId::of(&seed))) {
            seed.push('+');
        }
        QuarantineId::of(&seed)
    }

    /// The caller flushes the file.
    fn write_description(&self, entry: &Quarantined) -> io::Result<Arc<dyn DiskFile>> {
        let text = entry.description();
        let file = self.disk.open(&self.description_path(entry.id), OpenMode::Create)?;
        file.set_len_bytes(0)?;
        file.write_at(text.as_bytes(), 0)?;
        Ok(file)
    }

    /// Gives durable files the names of their entries, and makes those names durable.
    fn rename_all(&self, moves: Vec<(PathBuf, Quarantined)>) -> io::Result<Vec<Arc<Quarantined>>> {
        let mut sources = BTreeSet::new();
        let mut added = Vec::new();
        for (path, entry) in moves {
            self.disk.rename(&path, &self.dir().join(entry.file_name()))?;
            sources.extend(path.parent().map(Path::to_path_buf));
            let entry = Arc::new(entry);
            self.loaded(|entries| entries.insert(entry.id, Arc::clone(&entry)));
            added.push(entry);
        }
        sources.remove(&self.dir());
        // The new names come first, so that no file is without a name.
        self.disk.sync_dir(&self.dir())?;
        self.disk.sync_dirs(&Vec::from_iter(sources))?;
        Ok(added)
    }

    /// Deletes a file that has no records of its own. The next start tries again.
    fn remove_rubbish(&self, path: &Path) {
        if let Err(why) = self.disk.remove_file(path)
            && why.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(file = %path.display(), %why, "cannot delete a file in the quarantine");
        }
    }

    fn with_entries<T>(&self, look: impl FnOnce(&mut Entries) -> T) -> io::Result<T> {
        if self.entries.lock().is_none() {
            self.change(|| io::Result::Ok(()))?;
        }
        Ok(self.loaded(look))
    }

    fn loaded<T>(&self, act: impl FnOnce(&mut Entries) -> T) -> T {
        act(self.entries.lock().as_mut().expect("the directory was read"))
    }

    /// Runs `act` alone, and after the directory was read.
    fn change<T, E: From<io::Error>>(&self, act: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        let _alone = self.changing.lock();
        if self.entries.lock().is_none() {
            let entries = self.read_dir()?;
            *self.entries.lock() = Some(entries);
        }
        act()
    }

    fn read_dir(&self) -> io::Result<Entries> {
        let files = match self.disk.list(&self.dir()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            listed => listed?,
        };
        let mut entries = Entries::new();
        for mut entry in files.iter().filter_map(|file| Quarantined::parse(&file.name)) {
            // An entry that cannot be opened is listed all the same, and its read has the error.
            entry.bytes = self.open(&entry).and_then(|file| file.len_bytes()).unwrap_or(0);
            let description = self.read_description(entry.id).unwrap_or_default();
            entries.insert(entry.id, Arc::new(entry.described(&description).unwrap_or(entry)));
        }
        for file in &files {
            let described = file.name.strip_suffix(".about").and_then(|id| id.parse().ok());
            if file.name == UNFINISHED || described.is_some_and(|id| !entries.contains_key(&id)) {
                self.remove_rubbish(&self.dir().join(&file.name));
            }
        }
        Ok(entries)
    }

    fn read_description(&self, id: QuarantineId) -> io::Result<Vec<u8>> {
        let file = self.disk.open(&self.description_path(id), OpenMode::Read)?;
        let mut bytes = vec![0; DESCRIPTION_BYTES_MAX];
        let read = file.read_at(&mut bytes, 0)?;
        bytes.truncate(read);
        Ok(bytes)
    }
}
