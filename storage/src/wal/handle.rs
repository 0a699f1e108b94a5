//! The handle of a WAL, and its threads.

use std::{
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
    thread::{self, JoinHandle, ThreadId},
    time::Duration,
};

use parking_lot::Mutex;

use super::{
    AppendRefused, Completion, Done, Entry, Erasure, Lsn, Replayed, WalConfig, WalFailed,
    WalOpenError, WalOpened, WalStats,
    driver::{Driver, Threaded},
    fill,
    open::{self, Opened},
    ring::{Shape, path_of},
    shared::{Entries, Shared},
};
use crate::disk::{ALIGN_BYTES, Disk};

/// A write-ahead log: an entry whose `done` was called with success survives a crash.
///
/// Clones share it. Dropping the last one closes the log as [`Wal::close`].
#[derive(Debug, Clone)]
pub struct Wal {
    inner: Arc<Inner>,
}

struct Inner {
    shared: Arc<Shared>,
    threads: Mutex<Threads>,
}

#[derive(Default)]
struct Threads {
    writer: Option<JoinHandle<()>>,
    filler: Option<JoinHandle<()>>,
    eraser: Option<JoinHandle<()>>,
}

impl Wal {
    /// Opens the log in `dir`, or creates one, and starts its thread.
    ///
    /// Calls `replay` with every entry that is not released, in order, before it returns. The
    /// caller must make sure that no other process uses `dir`.
    ///
    /// # Errors
    /// [`WalOpenError`]. Damage is not an error: see [`WalOpened::damage`].
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        config: WalConfig,
        replay: &mut dyn FnMut(Replayed<'_>) -> io::Result<()>,
    ) -> Result<(Self, WalOpened), WalOpenError> {
        let Opened { shared, driver, shape, report } = open::open(&disk, dir, &config, replay)?;
        let idle_mark = Duration::from_millis(u64::from(config.idle_mark_ms));
        let writer = spawn(dir, "wal", move || Threaded::run(driver, idle_mark))?;
        let mut filler = None;
        if !shared.is_whole() {
            let shared = Arc::clone(&shared);
            let folder = dir.to_path_buf();
            let work = move || fill::run(&*disk, &folder, &shape, &shared);
            filler = Some(spawn(dir, "wal-fill", work)?);
        }
        let of_eraser = Arc::clone(&shared);
        let eraser = spawn(dir, "wal-erase", move || of_eraser.eraser.run())?;
        let threads = Threads { writer: Some(writer), filler, eraser: Some(eraser) };
        Ok((Self { inner: Arc::new(Inner { shared, threads: Mutex::new(threads) }) }, report))
    }

