//! Reads the oldest and the newest batches of a topic, to find what would stop its mirror.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::SystemTime,
};

use tokio::time::Instant;
use walrus_kafka_client::{At, Client as Kafka, Error, Fetched, Isolation, Topic};
use walrus_link::whole_batches;
use walrus_types::{Offset, TimestampMs, batch};

use super::{advice::Advice, report::Growth};

/// The greatest size of a response. A single larger batch is still returned whole.
const FETCH_BYTES_MAX: i32 = 256 << 10;
/// The number of offsets before the end of a partition that are searched for transactions.
const NEWEST_OFFSETS: i64 = 100;
/// The default of Kafka's `transaction.max.timeout.ms`. A coordinator ends a transaction after this
/// time at the latest, so one that is still open hangs.
const HANGS_AFTER_MS: i64 = 900_000;

/// What a topic of the source shows at one moment.
pub(super) struct Sample<'a> {
    pub topic: &'a Topic,
    pub taken_at: Instant,
    /// The sum of the log start offsets of all partitions.
    start_sum: u64,
    /// The sum of their high watermarks.
    end_sum: u64,
    /// The ids of the producers that have transactions among the newest records.
    pub transactional_producers: BTreeSet<i64>,
    /// What blocks the move of this topic.
    pub obstacles: Vec<Advice>,
}

impl<'a> Sample<'a> {
    pub(super) async fn take(source: &Kafka, topic: &'a Topic) -> Result<Self, Error> {
        let starts = offsets(source, topic, At::Beginning).await?;
        let stable = offsets(source, topic, At::Stable).await?;
        let ends = offsets(source, topic, At::End).await?;
        let mut sample = Self {
            topic,
            taken_at: Instant::now(),
            start_sum: sum(&starts),
            end_sum: sum(&ends),
            transactional_producers: BTreeSet::new(),
            obstacles: Vec::new(),
        };
        for partition in &topic.partitions {
            let index = partition.index;
            let stored = Offset(starts[&index])..Offset(ends[&index]);
            if stored.is_empty() {
                continue;
            }
            sample.check_oldest_batches(source, index, stored.start).await?;
            sample.find_transactional_producers(source, index, stored).await?;
            let has_open_transaction = stable[&index] < ends[&index];
            if has_open_transaction {
                sample.find_hanging_transactions(source, index).await?;
            }
        }
        Ok(sample)
    }

    /// Reads the ends of the partitions again, and returns how the topic has grown since the
    /// sample.
    pub(super) async fn growth(&self, source: &Kafka) -> Result<Growth, Error> {
        let end_sum = sum(&offsets(source, self.topic, At::End).await?);
        Ok(Growth {
            offsets_before: self.end_sum.saturating_sub(self.start_sum),
            offsets_added: end_sum.saturating_sub(self.end_sum),
            within: self.taken_at.elapsed(),
        })
    }

    /// A link cannot copy the record formats 0 and 1, which are most likely at the start of a log.
    async fn check_oldest_batches(
        &mut self,
        source: &Kafka,
        index: i32,
        start: Offset,
    ) -> Result<(), Error> {
        let oldest = self.fetch(source, index, start).await?;
        if let Some(why) = whole_batches(&oldest.batches, start).find_map(Result::err) {
            self.obstacles.push(Advice::blocks(
                format!("partition {index}: {why}"),
                "begin the mirror after it, with --from",
            ));
        }
        Ok(())
    }

    async fn find_transactional_producers(
        &mut self,
        source: &Kafka,
        index: i32,
        stored: Range<Offset>,
    ) -> Result<(), Error> {
        let from = stored.end.plus(-NEWEST_OFFSETS).max(stored.start);
        let newest = self.fetch(source, index, from).await?;
        for (header, _) in batch::batches(&newest.batches).flatten() {
            if header.is_transactional() {
                self.transactional_producers.insert(header.producer_id.0);
            }
        }
        Ok(())
    }

    /// A promotion waits for open transactions, so one that hangs would keep it waiting for ever.
    async fn find_hanging_transactions(&mut self, source: &Kafka, index: i32) -> Result<(), Error> {
        let Some(partition) = self.topic.locate(index) else { return Ok(()) };
        let now = TimestampMs::from(SystemTime::now());
        let hangs_before = TimestampMs(now.0 - HANGS_AFTER_MS);
        for producer in source.producers(&partition).await? {
            if let Some(first) = producer.open_since
                && producer.last_timestamp < hangs_before
            {
                self.obstacles.push(Advice::blocks(
                    format!("partition {index}: the transaction at offset {first} hangs"),
                    "end it with kafka-transactions abort",
                ));
            }
        }
        Ok(())
    }

    async fn fetch(&self, source: &Kafka, index: i32, from: Offset) -> Result<Fetched, Error> {
        source.fetch((&self.topic.name, index), from, FETCH_BYTES_MAX, Isolation::Uncommitted).await
    }
}

/// An offset of each partition of `topic`, by its index.
async fn offsets(source: &Kafka, topic: &Topic, at: At) -> Result<BTreeMap<i32, i64>, Error> {
    let indexes: Vec<i32> = topic.partitions.iter().map(|partition| partition.index).collect();
    source.offsets(&topic.name, &indexes, at).await
}

fn sum(offsets: &BTreeMap<i32, i64>) -> u64 {
    offsets.values().map(|offset| offset.unsigned_abs()).fold(0, u64::saturating_add)
}
