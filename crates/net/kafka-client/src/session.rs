//! One fetch session (KIP-227) for many readers, each of one partition.
//!
//! A task sends one Fetch at a time to a node, and passes each part of the response to its reader.
//! The node remembers the partitions of a session, so a request names only those that have changed,
//! and an idle partition costs nothing.
//!
//! A session has one connection and ends with it. So a reader that gets no error knows that all its
//! answers come from the same process.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::{Arc, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::{Instant, sleep, timeout_at},
};
use uuid::Uuid;
use walrus_types::Offset;
use walrus_wire::kafka_protocol::messages::{
    FetchRequest, FetchResponse, TopicName,
    fetch_request::{FetchPartition, FetchTopic, ForgottenTopic},
    fetch_response::PartitionData,
};

use crate::{Client, Error, Located, ResponseError, connection::Connection};

/// The greatest size of a response. A single larger batch is still returned whole.
const RESPONSE_BYTES_MAX: i32 = 16 << 20;
/// The greatest size of one partition in a response.
const PARTITION_BYTES_MAX: i32 = 2 << 20;
/// The most responses whose records are in use at the same time. This limits the memory.
const RESPONSES_MAX: usize = 4;
/// The most reads that wait for the task.
const QUEUED_MAX: usize = 16_384;
/// How long the node may wait for records. A new read is delayed by as much.
const WAIT_MS: i32 = 250;
/// How long the next request waits for the readers that have just got an answer to read again.
const GRACE_MS: u8 = 10;
/// For this time after a reader has missed a request, the node waits for only [`GRACE_MS`].
/// Otherwise a busy partition would wait for [`WAIT_MS`] behind idle ones.
const SHORT_WAITS_FOR: Duration = Duration::from_secs(1);
/// How often the task looks for readers that have stopped waiting.
const SWEEP_EVERY: Duration = Duration::from_secs(1);
/// The first version of Fetch that names topics by id.
const FETCH_BY_ID: i16 = 13;

/// A fetch session with one node. Clones share the session, which ends when all are dropped.
#[derive(Debug, Clone)]
pub struct Session {
    node: i32,
    reads: mpsc::Sender<Read>,
    /// The error that has ended the session.
    failure: Arc<OnceLock<Error>>,
}

/// What the node has for one partition. The session fetches nothing while too many answers exist.
#[derive(Debug)]
pub struct Answer {
    /// The last batch may be incomplete. There are none if only the offsets are reported.
    pub batches: Bytes,
    pub log_start: Offset,
    pub high_watermark: Offset,
    /// All answers of a response share one permit, as they share its buffer.
    _memory: Arc<OwnedSemaphorePermit>,
}

impl Session {
    /// Starts a session, which connects in the background.
    ///
    /// `pace` limits the rate. It gets the bytes of the last response, and returns the pause before
    /// the next request and the greatest size of its response.
    pub fn open(
        client: &Client,
        node: i32,
        pace: impl Fn(usize) -> (Duration, i32) + Send + Sync + 'static,
    ) -> Self {
        let (reads, queue) = mpsc::channel(QUEUED_MAX);
        let session = Self { node, reads, failure: Arc::default() };
        let client = client.apart();
        let failure = Arc::clone(&session.failure);
        tokio::spawn(async move {
            // The readers wake when the task is dropped, so it has to live until the error is set.
            let mut task = Task::new(queue);
            if let Err(why) = task.run(&client, node, pace).await {
                failure.get_or_init(|| why);
            }
        });
        session
    }

    /// Whether the session has failed. The caller then needs a new one.
    pub fn has_ended(&self) -> bool {
        self.reads.is_closed()
    }

