//! Reads whole batches: from the hot tail where they are in memory, otherwise from the file.
//!
//! A chunk takes one `pread`. The index gives a boundary at or before the wanted batch, and the
//! headers in the buffer lead to the others. Each batch is checked before it is returned: its CRC,
//! and the 17 bytes that the CRC does not cover against the expected offset and epoch. The batches
//! of a chunk share one buffer. The file is always read through the page cache, which then serves
//! the next reader of the same batches.

use std::{io, sync::Arc};

use bytes::Bytes;
use walrus_types::{Offset, batch::HEADER_BYTES};

use super::{
    ReadError, Segment,
    index::Spot,
    scan::{Judged, Log, judge},
    sizes::{in_file, in_memory},
    state::Work,
};
use crate::disk::{
    DiskFile,
    unreadable::{is_unreadable, read_readable},
};

/// The most that one read returns, unless a single batch is larger.
pub const CHUNK_BYTES_MAX: usize = 1 << 20;
/// The least that is read from the file: the batches that follow are likely to be read next.
const READ_BYTES_MIN: usize = 16 << 10;

/// Consecutive batches.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chunk {
    /// The bytes of the batches in order. A slice has one or more batches.
    pub bytes: Vec<Bytes>,
    /// The offset after the last batch, where the next read continues.
    pub next: Offset,
    /// The length of all slices in bytes.
    pub total: usize,
}

/// Where the wanted batches are.
enum BatchSource {
    /// In the hot tail; the read is done.
    Tail(Chunk),
    /// In the file.
    File(FilePart),
    /// The index has to be loaded first.
    NotLoaded,
}

/// A part of the file that can be read.
#[derive(Debug, Clone, Copy)]
struct FilePart {
    start: Spot,
    /// The file has the log up to this position.
    limit: u64,
    /// The offset at `limit`, where it is known.
    end: Option<Offset>,
    /// The number of cuts so far: another value later means that the part may have changed.
    cuts: u32,
}

/// The arguments of a read.
#[derive(Debug, Clone, Copy)]
struct Wanted {
    from: Offset,
    /// Exclusive.
    end: Offset,
    bytes_max: usize,
}

/// The result of reading the file.
enum FromFile {
    Read(Chunk, Spot),
    /// The read would have to wait for the disk.
    WouldBlock,
    /// The batch at this boundary is damaged or missing.
    Bad(Spot),
}

impl Segment {
    /// Reads whole batches, beginning with the one that contains `from`, without waiting for the
    /// disk. Returns `None` when it would have to wait; then call [`Segment::read`] where blocking
    /// is allowed.
    ///
    /// Batches that reach past `end` are left out. The first batch is returned even if it is larger
    /// than `bytes_max`. An empty chunk means that there is no batch below `end`.
    ///
    /// # Errors
    /// [`ReadError`], but damage is reported only by [`Segment::read`].
    pub fn try_read(
        &self,
        from: Offset,
        end: Offset,
        bytes_max: usize,
    ) -> Result<Option<Chunk>, ReadError> {
        let wanted = Wanted { from, end, bytes_max: bytes_max.min(CHUNK_BYTES_MAX) };
        match self.plan(&wanted)? {
            BatchSource::Tail(chunk) => Ok(Some(chunk)),
            BatchSource::NotLoaded => Ok(None),
            BatchSource::File(part) => match self.read_file(&wanted, &part, true)? {
                FromFile::Read(chunk, ended) => {
                    self.remember(from, ended, &part);
                    Ok(Some(chunk))
                }
                FromFile::WouldBlock | FromFile::Bad(_) => Ok(None),
            },
        }
    }

    /// As [`Segment::try_read`], but waits for the disk.
    ///
    /// # Errors
    /// [`ReadError`]. Batches in front of damage are returned first; a read that begins at the
    /// damage fails.
    pub fn read(&self, from: Offset, end: Offset, bytes_max: usize) -> Result<Chunk, ReadError> {
        let wanted = Wanted { from, end, bytes_max: bytes_max.min(CHUNK_BYTES_MAX) };
        let mut behind_damage = None;
        loop {
            let mut part = match self.plan(&wanted)? {
                BatchSource::Tail(chunk) => return Ok(chunk),
                BatchSource::File(part) => part,
                BatchSource::NotLoaded => {
                    self.load()?;
                    continue;
                }
            };
            part.start = behind_damage.take().unwrap_or(part.start);
            match self.read_file(&wanted, &part, false)? {
                FromFile::Read(chunk, ended) => {
                    self.remember(from, ended, &part);
                    return Ok(chunk);
                }
                FromFile::WouldBlock => {}
                FromFile::Bad(spot) => {
                    behind_damage = self.behind_damage(&wanted, &part, spot)?;
                }
            }
        }
    }

