//! Measures offset commits, with one in flight per consumer: as fast as possible, or at a steady
//! rate.
//!
//! A commit is an OffsetCommit for one partition by a client outside of the group, as tools send
//! it. The commit of a member takes the same path through a broker. At a steady rate the latency
//! counts from the scheduled time ([`crate::pace`]), even if the consumer still waited for its
//! previous commit. At the end every consumer fetches its offset, which must be the last
//! acknowledged one.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{GroupId, OffsetCommitRequest, OffsetFetchRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::sleep_until;

use super::link::{Finder, Link, RETRY};
use super::{Reasons, count, name_of};
use crate::client::Cluster;
use crate::latency::{Latencies, LatencySummary};
use crate::pace::{Pace, Window, nanos};
use crate::process::{self, Cost, Meter};
use crate::produce::as_f64;

const COMMIT_VERSION: i16 = 8;
const FETCH_VERSION: i16 = 5;
/// The run fails if a commit takes longer.
const COMMIT_MAX: Duration = Duration::from_secs(60);
/// Scheduled commits that are not sent this long after the end are given up.
const DRAIN_MAX: Duration = Duration::from_secs(20);

/// Settings of `commits`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct CommitsSettings {
    /// Name of an existing topic
    #[arg(long, short = 't', default_value = "load")]
    pub topic: String,
    /// Number of partitions of the topic
    #[arg(long, short = 'p', default_value_t = 6)]
    pub partitions: usize,
    /// Number of consumers, each with a connection and one commit in flight
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..))]
    pub consumers: u16,
    /// Number of groups; 0: one for each consumer. The consumers of a group commit for different
    /// partitions
    #[arg(long, default_value_t = 0)]
    pub groups: u16,
    /// Prefix of the group names
    #[arg(long, default_value = "commits")]
    pub group: String,
    /// Commits per second, all consumers together; 0: as fast as possible
    #[arg(long, short = 'r', default_value_t = 0)]
    pub rate: u64,
    /// Seconds of warm-up, which are not measured
    #[arg(long, default_value_t = 5.0)]
    pub warmup: f64,
    /// Seconds to measure
    #[arg(long, default_value_t = 10.0)]
    pub seconds: f64,
    /// Measure CPU and memory of this process; repeatable, the values are added up
    #[arg(long)]
    pub broker_pid: Vec<u32>,
}

impl CommitsSettings {
    /// The group and the partition of a consumer.
    fn place(&self, consumer: u16) -> Result<(String, i32)> {
        let groups = if self.groups == 0 { self.consumers } else { self.groups };
        let partition = consumer / groups;
        if usize::from(partition) >= self.partitions {
            bail!(
                "{} partitions are too few for {} consumers in {groups} groups: raise --partitions \
                 or --groups",
                self.partitions,
                self.consumers
            );
        }
        Ok((format!("{}-{}", self.group, consumer % groups), i32::from(partition)))
    }
}

/// The result of `commits`.
#[derive(Debug, Clone, Serialize)]
pub struct CommitsReport {
    pub settings: CommitsSettings,
    /// Measured time.
    pub seconds: f64,
    /// Commits that were acknowledged while measuring.
    pub committed: u64,
    pub commits_per_s: f64,
    /// From the scheduled time of a commit, or without a rate from when it was sent.
    pub latency: LatencySummary,
    /// Errors after which commits were sent again, warm-up included.
    pub repeated: Reasons,
    /// Scheduled commits that were never sent. Their latency is the time that they waited.
    pub given_up: u64,
    /// Consumers whose committed offset was checked. A wrong one is an error of the run.
    pub verified: usize,
    /// The longest delay of a timer: the client's share of the latency.
    pub timer_late_max_us: u64,
    pub broker: Option<Cost>,
    pub broker_cpu_s_per_million: Option<f64>,
    pub client_cpu_s: f64,
}

/// Runs the workload on one thread.
pub fn run(cluster: &Cluster, settings: &CommitsSettings) -> Result<CommitsReport> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(run_here(cluster, settings))
}

