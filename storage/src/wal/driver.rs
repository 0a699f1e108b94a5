//! Carries out the decisions of `core.rs`: packs groups, writes them, and calls `done` for durable
//! entries.
//!
//! The log's thread uses it, a caller while that rests (`caller.rs`), or a test step by step.

use std::{
    collections::VecDeque,
    io,
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use walrus_types::wakes;

use super::{
    Completion, Lsn, WalFailed, WalFault,
    caller::{Log, OnHang, WATCH},
    core::{Blocked, Core, NextGroup},
    format,
    overlap::{Overlap, SLOW_FLUSH, Start},
    ring::path_of,
    shared::{Shared, Waiting},
};
use crate::{
    disk::{AlignedBuffer, GroupWriter, GroupWritten, SMALL_GROUP_BYTES},
    planted,
};

/// Larger groups get a buffer of huge pages, which takes all its memory at once.
const SMALL_BYTES: usize = 128 << 10;

/// A group in flight, with the `done` of each entry.
struct Flight {
    lsn: Lsn,
    file: u32,
    at: u64,
    bytes: u64,
    /// The group records those below as released.
    released: Lsn,
    dones: Vec<Completion>,
    begun: Instant,
}

/// The group that became durable last.
#[derive(Clone, Copy, Default)]
struct LastGroup {
    entries: usize,
    flush_time: Duration,
}

/// Why no further group begins now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Pause {
    /// No entry waits.
    Idle,
    /// Entries wait for the disk, or for room in the ring.
    Blocked,
    /// The next group keeps its distance to the last one.
    For(Duration),
}

/// Drives one log.
pub(crate) struct Driver {
    shared: Arc<Shared>,
    core: Core,
    writer: Box<dyn GroupWriter>,
    dir: PathBuf,
    /// The length of a reusable buffer. A group with a larger entry gets its own buffer.
    buffer_bytes: usize,
    /// Idle buffers: those for small groups, and those of `buffer_bytes`.
    buffers: [Vec<AlignedBuffer>; 2],
    /// Entries from the queue that are not in a group yet.
    waiting: VecDeque<Waiting>,
    flights: VecDeque<Flight>,
    finished: Vec<GroupWritten>,
    failed: Option<WalFailed>,
    overlap: Overlap,
    last_group: LastGroup,
    idle_since: Instant,
}

/// A driver with a thread. While that rests, a caller may use the driver.
pub(super) struct Threaded {
    shared: Arc<Shared>,
    driver: Mutex<Driver>,
}

impl Threaded {
    /// Runs on the log's thread until the log is closed or fails.
    pub(super) fn run(driver: Driver, idle_mark: Duration) {
        let log = Arc::new(Self { shared: Arc::clone(&driver.shared), driver: Mutex::new(driver) });
        let _ender = Ender(&log.shared);
        log.shared.callers.log.get_or_init(|| Arc::<Self>::downgrade(&log));
        loop {
            let mut driver = log.driver.try_lock_for(WATCH).unwrap_or_else(|| {
                log.shared.callers.report_hang();
                log.driver.lock()
            });
            let Some(rest) = driver.work(idle_mark) else { return };
            let watches = driver.last_group.entries > 0 && driver.idle_since.elapsed() < WATCH;
            drop(driver);
            log.shared.rest(Some(if watches { rest.min(WATCH) } else { rest }), watches);
        }
    }
}

impl Log for Threaded {
    fn write(&self, on_hang: &OnHang) -> bool {
        let Some(mut driver) = self.driver.try_lock() else { return false };
        // Only the log's thread may begin groups that overlap.
        let is_quick =
            driver.last_group.flush_time < SLOW_FLUSH && driver.overlap.flush_time().is_none();
        if !is_quick || !self.shared.callers.is_watched.load(Ordering::SeqCst) {
            return false;
        }
        let _ender = Ender(&self.shared);
        *self.shared.callers.writing.lock() = Some(Arc::clone(on_hang));
        if let Ok(plan) = driver.plan()
            && plan.bytes <= SMALL_GROUP_BYTES as u64
        {
            driver.write(plan);
        }
        while driver.in_flight() > 0 && !driver.has_failed() {
            driver.complete(None);
        }
        *self.shared.callers.writing.lock() = None;
        !driver.has_failed() && driver.waiting.is_empty() && self.shared.request_wake()
    }

    fn wake(&self) {
        self.shared.wake();
    }
}

/// Stops the log if the thread that drives it panics.
struct Ender<'a>(&'a Shared);

impl Drop for Ender<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.refuse(WalFault::Panicked);
        }
    }
}

impl Driver {
    pub(crate) fn new(
        shared: Arc<Shared>,
        core: Core,
        writer: Box<dyn GroupWriter>,
        dir: PathBuf,
        buffer_bytes: usize,
    ) -> Self {
        Self {
            shared,
            core,
            writer,
            dir,
            buffer_bytes,
            buffers: Default::default(),
            waiting: VecDeque::new(),
            flights: VecDeque::new(),
            finished: Vec::new(),
            failed: None,
            overlap: Overlap::default(),
            last_group: LastGroup::default(),
            idle_since: Instant::now(),
        }
    }

