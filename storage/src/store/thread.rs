//! The store's threads: the background writer, the one that waits for its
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
    schedule::Schedule,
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
        let began = Instant::now();
        let schedule = Schedule::new(writer.shared().config);
        let writing = WriterLoop { flushing, to_flusher, schedule, began, swept: began };
        let shared = Arc::clone(writer.shared());
        let writer = thread::Builder::new().name("walrus-write".into()).spawn(move || {
            let _stop = StopOnPanic(Arc::clone(writer.shared()));
            writing.run(writer)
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

/// The writer's thread, which carries out the schedule.
struct WriterLoop {
    /// A checkpoint is being flushed.
    flushing: Arc<AtomicBool>,
    to_flusher: SyncSender<Checkpoint>,
    schedule: Schedule,
    began: Instant,
    swept: Instant,
}

impl WriterLoop {
    fn run(mut self, mut writer: Writer) -> Writer {
        loop {
            let patience = self.patience(&writer);
            let work = writer.shared().progress.wait_for_work(patience, writer.has_list());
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
    fn patience(&mut self, writer: &Writer) -> Duration {
        self.observe(writer);
        let scheduled = self.schedule.patience(self.flushing.load(Ordering::Acquire));
        let sweep = writer.holds_memory().then(|| SWEEP_EVERY.saturating_sub(self.swept.elapsed()));
        let is_full = writer.shared().reserve.is_used_up();
        let free = if is_full { FULL_EVERY } else { FREE_EVERY };
        let due = [scheduled, sweep].into_iter().flatten();
        // A short wait collects more work than none.
        due.fold(free, Duration::min).max(Duration::from_millis(1))
    }

    fn work(&mut self, writer: &mut Writer) -> Result<(), StoreFailed> {
        let shared = Arc::clone(writer.shared());
        self.observe(writer);
        if let Some(which) = self.schedule.take_pass() {
            writer.flush(which)?;
            self.observe(writer);
        }
        if shared.wal.erasure_waits() && self.schedule.want_checkpoint() {
            // A quiet store would write no further group.
            shared.advance_wal();
        }
        refresh_reserve(&shared);
        if !self.flushing.load(Ordering::Acquire) && self.schedule.take_checkpoint() {
            let checkpoint = writer.begin_checkpoint()?;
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

    fn observe(&mut self, writer: &Writer) {
        self.schedule.observe(writer.backlog(), self.began.elapsed());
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
            dir = %shared.dir.display(), free, reserve, still_to_be_written = pending,
            "the disk is full up to its reserve: producers are rejected until there is room; add \
             space, delete topics, or shorten their retention"
        ),
        Some(RoomChange::Room) => {
            tracing::info!(free, "the disk has room again: producers are served");
        }
        None => {}
    }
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
