//! Reads the WAL's files in large pieces, for recovery.
//!
//! It keeps the last piece, and reads the next one ahead.

use std::{
    io,
    ops::Range,
    sync::Arc,
    thread::{self, JoinHandle},
};

use bytes::Bytes;

use super::{
    format::Header,
    ring::{GROUPS_START, Shape},
};
use crate::disk::{
    ALIGN_BYTES, AlignedBuffer, DiskFile,
    unreadable::{is_unreadable, read_readable},
};

/// The size of one read.
const WINDOW_BYTES: usize = 4 << 20;

/// Reads one file, roughly in order.
///
/// A missing file, a missing part and an unreadable sector read as zeros, which are not a group.
#[derive(Debug)]
pub(crate) struct Reader {
    file: Option<Arc<dyn DiskFile>>,
    shape: Shape,
    window: Bytes,
    window_at: u64,
    ahead: Option<Ahead>,
    /// The caller reads every page, not only groups.
    by_page: bool,
}

/// A piece of the file to be read.
struct Load {
    file: Option<Arc<dyn DiskFile>>,
    at: u64,
    bytes: usize,
}

impl Load {
    fn read(&self) -> io::Result<AlignedBuffer> {
        let mut window = AlignedBuffer::zeroed(self.bytes);
        if let Some(file) = &self.file {
            read_readable(&**file, &mut window, self.at)?;
        }
        Ok(window)
    }
}

/// A piece that another thread is reading.
#[derive(Debug)]
struct Ahead {
    at: u64,
    bytes: usize,
    thread: JoinHandle<io::Result<AlignedBuffer>>,
}

impl Ahead {
    fn take(self) -> io::Result<AlignedBuffer> {
        self.thread.join().unwrap_or_else(|_| Err(io::Error::other("the reading thread panicked")))
    }
}

impl Reader {
    pub(crate) const fn new(file: Option<Arc<dyn DiskFile>>, shape: Shape) -> Self {
        Self { file, shape, window: Bytes::new(), window_at: 0, ahead: None, by_page: false }
    }

    /// Returns the bytes in `range`, which must lie inside the file.
    pub(crate) fn bytes(&mut self, range: Range<u64>) -> io::Result<Bytes> {
        assert!(range.end <= self.shape.file_bytes, "{range:?} is past the file's end");
        let wanted = length(range.end - range.start);
        let window_end = self.window_at + self.window.len() as u64;
        if range.start < self.window_at || range.end > window_end {
            let window = match self.ahead.take() {
                Some(ahead) if ahead.at == range.start && ahead.bytes >= wanted => ahead.take()?,
                _ => self.load(range.start, wanted.max(WINDOW_BYTES)).read()?,
            };
            self.window = Bytes::from_owner(window);
            self.window_at = range.start;
            self.read_ahead();
        }
        let start = length(range.start - self.window_at);
        Ok(self.window.slice(start..start + wanted))
    }

    /// A piece at `at` that ends with the file.
    fn load(&self, at: u64, bytes: usize) -> Load {
        let left = length(self.shape.file_bytes - at);
        Load { file: self.file.clone(), at, bytes: bytes.min(left) }
    }

    /// Starts to read the piece that will probably be needed next.
    fn read_ahead(&mut self) {
        let at = self.next_window();
        if at < self.shape.file_bytes && self.file.is_some() {
            let load = self.load(at, WINDOW_BYTES);
            let bytes = load.bytes;
            let thread = thread::Builder::new().name("wal-read".to_owned());
            // If no thread can start, the piece is read when it is needed.
            self.ahead =
                thread.spawn(move || load.read()).ok().map(|thread| Ahead { at, bytes, thread });
        }
    }

    /// The position of the first group that is not whole in the window. The window's end when every
    /// page is read, or when there is no group.
    fn next_window(&self) -> u64 {
        let end = self.window_at + self.window.len() as u64;
        let mut at = self.window_at;
        while !self.by_page && at < end {
            let page = &self.window[length(at - self.window_at)..];
            let Some(header) = Header::parse(page, self.shape.ring_id) else { break };
            if at + u64::from(header.bytes) > end {
                return if at > self.window_at { at } else { end };
            }
            at += u64::from(header.bytes);
        }
        end
    }

    /// The header at `at`, if a group of its length fits in the file.
    pub(crate) fn header(&mut self, at: u64) -> io::Result<Option<Header>> {
        if self.file.is_none() || at + ALIGN_BYTES as u64 > self.shape.file_bytes {
            return Ok(None);
        }
        let page = self.bytes(at..at + ALIGN_BYTES as u64)?;
        let header = Header::parse(&page, self.shape.ring_id);
        Ok(header.filter(|header| at + u64::from(header.bytes) <= self.shape.file_bytes))
    }

    /// The header of the file's first group. Reads only one page.
    pub(crate) fn first_header(&self) -> io::Result<Option<Header>> {
        let Some(file) = &self.file else { return Ok(None) };
        let mut page = AlignedBuffer::zeroed(ALIGN_BYTES);
        read_readable(&**file, &mut page, GROUPS_START)?;
        let header = Header::parse(&page, self.shape.ring_id);
        Ok(header.filter(|header| GROUPS_START + u64::from(header.bytes) <= self.shape.file_bytes))
    }

    /// Whether the disk cannot read the page at `at`, or the group that begins there.
    pub(crate) fn is_unreadable_at(&self, at: u64) -> io::Result<bool> {
        let Some(file) = &self.file else { return Ok(false) };
        let mut pages = AlignedBuffer::zeroed(ALIGN_BYTES);
        let mut read = file.read_at(&mut pages, at);
        if read.is_ok()
            && let Some(header) = Header::parse(&pages, self.shape.ring_id)
        {
            let bytes = u64::from(header.bytes).min(self.shape.file_bytes.saturating_sub(at));
            pages = AlignedBuffer::zeroed(length(bytes));
            read = file.read_at(&mut pages, at);
        }
        match read {
            Err(error) if is_unreadable(&error) => Ok(true),
            other => other.map(|_bytes| false),
        }
    }

    /// Calls `each` with every header from `at` on. Checks each page.
    pub(crate) fn headers_from(
        &mut self,
        mut at: u64,
        each: &mut dyn FnMut(u64, Header) -> Next,
    ) -> io::Result<()> {
        self.by_page = true;
        while at < self.shape.file_bytes && self.file.is_some() {
            if let Some(header) = self.header(at)?
                && each(at, header) == Next::Stop
            {
                return Ok(());
            }
            at += ALIGN_BYTES as u64;
        }
        Ok(())
    }
}

/// Whether the search continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Next {
    Go,
    Stop,
}

/// A length inside a file.
fn length(bytes: u64) -> usize {
    usize::try_from(bytes).expect("a ring file is at most 1 GiB")
}