    /// Works until nothing is in flight. Returns how long the log may rest then, unless it is closed or
    /// has failed.
    fn work(&mut self, idle_mark: Duration) -> Option<Duration> {
        loop {
            let pause = self.begin_all();
            if self.failed.is_some() {
                return None;
            }
            if pause == Pause::Idle && !self.shared.request_wake() {
                continue;
            }
            if self.core.in_flight() > 0 {
                let at_most = if let Pause::For(time) = pause { Some(time) } else { None };
                self.complete(at_most);
                continue;
            }
            let closing = self.shared.is_closing();
            let mark_in =
                self.core.plan_mark().map(|_| idle_mark.saturating_sub(self.idle_since.elapsed()));
            match mark_in {
                Some(time) if closing || time.is_zero() => {
                    self.begin_mark();
                }
                None if closing => {
                    self.end(self.shared.refuse(WalFault::Closed));
                    return None;
                }
                time => return Some(time.unwrap_or(Duration::MAX)),
            }
        }
    }

    /// Begins groups until none can begin, and returns why.
    fn begin_all(&mut self) -> Pause {
        loop {
            let plan = match self.plan() {
                Ok(plan) => plan,
                Err(Blocked::Idle) => return Pause::Idle,
                Err(_) => return Pause::Blocked,
            };
            let since_last = self.flights.back().map_or(Duration::MAX, |last| last.begun.elapsed());
            let is_full = plan.entries < self.waiting.len();
            match self.overlap.start(self.flights.len(), since_last, is_full) {
                Start::Now => self.write(plan),
                Start::After(time) => return Pause::For(time),
                Start::AfterFlush => return Pause::Blocked,
            }
        }
    }

    /// Takes the queued entries and begins one group.
    pub(crate) fn begin(&mut self) -> Result<(), Blocked> {
        self.plan().map(|plan| self.write(plan))
    }

    fn plan(&mut self) -> Result<NextGroup, Blocked> {
        self.shared.take(&mut self.waiting);
        self.core.release(self.shared.released());
        self.open_files();
        let sizes = self.waiting.iter().map(|waiting| format::entry_bytes(&waiting.entry));
        let planned = self.core.plan(sizes);
        self.shared.filler.set_urgent(planned == Err(Blocked::Filling) || self.core.runs_short());
        self.shared.seen.lock().stats.ring_full = planned == Err(Blocked::RingFull);
        planned
    }

    /// Begins a mark if it would record anything new; returns whether it did.
    pub(crate) fn begin_mark(&mut self) -> bool {
        self.core.release(self.shared.released());
        // An idle log needs only the buffer for its mark.
        self.buffers[0].truncate(1);
        self.buffers[1].clear();
        self.show();
        let planned = self.core.plan_mark();
        if let Some(plan) = planned {
            self.write(plan);
        }
        planned.is_some()
    }

    fn write(&mut self, plan: NextGroup) {
        let begun = self.core.begin(plan);
        let bytes = usize::try_from(plan.bytes).expect("a file is at most 1 GiB");
        let mut buffer = self.buffer(bytes);
        let entries = self.waiting.range(..plan.entries).map(|waiting| &waiting.entry);
        let header = format::encode(&mut buffer, begun.header, entries);
        assert_eq!(u64::from(header.bytes), plan.bytes, "a group has the planned length");
        let entries_bytes = header.used as usize - format::HEADER_BYTES;
        self.shared.packed(entries_bytes);
        let dones = self.waiting.drain(..plan.entries).map(|waiting| waiting.done).collect();
        let lsn = header.lsn;
        let flight = Flight {
            lsn,
            file: begun.file,
            at: begun.at,
            bytes: plan.bytes,
            released: header.released,
            dones,
            begun: Instant::now(),
        };
        if self.flights.is_empty() {
            self.shared.seen.lock().oldest_flush = Some(flight.begun);
        }
        self.flights.push_back(flight);
        if planted::is("ack-before-flush") {
            let flight = self.flights.back_mut().expect("it was just pushed");
            for done in std::mem::take(&mut flight.dones) {
                done.report(Ok(lsn));
            }
        }
        self.shared.eraser.writing(lsn, begun.file, begun.at..begun.at + plan.bytes);
        let started = self.writer.submit(lsn.0, begun.file as usize, buffer, bytes, begun.at);
        if let Err(source) = started {
            self.write_failed(lsn, source);
        }
    }

    /// Waits for the disk or a wake-up, and calls `done` for durable entries.
    pub(crate) fn complete(&mut self, at_most: Option<Duration>) {
        let mut finished = std::mem::take(&mut self.finished);
        if let Err(source) = self.writer.wait(&mut finished, at_most) {
            self.fail(WalFault::Wait(source));
        }
        let any = !finished.is_empty();
        for GroupWritten { ticket, buffer, result } in finished.drain(..) {
            if buffer.len() <= self.buffer_bytes {
                self.buffers[usize::from(buffer.len() > SMALL_BYTES)].push(buffer);
            }
            match result {
                _ if self.failed.is_some() => {}
                Ok(()) => self.written(Lsn(ticket)),
                Err(source) => self.write_failed(Lsn(ticket), source),
            }
        }
        self.finished = finished;
        if any {
            self.idle_since = Instant::now();
        }
    }

