//! The sectors of a drive that return an error for every read.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::{Path, PathBuf},
};

pub(super) const SECTOR_BYTES: u64 = 512;

/// The numbers of the sectors, by the path of their file.
#[derive(Debug, Default)]
pub(super) struct Unreadable(BTreeMap<PathBuf, BTreeSet<u64>>);

impl Unreadable {
    pub(super) fn insert(&mut self, path: &Path, sector: u64) {
        self.0.entry(path.to_owned()).or_default().insert(sector);
    }

    pub(super) fn is_among(&self, path: &Path, bytes: &Range<u64>) -> bool {
        let Some(sectors) = self.0.get(path) else { return false };
        !bytes.is_empty() && sectors.range(sectors_of(bytes)).next().is_some()
    }

    /// A drive replaces a bad sector when it is written.
    pub(super) fn written(&mut self, path: &Path, bytes: &Range<u64>) {
        if let Some(sectors) = self.0.get_mut(path)
            && !bytes.is_empty()
        {
            sectors.retain(|sector| !sectors_of(bytes).contains(sector));
        }
    }

    pub(super) fn renamed(&mut self, from: &Path, to: &Path) {
        self.0.remove(to);
        if let Some(sectors) = self.0.remove(from) {
            self.0.insert(to.to_owned(), sectors);
        }
    }

    /// `path` is a file or a directory.
    pub(super) fn removed(&mut self, path: &Path) {
        self.0.retain(|file, _| !file.starts_with(path));
    }
}

fn sectors_of(bytes: &Range<u64>) -> Range<u64> {
    bytes.start / SECTOR_BYTES..bytes.end.div_ceil(SECTOR_BYTES)
}
