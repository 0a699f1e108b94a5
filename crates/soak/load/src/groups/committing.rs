//! Records when each commit of a consumer group was acknowledged, and counts rebalances, while the
//! caller disturbs the group's coordinator.
//!
//! The members use librdkafka. As in [`crate::pauses`], the caller ends standard input to stop.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::{Context as _, Result, bail};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer as _, ConsumerContext, Rebalance};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use rdkafka::{ClientConfig, ClientContext};
use serde::Serialize;

use super::{Reasons, count, name_of_error};
use crate::client::Cluster;
use crate::pace::nanos;
use crate::pauses::{at_end_of_input, print_started};

/// The run fails if the partitions are not assigned in this time.
const ASSIGNED_MAX: Duration = Duration::from_secs(60);

/// Settings of `committing`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct CommittingSettings {
    /// Name of an existing topic
    #[arg(long, short = 't', default_value = "load")]
    pub topic: String,
    /// Number of partitions of the topic
    #[arg(long, short = 'p', default_value_t = 6)]
    pub partitions: usize,
    /// Name of the group
    #[arg(long, default_value = "committing")]
    pub group: String,
    /// Number of members
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..))]
    pub members: u16,
    /// Time between two commits of a member, in milliseconds
    #[arg(long, default_value_t = 50)]
    pub every_ms: u64,
    /// Stop after this many seconds, even if standard input stays open
    #[arg(long, default_value_t = 120.0)]
    pub seconds: f64,
}

/// The times of all commits.
#[derive(Debug, Clone, Serialize)]
pub struct CommittingReport {
    pub settings: CommittingSettings,
    /// Start of the run in seconds since 1970. Other times are relative to it.
    pub started_unix_s: f64,
    pub members: Vec<MemberReport>,
}

/// The result of one member.
#[derive(Debug, Clone, Default, Serialize)]
pub struct MemberReport {
    /// Times at which commits were sent and acknowledged, in µs.
    pub committed_us: Vec<(u64, u64)>,
    /// Failed commits by error.
    pub failed: Reasons,
    /// Rebalances after the first assignment of all partitions.
    pub rebalances: u64,
}

/// Counts the rebalances that librdkafka reports.
#[derive(Debug, Default)]
pub(super) struct RebalanceCounter(AtomicU64);

impl RebalanceCounter {
    pub(super) fn rebalances(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

impl ClientContext for RebalanceCounter {}

impl ConsumerContext for RebalanceCounter {
    fn post_rebalance(&self, _consumer: &BaseConsumer<Self>, _rebalance: &Rebalance<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

/// Runs the workload until standard input ends. Writes `going` to standard error when all
/// partitions are assigned and every member has committed.
pub fn run(cluster: &Cluster, settings: &CommittingSettings) -> Result<CommittingReport> {
    let config = cluster.member(&settings.group)?;
    let ended = at_end_of_input()?;
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).context("the clock is set")?;
    let shared = Arc::new(Shared {
        settings: settings.clone(),
        start: Instant::now(),
        ended,
        assigned: AtomicU64::new(0),
        ready: AtomicU64::new(0),
        going: AtomicBool::new(false),
    });
    let threads: Vec<_> = (0..settings.members)
        .map(|_| {
            let shared = Arc::clone(&shared);
            let config = config.clone();
            thread::spawn(move || member(&shared, &config))
        })
        .collect();
    while shared.ready.load(Ordering::Acquire) < u64::from(settings.members)
        && !threads.iter().any(thread::JoinHandle::is_finished)
    {
        thread::sleep(Duration::from_millis(10));
    }
    shared.going.store(true, Ordering::Release);
    print_started()?;
    let mut members = Vec::new();
    for thread in threads {
        members.push(thread.join().expect("a member does not panic")?);
    }
    Ok(CommittingReport {
        settings: settings.clone(),
        started_unix_s: since_epoch.as_secs_f64(),
        members,
    })
}

/// The state that all members share.
struct Shared {
    settings: CommittingSettings,
    start: Instant,
    ended: Arc<AtomicBool>,
    /// Partitions that are assigned to members.
    assigned: AtomicU64,
    /// Members that have their partitions and an acknowledged commit.
    ready: AtomicU64,
    /// Whether all members are ready.
    going: AtomicBool,
}

fn member(shared: &Shared, config: &ClientConfig) -> Result<MemberReport> {
    let consumer: BaseConsumer<RebalanceCounter> =
        config.create_with_context(RebalanceCounter::default())?;
    consumer.subscribe(&[&shared.settings.topic])?;
    let places = until_assigned(shared, &consumer)?;
    let mut report = MemberReport::default();
    let mut offset = 0;
    let mut ready = false;
    let mut rebalances_before = None;
    while !shared.ended.load(Ordering::Acquire)
        && shared.start.elapsed().as_secs_f64() < shared.settings.seconds
    {
        commit(shared, &consumer, &places, &mut offset, &mut report)?;
        if !ready && !report.committed_us.is_empty() {
            ready = true;
            shared.ready.fetch_add(1, Ordering::AcqRel);
        }
        if rebalances_before.is_none() && shared.going.load(Ordering::Acquire) {
            rebalances_before = Some(consumer.context().rebalances());
        }
    }
    report.rebalances = consumer.context().rebalances()
        - rebalances_before.context("the run ended before all members were ready")?;
    Ok(report)
}

/// Polls until all partitions are evenly assigned. Returns those of this member.
fn until_assigned(
    shared: &Shared,
    consumer: &BaseConsumer<RebalanceCounter>,
) -> Result<TopicPartitionList> {
    let mut mine = 0;
    let partitions = u64::try_from(shared.settings.partitions)?;
    while shared.start.elapsed() < ASSIGNED_MAX {
        drop(consumer.poll(Duration::from_millis(20)));
        let assigned = consumer.assignment()?;
        let now = u64::try_from(assigned.count())?;
        shared.assigned.fetch_add(now, Ordering::AcqRel);
        shared.assigned.fetch_sub(mine, Ordering::AcqRel);
        mine = now;
        let fair = partitions / u64::from(shared.settings.members);
        if shared.assigned.load(Ordering::Acquire) == partitions && mine == fair {
            return Ok(assigned);
        }
    }
    bail!(
        "the partitions were not evenly assigned within {ASSIGNED_MAX:?}: a member has {mine} of \
         {partitions}"
    )
}

fn commit(
    shared: &Shared,
    consumer: &BaseConsumer<RebalanceCounter>,
    places: &TopicPartitionList,
    offset: &mut i64,
    report: &mut MemberReport,
) -> Result<()> {
    drop(consumer.poll(Duration::from_millis(shared.settings.every_ms)));
    *offset += 1;
    let mut next = TopicPartitionList::new();
    for place in places.elements() {
        next.add_partition_offset(place.topic(), place.partition(), Offset::Offset(*offset))?;
    }
    let asked_us = nanos(shared.start.elapsed()) / 1000;
    match consumer.commit(&next, CommitMode::Sync) {
        Ok(()) => report.committed_us.push((asked_us, nanos(shared.start.elapsed()) / 1000)),
        Err(why) => count(&mut report.failed, name_of_error(&why)),
    }
    Ok(())
}
