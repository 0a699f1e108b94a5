//! Reads the oldest and the newest batches of a topic, to find what would stop its mirror.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::SystemTime,
};

use tokio::time::Instant;
use walrus_kafka_client::{At, Client as Kafka, Error, Fetched, Isolation, ResponseError, Topic};
use walrus_link::whole_batches;
use walrus_types::{
    Offset, TimestampMs,
    batch::{self, BatchError, BatchHeader},
};

use super::{
    advice::{Advice, Formats},
    report::Growth,
};

/// The greatest size of a response. A single larger batch is still returned whole.
const FETCH_BYTES_MAX: i32 = 256 << 10;
/// The number of offsets before the end of a partition that are searched for transactions.
const NEWEST_OFFSETS: i64 = 100;
/// The default of Kafka's `transaction.max.timeout.ms`. A coordinator ends a transaction after this
/// time at the latest, so one that is still open hangs.
const HANGS_AFTER_MS: i64 = 900_000;

/// An offset of each partition of a topic, by its index.
pub(super) type Offsets = BTreeMap<i32, i64>;

/// What a topic of the source shows at one moment.
pub(super) struct Sample<'a> {
    pub topic: &'a Topic,
    pub taken_at: Instant,
    /// The log start offset of each partition.
    starts: Offsets,
    /// The high watermark of each partition.
    ends: Offsets,
    pub formats: Formats,
    /// The size of the batches that were read, and the number of their offsets.
    read_bytes: u64,
    read_offsets: u64,
    /// The ids of the producers that have transactions among the newest records.
    pub transactional_producers: BTreeSet<i64>,
    /// What blocks the move of this topic, or may block it.
    pub obstacles: Vec<Advice>,
}

impl<'a> Sample<'a> {
    /// Reads where the partitions begin and end.
    pub(super) async fn take(source: &Kafka, topic: &'a Topic) -> Result<Self, Error> {
        Ok(Self {
            topic,
            starts: offsets(source, topic, At::Beginning).await?,
            ends: offsets(source, topic, At::End).await?,
            taken_at: Instant::now(),
            formats: Formats::default(),
            read_bytes: 0,
            read_offsets: 0,
            transactional_producers: BTreeSet::new(),
            obstacles: Vec::new(),
        })
    }

    /// Reads records of each partition. What it has found before an error stays in the sample.
    pub(super) async fn read_records(&mut self, source: &Kafka) -> Result<(), Error> {
        let topic = self.topic;
        // These offsets are newer than the ends, so new records do not look like a transaction.
        let stable = offsets(source, topic, At::Stable).await?;
        for partition in &topic.partitions {
            let index = partition.index;
            let stored = Offset(self.starts[&index])..Offset(self.ends[&index]);
            if stored.is_empty() {
                continue;
            }
            self.check_oldest_batches(source, index, stored.start).await?;
            self.check_newest_batches(source, index, stored).await?;
            let has_open_transaction = stable[&index] < self.ends[&index];
            if has_open_transaction {
                self.find_hanging_transactions(source, index, Offset(stable[&index])).await?;
            }
        }
        Ok(())
    }

    /// Reads the ends of the partitions again, and returns how the topic has grown since the
    /// sample.
    pub(super) async fn growth(&self, source: &Kafka) -> Result<Growth, Error> {
        let end_sum = sum(&offsets(source, self.topic, At::End).await?);
        Ok(Growth {
            offsets_before: sum(&self.ends).saturating_sub(sum(&self.starts)),
            offsets_added: end_sum.saturating_sub(sum(&self.ends)),
            within: self.taken_at.elapsed(),
        })
    }

    /// The size of the topic if all its records are as large as those that were read. `None` if it
    /// has records, and none was read.
    pub(super) fn estimated_bytes(&self) -> Option<u64> {
        let offsets = sum(&self.ends).saturating_sub(sum(&self.starts));
        if offsets == 0 {
            return Some(0);
        }
        let product = u128::from(self.read_bytes) * u128::from(offsets);
        let bytes = product.checked_div(self.read_offsets.into())?;
        Some(bytes.try_into().unwrap_or(u64::MAX))
    }

    fn weigh(&mut self, fetched: &Fetched) {
        for (header, _) in batch::batches(&fetched.batches).flatten() {
            self.read_bytes += header.batch_bytes as u64;
            self.read_offsets += u64::from(header.last_offset_delta.unsigned_abs()) + 1;
        }
    }

