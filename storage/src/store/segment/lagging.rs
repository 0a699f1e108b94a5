//! Gives a segment's read-ahead to a reader that is far behind.
//!
//! It begins when a reader continues in a part that the page cache does not have. A segment has one
//! stream at most. All other readers of that segment share the page cache.

use super::{
    Segment,
    path::{self, FileKind},
    read::{FilePart, FromFile, Wanted},
};
use crate::{
    disk::DiskFile,
    store::read_ahead::{Ahead, Stream},
};

/// A reader with less of the file before it is not far behind. The kernel reads ahead less than this.
const BEHIND_BYTES_MIN: u64 = 8 << 20;

impl Segment {
    /// Before a read of `part` through the page cache: notes whether the reader should continue
    /// without it.
    pub(super) fn look_ahead(&self, file: &dyn DiskFile, part: &FilePart) {
        let at = part.start.position;
        if self.shared.inline
            || part.limit - at < BEHIND_BYTES_MIN
            || !self.shared.read_ahead.has_permit()
        {
            return;
        }
        // The bytes at `at` tell nothing: the kernel's own read-ahead may just have brought them.
        let is_cold = matches!(file.read_at_cached(&mut [0], at + BEHIND_BYTES_MIN - 1), Ok(None));
        if is_cold
            && let Some(work) = self.state.lock().work.as_mut()
            && matches!(work.ahead, Ahead::None | Ahead::Missed(_))
        {
            work.ahead = Ahead::Missed(at);
        }
    }

    /// Reads through the read-ahead. Returns `None` if the caller has to read the file itself.
    pub(super) fn read_ahead(
        &self,
        wanted: &Wanted,
        part: &FilePart,
        may_wait: bool,
    ) -> Option<FromFile> {
        let ahead = {
            let mut state = self.state.lock();
            let is_uncut = state.cuts == part.cuts;
            let work = state
                .work
                .as_mut()
                .filter(|work| is_uncut && work.ahead.is_for(part.start.position))?;
            if !may_wait && matches!(work.ahead, Ahead::Missed(_)) {
                // Opening the file may wait for the disk.
                return Some(FromFile::WouldBlock);
            }
            std::mem::replace(&mut work.ahead, Ahead::InUse)
        };
        let mut stream = match ahead {
            Ahead::Running(stream) => Some(stream),
            _ => self.begin_stream(part),
        };
        let read =
            stream.as_mut().and_then(|stream| self.read_stream(stream, wanted, part, may_wait));
        let mut state = self.state.lock();
        // A cut has dropped the read-ahead already, and its bytes may be old.
        if state.cuts == part.cuts
            && let Some(work) = state.work.as_mut()
        {
            let hot_tail = work.tail.front().map_or(u64::MAX, |batch| batch.spot.position);
            let stream = stream.filter(|stream| read.is_some() && stream.is_needed(hot_tail));
            work.ahead = stream.map_or(Ahead::None, Ahead::Running);
        }
        read
    }

    fn begin_stream(&self, part: &FilePart) -> Option<Box<Stream>> {
        let path = path::file(&self.shared.dir, self.id, FileKind::Log);
        let range = part.start.position..part.limit;
        let begun = self.shared.read_ahead.begin(&*self.shared.disk, &path, range);
        let begun = begun
            .inspect_err(|error| tracing::debug!(%error, segment = %self.id, "cannot read ahead"));
        begun.ok().flatten().map(Box::new)
    }

    fn read_stream(
        &self,
        stream: &mut Stream,
        wanted: &Wanted,
        part: &FilePart,
        may_wait: bool,
    ) -> Option<FromFile> {
        let read = self.read_with(wanted, part, !may_wait, &mut |target, at| {
            Ok(stream.read_at(target, at, may_wait)?.then_some(target.len()))
        });
        match read.ok()? {
            FromFile::Read(chunk, ended) => {
                stream.advance(ended.position);
                Some(FromFile::Read(chunk, ended))
            }
            FromFile::WouldBlock => Some(FromFile::WouldBlock),
            // The file may have been healed since these bytes were read.
            FromFile::Bad(_) => None,
        }
    }
}
