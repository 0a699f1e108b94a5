//! Measures the load of the node ten times a second, and acts on it.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use tokio::time::{Instant, timeout_at};
use tracing::{info, warn};
use walrus_admin_api::overload::{COSTLIEST_MAX, NodeLoad};
use walrus_broker::pool::{Holder, Pool};
use walrus_host::process::{self, CpuPeriods};
use walrus_quotas::memory::{Budget, State};
use walrus_types::planted;

use super::memory;
use crate::{Frontend, net::clients::Connection, rejections::reasons};

const LOOK_EVERY: Duration = Duration::from_millis(100);
/// The interval of all that looks at every client or partition.
const SETTLE_EVERY: Duration = Duration::from_secs(1);
/// The figures for operators cover this many of those intervals.
const INTERVALS_SHOWN: usize = 10;
/// The average delay of the timer from which costly clients take turns.
const LATE: Duration = Duration::from_millis(5);
/// Costly clients also take turns when the node uses this share of its CPU quota. It is lower than the
/// share to which the node slows them, so that slowing them does not end the turns.
const AT_QUOTA: f64 = 0.8;
/// Turns last for this number of intervals, because they are what makes the node punctual again.
const INTERVALS_OF_TURNS: usize = 5;
/// When a pool is empty, a connection that has held its memory for this long without progress is
/// closed.
const STALL_MAX: Duration = Duration::from_secs(2);
/// For how long its client is named.
const STALLED_SHOWN: Duration = Duration::from_secs(60);

/// One interval of [`SETTLE_EVERY`].
#[derive(Debug, Clone, Copy)]
struct Interval {
    /// How late the timer has fired on average.
    delay: Duration,
    cpu_periods: Option<CpuPeriods>,
    is_at_quota: bool,
}

struct Watch {
    frontend: Arc<Frontend>,
    /// How late the timer was each time in the present interval.
    delays: Vec<Duration>,
    began: Instant,
    intervals: VecDeque<Interval>,
    /// Of the process, when the interval began.
    cpu_time: Duration,
    of_partitions: memory::PartitionCosts,
    /// The clients of the connections that were closed last.
    stalled: VecDeque<(Instant, String)>,
}

/// Runs until the node drains.
pub(crate) async fn run(frontend: Arc<Frontend>) {
    let mut watch = Watch {
        frontend: Arc::clone(&frontend),
        delays: Vec::new(),
        began: Instant::now(),
        intervals: VecDeque::new(),
        cpu_time: process::cpu_time(),
        of_partitions: memory::PartitionCosts::default(),
        stalled: VecDeque::new(),
    };
    watch.look_at_memory();
    watch.settle();
    loop {
        let due = Instant::now() + LOOK_EVERY;
        if timeout_at(due, frontend.broker.draining()).await.is_ok() {
            return;
        }
        watch.delays.push(due.elapsed());
        watch.close_stalled(&frontend.overload.requests, |connection| &connection.request_memory);
        watch.close_stalled(&frontend.overload.responses, |connection| &connection.response_memory);
        watch.look_at_memory();
        if watch.began.elapsed() >= SETTLE_EVERY {
            watch.settle();
        }
    }
}

impl Watch {
    fn close_stalled(&mut self, pool: &Pool, holder: fn(&Connection) -> &Arc<Holder>) {
        if !pool.take_was_empty() || planted::is("stalled-clients-kept") {
            return;
        }
        for connection in self.frontend.clients.page(None, usize::MAX).0 {
            if holder(&connection).stalled_for() < STALL_MAX || !connection.close() {
                continue;
            }
            self.frontend.rejections.closed(connection.caller(), reasons::STALLED_CLIENT, None);
            let client = client_of(&connection);
            if self.stalled.iter().all(|(_, known)| *known != client) {
                warn!(%client, "connection closed: it held memory that others need, and made no progress");
            }
            self.stalled.retain(|(_, known)| *known != client);
            self.stalled.push_front((Instant::now(), client));
            self.stalled.truncate(COSTLIEST_MAX);
        }
    }

    fn look_at_memory(&self) {
        let budget = memory::budget(&self.frontend, self.of_partitions);
        memory::enforce(&self.frontend, &budget);
        let before = std::mem::replace(&mut *self.frontend.overload.budget.lock(), budget);
        log_changes(&before, &budget);
    }

