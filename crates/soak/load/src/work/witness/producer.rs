//! A producer of the witness. It waits for the outcome of its records, and may move to another
//! topic. In the history it is one writer for each topic.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use rdkafka::config::FromClientConfigAndContext as _;
use rdkafka::error::KafkaResult;
use rdkafka::message::Message as _;
use rdkafka::producer::{
    BaseRecord, DeliveryResult, Producer as _, ProducerContext, ThreadedProducer,
};
use rdkafka::{ClientConfig, ClientContext};
use walrus_checker::entry::{Ending, Entry, Promise, Span};

use super::PARTITION;
use crate::client::Producing;
use crate::verify::{ValueId, fresh_run};
use crate::work::journal::Book;
use crate::work::shared::{METADATA_TIMEOUT, Work};

/// Timeout of a record and of a call of librdkafka.
const CALL_MAX: Duration = Duration::from_secs(20);
/// Longer than any fault, so that only the fault ends an open transaction.
const TRANSACTION_TIMEOUT_MS: &str = "600000";
const TRANSACTION_RECORDS: u32 = 2;
const VALUE_BYTES: u32 = 100;

/// The number of a record, and its offset.
type Outcome = (usize, KafkaResult<i64>);

pub(super) struct Producer {
    client: ThreadedProducer<Deliveries>,
    outcomes: Receiver<Outcome>,
    workload: String,
    book: Arc<Book>,
    /// By topic: its writer in the history, and the number of the next record.
    writers: BTreeMap<String, (u64, usize)>,
    /// The number and the topic of its open transaction.
    open: Option<(u64, String)>,
}

impl Producer {
    pub(super) fn plain(work: &Work) -> Result<Self> {
        Self::start(work, &config(work)?)
    }

    /// A producer that has fenced its predecessor.
    pub(super) fn transactional(work: &Work, id: &str) -> Result<Self> {
        let mut config = config(work)?;
        config.set("transactional.id", id).set("transaction.timeout.ms", TRANSACTION_TIMEOUT_MS);
        let producer = Self::start(work, &config)?;
        producer.client.init_transactions(CALL_MAX).context("cannot get a producer id")?;
        Ok(producer)
    }

    fn start(work: &Work, config: &ClientConfig) -> Result<Self> {
        let (deliveries, outcomes) = mpsc::channel();
        Ok(Self {
            client: ThreadedProducer::from_config_and_context(config, Deliveries(deliveries))?,
            outcomes,
            workload: work.name.clone(),
            book: work.journal.book(),
            writers: BTreeMap::new(),
            open: None,
        })
    }

    /// Writes records, and returns the offset after the last one.
    pub(super) fn write(&mut self, topic: &str, records: u32, value_bytes: u32) -> Result<i64> {
        // librdkafka refuses records for a topic that it last saw deleted.
        drop(self.client.client().fetch_metadata(Some(topic), METADATA_TIMEOUT));
        let (writer, first) = self.reserve(topic, usize::try_from(records)?);
        let span = |seq: usize| Span { writer, partition: PARTITION, seq: seq as u64, count: 1 };
        let x = self.open.as_ref().map(|(x, _)| *x);
        for seq in first..first + usize::try_from(records)? {
            self.book.note(|t| Entry::Sent { t, span: span(seq), k: None, tombstone: false, x });
            let id = ValueId { run: writer, partition: PARTITION, seq: seq as u64 };
            let value = id.encode(usize::try_from(value_bytes)?);
            // No key is used twice, so compaction keeps every committed record.
            let key = format!("{writer}-{seq}");
            let record = BaseRecord::with_opaque_to(topic, seq).partition(PARTITION);
            self.client.send(record.key(&key).payload(&value)).map_err(|(why, _)| why)?;
        }
        let mut end = Ok(0);
        for _ in 0..records {
            let outcome = self.outcomes.recv_timeout(2 * CALL_MAX);
            match outcome.context("a record has no outcome")? {
                (seq, Ok(offset)) => {
                    self.book.note(|t| Entry::Acked { t, span: span(seq), o: Some(offset) });
                    end = end.map(|end| (offset + 1).max(end));
                }
                (seq, Err(why)) => {
                    self.book.note(|t| Entry::Unknown { t, span: span(seq), why: why.to_string() });
                    end = Err(anyhow!(why));
                }
            }
        }
        end
    }

    /// The writer of a topic, and the first of the numbers for its next records.
    fn reserve(&mut self, topic: &str, records: usize) -> (u64, usize) {
        let (id, next) = self.writers.entry(topic.to_owned()).or_insert_with(|| {
            let id = fresh_run();
            let workload = self.workload.clone();
            let topic = topic.to_owned();
            self.book.note(|t| Entry::Writer { t, id, workload, topic, promise: Promise::Once });
            (id, 0)
        });
        *next += records;
        (*id, *next - records)
    }

    /// Begins a transaction, and writes its records.
    pub(super) fn begin(&mut self, topic: &str) -> Result<()> {
        self.client.begin_transaction()?;
        self.open = Some((fresh_run(), topic.to_owned()));
        self.write(topic, TRANSACTION_RECORDS, VALUE_BYTES).map(drop)
    }

    pub(super) fn commit(&mut self) -> Result<()> {
        if let Some((x, _)) = self.open {
            self.book.note(|t| Entry::Committing { t, x });
        }
        let committed = self.client.commit_transaction(CALL_MAX);
        self.ended(if committed.is_ok() { Ending::Committed } else { Ending::Unknown });
        committed.context("the commit has failed")
    }

    pub(super) fn abort(&mut self) -> Result<()> {
        self.ended(Ending::Aborted);
        self.client.abort_transaction(CALL_MAX).context("the abort has failed")
    }

    fn ended(&mut self, ending: Ending) {
        let Some((x, topic)) = self.open.take() else { return };
        let inputs = Vec::new();
        self.book.note(|t| Entry::Transaction {
            t,
            x,
            topic,
            p: PARTITION,
            ending,
            records: 0,
            inputs,
        });
    }
}

impl Drop for Producer {
    /// Nobody will ask for the commit of a transaction that is still open.
    fn drop(&mut self) {
        self.ended(Ending::Aborted);
    }
}

fn config(work: &Work) -> Result<ClientConfig> {
    let message_timeout_ms = u32::try_from(CALL_MAX.as_millis())?;
    let producing = Producing { idempotence: true, message_timeout_ms, ..Producing::default() };
    let mut config = work.cluster.producer(&producing)?;
    config.set("reconnect.backoff.max.ms", "500");
    Ok(config)
}

/// Passes delivery reports on from the polling thread of librdkafka.
struct Deliveries(Sender<Outcome>);

impl ClientContext for Deliveries {}

impl ProducerContext for Deliveries {
    type DeliveryOpaque = usize;

    fn delivery(&self, result: &DeliveryResult<'_>, seq: usize) {
        let offset = match result {
            Ok(message) => Ok(message.offset()),
            Err((why, _)) => Err(why.clone()),
        };
        // Fails only while the producer is dropped.
        drop(self.0.send((seq, offset)));
    }
}
