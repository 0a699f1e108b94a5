//! Reads topics with plain Fetch requests, so that the rate is the broker's and not a client's.
//!
//! Each leader of a topic gets one connection with one request in flight, as from Kafka's consumers.
//! Of the responses only the batch headers are read (`position.rs`). Nothing is repeated: any error,
//! also a leader that has moved, ends the measurement.

mod position;

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{
    BrokerId, FetchRequest, ListOffsetsRequest, MetadataRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use serde::Serialize;
use tokio::task::JoinSet;
use walrus_types::Offset;

use crate::client::Cluster;
use crate::consume::{ConsumeReport, Read, measure};
use crate::groups::link::Link;
use crate::groups::name_of;
use crate::topic::Topics;
use position::Position;

/// Versions that Walrus and Kafka have, and that know topics by name.
const METADATA_VERSION: i16 = 4;
const LIST_OFFSETS_VERSION: i16 = 2;
const FETCH_VERSION: i16 = 11;
/// The timestamps with which ListOffsets asks for the log start and for the high watermark.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
/// `fetch.max.bytes` and `fetch.max.wait.ms` of the Java client.
const RESPONSE_BYTES_MAX: i32 = 50 << 20;
const WAIT_MS_MAX: i32 = 500;

/// Settings of `fetch`.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct FetchSettings {
    #[command(flatten)]
    pub topics: Topics,
    /// Read only this partition of each topic; repeatable [default: all of --partitions]
    #[arg(long, value_name = "INDEX")]
    pub partition: Vec<i32>,
    /// Stop after the batch with this many records of each partition [default: its present end]
    #[arg(long, value_name = "RECORDS")]
    pub records_each: Option<u32>,
    /// Most bytes of one partition in a response, as Kafka's max.partition.fetch.bytes
    #[arg(long, default_value_t = 1_048_576, value_parser = clap::value_parser!(i32).range(1..))]
    pub partition_bytes: i32,
    /// Fail after this many seconds
    #[arg(long, default_value_t = 300)]
    pub timeout: u64,
    /// Measure CPU and memory of this process; repeatable, the values are added up
    #[arg(long)]
    pub broker_pid: Vec<u32>,
}

/// Runs the workload. The bytes in its report are those of whole batches, not only of the values.
pub fn run(cluster: &Cluster, settings: &FetchSettings) -> Result<ConsumeReport<FetchSettings>> {
    ensure!(
        cluster.properties.is_empty(),
        "fetch does not use librdkafka, so it takes no -X; next: use consume for TLS or a login"
    );
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let readers = runtime.block_on(open_readers(&cluster.bootstrap, settings))?;
    let timeout = Duration::from_secs(settings.timeout);
    measure(settings.clone(), &settings.broker_pid, || runtime.block_on(read_all(readers, timeout)))
}

/// One reader for each topic and leader that has records.
async fn open_readers(bootstrap: &str, settings: &FetchSettings) -> Result<Vec<Reader>> {
    let mut partitions: BTreeSet<i32> = settings.partition.iter().copied().collect();
    if partitions.is_empty() {
        let count = i32::try_from(settings.topics.partitions).context("too many partitions")?;
        partitions.extend(0..count);
    }
    ensure!(
        !partitions.is_empty(),
        "-p is the number of partitions, so -p 0 reads none; next: use --partition 0 for the first"
    );
    ensure!(settings.topics.topics > 0, "--topics is the number of topics, so 0 reads none");
    let mut link = connect_to_any(bootstrap).await?;
    let mut readers = Vec::new();
    for name in settings.topics.names() {
        let topic = TopicName(StrBytes::from_string(name.clone()));
        let leaders = by_leader(&mut link, &topic, &partitions).await;
        for (address, led) in leaders.with_context(|| format!("topic {name}"))? {
            let reader = Reader::open(&address, topic.clone(), &led, settings).await;
            let reader = reader.with_context(|| format!("topic {name} at {address}"))?;
            if !reader.positions.is_empty() {
                readers.push(reader);
            }
        }
    }
    ensure!(
        !readers.is_empty(),
        "the chosen partitions of topic {} have no records to read",
        settings.topics.topic
    );
    Ok(readers)
}

pub(crate) async fn connect_to_any(bootstrap: &str) -> Result<Link> {
    let mut failures = Vec::new();
    for address in bootstrap.split(',') {
        match Link::connect(address).await {
            Ok(link) => return Ok(link),
            Err(why) => failures.push(format!("{address}: {why:#}")),
        }
    }
    bail!("cannot connect to a broker: {}", failures.join("; "))
}

/// The partitions by the address of their leader.
pub(crate) async fn by_leader(
    link: &mut Link,
    topic: &TopicName,
    partitions: &BTreeSet<i32>,
) -> Result<BTreeMap<String, Vec<i32>>> {
    let wanted = MetadataRequestTopic::default().with_name(Some(topic.clone()));
    let request = MetadataRequest::default()
        .with_topics(Some(vec![wanted]))
        .with_allow_auto_topic_creation(false);
    let metadata = link.ask(METADATA_VERSION, &request).await?;
    let described = metadata.topics.first().context("the metadata does not contain it")?;
    check(described.error_code)?;
    let mut leaders = BTreeMap::<String, Vec<i32>>::new();
    for index in partitions {
        let partition = described.partitions.iter().find(|found| found.partition_index == *index);
        let partition = partition.with_context(|| format!("it has no partition {index}"))?;
        let leader = metadata.brokers.iter().find(|broker| broker.node_id == partition.leader_id);
        let leader = leader.with_context(|| format!("partition {index} has no leader"))?;
        let address = format!("{}:{}", leader.host.as_str(), leader.port);
        leaders.entry(address).or_default().push(*index);
    }
    Ok(leaders)
}

