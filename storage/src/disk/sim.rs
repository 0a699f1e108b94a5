//! A disk in memory that fails as real ones do. A seed decides when.
//!
//! A power cut loses, keeps or tears each 512-byte sector that was not flushed, and keeps or loses
//! each creation, rename and removal that was not synced. Writes and flushes can fail, the disk can
//! be full or slow, group writes complete in any order, and bytes can flip. The same seed and the
//! same calls give the same disk.
//!
//! One thing is simpler than on a real disk: directories are durable at once.
//!
//! `sim_file.rs` has the rules for the bytes of one file, `sim/writer.rs` the group writes.

mod writer;

use std::{
    collections::BTreeMap,
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use walrus_types::chance::Chance;

use self::writer::SimWriter;
use super::{DirEntry, Disk, DiskFile, GroupWriter, OpenMode, sim_file::SimFile};

/// The faults of a [`SimDisk`]. Shares are between 0.0 and 1.0.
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
    /// The share of [`DiskFile::read_at_cached`] calls that return `None`.
    pub cold_reads: f64,
}

/// A simulated disk in memory. Clones share its files.
#[derive(Clone)]
pub struct SimDisk {
    state: Arc<Mutex<State>>,
}

struct State {
    random: Chance,
    faults: SimFaults,
    writes: u64,
    bytes_written: u64,
    syncs: u64,
    dirs: BTreeMap<PathBuf, ()>,
    /// The files that the running system sees.
    names: BTreeMap<PathBuf, usize>,
    /// The files that certainly exist after a power cut.
    names_durable: BTreeMap<PathBuf, usize>,
    /// Creations, renames and removals that were not synced, oldest first.
    changes: Vec<Change>,
    files: Vec<SimFile>,
}

/// A creation, removal or rename.
#[derive(Debug, Clone)]
enum Change {
    Link(PathBuf, usize),
    Unlink(PathBuf),
    Rename(PathBuf, PathBuf, usize),
}

impl Change {
    fn touches(&self, dir: &Path) -> bool {
        let in_dir = |path: &Path| path.parent() == Some(dir);
        match self {
            Self::Link(path, _) | Self::Unlink(path) => in_dir(path),
            Self::Rename(from, to, _) => in_dir(from) || in_dir(to),
        }
    }

    fn apply(self, names: &mut BTreeMap<PathBuf, usize>) {
        match self {
            Self::Link(path, file) => {
                names.insert(path, file);
            }
            Self::Unlink(path) => {
                names.remove(&path);
            }
            Self::Rename(from, to, file) => {
                names.remove(&from);
                names.insert(to, file);
            }
        }
    }
}

impl SimDisk {
    /// An empty disk without faults.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        let state = State {
            random: Chance::seeded(seed),
            faults: SimFaults::default(),
            writes: 0,
            bytes_written: 0,
            syncs: 0,
            dirs: BTreeMap::new(),
            names: BTreeMap::new(),
            names_durable: BTreeMap::new(),
            changes: Vec::new(),
            files: Vec::new(),
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    /// Sets the faults and resets the counters of writes and flushes.
    pub fn set_faults(&self, faults: SimFaults) {
        let mut state = self.state.lock();
        state.faults = faults;
        state.writes = 0;
        state.bytes_written = 0;
        state.syncs = 0;
    }

    /// The number of writes since the faults were set, group writes included.
    #[must_use]
    pub fn writes(&self) -> u64 {
        self.state.lock().writes
    }

    /// The number of bytes written since the faults were set, group writes included.
    #[must_use]
    pub fn bytes_written(&self) -> u64 {
        self.state.lock().bytes_written
    }

    /// The number of flushes since the faults were set, those of group writes included.
    #[must_use]
    pub fn syncs(&self) -> u64 {
        self.state.lock().syncs
    }

