//! The store's threads: the background writer with its schedule, the one that waits for its
//! flushes, and the one for direct writes.

use std::{
    panic::{AssertUnwindSafe, catch_unwind, resume_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use super::{
    direct::DirectWriter,
    reserve::{DiskSpace, RoomChange},
    segment::StoreFailed,
    shared::Shared,
    writer::{Checkpoint, Flush, Writer},
};

/// The time between two sweeps, which free the memory of unused segments.
const SWEEP_EVERY: Duration = Duration::from_secs(5);
/// The time between two reads of the free space while the disk is full.
const FULL_EVERY: Duration = Duration::from_millis(250);
/// The time between two reads of the free space while nothing is appended: other programs may use
/// the disk.
const FREE_EVERY: Duration = Duration::from_secs(1);

/// The threads of a store.
#[derive(Debug)]
pub(super) struct Threads {
    writer: JoinHandle<Writer>,
    flusher: JoinHandle<()>,
    direct: JoinHandle<()>,
    shared: Arc<Shared>,
}

impl Threads {
    /// Starts all.
    pub(super) fn start(writer: Writer) -> std::io::Result<Self> {
        let shared = Arc::clone(writer.shared());
        let of_direct = Arc::clone(&shared);
        let direct = thread::Builder::new().name("walrus-direct".into()).spawn(move || {
            let run = || {
                let _stop = StopOnPanic(Arc::clone(&of_direct));
                DirectWriter::new(Arc::clone(&of_direct)).run();
            };
            if let Err(panic) = catch_unwind(AssertUnwindSafe(run)) {
                // The store is stopped, so this only passes the waiting entries to the WAL. `close`
                // may wait for one of them.
                DirectWriter::new(of_direct).run();
                resume_unwind(panic);
            }
        })?;
        let flushing = Arc::new(AtomicBool::new(false));
        // At most one checkpoint is in the channel: the writer checks `flushing` first.
        let (to_flusher, checkpoints) = sync_channel(1);
        let done = Arc::clone(&flushing);
        let flusher = thread::Builder::new().name("walrus-flush".into()).spawn(move || {
            let _stop = StopOnPanic(Arc::clone(&shared));
            flush_checkpoints(&shared, &checkpoints, &done);
        })?;
        let schedule = Schedule {
            flushing,
            to_flusher,
            waiting_since: None,
            unsynced_since: None,
            swept: Instant::now(),
        };
        let shared = Arc::clone(writer.shared());
        let writer = thread::Builder::new().name("walrus-write".into()).spawn(move || {
            let _stop = StopOnPanic(Arc::clone(writer.shared()));
            schedule.run(writer)
        })?;
        Ok(Self { writer, flusher, direct, shared })
    }

    /// Stops the threads and waits for them. Returns the writer, which a clean close
    /// still needs, unless a thread panicked.
    pub(super) fn join(self) -> Option<Writer> {
        self.shared.direct.stop();
        self.shared.progress.stop();
        let direct = self.direct.join();
        // Only a panic has left entries.
        self.shared.direct.forget_all();
        let writer = self.writer.join();
        let flusher = self.flusher.join();
        direct.and(flusher).ok().and(writer.ok())
    }
}

/// Stops the store if its thread panics. Otherwise appends would wait for the thread without end.
struct StopOnPanic(Arc<Shared>);

impl Drop for StopOnPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.fail(StoreFailed::Panicked);
            self.0.direct.stop();
        }
    }
}

fn flush_checkpoints(shared: &Shared, checkpoints: &Receiver<Checkpoint>, flushing: &AtomicBool) {
    for checkpoint in checkpoints {
        let finished = checkpoint.finish(shared);
        flushing.store(false, Ordering::Release);
        if let Err(failed) = finished {
            shared.fail(failed);
        }
        shared.progress.nudge();
    }
}

/// The schedule of the writer's thread.
struct Schedule {
    /// A checkpoint is being flushed.
    flushing: Arc<AtomicBool>,
    to_flusher: SyncSender<Checkpoint>,
    /// The time since when a segment waits to be written.
    waiting_since: Option<Instant>,
    /// The time since when a written file waits to be flushed.
    unsynced_since: Option<Instant>,
    swept: Instant,
}

impl Schedule {
    fn run(mut self, mut writer: Writer) -> Writer {
        loop {
            let patience = self.patience(&writer);
            let work = writer.shared().progress.wait_for_work(patience);
            let stop = work.stop;
            let flush = work.flush;
            writer.take(work);
            if stop {
                return writer;
            }
            let flushed = if flush { writer.flush(Flush::All) } else { Ok(()) };
            if let Err(failed) = flushed.and_then(|()| self.work(&mut writer)) {
                writer.shared().fail(failed);
                return writer;
            }
        }
    }

