//! Reads a kept file, and finds its batches by the heads of their entries.
//!
//! The file has groups of the write-ahead log. 0.4.0 overwrote the bodies that it did not need with
//! zeros, but left all headers and heads. The head of an append has its segment and position, so the
//! heads say all that the extents do, except which batches were truncated.

use std::{io, ops::Range, path::Path};

use bytes::Bytes;
use walrus_types::SegmentId;

use crate::{
    disk::{ALIGN_BYTES, Disk, OpenMode},
    store::{
        entry::{self, Head},
        segment::sizes::{in_file, in_memory},
    },
    wal::{
        format::{HEADER_BYTES, Header, u64_at},
        ring::GROUPS_START,
        salvage::{self, Lost},
    },
};

/// No file of a write-ahead log is longer.
const FILE_BYTES_MAX: u64 = 1 << 30;
/// The position of the ring's id in the header of a group.
const RING_ID_AT: usize = 32;

/// An intact batch with an intact head.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) segment: SegmentId,
    /// Its position in the segment's log.
    pub(super) position: u64,
    /// Where the kept file has it.
    pub(super) body: Range<usize>,
    /// Where the kept file has the header and the heads of its group.
    pub(super) heads: Range<usize>,
}

/// A kept file in memory.
#[derive(Debug)]
pub(super) struct Content {
    /// Pages that cannot be read are zeros here.
    pub(super) bytes: Bytes,
    /// In the order in which they were appended.
    pub(super) batches: Vec<Batch>,
    pub(super) has_unreadable_pages: bool,
    /// A header or head before the last group is damaged. A crash tears only the end.
    pub(super) has_damaged_heads: bool,
}

impl Content {
    /// `ring_id` is that of the store's present write-ahead log, which may be newer than the file.
    pub(super) fn read(disk: &dyn Disk, path: &Path, ring_id: Option<u64>) -> io::Result<Self> {
        let file = disk.open(path, OpenMode::Read)?;
        let mut bytes = vec![0; in_memory(file.len_bytes()?.min(FILE_BYTES_MAX))];
        let mut has_unreadable_pages = false;
        if file.read_at(&mut bytes, 0).is_err() {
            for (number, page) in bytes.chunks_mut(ALIGN_BYTES).enumerate() {
                if file.read_at(page, in_file(number * ALIGN_BYTES)).is_err() {
                    page.fill(0);
                    has_unreadable_pages = true;
                }
            }
        }
        let bytes = Bytes::from(bytes);
        let mut content =
            Self { bytes, batches: Vec::new(), has_unreadable_pages, has_damaged_heads: false };
        if let Some(ring_id) = content.own_ring_id().or(ring_id) {
            content.find_batches(ring_id);
        }
        Ok(content)
    }

    /// Where the header of the first group is, unless the file is too short for it.
    pub(super) fn first_header(&self) -> Option<Range<usize>> {
        let start = in_memory(GROUPS_START);
        (start + HEADER_BYTES <= self.bytes.len()).then_some(start..start + HEADER_BYTES)
    }

    /// Only the first header can tell the id: anywhere else, a producer's bytes may imitate one.
    fn own_ring_id(&self) -> Option<u64> {
        let first = &self.bytes[self.first_header()?];
        Header::parse(first, u64_at(first, RING_ID_AT)).map(|header| header.ring_id)
    }

    fn find_batches(&mut self, ring_id: u64) {
        let mut at = in_memory(GROUPS_START);
        let mut is_after_damage = false;
        while at < self.bytes.len() {
            let Some(header) = Header::parse(&self.bytes[at..], ring_id) else {
                is_after_damage = true;
                at += ALIGN_BYTES;
                continue;
            };
            self.has_damaged_heads |= is_after_damage;
            let end = self.bytes.len().min(at + header.bytes as usize);
            let group = self.bytes.slice(at..end);
            let heads = at..end.min(at + HEADER_BYTES + header.heads_bytes as usize);
            let lost = Lost { region: &group, first: header.lsn, header: Some(header) };
            let entries = salvage::entries(&lost, ring_id, header.run);
            is_after_damage = entries.len() < header.entries as usize;
            for saved in entries {
                if let Some(Head::Append { segment, spot, .. }) =
                    entry::decode(saved.kind, saved.head)
                    && let Some(body) = saved.body
                {
                    let body = at + body.start..at + body.end;
                    let position = spot.position;
                    self.batches.push(Batch { segment, position, body, heads: heads.clone() });
                }
            }
            at = end;
        }
    }
}
