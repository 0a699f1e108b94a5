//! Reads a segment's file again to find damage, and replaces damaged batches by intact copies.
//!
//! A check reads past the page cache: it has to see what the disk has, and must not displace what
//! consumers read. Healing overwrites in place, so a crash leaves the part as damaged as it was.

use std::{fmt, io, sync::Arc};

use walrus_types::{
    Offset,
    batch::{BatchHeader, HEADER_BYTES},
    hash::Hasher,
};

use super::{
    ReadError, Segment,
    index::Spot,
    index_file,
    path::{self, FileKind},
    scan::{Judged, Log, judge},
    sizes::{in_file, in_memory},
    state::IndexFile,
    state_file,
};
use crate::disk::{
    Aligned, DiskFile as _, OpenMode,
    unreadable::{overwrite_damaged, read_readable},
};

/// The size of one read, unless a batch is larger.
const STEP_BYTES: usize = 1 << 20;
/// Beyond this number of damaged parts, all the rest of the segment counts as one.
const DAMAGED_MAX: usize = 64;

/// A place between two batches of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Boundary {
    pub offset: Offset,
    /// The position in the log file.
    pub position: u64,
}

/// A part of a log whose batches are damaged or cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DamagedPart {
    pub from: Boundary,
    /// Has the offset of `from` when the log's end is damaged and its offset is not known.
    pub to: Boundary,
}

/// The result of a [`Check`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Checked {
    /// The number of intact batches.
    pub batches: u64,
    pub damaged: Vec<DamagedPart>,
    /// XXH3-128 of the log, if no batch is damaged.
    pub digest: Option<u128>,
}

/// The condition of a file that can be rebuilt from the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SideFile {
    Intact,
    Missing,
    Damaged,
}

/// A check in progress. The caller sets the pace.
pub struct Check {
    segment: Arc<Segment>,
    /// `None` when the file does not exist.
    file: Option<Aligned>,
    next: Boundary,
    end: Boundary,
    /// Whether `end` has the right offset.
    is_end_known: bool,
    window: Vec<u8>,
    hasher: Hasher,
    found: Checked,
}

impl Segment {
    /// Begins a check of all batches; `None` while some of them are not in the file yet.
    ///
    /// # Errors
    /// [`ReadError::Io`] or [`ReadError::Pruned`].
    pub fn check(self: &Arc<Self>) -> Result<Option<Check>, ReadError> {
        let known = self.known()?;
        let written = self.state.lock().work.as_ref().map(|work| work.written);
        if written.is_some_and(|written| written < known.end.position) {
            return Ok(None);
        }
        self.check_up_to(known.end, known.end_damaged).map(Some)
    }

    /// Begins a check of the batches that are in the file now, also while others are appended.
    ///
    /// # Errors
    /// As [`Segment::check`].
    pub fn check_written(self: &Arc<Self>) -> Result<Check, ReadError> {
        let known = self.known()?;
        let written = self.state.lock().written_end().unwrap_or(known.end);
        self.check_up_to(written, known.end_damaged)
    }

    fn check_up_to(self: &Arc<Self>, end: Spot, end_damaged: bool) -> Result<Check, ReadError> {
        {
            let _not_deleted = self.shared.writing.lock();
            let _alone = self.file_lock();
            self.restore_if_deleted().map_err(|source| self.io_error(source))?;
        }
        let path = path::file(&self.shared.dir, self.id, FileKind::Log);
        let file = match self.shared.disk.open_direct(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            opened => Some(Aligned(opened.map_err(|source| self.io_error(source))?)),
        };
        let mut end = Boundary { offset: end.offset, position: end.position };
        if end_damaged && let Some(file) = &file {
            end.position = file.len_bytes().map_err(|source| self.io_error(source))?;
        }
        Ok(Check {
            segment: Arc::clone(self),
            file,
            next: Boundary { offset: self.id.base, position: 0 },
            end,
            is_end_known: !end_damaged,
            window: Vec::new(),
            hasher: Hasher::default(),
            found: Checked::default(),
        })
    }