    /// Cuts the power. Returns the disk as the next boot finds it, without faults. This one continues
    /// working for those who still use it.
    #[must_use]
    pub fn power_cut(&self) -> Self {
        let mut state = self.state.lock();
        let seed = state.random.draw();
        let mut random = Chance::seeded(state.random.draw());
        let mut names = state.names_durable.clone();
        for change in &state.changes {
            if random.one_in(2) {
                change.clone().apply(&mut names);
            }
        }
        let files: Vec<_> = state.files.iter().map(|file| file.after_cut(&mut random)).collect();
        let state = State {
            random: Chance::seeded(seed),
            faults: SimFaults::default(),
            writes: 0,
            bytes_written: 0,
            syncs: 0,
            dirs: state.dirs.clone(),
            names_durable: names.clone(),
            names,
            changes: Vec::new(),
            files,
        };
        Self { state: Arc::new(Mutex::new(state)) }
    }

    /// Flips the bits `mask` of a stored byte, on the disk and in the cache.
    ///
    /// # Errors
    /// `NotFound` when the file does not exist or is shorter.
    pub fn flip(&self, path: &Path, at: u64, mask: u8) -> io::Result<()> {
        let mut state = self.state.lock();
        let file = state.find(path)?;
        state.files[file].flip(at, mask).ok_or_else(|| not_found(path))
    }

    /// All of a file's bytes.
    ///
    /// # Errors
    /// `NotFound` when there is no such file.
    pub fn content(&self, path: &Path) -> io::Result<Vec<u8>> {
        let state = self.state.lock();
        Ok(state.files[state.find(path)?].bytes().to_vec())
    }
}

impl State {
    fn find(&self, path: &Path) -> io::Result<usize> {
        self.names.get(path).copied().ok_or_else(|| not_found(path))
    }

    fn change(&mut self, change: Change) {
        change.clone().apply(&mut self.names);
        self.changes.push(change);
    }

    fn bytes_left(&self) -> u64 {
        let used: u64 =
            self.names.values().map(|file| self.files[*file].bytes().len() as u64).sum();
        self.faults.bytes_max.unwrap_or(1 << 40).saturating_sub(used)
    }

    /// Counts a write and decides whether it fails.
    fn write_is_fine(&mut self) -> io::Result<()> {
        self.writes += 1;
        let fails = self.faults.write_fails_at == Some(self.writes)
            || self.random.share(self.faults.write_fails);
        if fails { Err(broken("write")) } else { Ok(()) }
    }

    /// Counts a flush and decides whether it fails.
    fn sync_is_fine(&mut self) -> io::Result<()> {
        self.syncs += 1;
        let fails = self.faults.sync_fails_at == Some(self.syncs)
            || self.random.share(self.faults.sync_fails);
        if fails { Err(broken("flush")) } else { Ok(()) }
    }

    fn write(&mut self, file: usize, bytes: &[u8], at: u64) -> io::Result<()> {
        let end = at + bytes.len() as u64;
        let grows = end.saturating_sub(self.files[file].bytes().len() as u64);
        if self.faults.bytes_max.is_some() && grows > self.bytes_left() {
            return Err(full());
        }
        if let Err(failed) = self.write_is_fine() {
            let written = self.random.below(bytes.len() as u64 + 1);
            let written = usize::try_from(written).expect("it is at most the slice's length");
            self.files[file].write(&bytes[..written], at);
            return Err(failed);
        }
        self.bytes_written += bytes.len() as u64;
        self.files[file].write(bytes, at);
        Ok(())
    }

    fn sync(&mut self, file: usize) -> io::Result<()> {
        let fine = self.sync_is_fine();
        match &fine {
            Ok(()) => self.files[file].flush_all(),
            Err(_) => self.files[file].forget_all(),
        }
        fine
    }
}

