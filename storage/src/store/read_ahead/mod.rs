//! Read-ahead for readers that are far behind: large reads past the page cache, while the reader
//! works on the piece before.
//!
//! Through the cache every byte takes a new page and displaces one that other readers need. A quick
//! disk is then slower than it could be. `stream.rs` reads one file, and `pace.rs` decides whether
//! the disk is quick enough to do without the cache.
//!
//! Read-ahead only saves time. After any failure the reader continues through the cache, and finds the
//! error or the damage there.

mod pace;
mod stream;

use std::{
    io,
    ops::Range,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

pub(crate) use self::stream::Stream;
use self::{pace::Pace, stream::PIECE_BYTES};
use crate::{disk::Disk, store::segment::sizes::in_file};

/// The number of files that are read ahead at once. Each takes a thread and 6 MiB.
const STREAMS_MAX: u64 = 8;
/// A store with a smaller hot tail has less memory: it gets one stream for this many bytes of it.
const TAIL_BYTES_PER_STREAM: u64 = 8 << 20;

/// The state of a segment's read-ahead.
#[derive(Debug, Default)]
pub(crate) enum Ahead {
    #[default]
    None,
    /// The page cache lacks what follows a read at this position.
    Missed(u64),
    Running(Box<Stream>),
    /// A reader has the stream, or begins one.
    InUse,
}

impl Ahead {
    /// Ends a stream that was not read since the last call.
    pub(crate) fn sweep(&mut self) {
        if let Self::Running(stream) = self
            && !std::mem::take(&mut stream.is_used)
        {
            *self = Self::None;
        }
    }

    /// Whether a read at `at` continues the reader for which this was noted.
    pub(crate) fn is_for(&self, at: u64) -> bool {
        match self {
            Self::Missed(missed) => *missed < at && at - missed <= in_file(PIECE_BYTES),
            Self::Running(stream) => stream.is_next(at),
            Self::None | Self::InUse => false,
        }
    }
}

/// What the streams of a store share.
#[derive(Debug)]
pub(crate) struct ReadAhead {
    began: Instant,
    counts: Mutex<Counts>,
}

#[derive(Debug, Default)]
struct Counts {
    /// The number of streams that may still begin.
    permits: u64,
    bytes: u64,
    pace: Pace,
}

impl Counts {
    fn has_permit(&self, now: Duration) -> bool {
        self.permits > 0 && self.pace.is_quick(now)
    }
}

/// The right to one stream. The stream and its thread share it.
#[derive(Debug)]
struct Permit(Arc<ReadAhead>);

impl ReadAhead {
    pub(crate) fn new(tail_bytes_max: u64) -> Arc<Self> {
        let permits = (tail_bytes_max / TAIL_BYTES_PER_STREAM).min(STREAMS_MAX);
        let counts = Mutex::new(Counts { permits, ..Counts::default() });
        Arc::new(Self { began: Instant::now(), counts })
    }

    /// Whether a stream could begin now.
    pub(crate) fn has_permit(&self) -> bool {
        self.counts.lock().has_permit(self.began.elapsed())
    }

    /// Begins to read `range` of a file. Returns `None` if the reader should use the page cache.
    pub(crate) fn begin(
        self: &Arc<Self>,
        disk: &dyn Disk,
        path: &Path,
        range: Range<u64>,
    ) -> io::Result<Option<Stream>> {
        let mut counts = self.counts.lock();
        if !counts.has_permit(self.began.elapsed()) {
            return Ok(None);
        }
        counts.permits -= 1;
        drop(counts);
        let permit = Permit(Arc::clone(self));
        Stream::begin(disk.open_direct(path)?, range, permit).map(Some)
    }

    /// The bytes that were read ahead since the store was opened.
    pub(crate) fn bytes(&self) -> u64 {
        self.counts.lock().bytes
    }
}

impl Permit {
    /// Runs and measures a read of the disk. Returns `None` instead if the disk is too slow.
    fn measured(&self, read: impl FnOnce() -> io::Result<usize>) -> Option<io::Result<usize>> {
        let (mut counts, now) = self.counts();
        counts.pace.is_quick(now).then(|| counts.pace.read_begins(now))?;
        drop(counts);
        let read = read();
        let bytes = read.as_ref().map_or(0, |bytes| *bytes as u64);
        let (mut counts, now) = self.counts();
        counts.pace.read_ends(bytes, now);
        counts.bytes += bytes;
        Some(read)
    }

    fn counts(&self) -> (parking_lot::MutexGuard<'_, Counts>, Duration) {
        (self.0.counts.lock(), self.0.began.elapsed())
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.counts.lock().permits += 1;
    }
}
