//! Drives a store without threads, step by step, for the seeded simulation.

use std::sync::Arc;

use super::{
    Store,
    direct::DirectWriter,
    finish_writing,
    segment::StoreFailed,
    shared::Shared,
    thread::refresh_reserve,
    writer::{Checkpoint, Writer},
};
use crate::wal::{Wal, WalDriver, WalStep};

/// Drives a store that was opened with [`Store::open_inline`]. The caller decides the order of the
/// steps, and may delay each.
#[derive(Debug)]
pub struct StoreDriver {
    writer: Writer,
    direct: DirectWriter,
    wal: InlineWal,
    checkpoint: Option<Checkpoint>,
    _end: End,
}

/// The WAL's driver. Queued entries hold segments, and segments hold the WAL: dropping the driver
/// empties the queue, as a crash would.
#[derive(Debug)]
struct InlineWal(WalDriver);

impl Drop for InlineWal {
    fn drop(&mut self) {
        self.0.take(WalStep::Begin);
    }
}

/// Dropped last: releases the segments that wait to be written.
#[derive(Debug)]
struct End(Arc<Shared>);

impl Drop for End {
    fn drop(&mut self) {
        self.0.direct.forget_all();
        self.0.progress.forget_all();
    }
}

impl StoreDriver {
    pub(super) fn new(writer: Writer, wal: WalDriver) -> Self {
        let end = End(Arc::clone(writer.shared()));
        let direct = DirectWriter::new(Arc::clone(writer.shared()));
        Self { writer, direct, wal: InlineWal(wal), checkpoint: None, _end: end }
    }

    /// Lets the WAL or a direct write take its next step; returns whether there was one.
    pub fn step_wal(&mut self) -> bool {
        self.wal.0.step() || self.direct.step()
    }

    /// Takes the next step of a direct write; returns whether there was one.
    pub fn step_direct(&mut self) -> bool {
        self.direct.step()
    }

    /// Lets the WAL take this step; returns whether it could.
    pub fn take_wal(&mut self, step: WalStep) -> bool {
        self.wal.0.take(step)
    }

    /// Erases a few pages of the WAL after a deletion; returns whether it could.
    pub fn erase_wal(&mut self) -> bool {
        self.wal.0.erase()
    }

    /// Writes everything that is durable in the WAL to the segment files.
    ///
    /// # Errors
    /// [`StoreFailed`]; the store has stopped for good.
    pub fn flush(&mut self) -> Result<(), StoreFailed> {
        let flushed = self.writer.flush_all();
        self.judge(flushed)
    }

    /// The first half of a checkpoint: writes everything, and collects the files to be flushed.
    /// Finishes the previous checkpoint first.
    ///
    /// # Errors
    /// [`StoreFailed`]; the store has stopped for good.
    pub fn begin_checkpoint(&mut self) -> Result<(), StoreFailed> {
        self.finish_checkpoint()?;
        let begun = self.writer.begin_checkpoint();
        self.checkpoint = Some(self.judge(begun)?);
        Ok(())
    }

    /// The second half of a checkpoint: flushes the files and releases the WAL.
    ///
    /// # Errors
    /// [`StoreFailed`]; the store has stopped for good.
    pub fn finish_checkpoint(&mut self) -> Result<(), StoreFailed> {
        let Some(checkpoint) = self.checkpoint.take() else {
            return Ok(());
        };
        let finished = checkpoint.finish(self.writer.shared());
        self.judge(finished)
    }

    /// Frees the memory of unused segments.
    ///
    /// # Errors
    /// [`StoreFailed`]; the store has stopped for good.
    pub fn sweep(&mut self) -> Result<(), StoreFailed> {
        let swept = self.writer.sweep();
        self.judge(swept)
    }

    /// Reads the free disk space.
    pub fn refresh_reserve(&mut self) {
        refresh_reserve(self.writer.shared());
    }

    /// As [`Store::close`].
    ///
    /// # Errors
    /// As [`Store::close`].
    pub fn close(mut self, store: Store) -> Result<(), StoreFailed> {
        let shared = Arc::clone(store.shared());
        shared.closed.store(true, std::sync::atomic::Ordering::Release);
        // A full WAL accepts queued entries only after a checkpoint.
        while !(drain(&shared.wal, &mut self.wal.0) && shared.direct.is_empty())
            && shared.wal.failed().is_none()
        {
            if self.direct.step() {
                continue;
            }
            self.begin_checkpoint()?;
            self.finish_checkpoint()?;
        }
        self.finish_checkpoint()?;
        finish_writing(&mut self.writer)?;
        shared.wal.clone().close();
        drain(&shared.wal, &mut self.wal.0);
        Ok(())
    }

    fn judge<T>(&self, result: Result<T, StoreFailed>) -> Result<T, StoreFailed> {
        if let Err(failed) = &result {
            self.writer.shared().fail(failed.clone());
        }
        result
    }
}

/// Takes steps until nothing is queued or in flight; returns whether it succeeded. A step may do
/// nothing while the simulated disk is slow.
fn drain(wal: &Wal, driver: &mut WalDriver) -> bool {
    let mut waits = 0;
    while waits < 1000 {
        if driver.step() {
            waits = 0;
            continue;
        }
        let stats = wal.stats();
        if stats.queued_bytes == 0 && stats.oldest_flush_age.is_none() {
            return true;
        }
        waits += 1;
    }
    false
}
