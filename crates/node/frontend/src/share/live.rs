//! A queue at its leader, with the fetches that wait for it.
//!
//! It lasts as long as the leadership, so a roll changes nothing. Each change of the queue raises
//! its serial, and `task.rs` reports which serial the coordinator has committed.

use std::{
    collections::VecDeque,
    ops::Range,
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, timeout},
};
use walrus_broker::{
    Broker,
    partition::{Marks, Partition, read::FetchFailure, registry::Unavailable},
};
use walrus_queues::{Isolation, Now, Queue, Rules, Saved};
use walrus_types::{Offset, UptimeMs};

use crate::codes::Refusal;

/// The time that a planned move of the leader has after the wait for acquired records. If it
/// takes longer, deliveries continue here.
const MOVE_MAX: Duration = Duration::from_secs(2);
/// The assumed size of a record before the first read.
const INITIAL_RECORD_BYTES: u64 = 1 << 10;

/// The queue of one share group for one partition that this node leads.
#[derive(Debug)]
pub(crate) struct LiveQueue {
    broker: Arc<Broker>,
    pub group: Arc<str>,
    pub partition: Arc<Partition>,
    state: Mutex<State>,
    /// Wakes the task of the queue for a new serial, a new deadline, or the first waiting fetch.
    pub changed: watch::Sender<()>,
    progress: watch::Sender<Progress>,
    /// The mean size of a record in the last read, which decides the size of the next read.
    pub record_bytes: AtomicU64,
}

/// What the task of the queue has achieved.
#[derive(Debug, Default)]
struct Progress {
    /// The number of the claim that the coordinator has granted.
    claim: Option<u64>,
    /// The serial that the coordinator has committed; `None` before the claim.
    saved_serial: Option<u64>,
    has_ended: bool,
    /// Why the claim or the last write has failed.
    save_failure: Option<Refusal>,
    /// Why dead letters are not written.
    letters_failure: Option<String>,
}

#[derive(Debug)]
struct State {
    /// `None` before the claim and after the end.
    queue: Option<Queue>,
    rules: Rules,
    /// The version of the metadata from which `rules` were read.
    rules_version: u64,
    /// The waiting fetches. Only the first is woken; when it leaves, the next one is.
    line: VecDeque<Arc<Notify>>,
    /// No records are delivered before this time, because the leader is about to move.
    paused_until: Instant,
    used_at: Instant,
}

/// A fetch in the line of a queue. It leaves the line when it is dropped.
pub(crate) struct WaitingFetch {
    pub live: Arc<LiveQueue>,
    wake: Arc<Notify>,
}

impl LiveQueue {
    pub(super) fn new(
        broker: &Arc<Broker>,
        group: &Arc<str>,
        partition: Arc<Partition>,
    ) -> Arc<Self> {
        let now = Instant::now();
        let state = State {
            queue: None,
            rules: Rules::default(),
            rules_version: 0,
            line: VecDeque::new(),
            paused_until: now,
            used_at: now,
        };
        Arc::new(Self {
            broker: Arc::clone(broker),
            group: Arc::clone(group),
            partition,
            state: Mutex::new(state),
            changed: watch::Sender::default(),
            progress: watch::Sender::default(),
            record_bytes: AtomicU64::new(INITIAL_RECORD_BYTES),
        })
    }

