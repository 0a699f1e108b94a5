//! A producer for one topic. `transactions.rs` has its requests to the coordinator.

mod gaps;
mod transactions;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use bytes::Bytes;
use walrus_checker::entry::{Promise, Span};
use walrus_types::{Sequence, TimestampMs, TopicId, batch, marker::Producer as Identity};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ProduceRequest, ProduceResponse,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
};

use self::transactions::Open;
pub(crate) use self::transactions::Transactional;
use super::{
    connection::topic_name,
    error::Error,
    records::{self, Draft},
    session::{ANSWER_MAX, Session},
    witness::Writer,
};
use crate::scenario::workloads::{Acks, Compression};

const TOPIC_IDS_SINCE: i16 = 13;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Guarantee {
    /// A retry may store a batch again.
    Plain,
    Idempotent,
    Transactional(Transactional),
}

pub(crate) struct Producer {
    pub(super) session: Session,
    /// `max.in.flight.requests.per.connection`, at most 5.
    pub(super) in_flight: usize,
    pub(super) compression: Compression,
    /// The value at the call of [`Producer::recorded`] decides what the checker demands of all records.
    pub(super) acks: Acks,
    topic: String,
    topic_id: TopicId,
    guarantee: Guarantee,
    /// The version and the timeout of Produce.
    version: i16,
    timeout_ms: i32,
    /// `None` without idempotence.
    identity: Option<Identity>,
    /// The next sequence number of each partition in the epoch of `identity`.
    sequences: BTreeMap<i32, i32>,
    /// The batches without an acknowledgement, oldest first.
    pending: Vec<Batch>,
    /// By partition: the offset of the batch that was acknowledged last.
    acked_at: BTreeMap<i32, i64>,
    open: Option<Open>,
    /// Whether a request of this epoch may still be on its way into a later transaction.
    needs_new_epoch: bool,
    writer: Option<Writer>,
}

struct Batch {
    partition: i32,
    bytes: Bytes,
    span: Option<Span>,
    was_sent: bool,
    /// The number of its attempts that may have stored it.
    doubts: u32,
    is_acked: bool,
}

/// For each node its requests, and for each request its batches, as indexes of `pending`.
type Wave = BTreeMap<i32, Vec<Vec<usize>>>;

impl Producer {
    /// A producer that has its id. A transactional one has fenced its predecessors.
    pub(crate) async fn new(
        mut session: Session,
        topic: &str,
        guarantee: Guarantee,
    ) -> Result<Self, Error> {
        let versions: &[i16] = match &guarantee {
            Guarantee::Transactional(settings) => settings.protocol.produce_versions(),
            Guarantee::Plain | Guarantee::Idempotent => &[7, 9, 12, 13],
        };
        let mut producer = Self {
            version: versions[session.random.index(versions.len())],
            timeout_ms: if session.random.one_in(3) { 1000 } else { 5000 },
            session,
            in_flight: 1,
            compression: Compression::None,
            acks: Acks::All,
            topic: topic.to_owned(),
            topic_id: TopicId::default(),
            guarantee,
            identity: None,
            sequences: BTreeMap::new(),
            pending: Vec::new(),
            acked_at: BTreeMap::new(),
            open: None,
            needs_new_epoch: false,
            writer: None,
        };
        if producer.guarantee != Guarantee::Plain {
            producer.init().await?;
        }
        Ok(producer)
    }

    /// The same producer as a writer of the history.
    pub(crate) fn recorded(mut self) -> Self {
        let promise = match self.acks {
            Acks::All if self.identity.is_some() => Promise::Once,
            Acks::All => Promise::AtLeastOnce,
            Acks::Leader | Acks::None => Promise::Weak,
        };
        self.writer = Some(Writer::new(&self.session, &self.topic, promise));
        self
    }

    /// Sends a record until it is acknowledged, and returns its offset. If the call is cancelled,
    /// the next one sends the record first, unless [`Producer::give_up`] comes between.
    pub(crate) async fn send(
        &mut self,
        partition: i32,
        key: Option<&str>,
        value: Option<&[u8]>,
    ) -> Result<i64, Error> {
        self.send_at(partition, key, value, records::now()).await
    }

