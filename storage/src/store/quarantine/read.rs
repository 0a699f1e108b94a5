//! Reads the intact batches of an entry, and steps over its damage.

use std::io;

use walrus_types::{
    Offset,
    batch::{BatchHeader, HEADER_BYTES},
};

use super::entry::{QuarantineContent, QuarantineId};
use crate::{
    disk::unreadable::read_readable,
    store::{
        Store,
        segment::{
            CHUNK_BYTES_MAX,
            scan::{Judged, Log, judge},
            sizes::in_file,
        },
    },
};

/// Where the next batch of an entry should be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuarantineCursor {
    /// The position in the file.
    pub position: u64,
    /// The base offset of the batch.
    pub offset: Offset,
}

/// A part of an entry.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QuarantinePage {
    /// Intact batches, back to back and in offset order. There are gaps where batches are damaged
    /// or were left out.
    pub batches: Vec<u8>,
    /// The bytes in which no batch is intact.
    pub damaged_bytes: u64,
    /// `None` at the end of the entry.
    pub next: Option<QuarantineCursor>,
}

impl Store {
    /// Reads about [`CHUNK_BYTES_MAX`] of an entry, from its start or from the `next` of the last
    /// page. `None` if there is no such entry with [batches](QuarantineContent::Batches). Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn read_quarantined(
        &self,
        id: QuarantineId,
        from: Option<QuarantineCursor>,
    ) -> io::Result<Option<QuarantinePage>> {
        let quarantine = &self.shared().quarantine;
        let Some(entry) = quarantine.get(id)? else { return Ok(None) };
        let QuarantineContent::Batches { segment, first } = entry.content else { return Ok(None) };
        let file = quarantine.open(&entry)?;
        let log = Log { file: &*file, epoch: segment.epoch, limit: file.len_bytes()?, end: None };
        let mut cursor = from.unwrap_or(QuarantineCursor { position: 0, offset: first });
        let mut page = QuarantinePage::default();
        while cursor.position < log.limit && page.batches.len() < CHUNK_BYTES_MAX {
            if let Some((batch, end)) = batch_at(&log, cursor)? {
                let position = cursor.position + in_file(batch.len());
                cursor = QuarantineCursor { position, offset: end };
                page.batches.extend(batch);
            } else if let Some(offset) = offset_after_hole(&log, cursor)? {
                cursor.offset = offset;
            } else {
                let next = log.next_good(cursor.offset, cursor.position)?;
                let (offset, position) = next.unwrap_or((cursor.offset, log.limit));
                page.damaged_bytes += position - cursor.position;
                cursor = QuarantineCursor { position, offset };
            }
        }
        page.next = (cursor.position < log.limit).then_some(cursor);
        Ok(Some(page))
    }
}

/// The batch at the cursor with the offset after it, if it is intact.
fn batch_at(log: &Log<'_>, cursor: QuarantineCursor) -> io::Result<Option<(Vec<u8>, Offset)>> {
    let mut bytes = vec![0; HEADER_BYTES];
    loop {
        if read_readable(log.file, &mut bytes, cursor.position)? < bytes.len() {
            return Ok(None);
        }
        match judge(&bytes, cursor.offset, log.epoch, log.limit - cursor.position, log.end) {
            Judged::Good(header) => return Ok(Some((bytes, header.end()))),
            Judged::More(needed) => bytes.resize(needed, 0),
            Judged::Bad => return Ok(None),
        }
    }
}

/// The base offset of the batch at the cursor, if that is intact and the entry has left out the
/// batches before it. No checksum covers an offset, so the next batch must not contradict it.
fn offset_after_hole(log: &Log<'_>, cursor: QuarantineCursor) -> io::Result<Option<Offset>> {
    let Some(offset) = base_offset_at(log, cursor.position)? else { return Ok(None) };
    if offset <= cursor.offset {
        return Ok(None);
    }
    let Some((batch, end)) = batch_at(log, QuarantineCursor { offset, ..cursor })? else {
        return Ok(None);
    };
    let next = base_offset_at(log, cursor.position + in_file(batch.len()))?;
    Ok(next.is_none_or(|next| next >= end).then_some(offset))
}

fn base_offset_at(log: &Log<'_>, position: u64) -> io::Result<Option<Offset>> {
    let mut head = [0; HEADER_BYTES];
    if read_readable(log.file, &mut head, position)? < HEADER_BYTES {
        return Ok(None);
    }
    Ok(BatchHeader::parse_prefix(&head).ok().map(|header| header.base_offset))
}
