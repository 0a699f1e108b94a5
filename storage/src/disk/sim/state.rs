//! The names and files of a simulated disk, and the draws that decide its failures.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::Bound,
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_types::chance::Chance;

use crate::disk::sim_file::SimFile;

/// The faults of a [`SimDisk`](super::SimDisk). Shares are between 0.0 and 1.0.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct SimFaults {
    /// The share of writes that fail after any part was written.
    pub write_fails: f64,
    /// The share of flushes that fail, those of group writes included.
    pub sync_fails: f64,
    /// The write that fails, counting from 1.
    pub write_fails_at: Option<u64>,
    /// The flush that fails, counting from 1.
    pub sync_fails_at: Option<u64>,
    /// The capacity of the disk.
    pub bytes_max: Option<u64>,
    /// A group write completes after up to this many additional waits.
    pub waits_max: u32,
    /// The share of `read_at_cached` calls that return `None`.
    pub cold_reads: f64,
}

/// The index of a file. Names, unsynced changes and open files each hold a clone, so the number of
/// clones shows whether the file can be read again.
pub(super) type FileId = Arc<usize>;

type Names = BTreeMap<PathBuf, FileId>;

pub(super) struct State {
    pub(super) random: Chance,
    pub(super) faults: SimFaults,
    pub(super) writes: u64,
    pub(super) bytes_written: u64,
    pub(super) syncs: u64,
    pub(super) dirs: BTreeSet<PathBuf>,
    /// The files that the running system sees.
    names: Names,
    /// The files that certainly exist after a power cut.
    names_durable: Names,
    /// Creations, renames and removals that were not synced, by their numbers.
    changes: BTreeMap<u64, Change>,
    changes_made: u64,
    files: Vec<Stored>,
    /// The files that have lost their last name, and still take memory.
    removed: Vec<FileId>,
    /// The space that the files of `names` take.
    bytes_used: u64,
}

#[derive(Default)]
struct Stored {
    file: SimFile,
    /// A power cut that keeps only the second of two renames leaves a file with two names.
    names: u64,
}

/// A creation, removal or rename.
#[derive(Debug, Clone)]
pub(super) enum Change {
    Link(PathBuf, FileId),
    Unlink(PathBuf),
    Rename(PathBuf, PathBuf, FileId),
}

/// What a write stores.
#[derive(Debug, Clone, Copy)]
pub(super) enum Content<'a> {
    Bytes(&'a [u8]),
    Zeros(u64),
}

impl Change {
    fn touches(&self, is_wanted: impl Fn(&Path) -> bool) -> bool {
        match self {
            Self::Link(path, _) | Self::Unlink(path) => is_wanted(path),
            Self::Rename(from, to, _) => is_wanted(from) || is_wanted(to),
        }
    }

    /// Returns the files that have lost a name.
    fn apply(self, names: &mut Names) -> [Option<FileId>; 2] {
        match self {
            Self::Link(path, file) => [names.insert(path, file), None],
            Self::Unlink(path) => [names.remove(&path), None],
            Self::Rename(from, to, file) => [names.remove(&from), names.insert(to, file)],
        }
    }
}

/// The names.
impl State {
    pub(super) fn new(seed: u64) -> Self {
        Self {
            random: Chance::seeded(seed),
            faults: SimFaults::default(),
            writes: 0,
            bytes_written: 0,
            syncs: 0,
            dirs: BTreeSet::new(),
            names: Names::new(),
            names_durable: Names::new(),
            changes: BTreeMap::new(),
            changes_made: 0,
            files: Vec::new(),
            removed: Vec::new(),
            bytes_used: 0,
        }
    }

    pub(super) const fn names(&self) -> &Names {
        &self.names
    }

    /// The files in a directory and in all directories below it.
    pub(super) fn names_below(&self, dir: &Path) -> impl Iterator<Item = &PathBuf> {
        let following = self.names.range::<Path, _>((Bound::Included(dir), Bound::Unbounded));
        following.map(|(path, _)| path).take_while(move |path| path.starts_with(dir))
    }

    /// A directory and all directories below it.
    pub(super) fn dirs_below(&self, dir: &Path) -> impl Iterator<Item = &PathBuf> {
        let following = self.dirs.range::<Path, _>((Bound::Included(dir), Bound::Unbounded));
        following.take_while(move |path| path.starts_with(dir))
    }

    pub(super) fn find(&self, path: &Path) -> io::Result<FileId> {
        self.names.get(path).cloned().ok_or_else(|| not_found(path))
    }

    pub(super) fn find_dir(&self, dir: &Path) -> io::Result<()> {
        if self.dirs.contains(dir) { Ok(()) } else { Err(not_found(dir)) }
    }

    pub(super) fn create(&mut self, path: &Path) -> io::Result<FileId> {
        if !path.parent().is_some_and(|dir| self.dirs.contains(dir)) {
            return Err(not_found(path));
        }
        let file = Arc::new(self.files.len());
        self.files.push(Stored::default());
        self.change(Change::Link(path.to_path_buf(), Arc::clone(&file)));
        Ok(file)
    }