async fn run_here(cluster: &Cluster, settings: &CommitsSettings) -> Result<CommitsReport> {
    let window = Window::new(
        Duration::try_from_secs_f64(settings.warmup).context("--warmup")?,
        Duration::try_from_secs_f64(settings.seconds).context("--seconds")?,
    );
    let mut consumers = Vec::new();
    for number in 0..settings.consumers {
        let (group, partition) = settings.place(number)?;
        let finder = Finder::new(&cluster.bootstrap, number.into());
        let mut consumer = Consumer::new(finder, &group, &settings.topic, partition);
        consumer.commit(1).await?;
        consumers.push(consumer);
    }
    let start = Instant::now();
    let mut running = JoinSet::new();
    for (number, mut consumer) in (0_u64..).zip(consumers) {
        let timetable = Timetable { start, window, number, of: settings.consumers.into() };
        let rate = settings.rate;
        running.spawn(async move {
            let done = match rate {
                0 => consumer.run_freely(timetable).await,
                rate => consumer.run_paced(timetable, Pace::PerSecond(rate)).await,
            };
            done.map(|()| consumer)
        });
    }
    let (broker, client_cpu_s) = measure(settings, start, window).await?;
    let mut consumers = Vec::new();
    while let Some(done) = running.join_next().await {
        consumers.push(done??);
    }
    for consumer in &mut consumers {
        consumer.verify().await?;
    }
    Ok(report(settings, window, consumers, broker, client_cpu_s))
}

/// The schedule of one consumer of several.
#[derive(Debug, Clone, Copy)]
struct Timetable {
    start: Instant,
    window: Window,
    number: u64,
    of: u64,
}

impl Timetable {
    fn now_ns(&self) -> u64 {
        nanos(self.start.elapsed())
    }
}

async fn measure(
    settings: &CommitsSettings,
    start: Instant,
    window: Window,
) -> Result<(Option<Cost>, f64)> {
    sleep_until((start + Duration::from_nanos(window.start_ns)).into()).await;
    let meter = Meter::start(&settings.broker_pid)?;
    let before_s = process::usage(std::process::id())?.cpu_s;
    sleep_until((start + Duration::from_nanos(window.end_ns)).into()).await;
    let client_cpu_s = process::usage(std::process::id())?.cpu_s - before_s;
    Ok((meter.map(Meter::finish).transpose()?, client_cpu_s))
}

fn report(
    settings: &CommitsSettings,
    window: Window,
    consumers: Vec<Consumer>,
    broker: Option<Cost>,
    client_cpu_s: f64,
) -> CommitsReport {
    let verified = consumers.len();
    let mut all = Tally::default();
    for consumer in consumers {
        all.merge(consumer.tally);
    }
    let per_million = broker.and_then(|cost| cost.cpu_s_per_million(all.committed));
    CommitsReport {
        settings: settings.clone(),
        seconds: window.seconds(),
        committed: all.committed,
        commits_per_s: as_f64(all.committed) / window.seconds(),
        latency: all.latencies.summary(),
        repeated: all.repeated,
        given_up: all.given_up,
        verified,
        timer_late_max_us: all.timer_late_ns / 1000,
        broker,
        broker_cpu_s_per_million: per_million,
        client_cpu_s,
    }
}

/// The counts of consumers.
#[derive(Debug, Default)]
struct Tally {
    committed: u64,
    given_up: u64,
    timer_late_ns: u64,
    repeated: Reasons,
    latencies: Latencies,
}

impl Tally {
    fn acked(&mut self, window: Window, due_ns: u64, now_ns: u64) {
        if window.contains(now_ns) {
            self.committed += 1;
        }
        if window.contains(due_ns) {
            self.latencies.record(Duration::from_nanos(now_ns.saturating_sub(due_ns)));
        }
    }

    fn merge(&mut self, other: Self) {
        self.committed += other.committed;
        self.given_up += other.given_up;
        self.timer_late_ns = self.timer_late_ns.max(other.timer_late_ns);
        self.latencies.merge(&other.latencies);
        for (why, times) in other.repeated {
            *self.repeated.entry(why).or_default() += times;
        }
    }
}

/// A client that commits offsets.
struct Consumer {
    finder: Finder,
    group: StrBytes,
    link: Option<Link>,
    request: OffsetCommitRequest,
    /// The last acknowledged offset.
    acked: i64,
    tally: Tally,
}

impl Consumer {
    fn new(finder: Finder, group: &str, topic: &str, partition: i32) -> Self {
        let group = StrBytes::from_string(group.to_owned());
        let partition = OffsetCommitRequestPartition::default()
            .with_partition_index(partition)
            .with_committed_leader_epoch(-1)
            .with_committed_metadata(Some(StrBytes::new()));
        let topic = OffsetCommitRequestTopic::default()
            .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
            .with_partitions(vec![partition]);
        let request = OffsetCommitRequest::default()
            .with_group_id(GroupId(group.clone()))
            .with_generation_id_or_member_epoch(-1)
            .with_topics(vec![topic]);
        Self { finder, group, link: None, request, acked: 0, tally: Tally::default() }
    }

    async fn run_freely(&mut self, timetable: Timetable) -> Result<()> {
        loop {
            let sent_ns = timetable.now_ns();
            if sent_ns >= timetable.window.end_ns {
                return Ok(());
            }
            self.commit(self.acked + 1).await?;
            self.tally.acked(timetable.window, sent_ns, timetable.now_ns());
        }
    }

