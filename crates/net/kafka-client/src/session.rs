//! One fetch session (KIP-227) for many readers, each of one partition. Idle ones cost nothing.
//!
//! A session has one connection and ends with it. So a reader that gets no error knows that all its
//! answers come from the same process.

use std::{
    collections::{BTreeMap, BTreeSet},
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
};

use crate::{Client, Error, Located, ResponseError, connection::Connection};

const RESPONSE_BYTES_MAX: i32 = 16 << 20;
const PARTITION_BYTES_MAX: i32 = 2 << 20;
/// Responses whose records are still in use.
const RESPONSES_MAX: usize = 4;
const QUEUED_MAX: usize = 16_384;
/// How long the node may wait for records. A new reader waits as long.
const WAIT_MS: i32 = 250;
/// How long the next request waits for the readers that have just got an answer. For a second after
/// one was late, the node waits no longer than this.
const GRACE_MS: u8 = 10;
const SECOND: Duration = Duration::from_secs(1);
/// The first version that names topics by id.
const BY_ID: i16 = 13;

#[derive(Debug, Clone)]
pub struct Session {
    node: i32,
    wanted: mpsc::Sender<Wanted>,
    ended: Arc<OnceLock<Error>>,
}

/// The session fetches nothing while too many of these exist.
#[derive(Debug)]
pub struct Answer {
    pub batches: Bytes,
    pub log_start: Offset,
    pub high_watermark: Offset,
    _memory: Arc<OwnedSemaphorePermit>,
}

type Reader = oneshot::Sender<Result<Answer, Error>>;

#[derive(Debug)]
struct Wanted {
    of: Located,
    from: Offset,
    at_once: bool,
    reader: Option<Reader>,
    /// Log start offset and high watermark, as the node has last reported them.
    marks: Option<(Offset, Offset)>,
}

impl Session {
    /// `pace` gets the size of each response, and returns the pause after it and the size of the next.
    pub fn open(
        client: &Client,
        node: i32,
        pace: impl Fn(usize) -> (Duration, i32) + Send + Sync + 'static,
    ) -> Self {
        let (wanted, mut queue) = mpsc::channel(QUEUED_MAX);
        let ended = Arc::new(OnceLock::new());
        let client = client.apart();
        let reason = Arc::clone(&ended);
        tokio::spawn(async move {
            // The readers learn of the end when these are dropped.
            let mut partitions = Partitions::default();
            if let Err(why) = partitions.run(&client, node, &mut queue, pace).await {
                reason.get_or_init(|| why);
            }
        });
        Self { node, wanted, ended }
    }

    pub fn has_ended(&self) -> bool {
        self.wanted.is_closed()
    }

    /// Waits for records or other offsets. With `at_once` it returns what a request finds that is sent
    /// after this call.
    pub async fn fetch(&self, of: &Located, from: Offset, at_once: bool) -> Result<Answer, Error> {
        let (reader, answer) = oneshot::channel();
        drop(
            self.wanted
                .send(Wanted { of: of.clone(), from, at_once, reader: Some(reader), marks: None })
                .await,
        );
        answer.await.unwrap_or_else(|_dropped| {
            let left_out = || Error::Node {
                node: self.node,
                why: format!("has not answered for {}", of.about()),
            };
            Err(self.ended.get().cloned().unwrap_or_else(left_out))
        })
    }
}

/// A partition as requests and responses name it: by the name or the id of its topic.
type Key = (TopicName, Uuid, i32);

#[derive(Default)]
struct Partitions {
    all: BTreeMap<Key, Wanted>,
    /// Those that were asked for since the last request.
    changed: BTreeSet<Key>,
    /// Those without a reader.
    answered: BTreeSet<Key>,
    is_by_id: bool,
    /// Both are 0 while the node has no session.
    id: i32,
    epoch: i32,
}

impl Partitions {
    async fn run(
        &mut self,
        client: &Client,
        node: i32,
        queue: &mut mpsc::Receiver<Wanted>,
        pace: impl Fn(usize) -> (Duration, i32),
    ) -> Result<(), Error> {
        let connection = client.node(node).await?;
        let memory = Arc::new(Semaphore::new(RESPONSES_MAX));
        let mut bytes = 0;
        let mut swept = Instant::now();
        let mut late = Instant::now();
        while !queue.is_closed() {
            let (pause, bytes_max) = pace(bytes);
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let permit = Arc::clone(&memory).acquire_owned().await.expect("it is never closed");
            if swept.elapsed() > SECOND {
                swept = Instant::now();
                let left = self
                    .all
                    .iter()
                    .filter(|(_, it)| it.reader.as_ref().is_some_and(Reader::is_closed));
                self.answered.extend(left.map(|(key, _)| key.clone()));
            }
            self.gather(&connection, queue).await;
            if !self.answered.is_empty() {
                late = Instant::now();
            }
            let wait_ms = if late.elapsed() < SECOND { GRACE_MS.into() } else { WAIT_MS };
            let request = self.request(wait_ms).with_max_bytes(bytes_max.min(RESPONSE_BYTES_MAX));
            let within = client.limits().answer;
            let sent = if self.is_by_id {
                connection.begin_in(BY_ID, &request, within).await
            } else {
                connection.begin(&request, within).await
            };
            bytes = self.take(sent?.response().await?, &Arc::new(permit))?;
        }
        Ok(())
    }

