//! A disk in memory that fails as real ones do. A seed decides when.
//!
//! A power cut loses, keeps or tears each 512-byte sector that was not flushed, and keeps or loses
//! each creation, rename and removal that was not synced. Writes and flushes can fail, the disk can
//! be full or slow, group writes complete in any order, and bytes can flip. The same seed and the
//! same calls give the same disk.
//!
//! One thing is simpler than on a real disk: directories are durable at once.
//!
//! `sim_file.rs` has the rules for the bytes of one file, `sim/state.rs` those for names and space,
//! `sim/open.rs` the flushes, and `sim/writer.rs` the order of group writes.

mod open;
mod state;
mod writer;

use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;

pub use self::{open::SimOpenFile, state::SimFaults};
use self::{
    state::{Change, State, not_found},
    writer::SimWriter,
};
use super::{DirEntry, Disk, DiskFile, GroupWriter, OpenMode};

/// A simulated disk in memory. Clones share its files.
#[derive(Clone)]
pub struct SimDisk {
    state: Arc<Mutex<State>>,
}

impl SimDisk {
    /// An empty disk without faults.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { state: Arc::new(Mutex::new(State::new(seed))) }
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
        Self { state: Arc::new(Mutex::new(self.state.lock().after_cut())) }
    }

    /// Flips the bits `mask` of a stored byte, on the disk and in the cache.
    ///
    /// # Errors
    /// `NotFound` when the file does not exist or is shorter.
    pub fn flip(&self, path: &Path, at: u64, mask: u8) -> io::Result<()> {
        let mut state = self.state.lock();
        let file = state.find(path)?;
        state.edit(&file, |file| file.flip(at, mask)).ok_or_else(|| not_found(path))
    }

    /// All of a file's bytes.
    ///
    /// # Errors
    /// `NotFound` when there is no such file.
    pub fn content(&self, path: &Path) -> io::Result<Vec<u8>> {
        let state = self.state.lock();
        Ok(state.file(&state.find(path)?).content())
    }

    /// The paths of all files in their order, each with its length.
    #[must_use]
    pub fn files(&self) -> Vec<(PathBuf, u64)> {
        let state = self.state.lock();
        let names = state.names().iter();
        names.map(|(path, file)| (path.clone(), state.file(file).len_bytes())).collect()
    }

    /// The sum of the lengths of all files, without their holes.
    #[must_use]
    pub fn bytes_used(&self) -> u64 {
        self.state.lock().bytes_used()
    }

    /// Whether a file or directory has this path.
    #[must_use]
    pub fn contains(&self, path: &Path) -> bool {
        let state = self.state.lock();
        state.dirs.contains(path) || state.names().contains_key(path)
    }

    /// As [`Disk::open`], for a caller that decides when flushes end.
    ///
    /// # Errors
    /// `NotFound` when the file must exist and does not, or when its directory does not exist.
    pub fn open_file(&self, path: &Path, mode: OpenMode) -> io::Result<SimOpenFile> {
        let mut state = self.state.lock();
        let id = match state.find(path) {
            Err(_) if mode == OpenMode::Create => state.create(path)?,
            found => found?,
        };
        Ok(SimOpenFile { state: Arc::clone(&self.state), id })
    }

    /// As [`Disk::sync_dir`]. `wait` runs without a lock between the start of the flush and its end,
    /// and names that change during it stay unsynced.
    ///
    /// # Errors
    /// That of `wait`, `NotFound` when there is no such directory, or a simulated one.
    pub fn sync_dir_after(
        &self,
        dir: &Path,
        wait: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        self.state.lock().find_dir(dir)?;
        let changes = self.state.lock().changes_made();
        wait()?;
        let mut state = self.state.lock();
        state.sync_is_fine()?;
        state.sync_names(changes, |path| path.parent() == Some(dir));
        Ok(())
    }

    /// Makes all creations, renames and removals below a directory durable, even if the directory
    /// was removed. This never fails, and does not count as a flush.
    pub fn sync_names_below(&self, dir: &Path) {
        self.state.lock().sync_names(u64::MAX, |path| path.starts_with(dir));
    }
}

impl Disk for SimDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.state.lock().dirs.extend(dir.ancestors().map(Path::to_path_buf));
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let state = self.state.lock();
        state.find_dir(dir)?;
        let name = |path: &Path| Some(path.file_name()?.to_str()?.to_owned());
        let inside = |path: &&PathBuf| path.parent() == Some(dir);
        let files = state.names_below(dir).filter(inside).filter_map(|path| name(path));
        let dirs = state.dirs_below(dir).filter(inside).filter_map(|path| name(path));
        let mut entries: Vec<_> = files
            .map(|name| DirEntry { name, is_dir: false })
            .chain(dirs.map(|name| DirEntry { name, is_dir: true }))
            .collect();
        entries.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(entries)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(self.open_file(path, mode)?))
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
        state.find_dir(dir)?;
        let files: Vec<_> = state.names_below(dir).cloned().collect();
        for path in files {
            state.change(Change::Unlink(path));
        }
        state.dirs.retain(|path| !path.starts_with(dir));
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.sync_dir_after(dir, || Ok(()))
    }

    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        files.iter().try_for_each(|file| file.sync())
    }

    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(self.state.lock().bytes_left())
    }

    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64> {
        self.open_file(path, OpenMode::Create)?.fill_after(bytes, zeroed, || Ok(()))
    }

    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        self.open_file(path, OpenMode::ReadWrite)?.zero_after(from, to, || Ok(()))
    }

    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        Ok(Box::new(SimWriter::open(self.clone(), files, depth)?))
    }
}

impl fmt::Debug for SimDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimDisk").field("files", self.state.lock().names()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