    /// Like [`Producer::send`], for a record with this timestamp.
    pub(crate) async fn send_at(
        &mut self,
        partition: i32,
        key: Option<&str>,
        value: Option<&[u8]>,
        timestamp: TimestampMs,
    ) -> Result<i64, Error> {
        let key = key.map(str::to_owned);
        let draft = Draft { key, value: value.map(<[u8]>::to_vec), timestamp };
        self.enqueue(partition, &[draft]);
        self.flush().await?;
        Ok(self.acked_at[&partition])
    }

    /// Makes one batch, which the next [`Producer::flush`] sends.
    pub(super) fn enqueue(&mut self, partition: i32, drafts: &[Draft]) {
        let transaction = self.open.as_mut().map(|open| open.writes_to(partition));
        let span = self.writer.as_mut().map(|writer| writer.sends(partition, drafts, transaction));
        let (mut header, body) = records::encode(drafts, span, self.compression);
        if let Some(identity) = self.identity {
            let sequence = self.sequences.entry(partition).or_default();
            header.producer_id = identity.id;
            header.producer_epoch = identity.epoch;
            header.base_sequence = Sequence(*sequence);
            *sequence += header.record_count;
        }
        if self.transactional().is_some() {
            header.attributes |= batch::TRANSACTIONAL;
        }
        let bytes = batch::build(&header, &body).into();
        let batch = Batch { partition, bytes, span, was_sent: false, doubts: 0, is_acked: false };
        self.pending.push(batch);
    }

    /// Sends all batches until they are acknowledged. After an error it has given them up.
    pub(super) async fn flush(&mut self) -> Result<(), Error> {
        while !self.pending.is_empty() {
            let Err(why) = self.send_wave().await else { continue };
            if let Err(why) = self.session.back_off(why).await {
                self.give_up();
                return Err(why);
            }
        }
        Ok(())
    }

    /// Drops the batches without an acknowledgement, as after `delivery.timeout.ms`. An open
    /// transaction can only be aborted then.
    pub(crate) fn give_up(&mut self) {
        if self.pending.is_empty() {
            return;
        }
        for batch in mem::take(&mut self.pending) {
            match self.writer.as_ref().zip(batch.span) {
                Some((writer, span)) if batch.doubts == 0 => writer.refused(span),
                Some((writer, span)) => writer.unknown(span),
                None => {}
            }
        }
        if let Some(open) = &mut self.open {
            open.is_whole = false;
        }
        if self.transactional().is_some() {
            self.needs_new_epoch = true;
        } else if let Some(Identity { id, epoch }) = self.identity {
            self.continue_as(Identity::new(id.0, epoch.0 + 1));
        }
    }

    fn continue_as(&mut self, identity: Identity) {
        self.identity = Some(identity);
        self.sequences.clear();
    }

    /// Sends as many batches as may be in flight, and waits for all responses.
    async fn send_wave(&mut self) -> Result<(), Error> {
        self.add_partitions().await?;
        let mut errors = Vec::new();
        let wave = self.plan_wave(&mut errors).await;
        let mut requests = BTreeMap::new();
        for (node, planned) in &wave {
            let for_node: Vec<_> = planned.iter().map(|batches| self.request(batches)).collect();
            requests.insert(*node, for_node);
        }
        if self.acks == Acks::None {
            for (node, for_node) in requests {
                errors.extend(self.session.send(node, self.version, &for_node).await.err());
            }
            self.forget_sent();
            return Error::worst(errors);
        }
        let sent_at = self.session.run.now();
        let exchanges = self.session.exchange(self.version, requests, ANSWER_MAX).await;
        let took = self.session.run.now().saturating_sub(sent_at);
        for exchange in exchanges {
            // An older batch that arrives in between makes the node forget its rejection.
            if !self.session.unanswered.may_arrive_at(exchange.node) {
                errors.extend(gaps::check(exchange.node, &exchange.responses, took).err());
            }
            for (batches, response) in wave[&exchange.node].iter().zip(&exchange.responses) {
                for index in batches {
                    errors.extend(self.take_response(exchange.node, *index, response).err());
                }
            }
            errors.extend(exchange.error);
        }
        self.pending.retain(|batch| !batch.is_acked);
        Error::worst(errors)
    }