    /// The time until the next task is due.
    fn patience(&self, writer: &Writer) -> Duration {
        let config = &writer.shared().config;
        let left = |since: Option<Instant>, age: Duration| {
            since.map(|since| age.saturating_sub(since.elapsed()))
        };
        let flush = left(self.waiting_since, millis(config.flush_age_ms));
        let flushing = self.flushing.load(Ordering::Acquire);
        let checkpoint = if flushing {
            None
        } else {
            left(self.unsynced_since, millis(config.checkpoint_age_ms))
        };
        let sweep = writer.holds_memory().then(|| SWEEP_EVERY.saturating_sub(self.swept.elapsed()));
        let is_full = writer.shared().reserve.is_used_up();
        let free = if is_full { FULL_EVERY } else { FREE_EVERY };
        let due = [flush, checkpoint, sweep].into_iter().flatten();
        // A short wait collects more work than none.
        due.fold(free, Duration::min).max(Duration::from_millis(1))
    }

    fn work(&mut self, writer: &mut Writer) -> Result<(), StoreFailed> {
        let shared = Arc::clone(writer.shared());
        let config = &shared.config;
        self.note(writer);
        let aged = |since: Option<Instant>, ms| since.is_some_and(|at| at.elapsed() >= millis(ms));
        let waiting = shared.progress.durable_bytes();
        if aged(self.waiting_since, config.flush_age_ms) || waiting >= config.tail_bytes_max / 2 {
            writer.flush(Flush::All)?;
            self.waiting_since = None;
        } else if waiting >= config.flush_bytes {
            writer.flush(Flush::Large)?;
        }
        self.note(writer);
        if self.unsynced_since.is_none() && shared.wal.erasure_waits() {
            // A quiet store would write no further group, and take no checkpoint.
            shared.advance_wal();
            self.unsynced_since = Some(Instant::now());
        }
        refresh_reserve(&shared);
        let due =
            writer.is_checkpoint_full() || aged(self.unsynced_since, config.checkpoint_age_ms);
        if due && !self.flushing.load(Ordering::Acquire) {
            let checkpoint = writer.begin_checkpoint()?;
            self.waiting_since = None;
            self.unsynced_since = None;
            let is_flushing = self.flushing.swap(true, Ordering::AcqRel);
            assert!(!is_flushing, "one checkpoint is flushed at a time");
            if self.to_flusher.send(checkpoint).is_err() {
                // The flushing thread panicked.
                return Err(StoreFailed::Closed);
            }
        }
        if self.swept.elapsed() >= SWEEP_EVERY {
            self.swept = Instant::now();
            writer.sweep()?;
        }
        Ok(())
    }

    fn note(&mut self, writer: &Writer) {
        if !writer.has_list() {
            self.waiting_since = None;
        } else if self.waiting_since.is_none() {
            self.waiting_since = Some(Instant::now());
        }
        if writer.has_unsynced() && self.unsynced_since.is_none() {
            self.unsynced_since = Some(Instant::now());
        }
    }
}

/// Reads the free space and sets the room for appends.
pub(super) fn refresh_reserve(shared: &Shared) {
    let free = match shared.disk.free_bytes(&shared.dir) {
        Ok(free) => free,
        // The old value stays in use, and appends stop when it is used up.
        Err(error) => {
            return tracing::warn!(
                %error, "cannot read the free disk space; the last known value stays in use"
            );
        }
    };
    let reserve = shared.config.reserve_bytes;
    let pending = shared.budget.unwritten().saturating_add(shared.wal.unmade_bytes());
    shared.reserve.refresh(DiskSpace { free, reserve, pending });
    match shared.reserve.room_change() {
        Some(RoomChange::Full) => tracing::warn!(
            dir = %shared.dir.display(), free, reserve,
            "the disk is full up to its reserve: producers are rejected until there is room; add \
             space, delete topics, or shorten their retention"
        ),
        Some(RoomChange::Room) => {
            tracing::info!(free, "the disk has room again: producers are served");
        }
        None => {}
    }
}

fn millis(ms: u32) -> Duration {
    Duration::from_millis(u64::from(ms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        disk::{Backend, RealDisk},
        store::{Store, StoreConfig},
    };

    #[test]
    fn a_panic_of_a_thread_stops_the_store() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Arc::new(RealDisk::new(Backend::Blocking));
        let (store, _) = Store::open(disk, dir.path(), StoreConfig::default()).unwrap();
        assert!(store.failed().is_none());
        let stop = StopOnPanic(Arc::clone(store.shared()));
        let panicked = thread::spawn(move || {
            let _stop = stop;
            panic!("as in a fault of the writer");
        });
        panicked.join().unwrap_err();
        assert!(matches!(store.failed(), Some(StoreFailed::Panicked)));
    }
}
