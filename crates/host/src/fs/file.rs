//! An open file.

use std::{
    io::{self, Read, Seek, SeekFrom, Write},
    os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use parking_lot::Mutex;
use rustix::fs::{FlockOperation, flock};
use walrus_disk::{DiskFile, OpenMode};

use crate::machine::{Either, HeldLock, Lock, Machine, simulated};

/// An open file. It stays usable when its name is removed.
#[derive(Debug)]
pub struct File(Either<std::fs::File, SimulatedFile>);

#[derive(Debug)]
struct SimulatedFile {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    appends: bool,
    position: AtomicU64,
    lock: Mutex<Option<Box<dyn HeldLock>>>,
}

/// What a file or directory is like.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Metadata {
    pub bytes: u64,
    pub is_dir: bool,
    /// The permissions of owner, group and others.
    pub mode: u32,
}

impl Metadata {
    pub(super) const SIMULATED_DIR: Self = Self { bytes: 0, is_dir: true, mode: 0o700 };

    pub(super) fn of_real(real: &std::fs::Metadata) -> Self {
        Self { bytes: real.len(), is_dir: real.is_dir(), mode: real.mode() & 0o777 }
    }

    pub(super) fn of_simulated(file: &dyn DiskFile) -> io::Result<Self> {
        Ok(Self { bytes: file.len_bytes()?, is_dir: false, mode: 0o600 })
    }
}

/// How a file is opened.
#[derive(Debug, Clone, Copy, Default)]
#[must_use]
pub struct OpenOptions {
    read: bool,
    write: bool,
    append: bool,
    create: bool,
    truncate: bool,
    mode: Option<u32>,
}

impl OpenOptions {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn read(self, read: bool) -> Self {
        Self { read, ..self }
    }

    pub fn write(self, write: bool) -> Self {
        Self { write, ..self }
    }

    pub fn append(self, append: bool) -> Self {
        Self { append, ..self }
    }

    pub fn create(self, create: bool) -> Self {
        Self { create, ..self }
    }

    pub fn truncate(self, truncate: bool) -> Self {
        Self { truncate, ..self }
    }

    /// The permissions of a new file.
    pub fn mode(self, mode: u32) -> Self {
        Self { mode: Some(mode), ..self }
    }

    pub fn open(self, path: impl AsRef<Path>) -> io::Result<File> {
        Ok(File(match simulated() {
            None => Either::Real(self.open_real(path.as_ref())?),
            Some(machine) => Either::Simulated(self.open_simulated(machine, path.as_ref())?),
        }))
    }

    fn open_real(self, path: &Path) -> io::Result<std::fs::File> {
        let mut options = std::fs::OpenOptions::new();
        if let Some(mode) = self.mode {
            options.mode(mode);
        }
        options.read(self.read).write(self.write).append(self.append);
        options.create(self.create).truncate(self.truncate).open(path)
    }

    fn open_simulated(self, machine: &dyn Machine, path: &Path) -> io::Result<SimulatedFile> {
        let mode = if self.create {
            OpenMode::Create
        } else if self.write || self.append {
            OpenMode::ReadWrite
        } else {
            OpenMode::Read
        };
        let file = machine.disk().open(path, mode)?;
        if self.truncate {
            file.set_len_bytes(0)?;
        }
        Ok(SimulatedFile {
            file,
            path: path.into(),
            appends: self.append,
            position: AtomicU64::new(0),
            lock: Mutex::new(None),
        })
    }
}

