//! Reads a part of one file from front to back, a few pieces ahead of its reader.
//!
//! A thread fills buffers, and the reader copies from them and hands them back. So a client that is
//! slow to take its response holds none of them. The thread ends when the stream is dropped.

use std::{
    collections::VecDeque,
    io,
    ops::Range,
    sync::{
        Arc,
        mpsc::{Receiver, SyncSender, TryRecvError, sync_channel},
    },
    thread,
};

use super::Permit;
use crate::{
    disk::{ALIGN_BYTES, AlignedBuffer, DiskFile},
    store::segment::sizes::{in_file, in_memory},
};

/// The size of one read of the disk.
pub(super) const PIECE_BYTES: usize = 2 << 20;
/// The reader may need two at once, while the disk fills the third.
const PIECES: usize = 3;

/// Bytes of the file.
#[derive(Debug)]
struct Piece {
    range: Range<u64>,
    buffer: AlignedBuffer,
}

/// The reader's side.
#[derive(Debug)]
pub(crate) struct Stream {
    /// The part of the file that can still be read.
    range: Range<u64>,
    /// Consecutive pieces from the start of `range` on.
    arrived: VecDeque<Piece>,
    /// It was read since the last sweep.
    pub(super) is_used: bool,
    full: Receiver<Piece>,
    empty: SyncSender<AlignedBuffer>,
    _permit: Arc<Permit>,
}

impl Stream {
    pub(super) fn begin(
        file: Arc<dyn DiskFile>,
        range: Range<u64>,
        permit: Permit,
    ) -> io::Result<Self> {
        let (empty, to_fill) = sync_channel(PIECES);
        let (filled, full) = sync_channel(PIECES);
        let permit = Arc::new(permit);
        let pages = range.start - range.start % in_file(ALIGN_BYTES)..range.end;
        let own = Arc::clone(&permit);
        thread::Builder::new().name("walrus-read".into()).spawn(move || {
            let new = std::iter::repeat_with(|| AlignedBuffer::huge(PIECE_BYTES)).take(PIECES);
            if let Err(error) = fill(&*file, pages, &own, new.chain(to_fill), &filled) {
                tracing::debug!(%error, "a read ahead failed; the reader uses the page cache");
            }
        })?;
        Ok(Self { range, arrived: VecDeque::new(), is_used: true, full, empty, _permit: permit })
    }

    /// Whether a read at this position is the next one, or skips little.
    pub(super) fn is_next(&self, at: u64) -> bool {
        self.range.contains(&at) && at - self.range.start <= in_file(PIECE_BYTES)
    }

    /// Fills `target` with the bytes at `at`. Returns false if that needs a wait which is not allowed.
    ///
    /// # Errors
    /// The stream does not have these bytes and never will.
    pub(crate) fn read_at(
        &mut self,
        target: &mut [u8],
        at: u64,
        may_wait: bool,
    ) -> io::Result<bool> {
        let end = at + in_file(target.len());
        if at < self.range.start
            || end > self.range.end
            || target.len() > (PIECES - 1) * PIECE_BYTES
        {
            return Err(io::ErrorKind::InvalidInput.into());
        }
        self.is_used = true;
        self.advance(at);
        while self.arrived.back().is_none_or(|last| last.range.end < end) {
            let next = match self.full.try_recv() {
                Err(TryRecvError::Empty) if !may_wait => return Ok(false),
                Err(TryRecvError::Empty) => self.full.recv().ok(),
                next => next.ok(),
            };
            self.arrived.push_back(next.ok_or(io::ErrorKind::UnexpectedEof)?);
            self.advance(at);
        }
        for Piece { range, buffer } in self.arrived.iter().filter(|piece| piece.range.start < end) {
            let from = range.start.max(at);
            let to = range.end.min(end);
            let within = |start: u64| in_memory(from - start)..in_memory(to - start);
            target[within(at)].copy_from_slice(&buffer[within(range.start)]);
        }
        Ok(true)
    }

    /// Gives up the bytes before `to`, and lets the disk fill their buffers again.
    pub(crate) fn advance(&mut self, to: u64) {
        self.range.start = self.range.start.max(to);
        while let Some(piece) = self.arrived.pop_front_if(|piece| piece.range.end <= to) {
            // The channel has room for all buffers. It is closed when the thread has ended.
            let _wanted = self.empty.try_send(piece.buffer);
        }
    }

    /// Whether the reader needs more of it, if other bytes are at hand from `until` on.
    pub(crate) fn is_needed(&self, until: u64) -> bool {
        self.range.start < self.range.end.min(until)
    }
}

