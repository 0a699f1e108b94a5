//! A producer that writes the result of each record to the history.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rdkafka::config::FromClientConfigAndContext as _;
use rdkafka::error::RDKafkaErrorCode;
use rdkafka::message::{Header, Message as _, OwnedHeaders};
use rdkafka::producer::{
    BaseRecord, DeliveryResult, Producer as _, ProducerContext, PurgeConfig, ThreadedProducer,
};
use rdkafka::{ClientConfig, ClientContext};
use walrus_checker::entry::{Ending, Entry, OfSchema, Promise, Span};

use super::avro;
use super::journal::Book;
use super::shared::Work;
use crate::payload::Payloads;
use crate::produce::is_queue_full;
use crate::verify::{ValueId, fresh_run, is_refusal};

/// How long to wait for the results of purged records.
const PURGE_MAX: Duration = Duration::from_secs(2);

/// The pause before a retry when librdkafka's queue is full.
pub(super) const FULL: Duration = Duration::from_millis(1);
/// A tombstone has its value in this header.
pub(super) const TOMBSTONE_HEADER: &str = "id";

/// A producer and the next sequence number of each partition.
pub(super) struct Writer {
    work: Arc<Work>,
    id: u64,
    topic: String,
    producer: ThreadedProducer<Outcomes>,
    next_seq: Vec<u64>,
    value: Vec<u8>,
    transaction: Option<Open>,
}

/// An open transaction.
#[derive(Debug, Clone, Copy)]
struct Open {
    id: u64,
    /// The partition of its first record.
    first: Option<i32>,
    /// Whether librdkafka has accepted all of its records.
    is_whole: bool,
}

/// A record to send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Planned {
    pub(super) partition: i32,
    /// The scheduled time in microseconds of the run.
    pub(super) due_us: u64,
    pub(super) value_bytes: u32,
    pub(super) key: Option<Key>,
    /// The number of the client whose progress it shows.
    pub(super) client: u32,
}

/// The key of a record, by its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    /// It only chooses the partition, and is not in the history.
    Skewed(u64),
    Value(u64),
    Tombstone(u64),
}

impl Key {
    pub(super) fn text(self) -> String {
        let (Self::Skewed(key) | Self::Value(key) | Self::Tombstone(key)) = self;
        format!("key-{key}")
    }
}