    /// Whether a damaged part is a single batch, because its first bytes are a header with its offsets
    /// and its length. Blocks on the disk.
    #[must_use]
    pub fn is_one_batch(&self, DamagedPart { from, to }: DamagedPart) -> bool {
        self.header_at(from.position).is_some_and(|header| {
            header.base_offset == from.offset
                && header.end() == to.offset
                && from.position + in_file(header.batch_bytes) == to.position
        })
    }

    /// Whether the log ends at this place, or its file has a batch that begins there. Blocks on the
    /// disk.
    pub(crate) fn has_boundary(&self, Boundary { offset, position }: Boundary) -> bool {
        let is_end = |end: Spot| end.offset == offset && end.position == position;
        self.known().is_ok_and(|known| is_end(known.end))
            || self.header_at(position).is_some_and(|header| header.base_offset == offset)
    }

    fn header_at(&self, position: u64) -> Option<BatchHeader> {
        let file = self.open_log().ok()??;
        let mut head = [0; HEADER_BYTES];
        if file.read_at(&mut head, position).ok()? < HEADER_BYTES {
            return None;
        }
        BatchHeader::parse_prefix(&head).ok()
    }

    /// Overwrites a sealed log from `at` on with `batches` from another replica, and flushes it.
    /// Returns where they end. Blocks on the disk.
    ///
    /// # Errors
    /// [`ReadError::Damaged`] when `batches` are not the intact batches between `at` and `limit`;
    /// nothing is written then. [`ReadError::Io`] or [`ReadError::Pruned`].
    pub fn heal(
        &self,
        at: Boundary,
        limit: Boundary,
        batches: &[u8],
    ) -> Result<Boundary, ReadError> {
        let known = self.known()?;
        let refused = || ReadError::Damaged { segment: self.id, from: at.offset, to: limit.offset };
        if !known.sealed || at.position > limit.position || limit.position > known.end.position {
            return Err(refused());
        }
        let mut end = at;
        while let rest @ [_, ..] = &batches[in_memory(end.position - at.position)..] {
            let room = limit.position - end.position;
            let judged = judge(rest, end.offset, self.id.epoch, room, Some(limit.offset));
            let Judged::Good(header) = judged else { return Err(refused()) };
            end = Boundary {
                offset: header.end(),
                position: end.position + in_file(header.batch_bytes),
            };
        }
        let disk = &self.shared.disk;
        let dir = &self.shared.dir;
        // A deletion waits for this lock, so that the file is not created again after it.
        let not_deleted = self.shared.writing.lock();
        if self.is_pruned() {
            return Err(ReadError::Pruned(self.id));
        }
        let log = path::file(dir, self.id, FileKind::Log);
        let created = disk.open(&log, OpenMode::Create);
        drop(not_deleted);
        let written = created.and_then(|file| {
            overwrite_damaged(&*file, batches, at.position..limit.position)?;
            file.sync()?;
            disk.sync_dir(&path::partition_dir(dir, self.id.partition))
        });
        // The open file may be one that was deleted by hand since the check.
        self.shared.files.forget(self.id);
        written.map(|()| end).map_err(|source| self.io_error(source))
    }

    /// Has the index file of a sealed segment written again in the background, with the `digest`
    /// that a [`Check`] has found. Does nothing for an open segment. Blocks on the disk.
    ///
    /// # Errors
    /// [`ReadError::Io`] or [`ReadError::Pruned`].
    pub fn rewrite_index(self: &Arc<Self>, digest: u128) -> Result<(), ReadError> {
        self.load()?;
        // The writer must not be between taking an index and reporting that it is written.
        let _not_writing = self.shared.writing.lock();
        let mut state = self.state.lock();
        if state.pruned {
            return Err(ReadError::Pruned(self.id));
        }
        let Some(known) = state.known.as_mut().filter(|known| known.sealed) else { return Ok(()) };
        known.digest = Some(digest);
        let work = self.work(&mut state);
        work.index_file = IndexFile::Stale;
        work.footer_written = false;
        // A seal that is still on its way to the WAL has the footer written when it arrives.
        work.seal_durable |= work.cuts_pending == 0;
        self.mark_dirty(state);
        Ok(())
    }

