//! Files with committed entries that have left the ring: `entries-<last index>`, each the postcard
//! of a list. After a crash two may have the same entry.

use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc};

use openraft::entry::RaftEntry as _;
use walrus_metadata::Malformed;
use walrus_storage::disk::Disk;

use crate::{
    file::{self, FileError, Kind},
    types::Entry,
};

const KIND: Kind = Kind { magic: *b"WALRUSME", version: 1 };
const PREFIX: &str = "entries-";

/// All methods block on the disk.
#[derive(Debug, Clone)]
pub(super) struct EntryFiles {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) dir: PathBuf,
}

impl EntryFiles {
    pub(super) fn write(&self, last: u64, entries: &[Entry]) -> io::Result<()> {
        let name = file::numbered(PREFIX, last);
        let body = postcard::to_vec(entries).map_err(io::Error::other)?;
        let written = file::replace(&self.disk, &self.dir, &name, KIND, &[&body]);
        written.map_err(|source| FileError::Io { path: self.dir.join(name), source }.into())
    }

    /// All entries, by their indexes.
    pub(super) fn read(&self) -> Result<BTreeMap<u64, Entry>, FileError> {
        let at = |source| FileError::Io { path: self.dir.clone(), source };
        let mut all = BTreeMap::new();
        for path in file::series(&self.disk, &self.dir, PREFIX).map_err(at)?.into_values() {
            all.extend(self.read_one(path)?.into_iter().map(|entry| (entry.index(), entry)));
        }
        Ok(all)
    }

    /// As [`EntryFiles::read`], without the files that cannot be read.
    pub(super) fn read_intact(&self) -> BTreeMap<u64, Entry> {
        let paths = file::series(&self.disk, &self.dir, PREFIX).unwrap_or_default().into_values();
        let entries = paths.flat_map(|path| self.read_one(path).unwrap_or_default());
        entries.map(|entry| (entry.index(), entry)).collect()
    }

    fn read_one(&self, path: PathBuf) -> Result<Vec<Entry>, FileError> {
        let Some(body) = file::read(&self.disk, &path, KIND)? else { return Ok(Vec::new()) };
        postcard::from_bytes(&body)
            .map_err(|why| FileError::Damaged { path, what: Malformed::from(why).to_string() })
    }

    /// Deletes the files that have no entry after `index`.
    pub(super) fn remove_to(&self, index: u64) -> io::Result<()> {
        let all = file::series(&self.disk, &self.dir, PREFIX)?;
        all.range(..=index).try_for_each(|(_, path)| self.disk.remove_file(path))
    }
}
