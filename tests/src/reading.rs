//! Reads whole topics with librdkafka.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rdkafka::{
    Message as _, Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer as _},
    error::KafkaError,
    message::BorrowedMessage,
};
use walrus_load::client::Cluster;
use walrus_testing::wait::PATIENCE;

/// A record with a text as its key and its value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Read {
    pub partition: i32,
    pub offset: i64,
    pub key: String,
    /// `None` is a tombstone.
    pub value: Option<String>,
}

/// What a `read_committed` consumer gets from the start of each partition to its last stable offset.
///
/// # Errors
/// When it does not reach the ends.
pub fn committed(cluster: &Cluster, topic: &str, partitions: i32) -> Result<Vec<Read>> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    committed_as(cluster, topic, partitions, |record| Read {
        partition: record.partition(),
        offset: record.offset(),
        key: record.key().map(text).unwrap_or_default(),
        value: record.payload().map(text),
    })
}

/// As [`committed`], with what `convert` makes of each record.
///
/// # Errors
/// When it does not reach the ends.
pub fn committed_as<T>(
    cluster: &Cluster,
    topic: &str,
    partitions: i32,
    convert: impl Fn(&BorrowedMessage<'_>) -> T,
) -> Result<Vec<T>> {
    let consumer: BaseConsumer = cluster
        .consumer()?
        .set("isolation.level", "read_committed")
        .set("check.crcs", "true")
        .create()?;
    let mut left: Vec<i32> = (0..partitions).collect();
    let mut assigned = TopicPartitionList::new();
    for index in &left {
        assigned.add_partition_offset(topic, *index, Offset::Beginning)?;
    }
    consumer.assign(&assigned)?;
    let mut all = Vec::new();
    let mut failed = None;
    let began = Instant::now();
    while !left.is_empty() {
        ensure!(began.elapsed() < PATIENCE, "{topic} {left:?} have no end; last error: {failed:?}");
        match consumer.poll(Duration::from_millis(100)) {
            Some(Ok(record)) => all.push(convert(&record)),
            Some(Err(KafkaError::PartitionEOF(index))) => left.retain(|other| *other != index),
            Some(Err(why)) => failed = Some(why),
            None => {}
        }
    }
    Ok(all)
}
