//! Loads a segment's extent and index from disk at first use.
//!
//! The index footer has the extent of a sealed segment. An open segment is as long as its file,
//! because recovery has removed what the WAL does not confirm. Its index is read from the index
//! file, and the rest of the log is scanned, with a check of every batch. If it is shorter than the
//! record of ends says, it has lost batches. Batches that contradict that record belong to
//! another segment, and count as a damaged end.

use std::io;

use walrus_types::Offset;

use super::{
    Extent, ReadError, Segment, foreign,
    index::{Index, Spot},
    index_file::{self, Stored},
    path::{self, FileKind},
    scan::{Log, Scanned},
    state::{IndexFile, Known, Work},
};
use crate::{
    disk::{
        DiskFile,
        unreadable::{check_readable, is_unreadable},
    },
    store::Removal,
};

impl Segment {
    /// Loads the segment's extent and index into memory if they are not there; may read the disk.
    ///
    /// # Errors
    /// [`ReadError::Io`] or [`ReadError::Pruned`]. Damaged batches are no error here; reading them
    /// is.
    pub fn load(&self) -> Result<Extent, ReadError> {
        let _alone = self.loading.lock();
        loop {
            let seen = {
                let mut state = self.state.lock();
                if state.pruned {
                    return Err(ReadError::Pruned(self.id));
                }
                let known = state.known;
                match (known, state.work.as_mut()) {
                    (Some(known), Some(work)) if work.index.is_whole() => {
                        work.touched = true;
                        return Ok(Self::extent(&known));
                    }
                    (Some(known), Some(work)) => Some((known, work.index.covers_from())),
                    (Some(known), None) => Some((known, known.end.position)),
                    (None, _) => None,
                }
            };
            let result = match seen {
                None => self.discover(),
                Some((known, to)) => self.load_index(&known, to),
            };
            result.map_err(|source| self.io_error(source))?;
        }
    }

    /// The segment's extent; read from disk only the first time.
    pub(super) fn known(&self) -> Result<Known, ReadError> {
        {
            let state = self.state.lock();
            if state.pruned {
                return Err(ReadError::Pruned(self.id));
            }
            if let Some(known) = state.known {
                return Ok(known);
            }
        }
        self.load()?;
        Ok(self.state.lock().known.expect("it was just loaded"))
    }

    /// The error for a segment whose last bytes are damaged.
    pub(super) fn damaged_end(&self, known: &Known) -> ReadError {
        walrus_types::rare::Branch::SegmentEndDamaged.reached();
        self.shared.note_damage(self.id);
        let from = known.end.offset;
        ReadError::Damaged { segment: self.id, from, to: from }
    }

    /// Reads the extent and index of a segment from disk.
    fn discover(&self) -> io::Result<()> {
        let Some(file) = self.shared.files.get(self.id)? else {
            let mut state = self.state.lock();
            state.known = Some(Known::empty(self.id.base));
            self.work(&mut state);
            self.compare_with_record(&Known::empty(self.id.base));
            return Ok(());
        };
        let bytes = file.len_bytes()?;
        let stored = self.read_index_file()?;
        let footer = stored.footer.filter(|footer| footer.end >= self.id.base && bytes > 0);
        let mut sealed = footer.filter(|footer| footer.bytes == bytes);
        let interval = self.shared.config.index_interval_bytes;
        let mut work = Box::new(Work::at_rest(bytes, interval));
        let mut known = None;
        if sealed.is_none() {
            let Scanned { end, end_unknown, .. } = self.find_end(&*file, &stored, &mut work)?;
            // The bytes after the damage stay in the file but do not belong to the segment.
            work.durable = end.position;
            work.written = end.position;
            known = Some(Known { end, sealed: false, end_damaged: end_unknown, digest: None });
            // A sealed file that ends inside a batch has lost its end, which can be healed.
            sealed = footer.filter(|footer| end_unknown && footer.bytes > bytes);
            if sealed.is_some() {
                self.shared.note_damage(self.id);
            }
        }
        if let Some(footer) = sealed {
            *work = Work::at_rest(footer.bytes, interval);
            work.index = index_of(&stored, footer.bytes, interval);
            work.index_file = IndexFile::Whole(stored.whole_bytes);
            work.seal_durable = true;
            work.footer_written = true;
            let end = Spot {
                offset: footer.end,
                position: footer.bytes,
                max_before: footer.max_timestamp,
            };
            known = Some(Known { end, sealed: true, end_damaged: false, digest: footer.digest });
        }
        let known = known.expect("it is sealed or was scanned");
        if known.end.position > 0 {
            work.digest = None;
        }
        let mut state = self.state.lock();
        if state.known.is_none() {
            state.known = Some(known);
            state.work = Some(work);
            debug_assert!(state.check());
            self.shared.progress.loaded(self.id);
            self.compare_with_record(&known);
        }
        Ok(())
    }

    /// Scans the log of a segment without a footer, and builds its index in `work`.
    fn find_end(
        &self,
        file: &dyn DiskFile,
        stored: &Stored,
        work: &mut Work,
    ) -> io::Result<Scanned> {
        let limit = work.written;
        let mut log = Log { file, epoch: self.id.epoch, limit, end: None };
        let scanned = self.index_log(&log, stored, work)?;
        if let Some(end) = self.end_before_foreign(&log, &scanned)? {
            tracing::error!(segment = %self.id, from = %end.offset, "the file of an open segment has batches of another one");
            work.index = Index::new(0, self.shared.config.index_interval_bytes);
            work.index_file = IndexFile::Stale;
            let own = Log { limit: end.position, ..log };
            own.scan(self.first_spot(), &mut |spot, _| work.index.note(spot))?;
            return Ok(Scanned { end, holes: Vec::new(), end_unknown: true });
        }
        if !scanned.end_unknown {
            return Ok(scanned);
        }
        if check_readable(file, scanned.end.position, limit).is_ok() {
            return Ok(scanned);
        }
        // The disk may read these bytes tomorrow, so they stay if the record says where they end.
        let reached = self.shared.ends.get(self.id).filter(|reached| reached.bytes == limit);
        let Some(reached) = reached else { return Ok(scanned) };
        self.shared.note_damage(self.id);
        log.end = Some(reached.end);
        let mut scanned = self.index_log(&log, stored, work)?;
        scanned.end.max_before = reached.max_timestamp;
        Ok(scanned)
    }

