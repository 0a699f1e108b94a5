//! Finds the WAL's files in their directory, and checks that they belong together.
//!
//! A file that does not belong there is an error that names it. `recover.rs` reads the groups.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::{
    WalOpenError,
    ring::{FileHeader, Name, Shape, VERSION, check_shape, path_of},
};
use crate::disk::{ALIGN_BYTES, AlignedBuffer, Disk, DiskFile, unreadable::read_readable};

/// The files of a ring. Those that were never created are `None`.
#[derive(Debug)]
pub(crate) struct Ring {
    pub(crate) shape: Shape,
    pub(crate) files: Vec<Option<Arc<dyn DiskFile>>>,
    /// The path of each.
    pub(crate) paths: Vec<PathBuf>,
    /// Files whose header is damaged. It can be rebuilt from the others.
    pub(crate) headers_damaged: Vec<u32>,
    /// Files that have lost their end, with their lengths. The missing part reads as zeros.
    pub(crate) shortened: BTreeMap<u32, u64>,
}

impl Ring {
    /// The file in which recovery reads `turn`.
    pub(crate) fn path(&self, turn: u64) -> &Path {
        &self.paths[self.shape.file_of(turn) as usize]
    }

    /// Whether the file of `turn` is too short, or missing although it was created. Files are created
    /// in the order of their numbers, and all before the second pass over the ring.
    pub(crate) fn has_lost_file_of(&self, turn: u64) -> bool {
        if self.shortened.contains_key(&self.shape.file_of(turn)) {
            return true;
        }
        let index = self.shape.file_of(turn) as usize;
        let is_later_pass = turn >= u64::from(self.shape.files);
        let has_later_file = self.files[index..].iter().any(Option::is_some);
        self.files[index].is_none() && (is_later_pass || has_later_file)
    }
}

/// A file with a ring file's name.
struct Candidate {
    index: u32,
    file: Arc<dyn DiskFile>,
    bytes: u64,
    shape: Option<Shape>,
}

/// Whether `dir` has any file of a WAL. Opening a directory without one creates a new WAL, so an
/// owner that has had one asks this first. Blocks on the disk.
///
/// # Errors
/// The error of the disk.
pub fn exists(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
    match disk.list(dir) {
        Ok(entries) => {
            Ok(entries.iter().any(|one| matches!(Name::parse(&one.name), Name::File(_))))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// The ring in `dir`, or `None` when there is no file. Removes unfinished files, which the last
/// process was creating.
pub(crate) fn find(disk: &dyn Disk, dir: &Path) -> Result<Option<Ring>, WalOpenError> {
    let mut found = Vec::new();
    for entry in disk.list(dir).map_err(failed("listing", dir))? {
        match Name::parse(&entry.name) {
            Name::File(index) if !entry.is_dir => found.push(examine(disk, dir, index)?),
            Name::Making if !entry.is_dir => {
                let path = dir.join(&entry.name);
                disk.remove_file(&path).map_err(failed("removing", &path))?;
            }
            Name::File(_) | Name::Making | Name::Other => {}
        }
    }
    let Some(first) = found.first() else { return Ok(None) };
    let Some(shape) = found.iter().find_map(|candidate| candidate.shape) else {
        let path = path_of(dir, first.index);
        // A disk that reads nothing has failed as a whole, and its files may be intact.
        let mut page = AlignedBuffer::zeroed(ALIGN_BYTES);
        first.file.read_at(&mut page, 0).map_err(failed("reading", &path))?;
        let why = "its header is damaged, and so are those of all other files there".to_owned();
        return Err(WalOpenError::NotOurs { path, why });
    };
    let mut ring = Ring {
        shape,
        files: (0..shape.files).map(|_| None).collect(),
        paths: (0..shape.files).map(|index| path_of(dir, index)).collect(),
        headers_damaged: Vec::new(),
        shortened: BTreeMap::new(),
    };
    for candidate in found {
        add(&mut ring, dir, candidate)?;
    }
    Ok(Some(ring))
}

fn examine(disk: &dyn Disk, dir: &Path, index: u32) -> Result<Candidate, WalOpenError> {
    let path = path_of(dir, index);
    let file = disk.open_direct(&path).map_err(failed("opening", &path))?;
    let bytes = file.len_bytes().map_err(failed("measuring", &path))?;
    let mut page = AlignedBuffer::zeroed(ALIGN_BYTES);
    let read = read_readable(&*file, &mut page, 0).map_err(failed("reading", &path))?;
    let shape = match FileHeader::parse(&page[..read]) {
        FileHeader::Ours { shape, index: says } if says == index => {
            check_shape(&path, &shape, index)?;
            Some(shape)
        }
        FileHeader::Ours { index: says, .. } => {
            let why = format!("its header has the number {says}: it was renamed");
            return Err(WalOpenError::NotOurs { path, why });
        }
        FileHeader::Newer(found) => {
            return Err(WalOpenError::Version { path, found, supported: VERSION });
        }
        // The name and the other files say that it is ours, whichever bytes of the header are hit.
        FileHeader::Damaged | FileHeader::Foreign => None,
    };
    Ok(Candidate { index, file, bytes, shape })
}

fn add(ring: &mut Ring, dir: &Path, candidate: Candidate) -> Result<(), WalOpenError> {
    let Candidate { index, file, bytes, shape } = candidate;
    let path = path_of(dir, index);
    let refuse = |why| Err(WalOpenError::NotOurs { path: path.clone(), why });
    match shape {
        Some(shape) if shape.ring_id != ring.shape.ring_id => {
            return refuse(
                "it belongs to another write-ahead log than the other files there".into(),
            );
        }
        Some(shape) if shape != ring.shape => {
            return refuse("its header has other sizes than those of the other files there".into());
        }
        Some(_) => {}
        None => ring.headers_damaged.push(index),
    }
    if bytes < ring.shape.file_bytes {
        ring.shortened.insert(index, bytes);
    }
    if bytes > ring.shape.file_bytes {
        let expected = ring.shape.file_bytes;
        return Err(WalOpenError::FileBytes { path, found: bytes, expected });
    }
    match ring.files.get_mut(index as usize) {
        Some(place) => *place = Some(file),
        None => return refuse(format!("this write-ahead log has only {} files", ring.shape.files)),
    }
    Ok(())
}

/// Adds the operation and the path to an I/O error.
pub(crate) fn failed(
    doing: &'static str,
    path: &Path,
) -> impl FnOnce(io::Error) -> WalOpenError + use<> {
    let path = path.to_path_buf();
    move |source| WalOpenError::Io { doing, path, source }
}