    /// Waits until a partition has records from an offset on, or its log start offset or high
    /// watermark changes.
    ///
    /// With `at_once` it does not wait for that, but returns what the next request finds.
    ///
    /// # Errors
    /// The error of the partition, or that which has ended the session.
    pub async fn fetch(
        &self,
        partition: &Located,
        from: Offset,
        at_once: bool,
    ) -> Result<Answer, Error> {
        let (reader, answer) = oneshot::channel();
        let read = Read {
            partition: partition.clone(),
            from,
            at_once,
            reader: Some(reader),
            bounds: None,
        };
        // If the task has ended, this drops the read, and the wait below fails.
        drop(self.reads.send(read).await);
        match answer.await {
            Ok(answer) => answer,
            Err(_dropped) => Err(self.why_unanswered(partition)),
        }
    }

    fn why_unanswered(&self, partition: &Located) -> Error {
        if let Some(failure) = self.failure.get() {
            return failure.clone();
        }
        Error::Node { node: self.node, why: format!("has not answered for {}", partition.about()) }
    }
}

impl Answer {
    fn new(batches: Bytes, bounds: Bounds, memory: &Arc<OwnedSemaphorePermit>) -> Self {
        let Bounds { log_start, high_watermark } = bounds;
        Self { batches, log_start, high_watermark, _memory: Arc::clone(memory) }
    }
}

/// The last call of [`Session::fetch`] for a partition.
#[derive(Debug)]
struct Read {
    partition: Located,
    from: Offset,
    at_once: bool,
    /// `None` after the answer.
    reader: Option<oneshot::Sender<Result<Answer, Error>>>,
    /// As the node has last reported them. In a session it does not repeat those that are
    /// unchanged.
    bounds: Option<Bounds>,
}

/// Where the readable records of a partition begin and end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Bounds {
    log_start: Offset,
    high_watermark: Offset,
}

/// A partition as requests and responses name it. Either `topic` is empty, or `topic_id` is nil.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    topic: TopicName,
    topic_id: Uuid,
    index: i32,
}

/// The task of a session.
///
/// Invariant: each key in `changed` and in `finished` is in `reads`.
struct Task {
    queue: mpsc::Receiver<Read>,
    /// All partitions of the session.
    reads: BTreeMap<Key, Read>,
    /// The partitions with a read that no response has covered yet.
    changed: BTreeSet<Key>,
    /// The partitions whose reader has its answer or has stopped waiting. They leave the session
    /// with the next request, unless a new read arrives before it.
    finished: BTreeSet<Key>,
    names_topics_by_id: bool,
    /// The id and the epoch are 0 while the node has no session.
    session_id: i32,
    session_epoch: i32,
}

impl Task {
    const fn new(queue: mpsc::Receiver<Read>) -> Self {
        Self {
            queue,
            reads: BTreeMap::new(),
            changed: BTreeSet::new(),
            finished: BTreeSet::new(),
            names_topics_by_id: false,
            session_id: 0,
            session_epoch: 0,
        }
    }

    /// Fetches until all handles of the session are dropped, or a request fails.
    async fn run(
        &mut self,
        client: &Client,
        node: i32,
        pace: impl Fn(usize) -> (Duration, i32),
    ) -> Result<(), Error> {
        let connection = client.node(node).await?;
        let memory = Arc::new(Semaphore::new(RESPONSES_MAX));
        let mut last_bytes = 0;
        let mut swept_at = Instant::now();
        let mut missed_at = Instant::now();
        while !self.queue.is_closed() {
            let (pause, bytes_max) = pace(last_bytes);
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let permit = Arc::clone(&memory).acquire_owned().await.expect("it is never closed");
            if swept_at.elapsed() > SWEEP_EVERY {
                swept_at = Instant::now();
                self.finish_abandoned_reads();
            }
            self.gather_reads(&connection).await;
            if !self.finished.is_empty() {
                missed_at = Instant::now();
            }
            let wait_ms =
                if missed_at.elapsed() < SHORT_WAITS_FOR { GRACE_MS.into() } else { WAIT_MS };
            let request = self.request(wait_ms, bytes_max.min(RESPONSE_BYTES_MAX));
            let response = self.send(&connection, &request, client.limits().answer).await?;
            last_bytes = self.take_response(response, &Arc::new(permit))?;
        }
        Ok(())
    }