    /// Ends an interval.
    fn settle(&mut self) {
        let count = u32::try_from(self.delays.len()).unwrap_or(u32::MAX).max(1);
        let delay = self.delays.drain(..).sum::<Duration>() / count;
        if self.intervals.len() == INTERVALS_SHOWN {
            self.intervals.pop_front();
        }
        let quota = process::cpu_quota();
        let cpu_time = process::cpu_time();
        let used_cores =
            cpu_time.saturating_sub(self.cpu_time).div_duration_f64(self.began.elapsed());
        self.cpu_time = cpu_time;
        // The first call ends no interval.
        let is_at_quota = !self.intervals.is_empty()
            && quota.is_some_and(|quota| used_cores >= AT_QUOTA * quota.cores);
        let cpu_periods = quota.map(|quota| quota.periods);
        self.intervals.push_back(Interval { delay, cpu_periods, is_at_quota });
        let mut recent = self.intervals.iter().rev().take(INTERVALS_OF_TURNS);
        let was_at_quota = recent.clone().any(|interval| interval.is_at_quota);
        let is_late = was_at_quota || recent.any(|interval| interval.delay >= LATE);
        let is_late = is_late && !planted::is("no-turns");
        // Far below its quota, a node that is late for another reason has no use for rests.
        let quota_cores = if was_at_quota { quota.map(|quota| quota.cores) } else { None };
        let Frontend { broker, overload, .. } = &*self.frontend;
        let costliest = overload.accounts.settle(self.began.elapsed(), is_late, quota_cores);
        self.began = Instant::now();

        let budget = *overload.budget.lock();
        // Forgetting producers that take little would risk duplicates, and would free nothing.
        let has_too_many_producers =
            budget.rejects(State::Producers) && budget.is_large(State::Producers);
        let forget_idle_at = if has_too_many_producers { broker.time.retention() } else { None };
        self.of_partitions = memory::of_partitions(&self.frontend, forget_idle_at);
        self.stalled.retain(|(at, _)| at.elapsed() < STALLED_SHOWN);
        let slowest = broker.peers.round_trips.slowest();
        *overload.view.lock() = NodeLoad {
            delay_ms: milliseconds(self.typical_delay()),
            throttled_percent: self.throttled_percent(),
            slowest_node: slowest.map(|(node, _)| node),
            round_trip_ms: slowest.map_or(0, |(_, time)| milliseconds(time)),
            lease_ms: milliseconds(broker.lease.ttl()),
            budget_bytes: broker.config.memory_budget,
            memory: memory::uses(&self.frontend, &budget),
            costliest,
            stalled: self.stalled.iter().map(|(_, client)| client.clone()).collect(),
            most_connected: budget
                .rejects(State::Connections)
                .then(|| self.most_connected())
                .flatten(),
        };
    }

    fn most_connected(&self) -> Option<String> {
        let mut counts: BTreeMap<String, usize> = BTreeMap::new();
        for connection in self.frontend.clients.page(None, usize::MAX).0 {
            *counts.entry(client_of(&connection)).or_default() += 1;
        }
        let (client, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
        Some(format!("{client} has {count} connections"))
    }

    /// The median of a whole window, so that one pause of the process or its start is no overload.
    fn typical_delay(&self) -> Duration {
        let mut delays: Vec<Duration> = self.intervals.iter().map(|one| one.delay).collect();
        delays.resize(INTERVALS_SHOWN, Duration::ZERO);
        delays.sort();
        delays[(INTERVALS_SHOWN - 1) / 2]
    }

    fn throttled_percent(&self) -> Option<u64> {
        if self.intervals.len() < INTERVALS_SHOWN {
            return None;
        }
        let first = self.intervals.iter().find_map(|interval| interval.cpu_periods)?;
        let last = self.intervals.back()?.cpu_periods?;
        let all = last.all.saturating_sub(first.all);
        let throttled = last.throttled.saturating_sub(first.throttled);
        let by_kernel = (100 * throttled).checked_div(all)?;
        // The quota is used up too while only the rests of clients keep the kernel from acting.
        let at_quota = self.intervals.iter().filter(|interval| interval.is_at_quota).count();
        let by_use = u64::try_from(100 * at_quota / INTERVALS_SHOWN).unwrap_or(0);
        Some(by_kernel.max(by_use))
    }
}

fn client_of(connection: &Connection) -> String {
    format!("client {:?} at {}", connection.client_id().unwrap_or_default(), connection.ip())
}

fn log_changes(before: &Budget, now: &Budget) {
    for (state, bytes) in State::ALL.into_iter().zip(now.states) {
        match (before.rejects(state), now.rejects(state)) {
            (false, true) => warn!(
                ?state,
                bytes,
                budget_bytes = now.total,
                next = "walrusctl cluster health",
                "the node is short of memory, and rejects more of this kind"
            ),
            (true, false) => info!(?state, bytes, "the node has memory for this kind again"),
            (false, false) | (true, true) => {}
        }
    }
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
