//! Scans a log from a known boundary, checks every batch, and finds the next intact one after
//! damage.
//!
//! The check of a batch is here: its CRC, and the 17 bytes that the CRC does not cover, which must
//! have the expected offset and epoch. `read.rs` uses it for reads, `load.rs` to build an index.

use std::{io, ops::Range};

use walrus_types::{
    Epoch, Offset,
    batch::{self, BatchHeader, HEADER_BYTES},
    limits::BATCH_BYTES_MAX,
};

use super::{
    index::Spot,
    sizes::{in_file, in_memory},
};
use crate::disk::{DiskFile, unreadable::read_readable};

/// The size of one read when a log is scanned.
const WINDOW_BYTES: usize = 512 << 10;
/// The position of epoch and magic in a batch header. They are equal in all batches of a segment.
const EPOCH_AT: usize = 12;

/// The result of checking a batch.
#[derive(Debug)]
pub(crate) enum Judged {
    /// The expected batch, undamaged.
    Good(BatchHeader),
    /// The check needs this many bytes.
    More(usize),
    /// Damaged, or another batch.
    Bad,
}

/// Checks that `bytes` begin with the batch of `epoch` at offset `expected`. `room` is the length
/// of the log from here on, and `end` its end offset where that is known.
pub(crate) fn judge(
    bytes: &[u8],
    expected: Offset,
    epoch: Epoch,
    room: u64,
    end: Option<Offset>,
) -> Judged {
    if bytes.len() < HEADER_BYTES {
        return if room < in_file(HEADER_BYTES) { Judged::Bad } else { Judged::More(HEADER_BYTES) };
    }
    let Some(header) = plausible(bytes, epoch, room).filter(|h| h.base_offset == expected) else {
        return Judged::Bad;
    };
    // A misdirected write may bring a batch of another partition that has this offset and epoch.
    let is_last = in_file(header.batch_bytes) == room;
    if end.is_some_and(|end| header.end() > end || (header.end() == end) != is_last) {
        return Judged::Bad;
    }
    if bytes.len() < header.batch_bytes {
        return Judged::More(header.batch_bytes);
    }
    match batch::check_crc(bytes) {
        Ok(header) => Judged::Good(header),
        Err(_damaged) => Judged::Bad,
    }
}

/// The header at the start of `bytes`, if it can belong to this segment.
fn plausible(bytes: &[u8], epoch: Epoch, room: u64) -> Option<BatchHeader> {
    let header = BatchHeader::parse_prefix(bytes).ok()?;
    let fits = in_file(header.batch_bytes) <= room
        && header.batch_bytes <= BATCH_BYTES_MAX + HEADER_BYTES
        && header.epoch == epoch
        && header.last_offset_delta >= 0
        && header.base_offset.0 >= 0;
    fits.then_some(header)
}

/// Offsets that cannot be read: from `from` to `to`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Hole {
    pub(crate) from: Offset,
    pub(crate) to: Offset,
}

/// The result of a scan.
#[derive(Debug)]
pub(crate) struct Scanned {
    /// The end of the scan: the limit, or the damage after which nothing is intact.
    pub(crate) end: Spot,
    pub(crate) holes: Vec<Hole>,
    /// The last bytes before the limit are damaged, and their end offset is not known.
    pub(crate) end_unknown: bool,
}

/// The log to be scanned.
#[derive(Debug)]
pub(crate) struct Log<'a> {
    pub(crate) file: &'a dyn DiskFile,
    pub(crate) epoch: Epoch,
    /// The scan ends at this position.
    pub(crate) limit: u64,
    /// The offset at `limit`, where it is known.
    pub(crate) end: Option<Offset>,
}