    /// Reads the log again unless the scan has found exactly what the record of ends says.
    fn end_before_foreign(&self, log: &Log<'_>, scanned: &Scanned) -> io::Result<Option<Spot>> {
        let Some(reached) = self.shared.ends.get(self.id) else { return Ok(None) };
        if reached.is_rewritten || (scanned.end == reached.spot() && scanned.holes.is_empty()) {
            return Ok(None);
        }
        foreign::end_of_own(log, self.first_spot(), &reached)
    }

    /// Reports an open segment that has lost batches. A sealed one needs no record of its end.
    fn compare_with_record(&self, known: &Known) {
        if known.sealed {
            self.shared.ends.forget(Removal::Segment(self.id));
        } else if self.shared.ends.note_if_short(self.id, known.end.offset) {
            self.shared.note_damage(self.id);
        }
    }

    /// Loads the index of the log before `to`, for a segment whose extent is known.
    fn load_index(&self, known: &Known, to: u64) -> io::Result<()> {
        let interval = self.shared.config.index_interval_bytes;
        let mut loaded = Box::new(Work::at_rest(to, interval));
        if to == 0 {
            loaded.index = Index::new(0, interval);
        } else {
            let Some(file) = self.shared.files.get(self.id)? else {
                return Err(io::Error::new(io::ErrorKind::NotFound, "its log file is not there"));
            };
            let stored = self.read_index_file()?;
            let end = (to == known.end.position).then_some(known.end.offset);
            let log = Log { file: &*file, epoch: self.id.epoch, limit: to, end };
            let footer = stored.footer.filter(|footer| known.sealed && footer.bytes == to);
            if footer.is_some() {
                loaded.index = index_of(&stored, to, interval);
                loaded.index_file = IndexFile::Whole(stored.whole_bytes);
                loaded.seal_durable = true;
                loaded.footer_written = true;
            } else {
                self.index_log(&log, &stored, &mut loaded)?;
            }
        }
        let mut state = self.state.lock();
        if state.pruned {
            return Ok(());
        }
        let fresh = state.work.is_none();
        let work = self.work(&mut state);
        // A cut below `to` in the meantime has moved `covers_from` back: then the loaded entries
        // are too many.
        if work.index.covers_from() == to {
            work.index.join(loaded.index);
            if work.index_file == IndexFile::Unknown {
                work.index_file = loaded.index_file;
            }
            if fresh {
                work.seal_durable = loaded.seal_durable;
                work.footer_written = loaded.footer_written;
            }
        }
        Ok(())
    }

    /// Builds the index of `log` from its index file, and scans the log for the rest.
    fn index_log(&self, log: &Log<'_>, stored: &Stored, work: &mut Work) -> io::Result<Scanned> {
        let interval = self.shared.config.index_interval_bytes;
        work.index = index_of(stored, log.limit, interval);
        // Entries after the log's end belong to bytes that were truncated.
        let all_fit = stored.entries.last().is_none_or(|last| last.position < log.limit);
        work.index_file = if all_fit && stored.footer.is_none() {
            IndexFile::Whole(stored.whole_bytes)
        } else {
            IndexFile::Stale
        };
        let first = Known::empty(self.id.base).end;
        let start = work.index.last().unwrap_or(first);
        let mut index = work.index.clone();
        let scanned = log.scan(start, &mut |spot, _| index.note_after(start, spot))?;
        let fits = scanned.holes.first().is_none_or(|hole| hole.from != start.offset);
        if fits || start == first {
            work.index = index;
            return Ok(scanned);
        }
        walrus_types::rare::Branch::IndexWrong.reached();
        // The log has no batch where the index has one: the index is wrong.
        work.index = Index::new(0, interval);
        work.index_file = IndexFile::Stale;
        log.scan(first, &mut |spot, _| work.index.note(spot))
    }

    fn read_index_file(&self) -> io::Result<Stored> {
        let path = path::file(&self.shared.dir, self.id, FileKind::Index);
        let bytes = match self.shared.read_whole(&path, index_file::FILE_BYTES_MAX) {
            // The log is scanned instead, and the scrubber has the index written again.
            Err(error) if is_unreadable(&error) => {
                self.shared.note_damage(self.id);
                None
            }
            outcome => outcome?,
        };
        Ok(bytes.map(|bytes| index_file::decode(self.id, &bytes)).unwrap_or_default())
    }

    /// The start of the log, for lookups without an index entry.
    pub(super) fn first_spot(&self) -> Spot {
        Known::empty(self.id.base).end
    }

    /// Refuses an offset before the segment.
    pub(super) fn check_from(&self, given: Offset) -> Result<(), ReadError> {
        if given < self.id.base {
            return Err(ReadError::Below { segment: self.id, given });
        }
        Ok(())
    }
}

/// The stored entries of the log before `limit`.
fn index_of(stored: &Stored, limit: u64, interval_bytes: u64) -> Index {
    let mut index = Index::new(0, interval_bytes);
    for spot in stored.entries.iter().filter(|spot| spot.position < limit) {
        index.push(*spot);
        index.stored += 1;
    }
    index
}