    /// As [`Wal::open`], but without threads: [`WalDriver`] takes every step. For the seeded
    /// simulation.
    ///
    /// # Errors
    /// As [`Wal::open`].
    pub fn open_inline(
        disk: Arc<dyn Disk>,
        dir: &Path,
        config: WalConfig,
        replay: &mut dyn FnMut(Replayed<'_>) -> io::Result<()>,
    ) -> Result<(Self, WalDriver, WalOpened), WalOpenError> {
        let Opened { shared, driver, shape, report } = open::open(&disk, dir, &config, replay)?;
        let inner = Inner { shared: Arc::clone(&shared), threads: Mutex::new(Threads::default()) };
        let driver = WalDriver { driver, shared, shape, disk, dir: dir.to_path_buf() };
        Ok((Self { inner: Arc::new(inner) }, driver, report))
    }

    /// Queues an entry; `done` is called when it is durable or has failed. Never waits.
    ///
    /// Entries are written, replayed, and reported to `done` in the order of these calls.
    ///
    /// # Errors
    /// [`AppendRefused`]; `done` is not called then.
    ///
    /// # Panics
    /// When the entry's kind is below [`KIND_FIRST`](super::KIND_FIRST).
    pub fn append(&self, entry: Entry, done: Done) -> Result<(), AppendRefused> {
        self.append_over(entry, Completion::new(done), 0)
    }

    /// As [`Wal::append`] for a few small entries, which are queued in one step so that they do not
    /// take a group each. The limit of the queue does not apply to them.
    ///
    /// # Errors
    /// [`AppendRefused`]; no entry is queued then, and no `done` is called.
    pub fn append_together(&self, entries: Vec<(Entry, Done)>) -> Result<(), AppendRefused> {
        for (entry, _) in &entries {
            self.admit(entry, 0, usize::MAX)?;
        }
        let entries = entries.into_iter().map(|(entry, done)| (entry, Completion::new(done)));
        self.append_admitted(entries.collect()).map_err(|(failed, _)| AppendRefused::Failed(failed))
    }

    /// As [`Wal::append`], with `over_bytes` more room in the queue.
    pub(crate) fn append_over(
        &self,
        entry: Entry,
        done: Completion,
        over_bytes: usize,
    ) -> Result<(), AppendRefused> {
        self.inner.shared.append(entry, done, over_bytes)
    }

    /// Checks that [`Wal::append_over`] would take the entry if `elsewhere` more bytes were queued.
    pub(crate) fn admit(
        &self,
        entry: &Entry,
        elsewhere: usize,
        over_bytes: usize,
    ) -> Result<(), AppendRefused> {
        self.inner.shared.admit(entry, elsewhere, over_bytes)
    }

    /// Queues entries whose size [`Wal::admit`] has checked. Returns them if the log has stopped.
    pub(crate) fn append_admitted(&self, entries: Entries) -> Result<(), (WalFailed, Entries)> {
        self.inner.shared.append_admitted(entries)
    }

    /// The size of the largest entry, which is nearly that of a file.
    pub(crate) fn entry_bytes_max(&self) -> usize {
        self.inner.shared.entry_bytes_max
    }

    /// Releases all groups below `below`: they are not replayed again, and their files may be
    /// overwritten.
    ///
    /// Groups that are not durable yet are never released. After a crash a few released groups may
    /// be replayed once more.
    pub fn release(&self, below: Lsn) {
        self.inner.shared.release(below);
    }

    /// Overwrites all groups so far with zeros, in the background, once they are released and two
    /// later groups record that. The request ends with the process.
    pub fn erase(&self) {
        self.inner.shared.eraser.request();
    }

    /// How far [`Wal::erase`] has come.
    pub fn erasure(&self) -> Erasure {
        self.inner.shared.eraser.erasure()
    }

    /// Whether an erasure needs more groups to be written and released.
    pub(crate) fn erasure_waits(&self) -> bool {
        self.inner.shared.eraser.waits()
    }

    /// The log's counters.
    #[must_use]
    pub fn stats(&self) -> WalStats {
        self.inner.shared.stats()
    }

    /// The time of a flush, if the disk is slow and serves flushes side by side.
    pub(crate) fn overlapping_flush(&self) -> Option<Duration> {
        self.inner.shared.seen.lock().overlapping_flush
    }

    /// Creates all files now, instead of when they are needed.
    pub fn make_all_files(&self) {
        self.inner.shared.filler.begin();
    }

    /// The bytes of files that are not created yet, and will be taken from the free space.
    pub(crate) fn unmade_bytes(&self) -> u64 {
        self.inner.shared.unmade_bytes()
    }

    /// Why the log has stopped, if it has.
    #[must_use]
    pub fn failed(&self) -> Option<WalFailed> {
        self.inner.shared.failed()
    }

    /// Closes the log: refuses new entries, and returns when the queued ones are durable. Entries
    /// that a full ring cannot take fail.
    pub fn close(self) {
        self.inner.close();
    }
}

impl Inner {
    fn close(&self) {
        self.shared.close();
        self.shared.filler.stop();
        self.shared.eraser.stop();
        let Threads { writer, filler, eraser } = std::mem::take(&mut *self.threads.lock());
        for ended in [writer, filler, eraser].into_iter().flatten() {
            join(ended);
        }
    }
}

/// Waits for a thread, unless it is the current one: the last handle may be dropped in a `done`.
fn join(handle: JoinHandle<()>) {
    let own: ThreadId = thread::current().id();
    if handle.thread().id() != own && handle.join().is_err() {
        tracing::error!("a thread of the write-ahead log panicked");
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.close();
    }
}

impl fmt::Debug for Inner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wal").field("stats", &self.shared.stats()).finish_non_exhaustive()
    }
}