    /// Where to continue after the damaged batch at `spot`, if it lies wholly before the wanted
    /// one.
    fn behind_damage(
        &self,
        wanted: &Wanted,
        part: &FilePart,
        spot: Spot,
    ) -> Result<Option<Spot>, ReadError> {
        {
            let state = self.state.lock();
            if state.pruned {
                return Err(ReadError::Pruned(self.id));
            }
            if state.cuts != part.cuts {
                // During the read the bytes were truncated and others written in their place.
                return Ok(None);
            }
        }
        self.shared.note_damage(self.id);
        let damaged = |to| ReadError::Damaged { segment: self.id, from: spot.offset, to };
        let Some(file) = self.open_log()? else {
            return Err(damaged(part.end.unwrap_or(spot.offset)));
        };
        let log = Log { file: &*file, epoch: self.id.epoch, limit: part.limit, end: part.end };
        let next = log.next_good(spot.offset, spot.position);
        match next.map_err(|source| self.io_error(source))? {
            Some((to, position)) if to <= wanted.from && position < part.limit => {
                Ok(Some(Spot { offset: to, position, ..spot }))
            }
            Some((to, _)) => Err(damaged(to)),
            None => Err(damaged(spot.offset)),
        }
    }

    fn plan(&self, wanted: &Wanted) -> Result<BatchSource, ReadError> {
        self.check_from(wanted.from)?;
        let mut state = self.state.lock();
        if state.pruned {
            return Err(ReadError::Pruned(self.id));
        }
        let cuts = state.cuts;
        let Some(known) = state.known else {
            return Ok(BatchSource::NotLoaded);
        };
        let end = wanted.end.min(known.end.offset);
        if wanted.from >= end {
            return Ok(BatchSource::Tail(Chunk { next: wanted.from, ..Chunk::default() }));
        }
        let Some(work) = state.work.as_mut() else {
            return Ok(BatchSource::NotLoaded);
        };
        work.touched = true;
        let limit = work.written;
        if work.tail.front().is_some_and(|first| first.spot.offset <= wanted.from) {
            return Ok(BatchSource::Tail(read_tail(
                work,
                known.end.offset,
                &Wanted { end, ..*wanted },
            )));
        }
        let start = match work.start_for(wanted.from) {
            Some(spot) => spot,
            None if work.index.is_whole() => self.first_spot(),
            None => return Ok(BatchSource::NotLoaded),
        };
        let end = (limit == known.end.position).then_some(known.end.offset);
        Ok(BatchSource::File(FilePart { start, limit, end, cuts }))
    }

    /// Prepares for the read that continues at `ended`.
    fn remember(&self, from: Offset, ended: Spot, part: &FilePart) {
        let mut state = self.state.lock();
        if state.cuts != part.cuts {
            return;
        }
        let Some(work) = state.work.as_mut() else { return };
        work.remember(from, ended);
        // The index of a short segment is loaded in no time.
        let goes_on = ended.position < part.limit && part.limit > in_file(CHUNK_BYTES_MAX);
        if goes_on && !std::mem::replace(&mut work.is_kept, true) {
            drop(state);
            if let Some(segment) = self.shared.segment_in_use(self.id) {
                self.shared.being_read.keep(self.id, segment, in_file(self.memory_bytes()));
            }
        }
    }

    pub(super) fn open_log(&self) -> Result<Option<Arc<dyn DiskFile>>, ReadError> {
        self.shared.files.get(self.id).map_err(|source| self.io_error(source))
    }

    fn read_file(
        &self,
        wanted: &Wanted,
        part: &FilePart,
        cached: bool,
    ) -> Result<FromFile, ReadError> {
        let opened = if cached { self.shared.files.get_open(self.id) } else { self.open_log()? };
        let Some(file) = opened else {
            return Ok(if cached { FromFile::WouldBlock } else { FromFile::Bad(part.start) });
        };
        self.read_batches(&*file, wanted, part, cached).map_err(|source| {
            if is_unreadable(&source) {
                self.shared.note_damage(self.id);
            }
            self.io_error(source)
        })
    }

