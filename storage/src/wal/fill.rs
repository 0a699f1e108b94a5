//! Creates the WAL's files before they are needed.
//!
//! A new log opens when the start of its first file is filled with zeros. When half of it is used,
//! or on request, this thread fills the rest and creates the other files. A flush is faster where
//! zeros were written before, because it changes no metadata of the file system.

use std::{
    io,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};

use super::{
    ring::{Shape, begin_file, finish_file, path_of},
    shared::Shared,
};
use crate::disk::Disk;

/// The greatest part of the first file that is filled before the log opens.
const FIRST_BYTES_MAX: u64 = 256 << 10;
/// The size of one write.
const PIECE_BYTES: u64 = 4 << 20;
/// The time before a failed file is tried again: the disk may have room then.
const RETRY: Duration = Duration::from_secs(1);
/// The longest pause between two pieces.
const REST_MAX: Duration = Duration::from_millis(100);

/// The part of the first file that is filled before the log opens.
pub(crate) const fn first_bytes(shape: &Shape) -> u64 {
    let quarter = shape.file_bytes / 4;
    if quarter < FIRST_BYTES_MAX { quarter } else { FIRST_BYTES_MAX }
}

/// The request to the filler.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
enum Wanted {
    #[default]
    Nothing,
    Files,
    Stop,
}

/// Controls the filler's thread.
#[derive(Debug, Default)]
pub(crate) struct Filler {
    wanted: Mutex<Wanted>,
    changed: Condvar,
    /// The log will soon wait for the next file, or waits already.
    is_urgent: AtomicBool,
}

impl Filler {
    /// Makes the filler create all files.
    pub(crate) fn begin(&self) {
        self.want(Wanted::Files);
    }

    /// Reports whether the log runs short of files. The first time this starts the filler.
    pub(crate) fn set_urgent(&self, is_urgent: bool) {
        if self.is_urgent.swap(is_urgent, Ordering::Relaxed) != is_urgent && is_urgent {
            self.begin();
        }
    }

    /// The pause after a piece: as long as the piece took, because appends need the disk too. None
    /// if appends would wait for the filler.
    pub(crate) fn pause(&self, worked: Duration) -> Duration {
        if self.is_urgent.load(Ordering::Relaxed) { Duration::ZERO } else { worked.min(REST_MAX) }
    }

    pub(crate) fn stop(&self) {
        self.want(Wanted::Stop);
    }

    fn want(&self, what: Wanted) {
        let mut wanted = self.wanted.lock();
        *wanted = what.max(*wanted);
        drop(wanted);
        self.changed.notify_all();
    }

    /// Waits for a request; returns false when the thread must stop.
    fn wait(&self) -> bool {
        let mut wanted = self.wanted.lock();
        self.changed.wait_while(&mut wanted, |wanted| *wanted == Wanted::Nothing);
        *wanted != Wanted::Stop
    }

    /// Pauses; returns false when the thread must stop.
    fn rest(&self, pause: Duration) -> bool {
        let mut wanted = self.wanted.lock();
        self.changed.wait_while_for(&mut wanted, |wanted| *wanted != Wanted::Stop, pause);
        *wanted != Wanted::Stop
    }
}

/// Runs on the filler's thread until all files exist or it must stop.
pub(super) fn run(disk: &dyn Disk, dir: &Path, shape: &Shape, shared: &Shared) {
    let mut warned = false;
    while !shared.is_whole() && shared.filler.wait() {
        let rest = |worked: Duration| shared.filler.rest(shared.filler.pause(worked));
        while let Err(error) = make_next(disk, dir, shape, shared, &rest) {
            if !warned {
                let files = shared.files_made();
                tracing::warn!(
                    %error, files, dir = %dir.display(),
                    "cannot create a file of the write-ahead log; trying again"
                );
            }
            warned = true;
            if !shared.filler.rest(RETRY) {
                return;
            }
        }
    }
}

/// Fills the next piece of the first file, or creates the next file. `rest` gets the time that a
/// piece took, and returns false to stop.
pub(super) fn make_next(
    disk: &dyn Disk,
    dir: &Path,
    shape: &Shape,
    shared: &Shared,
    rest: &dyn Fn(Duration) -> bool,
) -> io::Result<()> {
    let first = shared.first_made();
    if first < shape.file_bytes {
        // The log may wait for it already, so there is no pause.
        let to = shape.file_bytes.min(first + PIECE_BYTES);
        disk.zero(&path_of(dir, 0), first, to)?;
        shared.first_was_made(to);
        return Ok(());
    }
    let index = shared.files_made();
    let (making, mut written) = begin_file(disk, dir, shape, index, PIECE_BYTES)?;
    while written < shape.file_bytes {
        let begun = Instant::now();
        let to = shape.file_bytes.min(written + PIECE_BYTES);
        disk.zero(&making, written, to)?;
        written = to;
        if !rest(begun.elapsed()) {
            return Ok(());
        }
    }
    finish_file(disk, dir, shape, index)?;
    shared.files_were_made(index + 1);
    Ok(())
}