fn spawn(
    dir: &Path,
    name: &str,
    work: impl FnOnce() + Send + 'static,
) -> Result<JoinHandle<()>, WalOpenError> {
    let spawned = thread::Builder::new().name(name.to_owned()).spawn(work);
    spawned.map_err(super::find::failed("starting a thread for", dir))
}

/// One step of a WAL without threads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WalStep {
    /// Begin a group with the queued entries.
    Begin,
    /// Wait for the disk and report durable entries.
    Complete,
    /// Create the next file.
    Fill,
    /// Write the mark of an idle log.
    Mark,
}

/// Drives a WAL without threads, one step at a time.
pub struct WalDriver {
    driver: Driver,
    shared: Arc<Shared>,
    shape: Shape,
    disk: Arc<dyn Disk>,
    dir: PathBuf,
}

impl WalDriver {
    /// Takes the next step that is possible; returns whether there was one.
    pub fn step(&mut self) -> bool {
        [WalStep::Begin, WalStep::Complete, WalStep::Fill, WalStep::Mark]
            .into_iter()
            .any(|step| self.take(step))
    }

    /// Takes this step; returns whether it was possible.
    pub fn take(&mut self, step: WalStep) -> bool {
        if self.driver.has_failed() {
            return false;
        }
        match step {
            WalStep::Begin => self.driver.begin().is_ok(),
            WalStep::Complete => {
                let waits = self.driver.in_flight() > 0;
                if waits {
                    self.driver.complete(None);
                }
                waits
            }
            WalStep::Fill => {
                !self.shared.is_whole()
                    && fill::make_next(&*self.disk, &self.dir, &self.shape, &self.shared, &|_| true)
                        .is_ok()
            }
            WalStep::Mark => self.driver.begin_mark(),
        }
    }

    /// Erases a few pages for [`Wal::erase`]; returns whether that was possible.
    pub fn erase(&mut self) -> bool {
        self.shared.eraser.erase_next(3 * ALIGN_BYTES as u64).unwrap_or(false)
    }
}

impl fmt::Debug for WalDriver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WalDriver").field("dir", &path_of(&self.dir, 0)).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        disk::SimDisk,
        wal::{EntryHead, KIND_FIRST},
    };

    #[test]
    fn files_are_created_without_pauses_only_while_the_log_waits_for_them() {
        let config = WalConfig { file_bytes: 64 << 10, ..WalConfig::small() };
        let disk = Arc::new(SimDisk::new(1));
        let (wal, mut driver, _) =
            Wal::open_inline(disk, Path::new("/wal"), config, &mut |_| Ok(())).unwrap();
        let piece = Duration::from_millis(10);
        assert_eq!(driver.shared.filler.pause(piece), piece, "nothing is appended");

        let body = vec![7; 40 << 10].into();
        let entry = Entry { kind: KIND_FIRST, head: EntryHead::new(&[]), body };
        wal.append(entry, Box::new(|_durable| {})).unwrap();
        assert!(!driver.take(WalStep::Begin), "only a quarter of the first file is ready");
        assert_eq!(driver.shared.filler.pause(piece), Duration::ZERO);

        while driver.take(WalStep::Fill) {}
        assert!(driver.take(WalStep::Begin));
        assert_eq!(driver.shared.filler.pause(piece), piece, "all files exist");
    }
}
