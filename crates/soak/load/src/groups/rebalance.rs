//! Measures how long partitions stop when members join and leave a large consumer group, under
//! steady load. The members use librdkafka.
//!
//! Every consumed record is recorded with its member. A partition stayed if one member alone read
//! it from before the change until all partitions were evenly assigned again. Its gap is the
//! longest time between two of its records. A phase without changes gives the gap to compare with.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rdkafka::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::message::Message as _;
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer};
use serde::Serialize;

use super::committing::RebalanceCounter;
use super::{Reasons, count, name_of_error};
use crate::client::{Cluster, Producing};
use crate::pace::{Pace, nanos};
use crate::payload::Payloads;
use crate::produce::is_queue_full;

/// The run fails if the partitions are not evenly assigned in this time.
const SHARED_MAX: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How long a phase continues after the partitions are evenly assigned.
const AFTER: Duration = Duration::from_secs(2);

/// Settings of `rebalance`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct RebalanceSettings {
    /// Name of an existing topic
    #[arg(long, short = 't', default_value = "load")]
    pub topic: String,
    /// Number of partitions of the topic
    #[arg(long, short = 'p', default_value_t = 100)]
    pub partitions: usize,
    /// Name of the group
    #[arg(long, default_value = "rebalance")]
    pub group: String,
    /// Members at the start
    #[arg(long, default_value_t = 50)]
    pub members: usize,
    /// Members that join later; after them one of the first members leaves
    #[arg(long, default_value_t = 2)]
    pub joiners: usize,
    /// partition.assignment.strategy of librdkafka
    #[arg(long, default_value = "cooperative-sticky")]
    pub strategy: String,
    /// Records per second to each partition
    #[arg(long, short = 'r', default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..))]
    pub rate: u64,
    /// Seconds to measure without any change of the group
    #[arg(long, default_value_t = 10.0)]
    pub seconds: f64,
}

/// The result of `rebalance`.
#[derive(Debug, Clone, Serialize)]
pub struct RebalanceReport {
    pub settings: RebalanceSettings,
    /// Time until the partitions were evenly assigned for the first time.
    pub shared_s: f64,
    /// Without any change of the group.
    pub quiet: Phase,
    pub join: Phase,
    pub leave: Phase,
    /// Errors that librdkafka reported to members.
    pub errors: Reasons,
}

/// The effect of one phase on the partitions.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Phase {
    /// Time until the partitions were evenly assigned again.
    pub seconds: f64,
    /// Rebalances, summed over all members.
    pub rebalances: u64,
    pub stayed: Gaps,
    pub moved: Gaps,
}

/// Statistics of the longest gap of each partition.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Gaps {
    pub partitions: usize,
    pub p50_ms: Option<f64>,
    pub max_ms: Option<f64>,
}

impl Gaps {
    fn of(mut gaps_us: Vec<u64>) -> Self {
        gaps_us.sort_unstable();
        let ms = |us: &u64| Duration::from_micros(*us).as_secs_f64() * 1000.0;
        Self {
            partitions: gaps_us.len(),
            p50_ms: gaps_us.get(gaps_us.len() / 2).map(ms),
            max_ms: gaps_us.last().map(ms),
        }
    }
}

/// Runs the workload.
pub fn run(cluster: &Cluster, settings: &RebalanceSettings) -> Result<RebalanceReport> {
    let quiet_for = Duration::try_from_secs_f64(settings.seconds).context("--seconds")?;
    let start = Instant::now();
    let producing = Production::start(cluster, settings, start)?;
    let mut group = Group { cluster, settings, start, members: Vec::new(), gone: Vec::new() };
    for _ in 0..settings.members {
        group.add_member()?;
    }
    let shared_s = group.until_shared(start)?;
    thread::sleep(2 * AFTER);
    let quiet = group.observe(|_| {
        thread::sleep(quiet_for);
        Ok(())
    })?;
    let join = group.observe(|group| (0..settings.joiners).try_for_each(|_| group.add_member()))?;
    thread::sleep(AFTER);
    let leave = group.observe(|group| {
        group.remove_member();
        Ok(())
    })?;
    let mut seen = Vec::new();
    let mut errors = Reasons::new();
    let staying = std::mem::take(&mut group.members);
    staying.iter().for_each(Reader::request_stop);
    for reader in staying.into_iter().chain(group.gone) {
        let read = reader.end()?;
        seen.extend(read.seen);
        for why in read.errors {
            count(&mut errors, why);
        }
    }
    producing.end()?;
    let arrivals = by_partition(seen, settings.partitions);
    let phase = |watched: Watched| watched.phase(&arrivals);
    Ok(RebalanceReport {
        settings: settings.clone(),
        shared_s,
        quiet: phase(quiet),
        join: phase(join),
        leave: phase(leave),
        errors,
    })
}

/// The running members.
struct Group<'a> {
    cluster: &'a Cluster,
    settings: &'a RebalanceSettings,
    start: Instant,
    members: Vec<Reader>,
    gone: Vec<Reader>,
}

