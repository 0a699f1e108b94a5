//! Consumers that read their share of the partitions from the log start offset, and continue after
//! errors.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result};
use rdkafka::TopicPartitionList;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext, RebalanceProtocol};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::topic_partition_list::Offset;
use walrus_playbook::spec::Consume;

use super::member;
use super::reader::{Kind, Reader};
use super::shared::{ASK_AGAIN, METADATA_TIMEOUT, Work};

/// How often a consumer without records checks whether it has to end.
const POLL: Duration = Duration::from_millis(100);

/// Runs one of the consumers.
pub(super) fn run(work: &Arc<Work>, consume: &Consume, number: u32) -> Result<()> {
    match &consume.group {
        Some(group) => member::run(work, consume, group, number),
        None => assigned(work, consume, number),
    }
}

fn assigned(work: &Arc<Work>, consume: &Consume, number: u32) -> Result<()> {
    let config = work.cluster.with(&consume.client_config).consumer()?;
    let topic = &consume.topic;
    let Some(partitions) = work.partitions(topic)? else { return Ok(()) };
    let clients = usize::try_from(consume.clients.max(1))?;
    let reader = Reader::start(work, topic, Kind::Assigned);
    let mut consumer: BaseConsumer = config.create()?;
    for partition in (0..partitions).skip(usize::try_from(number)?).step_by(clients) {
        let Some((start, _)) = bounds(work, &consumer, partition, &reader) else { return Ok(()) };
        reader.starts(partition, start);
    }
    while !work.ending.has_begun() {
        into_range(work, &consumer, topic, &reader)?;
        while !work.ending.has_begun() && poll(work, &consumer, topic, &reader).is_ok() {}
        if !work.ending.has_begun() {
            consumer = config.create()?;
        }
    }
    for partition in reader.next_offsets().into_keys() {
        reader.stops(partition);
    }
    Ok(())
}

/// Processes the next record or event. After an error the consumer cannot be used any more.
pub(super) fn poll(
    work: &Work,
    consumer: &BaseConsumer<impl ConsumerContext>,
    topic: &str,
    reader: &Reader,
) -> Result<()> {
    match consumer.poll(POLL) {
        Some(Ok(message)) => reader.received(&message),
        Some(Err(error @ KafkaError::MessageConsumptionFatal(_))) => {
            return Err(error).context("librdkafka stopped the consumer");
        }
        Some(Err(error)) if is_out_of_range(&error) => into_range(work, consumer, topic, reader)?,
        // librdkafka continues by itself when brokers respond again.
        Some(Err(_)) | None => {}
    }
    Ok(())
}

/// Whether the next offset of a partition is out of range, because retention deleted records or the
/// log was truncated.
fn is_out_of_range(error: &KafkaError) -> bool {
    matches!(
        error.rdkafka_error_code(),
        Some(RDKafkaErrorCode::AutoOffsetReset | RDKafkaErrorCode::OffsetOutOfRange)
    )
}

/// Continues at the next offsets, or at the nearest ones in range. Checks all partitions, because
/// the error does not name the one that is out of range.
fn into_range(
    work: &Work,
    consumer: &BaseConsumer<impl ConsumerContext>,
    topic: &str,
    reader: &Reader,
) -> Result<()> {
    let mut places = TopicPartitionList::new();
    for (partition, next) in reader.next_offsets() {
        let Some((start, end)) = bounds(work, consumer, partition, reader) else { return Ok(()) };
        let place = next.clamp(start, end);
        if place != next {
            reader.stops(partition);
            reader.starts(partition, place);
        }
        places.add_partition_offset(topic, partition, Offset::Offset(place))?;
    }
    // Assign again, because librdkafka rejects a seek in a partition that it has stopped.
    match consumer.rebalance_protocol() {
        RebalanceProtocol::Cooperative => {
            consumer.incremental_unassign(&places)?;
            consumer.incremental_assign(&places)?;
        }
        RebalanceProtocol::Eager | RebalanceProtocol::None => consumer.assign(&places)?,
    }
    Ok(())
}

/// The log start offset and high watermark of a partition. Retries until the workload ends.
pub(super) fn bounds(
    work: &Work,
    consumer: &BaseConsumer<impl ConsumerContext>,
    partition: i32,
    reader: &Reader,
) -> Option<(i64, i64)> {
    while !work.ending.has_begun() {
        if let Ok(bounds) = reader.bounds(consumer, partition, METADATA_TIMEOUT) {
            return Some(bounds);
        }
        work.ending.wait(ASK_AGAIN);
    }
    None
}
