//! The coordinator of the transactional ids in one partition of `__transaction_state`.
//!
//! A lock protects the state. Records are appended under it, so the log has the order of the
//! decisions. If an append fails, the state in memory is ahead of the log: the shard resigns, all
//! pending requests fail with `NOT_COORDINATOR`, and the partition is loaded again.

use std::{collections::VecDeque, pin::pin, sync::Arc, time::Duration};

use futures::{FutureExt as _, StreamExt as _, future::BoxFuture, stream::FuturesUnordered};
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, watch},
    time::{Instant, sleep, sleep_until, timeout_at},
};
use tracing::{debug, info, warn};
use walrus_broker::{
    Broker, Identity, TRANSACTIONS_TOPIC,
    clock::Clock,
    partition::{AppendFailure, Partition, Receipt, registry::Unavailable},
    settings::SettingsCache,
};
use walrus_config::Config;
use walrus_metadata::Feature;
use walrus_quotas::memory::{self, cost};
use walrus_replication::{Acks, RollReason, Stored};
use walrus_transactions::{
    AppendId, At, Coordinator, Effect, History, IDS_MAX, Loader, Markers, Record, TransactionError,
};
use walrus_types::{Offset, TimestampMs};

use super::{logs::CurrentLogs, markers};
use crate::{
    groups::Groups,
    shards::{
        Coordinates, LoadError, MemoryCheck, Unready,
        log::{self, REFUSED_AFTER, RewriteError},
    },
};

/// How long a request waits until the previous transaction of its id is complete. Clients that get
/// `CONCURRENT_TRANSACTIONS` pause for 20 to 100 ms.
const COMPLETION_MAX: Duration = Duration::from_millis(500);
/// The longest sleep of [`Shard::run`]. New work wakes it up.
const SLEEP_MAX: Duration = Duration::from_secs(3_600);

/// The transactional ids of one partition.
#[derive(Debug)]
pub struct Shard {
    partition: Arc<Partition>,
    clock: Clock,
    settings: Arc<SettingsCache>,
    /// The coordinator epoch in markers: the leader epoch when the partition was loaded.
    epoch: i32,
    core: Mutex<Core>,
    /// The newest committed append; `None` after the shard has resigned.
    committed: watch::Sender<Option<AppendId>>,
    /// Notified when a transaction is complete.
    completed: Notify,
    /// Wakes up [`Shard::run`].
    work: Arc<Notify>,
}

#[derive(Debug)]
struct Core {
    /// `None` after the shard has resigned.
    coordinator: Option<Coordinator>,
    /// The failure that made it resign.
    failure: Option<AppendFailure>,
    /// Appends in their order.
    receipts: VecDeque<(AppendId, Receipt)>,
    /// Markers that [`Shard::run`] has not begun to write.
    markers: Vec<Markers>,
    /// The log end at the last attempt to rewrite the state.
    tried_at: Offset,
}

impl Core {
    /// Why a shard that has resigned does not answer.
    fn gone(&self) -> Unready {
        self.failure.clone().map_or(Unready::NotHere(Unavailable::NotLeader), Unready::NotWritten)
    }
}

impl Coordinates for Shard {
    const TOPIC: &str = TRANSACTIONS_TOPIC;

    fn partitions(config: &Config) -> i32 {
        config.transactions.partitions
    }