    /// The node never mentions an idle partition, so no response would end such a read.
    fn finish_abandoned_reads(&mut self) {
        for (key, read) in &self.reads {
            if read.reader.as_ref().is_some_and(oneshot::Sender::is_closed) {
                self.finished.insert(key.clone());
            }
        }
    }

    /// Takes the new reads for the next request.
    async fn gather_reads(&mut self, connection: &Connection) {
        let grace_end = Instant::now() + Duration::from_millis(GRACE_MS.into());
        while let Some(read) = self.next_read(grace_end).await {
            self.add_read(read, connection);
        }
    }

    /// The next new read, or `None` when it is time for the request.
    async fn next_read(&mut self, grace_end: Instant) -> Option<Read> {
        let is_nobody_waiting = self.finished.len() == self.reads.len();
        if is_nobody_waiting {
            return self.queue.recv().await;
        }
        if self.finished.is_empty() {
            return self.queue.try_recv().ok();
        }
        // Readers that have just got an answer usually read again at once.
        timeout_at(grace_end, self.queue.recv()).await.ok().flatten()
    }

    fn add_read(&mut self, mut read: Read, connection: &Connection) {
        let partition = &read.partition;
        // With ids, the node notices a topic that was deleted and created again. A session cannot
        // mix both forms, so its first partition decides.
        if self.reads.is_empty() {
            self.names_topics_by_id =
                !partition.id.is_nil() && connection.supports::<FetchRequest>(FETCH_BY_ID);
        }
        let key = if self.names_topics_by_id {
            Key { topic: TopicName::default(), topic_id: partition.id, index: partition.index }
        } else {
            Key { topic: partition.name(), topic_id: Uuid::nil(), index: partition.index }
        };
        read.bounds = self.reads.get(&key).and_then(|earlier| earlier.bounds);
        self.finished.remove(&key);
        self.changed.insert(key.clone());
        self.reads.insert(key, read);
    }

    const fn has_session(&self) -> bool {
        self.session_id != 0
    }

    /// Builds the next request, and removes the finished reads.
    fn request(&mut self, wait_ms: i32, bytes_max: i32) -> FetchRequest {
        let mut request = FetchRequest::default()
            .with_session_id(self.session_id)
            .with_session_epoch(self.session_epoch)
            .with_min_bytes(1)
            .with_max_wait_ms(wait_ms)
            .with_max_bytes(bytes_max);
        for key in mem::take(&mut self.finished) {
            self.reads.remove(&key);
            self.changed.remove(&key);
            if self.has_session() {
                let topic = ForgottenTopic::default()
                    .with_topic(key.topic)
                    .with_topic_id(key.topic_id)
                    .with_partitions(vec![key.index]);
                request.forgotten_topics_data.push(topic);
            }
        }
        // Without a session a request has to name all partitions. The node fills its response in
        // this order, so those that it has just served come last, and none starves.
        if !self.has_session() {
            for (key, read) in &self.reads {
                if !self.changed.contains(key) {
                    add_partition(&mut request, key, read);
                }
            }
        }
        for key in &self.changed {
            add_partition(&mut request, key, &self.reads[key]);
        }
        request
    }

    async fn send(
        &self,
        connection: &Arc<Connection>,
        request: &FetchRequest,
        within: Duration,
    ) -> Result<FetchResponse, Error> {
        let mut pending = if self.names_topics_by_id {
            connection.begin_in(FETCH_BY_ID, request, within).await?
        } else {
            connection.begin(request, within).await?
        };
        pending.response().await
    }

