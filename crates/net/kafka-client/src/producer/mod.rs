//! Writes records to a topic: many at a time, in order within each partition.
//!
//! `batch.rs` collects the records of a batch, `lane.rs` sends the batches of one partition.

mod batch;
mod lane;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
};

use tokio::sync::{Notify, Semaphore, mpsc};
use walrus_host::process;
use walrus_types::batch::{Codec, HEADER_BYTES};
use walrus_types::partitioner::Partitioner;
use walrus_wire::{
    kafka_protocol::{error::ResponseError, messages::InitProducerIdRequest},
    records::NewRecord,
};

use self::{
    batch::Filling,
    lane::{Batch, Lane},
};
use crate::{client::Client, error::Error, topics::Topic};

/// The greatest size of a batch. `max.message.bytes` of the topic may set a smaller one.
const BATCH_BYTES: usize = 512 << 10;
/// The greatest total size of the batches that are being filled. Above it all of them are sent.
const FILLED_BYTES_MAX: usize = 16 << 20;
/// The greatest total size of the batches that are being sent. Above it [`Producer::send`] waits.
const SENT_BYTES_MAX: u32 = 32 << 20;
const SENT_BYTES: usize = SENT_BYTES_MAX as usize;
/// The greatest size of a record without its key, value and headers, and of a header without its
/// key and value.
const RECORD_OVERHEAD: usize = 40;

/// How records are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Writing {
    /// The partition of all records. `None` chooses it by the key; records without a key go to one
    /// partition after another.
    pub partition: Option<i32>,
    /// Any codec except zstd.
    pub compression: Codec,
}

/// What was written to a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Written {
    /// The number of records.
    pub records: u64,
    /// The offset of the last record, if the cluster returned it.
    pub last_offset: Option<i64>,
}

/// What the lanes of a producer share.
struct Shared {
    client: Client,
    topic: String,
    /// Producer id and epoch, by which nodes recognise a repeated batch.
    producer: (i64, i16),
    progress: Mutex<Progress>,
    /// Notified when a batch has failed for good.
    failure: Notify,
}

#[derive(Debug, Default)]
struct Progress {
    written: BTreeMap<i32, Written>,
    failed: Option<Error>,
}

impl Shared {
    fn stored(&self, partition: i32, offset: i64, count: i32) {
        let mut progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        let written = progress.written.entry(partition).or_default();
        written.records += u64::try_from(count).unwrap_or(0);
        if offset >= 0 {
            written.last_offset = Some(offset + i64::from(count) - 1);
        }
    }

    fn fail(&self, why: Error) {
        let mut progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        progress.failed.get_or_insert(why);
        self.failure.notify_one();
    }

    fn check(&self) -> Result<(), Error> {
        let progress = self.progress.lock().unwrap_or_else(PoisonError::into_inner);
        match &progress.failed {
            Some(why) => Err(why.clone()),
            None => Ok(()),
        }
    }
}

/// Writes records to a topic.
///
/// After an error nothing more is written; [`Producer::written`] returns what was.
pub struct Producer {
    shared: Arc<Shared>,
    topic: Topic,
    writing: Writing,
    batch_bytes: usize,
    filling: BTreeMap<i32, Filling>,
    filled_bytes: usize,
    lanes: BTreeMap<i32, mpsc::Sender<Batch>>,
    memory: Arc<Semaphore>,
    /// The index of the partition for records without a key. It changes with each batch.
    sticky: usize,
}

impl std::fmt::Debug for Producer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Producer").field("topic", &self.topic.name).finish_non_exhaustive()
    }
}

impl Producer {
    /// A producer for a topic that [`Client::topic`] or [`Client::topic_or_created`] returned.
    ///
    /// # Errors
    /// [`Error`], if the partition of `writing` does not exist, or if the cluster returned no
    /// producer id.
    pub async fn new(client: &Client, topic: Topic, writing: Writing) -> Result<Self, Error> {
        let is_there = |index| topic.partitions.iter().any(|entry| entry.index == index);
        if topic.partitions.is_empty() || !writing.partition.is_none_or(is_there) {
            let about = format!("{}/{}", topic.name, writing.partition.unwrap_or(0));
            let code = ResponseError::UnknownTopicOrPartition;
            return Err(Error::Refused { about, code, message: None });
        }
        let shared = Shared {
            client: client.apart(),
            topic: topic.name.clone(),
            producer: producer_id(client).await?,
            progress: Mutex::default(),
            failure: Notify::new(),
        };
        let batch_bytes = batch_bytes(client, &topic.name).await;
        let sticky = usize::from(process::id().to_le_bytes()[0]) % topic.partitions.len();
        Ok(Self {
            shared: Arc::new(shared),
            topic,
            writing,
            batch_bytes,
            filling: BTreeMap::new(),
            filled_bytes: 0,
            lanes: BTreeMap::new(),
            memory: Arc::new(Semaphore::new(SENT_BYTES)),
            sticky,
        })
    }

    /// Adds a record. It is sent when its batch is full, or with the next [`Producer::push`]. Waits
    /// while too many bytes are being sent.
    ///
    /// # Errors
    /// [`Error`] of any earlier record.
    pub async fn send(&mut self, record: &NewRecord<'_>) -> Result<(), Error> {
        let room = self.batch_bytes.saturating_sub(bytes_of(record));
        let mut partition = self.partition(record.key);
        while self.filling.get(&partition).is_some_and(|open| open.bytes() > room) {
            self.close(partition).await?;
            partition = self.partition(record.key);
        }
        let filling = self.filling.entry(partition).or_default();
        let before = filling.bytes();
        filling.push(record);
        self.filled_bytes += filling.bytes() - before;
        if self.filled_bytes >= FILLED_BYTES_MAX { self.push().await } else { Ok(()) }
    }

