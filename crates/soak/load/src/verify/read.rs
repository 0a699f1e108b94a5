//! Reads a whole topic for the checker.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use rdkafka::TopicPartitionList;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::Offset;

use super::check::{Log, check};
use super::{History, TopicVerification, ValueId};
use crate::client::Cluster;
use crate::retry::retried;
use crate::topic::Topics;

const METADATA_TIMEOUT: Duration = Duration::from_secs(30);

/// Reads one topic from the log start offset to its present end, and compares it with `history`. An
/// error means that it could not be read completely; then there is no verdict.
pub fn read_back(
    cluster: &Cluster,
    topics: &Topics,
    history: &History,
    patience: Duration,
) -> Result<TopicVerification> {
    let mut config = cluster.consumer()?;
    config.set("check.crcs", "true");
    let consumer: BaseConsumer = config.create()?;
    let mut assignment = TopicPartitionList::new();
    let mut left = BTreeSet::new();
    let mut logs = Vec::with_capacity(topics.partitions);
    for partition in 0..i32::try_from(topics.partitions).context("too many partitions")? {
        let (log_start, end) = watermarks(&consumer, &topics.topic, partition, METADATA_TIMEOUT)?;
        logs.push(Log { bounds: log_start..end, records: Vec::new() });
        if end > log_start {
            let from = Offset::Offset(log_start);
            assignment.add_partition_offset(&topics.topic, partition, from)?;
            left.insert(partition);
        }
    }
    consumer.assign(&assignment)?;
    let mut last_progress = Instant::now();
    while !left.is_empty() {
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(message)) => {
                let partition = message.partition();
                let offset = message.offset();
                let index = usize::try_from(partition).context("a negative partition")?;
                logs[index].records.push((offset, message.payload().and_then(ValueId::decode)));
                if offset + 1 >= logs[index].bounds.end {
                    left.remove(&partition);
                    consumer.pause(&one(&topics.topic, partition))?;
                }
                last_progress = Instant::now();
            }
            // The partition ends earlier than the broker reported before. The checker reports the
            // gap.
            Some(Err(KafkaError::PartitionEOF(partition))) => {
                left.remove(&partition);
            }
            // A broker is gone. librdkafka continues with the others, otherwise `patience` ends
            // this.
            Some(Err(KafkaError::MessageConsumption(
                RDKafkaErrorCode::BrokerTransportFailure | RDKafkaErrorCode::AllBrokersDown,
            ))) => {}
            Some(Err(error)) => return Err(error).context("the topic could not be read"),
            None if last_progress.elapsed() > patience => {
                bail!(
                    "no record arrived for {patience:?}, and the partitions {left:?} are not read \
                     to their end"
                );
            }
            None => {}
        }
    }
    check(history, &logs)
}

/// The log start offset and the high watermark.
pub(crate) fn watermarks(
    consumer: &BaseConsumer<impl ConsumerContext>,
    topic: &str,
    partition: i32,
    patience: Duration,
) -> Result<(i64, i64)> {
    let ask = |limit| {
        let found = consumer.fetch_watermarks(topic, partition, limit);
        if found.is_err() {
            // For this request librdkafka keeps metadata from the middle of a failover for minutes.
            let _or_with_the_next_attempt = consumer.fetch_metadata(Some(topic), limit);
        }
        found
    };
    retried(patience, ask).with_context(|| format!("offsets of {topic}-{partition}"))
}

fn one(topic: &str, partition: i32) -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    list.add_partition(topic, partition);
    list
}