    /// Adds the segment to [`Store::take_damaged`](crate::store::Store::take_damaged), for damage
    /// that only its user can see.
    pub fn report_damage(&self) {
        self.shared.note_damage(self.id);
    }

    /// The condition of the index file and of the state file. Blocks on the disk.
    ///
    /// # Errors
    /// [`ReadError::Io`].
    pub fn side_files(&self) -> Result<(SideFile, SideFile), ReadError> {
        let judged = |kind, bytes_max, is_intact: &dyn Fn(Vec<u8>) -> bool| {
            let path = path::file(&self.shared.dir, self.id, kind);
            let read = self.shared.read_whole(&path, bytes_max);
            Ok(match read.map_err(|source| self.io_error(source))?.map(is_intact) {
                None => SideFile::Missing,
                Some(true) => SideFile::Intact,
                Some(false) => SideFile::Damaged,
            })
        };
        let index = |bytes: Vec<u8>| {
            index_file::decode(self.id, &bytes).whole_bytes == in_file(bytes.len())
        };
        let state = |bytes| state_file::decode(bytes).is_some();
        Ok((
            judged(FileKind::Index, index_file::FILE_BYTES_MAX, &index)?,
            judged(FileKind::State, state_file::FILE_BYTES_MAX, &state)?,
        ))
    }
}

impl Check {
    /// Checks about a megabyte, and returns its size; `None` at the end. Blocks on the disk. If
    /// more than a few sectors cannot be read, all that follows counts as damaged.
    pub fn step(&mut self) -> Option<u64> {
        let from = self.next.position;
        if from >= self.end.position {
            return None;
        }
        if let Err(error) = self.check_window() {
            tracing::warn!(segment = %self.segment.id, from, %error, "cannot read a segment's file");
            self.skip_to(self.end);
        }
        Some(self.next.position - from)
    }

    /// The result, after [`Check::step`] has returned `None`.
    #[must_use]
    pub fn finish(mut self) -> Checked {
        assert!(self.next.position >= self.end.position, "the check is not complete");
        self.found.digest = self.found.damaged.is_empty().then(|| self.hasher.finish());
        self.found
    }

    fn check_window(&mut self) -> io::Result<()> {
        let Some(file) = &self.file else { return Err(io::ErrorKind::NotFound.into()) };
        let epoch = self.segment.id.epoch;
        let limit = self.end.position;
        let end = self.is_end_known.then_some(self.end.offset);
        let start = self.next.position;
        let mut wanted = STEP_BYTES;
        loop {
            self.window.resize(wanted.min(in_memory(limit - start)), 0);
            let read = read_readable(file, &mut self.window, start)?;
            let stopped = loop {
                let rest = &self.window[in_memory(self.next.position - start)..read];
                match judge(rest, self.next.offset, epoch, limit - self.next.position, end) {
                    Judged::Good(header) => {
                        self.hasher.write(&rest[..header.batch_bytes]);
                        self.found.batches += 1;
                        self.next.offset = header.end();
                        self.next.position += in_file(header.batch_bytes);
                    }
                    other => break other,
                }
            };
            match stopped {
                _ if self.next.position > start => return Ok(()),
                Judged::More(needed) if read == wanted => wanted = needed,
                _ => break,
            }
        }
        let next = Log { file, epoch, limit, end }.next_good(self.next.offset, start)?;
        let may_note_more = self.found.damaged.len() + 1 < DAMAGED_MAX;
        match next {
            Some((offset, position)) if may_note_more => {
                self.skip_to(Boundary { offset, position });
            }
            _ => self.skip_to(self.end),
        }
        Ok(())
    }

    fn skip_to(&mut self, to: Boundary) {
        self.found.damaged.push(DamagedPart { from: self.next, to });
        self.next = to;
    }
}

impl fmt::Debug for Check {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Check").field("next", &self.next).finish_non_exhaustive()
    }
}