impl Group<'_> {
    fn add_member(&mut self) -> Result<()> {
        let mut config = self.cluster.member(&self.settings.group)?;
        config.set("partition.assignment.strategy", &self.settings.strategy);
        let number = self.members.len() + self.gone.len();
        self.members.push(Reader::start(number, config, &self.settings.topic, self.start)?);
        Ok(())
    }

    fn remove_member(&mut self) {
        let reader = self.members.swap_remove(0);
        reader.request_stop();
        self.gone.push(reader);
    }

    /// Waits until the partitions are evenly assigned. Returns the seconds since `began`.
    fn until_shared(&self, began: Instant) -> Result<f64> {
        loop {
            let shares: Vec<usize> = self.members.iter().map(Reader::share).collect();
            let least = shares.iter().min().copied().unwrap_or(0);
            let most = shares.iter().max().copied().unwrap_or(0);
            if shares.iter().sum::<usize>() == self.settings.partitions && most - least <= 1 {
                return Ok(began.elapsed().as_secs_f64());
            }
            if began.elapsed() > SHARED_MAX {
                bail!(
                    "the partitions were not evenly assigned within {SHARED_MAX:?}: members have \
                     {shares:?}"
                );
            }
            if let Some(ended) = self.members.iter().position(|member| member.thread.is_finished())
            {
                bail!("member {ended} ended unexpectedly");
            }
            thread::sleep(LOOK_EVERY);
        }
    }

    fn rebalances(&self) -> u64 {
        let all = self.members.iter().chain(&self.gone);
        all.map(|reader| reader.rebalances.load(Ordering::Relaxed)).sum()
    }

    /// Changes the group, and waits until the partitions are evenly assigned, plus [`AFTER`].
    fn observe(&mut self, change: impl FnOnce(&mut Self) -> Result<()>) -> Result<Watched> {
        let began = Instant::now();
        let rebalances = self.rebalances();
        let from_us = nanos(self.start.elapsed()) / 1000;
        change(self)?;
        let seconds = self.until_shared(began)?;
        thread::sleep(AFTER);
        Ok(Watched {
            from_us,
            to_us: nanos(self.start.elapsed()) / 1000,
            seconds,
            rebalances: self.rebalances() - rebalances,
        })
    }
}

/// The time of a phase.
#[derive(Debug, Clone, Copy)]
struct Watched {
    from_us: u64,
    to_us: u64,
    seconds: f64,
    rebalances: u64,
}

impl Watched {
    fn phase(self, arrivals: &[Vec<Arrival>]) -> Phase {
        let mut stayed = Vec::new();
        let mut moved = Vec::new();
        for records in arrivals {
            let (gap_us, one_reader) = longest_gap(records, self.from_us, self.to_us);
            if one_reader { stayed.push(gap_us) } else { moved.push(gap_us) }
        }
        Phase {
            seconds: self.seconds,
            rebalances: self.rebalances,
            stayed: Gaps::of(stayed),
            moved: Gaps::of(moved),
        }
    }
}

/// A record that a member consumed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Arrival {
    at_us: u64,
    member: usize,
}

fn by_partition(seen: Vec<(usize, Arrival)>, partitions: usize) -> Vec<Vec<Arrival>> {
    let mut arrivals = vec![Vec::new(); partitions];
    for (partition, arrival) in seen {
        if let Some(of_partition) = arrivals.get_mut(partition) {
            of_partition.push(arrival);
        }
    }
    for of_partition in &mut arrivals {
        of_partition.sort_unstable();
    }
    arrivals
}

/// The longest time without a record between `from_us` and `to_us`, counted from the last record
/// before that, and whether one member consumed them all. Without any record the whole time is the
/// gap.
fn longest_gap(records: &[Arrival], from_us: u64, to_us: u64) -> (u64, bool) {
    let first = records.partition_point(|record| record.at_us < from_us).saturating_sub(1);
    let end = records.partition_point(|record| record.at_us <= to_us);
    let window = &records[first.min(end)..end];
    let Some(last) = window.last() else { return (to_us - from_us, true) };
    let between = window.windows(2).map(|pair| pair[1].at_us - pair[0].at_us).max();
    let open = to_us.saturating_sub(last.at_us);
    (between.unwrap_or(0).max(open), window.iter().all(|record| record.member == last.member))
}

/// The records and errors of a member.
#[derive(Debug, Default)]
struct Read {
    seen: Vec<(usize, Arrival)>,
    errors: Vec<String>,
}

/// A member with its own thread.
struct Reader {
    thread: JoinHandle<Result<Read>>,
    stop: Arc<AtomicBool>,
    share: Arc<AtomicUsize>,
    rebalances: Arc<AtomicU64>,
}