    fn written(&mut self, lsn: Lsn) {
        if planted::is("ack-out-of-order")
            && let Some(flight) = self.flights.iter_mut().find(|flight| flight.lsn == lsn)
        {
            for done in std::mem::take(&mut flight.dones) {
                done.report(Ok(lsn));
            }
        }
        let durable = self.core.written(lsn);
        while self.flights.front().is_some_and(|flight| flight.lsn <= durable) {
            let flight = self.flights.pop_front().expect("it was just seen");
            {
                let mut seen = self.shared.seen.lock();
                seen.oldest_flush = self.flights.front().map(|flight| flight.begun);
                seen.stats.groups += 1;
                seen.stats.entries += flight.dones.len() as u64;
                seen.stats.bytes += flight.bytes;
                seen.stats.flush.record(flight.begun.elapsed());
            }
            self.show();
            self.shared.eraser.durable(flight.released);
            self.last_group =
                LastGroup { entries: flight.dones.len(), flush_time: flight.begun.elapsed() };
            self.adapt_to(self.last_group.flush_time);
            wakes::together(|| {
                for done in flight.dones {
                    done.report(Ok(flight.lsn));
                }
            });
        }
    }

    fn adapt_to(&mut self, flush_time: Duration) {
        if !self.writer.can_overlap() {
            return;
        }
        let before = self.overlap.flush_time();
        self.overlap.flushed(flush_time);
        let now = self.overlap.flush_time();
        if before.is_none() && now.is_some() {
            walrus_types::rare::Branch::WalFlushesOverlap.reached();
        }
        if now != before {
            self.writer.set_overlap(now.is_some());
            self.shared.seen.lock().overlapping_flush = now;
        }
    }

    /// Updates the counters.
    pub(crate) fn show(&self) {
        let stats = &mut self.shared.seen.lock().stats;
        stats.durable = self.core.durable();
        stats.next = self.core.next();
        stats.released = self.core.released();
        stats.oldest = self.core.oldest();
        stats.ring_used_bytes = self.core.used_bytes();
        stats.files_ready = self.core.files_ready();
        stats.settled = self.core.is_settled();
    }

    fn write_failed(&mut self, lsn: Lsn, source: io::Error) {
        let flight = self.flights.iter().find(|flight| flight.lsn == lsn);
        let (file, at) = flight.map_or((0, 0), |flight| (flight.file, flight.at));
        self.fail(WalFault::Write { lsn, file: path_of(&self.dir, file), at, source });
    }

    /// Stops the log for good: no other group is written or becomes durable.
    fn fail(&mut self, fault: WalFault) {
        self.core.failed();
        let failed = self.shared.refuse(fault);
        if self.failed.is_none() {
            walrus_types::rare::Branch::WalFailed.reached();
            tracing::error!(error = %failed, "the write-ahead log failed");
        }
        self.failed = Some(failed.clone());
        self.end(failed);
    }

    /// Calls `done` with the error for all remaining entries, in order.
    fn end(&mut self, failed: WalFailed) {
        self.shared.take(&mut self.waiting);
        self.shared.seen.lock().oldest_flush = None;
        let under_way = self.flights.drain(..).flat_map(|flight| flight.dones);
        let waiting = self.waiting.drain(..).map(|waiting| {
            self.shared.packed(format::entry_bytes(&waiting.entry));
            waiting.done
        });
        for done in under_way.chain(waiting) {
            done.report(Err(failed.clone()));
        }
    }

    /// Opens files that were created in the meantime.
    fn open_files(&mut self) {
        self.core.first_is_ready(self.shared.first_made());
        for file in self.core.files_ready()..self.shared.files_made() {
            let path = path_of(&self.dir, file);
            match self.writer.add_file(&path) {
                Ok(()) => {
                    self.core.files_are_ready(file + 1);
                    self.show();
                }
                Err(source) => {
                    self.fail(WalFault::Fill { file: path, source });
                    return;
                }
            }
        }
    }

    fn buffer(&mut self, bytes: usize) -> AlignedBuffer {
        if bytes > self.buffer_bytes {
            return AlignedBuffer::zeroed(bytes);
        }
        if bytes > SMALL_BYTES {
            return self.buffers[1].pop().unwrap_or_else(|| AlignedBuffer::huge(self.buffer_bytes));
        }
        let small = SMALL_BYTES.min(self.buffer_bytes);
        self.buffers[0].pop().unwrap_or_else(|| AlignedBuffer::zeroed(small))
    }

    pub(crate) fn in_flight(&self) -> usize {
        self.core.in_flight()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.failed.is_some()
    }
}
