//! Reads topics after a run with new consumers, from the log start offset to the high watermark.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use rdkafka::TopicPartitionList;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::KafkaError;
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::Offset;
use serde::Serialize;

use super::clock::RunClock;
use super::ending::Ending;
use super::journal::Journal;
use super::reader::{Kind, Reader};
use super::records::Records;
use super::schema_ids::SchemaIds;
use super::shared::{ASK_AGAIN, METADATA_TIMEOUT, Work};
use super::tally::Tally;
use crate::client::Cluster;
use crate::verify::watermarks;

const POLL: Duration = Duration::from_millis(100);

/// Settings of `read-back`.
#[derive(Debug, Clone, clap::Args)]
pub struct ReadBackSettings {
    /// Name of a topic to read; repeatable
    #[arg(long = "topic", short = 't', value_name = "TOPIC", required = true, num_args = 1..)]
    pub topics: Vec<String>,
    #[command(flatten)]
    pub records: Records,
    /// Fail if no record arrives for this many seconds
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    pub patience: u64,
}

/// The result of `read-back`.
#[derive(Debug, Clone, Default, Serialize)]
pub struct ReadBackReport {
    /// Number of records of each topic.
    pub records: BTreeMap<String, u64>,
}

/// Reads the topics one after the other. Fails if one of them cannot be read completely.
pub fn run(cluster: &Cluster, settings: &ReadBackSettings) -> Result<ReadBackReport> {
    let clock = RunClock::new(settings.records.origin_us)?;
    let (journal, writing) = Journal::appending_to(&settings.records.history, clock)?;
    let work = Arc::new(Work {
        name: "read-back".to_owned(),
        cluster: cluster.clone(),
        clock,
        ending: Ending::default(),
        tally: Tally::default(),
        journal,
        library: None,
        schema_ids: SchemaIds::default(),
    });
    let patience = Duration::from_secs(settings.patience);
    let mut report = ReadBackReport::default();
    let mut read = || {
        let uncommitted =
            cluster.consumer()?.set("isolation.level", "read_uncommitted").create()?;
        for topic in &settings.topics {
            let records = read(&work, topic, patience, Some(&uncommitted))
                .with_context(|| format!("cannot read the topic {topic}"))?;
            report.records.insert(topic.clone(), records);
        }
        Ok(())
    };
    let read = read();
    writing.finish()?;
    read.map(|()| report)
}

/// Reads a topic to its end. Returns the number of records. With a consumer that has
/// `read_uncommitted` it waits for open transactions first.
pub(super) fn read(
    work: &Arc<Work>,
    topic: &str,
    patience: Duration,
    uncommitted: Option<&BaseConsumer>,
) -> Result<u64> {
    let mut config = work.cluster.consumer()?;
    config.set("check.crcs", "true");
    let consumer: BaseConsumer = config.create()?;
    let ask = || consumer.fetch_metadata(Some(topic), METADATA_TIMEOUT).context("no metadata");
    let metadata = persist(work, patience, ask)?;
    let found = metadata.topics().first().context("the metadata does not contain the topic")?;
    if found.partitions().is_empty() {
        bail!("the topic does not exist");
    }
    let reader = Reader::start(work, topic, Kind::Last);
    let mut assignment = TopicPartitionList::new();
    let mut left = BTreeMap::new();
    for partition in found.partitions().iter().map(|found| found.id()) {
        if let Some(uncommitted) = uncommitted {
            persist(work, patience, || stable([uncommitted, &consumer], topic, partition))?;
        }
        let ask = || reader.bounds(&consumer, partition, METADATA_TIMEOUT);
        let (start, end) = persist(work, patience, ask)?;
        reader.starts(partition, start);
        if start < end {
            assignment.add_partition_offset(topic, partition, Offset::Offset(start))?;
            left.insert(partition, end);
        } else {
            reader.stops(partition);
        }
    }
    consumer.assign(&assignment)?;
    let mut records = 0;
    let mut progress = Instant::now();
    while !left.is_empty() && !work.ending.has_begun() {
        let at_end = match consumer.poll(POLL) {
            Some(Ok(message)) => {
                progress = Instant::now();
                let partition = message.partition();
                let next = message.offset() + 1;
                let Some(end) = left.get(&partition) else { continue };
                if next <= *end {
                    reader.received(&message);
                    records += 1;
                }
                (next >= *end).then_some(partition)
            }
            // The partition may end before the high watermark. The checker reports the difference.
            Some(Err(KafkaError::PartitionEOF(partition))) => Some(partition),
            // librdkafka continues with other brokers, otherwise `patience` ends this.
            Some(Err(_)) | None => None,
        };
        if let Some(partition) = at_end
            && left.remove(&partition).is_some()
        {
            reader.stops(partition);
        }
        if progress.elapsed() > patience && !left.is_empty() {
            let partitions: Vec<i32> = left.into_keys().collect();
            bail!(
                "no record arrived for {patience:?}, and the partitions {partitions:?} are not \
                 read to their end"
            );
        }
    }
    // Otherwise each of the next requests would wait behind a Fetch that waits for records.
    consumer.unassign()?;
    // Record the offsets again, so that the checker sees whether they changed meanwhile.
    for partition in found.partitions() {
        persist(work, patience, || reader.bounds(&consumer, partition.id(), METADATA_TIMEOUT))?;
    }
    Ok(records)
}

/// Checks that a partition has no open transaction.
fn stable(consumers: [&BaseConsumer; 2], topic: &str, partition: i32) -> Result<()> {
    let [all, committed] =
        consumers.map(|consumer| watermarks(consumer, topic, partition, METADATA_TIMEOUT));
    let end = all?.1;
    let stable = committed?.1;
    ensure!(
        stable >= end,
        "partition {partition} ends at offset {end}, but its last stable offset is {stable}"
    );
    Ok(())
}

/// Retries a request for `patience`, because brokers that have just started may have no leader yet.
fn persist<T>(work: &Work, patience: Duration, mut ask: impl FnMut() -> Result<T>) -> Result<T> {
    let began = Instant::now();
    loop {
        match ask() {
            Err(_) if began.elapsed() < patience && !work.ending.has_begun() => {
                work.ending.wait(ASK_AGAIN);
            }
            answer => return answer,
        }
    }
}