impl Disk for SimDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        for dir in dir.ancestors() {
            state.dirs.insert(dir.to_path_buf(), ());
        }
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.state.lock();
        if !state.dirs.contains_key(dir) {
            return Err(not_found(dir));
        }
        let name = |path: &Path| Some(path.file_name()?.to_str()?.to_owned());
        let inside = |path: &&PathBuf| path.parent() == Some(dir);
        let files = state.names.keys().filter(inside).filter_map(|path| name(path));
        let dirs = state.dirs.keys().filter(inside).filter_map(|path| name(path));
        let mut entries: Vec<_> = files
            .map(|name| DirEntry { name, is_dir: false })
            .chain(dirs.map(|name| DirEntry { name, is_dir: true }))
            .collect();
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.state.lock();
        let file = match state.find(path) {
            Err(_) if mode == OpenMode::Create => {
                if !path.parent().is_some_and(|dir| state.dirs.contains_key(dir)) {
                    return Err(not_found(path));
                }
                state.files.push(SimFile::default());
                let file = state.files.len() - 1;
                state.change(Change::Link(path.to_path_buf(), file));
                file
            }
            found => found?,
        };
        Ok(Arc::new(OpenFile { disk: self.clone(), file }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        let file = state.find(from)?;
        state.change(Change::Rename(from.to_path_buf(), to.to_path_buf(), file));
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        state.find(path)?;
        state.change(Change::Unlink(path.to_path_buf()));
        Ok(())
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        if !state.dirs.contains_key(dir) {
            return Err(not_found(dir));
        }
        let files: Vec<_> =
            state.names.keys().filter(|path| path.starts_with(dir)).cloned().collect();
        for path in files {
            state.change(Change::Unlink(path));
        }
        state.dirs.retain(|path, ()| !path.starts_with(dir));
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state.lock();
        if !state.dirs.contains_key(dir) {
            return Err(not_found(dir));
        }
        state.sync_is_fine()?;
        let (synced, rest) =
            std::mem::take(&mut state.changes).into_iter().partition(|change| change.touches(dir));
        state.changes = rest;
        let synced: Vec<Change> = synced;
        for change in synced {
            change.apply(&mut state.names_durable);
        }
        Ok(())
    }

    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        files.iter().try_for_each(|file| file.sync())
    }

    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(self.state.lock().bytes_left())
    }

    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64> {
        let file = self.open(path, OpenMode::Create)?;
        file.set_len_bytes(0)?;
        if bytes > self.state.lock().bytes_left() {
            return Err(full());
        }
        file.set_len_bytes(bytes)?;
        file.write_at(&zeros(zeroed), 0)?;
        file.sync()?;
        Ok(zeroed)
    }

    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        let file = state.find(path)?;
        state.write(file, &zeros(to - from), from)?;
        let fine = state.sync_is_fine();
        match &fine {
            Ok(()) => state.files[file].flush(from, to - from),
            Err(_) => state.files[file].forget(from, to - from),
        }
        fine
    }

    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        Ok(Box::new(SimWriter::open(self.clone(), files, depth)?))
    }
}

impl fmt::Debug for SimDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimDisk").field("files", &self.state.lock().names).finish_non_exhaustive()
    }
}

/// An open file. It stays readable after it was removed.
#[derive(Debug)]
struct OpenFile {
    disk: SimDisk,
    file: usize,
}

impl DiskFile for OpenFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        Ok(self.disk.state.lock().files[self.file].read(buf, at))
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        let mut state = self.disk.state.lock();
        let cold = state.faults.cold_reads;
        let is_cold = state.random.share(cold);
        Ok((!is_cold).then(|| state.files[self.file].read(buf, at)))
    }

    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.disk.state.lock().write(self.file, buf, at)
    }

    fn sync(&self) -> io::Result<()> {
        self.disk.state.lock().sync(self.file)
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.disk.state.lock().files[self.file].bytes().len() as u64)
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        self.disk.state.lock().files[self.file].set_len(bytes);
        Ok(())
    }
}

fn not_found(path: &Path) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("{} does not exist", path.display()))
}

fn full() -> io::Error {
    io::Error::new(io::ErrorKind::StorageFull, "the simulated disk is full")
}

fn zeros(bytes: u64) -> Vec<u8> {
    vec![0; usize::try_from(bytes).expect("a simulated file fits in memory")]
}

fn broken(what: &str) -> io::Error {
    io::Error::other(format!("a simulated {what} failed"))
}

#[cfg(test)]
mod tests;
