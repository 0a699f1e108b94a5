//! Consumers that read their share of the partitions from the log start offset, and continue after
//! errors.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use rdkafka::TopicPartitionList;
use rdkafka::consumer::{BaseConsumer, Consumer as _, ConsumerContext, RebalanceProtocol};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::Message as _;
use rdkafka::topic_partition_list::Offset;
use walrus_playbook::spec::Consume;

use super::followers::{self, Followers};
use super::library;
use super::member;
use super::reader::Reader;
use super::shared::{ASK_AGAIN, METADATA_TIMEOUT, Work};
use super::tally::CONSUMERS;

/// How often a consumer without records checks whether it has to end.
const POLL: Duration = Duration::from_millis(100);

/// What a consumer got.
#[derive(Debug, Clone, Copy)]
pub(super) enum Polled {
    /// The record of this partition and offset.
    Record(i32, i64),
    /// It is at the end of this partition.
    End(i32),
    Nothing,
}

/// Runs one of the consumers.
pub(super) fn run(work: &Arc<Work>, consume: &Consume, number: u32) -> Result<()> {
    let Some(partitions) = work.partitions(&consume.topic)? else { return Ok(()) };
    work.tally.expects(CONSUMERS, partitions);
    if let Some(group) = &consume.queue {
        return super::queue::run(work, consume, group);
    }
    if consume.library.is_some() {
        while !work.ending.has_begun() {
            library::consume(work, consume)?;
        }
        return Ok(());
    }
    if let Some(group) = &consume.group {
        return member::run(work, consume, group, number);
    }
    let clients = usize::try_from(consume.clients.max(1))?;
    let own: Vec<i32> = (0..partitions).skip(usize::try_from(number)?).step_by(clients).collect();
    while !work.ending.has_begun() {
        assigned(work, consume, &own)?;
    }
    Ok(())
}

/// Reads these partitions from their beginning, until the workload ends or it is time to reread.
fn assigned(work: &Arc<Work>, consume: &Consume, partitions: &[i32]) -> Result<()> {
    let mut config = work.cluster.with(&consume.client_config).consumer()?;
    followers::watch(&mut config);
    let create = || config.create_with_context::<_, BaseConsumer<_>>(Followers::new(work));
    let topic = &consume.topic;
    let reader = Reader::of(work, consume);
    let mut consumer = create()?;
    for &partition in partitions {
        let Some((start, _)) = bounds(work, &consumer, partition, &reader) else { return Ok(()) };
        reader.starts(partition, start);
    }
    into_range(work, &consumer, topic, &reader)?;
    let began = Instant::now();
    let mut at_end = BTreeSet::new();
    while !work.ending.has_begun() {
        match poll(work, &consumer, topic, &reader) {
            Ok(Polled::End(partition)) => {
                at_end.insert(partition);
            }
            Ok(Polled::Record(..) | Polled::Nothing) => {}
            Err(why) => {
                work.log(&format_args!("{why:#}"));
                consumer = create()?;
                into_range(work, &consumer, topic, &reader)?;
            }
        }
        let is_due = consume.reread.is_some_and(|every| began.elapsed() >= every);
        if is_due && at_end.len() == partitions.len() {
            break;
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
) -> Result<Polled> {
    match consumer.poll(POLL) {
        Some(Ok(message)) => {
            reader.received(&message);
            return Ok(Polled::Record(message.partition(), message.offset()));
        }
        Some(Err(KafkaError::PartitionEOF(partition))) => return Ok(Polled::End(partition)),
        Some(Err(error @ KafkaError::MessageConsumptionFatal(_))) => {
            return Err(error).context("librdkafka stopped the consumer");
        }
        Some(Err(error)) => {
            work.log(&error);
            // After other errors librdkafka continues by itself when brokers respond again.
            if is_out_of_range(&error) {
                into_range(work, consumer, topic, reader)?;
            }
        }
        None => {}
    }
    Ok(Polled::Nothing)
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