impl Log<'_> {
    /// Checks every batch from `from` to the limit, and calls `each` with the intact ones.
    pub(crate) fn scan(
        &self,
        from: Spot,
        each: &mut dyn FnMut(Spot, &BatchHeader),
    ) -> io::Result<Scanned> {
        let mut window = Window::default();
        let mut spot = from;
        let mut holes = Vec::new();
        let mut needed = HEADER_BYTES;
        while spot.position < self.limit {
            let bytes = window.at(self, spot.position, needed)?;
            let missing = bytes.len() < needed;
            match judge(bytes, spot.offset, self.epoch, self.limit - spot.position, self.end) {
                Judged::Good(header) => {
                    each(spot, &header);
                    spot.offset = header.end();
                    spot.position += in_file(header.batch_bytes);
                    spot.max_before = spot.max_before.max(header.max_timestamp);
                    needed = HEADER_BYTES;
                }
                Judged::More(more) if !missing => needed = more,
                Judged::More(_) | Judged::Bad => {
                    needed = HEADER_BYTES;
                    let Some((to, position)) = self.next_good(spot.offset, spot.position)? else {
                        holes.push(Hole { from: spot.offset, to: spot.offset });
                        return Ok(Scanned { end: spot, holes, end_unknown: true });
                    };
                    holes.push(Hole { from: spot.offset, to });
                    spot = Spot { offset: to, position, ..spot };
                }
            }
        }
        Ok(Scanned { end: spot, holes, end_unknown: false })
    }

    /// Where the log is intact again after the damaged batch at `position`, whose offset should be
    /// `expected`. The limit counts as intact when its offset is known.
    pub(crate) fn next_good(
        &self,
        expected: Offset,
        position: u64,
    ) -> io::Result<Option<(Offset, u64)>> {
        if let Some(next) = self.step_over(expected, position)? {
            return Ok(Some(next));
        }
        let found = self.search(expected, position + 1)?;
        Ok(found.or_else(|| self.end.map(|end| (end, self.limit))))
    }

    /// If the next batch agrees with the damaged batch's header, only the body is damaged, and the
    /// header leads to the next batch.
    fn step_over(&self, expected: Offset, position: u64) -> io::Result<Option<(Offset, u64)>> {
        let mut head = [0; HEADER_BYTES];
        if read_readable(self.file, &mut head, position)? < HEADER_BYTES {
            return Ok(None);
        }
        let Some(header) = plausible(&head, self.epoch, self.limit - position) else {
            return Ok(None);
        };
        let end = header.end();
        let next = position + in_file(header.batch_bytes);
        if header.base_offset != expected || next > self.limit {
            return Ok(None);
        }
        if next == self.limit {
            // No batch follows that could confirm the offsets, so the count of records has to.
            let is_counted = i64::from(header.record_count) == end.0 - expected.0;
            let agrees = self.end.map_or(is_counted, |known| known == end);
            return Ok(agrees.then_some((end, next)));
        }
        // Batches of another partition confirm each other, but may leave no offset for the rest.
        if self.end.is_some_and(|known| end >= known) {
            return Ok(None);
        }
        let whole = read_readable(self.file, &mut head, next)? == HEADER_BYTES;
        let follows = plausible(&head, self.epoch, self.limit - next)
            .is_some_and(|header| whole && header.base_offset == end);
        Ok(follows.then_some((end, next)))
    }

    /// Searches every position from `from` on for an intact batch of this segment after `expected`.
    fn search(&self, expected: Offset, from: u64) -> io::Result<Option<(Offset, u64)>> {
        let mut mark = [0; 5];
        mark[..4].copy_from_slice(&self.epoch.0.to_be_bytes());
        mark[4] = batch::MAGIC.cast_unsigned();
        let mut window = Window::default();
        let mut position = from;
        while position + in_file(HEADER_BYTES) <= self.limit {
            let bytes = window.at(self, position, HEADER_BYTES)?;
            if bytes.len() < HEADER_BYTES {
                return Ok(None);
            }
            let marks = &bytes[EPOCH_AT..];
            let Some(ahead) = marks.windows(mark.len()).position(|five| five == mark) else {
                position += in_file(bytes.len() - EPOCH_AT - mark.len() + 1);
                continue;
            };
            position += in_file(ahead);
            if let Some(base) = self.good_past(expected, position)? {
                return Ok(Some((base, position)));
            }
            position += 1;
        }
        Ok(None)
    }

    /// The base offset of the batch at `position`, if it is intact and lies after `expected`.
    fn good_past(&self, expected: Offset, position: u64) -> io::Result<Option<Offset>> {
        let mut head = [0; HEADER_BYTES];
        if read_readable(self.file, &mut head, position)? < HEADER_BYTES {
            return Ok(None);
        }
        let room = self.limit - position;
        let Some(header) = plausible(&head, self.epoch, room) else {
            return Ok(None);
        };
        let before_end = self.end.is_none_or(|end| header.end() <= end);
        if header.base_offset <= expected || !before_end {
            return Ok(None);
        }
        let mut whole = vec![0; header.batch_bytes];
        let read = read_readable(self.file, &mut whole, position)?;
        Ok((read == whole.len() && batch::check_crc(&whole).is_ok()).then_some(header.base_offset))
    }
}

/// The part of the log that a scan has in memory.
#[derive(Debug, Default)]
struct Window {
    bytes: Vec<u8>,
    held: Range<u64>,
}

impl Window {
    /// The bytes from `position` on: at least `needed`, or fewer where the log ends.
    fn at(&mut self, log: &Log<'_>, position: u64, needed: usize) -> io::Result<&[u8]> {
        let wanted = in_file(needed).min(log.limit - position);
        if !(self.held.start <= position && position + wanted <= self.held.end) {
            let length = WINDOW_BYTES.max(needed);
            let length = length.min(in_memory(log.limit - position));
            self.bytes.resize(length, 0);
            let read = read_readable(log.file, &mut self.bytes, position)?;
            self.bytes.truncate(read);
            self.held = position..position + in_file(read);
        }
        Ok(&self.bytes[in_memory(position - self.held.start)..])
    }
}
