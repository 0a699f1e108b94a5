//! A disk on which the n-th operation fails, whatever it is.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use walrus_storage::disk::{
    AlignedBuffer, DirEntry, Disk, DiskFile, GroupWriter, GroupWritten, OpenMode, Waker,
};

#[derive(Debug)]
pub(crate) struct Counter {
    pub(crate) operations: AtomicU64,
    pub(crate) fails_at: u64,
    pub(crate) errno: i32,
    /// Every operation of the thread with this name panics.
    pub(crate) panics_in: Option<&'static str>,
}

/// A disk, a file or a writer, with the counter of its disk.
#[derive(Debug)]
pub(crate) struct Failing<T>(pub(crate) T, pub(crate) Arc<Counter>);

impl<T> Failing<T> {
    fn next(&self) -> io::Result<&T> {
        let Counter { operations, fails_at, errno, panics_in } = &*self.1;
        let is_broken = panics_in.is_some_and(|name| std::thread::current().name() == Some(name));
        assert!(!is_broken, "as the test wants it");
        let fails = operations.fetch_add(1, Ordering::Relaxed) + 1 == *fails_at;
        if fails { Err(io::Error::from_raw_os_error(*errno)) } else { Ok(&self.0) }
    }

    fn file(&self, file: io::Result<Arc<dyn DiskFile>>) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(Failing(file?, Arc::clone(&self.1))))
    }
}

impl Disk for Failing<Arc<dyn Disk>> {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.next()?.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.next()?.list(dir)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        self.file(self.next()?.open(path, mode))
    }

    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.file(self.next()?.open_direct(path))
    }

    fn open_past_cache(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.file(self.next()?.open_past_cache(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.next()?.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.next()?.remove_file(path)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.next()?.remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.next()?.sync_dir(dir)
    }

    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        files.iter().try_for_each(|file| file.sync())
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        self.next()?.free_bytes(dir)
    }

    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64> {
        self.next()?.fill(path, bytes, zeroed)
    }

    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        self.next()?.zero(path, from, to)
    }

    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        Ok(Box::new(Failing(self.next()?.group_writer(files, depth)?, Arc::clone(&self.1))))
    }
}

impl DiskFile for Failing<Arc<dyn DiskFile>> {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        self.next()?.read_at(buf, at)
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        self.next()?.read_at_cached(buf, at)
    }

    /// A write that fails has written its first half.
    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        let half = || drop(self.0.write_at(&buf[..buf.len() / 2], at));
        self.next().inspect_err(|_| half())?.write_at(buf, at)
    }

    fn sync(&self) -> io::Result<()> {
        self.next()?.sync()
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.next()?.len_bytes()
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        self.next()?.set_len_bytes(bytes)
    }
}

impl GroupWriter for Failing<Box<dyn GroupWriter>> {
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        self.next()?;
        self.0.add_file(path)
    }

    fn submit(
        &mut self,
        ticket: u64,
        file: usize,
        buffer: AlignedBuffer,
        bytes: usize,
        at: u64,
    ) -> io::Result<()> {
        self.next()?;
        self.0.submit(ticket, file, buffer, bytes, at)
    }

    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()> {
        let before = finished.len();
        self.0.wait(finished, at_most)?;
        for group in finished[before..].iter_mut().filter(|group| group.result.is_ok()) {
            group.result = self.next().map(drop);
        }
        Ok(())
    }

    fn waker(&self) -> Arc<dyn Waker> {
        self.0.waker()
    }

    fn name(&self) -> &'static str {
        self.0.name()
    }
}
