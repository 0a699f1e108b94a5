//! An idle log with a single writer is written by that writer. That saves waking the log's thread,
//! and being woken by it.
//!
//! ```text
//!  Caller::run:  appends ──> not woken yet ──> at the end: write, flush, `done`   or wake the thread
//! ```
//!
//! The caller blocks for one flush. So it does this only after a quick flush, and only while the
//! log's thread watches: that reports a flush which hangs. One caller of a process blocks at a time.

use std::{
    cell::RefCell,
    fmt,
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;

/// The log's thread checks for a hanging flush this often while entries keep coming.
pub(super) const WATCH: Duration = Duration::from_millis(5);

pub(super) type OnHang = Arc<dyn Fn() + Send + Sync>;

/// A log as its callers see it.
pub(super) trait Log: Send + Sync {
    /// Writes what is queued; returns whether nothing is left for the log's thread.
    fn write(&self, on_hang: &OnHang) -> bool;
    /// Wakes the log's thread.
    fn wake(&self);
}

/// One writer, such as a connection.
pub struct Caller {
    id: u64,
    on_hang: OnHang,
    turn: &'static WriteTurn,
}

/// Of the callers that share this, one blocks for a flush at a time.
#[derive(Debug, Default)]
pub struct WriteTurn {
    is_taken: AtomicBool,
}

/// The [`Caller::run`] of this thread.
struct Run {
    id: u64,
    /// The log that it has appended to, and not woken.
    log: Option<Arc<dyn Log>>,
    /// Whether the caller may write that log itself, instead of waking the log's thread.
    writes: bool,
}

thread_local!(static RUN: RefCell<Option<Run>> = const { RefCell::new(None) });

impl Caller {
    /// Another thread calls `on_hang` when this caller has waited for a flush for 5 to 10 ms.
    pub fn new(on_hang: impl Fn() + Send + Sync + 'static) -> Self {
        static OF_PROCESS: WriteTurn = WriteTurn { is_taken: AtomicBool::new(false) };
        Self::with_turn(&OF_PROCESS, on_hang)
    }

    /// As [`Caller::new`], for a process that has several runtimes, each with a turn of its own.
    pub fn with_turn(turn: &'static WriteTurn, on_hang: impl Fn() + Send + Sync + 'static) -> Self {
        static NEXT: AtomicU64 = AtomicU64::new(1);
        Self { id: NEXT.fetch_add(1, Ordering::Relaxed), on_hang: Arc::new(on_hang), turn }
    }

    /// Runs `work`, which must be short. What it appends to an idle log shares one flush after it,
    /// and the `done` of that may be called before this returns.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        RUN.set(Some(Run { id: self.id, log: None, writes: true }));
        let _end = End(self);
        work()
    }

    /// The current [`Caller::run`] has started work that must not wait for its flush.
    pub fn must_not_block() {
        RUN.with_borrow_mut(|run| {
            if let Some(run) = run {
                run.writes = false;
            }
        });
    }
}

/// Ends a run, also one that panics.
struct End<'a>(&'a Caller);

impl Drop for End<'_> {
    fn drop(&mut self) {
        let Some(Run { log: Some(log), writes, .. }) = RUN.take() else { return };
        let Caller { on_hang, turn, .. } = self.0;
        let has_turn =
            writes && !std::thread::panicking() && !turn.is_taken.swap(true, Ordering::Acquire);
        let is_written = has_turn && log.write(on_hang);
        if !is_written {
            log.wake();
        }
        if has_turn {
            turn.is_taken.store(false, Ordering::Release);
        }
    }
}

impl fmt::Debug for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").field("id", &self.id).finish_non_exhaustive()
    }
}

/// What one log knows of its callers.
#[derive(Default)]
pub(super) struct Callers {
    pub(super) log: OnceLock<Weak<dyn Log>>,
    /// Whether the log's thread is sleeping, which it does for [`WATCH`] at most.
    pub(super) is_watched: AtomicBool,
    /// The id of the caller that has appended last, or 0 after an append outside of a run.
    last: AtomicU64,
    /// The `on_hang` of the caller that is writing.
    pub(super) writing: Mutex<Option<OnHang>>,
}

impl Callers {
    /// Records an append, and returns whether the current run will write it or wake the log's thread.
    /// An append is eligible if it is small and the log waits to be woken.
    pub(super) fn take_over(&self, is_eligible: bool) -> bool {
        RUN.with_borrow_mut(|run| {
            let id = run.as_ref().map_or(0, |run| run.id);
            let is_alone = self.last.swap(id, Ordering::Relaxed) == id;
            let Some(run) = run else { return false };
            if !is_eligible {
                return false;
            }
            let Some(log) = self.log.get().and_then(Weak::upgrade) else { return false };
            run.writes &= is_alone;
            Arc::ptr_eq(run.log.get_or_insert_with(|| Arc::clone(&log)), &log)
        })
    }

    /// Reports to the caller that is writing that its flush hangs. The log's thread calls this.
    pub(super) fn report_hang(&self) {
        let on_hang = self.writing.lock().clone();
        if let Some(on_hang) = on_hang {
            on_hang();
        }
    }
}
