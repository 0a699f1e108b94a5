//! A producer that writes the result of each record to the history.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rdkafka::config::FromClientConfigAndContext as _;
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::message::Message as _;
use rdkafka::producer::{
    BaseRecord, DeliveryResult, Producer as _, ProducerContext, PurgeConfig, ThreadedProducer,
};
use rdkafka::{ClientConfig, ClientContext};
use walrus_history::entry::{Entry, Promise, Span};

use super::journal::Book;
use super::shared::Work;
use crate::payload::Payloads;
use crate::produce::is_queue_full;
use crate::verify::{ValueId, fresh_run, is_refusal};

/// How long to wait for the results of purged records.
const PURGE_MAX: Duration = Duration::from_secs(2);

/// A producer and the next sequence number of each partition.
pub(super) struct Writer {
    work: Arc<Work>,
    id: u64,
    topic: String,
    producer: ThreadedProducer<Outcomes>,
    next_seq: Vec<u64>,
    value: Vec<u8>,
}

/// A record to send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Planned {
    pub(super) partition: i32,
    /// The scheduled time in microseconds of the run.
    pub(super) due_us: u64,
    pub(super) value_bytes: u32,
    pub(super) key: Option<String>,
}

/// The reaction of librdkafka to a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Handed {
    /// It accepted the record.
    Over,
    /// Its queue is full.
    Full,
    /// It rejected the record: the topic or partition does not exist, or the record is too large.
    Back,
    /// The producer has a fatal error and must be replaced.
    Dead,
}

impl Writer {
    pub(super) fn start(
        work: &Arc<Work>,
        config: &ClientConfig,
        (topic, partitions): (&str, i32),
        promise: Promise,
    ) -> Result<Self> {
        let (id, book) = (fresh_run(), work.journal.book());
        book.note(|t| Entry::Writer {
            t,
            id,
            workload: work.name.clone(),
            topic: topic.to_owned(),
            promise,
        });
        let outcomes = Outcomes { work: Arc::clone(work), id, book };
        Ok(Self {
            work: Arc::clone(work),
            id,
            topic: topic.to_owned(),
            producer: ThreadedProducer::from_config_and_context(config, outcomes)?,
            next_seq: vec![0; usize::try_from(partitions)?],
            value: Vec::new(),
        })
    }

    /// Gives a record to librdkafka.
    pub(super) fn send(&mut self, record: &Planned, filling: &mut Payloads) -> Result<Handed> {
        let partition = record.partition;
        let next_seq = &mut self.next_seq[usize::try_from(partition)?];
        let seq = *next_seq;
        let value = ValueId { run: self.id, partition, seq };
        value.encode_over(
            &mut self.value,
            filling.next_value(),
            usize::try_from(record.value_bytes)?,
        );
        let sent = Box::new(Sent { partition, seq, due_us: record.due_us });
        let mut message: BaseRecord<'_, [u8], [u8], Box<Sent>> =
            BaseRecord::with_opaque_to(&self.topic, sent).partition(partition).payload(&self.value);
        if let Some(key) = &record.key {
            message = message.key(key.as_bytes());
        }
        // Count it before sending, because its result may arrive at once.
        self.work.tally.sent(partition, record.due_us);
        let error = match self.producer.send(message) {
            Ok(()) => {
                *next_seq += 1;
                return Ok(Handed::Over);
            }
            Err((error, _)) => error,
        };
        if is_queue_full(&error) {
            self.work.tally.not_sent(partition);
            return Ok(Handed::Full);
        }
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::Fatal) {
            self.work.tally.not_sent(partition);
            return Ok(Handed::Dead);
        }
        // The record was not sent to any broker.
        *next_seq += 1;
        let span = Span { writer: self.id, partition, seq, count: 1 };
        self.producer.context().refused(span, error.to_string());
        Ok(Handed::Back)
    }

    /// Waits for the results of all records. Those without one after `patience` are purged; their
    /// result is unknown if they were sent.
    pub(super) fn finish(self, patience: Duration) {
        if self.producer.flush(patience).is_err() {
            self.producer.purge(PurgeConfig::default().queue().inflight());
            // Records without a line in the history count as unknown.
            drop(self.producer.flush(PURGE_MAX));
        }
    }
}

/// The data that librdkafka returns with a delivery report.
struct Sent {
    partition: i32,
    seq: u64,
    due_us: u64,
}

/// Receives delivery reports on the polling thread of librdkafka.
struct Outcomes {
    work: Arc<Work>,
    id: u64,
    book: Arc<Book>,
}

impl Outcomes {
    fn refused(&self, span: Span, why: String) {
        self.book.note_in(span.partition, |t| Entry::Refused { t, span, why });
        self.work.tally.refused(span.partition);
    }

    fn unknown(&self, span: Span, why: String) {
        self.book.note_in(span.partition, |t| Entry::Unknown { t, span, why });
        self.work.tally.unknown(span.partition);
    }
}

impl ClientContext for Outcomes {}

impl ProducerContext for Outcomes {
    type DeliveryOpaque = Box<Sent>;

    fn delivery(&self, result: &DeliveryResult<'_>, sent: Box<Sent>) {
        let Sent { partition, seq, due_us } = *sent;
        let span = Span { writer: self.id, partition, seq, count: 1 };
        match result {
            Ok(message) => {
                // With acks=0 there is no offset.
                let o = Some(message.offset()).filter(|offset| *offset >= 0);
                let t = self.book.note_in(partition, |t| Entry::Acked { t, span, o });
                self.work.tally.acked(partition, due_us, t);
            }
            Err((error, _)) if is_refusal(error) => self.refused(span, error.to_string()),
            Err((error, _)) => self.unknown(span, error.to_string()),
        }
    }
}