    /// Passes a response to the readers. Returns the size of its records.
    fn take_response(
        &mut self,
        response: FetchResponse,
        memory: &Arc<OwnedSemaphorePermit>,
    ) -> Result<usize, Error> {
        // A node may evict a session at any time. The next request then opens a new one.
        if self.has_session() && is_session_lost(response.error_code) {
            self.session_id = 0;
            self.session_epoch = 0;
            return Ok(0);
        }
        Error::check(response.error_code, None, || "the fetch session".into())?;
        self.session_id = response.session_id;
        self.session_epoch = if self.has_session() { next_epoch(self.session_epoch) } else { 0 };
        // A throttled response is empty even if something has changed, so it answers no read.
        if response.throttle_time_ms > 0 && response.responses.is_empty() {
            return Ok(0);
        }
        let mut bytes = 0;
        for topic in response.responses {
            for data in topic.partitions {
                let index = data.partition_index;
                let key = Key { topic: topic.topic.clone(), topic_id: topic.topic_id, index };
                bytes += self.take_partition(key, data, memory);
            }
        }
        self.answer_unchanged(memory);
        Ok(bytes)
    }

    /// Answers the read of a partition if `data` has anything new. Returns the size of its records.
    fn take_partition(
        &mut self,
        key: Key,
        data: PartitionData,
        memory: &Arc<OwnedSemaphorePermit>,
    ) -> usize {
        let Some(read) = self.reads.get_mut(&key) else { return 0 };
        let batches = data.records.unwrap_or_default();
        let bytes = batches.len();
        if let Err(why) = Error::check(data.error_code, None, || read.partition.about()) {
            read.bounds = None;
            self.finish(key, Some(Err(why)));
            return bytes;
        }
        let bounds = Bounds {
            log_start: Offset(data.log_start_offset),
            high_watermark: Offset(data.high_watermark),
        };
        let has_moved = read.bounds != Some(bounds);
        read.bounds = Some(bounds);
        if has_moved || !batches.is_empty() {
            self.finish(key, Some(Ok(Answer::new(batches, bounds, memory))));
        }
        bytes
    }

    /// Answers the reads with `at_once` for which the response had nothing new: their bounds still
    /// hold. A read whose bounds the node has never reported fails.
    fn answer_unchanged(&mut self, memory: &Arc<OwnedSemaphorePermit>) {
        for key in mem::take(&mut self.changed) {
            let read = &self.reads[&key];
            if read.at_once {
                let answer =
                    read.bounds.map(|bounds| Ok(Answer::new(Bytes::new(), bounds, memory)));
                self.finish(key, answer);
            }
        }
    }

    /// Ends a read, unless it has ended before. Without an answer, its reader gets an error.
    fn finish(&mut self, key: Key, answer: Option<Result<Answer, Error>>) {
        let reader = self.reads.get_mut(&key).and_then(|read| read.reader.take());
        if let Some(reader) = reader
            && let Some(answer) = answer
        {
            // The reader may have stopped waiting.
            drop(reader.send(answer));
        }
        self.finished.insert(key);
    }
}

/// Appends a partition to a request. Neighbours of the same topic share its entry.
fn add_partition(request: &mut FetchRequest, key: &Key, read: &Read) {
    if read.at_once {
        request.max_wait_ms = 0;
    }
    let partition = FetchPartition::default()
        .with_partition(key.index)
        .with_current_leader_epoch(read.partition.epoch)
        .with_fetch_offset(read.from.0)
        .with_partition_max_bytes(PARTITION_BYTES_MAX);
    if let Some(last) = request.topics.last_mut()
        && last.topic == key.topic
        && last.topic_id == key.topic_id
    {
        last.partitions.push(partition);
        return;
    }
    let topic = FetchTopic::default()
        .with_topic(key.topic.clone())
        .with_topic_id(key.topic_id)
        .with_partitions(vec![partition]);
    request.topics.push(topic);
}

fn is_session_lost(code: i16) -> bool {
    matches!(
        ResponseError::try_from_code(code),
        Some(ResponseError::FetchSessionIdNotFound | ResponseError::InvalidFetchSessionEpoch)
    )
}

/// The epoch of the next request of a fetch or share session. It wraps to 1, because 0 opens a
/// session.
pub(crate) fn next_epoch(epoch: i32) -> i32 {
    epoch.checked_add(1).unwrap_or(1)
}
