//! The ways into the quarantine: a whole segment, its tail, single batches, any file, and an entry of
//! another disk.

use std::{io, ops::Range, path::Path, sync::Arc, time::SystemTime};

use walrus_types::{
    Offset, SegmentId,
    batch::{BatchHeader, crc32c},
};

use super::{
    directory::Arrival,
    entry::{QuarantineContent, QuarantineId, QuarantineNote, Quarantined},
};
use crate::{
    disk::{DiskFile, OpenMode, unreadable::read_readable},
    store::{
        RemoveError, Store,
        reserve::Use,
        segment::{
            CHUNK_BYTES_MAX, CutError, ReadError, Segment,
            path::{self, FileKind},
            sizes::in_file,
        },
    },
};

/// This many segments share their flushes. Each has two open files meanwhile.
const MOVED_AT_ONCE: usize = 32;

/// Why records were not put into the quarantine. They are still where they were, or in both places.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum QuarantineError {
    #[error("the disk has no room for a copy")]
    NoRoom,
    /// The segment's newest batches have not reached its file.
    #[error(transparent)]
    Unwritten(#[from] CutError),
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The entry exists, and the rest of the segment's files too.
    #[error(transparent)]
    Remove(#[from] RemoveError),
    #[error("the quarantine cannot be written: {0}")]
    Io(#[from] io::Error),
}

impl Store {
    /// Moves the logs of these segments into the quarantine, with any damage, and deletes the
    /// segments. That needs no room. An empty one gets no entry. Nobody may append to them
    /// meanwhile. Blocks on the disk.
    ///
    /// # Errors
    /// [`QuarantineError`]; repeating the call does no harm.
    pub fn quarantine_segments(
        &self,
        segments: &[(SegmentId, QuarantineNote)],
    ) -> Result<Vec<Arc<Quarantined>>, QuarantineError> {
        let mut entries = Vec::new();
        for some in segments.chunks(MOVED_AT_ONCE) {
            let mut arrivals = Vec::new();
            for (id, note) in some {
                arrivals.extend(self.arrival_of(*id, *note)?);
            }
            if !arrivals.is_empty() {
                entries.extend(self.shared().quarantine.move_in(arrivals)?);
            }
            // Only now, because a replay of this deletion would remove a log that has its old name.
            for (id, _) in some {
                self.prune(*id)?;
            }
        }
        Ok(entries)
    }

    /// Copies the intact batches of a segment from the one with offset `from` on; `None` if there
    /// are none. The copy is durable, so the caller may then truncate or overwrite the segment.
    /// Copying the same batches again makes no second entry. Blocks on the disk.
    ///
    /// # Errors
    /// [`QuarantineError`]; the segment has not changed.
    pub fn quarantine_tail(
        &self,
        id: SegmentId,
        from: Offset,
        note: QuarantineNote,
    ) -> Result<Option<Arc<Quarantined>>, QuarantineError> {
        let segment = self.segment(id);
        let end = segment.load()?.end;
        if from >= end {
            return Ok(None);
        }
        self.shared().quarantine.copy_in(|file| self.write_tail(&segment, from, end, note, file))
    }

    /// Stores intact batches of a segment, which need not be on this disk; `None` if there are none.
    /// The caller passes them in offset order. The entry is durable, and storing the same batches
    /// again makes no second one. Blocks on the disk.
    ///
    /// # Errors
    /// [`QuarantineError`]; there is no entry then.
    pub fn quarantine_batches(
        &self,
        id: SegmentId,
        batches: &[u8],
        note: QuarantineNote,
    ) -> Result<Option<Arc<Quarantined>>, QuarantineError> {
        self.shared().quarantine.copy_in(|file| {
            let mut copied = Copied::default();
            self.write_batches(file, batches, &mut copied)?;
            Ok(copied.entry(id, note))
        })
    }

    /// Copies the bytes after the last intact batch of a segment; `None` if there are none. The copy
    /// is durable, so the caller may then truncate the segment. Copying the same bytes again makes
    /// no second entry. Blocks on the disk.
    ///
    /// # Errors
    /// [`QuarantineError`]; the segment has not changed.
    pub fn quarantine_damaged_end(
        &self,
        id: SegmentId,
        note: QuarantineNote,
    ) -> Result<Option<Arc<Quarantined>>, QuarantineError> {
        let segment = self.segment(id);
        let intact = segment.load()?;
        if segment.end().is_ok() {
            return Ok(None);
        }
        let Some(log) = self.shared().files.get(id)? else { return Ok(None) };
        self.shared().quarantine.copy_in(|file| {
            let mut buffer = vec![0; CHUNK_BYTES_MAX];
            let mut bytes = 0;
            while let read @ 1.. = read_readable(&*log, &mut buffer, intact.bytes + bytes)? {
                self.write_within_reserve(file, &buffer[..read], bytes)?;
                bytes += in_file(read);
            }
            let content = QuarantineContent::Batches { segment: id, first: intact.end };
            let id = QuarantineId::of(&format!("{} {bytes} damaged", content.name()));
            let at = Some(SystemTime::now().into());
            Ok(Some(Quarantined { id, content, note, at, end: None, bytes }))
        })
    }

    /// Moves any file of the store's file system into the quarantine. Blocks on the disk.
    ///
    /// # Errors
    /// The error of the disk; the file has its old name or is an entry.
    pub fn quarantine_file(
        &self,
        path: &Path,
        note: QuarantineNote,
    ) -> io::Result<Arc<Quarantined>> {
        self.shared().quarantine.move_file(path, note)
    }

    /// Moves an entry to the quarantine of another store. After a crash both may have it.
    pub(crate) fn hand_over_quarantined(
        &self,
        entry: &Quarantined,
        to: &Self,
    ) -> Result<(), QuarantineError> {
        let source = self.shared().quarantine.open(entry)?;
        if to.shared().reserve.room() < entry.bytes {
            return Err(QuarantineError::NoRoom);
        }
        to.shared().quarantine.copy_in(|file| {
            let mut buffer = vec![0; CHUNK_BYTES_MAX];
            let mut bytes = 0;
            loop {
                let read = source.read_at(&mut buffer, bytes)?;
                if read == 0 {
                    return Ok::<_, QuarantineError>(Some(Quarantined { bytes, ..entry.clone() }));
                }
                to.write_within_reserve(file, &buffer[..read], bytes)?;
                bytes += in_file(read);
            }
        })?;
        self.discard_quarantined(&[entry.id])?;
        Ok(())
    }

    /// Waits until the segment's file has all its batches; `None` if it has no bytes.
    fn arrival_of(
        &self,
        id: SegmentId,
        note: QuarantineNote,
    ) -> Result<Option<Arrival>, QuarantineError> {
        let shared = self.shared();
        let segment = self.segment(id);
        // A file that cannot be read is moved all the same.
        let end = segment.end().ok();
        while !segment.is_pruned() && (!segment.is_durable() || segment.durable_unwritten() > 0) {
            shared.wait_for_writer()?;
        }
        let path = path::file(&shared.dir, id, FileKind::Log);
        let bytes = match shared.disk.open(&path, OpenMode::Read) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            opened => opened?.len_bytes()?,
        };
        let content = QuarantineContent::Batches { segment: id, first: id.base };
        Ok((bytes > 0).then_some(Arrival { path, content, note, end }))
    }

    fn write_tail(
        &self,
        segment: &Segment,
        mut from: Offset,
        end: Offset,
        note: QuarantineNote,
        file: &dyn DiskFile,
    ) -> Result<Option<Quarantined>, QuarantineError> {
        let mut copied = Copied::default();
        while from < end {
            let chunk = match segment.read(from, end, CHUNK_BYTES_MAX) {
                Ok(chunk) if chunk.total > 0 => chunk,
                Err(ReadError::Damaged { to, .. }) if to > from => {
                    from = to;
                    continue;
                }
                Ok(_) | Err(ReadError::Damaged { .. }) => break,
                Err(why) => return Err(why.into()),
            };
            self.write_batches(file, &chunk.bytes.concat(), &mut copied)?;
            from = chunk.next;
        }
        Ok(copied.entry(segment.id(), note))
    }

    fn write_batches(
        &self,
        file: &dyn DiskFile,
        batches: &[u8],
        copied: &mut Copied,
    ) -> Result<(), QuarantineError> {
        self.write_within_reserve(file, batches, copied.bytes)?;
        copied.bytes += in_file(batches.len());
        for (header, _) in walrus_types::batch::batches(batches).flatten() {
            let first = copied.offsets.as_ref().map_or(header.base_offset, |so_far| so_far.start);
            copied.offsets = Some(first..header.end());
            copied.checksum = chained(copied.checksum, &header);
        }
        Ok(())
    }

    /// A copy may use the reserve as far as a compaction does: both let something else be deleted.
    fn write_within_reserve(
        &self,
        file: &dyn DiskFile,
        bytes: &[u8],
        at: u64,
    ) -> Result<(), QuarantineError> {
        if !self.shared().reserve.take(in_file(bytes.len()), Use::Compaction) {
            return Err(QuarantineError::NoRoom);
        }
        Ok(file.write_at(bytes, at)?)
    }
}

/// The batches that a new entry has so far.
#[derive(Default)]
struct Copied {
    offsets: Option<Range<Offset>>,
    bytes: u64,
    checksum: u32,
}

impl Copied {
    /// The id follows from the batches, so a repeated copy replaces the first one.
    fn entry(self, segment: SegmentId, note: QuarantineNote) -> Option<Quarantined> {
        let Self { offsets, bytes, checksum } = self;
        let Range { start: first, end } = offsets?;
        let content = QuarantineContent::Batches { segment, first };
        let id = QuarantineId::of(&format!("{} {bytes} {checksum}", content.name()));
        let at = Some(SystemTime::now().into());
        Some(Quarantined { id, content, note, at, end: Some(end), bytes })
    }
}

/// The checksum of some batches, from that of all but the last one.
fn chained(before: u32, last: &BatchHeader) -> u32 {
    crc32c(&[before.to_le_bytes(), last.crc.to_le_bytes()].concat())
}