    /// Reads the wanted batches from `file`. If `cached`, it does not wait for the disk.
    fn read_batches(
        &self,
        file: &dyn DiskFile,
        wanted: &Wanted,
        part: &FilePart,
        cached: bool,
    ) -> io::Result<FromFile> {
        let mut start = part.start;
        let mut least = READ_BYTES_MIN;
        loop {
            // The boundary may lie up to an index interval before the wanted batch.
            let skipped = if start.offset < wanted.from { part_interval(self) } else { 0 };
            let room = in_memory(part.limit - start.position);
            let length = (wanted.bytes_max + skipped).max(least).min(room);
            let mut buffer = self.shared.buffers.take(length);
            let target = &mut buffer.as_mut()[..length];
            let read = if cached {
                match file.read_at_cached(target, start.position) {
                    // A read that may wait finds out which batches are affected.
                    Err(error) if is_unreadable(&error) => None,
                    outcome => outcome?,
                }
            } else {
                Some(read_readable(file, target, start.position)?)
            };
            let Some(read) = read else {
                return Ok(FromFile::WouldBlock);
            };
            let bytes = &buffer.as_ref()[..read];
            match self.take_batches(bytes, start, wanted, part) {
                Taken::Batches { from, to, ended } => {
                    let slice = buffer.freeze().slice(from..to);
                    let total = slice.len();
                    let bytes = if total == 0 { Vec::new() } else { vec![slice] };
                    let next = if total == 0 { wanted.from } else { ended.offset };
                    debug_assert!(total == 0 || next > wanted.from, "a read moves forward");
                    debug_assert!(next <= wanted.end.max(wanted.from), "a read ends in time");
                    return Ok(FromFile::Read(Chunk { bytes, next, total }, ended));
                }
                Taken::More { spot, needed } if read == length && needed <= room => {
                    start = spot;
                    least = needed.max(READ_BYTES_MIN);
                }
                // A read from the page cache may end before the file does.
                Taken::More { .. } | Taken::Bad(_) if cached && read < length => {
                    return Ok(FromFile::WouldBlock);
                }
                Taken::More { spot, .. } | Taken::Bad(spot) => return Ok(FromFile::Bad(spot)),
            }
        }
    }

    /// Finds and checks the wanted batches in `bytes`, which were read at `start`.
    fn take_batches(&self, bytes: &[u8], start: Spot, wanted: &Wanted, part: &FilePart) -> Taken {
        let FilePart { limit, end, .. } = *part;
        let mut spot = start;
        let mut first = None;
        loop {
            let at = in_memory(spot.position - start.position);
            let from = first.unwrap_or(at);
            let done = Taken::Batches { from, to: at, ended: spot };
            if spot.position >= limit || spot.offset >= wanted.end {
                return done;
            }
            let rest = bytes.get(at..).unwrap_or_default();
            match judge(rest, spot.offset, self.id.epoch, limit - spot.position, end) {
                Judged::Good(header) => {
                    let skipped = header.end() <= wanted.from;
                    let over = at - from + header.batch_bytes > wanted.bytes_max;
                    if !skipped && (header.end() > wanted.end || first.is_some() && over) {
                        return done;
                    }
                    if !skipped {
                        first = Some(from);
                    }
                    spot.offset = header.end();
                    spot.position += in_file(header.batch_bytes);
                }
                Judged::More(_) | Judged::Bad if first.is_some() => return done,
                Judged::More(needed) => return Taken::More { spot, needed },
                Judged::Bad => return Taken::Bad(spot),
            }
        }
    }
}

/// The result of searching a buffer for batches.
enum Taken {
    Batches {
        from: usize,
        to: usize,
        ended: Spot,
    },
    /// The first wanted batch, at `spot`, is not whole in the buffer.
    More {
        spot: Spot,
        needed: usize,
    },
    Bad(Spot),
}

/// About the greatest distance between an index entry and the wanted batch.
fn part_interval(segment: &Segment) -> usize {
    in_memory(segment.shared.config.index_interval_bytes) + HEADER_BYTES
}

/// The wanted batches of the hot tail, whose first batch begins at or before `from`.
fn read_tail(work: &Work, tail_end: Offset, wanted: &Wanted) -> Chunk {
    let tail = &work.tail;
    let after = tail.partition_point(|batch| batch.spot.offset <= wanted.from);
    let mut chunk = Chunk { next: wanted.from, ..Chunk::default() };
    for at in after.saturating_sub(1)..tail.len() {
        let batch = &tail[at];
        let batch_end = tail.get(at + 1).map_or(tail_end, |next| next.spot.offset);
        let over = chunk.total + batch.bytes.len() > wanted.bytes_max;
        if batch_end > wanted.end || (over && chunk.total > 0) {
            break;
        }
        chunk.bytes.push(batch.bytes.clone());
        chunk.total += batch.bytes.len();
        chunk.next = batch_end;
    }
    chunk
}