    /// A link cannot copy the record formats 0 and 1, which are most likely at the start of a log.
    async fn check_oldest_batches(
        &mut self,
        source: &Kafka,
        index: i32,
        start: Offset,
    ) -> Result<(), Error> {
        let oldest = self.fetch(source, index, start).await?;
        self.weigh(&oldest);
        if let Some(format) = old_format(&oldest) {
            self.formats.old = Some(format);
        } else if let Some(why) = whole_batches(&oldest.batches, start).find_map(Result::err) {
            self.obstacles.push(Advice::blocks(
                format!("partition {index}: {why}"),
                "begin the mirror after it, with --from",
            ));
        }
        Ok(())
    }

    /// Finds the transactional producers, and the format in which the partition is written.
    async fn check_newest_batches(
        &mut self,
        source: &Kafka,
        index: i32,
        stored: Range<Offset>,
    ) -> Result<(), Error> {
        let from = stored.end.plus(-NEWEST_OFFSETS).max(stored.start);
        let newest = self.fetch(source, index, from).await?;
        self.weigh(&newest);
        for (header, _) in batch::batches(&newest.batches).flatten() {
            if header.is_transactional() {
                self.transactional_producers.insert(header.producer_id.0);
            }
        }
        let Some(format) = old_format(&newest) else {
            self.formats.is_newest_current |= !newest.batches.is_empty();
            return Ok(());
        };
        self.formats.old = Some(format);
        // The format may have changed within the newest offsets.
        let last = self.fetch(source, index, stored.end.plus(-1)).await?;
        self.formats.is_newest_current |= old_format(&last).is_none();
        Ok(())
    }

    /// A promotion waits for open transactions, so one that hangs would keep it waiting for ever.
    async fn find_hanging_transactions(
        &mut self,
        source: &Kafka,
        index: i32,
        stable: Offset,
    ) -> Result<(), Error> {
        let Some(partition) = self.topic.locate(index) else { return Ok(()) };
        let now = TimestampMs::from(SystemTime::now());
        let hangs_before = TimestampMs(now.0 - HANGS_AFTER_MS);
        let producers = match source.producers(&partition).await {
            Err(Error::Version { .. }) => {
                return self.judge_by_first_batch(source, index, stable, hangs_before).await;
            }
            producers => producers?,
        };
        for producer in producers {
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

    /// A source before Kafka 2.8 does not show its producers. The age of the transaction's first
    /// batch is only a hint, because a producer chooses its timestamps.
    async fn judge_by_first_batch(
        &mut self,
        source: &Kafka,
        index: i32,
        first: Offset,
        hangs_before: TimestampMs,
    ) -> Result<(), Error> {
        let fetched = self.fetch(source, index, first).await?;
        let header = BatchHeader::parse_prefix(&fetched.batches);
        if !header.is_ok_and(|header| header.max_timestamp >= hangs_before) {
            self.obstacles.push(Advice::not_seen(
                format!(
                    "partition {index}: the transaction at offset {first} may hang, and this \
                     version of Kafka does not show its producer"
                ),
                "assess again in 15 minutes; if the offset is the same, the transaction hangs",
            ));
        }
        Ok(())
    }

    /// Retention may have deleted the offset since it was read. Then the log start replaces it, and
    /// a partition that has become empty has no batches.
    async fn fetch(&self, source: &Kafka, index: i32, from: Offset) -> Result<Fetched, Error> {
        let name = self.topic.name.as_str();
        let fetch = |from| source.fetch(name, index, from, FETCH_BYTES_MAX, Isolation::Uncommitted);
        match fetch(from).await {
            Err(why) if why.code() == Some(ResponseError::OffsetOutOfRange) => {}
            fetched => return fetched,
        }
        let start = source.offset(name, index, At::Beginning).await?;
        if start >= source.offset(name, index, At::End).await? {
            return Ok(Fetched::default());
        }
        fetch(start).await
    }
}

/// The record format 0 or 1, if one of the batches has it.
fn old_format(fetched: &Fetched) -> Option<i8> {
    match batch::batches(&fetched.batches).find_map(Result::err)? {
        BatchError::Magic(format @ (0 | 1)) => Some(format),
        _ => None,
    }
}

pub(super) async fn offsets(source: &Kafka, topic: &Topic, at: At) -> Result<Offsets, Error> {
    let indexes: Vec<i32> = topic.partitions.iter().map(|partition| partition.index).collect();
    source.offsets(&topic.name, &indexes, at).await
}

fn sum(offsets: &Offsets) -> u64 {
    offsets.values().map(|offset| offset.unsigned_abs()).fold(0, u64::saturating_add)
}