    fn partition(&self, key: Option<&[u8]>) -> i32 {
        let partitions = &self.topic.partitions;
        let count = i32::try_from(partitions.len()).unwrap_or(i32::MAX);
        match (self.writing.partition, key) {
            (Some(partition), _) => partition,
            (None, Some(key)) => Partitioner::Murmur2.partition_of(key, count),
            (None, None) => partitions.get(self.sticky).map_or(0, |partition| partition.index),
        }
    }

    /// Sends all records that were added so far, without waiting until they are written.
    ///
    /// # Errors
    /// [`Error`] of any earlier record.
    pub async fn push(&mut self) -> Result<(), Error> {
        let open = |(index, filling): (&i32, &Filling)| (filling.bytes() > 0).then_some(*index);
        let partitions: Vec<i32> = self.filling.iter().filter_map(open).collect();
        for partition in partitions {
            self.close(partition).await?;
        }
        Ok(())
    }

    /// Waits until all records that were added are written.
    ///
    /// # Errors
    /// [`Error`] of any earlier record.
    pub async fn flush(&mut self) -> Result<(), Error> {
        self.push().await?;
        self.settled().await;
        self.shared.check()
    }

    /// Whether no batch is being sent.
    #[must_use]
    pub fn is_settled(&self) -> bool {
        self.memory.available_permits() == SENT_BYTES
    }

    /// Waits until no batch is being sent, whether they were written or not.
    pub async fn settled(&self) {
        // Each batch keeps its memory until it is stored or has failed.
        drop(self.memory.acquire_many(SENT_BYTES_MAX).await);
    }

    /// Waits until a record has failed for good. For callers that have no next record yet.
    pub async fn failure(&self) -> Error {
        loop {
            if let Err(why) = self.shared.check() {
                return why;
            }
            self.shared.failure.notified().await;
        }
    }

    /// What was written so far, by partition.
    #[must_use]
    pub fn written(&self) -> BTreeMap<i32, Written> {
        let progress = self.shared.progress.lock().unwrap_or_else(PoisonError::into_inner);
        progress.written.clone()
    }

    async fn close(&mut self, partition: i32) -> Result<(), Error> {
        self.shared.check()?;
        let Some(filling) = self.filling.get_mut(&partition) else { return Ok(()) };
        self.filled_bytes -= filling.bytes();
        let closed = filling.close(self.writing.compression).map_err(|why| {
            let about = format!("{}/{partition}", self.topic.name);
            Error::Records { about, why: why.to_string() }
        })?;
        let Some(full) = closed else { return Ok(()) };
        self.sticky = (self.sticky + 1) % self.topic.partitions.len();
        let bytes = u32::try_from(full.bytes()).unwrap_or(u32::MAX).min(SENT_BYTES_MAX);
        let memory = Arc::clone(&self.memory).acquire_many_owned(bytes).await;
        let memory = memory.expect("the semaphore is never closed");
        let lane = match self.lanes.get(&partition) {
            Some(lane) => lane.clone(),
            None => {
                let lane = self.lane(partition);
                self.lanes.insert(partition, lane.clone());
                lane
            }
        };
        if lane.send((full, memory)).await.is_err() {
            // The task of the partition ends only with an error.
            self.shared.check()?;
        }
        Ok(())
    }

    /// Starts the task that sends the batches of a partition.
    fn lane(&self, partition: i32) -> mpsc::Sender<Batch> {
        let (lane, batches) = mpsc::channel(1);
        let known = self.topic.partitions.iter().find(|entry| entry.index == partition);
        let leader = known.and_then(|entry| entry.leader).unwrap_or(-1);
        let shared = Arc::clone(&self.shared);
        tokio::spawn(Lane { shared, partition, leader, sequence: 0 }.run(batches));
        lane
    }
}

fn bytes_of(record: &NewRecord<'_>) -> usize {
    let bytes = |part: Option<&[u8]>| part.map_or(0, <[u8]>::len);
    let header = |(key, value): &(&str, Option<&[u8]>)| key.len() + bytes(*value) + RECORD_OVERHEAD;
    let headers: usize = record.headers.iter().map(header).sum();
    bytes(record.key) + bytes(record.value) + headers + RECORD_OVERHEAD
}

pub(crate) async fn producer_id(client: &Client) -> Result<(i64, i16), Error> {
    let request = InitProducerIdRequest::default()
        .with_transactional_id(None)
        .with_transaction_timeout_ms(60_000)
        .with_producer_id((-1).into())
        .with_producer_epoch(-1);
    let mut retry = client.retry();
    loop {
        let given = client.ask_any(&request).await.and_then(|response| {
            Error::check(response.error_code, None, || "producer id".to_owned())?;
            Ok((response.producer_id.0, response.producer_epoch))
        });
        match given {
            Err(why) => retry.pause(why).await?,
            given => return given,
        }
    }
}

/// The greatest size of a topic's batches. The cluster refuses a batch above `max.message.bytes`. If the
/// configs cannot be read, the usual size applies.
async fn batch_bytes(client: &Client, topic: &str) -> usize {
    let configs = client.topic_configs(topic).await.unwrap_or_default();
    let max = configs.iter().find(|config| config.name == "max.message.bytes");
    let max = max.and_then(|config| config.value.as_deref()?.parse::<usize>().ok());
    BATCH_BYTES.min(max.unwrap_or(usize::MAX).saturating_sub(HEADER_BYTES))
}