    async fn run_paced(&mut self, timetable: Timetable, pace: Pace) -> Result<()> {
        let Timetable { start, window, number, of } = timetable;
        let drained_ns = window.end_ns + nanos(DRAIN_MAX);
        for index in (0..).map(|round| round * of + number) {
            let due_ns = pace.due_ns(index).expect("a rate has due times");
            if due_ns >= window.end_ns {
                break;
            }
            if timetable.now_ns() < due_ns {
                sleep_until((start + Duration::from_nanos(due_ns)).into()).await;
                let late_ns = timetable.now_ns().saturating_sub(due_ns);
                self.tally.timer_late_ns = self.tally.timer_late_ns.max(late_ns);
            }
            if timetable.now_ns() < drained_ns {
                self.commit(self.acked + 1).await?;
            } else {
                self.tally.given_up += 1;
            }
            self.tally.acked(window, due_ns, timetable.now_ns());
        }
        Ok(())
    }

    /// Repeats a commit until it is acknowledged.
    async fn commit(&mut self, offset: i64) -> Result<()> {
        self.request.topics[0].partitions[0].committed_offset = offset;
        let began = Instant::now();
        loop {
            match self.commit_once().await {
                Ok(()) => {
                    self.acked = offset;
                    return Ok(());
                }
                Err(why) if began.elapsed() > COMMIT_MAX => return Err(why),
                Err(why) => {
                    count(&mut self.tally.repeated, why.to_string());
                    self.link = None;
                    tokio::time::sleep(RETRY).await;
                }
            }
        }
    }

    async fn commit_once(&mut self) -> Result<()> {
        let link = match &mut self.link {
            Some(link) => link,
            none => {
                let (_, link) = self.finder.connect(&self.group).await?;
                none.insert(link)
            }
        };
        let answer = link.ask(COMMIT_VERSION, &self.request).await?;
        let result = answer.topics.first().and_then(|topic| topic.partitions.first());
        match result.context("the response does not contain the partition")?.error_code {
            0 => Ok(()),
            code => bail!(name_of(code)),
        }
    }

    /// Fetches the committed offset, which must be the last acknowledged one.
    async fn verify(&mut self) -> Result<()> {
        let wanted = &self.request.topics[0];
        let partition = wanted.partitions[0].partition_index;
        let topic = OffsetFetchRequestTopic::default()
            .with_name(wanted.name.clone())
            .with_partition_indexes(vec![partition]);
        let request = OffsetFetchRequest::default()
            .with_group_id(GroupId(self.group.clone()))
            .with_topics(Some(vec![topic]));
        let (_, mut link) = self.finder.wait(&self.group, COMMIT_MAX).await?;
        let answer = link.ask(FETCH_VERSION, &request).await?;
        let result = answer.topics.first().and_then(|topic| topic.partitions.first());
        let result = result.context("the response does not contain the partition")?;
        ensure!(
            answer.error_code == 0
                && result.error_code == 0
                && result.committed_offset == self.acked,
            "the coordinator of group {} acknowledged offset {}, but returns {} ({}, {})",
            self.group.as_str(),
            self.acked,
            result.committed_offset,
            name_of(answer.error_code),
            name_of(result.error_code),
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(consumers: u16, groups: u16, partitions: usize) -> CommitsSettings {
        CommitsSettings {
            topic: "t".into(),
            partitions,
            consumers,
            groups,
            group: "g".into(),
            rate: 0,
            warmup: 0.0,
            seconds: 1.0,
            broker_pid: Vec::new(),
        }
    }

    #[test]
    fn no_two_consumers_commit_for_the_same_partition_of_a_group() {
        for (consumers, groups, partitions) in [(64, 0, 1), (64, 1, 64), (64, 7, 10)] {
            let settings = settings(consumers, groups, partitions);
            let places: std::collections::BTreeSet<_> = (0..consumers)
                .map(|consumer| settings.place(consumer).expect("it has a place"))
                .collect();
            assert_eq!(places.len(), usize::from(consumers), "{groups} groups");
        }
        assert!(settings(64, 1, 63).place(63).is_err());
    }

    #[test]
    fn the_latency_of_a_commit_counts_from_its_due_time() {
        let window = Window::new(Duration::ZERO, Duration::from_secs(2));
        let mut tally = Tally::default();
        for due_ms in 0..1000_u64 {
            tally.acked(window, due_ms * 1_000_000, 1_000_000_000);
        }
        let p50 = tally.latencies.summary().p50_us;
        assert!((499_000..=501_500).contains(&p50), "p50 {p50} us");
        assert_eq!(tally.committed, 1000);
    }
}