impl Reader {
    fn start(number: usize, config: ClientConfig, topic: &str, start: Instant) -> Result<Self> {
        let stop = Arc::<AtomicBool>::default();
        let share = Arc::<AtomicUsize>::default();
        let rebalances = Arc::<AtomicU64>::default();
        let of_thread = (Arc::clone(&stop), Arc::clone(&share), Arc::clone(&rebalances));
        let topic = topic.to_owned();
        let thread = thread::Builder::new().name(format!("member {number}")).spawn(move || {
            let (stop, share, rebalances) = of_thread;
            let consumer: BaseConsumer<RebalanceCounter> =
                config.create_with_context(RebalanceCounter::default())?;
            consumer.subscribe(&[&topic])?;
            let mut read = Read::default();
            while !stop.load(Ordering::Acquire) {
                match consumer.poll(LOOK_EVERY) {
                    Some(Ok(record)) => {
                        let at_us = nanos(start.elapsed()) / 1000;
                        let partition = usize::try_from(record.partition())?;
                        read.seen.push((partition, Arrival { at_us, member: number }));
                    }
                    Some(Err(why)) => read.errors.push(name_of_error(&why)),
                    None => {}
                }
                let reported = consumer.context().rebalances();
                if rebalances.swap(reported, Ordering::AcqRel) != reported
                    || read.seen.len() % 64 == 0
                {
                    share.store(consumer.assignment()?.count(), Ordering::Release);
                }
            }
            Ok(read)
        });
        Ok(Self {
            thread: thread.context("cannot start a thread for a member")?,
            stop,
            share,
            rebalances,
        })
    }

    fn share(&self) -> usize {
        self.share.load(Ordering::Acquire)
    }

    /// Makes the member leave the group.
    fn request_stop(&self) {
        self.stop.store(true, Ordering::Release);
    }

    fn end(self) -> Result<Read> {
        self.request_stop();
        self.thread.join().expect("a member does not panic")
    }
}

/// A steady producer with its own thread.
struct Production {
    thread: JoinHandle<Result<()>>,
    stop: Arc<AtomicBool>,
}

impl Production {
    fn start(cluster: &Cluster, settings: &RebalanceSettings, start: Instant) -> Result<Self> {
        let producing = Producing { linger_ms: 0.0, ..Producing::default() };
        let producer: ThreadedProducer<DefaultProducerContext> =
            cluster.producer(&producing)?.create()?;
        let stop = Arc::<AtomicBool>::default();
        let of_thread = Arc::clone(&stop);
        let settings = settings.clone();
        let thread = thread::Builder::new()
            .name("producer".into())
            .spawn(move || produce(&producer, &settings, start, &of_thread));
        Ok(Self { thread: thread.context("cannot start a thread for the producer")?, stop })
    }

    fn end(self) -> Result<()> {
        self.stop.store(true, Ordering::Release);
        self.thread.join().expect("the producer does not panic")
    }
}

fn produce(
    producer: &ThreadedProducer<DefaultProducerContext>,
    settings: &RebalanceSettings,
    start: Instant,
    stop: &AtomicBool,
) -> Result<()> {
    let partitions = u64::try_from(settings.partitions)?;
    let pace = Pace::PerSecond(settings.rate * partitions);
    let mut payloads = Payloads::new(100, 1);
    let mut sent = 0;
    while !stop.load(Ordering::Acquire) {
        let now_ns = nanos(start.elapsed());
        let due_ns = pace.due_ns(sent).unwrap_or(now_ns);
        if now_ns < due_ns {
            thread::sleep(Duration::from_nanos(due_ns - now_ns));
        }
        let partition = i32::try_from(sent % partitions)?;
        let record: BaseRecord<'_, [u8], [u8]> =
            BaseRecord::to(&settings.topic).partition(partition).payload(payloads.next_value());
        match producer.send(record) {
            Ok(()) => sent += 1,
            Err((error, _)) if is_queue_full(&error) => thread::sleep(Duration::from_millis(1)),
            Err((error, _)) => return Err(error).context("librdkafka rejected a record"),
        }
    }
    match producer.flush(SHARED_MAX) {
        Err(why) if why.rdkafka_error_code() != Some(RDKafkaErrorCode::OperationTimedOut) => {
            Err(why).context("the last records were not acknowledged")
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(records: &[(u64, usize)]) -> Vec<Arrival> {
        records.iter().map(|(at_us, member)| Arrival { at_us: *at_us, member: *member }).collect()
    }

    #[test]
    fn a_gap_reaches_from_the_record_before_the_change_to_the_end() {
        let records = at(&[(10, 1), (50, 1), (90, 1), (200, 1), (220, 1), (900, 1)]);
        // (from, to, gap)
        let cases = [
            (60, 250, 110),
            (60, 195, 105),
            (100, 400, 180),
            (0, 5, 5),
            (901, 1000, 100),
            (9, 11, 1),
        ];
        for (from, to, gap) in cases {
            assert_eq!(longest_gap(&records, from, to), (gap, true), "{from} to {to}");
        }
    }

    #[test]
    fn a_partition_that_another_member_reads_has_moved() {
        let records = at(&[(10, 1), (50, 1), (90, 2), (200, 2)]);
        for (from, to, stayed) in [(0, 60, true), (0, 95, false), (60, 300, false), (95, 300, true)]
        {
            assert_eq!(longest_gap(&records, from, to).1, stayed, "{from} to {to}");
        }
    }
}
