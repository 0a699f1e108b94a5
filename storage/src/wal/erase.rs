//! Overwrites released groups with zeros, so that deleted records do not stay in the ring.
//! `stale.rs` decides which.
//!
//! The header of each file's first group stays: recovery finds the newest file by it, and passes
//! over the zeros as it passes over any released group.

use std::{
    io,
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};

use super::{
    Lsn,
    core::Start,
    format::HEADER_BYTES,
    ring::{GROUPS_START, path_of},
    stale::{Piece, Stale},
};
use crate::{
    disk::{
        AlignedBuffer, Disk,
        unreadable::{is_unreadable, read_readable},
    },
    planted,
};

/// The size of one write. The log may have to wait for one.
const PIECE_BYTES: u64 = 4 << 20;
/// The time over which the log's rate is measured, and after which a failed piece is tried again.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A log that would overwrite its whole ring within this many looks is left to do so.
const BUSY_LOOKS: u64 = 60;
/// The longest pause between two pieces.
const REST_MAX: Duration = Duration::from_millis(20);

/// How far the erasure of deleted records has come.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Erasure {
    /// Bytes that may hold deleted records and are not overwritten yet.
    pub left_bytes: u64,
    /// Why the last attempt to overwrite them failed. The next one follows in a second.
    pub problem: Option<String>,
}

#[derive(Debug)]
struct State {
    stale: Stale,
    problem: Option<String>,
    /// The piece that is being overwritten.
    busy: Option<Piece>,
    is_stopped: bool,
}

#[derive(Debug)]
pub(crate) struct Eraser {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    ring_bytes: u64,
    state: Mutex<State>,
    changed: Condvar,
}

impl Eraser {
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: &Path, start: &Start) -> Self {
        let stale = Stale::new(start);
        let state = Mutex::new(State { stale, problem: None, busy: None, is_stopped: false });
        let ring_bytes = start.shape.file_bytes * u64::from(start.shape.files);
        Self { disk, dir: dir.to_path_buf(), ring_bytes, state, changed: Condvar::new() }
    }

    pub(crate) fn request(&self) {
        self.state.lock().stale.request();
    }

    /// See [`Stale::waits`].
    pub(crate) fn waits(&self) -> bool {
        self.state.lock().stale.waits()
    }

    pub(crate) fn erasure(&self) -> Erasure {
        let state = self.state.lock();
        let left_bytes = state.stale.left_bytes();
        // The log itself may have overwritten what could not be erased.
        let problem = if left_bytes > 0 { state.problem.clone() } else { None };
        Erasure { left_bytes, problem }
    }

    /// Returns when group `lsn` may be written there.
    pub(crate) fn writing(&self, lsn: Lsn, file: u32, bytes: Range<u64>) {
        let group = Piece { file, bytes };
        let mut state = self.state.lock();
        let is_in_the_way =
            |state: &mut State| state.busy.as_ref().is_some_and(|busy| busy.overlaps(&group));
        self.changed.wait_while(&mut state, is_in_the_way);
        state.stale.writing(lsn, &group);
    }

    /// See [`Stale::durable`].
    pub(crate) fn durable(&self, released: Lsn) {
        let stale = &mut self.state.lock().stale;
        let has_waited = stale.waits();
        stale.durable(released);
        if has_waited && !stale.waits() {
            self.changed.notify_all();
        }
    }

    pub(crate) fn stop(&self) {
        self.state.lock().is_stopped = true;
        self.changed.notify_all();
    }

    /// Runs on the eraser's thread until it is stopped.
    pub(crate) fn run(&self) {
        while let Some(before) = self.wait_for_work() {
            self.rest(LOOK_EVERY);
            if before.saturating_sub(self.erasure().left_bytes) >= self.ring_bytes / BUSY_LOOKS {
                continue;
            }
            let problem = self.erase_all().err().map(|error| error.to_string());
            let earlier = std::mem::replace(&mut self.state.lock().problem, problem.clone());
            if let (Some(error), None) = (problem, earlier) {
                tracing::warn!(
                    %error, dir = %self.dir.display(),
                    "cannot erase deleted records in the write-ahead log; trying again"
                );
            }
        }
    }

    /// Returns the bytes to be erased, or `None` when the thread must stop.
    fn wait_for_work(&self) -> Option<u64> {
        let mut state = self.state.lock();
        let is_idle = |state: &mut State| !state.is_stopped && state.stale.next_piece(1).is_none();
        self.changed.wait_while(&mut state, is_idle);
        (!state.is_stopped).then(|| state.stale.left_bytes())
    }

    fn rest(&self, pause: Duration) {
        self.changed.wait_while_for(&mut self.state.lock(), |state| !state.is_stopped, pause);
    }

    fn erase_all(&self) -> io::Result<()> {
        loop {
            let begun = Instant::now();
            if !self.erase_next(PIECE_BYTES)? {
                return Ok(());
            }
            // Appends need the disk too.
            self.rest(begun.elapsed().min(REST_MAX));
        }
    }

    /// Erases a piece of `bytes_max` at most; returns false if none may be erased now.
    pub(crate) fn erase_next(&self, bytes_max: u64) -> io::Result<bool> {
        let mut state = self.state.lock();
        state.busy = if state.is_stopped { None } else { state.stale.next_piece(bytes_max) };
        let Some(piece) = state.busy.clone() else { return Ok(false) };
        drop(state);
        let erased = self.overwrite(&piece);
        let mut state = self.state.lock();
        state.busy = None;
        self.changed.notify_all();
        erased?;
        state.stale.erased(&piece);
        Ok(true)
    }

    fn overwrite(&self, Piece { file, bytes }: &Piece) -> io::Result<()> {
        let length = usize::try_from(bytes.end - bytes.start).expect("a piece is small");
        let file = self.disk.open_past_cache(&path_of(&self.dir, *file))?;
        let mut found = AlignedBuffer::zeroed(length);
        let mut blank = AlignedBuffer::zeroed(length);
        let is_readable = match file.read_at(&mut found[..length], bytes.start) {
            Err(error) if is_unreadable(&error) => false,
            read => read.map(|_bytes| true)?,
        };
        if !is_readable {
            read_readable(&*file, &mut found[..length], bytes.start)?;
        }
        if bytes.start == GROUPS_START && !planted::is("first-header-erased") {
            blank[..HEADER_BYTES].copy_from_slice(&found[..HEADER_BYTES]);
        }
        // After a restart most of the ring may be erased already.
        if is_readable && found[..length] == blank[..length] {
            return Ok(());
        }
        file.write_at(&blank[..length], bytes.start)?;
        file.sync()
    }
}