    fn load<'a>(
        broker: &'a Arc<Broker>,
        partition: &'a Arc<Partition>,
        check_memory: MemoryCheck<'a>,
    ) -> BoxFuture<'a, Result<Arc<Self>, LoadError>> {
        Box::pin(async move {
            let mut loader = Loader::default();
            let last_cut =
                || broker.metadata().partition(partition.id()).map(|chain| chain.divided_before());
            let cut = last_cut();
            let mut replay = |stored: log::Stored<'_>| {
                let record = Record::decode(stored.key, stored.value)?;
                if Some(stored.header.base_offset) < cut {
                    loader.replay_before_cut(record);
                } else {
                    loader.replay(record);
                }
                Ok(())
            };
            let log::Read { records, took_ms } = log::read(broker, partition, &mut replay).await?;
            if last_cut() != cut {
                return Err(LoadError::Cut);
            }
            check_memory(0)?;
            if records > 0 {
                info!(partition = %partition.id(), records, took_ms, "transaction coordinator loaded");
            }
            Ok(Self::begin(broker, partition, loader))
        })
    }

    fn charged_bytes(&self) -> u64 {
        let ids = self.look(|coordinator| coordinator.list().len()).unwrap_or(0);
        cost(ids, memory::TRANSACTIONAL_ID_BYTES)
    }

    fn has_resigned(&self) -> bool {
        self.committed.borrow().is_none()
    }

    fn resign(&self) {
        self.core.lock().coordinator = None;
        self.committed.send_replace(None);
        self.completed.notify_waiters();
        self.work.notify_one();
    }
}

impl Shard {
    fn begin(broker: &Broker, partition: &Arc<Partition>, loader: Loader) -> Arc<Self> {
        let clock = broker.clock;
        let mut out = Vec::new();
        let Identity { storage, broker_epoch, .. } = broker.identity;
        let process = storage.0.as_u64_pair().1.wrapping_add(broker_epoch.0);
        let may = broker.metadata().features().allows(Feature::ProducerConnections);
        let mut coordinator = loader.finish(
            broker.config.transactions.timeout_ms_max,
            may.then_some(process),
            at(clock),
            &mut out,
        );
        coordinator.set_logs(Box::new(CurrentLogs(Arc::clone(&broker.settings))));
        let shard = Arc::new(Self {
            partition: Arc::clone(partition),
            clock,
            settings: Arc::clone(&broker.settings),
            epoch: partition.marks().epoch.0,
            core: Mutex::new(Core {
                coordinator: Some(coordinator),
                failure: None,
                receipts: VecDeque::new(),
                markers: Vec::new(),
                tried_at: Offset::ZERO,
            }),
            committed: watch::Sender::new(Some(AppendId(0))),
            completed: Notify::new(),
            work: Arc::default(),
        });
        partition.watch_closing(&shard.work);
        shard.carry_out(&mut shard.core.lock(), out);
        shard.obey_cuts();
        shard
    }

    /// Runs a request about a transactional id, and returns its result when that is committed. If
    /// the previous transaction is being completed, the request waits for that and runs again.
    ///
    /// A result without a record of its own waits until followers have confirmed this coordinator.
    /// A lease can outlast a failover, and the producer may have continued at the successor (L6).
    ///
    /// # Errors
    /// [`Unready`]: the request may still take effect.
    pub async fn decide<T>(
        &self,
        id: &str,
        request: impl FnMut(&mut Coordinator, At, &mut Vec<Effect>) -> Result<T, TransactionError>,
    ) -> Result<Result<T, TransactionError>, Unready> {
        self.decide_with_lease(id, |_| false, request).await
    }

    /// As [`Self::decide`], but the results that `is_lease_enough` accepts need only a valid lease.
    pub(super) async fn decide_with_lease<T>(
        &self,
        id: &str,
        is_lease_enough: fn(&T) -> bool,
        mut request: impl FnMut(&mut Coordinator, At, &mut Vec<Effect>) -> Result<T, TransactionError>,
    ) -> Result<Result<T, TransactionError>, Unready> {
        let deadline = Instant::now() + COMPLETION_MAX;
        let (result, earlier, append) = loop {
            let completed = self.completed.notified();
            let decided = self.now(|coordinator, at, out| {
                let earlier = coordinator.uncommitted(id);
                (request(coordinator, at, out), earlier, coordinator.uncommitted(id))
            });
            let (result, earlier, append) = decided.ok_or_else(|| self.core.lock().gone())?;
            if !matches!(result, Err(TransactionError::Concurrent)) {
                break (result, earlier, append);
            }
            if timeout_at(deadline, completed).await.is_err() {
                return Ok(result);
            }
        };
        // The caller runs the request again with a producer id, so this result needs no confirmation.
        if matches!(result, Err(TransactionError::NeedsProducerId)) {
            return Ok(result);
        }
        if let Some(append) = append {
            self.wait_for_commit(append).await?;
        }
        let has_own_record = append != earlier;
        if has_own_record {
            return Ok(result);
        }
        if result.as_ref().is_ok_and(is_lease_enough) {
            self.partition.check_lease().map_err(Unready::NotHere)?;
        } else {
            Box::pin(self.partition.confirm()).await.map_err(Unready::NotHere)?;
        }
        Ok(result)
    }