impl File {
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Opens a file for reading. For a directory, use [`sync_dir`](super::sync_dir).
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().read(true).open(path)
    }

    /// Creates or empties a file, and opens it for writing.
    pub fn create(path: impl AsRef<Path>) -> io::Result<Self> {
        Self::options().write(true).create(true).truncate(true).open(path)
    }

    pub fn metadata(&self) -> io::Result<Metadata> {
        match &self.0 {
            Either::Real(file) => Ok(Metadata::of_real(&file.metadata()?)),
            Either::Simulated(open) => Metadata::of_simulated(&*open.file),
        }
    }

    pub fn set_len(&self, bytes: u64) -> io::Result<()> {
        match &self.0 {
            Either::Real(file) => file.set_len(bytes),
            Either::Simulated(open) => open.file.set_len_bytes(bytes),
        }
    }

    pub fn sync_all(&self) -> io::Result<()> {
        match &self.0 {
            Either::Real(file) => file.sync_all(),
            Either::Simulated(open) => open.file.sync(),
        }
    }

    pub fn sync_data(&self) -> io::Result<()> {
        match &self.0 {
            Either::Real(file) => file.sync_data(),
            Either::Simulated(open) => open.file.sync(),
        }
    }

    pub fn read_exact_at(&self, bytes: &mut [u8], at: u64) -> io::Result<()> {
        match &self.0 {
            Either::Real(file) => file.read_exact_at(bytes, at),
            Either::Simulated(open) => {
                if open.file.read_at(bytes, at)? < bytes.len() {
                    return Err(io::ErrorKind::UnexpectedEof.into());
                }
                Ok(())
            }
        }
    }

    /// Locks the file until it is closed, in place of an earlier lock. Fails with `WouldBlock` if
    /// another lock is in the way.
    pub fn try_lock(&self, lock: Lock) -> io::Result<()> {
        match (&self.0, lock) {
            (Either::Real(file), Lock::Shared) => {
                Ok(flock(file, FlockOperation::NonBlockingLockShared)?)
            }
            (Either::Real(file), Lock::Exclusive) => {
                Ok(flock(file, FlockOperation::NonBlockingLockExclusive)?)
            }
            (Either::Simulated(open), _) => open.try_lock(lock),
        }
    }
}

impl SimulatedFile {
    fn try_lock(&self, lock: Lock) -> io::Result<()> {
        let mut held = self.lock.lock();
        // Linux also releases the earlier lock first.
        *held = None;
        *held = simulated().and_then(|machine| machine.try_lock(&self.path, lock));
        if held.is_some() { Ok(()) } else { Err(io::ErrorKind::WouldBlock.into()) }
    }

    fn read(&self, bytes: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read_at(bytes, self.position.load(Relaxed))?;
        self.position.fetch_add(count as u64, Relaxed);
        Ok(count)
    }

    fn write(&self, bytes: &[u8]) -> io::Result<usize> {
        let at = if self.appends { self.file.len_bytes()? } else { self.position.load(Relaxed) };
        self.file.write_at(bytes, at)?;
        self.position.store(at + bytes.len() as u64, Relaxed);
        Ok(bytes.len())
    }

    fn seek(&self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::Current(step) => self.position.load(Relaxed).checked_add_signed(step),
            SeekFrom::End(step) => self.file.len_bytes()?.checked_add_signed(step),
        };
        let position = position.ok_or(io::ErrorKind::InvalidInput)?;
        self.position.store(position, Relaxed);
        Ok(position)
    }
}

impl Read for File {
    fn read(&mut self, bytes: &mut [u8]) -> io::Result<usize> {
        match &mut self.0 {
            Either::Real(file) => file.read(bytes),
            Either::Simulated(open) => open.read(bytes),
        }
    }
}

impl Write for &File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        match &self.0 {
            Either::Real(file) => (&*file).write(bytes),
            Either::Simulated(open) => open.write(bytes),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        (&*self).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        match &mut self.0 {
            Either::Real(file) => file.seek(to),
            Either::Simulated(open) => open.seek(to),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exclusive_lock_needs_all_others_to_be_closed() -> io::Result<()> {
        let dir = tempfile::tempdir()?;
        let path = dir.path().join("lock");
        let first = File::create(&path)?;
        let second = File::open(&path)?;
        first.try_lock(Lock::Shared)?;
        second.try_lock(Lock::Shared)?;
        assert_eq!(first.try_lock(Lock::Exclusive).unwrap_err().kind(), io::ErrorKind::WouldBlock);
        drop(second);
        first.try_lock(Lock::Exclusive)
    }

    #[test]
    fn a_file_is_opened_as_its_options_say() -> io::Result<()> {
        let dir = tempfile::tempdir()?;
        let path = dir.path().join("file");
        for text in ["ab", "c"] {
            let options = File::options().append(true).create(true).mode(0o600);
            options.open(&path)?.write_all(text.as_bytes())?;
        }
        assert_eq!(
            File::open(&path)?.metadata()?,
            Metadata { bytes: 3, is_dir: false, mode: 0o600 }
        );
        assert!(File::open(&path)?.write_all(b"d").is_err());
        assert_eq!(File::create(&path)?.metadata()?.bytes, 0);
        Ok(())
    }
}
