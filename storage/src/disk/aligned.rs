//! Reads any range of a file that only allows whole pages.

use std::{io, sync::Arc};

use super::{ALIGN_BYTES, AlignedBuffer, DiskFile};

/// A file from [`Disk::open_direct`](super::Disk::open_direct). It cannot be written.
#[derive(Debug)]
pub(crate) struct Aligned(pub(crate) Arc<dyn DiskFile>);

impl DiskFile for Aligned {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        let skipped = usize::try_from(at % ALIGN_BYTES as u64).expect("less than a page");
        let start = at - skipped as u64;
        let bytes = self.0.len_bytes()?;
        let rest = usize::try_from(bytes.saturating_sub(start)).unwrap_or(usize::MAX);
        let there = rest.min(skipped + buf.len());
        let mut pages = AlignedBuffer::zeroed(there);
        let read = self.0.read_at(&mut pages, start)?.min(there).saturating_sub(skipped);
        buf[..read].copy_from_slice(pages.get(skipped..skipped + read).unwrap_or_default());
        Ok(read)
    }

    fn read_at_cached(&self, _buf: &mut [u8], _at: u64) -> io::Result<Option<usize>> {
        Ok(None)
    }

    fn write_at(&self, _buf: &[u8], _at: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync()
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.0.len_bytes()
    }

    fn set_len_bytes(&self, _bytes: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