    /// With `acks=0` a batch is sent once, and its outcome stays unknown.
    fn forget_sent(&mut self) {
        for batch in self.pending.extract_if(.., |batch| batch.was_sent) {
            self.session.count("batches with acks=0");
            if let Some((writer, span)) = self.writer.as_ref().zip(batch.span) {
                writer.unknown(span);
            }
        }
    }

    async fn plan_wave(&mut self, errors: &mut Vec<Error>) -> Wave {
        let mut wave = Wave::new();
        for partition in self.pending_partitions() {
            let leader = match self.session.leader(&self.topic, partition).await {
                Ok(leader) => leader,
                Err(why) => {
                    errors.push(why);
                    continue;
                }
            };
            self.topic_id = leader.topic_id;
            let requests = wave.entry(leader.node).or_default();
            let all = self.pending.iter().enumerate();
            let own = all.filter(|(_, batch)| batch.partition == partition);
            for (turn, (index, batch)) in own.take(self.in_flight).enumerate() {
                if requests.len() == turn {
                    requests.push(Vec::new());
                }
                requests[turn].push(index);
                // The Java producer sends nothing behind a batch that it repeats.
                if batch.was_sent {
                    self.session.count("repeated batches");
                    break;
                }
            }
        }
        wave
    }

    fn pending_partitions(&self) -> BTreeSet<i32> {
        self.pending.iter().map(|batch| batch.partition).collect()
    }

    fn request(&mut self, batches: &[usize]) -> ProduceRequest {
        let mut topic = TopicProduceData::default();
        if self.version >= TOPIC_IDS_SINCE {
            topic.topic_id = self.topic_id.0;
        } else {
            topic.name = topic_name(&self.topic);
        }
        for index in batches {
            let batch = &mut self.pending[*index];
            batch.was_sent = true;
            batch.doubts += 1;
            let data = PartitionProduceData::default().with_index(batch.partition);
            topic.partition_data.push(data.with_records(Some(batch.bytes.clone())));
        }
        ProduceRequest::default()
            .with_transactional_id(self.transactional().map(Transactional::wire_id))
            .with_acks(self.acks as i16)
            .with_timeout_ms(self.timeout_ms)
            .with_topic_data(vec![topic])
    }

    /// Takes what a response says about one batch. `docs/kafka-errors.md` explains the codes.
    fn take_response(
        &mut self,
        node: i32,
        index: usize,
        response: &ProduceResponse,
    ) -> Result<(), Error> {
        let partition = self.pending[index].partition;
        let mut earlier = self.pending[..index].iter();
        let is_behind_gap = earlier.any(|batch| batch.partition == partition && !batch.is_acked);
        let about = format!("Produce to {}/{partition} at node {node}", self.topic);
        let mut results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        let result = results.find(|result| result.index == partition);
        let result = result.ok_or_else(|| Error::missing(&about))?;
        let message = result.error_message.as_deref().unwrap_or("no message");
        let batch = &mut self.pending[index];
        let Err(why) = Error::check(result.error_code, format_args!("{about} ({message})")) else {
            batch.is_acked = true;
            if self.acks == Acks::Leader {
                self.session.count("batches with acks=1");
            }
            self.acked_at.insert(partition, result.base_offset);
            if let Some((writer, span)) = self.writer.as_ref().zip(batch.span) {
                writer.acked(span, result.base_offset);
            }
            return Ok(());
        };
        let may_be_stored = matches!(
            why.code(),
            Some(
                ResponseError::RequestTimedOut
                    | ResponseError::NotEnoughReplicasAfterAppend
                    | ResponseError::DuplicateSequenceNumber
            )
        );
        if !may_be_stored {
            batch.doubts -= 1;
        }
        let is_excused = match why.code() {
            Some(ResponseError::OutOfOrderSequenceNumber) => is_behind_gap,
            // The clock of the leader may have jumped back.
            Some(ResponseError::InvalidTimestamp) => self.session.run.has_happened("clock-jump"),
            _ => false,
        };
        Err(if is_excused { Error::Excused(why.to_string()) } else { why })
    }
}