    async fn wait_for_commit(&self, append: AppendId) -> Result<(), Unready> {
        let mut committed = self.committed.subscribe();
        let known = committed.wait_for(|newest| newest.is_none_or(|newest| newest >= append)).await;
        let is_committed = known.is_ok_and(|newest| newest.is_some());
        if is_committed { Ok(()) } else { Err(self.core.lock().gone()) }
    }

    /// Reads the state, including changes that are not committed yet.
    ///
    /// # Errors
    /// [`Unready`].
    pub fn look<T>(&self, look: impl FnOnce(&Coordinator) -> T) -> Result<T, Unready> {
        let core = self.core.lock();
        core.coordinator.as_ref().map(look).ok_or_else(|| core.gone())
    }

    /// The number of its partition of `__transaction_state`.
    pub fn index(&self) -> i32 {
        self.partition.id().partition.0
    }

    /// Deletes the ids that were last used at `quiet_since` or before. Returns whether that were all.
    pub(super) fn expire(&self, quiet_since: TimestampMs) -> bool {
        self.now(|coordinator, _, out| coordinator.expire(quiet_since, out)).unwrap_or(true)
    }

    pub(super) fn obey_cuts(&self) {
        for transactional_id in self.now(Coordinator::obey_cuts).unwrap_or_default() {
            info!(transactional_id, "a transaction is aborted: one of its partitions was cut");
        }
    }

    /// Processes one event; `None` if the shard has resigned.
    fn now<T>(&self, event: impl FnOnce(&mut Coordinator, At, &mut Vec<Effect>) -> T) -> Option<T> {
        let mut core = self.core.lock();
        let mut out = Vec::new();
        let done = event(core.coordinator.as_mut()?, at(self.clock), &mut out);
        self.carry_out(&mut core, out);
        Some(done)
    }

    fn carry_out(&self, core: &mut Core, out: Vec<Effect>) {
        if !out.is_empty() {
            self.work.notify_one();
        }
        for effect in out {
            match effect {
                Effect::Append { id, record } => {
                    let receipts = self.append([record].into_iter());
                    core.receipts.extend(receipts.into_iter().map(|receipt| (id, receipt)));
                }
                Effect::WriteMarkers(markers) => core.markers.push(markers),
                Effect::Evicted { count, last_used_at } => info!(
                    partition = %self.partition.id(), count,
                    unused_ms = self.clock.now().0.saturating_sub(last_used_at.0),
                    "transactional ids expire early, because their coordinator has {IDS_MAX}"
                ),
            }
        }
    }

    fn append(&self, records: impl Iterator<Item = Record>) -> Vec<Receipt> {
        let has_history = self.settings.metadata().features().allows(Feature::Cuts);
        let encode = |mut record: Record| {
            if !has_history && let Some(transaction) = &mut record.value {
                transaction.history = History::default();
            }
            record.encode()
        };
        let batches = log::batches(records.map(encode), None, self.clock.now());
        let append = |batch| self.partition.append(batch, Acks::All, self.clock.uptime());
        batches.into_iter().map(append).collect()
    }