impl Planned {
    /// A record without a key.
    pub(super) const fn plain(partition: i32, due_us: u64, value_bytes: u32) -> Self {
        Self { partition, due_us, value_bytes, key: None, client: 0 }
    }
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
        let outcomes = Outcomes::start(work, topic, promise);
        let id = outcomes.id;
        Ok(Self {
            work: Arc::clone(work),
            id,
            topic: topic.to_owned(),
            producer: ThreadedProducer::from_config_and_context(config, outcomes)?,
            next_seq: vec![0; usize::try_from(partitions)?],
            value: Vec::new(),
            transaction: None,
        })
    }

    pub(super) const fn producer(&self) -> &ThreadedProducer<Outcomes> {
        &self.producer
    }

    /// Begins a transaction and returns its number. `None`: the producer must be replaced.
    pub(super) fn begin(&mut self) -> Option<u64> {
        self.producer.begin_transaction().inspect_err(|why| self.work.log(why)).ok()?;
        let id = fresh_run();
        self.transaction = Some(Open { id, first: None, is_whole: true });
        Some(id)
    }

    /// Whether librdkafka has accepted all records of the open transaction.
    pub(super) fn has_sent_all(&self) -> bool {
        self.transaction.is_some_and(|open| open.is_whole)
    }

    /// Records that the producer is about to ask for the commit of the open transaction.
    pub(super) fn committing(&self) {
        if let Some(Open { id: x, .. }) = self.transaction {
            self.producer.context().book.note(|t| Entry::Committing { t, x });
        }
    }

    /// Records the result of the open transaction.
    pub(super) fn ended(&mut self, ending: Ending) {
        let Some(Open { id: x, first, .. }) = self.transaction.take() else { return };
        let topic = self.topic.clone();
        let p = first.unwrap_or(0);
        let inputs = Vec::new();
        let entry = |t| Entry::Transaction { t, x, topic, p, ending, records: 0, inputs };
        self.producer.context().book.note(entry);
    }

    /// Gives a record to librdkafka, and waits while its queue is full.
    pub(super) fn send_or_wait(&mut self, record: &Planned, filling: &mut Payloads) -> Result<()> {
        while self.send(record, filling)? == Handed::Full {
            std::thread::sleep(FULL);
        }
        Ok(())
    }

    /// Gives a record to librdkafka.
    pub(super) fn send(&mut self, record: &Planned, filling: &mut Payloads) -> Result<Handed> {
        let partition = record.partition;
        let seq = self.next_seq[usize::try_from(partition)?];
        self.producer.context().sends(record, seq, self.transaction.map(|open| open.id));
        let handed = self.hand_over(record, filling)?;
        if let Some(open) = &mut self.transaction {
            open.first.get_or_insert(partition);
            open.is_whole &= matches!(handed, Handed::Over | Handed::Full);
        }
        Ok(handed)
    }

    fn hand_over(&mut self, record: &Planned, filling: &mut Payloads) -> Result<Handed> {
        let partition = record.partition;
        let next_seq = &mut self.next_seq[usize::try_from(partition)?];
        let seq = *next_seq;
        let value = ValueId { run: self.id, partition, seq };
        value.encode_over(
            &mut self.value,
            filling.next_value(),
            usize::try_from(record.value_bytes)?,
        );
        // In a transaction only the commit is progress.
        let client = self.transaction.is_none().then_some(record.client);
        let is_tombstone = matches!(record.key, Some(Key::Tombstone(_)));
        let schema = if is_tombstone { None } else { self.work.schema_ids.newest() };
        if let Some(id) = schema {
            self.value = avro::encode(id, &self.value);
        }
        let sent = Box::new(Sent { partition, seq, due_us: record.due_us, client, schema });
        let mut message: BaseRecord<'_, [u8], [u8], Box<Sent>> =
            BaseRecord::with_opaque_to(&self.topic, sent).partition(partition);
        message = if is_tombstone {
            let header = Header { key: TOMBSTONE_HEADER, value: Some(&self.value) };
            message.headers(OwnedHeaders::new().insert(header))
        } else {
            message.payload(&self.value)
        };
        let key = record.key.map(Key::text);
        if let Some(key) = &key {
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
pub(super) struct Sent {
    pub(super) partition: i32,
    pub(super) seq: u64,
    pub(super) due_us: u64,
    /// The client whose progress its acknowledgement is.
    pub(super) client: Option<u32>,
    /// The schema id of its value.
    pub(super) schema: Option<i32>,
}

/// Receives delivery reports on the polling thread of librdkafka.
pub(super) struct Outcomes {
    work: Arc<Work>,
    /// The number of the writer.
    pub(super) id: u64,
    topic: String,
    book: Arc<Book>,
}

impl Outcomes {
    /// Adds a writer to the history.
    pub(super) fn start(work: &Arc<Work>, topic: &str, promise: Promise) -> Self {
        let id = fresh_run();
        let book = work.journal.book();
        let workload = work.name.clone();
        let topic = topic.to_owned();
        book.note(|t| Entry::Writer { t, id, workload, topic: topic.clone(), promise });
        Self { work: Arc::clone(work), id, topic, book }
    }

    /// Records the key and the transaction `x` of a record, before it is sent.
    pub(super) fn sends(&self, record: &Planned, seq: u64, x: Option<u64>) {
        let (k, tombstone) = match record.key {
            Some(Key::Value(key)) => (Some(key), false),
            Some(Key::Tombstone(key)) => (Some(key), true),
            Some(Key::Skewed(_)) | None => (None, false),
        };
        if k.is_some() || x.is_some() {
            let span = Span { writer: self.id, partition: record.partition, seq, count: 1 };
            self.book.note(|t| Entry::Sent { t, span, k, tombstone, x });
        }
    }

    pub(super) fn acked(&self, &Sent { partition, seq, due_us, client, .. }: &Sent, offset: i64) {
        let span = Span { writer: self.id, partition, seq, count: 1 };
        // With acks=0 there is no offset.
        let o = Some(offset).filter(|offset| *offset >= 0);
        let t = self.book.note_in(partition, |t| Entry::Acked { t, span, o });
        self.work.tally.acked(partition, due_us, t);
        if let Some(client) = client {
            self.work.tally.goes_on(client, partition, due_us);
        }
    }

    fn refused(&self, span: Span, why: String) {
        self.book.note_in(span.partition, |t| Entry::Refused { t, span, why });
        self.work.tally.refused(span.partition);
    }

    /// Records that a value with a schema has failed the validation. The other records of its batch
    /// get another error from librdkafka.
    fn invalid(&self, sent: &Sent) {
        let Some(id) = sent.schema else { return };
        let topic = self.topic.clone();
        let what = OfSchema::Rejected;
        self.book.note(|t| Entry::Schema { t, topic, p: sent.partition, id, what });
    }

    pub(super) fn unknown(&self, span: Span, why: String) {
        self.book.note_in(span.partition, |t| Entry::Unknown { t, span, why });
        self.work.tally.unknown(span.partition);
    }
}

impl ClientContext for Outcomes {}

impl ProducerContext for Outcomes {
    type DeliveryOpaque = Box<Sent>;

    fn delivery(&self, result: &DeliveryResult<'_>, sent: Box<Sent>) {
        let span = Span { writer: self.id, partition: sent.partition, seq: sent.seq, count: 1 };
        if let Err((error, _)) = result
            && error.rdkafka_error_code() == Some(RDKafkaErrorCode::InvalidRecord)
        {
            self.invalid(&sent);
        }
        match result {
            Ok(message) => self.acked(&sent, message.offset()),
            Err((error, _)) if is_refusal(error) => self.refused(span, error.to_string()),
            Err((error, _)) => self.unknown(span, error.to_string()),
        }
    }
}
