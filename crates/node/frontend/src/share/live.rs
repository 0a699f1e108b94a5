//! A queue at its leader, with the fetches that wait for it. It lasts as long as the leadership, so a
//! roll changes nothing.

use std::{
    collections::VecDeque,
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
    partition::{Partition, read::FetchFailure, registry::Unavailable},
};
use walrus_queues::{Isolation, Now, Queue, Rules, Saved};
use walrus_types::Offset;

use crate::codes::Refusal;

/// After the wait for the holders, a planned move has this long until deliveries go on here.
const MOVE_MAX: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Live {
    broker: Arc<Broker>,
    pub group: Arc<str>,
    pub partition: Arc<Partition>,
    inner: Mutex<Inner>,
    /// Tells its task of a new serial, another deadline, or the first fetch in line.
    pub changed: watch::Sender<()>,
    pub progress: watch::Sender<Progress>,
    /// The mean of the last read, which decides the size of the next one.
    pub record_bytes: AtomicU64,
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    pub claim: Option<u64>,
    /// The serial that the coordinator has committed.
    pub saved: Option<u64>,
    pub is_over: bool,
    /// Why the claim or the last write has failed.
    pub unsaved: Option<Refusal>,
    /// Why dead letters are not written.
    pub unwritten: Option<String>,
}

#[derive(Debug)]
struct Inner {
    /// `None` before the claim and after the end.
    queue: Option<Queue>,
    /// With the version of the metadata that they are from.
    rules: (u64, Rules),
    /// Only the first is woken. When it leaves, the next one is.
    line: VecDeque<Arc<Notify>>,
    paused_until: Instant,
    used_at: Instant,
}

/// A fetch in the line of a queue.
pub(crate) struct Place {
    pub live: Arc<Live>,
    news: Arc<Notify>,
}

impl Live {
    pub(super) fn new(
        broker: &Arc<Broker>,
        group: &Arc<str>,
        partition: Arc<Partition>,
    ) -> Arc<Self> {
        let now = Instant::now();
        let inner = Inner {
            queue: None,
            rules: Default::default(),
            line: VecDeque::new(),
            paused_until: now,
            used_at: now,
        };
        Arc::new(Self {
            broker: Arc::clone(broker),
            group: Arc::clone(group),
            partition,
            inner: Mutex::new(inner),
            changed: watch::Sender::default(),
            progress: watch::Sender::default(),
            record_bytes: AtomicU64::new(1 << 10),
        })
    }

    /// Runs an event; `None` before the claim and after the end.
    pub(crate) fn with<T>(&self, event: impl FnOnce(&mut Queue, &Now<'_>) -> T) -> Option<T> {
        self.locked(|queue, now| Some(event(queue.as_mut()?, now)))
    }

    fn locked<T>(
        &self,
        event: impl FnOnce(&mut Option<Queue>, &Now<'_>) -> Option<T>,
    ) -> Option<T> {
        let Inner { queue, rules: (version, rules), line, paused_until, .. } =
            &mut *self.inner.lock();
        let marks = self.partition.marks();
        let metadata = self.broker.metadata();
        let clock = self.broker.clock;
        if *version != metadata.applied() {
            (*version, *rules) =
                (metadata.applied(), self.broker.settings.group(&self.group).queues);
        }
        let start = metadata.partition(self.partition.id())?.log_start().max(marks.log_start);
        let end = match rules.isolation {
            _ if Instant::now() < *paused_until => Offset::ZERO,
            Isolation::Committed => marks.last_stable,
            Isolation::Uncommitted => marks.high_watermark,
        };
        let now = Now {
            uptime: clock.uptime(),
            wall: clock.now(),
            rules,
            readable: start..end.max(start),
            epoch: marks.epoch,
        };
        let outlook =
            |queue: &Option<Queue>| queue.as_ref().map(|it| (it.serial(), it.deadline(&now)));
        let before = outlook(queue);
        let done = event(queue, &now);
        if outlook(queue) != before {
            self.changed.send_replace(());
        }
        if let (Some(first), Some(queue)) = (line.front(), queue)
            && !queue.wanted(&now).is_empty()
        {
            first.notify_one();
        }
        done
    }

    /// The first write stores a cut, and the epoch of this leader.
    pub(crate) fn load(&self, claim: u64, saved: &Saved) {
        self.locked(|queue, now| Some(queue.insert(Queue::load(saved, now)).touch()));
        self.progress.send_modify(|it| (it.claim, it.saved) = (Some(claim), Some(0)));
    }

    pub(super) fn end(&self) {
        let mut inner = self.inner.lock();
        inner.queue = None;
        for it in &inner.line {
            it.notify_one();
        }
        self.progress.send_modify(|it| it.is_over = true);
    }

    pub(crate) fn leads(&self) -> Result<(), FetchFailure> {
        if self.broker.is_draining() || self.partition.is_closed() {
            return Err(Unavailable::NotLeader.into());
        }
        Ok(self.partition.check_lease()?)
    }

    /// Waits until the coordinator has committed `serial`, or the claim for 0. False if the queue
    /// ends before.
    pub(crate) async fn saves(&self, serial: u64) -> bool {
        self.inner.lock().used_at = Instant::now();
        let mut progress = self.progress.subscribe();
        progress
            .wait_for(|it| it.is_over || it.saved >= Some(serial))
            .await
            .is_ok_and(|it| it.saved >= Some(serial))
    }

    pub(crate) fn unused_for(&self) -> Duration {
        let inner = self.inner.lock();
        if inner.line.is_empty() { inner.used_at.elapsed() } else { Duration::ZERO }
    }

    pub(crate) fn waiting(&self) -> usize {
        self.inner.lock().line.len()
    }

    pub(crate) fn line_up(self: Arc<Self>, news: &Arc<Notify>) -> Place {
        let mut inner = self.inner.lock();
        inner.line.push_back(Arc::clone(news));
        if inner.line.len() == 1 {
            self.changed.send_replace(());
        }
        drop(inner);
        Place { live: self, news: Arc::clone(news) }
    }

    pub(super) async fn settle(&self, limit: Duration) {
        self.inner.lock().paused_until = Instant::now() + limit + MOVE_MAX;
        let mut changed = self.changed.subscribe();
        let settled = async {
            while self.with(|it, _| it.runs().iter().any(|run| run.holder().is_some()))? {
                changed.changed().await.ok()?;
            }
            Some(self.saves(self.with(|it, _| it.serial())?).await)
        };
        if timeout(limit, settled).await.is_err() {
            tracing::info!(group = &*self.group, partition = %self.partition.id(), "the leader moves while members hold records; these are delivered again");
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut inner = self.live.inner.lock();
        if let Some(at) = inner.line.iter().position(|it| Arc::ptr_eq(it, &self.news)) {
            inner.line.remove(at);
        }
        inner.used_at = Instant::now();
        drop(inner);
        self.live.with(|_, _| ());
    }
}