    /// Reports results of appends, writes markers and aborts transactions that time out, until the
    /// shard resigns.
    pub(super) async fn run(&self, broker: &Arc<Broker>, groups: &Groups) {
        let mut jobs: FuturesUnordered<BoxFuture<'_, ()>> = FuturesUnordered::new();
        // The oldest append without a result.
        let mut oldest = FuturesUnordered::new();
        let mut alarm = pin!(sleep(SLEEP_MAX));
        while !self.partition.is_closed() {
            let wake_at =
                {
                    let mut core = self.core.lock();
                    let Some(coordinator) = &core.coordinator else { return };
                    let left_ms = coordinator.deadline().map(|at| at.since(self.clock.uptime()));
                    let live = coordinator.list().len();
                    let spent_max = broker.config.transactions.spent_records_max;
                    if log::is_spent(&self.partition, core.tried_at, live, spent_max) {
                        jobs.push(self.rewrite(broker, &mut core));
                    }
                    if oldest.is_empty() {
                        oldest.extend(core.receipts.pop_front().map(|(id, receipt)| {
                            receipt.outcome().map(move |outcome| (id, outcome))
                        }));
                    }
                    jobs.extend(
                        core.markers
                            .drain(..)
                            .map(|markers| self.complete(broker, groups, markers).boxed()),
                    );
                    Instant::now() + left_ms.map_or(SLEEP_MAX, Duration::from_millis)
                };
            // An alarm that is too early is harmless.
            if alarm.is_elapsed() || alarm.deadline() > wake_at {
                alarm.as_mut().reset(wake_at);
            }
            tokio::select! {
                Some((id, outcome)) = oldest.next() => match outcome {
                    Ok(_appended) => self.settle(id),
                    Err(failure) => return self.fail(&failure).await,
                },
                Some(()) = jobs.next() => {}
                () = alarm.as_mut() => self.tick(),
                () = self.work.notified() => {}
            }
        }
        self.resign();
    }

    fn settle(&self, id: AppendId) {
        self.now(|coordinator, _, out| coordinator.committed(id, out));
        self.committed.send_modify(|newest| *newest = newest.and(Some(id)));
    }

    async fn fail(&self, why: &AppendFailure) {
        {
            let mut core = self.core.lock();
            (core.coordinator, core.failure) = (None, Some(why.clone()));
        }
        if why.stored() == Stored::No && !self.partition.is_closed() {
            warn!(partition = %self.partition.id(), %why, "the transaction coordinator cannot write its log; clients will retry");
            sleep_until(Instant::now() + REFUSED_AFTER).await;
        }
        self.resign();
    }

    fn tick(&self) {
        for transactional_id in self.now(Coordinator::tick).unwrap_or_default() {
            info!(
                transactional_id,
                "a transaction is aborted: it was open for longer than its transaction.timeout.ms"
            );
        }
    }

    async fn complete(&self, broker: &Arc<Broker>, groups: &Groups, markers: Markers) {
        let written =
            markers::write_all(broker, groups, &markers, self.epoch, || !self.has_resigned());
        if let Some(ends) = written.await {
            self.now(|coordinator, at, out| {
                coordinator.markers_written(&markers.transactional_id, &ends, at, out);
            });
            self.completed.notify_waiters();
        }
    }

    /// Writes the whole state to a new segment. The result deletes the older ones. After a failure
    /// it is tried again when as many outdated records were added.
    fn rewrite<'a>(&'a self, broker: &'a Broker, core: &mut Core) -> BoxFuture<'a, ()> {
        let from = self.partition.marks().log_end;
        core.tried_at = from;
        self.partition.begin_roll(RollReason::Operator, self.clock.uptime());
        let state: Vec<Record> = core.coordinator.iter().flat_map(Coordinator::snapshot).collect();
        let records = state.len();
        let receipts = self.append(state.into_iter());
        let written = async move {
            for receipt in receipts {
                receipt.outcome().await.map_err(|_failure| RewriteError::NotCommitted)?;
            }
            log::delete_before(broker, &self.partition, from, records).await
        };
        let partition = self.partition.id();
        Box::pin(written.map(move |written| match written {
            Ok(()) => debug!(%partition, records, "the state of transactions was rewritten; older segments are deleted"),
            Err(why) => warn!(
                %partition, %why,
                "the state of transactions could not be rewritten; old segments are kept and it is \
                 tried again later"
            ),
        }))
    }
}

fn at(clock: Clock) -> At {
    At { now: clock.uptime(), wall: clock.now() }
}
