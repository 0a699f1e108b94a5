//! A view of a disk that is never written: changes stay in memory.
//!
//! Tools open a store on it to see what the next start will see, with the recovery of the WAL. The
//! changes take as much memory as the part of the WAL that is replayed.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;

use super::{
    ALIGN_BYTES, AlignedBuffer, DirEntry, Disk, DiskFile, GroupWriter, GroupWritten, OpenMode,
    WakeFlag, Waker, is_unreadable,
};

const PAGE: u64 = ALIGN_BYTES as u64;

/// A disk whose files are only read. Clones share the changes.
#[derive(Debug, Clone)]
pub struct UntouchedDisk {
    below: Arc<dyn Disk>,
    names: Arc<Mutex<Names>>,
}

#[derive(Debug, Default)]
struct Names {
    /// Files that were opened for writing; `None` for a removed one.
    files: BTreeMap<PathBuf, Option<Arc<Mutex<Changes>>>>,
    made_dirs: BTreeSet<PathBuf>,
    /// What the disk below has in these directories is hidden.
    removed_dirs: BTreeSet<PathBuf>,
}

/// How a file differs from the one below.
#[derive(Debug, Default)]
struct Changes {
    /// The file below, and how many of its bytes still count.
    source: Option<PathBuf>,
    source_bytes: u64,
    bytes: u64,
    pages: BTreeMap<u64, Vec<u8>>,
}

#[derive(Debug)]
struct ChangedFile {
    source: Option<Arc<dyn DiskFile>>,
    changes: Arc<Mutex<Changes>>,
}

impl Names {
    fn hide(&self, path: &Path) -> bool {
        path.ancestors().any(|above| self.removed_dirs.contains(above))
    }
}

impl UntouchedDisk {
    /// A view of `below`.
    #[must_use]
    pub fn new(below: Arc<dyn Disk>) -> Self {
        Self { below, names: Arc::default() }
    }

    /// The changes of a file, which begin empty.
    fn changes(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<Mutex<Changes>>> {
        let mut names = self.names.lock();
        let below = match names.files.get(path) {
            Some(Some(changes)) => return Ok(Arc::clone(changes)),
            None if !names.hide(path) => self.below.open(path, OpenMode::Read),
            _ => Err(io::ErrorKind::NotFound.into()),
        };
        let changes = match below.and_then(|file| file.len_bytes()) {
            Ok(bytes) => {
                let source = Some(path.to_path_buf());
                Changes { source, source_bytes: bytes, bytes, pages: BTreeMap::new() }
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound && mode == OpenMode::Create => {
                names.made_dirs.extend(path.ancestors().skip(1).map(PathBuf::from));
                Changes::default()
            }
            Err(error) => return Err(error),
        };
        let changes = Arc::new(Mutex::new(changes));
        if mode != OpenMode::Read {
            names.files.insert(path.to_path_buf(), Some(Arc::clone(&changes)));
        }
        Ok(changes)
    }
}

impl Disk for UntouchedDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.names.lock().made_dirs.extend(dir.ancestors().map(PathBuf::from));
        Ok(())
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        let names = self.names.lock();
        let below = if names.hide(dir) {
            Err(io::ErrorKind::NotFound.into())
        } else {
            self.below.list(dir)
        };
        let below = match below {
            Err(error)
                if error.kind() == io::ErrorKind::NotFound && names.made_dirs.contains(dir) =>
            {
                Vec::new()
            }
            listed => listed?,
        };
        let is_there = |entry: &DirEntry| {
            let path = dir.join(&entry.name);
            !names.files.contains_key(&path) && !names.removed_dirs.contains(&path)
        };
        let mut entries: BTreeMap<String, bool> =
            below.into_iter().filter(is_there).map(|entry| (entry.name, entry.is_dir)).collect();
        let inside = |path: &&PathBuf| path.starts_with(dir);
        let from = dir.to_path_buf()..;
        let files = names.files.range(from.clone()).take_while(|(path, _)| inside(path));
        let files = files.filter(|(_, file)| file.is_some()).map(|(path, _)| (path, false));
        let dirs = names.made_dirs.range(from).take_while(inside).map(|path| (path, true));
        for (path, is_dir) in files.chain(dirs).filter(|(path, _)| path.parent() == Some(dir)) {
            entries.extend(path.file_name().and_then(|name| Some((name.to_str()?.into(), is_dir))));
        }
        Ok(entries.into_iter().map(|(name, is_dir)| DirEntry { name, is_dir }).collect())
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let changes = self.changes(path, mode)?;
        let source = changes.lock().source.clone();
        let source = source.map(|path| self.below.open(&path, OpenMode::Read)).transpose()?;
        Ok(Arc::new(ChangedFile { source, changes }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let changes = self.changes(from, OpenMode::ReadWrite)?;
        let files = &mut self.names.lock().files;
        files.insert(from.to_path_buf(), None);
        files.insert(to.to_path_buf(), Some(changes));
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.changes(path, OpenMode::Read)?;
        self.names.lock().files.insert(path.to_path_buf(), None);
        Ok(())
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        let mut names = self.names.lock();
        names.files.retain(|path, _| !path.starts_with(dir));
        names.made_dirs.retain(|path| !path.starts_with(dir));
        names.removed_dirs.insert(dir.to_path_buf());
        Ok(())
    }

    fn sync_dir(&self, _dir: &Path) -> io::Result<()> {
        Ok(())
    }

    fn sync_files(&self, _files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        Ok(())
    }

    /// Nothing is written, so there is always room.
    fn free_bytes(&self, _dir: &Path) -> io::Result<u64> {
        Ok(u64::MAX)
    }

    fn fill(&self, path: &Path, bytes: u64, _zeroed: u64) -> io::Result<u64> {
        let file = self.open(path, OpenMode::Create)?;
        file.set_len_bytes(0)?;
        file.set_len_bytes(bytes).map(|()| bytes)
    }

    /// [`UntouchedDisk::fill`] has left only zeros.
    fn zero(&self, _path: &Path, _from: u64, _to: u64) -> io::Result<()> {
        Ok(())
    }

    fn group_writer(&self, files: &[PathBuf], _depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        let disk = self.clone();
        let files = files.to_vec();
        Ok(Box::new(Writer { disk, files, written: Vec::new(), wake_flag: Arc::default() }))
    }

    fn is_untouched(&self) -> bool {
        true
    }
}

impl ChangedFile {
    /// Fills `buf` from the file below, and with zeros after its end.
    fn read_source(&self, changes: &Changes, buf: &mut [u8], at: u64) -> io::Result<()> {
        let wanted = index(changes.source_bytes.saturating_sub(at)).min(buf.len());
        let read = match &self.source {
            Some(source) if wanted > 0 => source.read_at(&mut buf[..wanted], at)?,
            Some(_) | None => 0,
        };
        buf[read..].fill(0);
        Ok(())
    }
}

impl DiskFile for ChangedFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        let changes = self.changes.lock();
        let bytes = index(changes.bytes.saturating_sub(at)).min(buf.len());
        let end = at + bytes as u64;
        // The file below is not read under a changed page, because it may have a bad sector there.
        let mut done = at;
        for (start, page) in changes.pages.range(at - at % PAGE..end) {
            let from = at.max(*start);
            let to = end.min(start + PAGE);
            self.read_source(&changes, &mut buf[index(done - at)..index(from - at)], done)?;
            buf[index(from - at)..index(to - at)]
                .copy_from_slice(&page[index(from - start)..index(to - start)]);
            done = to;
        }
        self.read_source(&changes, &mut buf[index(done - at)..bytes], done)?;
        Ok(bytes)
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        self.read_at(buf, at).map(Some)
    }

