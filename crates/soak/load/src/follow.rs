//! Measures the end-to-end latency of a consumer behind a steady producer, and its longest pause.
//!
//! Both run in this process and use the same clock. Interruptions (a segment rolls, a leader moves)
//! show as pauses, which a throughput test would not reveal.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rdkafka::TopicPartitionList;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::KafkaError;
use rdkafka::message::Message as _;
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer};
use rdkafka::topic_partition_list::Offset;
use serde::Serialize;

use crate::client::{Acks, Cluster, Producing};
use crate::latency::{Latencies, LatencySummary};
use crate::pace::{Pace, nanos};
use crate::produce::is_queue_full;

/// The run fails after this time without a record.
const PATIENCE: Duration = Duration::from_secs(30);

/// Settings of `follow`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct FollowSettings {
    /// Name of the topic; only partition 0 is used, and it must be empty
    #[arg(long, short = 't', default_value = "load")]
    pub topic: String,
    /// Size of each record's value in bytes, at least 8
    #[arg(long, short = 's', default_value_t = 1024, value_parser = clap::value_parser!(u32).range(8..))]
    pub record_bytes: u32,
    /// Records per second
    #[arg(long, short = 'r', default_value_t = 2000, value_parser = clap::value_parser!(u64).range(1..))]
    pub rate: u64,
    /// Seconds of warm-up, which are not measured
    #[arg(long, default_value_t = 3.0)]
    pub warmup: f64,
    /// Seconds to measure
    #[arg(long, default_value_t = 30.0)]
    pub seconds: f64,
}

#[derive(Debug, Clone, Serialize)]
pub struct FollowReport {
    pub settings: FollowSettings,
    /// Records that were read while measuring.
    pub records: u64,
    /// The longest time between two records.
    pub longest_pause_us: u64,
    /// From the scheduled send time of a record until it was read.
    pub latency: LatencySummary,
}

/// Runs the workload.
pub fn run(cluster: &Cluster, settings: &FollowSettings) -> Result<FollowReport> {
    let warmup = Duration::try_from_secs_f64(settings.warmup).context("--warmup")?;
    let measured = Duration::try_from_secs_f64(settings.seconds).context("--seconds")?;
    let producer: ThreadedProducer<DefaultProducerContext> = cluster
        .producer(&Producing {
            acks: Acks::All,
            idempotence: true,
            linger_ms: 0.0,
            ..Producing::default()
        })?
        .create()?;
    let consumer: BaseConsumer = cluster.consumer()?.create()?;
    let mut place = TopicPartitionList::new();
    place.add_partition_offset(&settings.topic, 0, Offset::Beginning)?;
    consumer.assign(&place)?;
    let start = Instant::now();
    let done = AtomicBool::new(false);
    thread::scope(|scope| {
        let writing = scope.spawn(|| write(&producer, settings, start, &done));
        let read = read(&consumer, start, warmup, measured);
        done.store(true, Ordering::Release);
        writing.join().expect("the writer does not panic")?;
        producer.flush(PATIENCE).context("some records were neither acknowledged nor failed")?;
        let Read { records, longest, latencies } = read?;
        Ok(FollowReport {
            settings: settings.clone(),
            records,
            longest_pause_us: nanos(longest) / 1000,
            latency: latencies.summary(),
        })
    })
}

/// Writes records at a steady rate until `done`. A value starts with its scheduled send time.
fn write(
    producer: &ThreadedProducer<DefaultProducerContext>,
    settings: &FollowSettings,
    start: Instant,
    done: &AtomicBool,
) -> Result<()> {
    let pace = Pace::PerSecond(settings.rate);
    let mut value = vec![b'x'; usize::try_from(settings.record_bytes)?];
    let mut sent = 0;
    while !done.load(Ordering::Acquire) {
        let due_ns = pace.due_ns(sent).context("a rate has due times")?;
        let now_ns = nanos(start.elapsed());
        if now_ns < due_ns {
            thread::sleep(Duration::from_nanos(due_ns - now_ns));
        }
        value[..8].copy_from_slice(&due_ns.to_be_bytes());
        let record: BaseRecord<'_, [u8], [u8]> =
            BaseRecord::to(&settings.topic).partition(0).payload(&value[..]);
        match producer.send(record) {
            Ok(()) => sent += 1,
            Err((error, _)) if is_queue_full(&error) => thread::sleep(Duration::from_millis(1)),
            Err((error, _)) => return Err(error).context("librdkafka rejected a record"),
        }
    }
    Ok(())
}

#[derive(Default)]
struct Read {
    records: u64,
    longest: Duration,
    latencies: Latencies,
}

fn read(
    consumer: &BaseConsumer,
    start: Instant,
    warmup: Duration,
    measured: Duration,
) -> Result<Read> {
    let mut read = Read::default();
    let mut last = start;
    loop {
        let polled = consumer.poll(Duration::from_millis(100));
        let now = Instant::now();
        let is_measured = now >= start + warmup;
        match polled {
            Some(Ok(message)) => {
                let due_ns = message.payload().and_then(|value| value.first_chunk().copied());
                let due_ns = u64::from_be_bytes(
                    due_ns
                        .context("the topic has records of another program: use an empty topic")?,
                );
                if is_measured {
                    read.records += 1;
                    read.longest = read.longest.max(now - last.max(start + warmup));
                    let age_ns = nanos(now - start).saturating_sub(due_ns);
                    read.latencies.record(Duration::from_nanos(age_ns));
                }
                last = now;
            }
            None | Some(Err(KafkaError::PartitionEOF(_))) => {}
            Some(Err(error)) => return Err(error).context("reading failed"),
        }
        if now >= start + warmup + measured {
            read.longest = read.longest.max(now - last.max(start + warmup));
            return Ok(read);
        }
        if now - last > PATIENCE {
            bail!("the consumer got no record for {PATIENCE:?}");
        }
    }
}
