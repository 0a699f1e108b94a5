//! A disk that models the page cache for one file: it has the pages that were read through it.

use std::{
    collections::BTreeSet,
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use walrus_storage::disk::{ALIGN_BYTES, DirEntry, Disk, DiskFile, GroupWriter, OpenMode};

/// The numbers of the pages that are in memory.
#[derive(Debug, Default)]
pub(crate) struct PageCache(Mutex<BTreeSet<u64>>);

impl PageCache {
    pub(crate) fn has(&self, bytes: Range<u64>) -> bool {
        let pages = self.0.lock();
        pages_of(bytes).all(|page| pages.contains(&page))
    }

    pub(crate) fn clear(&self) {
        self.0.lock().clear();
    }
}

fn pages_of(bytes: Range<u64>) -> Range<u64> {
    let page_bytes = ALIGN_BYTES as u64;
    bytes.start / page_bytes..bytes.end.div_ceil(page_bytes)
}

#[derive(Debug)]
pub(crate) struct CachedDisk {
    pub(crate) disk: Arc<dyn Disk>,
    /// The file whose pages are in `cache`.
    pub(crate) path: PathBuf,
    pub(crate) cache: Arc<PageCache>,
}

#[derive(Debug)]
struct CachedFile {
    file: Arc<dyn DiskFile>,
    cache: Arc<PageCache>,
}

impl Disk for CachedDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.disk.list(dir)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.open(path, mode)?;
        if path != self.path.as_path() {
            return Ok(file);
        }
        Ok(Arc::new(CachedFile { file, cache: Arc::clone(&self.cache) }))
    }

    /// These reads leave nothing in the cache.
    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open_direct(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir)
    }

    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        files.iter().try_for_each(|file| file.sync())
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        self.disk.free_bytes(dir)
    }

    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64> {
        self.disk.fill(path, bytes, zeroed)
    }

    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        self.disk.zero(path, from, to)
    }

    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        self.disk.group_writer(files, depth)
    }
}

impl DiskFile for CachedFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        let read = self.file.read_at(buf, at)?;
        self.cache.0.lock().extend(pages_of(at..at + read as u64));
        Ok(read)
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        if !self.cache.has(at..at + buf.len() as u64) {
            return Ok(None);
        }
        self.file.read_at(buf, at).map(Some)
    }

    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.file.write_at(buf, at)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync()
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.file.len_bytes()
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        self.file.set_len_bytes(bytes)
    }
}
