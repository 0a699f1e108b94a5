//! Sends the batches of one partition in order, several at a time.
//!
//! A batch keeps its sequence number when it is sent again, so the node stores it once and in
//! order. When a batch fails with a temporary error, it is repeated until it is stored. Then the
//! batches after it are repeated one by one, unless they are stored already.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ProduceRequest, ProduceResponse, TopicName,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    protocol::StrBytes,
};

use super::{Shared, batch::Full};
use crate::{client::Retry, connection::Pending, error::Error};

/// The greatest number of batches without a response. Nodes remember the sequence numbers of this
/// many batches.
const IN_FLIGHT_MAX: usize = 5;

/// `acks=all`.
const ALL_IN_SYNC: i16 = -1;

/// A batch, and the memory that it uses until it is stored.
pub(super) type Batch = (Full, OwnedSemaphorePermit);

/// A batch that was sent.
struct Sent {
    records: Bytes,
    count: i32,
    _memory: OwnedSemaphorePermit,
    response: Result<Pending<ProduceRequest>, Error>,
}

pub(super) struct Lane {
    pub(super) shared: Arc<Shared>,
    pub(super) partition: i32,
    pub(super) leader: i32,
    pub(super) sequence: i32,
}

impl Lane {
    /// Sends batches until there are no more, or until one fails for good.
    pub(super) async fn run(mut self, mut batches: mpsc::Receiver<Batch>) {
        let mut in_flight = VecDeque::new();
        if let Err(why) = self.send_all(&mut batches, &mut in_flight).await {
            self.shared.fail(why);
        }
    }

    async fn send_all(
        &mut self,
        batches: &mut mpsc::Receiver<Batch>,
        in_flight: &mut VecDeque<Sent>,
    ) -> Result<(), Error> {
        let mut is_open = true;
        while is_open || !in_flight.is_empty() {
            let room = is_open && in_flight.len() < IN_FLIGHT_MAX;
            tokio::select! {
                biased;
                answered = oldest(in_flight), if !in_flight.is_empty() => {
                    match answered.and_then(|response| self.offset(&response)) {
                        Ok(offset) => self.done(in_flight, offset),
                        Err(why) => self.recover(why, in_flight).await?,
                    }
                }
                batch = batches.recv(), if room => match batch {
                    Some(batch) => in_flight.push_back(self.send(batch).await),
                    None => is_open = false,
                },
            }
        }
        Ok(())
    }

    async fn send(&mut self, (full, memory): Batch) -> Sent {
        let records = full.numbered(self.shared.producer, self.sequence);
        let count = full.count();
        // The greatest sequence number is followed by 0.
        self.sequence = self.sequence.wrapping_add(count) & i32::MAX;
        let response = self.begin(&records).await;
        Sent { records, count, _memory: memory, response }
    }

    async fn begin(&self, records: &Bytes) -> Result<Pending<ProduceRequest>, Error> {
        let client = &self.shared.client;
        let data = PartitionProduceData::default()
            .with_index(self.partition)
            .with_records(Some(records.clone()));
        let topic = TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_string(self.shared.topic.clone())))
            .with_partition_data(vec![data]);
        let within = client.limits().answer;
        let request = ProduceRequest::default()
            .with_acks(ALL_IN_SYNC)
            // The node's time limit is shorter, so that its response still arrives in time.
            .with_timeout_ms(i32::try_from(within.as_millis() * 4 / 5).unwrap_or(i32::MAX))
            .with_topic_data(vec![topic]);
        client.node(self.leader).await?.begin(&request, within).await
    }

    /// The oldest batch is stored at this offset.
    fn done(&self, in_flight: &mut VecDeque<Sent>, offset: i64) {
        if let Some(sent) = in_flight.pop_front() {
            self.shared.stored(self.partition, offset, sent.count);
        }
    }

    /// The offset of a stored batch; -1 if the node does not remember the offset.
    fn offset(&self, response: &ProduceResponse) -> Result<i64, Error> {
        let about = || format!("{}/{}", self.shared.topic, self.partition);
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        let answer = answer.ok_or_else(|| Error::missing(about()))?;
        if answer.error_code == ResponseError::DuplicateSequenceNumber.code() {
            return Ok(-1);
        }
        let of_record = answer.record_errors.first();
        let of_record = of_record.and_then(|error| error.batch_index_error_message.as_deref());
        let message = answer.error_message.as_deref().filter(|text| !text.is_empty()).or(of_record);
        Error::check(answer.error_code, message, about).map(|()| answer.base_offset)
    }

    /// Repeats all batches that are not stored, the oldest first.
    async fn recover(&mut self, why: Error, in_flight: &mut VecDeque<Sent>) -> Result<(), Error> {
        let mut retry = self.shared.client.retry();
        let offset = self.repeat(why, &mut retry, in_flight.front()).await?;
        self.done(in_flight, offset);
        while let Some(sent) = in_flight.front_mut() {
            let answered = match &mut sent.response {
                Ok(pending) => pending.response().await,
                Err(why) => Err(why.clone()),
            };
            let offset = match answered.and_then(|response| self.offset(&response)) {
                Ok(offset) => offset,
                Err(why) => {
                    // A batch after a refused one is out of order.
                    let behind = why.code() == Some(ResponseError::OutOfOrderSequenceNumber);
                    let why = if behind { self.not_leader() } else { why };
                    self.repeat(why, &mut retry, in_flight.front()).await?
                }
            };
            self.done(in_flight, offset);
        }
        Ok(())
    }

    /// Repeats a batch until it is stored, and returns its offset.
    async fn repeat(
        &mut self,
        mut why: Error,
        retry: &mut Retry,
        sent: Option<&Sent>,
    ) -> Result<i64, Error> {
        let Some(sent) = sent else { return Ok(-1) };
        loop {
            // The leader of a new topic may learn of it later than the node that named the leader.
            // If the topic was deleted, the request for its leaders fails.
            if why.code() == Some(ResponseError::UnknownTopicOrPartition) {
                why = self.not_leader();
            }
            retry.pause(why).await?;
            let client = &self.shared.client;
            let topic = &self.shared.topic;
            let leaders = client.leaders(topic, &[self.partition]).await?;
            self.leader = leaders.get(&self.partition).copied().unwrap_or(self.leader);
            let answered = match self.begin(&sent.records).await {
                Ok(mut pending) => pending.response().await,
                Err(why) => Err(why),
            };
            match answered.and_then(|response| self.offset(&response)) {
                Ok(offset) => {
                    retry.reset();
                    return Ok(offset);
                }
                Err(again) => why = again,
            }
        }
    }

    /// An error after which a batch is repeated.
    fn not_leader(&self) -> Error {
        let about = format!("{}/{}", self.shared.topic, self.partition);
        Error::Refused { about, code: ResponseError::NotLeaderOrFollower, message: None }
    }
}

async fn oldest(in_flight: &mut VecDeque<Sent>) -> Result<ProduceResponse, Error> {
    match in_flight.front_mut().map(|sent| &mut sent.response) {
        Some(Ok(pending)) => pending.response().await,
        Some(Err(why)) => Err(why.clone()),
        None => std::future::pending().await,
    }
}
