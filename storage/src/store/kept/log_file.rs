//! The log of a segment as one file, wherever its bytes lie.

use std::{io, ops::Range, os::fd::BorrowedFd, sync::Arc};

use super::{extents::Extent, files::KeptFiles, map::Map};
use crate::{
    disk::DiskFile,
    store::segment::sizes::{in_file, in_memory},
    wal::KeptId,
};

/// How kept files are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reads {
    ThroughCache,
    PastCache,
}

/// Whether a read may wait for the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Waits {
    Yes,
    No,
}

/// An open log. Its own file has its length, and holes where it has extents.
#[derive(Debug)]
pub(super) struct LogFile {
    pub(super) own: Arc<dyn DiskFile>,
    pub(super) map: Arc<Map>,
    pub(super) reads: Reads,
}

impl LogFile {
    /// `None` if the read may not wait, and would have to.
    fn read(&self, buf: &mut [u8], at: u64, waits: Waits) -> io::Result<Option<usize>> {
        let range = at..at + in_file(buf.len());
        let extents = self.extents_for(&range, waits);
        let index = |position: u64| in_memory(position - at);
        let mut done = at;
        for in_one_file in extents.chunk_by(|first, next| first.place.file == next.place.file) {
            let kept = match self.kept_file(in_one_file[0].place.file, waits)? {
                Some(kept) => kept,
                None if waits == Waits::No => return Ok(None),
                // The file was deleted after its bytes had been copied to the log's own.
                None => continue,
            };
            for extent in in_one_file {
                let part = extent.range();
                let before = &mut buf[index(done)..index(part.start)];
                if !fill(&*self.own, before, done, waits)? {
                    return Ok(None);
                }
                let inside = &mut buf[index(part.start)..index(part.end)];
                if !fill(&*kept, inside, extent.place.at.into(), waits)? {
                    return Ok(None);
                }
                done = part.end;
            }
        }
        let read = read_from(&*self.own, &mut buf[index(done)..], done, waits)?;
        Ok(read.map(|bytes| index(done) + bytes))
    }

    /// The extents of a read. They, and those that its reader will want next, start their way from
    /// the disk.
    fn extents_for(&self, read: &Range<u64>, waits: Waits) -> Vec<Extent> {
        let all = self.map.extents.read();
        let extents = all.within(read);
        if all.all().is_empty() || self.reads == Reads::PastCache {
            return extents;
        }
        for window in self.map.windows.lock().after(read) {
            self.map.files.read_ahead.request(all.within(&window));
        }
        drop(all);
        if waits == Waits::Yes && extents.len() > 1 {
            begin_reads(&self.map.files, &extents);
        }
        extents
    }

    fn kept_file(&self, id: KeptId, waits: Waits) -> io::Result<Option<Arc<dyn DiskFile>>> {
        match (waits, self.reads) {
            (Waits::No, _) => Ok(self.map.files.get_open(id)),
            (Waits::Yes, Reads::ThroughCache) => self.map.files.get(id),
            (Waits::Yes, Reads::PastCache) => self.map.files.get_direct(id),
        }
    }

    fn write(&self, range: &Range<u64>, write: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let mut changing = self.map.change()?;
        write()?;
        changing.overwritten(range)
    }
}

/// Starts to read extents into the page cache, all at once.
pub(super) fn begin_reads(files: &KeptFiles, extents: &[Extent]) {
    for in_one_file in extents.chunk_by(|first, next| first.place.file == next.place.file) {
        // The read itself reports a failure.
        let Ok(Some(file)) = files.get(in_one_file[0].place.file) else { continue };
        for Extent { place, .. } in in_one_file {
            file.begin_read(place.at.into(), place.bytes.into());
        }
    }
}

fn read_from(
    file: &dyn DiskFile,
    buf: &mut [u8],
    at: u64,
    waits: Waits,
) -> io::Result<Option<usize>> {
    match waits {
        _ if buf.is_empty() => Ok(Some(0)),
        Waits::Yes => file.read_at(buf, at).map(Some),
        Waits::No => file.read_at_cached(buf, at),
    }
}

/// Fills `buf` from a part of the log that is known to exist. What the file lacks reads as zeros,
/// which the check of a batch reports as damage. Returns false if it would have to wait.
fn fill(file: &dyn DiskFile, buf: &mut [u8], at: u64, waits: Waits) -> io::Result<bool> {
    let Some(read) = read_from(file, buf, at, waits)? else { return Ok(false) };
    buf[read..].fill(0);
    Ok(read == buf.len() || waits == Waits::Yes)
}

impl DiskFile for LogFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        if !self.map.is_loaded() {
            self.map.lock().load()?;
        }
        Ok(self.read(buf, at, Waits::Yes)?.expect("a read that may wait has a result"))
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        if self.map.is_loaded() { self.read(buf, at, Waits::No) } else { Ok(None) }
    }

    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.write(&(at..at + in_file(buf.len())), || self.own.write_at(buf, at))
    }

    fn write_past_cache_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.write(&(at..at + in_file(buf.len())), || self.own.write_past_cache_at(buf, at))
    }

    fn begin_flush(&self, at: u64, bytes: u64) {
        self.own.begin_flush(at, bytes);
    }

    fn sync(&self) -> io::Result<()> {
        self.own.sync()
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.own.len_bytes()
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        let mut changing = self.map.change()?;
        self.own.set_len_bytes(bytes)?;
        changing.truncated(bytes)
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.own.fd()
    }
}
