//! An open file of a drive. Its writes go into the hash of the simulation.

use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use twox_hash::XxHash3_64;
use walrus_storage::disk::{ALIGN_BYTES, DiskFile, OpenMode, SimOpenFile};

use super::drive::Access;

static ZEROS: [u8; ALIGN_BYTES] = [0; ALIGN_BYTES];

#[derive(Debug)]
pub(super) struct OpenFile {
    access: Access,
    file: SimOpenFile,
    path: PathBuf,
    path_hash: u64,
    /// A read has missed the page cache, so the next one that may wait does so.
    is_cold: AtomicBool,
}

impl OpenFile {
    pub(super) fn open(access: Access, path: &Path, mode: OpenMode) -> io::Result<Self> {
        access.check()?;
        let file = access.disk.open_file(path, mode)?;
        let path_hash = XxHash3_64::oneshot(path.as_os_str().as_encoded_bytes());
        Ok(Self { access, file, path: path.to_owned(), path_hash, is_cold: AtomicBool::new(false) })
    }

    pub(super) fn fill(&self, bytes: u64, zeroed: u64) -> io::Result<u64> {
        self.trace_range(0, bytes);
        self.replace_sectors(0..u64::MAX);
        self.file.fill_after(bytes, zeroed, || self.access.wait_for_flush())
    }

    pub(super) fn zero(&self, from: u64, to: u64) -> io::Result<()> {
        self.trace_range(from, to - from);
        self.replace_sectors(from..to);
        self.file.zero_after(from, to, || self.access.wait_for_flush())
    }

    pub(super) fn begin_group(&self, bytes: &[u8], at: u64) -> io::Result<()> {
        self.access.check()?;
        self.trace(bytes, at);
        self.replace_sectors(at..at + bytes.len() as u64);
        self.file.begin_group(bytes, at);
        Ok(())
    }

    pub(super) fn end_group(&self, at: u64, bytes: u64) -> io::Result<()> {
        self.access.check()?;
        self.file.end_group(at, bytes)
    }

    fn replace_sectors(&self, bytes: Range<u64>) {
        self.access.drive.unreadable(|sectors| sectors.written(&self.path, &bytes));
    }

    fn check_sectors(&self, bytes: Range<u64>) -> io::Result<()> {
        if self.access.drive.unreadable(|sectors| sectors.is_among(&self.path, &bytes)) {
            return Err(io::Error::from_raw_os_error(libc::EIO));
        }
        Ok(())
    }

    fn trace(&self, bytes: &[u8], at: u64) {
        self.trace_range(at, bytes.len() as u64);
        for page in bytes.chunks(ALIGN_BYTES) {
            if *page == ZEROS[..page.len()] {
                self.access.timeline().trace(&(page.len() as u64).to_le_bytes());
            } else {
                self.access.timeline().trace(page);
            }
        }
    }

    fn trace_range(&self, at: u64, bytes: u64) {
        let numbers = [self.path_hash, at, bytes].map(u64::to_le_bytes);
        self.access.timeline().trace(numbers.as_flattened());
    }
}

impl DiskFile for OpenFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        if self.is_cold.swap(false, Ordering::Relaxed) {
            thread::sleep(self.access.latency());
        }
        self.access.check()?;
        let read = self.file.read_at(buf, at)?;
        self.check_sectors(at..at + read as u64)?;
        Ok(read)
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        self.access.check()?;
        let read = self.file.read_at_cached(buf, at)?;
        self.is_cold.store(read.is_none(), Ordering::Relaxed);
        self.check_sectors(at..at + read.unwrap_or(0) as u64)?;
        Ok(read)
    }

    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.access.wait_for_write()?;
        self.trace(buf, at);
        self.replace_sectors(at..at + buf.len() as u64);
        self.file.write_at(buf, at)
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_after(|| self.access.wait_for_flush())
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.access.check()?;
        self.file.len_bytes()
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        self.access.wait_for_write()?;
        self.trace_range(bytes, 0);
        self.replace_sectors(bytes..u64::MAX);
        self.file.set_len_bytes(bytes)
    }

    fn is_at(&self, path: &Path) -> io::Result<bool> {
        self.file.is_at(path)
    }
}