/// Reads `range`, which begins with a page, until the file, the reader or the disk's speed ends.
fn fill(
    file: &dyn DiskFile,
    mut range: Range<u64>,
    permit: &Permit,
    buffers: impl Iterator<Item = AlignedBuffer>,
    filled: &SyncSender<Piece>,
) -> io::Result<()> {
    for mut buffer in buffers {
        let at = range.start;
        let wanted = in_memory(in_file(PIECE_BYTES).min(range.end - at));
        let pages = &mut buffer[..wanted.next_multiple_of(ALIGN_BYTES)];
        let Some(read) = permit.measured(|| file.read_at(pages, at)) else { break };
        if read? < wanted {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        range.start += in_file(wanted);
        if filled.send(Piece { range: at..range.start, buffer }).is_err() || range.is_empty() {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use walrus_types::chance::Chance;

    use super::*;
    use crate::{
        disk::{Backend, Disk as _, OpenMode, RealDisk},
        store::read_ahead::{Ahead, ReadAhead},
    };

    static DISK: RealDisk = RealDisk::new(Backend::Blocking);

    fn file_of(bytes: usize, dir: &Path) -> (std::path::PathBuf, Vec<u8>) {
        let mut content = (0..=250).collect::<Vec<u8>>().repeat(bytes / 251 + 1);
        content.truncate(bytes);
        let path = dir.join("log");
        DISK.open(&path, OpenMode::Create).unwrap().write_at(&content, 0).unwrap();
        (path, content)
    }

    #[test]
    fn reads_that_overlap_or_skip_return_the_bytes_of_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let (path, content) = file_of(7 * PIECE_BYTES + 123, dir.path());
        for seed in 0..4 {
            let mut chance = Chance::seeded(seed);
            let mut below = |limit: usize| in_memory(chance.draw() % in_file(limit));
            let mut at = below(3 * ALIGN_BYTES);
            let range = in_file(at)..in_file(content.len());
            let mut stream = ReadAhead::new(u64::MAX).begin(&DISK, &path, range).unwrap().unwrap();
            while at < content.len() {
                let mut read = vec![0; (1 + below(2 * PIECE_BYTES)).min(content.len() - at)];
                assert!(stream.read_at(&mut read, in_file(at), true).unwrap(), "seed {seed}");
                assert!(read == content[at..at + read.len()], "seed {seed}, at {at}");
                at += 1 + below(2 * read.len());
            }
        }
    }

    #[test]
    fn what_a_stream_cannot_have_is_an_error_and_never_other_bytes() {
        let dir = tempfile::tempdir().unwrap();
        let (path, _) = file_of(4 * PIECE_BYTES, dir.path());
        let piece = in_file(PIECE_BYTES);
        for (why, range, at, bytes) in [
            ("before its start", 10..piece, 9, 1),
            ("after its end", 0..100, 99, 2),
            ("more than its buffers hold", 0..4 * piece, 1, 3 * PIECE_BYTES),
            ("the file is shorter", 3 * piece..5 * piece, 4 * piece, 1),
        ] {
            let mut stream = ReadAhead::new(u64::MAX).begin(&DISK, &path, range).unwrap().unwrap();
            assert!(stream.read_at(&mut vec![0; bytes], at, true).is_err(), "{why}");
        }
    }

    #[test]
    fn a_stream_ends_when_it_is_not_read_between_two_sweeps() {
        let dir = tempfile::tempdir().unwrap();
        let (path, _) = file_of(10, dir.path());
        let stream = ReadAhead::new(u64::MAX).begin(&DISK, &path, 0..10).unwrap().unwrap();
        let mut ahead = Ahead::Running(Box::new(stream));
        for is_read in [true, true, false] {
            ahead.sweep();
            let Ahead::Running(stream) = &mut ahead else { panic!("it has ended too early") };
            assert!(!is_read || stream.read_at(&mut [0], 0, true).unwrap());
        }
        ahead.sweep();
        assert!(matches!(ahead, Ahead::None));
    }

    #[test]
    fn the_hot_tail_limits_the_number_of_streams_and_a_failed_start_takes_no_permit() {
        let dir = tempfile::tempdir().unwrap();
        let (path, _) = file_of(10, dir.path());
        for (tail_mib, expected) in [(4, 0), (22, 2), (64, 8), (1024, 8)] {
            let all = ReadAhead::new(tail_mib << 20);
            assert!(!matches!(all.begin(&DISK, &dir.path().join("missing"), 0..10), Ok(Some(_))));
            let streams: Vec<_> = (0..9).map(|_| all.begin(&DISK, &path, 0..10).unwrap()).collect();
            assert_eq!(streams.iter().flatten().count(), expected, "{tail_mib} MiB");
        }
    }
}
