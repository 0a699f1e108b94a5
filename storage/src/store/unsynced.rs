//! Files and directories that were changed and not flushed yet.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_types::SegmentId;

use super::{
    files::OpenFiles,
    segment::{
        StoreFailed,
        path::{self, FileKind},
    },
};
use crate::disk::{Disk, DiskFile, OpenMode};

/// The number of files that are flushed together.
const FILES_AT_ONCE: usize = 512;

/// The files and directories that the next checkpoint flushes.
#[derive(Debug, Default)]
pub(super) struct Unsynced {
    /// `None` for a file that was closed because too many were open; it is opened again for the
    /// flush.
    files: BTreeMap<PathBuf, Option<Arc<dyn DiskFile>>>,
    dirs: BTreeSet<PathBuf>,
    open: usize,
    /// Files that were flushed ahead of the checkpoint.
    flushed: usize,
}

impl Unsynced {
    pub(super) fn is_empty(&self) -> bool {
        self.files() == 0 && self.dirs.is_empty()
    }

    /// The number of files.
    pub(super) fn files(&self) -> usize {
        self.files.len() + self.flushed
    }

    /// Flushes and closes all files when `files_max` are open. They are not closed without the
    /// flush: the kernel may forget the write error of a file that nobody has open.
    pub(super) fn make_room(
        &mut self,
        disk: &dyn Disk,
        files_max: usize,
    ) -> Result<(), StoreFailed> {
        if self.open < files_max { Ok(()) } else { self.sync_files(disk) }
    }

    /// Closes all files when more than `files_max` are open. Only recovery does this, because it
    /// may write very many files and must not wait for flushes. It is safe because the kernel
    /// reports an unseen error to the next one who opens the file.
    pub(super) fn close_some(&mut self, files_max: usize) {
        assert!(self.open <= self.files.len(), "{} files are open", self.open);
        if self.open > files_max {
            for file in self.files.values_mut() {
                *file = None;
            }
            self.open = 0;
        }
    }

    /// Returns the log of a segment for writing, and creates it with its directories if it does not
    /// exist.
    pub(super) fn log(
        &mut self,
        disk: &dyn Disk,
        files: &OpenFiles,
        dir: &Path,
        id: SegmentId,
    ) -> Result<Arc<dyn DiskFile>, StoreFailed> {
        let path = path::file(dir, id, FileKind::Log);
        // The file in `self.files` may belong to a pruned segment with the same id, so it is not
        // used.
        let opened = files.get(id).map_err(|source| failed(&path, "opened", source))?;
        let file = match opened {
            Some(file) => file,
            None => files.keep(id, self.make(disk, dir, &path)?),
        };
        self.add(path, Arc::clone(&file));
        Ok(file)
    }

    /// Opens a file, and creates it with its directories if it does not exist.
    pub(super) fn make(
        &mut self,
        disk: &dyn Disk,
        dir: &Path,
        path: &Path,
    ) -> Result<Arc<dyn DiskFile>, StoreFailed> {
        let parent = path.parent().expect("a segment's file lies in its partition's directory");
        let file = match disk.open(path, OpenMode::Create) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                disk.create_dir_all(parent).map_err(|source| failed(parent, "made", source))?;
                disk.open(path, OpenMode::Create)
            }
            opened => opened,
        };
        // Also those that exist: a direct write may have created them a moment ago.
        self.add_dirs(dir, parent);
        file.map_err(|source| failed(path, "opened", source))
    }

    /// Adds a file that was written.
    pub(super) fn add(&mut self, path: PathBuf, file: Arc<dyn DiskFile>) {
        if !matches!(self.files.insert(path, Some(file)), Some(Some(_))) {
            self.open += 1;
        }
    }

    /// Adds `lowest` and all directories above it up to `dir`, whose names may be new.
    pub(super) fn add_dirs(&mut self, dir: &Path, lowest: &Path) {
        let above = lowest.ancestors().take_while(|above| above.starts_with(dir));
        self.dirs.extend(above.map(Path::to_path_buf));
    }

    /// Adds a directory in which a file was created or deleted.
    pub(super) fn add_dir(&mut self, dir: PathBuf) {
        self.dirs.insert(dir);
    }

    /// Flushes all files, then all directories.
    pub(super) fn sync(mut self, disk: &dyn Disk) -> Result<(), StoreFailed> {
        self.sync_files(disk)?;
        // From the top: the name of a directory before the names in it.
        let dirs: Vec<PathBuf> = self.dirs.into_iter().collect();
        let first = dirs.first().cloned().unwrap_or_default();
        disk.sync_dirs(&dirs).map_err(|source| failed(&first, "flushed", source))
    }

    fn sync_files(&mut self, disk: &dyn Disk) -> Result<(), StoreFailed> {
        let files: Vec<_> = std::mem::take(&mut self.files).into_iter().collect();
        self.open = 0;
        self.flushed += files.len();
        for some in files.chunks(FILES_AT_ONCE) {
            let mut opened = Vec::with_capacity(some.len());
            for (path, file) in some {
                match file {
                    Some(file) => opened.push(Arc::clone(file)),
                    None => match disk.open(path, OpenMode::ReadWrite) {
                        // The segment was pruned in the meantime.
                        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                        file => opened.push(file.map_err(|source| failed(path, "opened", source))?),
                    },
                }
            }
            let synced = if opened.is_empty() { Ok(()) } else { disk.sync_files(&opened) };
            synced.map_err(|source| failed(&some[0].0, "flushed", source))?;
        }
        Ok(())
    }
}

/// The error for a file or directory that could not be written or flushed.
pub(super) fn failed(file: &Path, doing: &'static str, source: io::Error) -> StoreFailed {
    StoreFailed::File { file: Arc::new(file.to_path_buf()), doing, source: Arc::new(source) }
}