    /// Runs an event on the queue. Returns `None` before the claim and after the end.
    pub(crate) fn with_queue<T>(&self, event: impl FnOnce(&mut Queue, &Now<'_>) -> T) -> Option<T> {
        self.run_event(|queue, now| Some(event(queue.as_mut()?, now)))
    }

    /// Runs an event under the lock, and wakes the task and the first fetch if they have work.
    fn run_event<T>(
        &self,
        event: impl FnOnce(&mut Option<Queue>, &Now<'_>) -> Option<T>,
    ) -> Option<T> {
        let mut guard = self.state.lock();
        let state = &mut *guard;
        let marks = self.partition.marks();
        let metadata = self.broker.metadata();
        if state.rules_version != metadata.applied() {
            state.rules_version = metadata.applied();
            state.rules = self.broker.settings.group(&self.group).queues;
        }
        let log_start = metadata.partition(self.partition.id())?.log_start().max(marks.log_start);
        let readable = state.readable(log_start, &marks);
        let now = Now {
            uptime: self.broker.clock.uptime(),
            wall: self.broker.clock.now(),
            rules: &state.rules,
            readable,
            epoch: marks.epoch,
        };

        let agenda_before = Agenda::of(state.queue.as_ref(), &now);
        let result = event(&mut state.queue, &now);
        if Agenda::of(state.queue.as_ref(), &now) != agenda_before {
            self.changed.send_replace(());
        }
        if let Some(first_fetch) = state.line.front()
            && let Some(queue) = &state.queue
            && !queue.wanted(&now).is_empty()
        {
            first_fetch.notify_one();
        }
        result
    }

    /// Starts from the state that the coordinator has returned with a claim.
    pub(crate) fn load(&self, claim: u64, saved: &Saved) {
        self.run_event(|slot, now| {
            let queue = slot.insert(Queue::load(saved, now));
            // The first write stores the epoch of this leader, and a cut if there was one.
            Some(queue.touch())
        });
        self.progress.send_modify(|progress| {
            progress.claim = Some(claim);
            progress.saved_serial = Some(0);
        });
    }

    /// Drops the state of the queue, and wakes everything that waits for it.
    pub(crate) fn end(&self) {
        let mut state = self.state.lock();
        state.queue = None;
        for fetch in &state.line {
            fetch.notify_one();
        }
        self.progress.send_modify(|progress| progress.has_ended = true);
    }

    /// Fails unless this node still leads the partition and has its lease.
    pub(crate) fn check_leadership(&self) -> Result<(), FetchFailure> {
        if self.broker.is_draining() || self.partition.is_closed() {
            return Err(Unavailable::NotLeader.into());
        }
        Ok(self.partition.check_lease()?)
    }

    /// Waits until the coordinator has committed `serial`; for 0, until it has granted the claim.
    /// Returns false if the queue ends before that.
    pub(crate) async fn wait_until_saved(&self, serial: u64) -> bool {
        self.state.lock().used_at = Instant::now();
        let is_saved = |progress: &Progress| progress.saved_serial >= Some(serial);
        let mut updates = self.progress.subscribe();
        let last = updates.wait_for(|progress| progress.has_ended || is_saved(progress)).await;
        last.is_ok_and(|progress| is_saved(&progress))
    }

    pub(crate) fn set_saved(&self, serial: u64) {
        self.progress.send_modify(|progress| progress.saved_serial = Some(serial));
    }

    /// The number of the claim, once the coordinator has granted one.
    pub(crate) fn claim(&self) -> Option<u64> {
        self.progress.borrow().claim
    }

    /// Why the claim or the last write has failed.
    pub(crate) fn save_failure(&self) -> Option<Refusal> {
        self.progress.borrow().save_failure.clone()
    }

    pub(crate) fn set_save_failure(&self, failure: Option<Refusal>) {
        self.update_silently(|progress| progress.save_failure = failure);
    }

    /// Why dead letters are not written.
    pub(crate) fn letters_failure(&self) -> Option<String> {
        self.progress.borrow().letters_failure.clone()
    }

    pub(crate) fn set_letters_failure(&self, failure: Option<String>) {
        self.update_silently(|progress| progress.letters_failure = failure);
    }

    /// Changes a field that no request waits for, and therefore wakes none.
    fn update_silently(&self, update: impl FnOnce(&mut Progress)) {
        self.progress.send_if_modified(|progress| {
            update(progress);
            false
        });
    }

    /// The time since a request has last used the queue. It is zero while a fetch waits.
    pub(crate) fn unused_for(&self) -> Duration {
        let state = self.state.lock();
        if state.line.is_empty() { state.used_at.elapsed() } else { Duration::ZERO }
    }

    pub(crate) fn waiting_fetches(&self) -> usize {
        self.state.lock().line.len()
    }

    /// Puts a fetch at the end of the line. `wake` is notified when it is first and has records.
    pub(crate) fn join_line(self: Arc<Self>, wake: &Arc<Notify>) -> WaitingFetch {
        let mut state = self.state.lock();
        state.line.push_back(Arc::clone(wake));
        if state.line.len() == 1 {
            // The task watches the log for new records only while a fetch waits.
            self.changed.send_replace(());
        }
        drop(state);
        WaitingFetch { live: self, wake: Arc::clone(wake) }
    }

    /// Pauses deliveries, and waits for up to `limit` until no member holds records and the queue
    /// is saved. The next leader then delivers nothing twice.
    pub(super) async fn settle(&self, limit: Duration) {
        self.state.lock().paused_until = Instant::now() + limit + MOVE_MAX;
        if timeout(limit, self.wait_until_settled()).await.is_err() {
            tracing::info!(
                group = &*self.group,
                partition = %self.partition.id(),
                "the leader moves while members hold records; these are delivered again"
            );
        }
    }

    async fn wait_until_settled(&self) {
        let mut changed = self.changed.subscribe();
        loop {
            let Some(is_held) = self.with_queue(|queue, _| has_acquired_records(queue)) else {
                return;
            };
            if !is_held {
                break;
            }
            if changed.changed().await.is_err() {
                return;
            }
        }
        if let Some(serial) = self.with_queue(|queue, _| queue.serial()) {
            self.wait_until_saved(serial).await;
        }
    }
}

impl State {
    /// The offsets that members may acquire. There are none during a pause.
    fn readable(&self, log_start: Offset, marks: &Marks) -> Range<Offset> {
        if Instant::now() < self.paused_until {
            return log_start..log_start;
        }
        let end = match self.rules.isolation {
            Isolation::Committed => marks.last_stable,
            Isolation::Uncommitted => marks.high_watermark,
        };
        log_start..end.max(log_start)
    }
}

/// What the task of a queue acts on. It is woken when an event changes this.
#[derive(PartialEq)]
struct Agenda {
    serial: u64,
    deadline: Option<UptimeMs>,
}

impl Agenda {
    fn of(queue: Option<&Queue>, now: &Now<'_>) -> Option<Self> {
        queue.map(|queue| Self { serial: queue.serial(), deadline: queue.deadline(now) })
    }
}

fn has_acquired_records(queue: &Queue) -> bool {
    queue.runs().iter().any(|run| run.holder().is_some())
}

impl Drop for WaitingFetch {
    fn drop(&mut self) {
        let mut state = self.live.state.lock();
        if let Some(index) = state.line.iter().position(|wake| Arc::ptr_eq(wake, &self.wake)) {
            state.line.remove(index);
        }
        state.used_at = Instant::now();
        drop(state);
        // An empty event wakes the next fetch in the line if records are left for it.
        self.live.with_queue(|_, _| ());
    }
}