async fn list_offsets(
    link: &mut Link,
    topic: &TopicName,
    partitions: &[i32],
    timestamp: i64,
) -> Result<BTreeMap<i32, Offset>> {
    let mut wanted = ListOffsetsTopic::default().with_name(topic.clone());
    for index in partitions {
        let partition = ListOffsetsPartition::default().with_partition_index(*index);
        wanted.partitions.push(partition.with_timestamp(timestamp));
    }
    let consumer = BrokerId(-1);
    let request = ListOffsetsRequest::default().with_replica_id(consumer).with_topics(vec![wanted]);
    let response = link.ask(LIST_OFFSETS_VERSION, &request).await?;
    let mut offsets = BTreeMap::new();
    for partition in response.topics.iter().flat_map(|listed| &listed.partitions) {
        let index = partition.partition_index;
        check(partition.error_code).with_context(|| format!("offsets of partition {index}"))?;
        offsets.insert(index, Offset(partition.offset));
    }
    Ok(offsets)
}

fn check(error_code: i16) -> Result<()> {
    ensure!(error_code == 0, "the broker responded with {}", name_of(error_code));
    Ok(())
}

async fn read_all(readers: Vec<Reader>, timeout: Duration) -> Result<Read> {
    let began = Instant::now();
    let mut tasks = JoinSet::new();
    for mut reader in readers {
        tasks.spawn(async move {
            let read = reader.read(began, timeout).await;
            read.with_context(|| format!("topic {} at {}", reader.topic.as_str(), reader.address))
        });
    }
    let mut total = Read { first: Duration::MAX, ..Read::default() };
    while let Some(ended) = tasks.join_next().await {
        let read = ended??;
        total.records += read.records;
        total.bytes += read.bytes;
        total.first = total.first.min(read.first);
        total.took = total.took.max(read.took);
    }
    Ok(total)
}

/// Reads the partitions of one topic that one broker leads.
struct Reader {
    address: String,
    link: Link,
    topic: TopicName,
    partition_bytes: i32,
    /// The partitions that have records left.
    positions: BTreeMap<i32, Position>,
}

impl Reader {
    async fn open(
        address: &str,
        topic: TopicName,
        partitions: &[i32],
        settings: &FetchSettings,
    ) -> Result<Self> {
        let mut link = Link::connect(address).await?;
        let starts = list_offsets(&mut link, &topic, partitions, EARLIEST).await?;
        let ends = list_offsets(&mut link, &topic, partitions, LATEST).await?;
        let mut positions = BTreeMap::new();
        for index in partitions {
            let (Some(start), Some(end)) = (starts.get(index), ends.get(index)) else {
                bail!("the broker has not listed the offsets of partition {index}");
            };
            let position = Position::new(*start..*end, settings.records_each);
            let position = position.with_context(|| format!("partition {index}"))?;
            if !position.is_at_end() {
                positions.insert(*index, position);
            }
        }
        let partition_bytes = settings.partition_bytes;
        Ok(Self { address: address.to_owned(), link, topic, partition_bytes, positions })
    }

    async fn read(&mut self, began: Instant, timeout: Duration) -> Result<Read> {
        let mut read = Read::default();
        while !self.positions.is_empty() {
            ensure!(
                began.elapsed() < timeout,
                "only {} records were read in {timeout:?} (--timeout)",
                read.records
            );
            let request = self.request();
            let response = self.link.ask(FETCH_VERSION, &request).await?;
            check(response.error_code)?;
            if read.records == 0 {
                read.first = began.elapsed();
            }
            for partition in response.responses.iter().flat_map(|topic| &topic.partitions) {
                let index = partition.partition_index;
                self.count(partition, &mut read).with_context(|| format!("partition {index}"))?;
            }
            self.positions.retain(|_, position| !position.is_at_end());
        }
        read.took = began.elapsed();
        Ok(read)
    }

    fn request(&self) -> FetchRequest {
        let mut topic = FetchTopic::default().with_topic(self.topic.clone());
        for (index, position) in &self.positions {
            let partition = FetchPartition::default()
                .with_partition(*index)
                .with_fetch_offset(position.next_offset().0)
                .with_partition_max_bytes(self.partition_bytes);
            topic.partitions.push(partition);
        }
        FetchRequest::default()
            .with_max_wait_ms(WAIT_MS_MAX)
            .with_min_bytes(1)
            .with_max_bytes(RESPONSE_BYTES_MAX)
            .with_topics(vec![topic])
    }

    fn count(&mut self, partition: &PartitionData, read: &mut Read) -> Result<()> {
        check(partition.error_code)?;
        let position = self.positions.get_mut(&partition.partition_index);
        let position = position.context("it is in the response, but was not requested")?;
        position.advance(partition.records.as_deref().unwrap_or_default(), read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zero_partitions_are_rejected_before_a_broker_is_asked() {
        let settings = FetchSettings {
            topics: Topics::one("load", 0),
            partition: Vec::new(),
            records_each: None,
            partition_bytes: 1,
            timeout: 1,
            broker_pid: Vec::new(),
        };
        let why = run(&Cluster::at(""), &settings).err().unwrap().to_string();
        assert!(why.contains("use --partition 0"), "{why}");
    }
}