    fn write_at(&self, mut buf: &[u8], mut at: u64) -> io::Result<()> {
        let mut changes = self.changes.lock();
        while !buf.is_empty() {
            let start = at - at % PAGE;
            let within = index(at % PAGE);
            let (now, later) = buf.split_at(buf.len().min(ALIGN_BYTES - within));
            let mut page = changes.pages.remove(&start).unwrap_or_default();
            if page.is_empty() {
                page.resize(ALIGN_BYTES, 0);
                match self.read_source(&changes, &mut page, start) {
                    // A real write replaces a bad sector. The rest of its page counts as damaged.
                    Err(error) if is_unreadable(&error) => page.fill(0),
                    read => read?,
                }
            }
            page[within..within + now.len()].copy_from_slice(now);
            changes.pages.insert(start, page);
            buf = later;
            at += now.len() as u64;
            changes.bytes = changes.bytes.max(at);
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.changes.lock().bytes)
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        let mut changes = self.changes.lock();
        changes.bytes = bytes;
        changes.source_bytes = changes.source_bytes.min(bytes);
        changes.pages.retain(|start, _| *start < bytes);
        if let Some(last) = changes.pages.get_mut(&(bytes - bytes % PAGE)) {
            last[index(bytes % PAGE)..].fill(0);
        }
        Ok(())
    }
}

#[derive(Debug)]
struct Writer {
    disk: UntouchedDisk,
    files: Vec<PathBuf>,
    written: Vec<GroupWritten>,
    wake_flag: Arc<WakeFlag>,
}

impl GroupWriter for Writer {
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        self.files.push(path.to_path_buf());
        Ok(())
    }

    fn submit(
        &mut self,
        ticket: u64,
        file: usize,
        buffer: AlignedBuffer,
        bytes: usize,
        at: u64,
    ) -> io::Result<()> {
        self.disk.open(&self.files[file], OpenMode::ReadWrite)?.write_at(&buffer[..bytes], at)?;
        self.written.push(GroupWritten { ticket, buffer, result: Ok(()) });
        Ok(())
    }

    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()> {
        if self.written.is_empty() {
            self.wake_flag.wait(at_most);
        }
        finished.append(&mut self.written);
        Ok(())
    }

    fn waker(&self) -> Arc<dyn Waker> {
        Arc::<WakeFlag>::clone(&self.wake_flag)
    }

    fn name(&self) -> &'static str {
        "memory"
    }
}

fn index(bytes: u64) -> usize {
    usize::try_from(bytes).unwrap_or(usize::MAX)
}
