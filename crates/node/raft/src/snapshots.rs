//! Snapshot files: the metadata as of one log entry. The log before that entry is not needed any
//! more.
//!
//! ```text
//!  u32  bytes of the meta, little-endian
//!  …    postcard of the meta: last entry, membership
//!  …    the state, as `Metadata::encode` writes it
//! ```
//!
//! The two newest are kept. A start does not use the older one, because the log before the newest may be
//! purged. `walrusd recover` does, if the newest is damaged.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;
use walrus_metadata::Malformed;
use walrus_storage::disk::Disk;

use crate::{
    file::{self, FileError, Kind},
    types::{Snapshot, SnapshotMeta},
};

const KIND: Kind = Kind { magic: *b"WALRUSMS", version: 1 };
const PREFIX: &str = "snapshot-";
const KEPT: usize = 2;

#[derive(Debug, Clone)]
pub(crate) struct Snapshots {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    /// The length of the state that was last written or read.
    newest_bytes: Arc<AtomicU64>,
}

impl Snapshots {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: &Path) -> Self {
        Self { disk, dir: dir.into(), newest_bytes: Arc::default() }
    }

    pub(crate) fn newest_bytes(&self) -> u64 {
        self.newest_bytes.load(Relaxed)
    }

    /// Writes a snapshot durably, then deletes old ones. Blocks on the disk.
    pub(crate) fn write(&self, meta: &SnapshotMeta, state: &[u8]) -> io::Result<()> {
        let meta_bytes = postcard::to_vec(meta).map_err(io::Error::other)?;
        let meta_length = u32::try_from(meta_bytes.len()).map_err(io::Error::other)?;
        let body = [&meta_length.to_le_bytes(), &meta_bytes[..], state];
        let index = meta.last_log_id.map_or(0, |log_id| log_id.index);
        file::replace(&self.disk, &self.dir, &file::numbered(PREFIX, index), KIND, &body)?;
        self.newest_bytes.store(state.len() as u64, Relaxed);
        for path in file::series(&self.disk, &self.dir, PREFIX)?.values().rev().skip(KEPT) {
            self.disk.remove_file(path)?;
        }
        Ok(())
    }

    /// The newest snapshot, if there is one. Blocks on the disk.
    pub(crate) fn newest(&self) -> Result<Option<Snapshot>, FileError> {
        let at = |source| FileError::Io { path: self.dir.clone(), source };
        let mut all = file::series(&self.disk, &self.dir, PREFIX).map_err(at)?;
        let Some((_, path)) = all.pop_last() else { return Ok(None) };
        self.read(&path).map(Some)
    }

    /// As [`Snapshots::newest`], but passes over damaged files.
    pub(crate) fn newest_intact(&self) -> Result<Option<Snapshot>, FileError> {
        let at = |source| FileError::Io { path: self.dir.clone(), source };
        for path in file::series(&self.disk, &self.dir, PREFIX).map_err(at)?.values().rev() {
            match self.read(path) {
                Err(why) if why.is_damage() => {}
                read => return read.map(Some),
            }
        }
        Ok(None)
    }

    fn read(&self, path: &Path) -> Result<Snapshot, FileError> {
        let body = file::read(&self.disk, path, KIND)?;
        let damaged = |what: String| FileError::Damaged { path: path.into(), what };
        let body = body.ok_or_else(|| damaged("it disappeared while it was read".into()))?;
        let (meta, state) = split(&body).map_err(|error| damaged(error.to_string()))?;
        self.newest_bytes.store(state.len() as u64, Relaxed);
        Ok(Snapshot { meta, snapshot: state })
    }
}

fn split(body: &Bytes) -> io::Result<(SnapshotMeta, Bytes)> {
    let short = || io::Error::new(io::ErrorKind::UnexpectedEof, "it ends within its header");
    let (length, rest) = body.split_first_chunk::<4>().ok_or_else(short)?;
    let length = usize::try_from(u32::from_le_bytes(*length)).map_err(io::Error::other)?;
    let meta = rest.get(..length).ok_or_else(short)?;
    let meta = postcard::from_bytes(meta).map_err(|why| io::Error::other(Malformed::from(why)))?;
    Ok((meta, body.slice(4 + length..)))
}