    pub(super) fn change(&mut self, change: Change) {
        if let Change::Link(_, file) | Change::Rename(_, _, file) = &change {
            self.count_name(file);
        }
        for file in change.clone().apply(&mut self.names).into_iter().flatten() {
            let stored = &mut self.files[*file];
            stored.names -= 1;
            self.bytes_used -= stored.file.used_bytes();
            if stored.names == 0 {
                self.removed.push(file);
            }
        }
        self.changes.insert(self.changes_made, change);
        self.changes_made += 1;
    }

    fn count_name(&mut self, file: &FileId) {
        let stored = &mut self.files[**file];
        stored.names += 1;
        self.bytes_used += stored.file.used_bytes();
    }

    pub(super) const fn changes_made(&self) -> u64 {
        self.changes_made
    }

    /// Makes those of the first `changes` changes durable that touch a wanted name.
    pub(super) fn sync_names(&mut self, changes: u64, is_wanted: impl Fn(&Path) -> bool) {
        let synced = self.changes.extract_if(..changes, |_, change| change.touches(&is_wanted));
        for (_, change) in synced {
            change.apply(&mut self.names_durable);
        }
        for file in self.removed.extract_if(.., |file| Arc::strong_count(file) == 1) {
            self.files[*file].file.discard();
        }
    }

    /// The disk as the next boot finds it.
    pub(super) fn after_cut(&mut self) -> Self {
        let mut after = Self::new(self.random.draw());
        let mut random = Chance::seeded(self.random.draw());
        let mut names = self.names_durable.clone();
        for change in self.changes.values() {
            if random.one_in(2) {
                change.clone().apply(&mut names);
            }
        }
        let named: BTreeSet<usize> = names.values().map(|file| **file).collect();
        let mut new_ids = BTreeMap::new();
        for (index, stored) in self.files.iter().enumerate() {
            let file = stored.file.after_cut(&mut random);
            if named.contains(&index) {
                new_ids.insert(index, Arc::new(after.files.len()));
                after.files.push(Stored { file, names: 0 });
            }
        }
        for file in names.values_mut() {
            *file = Arc::clone(&new_ids[&**file]);
            after.count_name(file);
        }
        after.dirs.clone_from(&self.dirs);
        after.names_durable.clone_from(&names);
        after.names = names;
        after
    }
}

/// The bytes.
impl State {
    pub(super) fn file(&self, file: &FileId) -> &SimFile {
        &self.files[**file].file
    }

    /// Changes a file, and counts the space that it takes afterwards.
    pub(super) fn edit<T>(&mut self, file: &FileId, edit: impl FnOnce(&mut SimFile) -> T) -> T {
        let stored = &mut self.files[**file];
        self.bytes_used -= stored.names * stored.file.used_bytes();
        let result = edit(&mut stored.file);
        self.bytes_used += stored.names * stored.file.used_bytes();
        result
    }

    pub(super) const fn bytes_used(&self) -> u64 {
        self.bytes_used
    }

    pub(super) fn bytes_left(&self) -> u64 {
        self.faults.bytes_max.unwrap_or(1 << 40).saturating_sub(self.bytes_used)
    }

    /// Counts a write and decides whether it fails.
    pub(super) fn write_is_fine(&mut self) -> io::Result<()> {
        self.writes += 1;
        let fails = self.faults.write_fails_at == Some(self.writes)
            || self.random.share(self.faults.write_fails);
        if fails { Err(broken("write")) } else { Ok(()) }
    }

    /// Counts a flush and decides whether it fails.
    pub(super) fn sync_is_fine(&mut self) -> io::Result<()> {
        self.syncs += 1;
        let fails = self.faults.sync_fails_at == Some(self.syncs)
            || self.random.share(self.faults.sync_fails);
        if fails { Err(broken("flush")) } else { Ok(()) }
    }

    pub(super) fn write(&mut self, file: &FileId, content: Content<'_>, at: u64) -> io::Result<()> {
        let bytes = match content {
            Content::Bytes(bytes) => bytes.len() as u64,
            Content::Zeros(bytes) => bytes,
        };
        let grows = self.file(file).growth(&(at..at + bytes));
        if self.faults.bytes_max.is_some() && grows > self.bytes_left() {
            return Err(full());
        }
        let fine = self.write_is_fine();
        let written = if fine.is_ok() {
            self.bytes_written += bytes;
            bytes
        } else {
            self.random.below(bytes + 1)
        };
        self.edit(file, |file| match content {
            Content::Bytes(bytes) => {
                let written = usize::try_from(written).expect("it is at most the slice's length");
                file.write(&bytes[..written], at);
            }
            Content::Zeros(_) => file.write_zeros(at..at + written),
        });
        fine
    }
}

pub(super) fn not_found(path: &Path) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{} does not exist", path.display()))
}

pub(super) fn full() -> io::Error {
    io::Error::new(io::ErrorKind::StorageFull, "the simulated disk is full")
}

fn broken(what: &str) -> io::Error {
    io::Error::other(format!("a simulated {what} failed"))
}