    /// Takes what readers have asked for. Waits while there is none.
    async fn gather(&mut self, connection: &Connection, queue: &mut mpsc::Receiver<Wanted>) {
        let until = Instant::now() + Duration::from_millis(GRACE_MS.into());
        loop {
            let next = match self.answered.len() {
                all if all == self.all.len() => queue.recv().await,
                0 => queue.try_recv().ok(),
                _ => timeout_at(until, queue.recv()).await.ok().flatten(),
            };
            let Some(mut wanted) = next else { return };
            let of = &wanted.of;
            if self.all.is_empty() {
                self.is_by_id = !of.id.is_nil() && connection.supports::<FetchRequest>(BY_ID);
            }
            let key = if self.is_by_id {
                (TopicName::default(), of.id, of.index)
            } else {
                (of.name(), Uuid::nil(), of.index)
            };
            wanted.marks = self.all.get(&key).and_then(|known| known.marks);
            self.answered.remove(&key);
            self.changed.insert(key.clone());
            self.all.insert(key, wanted);
        }
    }

    fn request(&mut self, wait_ms: i32) -> FetchRequest {
        let mut request = FetchRequest::default()
            .with_session_id(self.id)
            .with_session_epoch(self.epoch)
            .with_min_bytes(1)
            .with_max_wait_ms(wait_ms);
        for key in std::mem::take(&mut self.answered) {
            self.all.remove(&key);
            self.changed.remove(&key);
            let topic = ForgottenTopic::default()
                .with_topic(key.0)
                .with_topic_id(key.1)
                .with_partitions(vec![key.2]);
            request.forgotten_topics_data.extend((self.id != 0).then_some(topic));
        }
        // Without a session, those that were just served come last.
        let others =
            (self.id == 0).then(|| self.all.keys().filter(|key| !self.changed.contains(key)));
        for key @ (name, id, index) in others.into_iter().flatten().chain(&self.changed) {
            let wanted = &self.all[key];
            if wanted.at_once {
                request.max_wait_ms = 0;
            }
            let partition = FetchPartition::default()
                .with_partition(*index)
                .with_current_leader_epoch(wanted.of.epoch)
                .with_fetch_offset(wanted.from.0)
                .with_partition_max_bytes(PARTITION_BYTES_MAX);
            match request
                .topics
                .last_mut()
                .filter(|last| (&last.topic, &last.topic_id) == (name, id))
            {
                Some(last) => last.partitions.push(partition),
                None => request.topics.push(
                    FetchTopic::default()
                        .with_topic(name.clone())
                        .with_topic_id(*id)
                        .with_partitions(vec![partition]),
                ),
            }
        }
        request
    }

    /// Passes a response to the readers. Returns the size of its records.
    fn take(
        &mut self,
        response: FetchResponse,
        memory: &Arc<OwnedSemaphorePermit>,
    ) -> Result<usize, Error> {
        let lost = [ResponseError::FetchSessionIdNotFound, ResponseError::InvalidFetchSessionEpoch];
        if self.id != 0 && lost.map(|it| it.code()).contains(&response.error_code) {
            (self.id, self.epoch) = (0, 0);
            return Ok(0);
        }
        Error::check(response.error_code, None, || "the fetch session".into())?;
        self.id = response.session_id;
        self.epoch = if self.id == 0 { 0 } else { self.epoch.checked_add(1).unwrap_or(1) };
        // A throttled response is empty, whatever has changed.
        if response.throttle_time_ms > 0 && response.responses.is_empty() {
            return Ok(0);
        }
        let answer = |batches, (log_start, high_watermark)| Answer {
            batches,
            log_start,
            high_watermark,
            _memory: Arc::clone(memory),
        };
        let mut bytes = 0;
        for topic in response.responses {
            for data in topic.partitions {
                let key = (topic.topic.clone(), topic.topic_id, data.partition_index);
                let Some(wanted) = self.all.get_mut(&key) else { continue };
                let batches = data.records.unwrap_or_default();
                let marks = (Offset(data.log_start_offset), Offset(data.high_watermark));
                let checked = Error::check(data.error_code, None, || wanted.of.about());
                let before = std::mem::replace(&mut wanted.marks, checked.is_ok().then_some(marks));
                bytes += batches.len();
                if before != Some(marks) || checked.is_err() || !batches.is_empty() {
                    self.answer(key, Some(checked.map(|()| answer(batches, marks))));
                }
            }
        }
        for key in std::mem::take(&mut self.changed) {
            if let Wanted { at_once: true, marks, .. } = self.all[&key] {
                self.answer(key, marks.map(|marks| Ok(answer(Bytes::new(), marks))));
            }
        }
        Ok(bytes)
    }

    fn answer(&mut self, key: Key, answer: Option<Result<Answer, Error>>) {
        if let Some((reader, answer)) =
            self.all.get_mut(&key).and_then(|it| it.reader.take()).zip(answer)
        {
            // The reader may have stopped waiting.
            drop(reader.send(answer));
        }
        self.answered.insert(key);
    }
}
