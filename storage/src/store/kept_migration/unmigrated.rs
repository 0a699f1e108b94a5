//! Shows the logs of a store of 0.4.0 with the bytes that they have in kept files, for tools that must
//! not write. Unlike the migration, this does not make up for lost extents.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    extents::{Extents, fills_only_zeros},
    names::{self, KeptFile, KeptId, if_found},
};
use crate::{
    disk::{DirEntry, Disk, DiskFile, GroupWriter, OpenMode},
    store::segment::sizes::{in_file, in_memory},
};

/// A disk on which the holes of a store's logs are filled.
#[derive(Debug, Clone)]
pub(crate) struct Unmigrated {
    disk: Arc<dyn Disk>,
    files: Arc<BTreeMap<KeptId, PathBuf>>,
}

/// An open log that has extents.
#[derive(Debug)]
struct Filled {
    own: Arc<dyn DiskFile>,
    extents: Extents,
    store: Unmigrated,
}

impl Unmigrated {
    /// Lists the kept files of the store in `dir`.
    pub(crate) fn find(disk: Arc<dyn Disk>, dir: &Path) -> io::Result<Self> {
        let files = names::list(&*disk, dir)?.unwrap_or_default();
        Ok(Self::new(disk, dir, &files))
    }

    pub(super) fn new(disk: Arc<dyn Disk>, dir: &Path, files: &[KeptFile]) -> Self {
        let files = files.iter().map(|file| (file.id, file.path(dir))).collect();
        Self { disk, files: Arc::new(files) }
    }

    /// `None` if the file does not exist. Then its bytes are in the logs, or lost.
    fn open_kept(&self, id: KeptId) -> io::Result<Option<Arc<dyn DiskFile>>> {
        let Some(path) = self.files.get(&id) else { return Ok(None) };
        if_found(self.disk.open(path, OpenMode::Read))
    }
}

impl Disk for Unmigrated {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let own = self.disk.open(path, mode)?;
        let extents = Extents::read(&*self.disk, path)?;
        if extents.live.is_empty() {
            return Ok(own);
        }
        Ok(Arc::new(Filled { own, extents, store: self.clone() }))
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.disk.list(dir)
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
        self.disk.sync_files(files)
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

impl DiskFile for Filled {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        let read = self.own.read_at(buf, at)?;
        let extents = self.extents.within(&(at..at + in_file(read)));
        for in_one_file in extents.chunk_by(|first, next| first.file == next.file) {
            let Some(file) = self.store.open_kept(in_one_file[0].file)? else { continue };
            for extent in in_one_file {
                let mut kept = vec![0; in_memory(extent.bytes)];
                file.read_at(&mut kept, extent.at)?;
                let own = &mut buf[in_memory(extent.position - at)..][..kept.len()];
                if fills_only_zeros(own, &kept) {
                    own.copy_from_slice(&kept);
                }
            }
        }
        Ok(read)
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        self.read_at(buf, at).map(Some)
    }

    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.own.write_at(buf, at)
    }

    fn sync(&self) -> io::Result<()> {
        self.own.sync()
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.own.len_bytes()
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        self.own.set_len_bytes(bytes)
    }
}
