//! The kept files that stay after a migration, because it cannot account for all of their batches.
//!
//! A batch without a log is usually one of a segment that was deleted shortly before the last stop.
//! But its directory may just as well be missing by accident, and only the store's user can tell.
//! Each start tries these files again.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::Range,
    path::{Path, PathBuf},
};

use walrus_types::SegmentId;

use super::{
    content::Content,
    names::{self, KeptFile, Stage},
};
use crate::{
    disk::{Disk, OpenMode},
    store::segment::sizes::in_file,
};

/// A kept file of version 0.4.0 with batches that are in no segment's file.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct LeftFile {
    pub path: PathBuf,
    /// The size of those batches, or of the whole file if it is damaged.
    pub bytes: u64,
    /// The segments of those batches, as far as they are known.
    pub segments: BTreeSet<SegmentId>,
    /// It may have batches of other segments too.
    pub is_damaged: bool,
}

/// The batches of one kept file that no log has taken.
#[derive(Debug, Default)]
pub(super) struct Unclaimed {
    /// The end of each range in the kept file, by its start.
    ranges: BTreeMap<usize, usize>,
    segments: BTreeSet<SegmentId>,
}

impl Unclaimed {
    pub(super) fn add(&mut self, segment: SegmentId, range: &Range<usize>) {
        self.ranges.insert(range.start, range.end);
        self.segments.insert(segment);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    /// Replaces `file` by one that has holes in place of all other batches. So they take no space,
    /// and are gone when their segments are deleted.
    pub(super) fn keep_alone(
        self,
        disk: &dyn Disk,
        dir: &Path,
        file: KeptFile,
        content: &Content,
    ) -> io::Result<LeftFile> {
        let batch_bytes = in_file(self.ranges.iter().map(|(start, end)| end - start).sum());
        let new = KeptFile { stage: Stage::Unclaimed { batch_bytes }, ..file };
        if new != file {
            let unfinished = names::directory(dir).join(names::UNFINISHED);
            let copy = disk.open(&unfinished, OpenMode::Create)?;
            copy.set_len_bytes(in_file(content.bytes.len()))?;
            for (start, end) in self.with_heads(content) {
                copy.write_at(&content.bytes[start..end], in_file(start))?;
            }
            copy.sync()?;
            disk.rename(&unfinished, &new.path(dir))?;
            disk.sync_dir(&names::directory(dir))?;
            disk.remove_file(&file.path(dir))?;
        }
        let path = new.path(dir);
        Ok(LeftFile { path, bytes: batch_bytes, segments: self.segments, is_damaged: false })
    }

    /// Keeps all of a damaged `file`.
    pub(super) fn keep_whole(
        self,
        disk: &dyn Disk,
        dir: &Path,
        file: KeptFile,
        content: &Content,
    ) -> io::Result<LeftFile> {
        let path = KeptFile { stage: Stage::Damaged, ..file }.path(dir);
        if file.stage != Stage::Damaged {
            disk.rename(&file.path(dir), &path)?;
        }
        let bytes = in_file(content.bytes.len());
        Ok(LeftFile { path, bytes, segments: self.segments, is_damaged: true })
    }

    /// The ranges of the batches, and of all that the next start needs to find them.
    fn with_heads(&self, content: &Content) -> BTreeMap<usize, usize> {
        let mut ranges = self.ranges.clone();
        ranges.extend(content.first_header().map(|header| (header.start, header.end)));
        for batch in &content.batches {
            let before = self.ranges.range(..batch.body.end).next_back();
            if before.is_some_and(|(_, end)| *end > batch.body.start) {
                ranges.insert(batch.heads.start, batch.heads.end);
            }
        }
        ranges
    }
}
