//! Writes dead letters (KIP-1191), at least once.
//!
//! A record that a queue gives up on owes a letter. It is archived when that letter is committed
//! in the dead letter topic.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use walrus_admin_api::queue::LETTER_HEADER;
use walrus_broker::{TopicView, partition::remote_read::read_committed};
use walrus_config::topic::TAKES_LETTERS;
use walrus_queues::{Cause, Queue, State};
use walrus_storage::segment::HeldFor;
use walrus_types::{
    Offset, PartitionIndex, TopicPartition,
    batch::{self, BatchHeader},
    limits::INFLATED_BYTES_MAX,
};
use walrus_wire::records::{NewRecord, Record, Records, encode_record};

use super::peers::{AppendLetters, ask, leader_of, outcome_unknown};
use crate::{
    Frontend, Refusal,
    api::topics::{check_letters_name, find_or_create},
    share::LiveQueue,
};

/// The most letters in one batch.
const LETTERS_MAX: usize = 500;
/// A batch that has grown beyond this size gets no further letter.
const BATCH_BYTES_MAX: usize = 1 << 20;
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// A failure is reported when it has happened this often in a row. A change of the leader causes
/// fewer failures than this.
const FAILURES_MAX: u32 = 6;

/// What a letter says about its record.
#[derive(Clone, Copy)]
struct Letter {
    offset: Offset,
    delivery_count: u8,
    cause: Cause,
}

/// The letters that a queue owes, by the offsets of their records.
type Owed = BTreeMap<Offset, Letter>;

/// Encoded letters, as the body of one batch.
#[derive(Default)]
struct LetterBatch {
    body: Vec<u8>,
    count: i32,
    /// The offsets of the records that the letters are about.
    offsets: Vec<Offset>,
}

/// Writes the letters of a queue for as long as its task runs.
pub(super) async fn run(frontend: &Arc<Frontend>, live: &LiveQueue) {
    let mut changed = live.changed.subscribe();
    let mut failures = 0_u32;
    loop {
        let owed = live.with_queue(|queue, _| owed_letters(queue)).unwrap_or_default();
        if !owed.is_empty()
            && let Err(why) = Box::pin(write_batch(frontend, live, &owed)).await
        {
            failures = failures.saturating_add(1);
            report_failure(live, failures, why.message);
            tokio::time::sleep(RETRY_AFTER).await;
            continue;
        }
        failures = 0;
        live.set_letters_failure(None);
        if owed.is_empty() && changed.changed().await.is_err() {
            return;
        }
    }
}

/// Logs a lasting failure once, and keeps its latest reason for the status of the queue.
fn report_failure(live: &LiveQueue, failures: u32, why: String) {
    if failures == FAILURES_MAX {
        tracing::warn!(
            group = &*live.group,
            why,
            "dead letters cannot be written; their records wait"
        );
    }
    if failures >= FAILURES_MAX {
        live.set_letters_failure(Some(why));
    }
}

/// The first [`LETTERS_MAX`] letters that the queue owes.
fn owed_letters(queue: &Queue) -> Owed {
    let mut owed = Owed::new();
    for run in queue.runs() {
        let State::Archiving(cause) = run.state else { continue };
        for offset in (run.offsets.start.0..run.offsets.end.0).map(Offset) {
            if owed.len() == LETTERS_MAX {
                return owed;
            }
            owed.insert(offset, Letter { offset, delivery_count: run.count, cause });
        }
    }
    owed
}

/// Writes one batch with the first of the owed letters, and archives their records.
async fn write_batch(
    frontend: &Arc<Frontend>,
    live: &LiveQueue,
    owed: &Owed,
) -> Result<(), Refusal> {
    let broker = &frontend.broker;
    let id = live.partition.id();
    let source = broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
    let rules = broker.settings.group(&live.group).queues;
    let Some(target_name) = rules.letters else {
        return Err(Refusal::invalid("the group has no dead letter topic any more"));
    };
    let target = dead_letter_topic(frontend, &target_name, &source).await?;

    let first = owed.keys().next().copied().unwrap_or_default();
    let held_for = Arc::new("a dead letter") as HeldFor;
    let read = if rules.letters_have_record {
        let read = read_committed(broker, &live.partition, first, 1, &held_for).await;
        read.map_err(outcome_unknown)?
    } else {
        None
    };
    let pieces = read.as_ref().map(|(_, chunk)| chunk.bytes.as_slice()).unwrap_or_default();
    let letters = encode_from_first_batch(live, &source, &target, owed, pieces)?;
    if letters.count == 0 {
        return Err(Refusal::invalid(format!(
            "the letter for offset {first} is too large: raise max.message.bytes of {target_name}"
        )));
    }

    send(frontend, &target, id.partition, &letters).await?;
    live.with_queue(|queue, now| queue.archive(&letters.offsets, now));
    Ok(())
}

/// Finds or creates the dead letter topic, and checks that it may take the letters of `source`.
async fn dead_letter_topic(
    frontend: &Frontend,
    name: &str,
    source: &TopicView,
) -> Result<TopicView, Refusal> {
    let broker = &frontend.broker;
    let settings = broker.settings();
    check_letters_name(&settings.config, name)?;
    if settings.config.groups.creates_letter_topics {
        find_or_create(broker, name, 1, &[(TAKES_LETTERS, "true")]).await?;
    }
    let Some(target) = broker.topic_by_name(name) else {
        return Err(Refusal::invalid(format!(
            "topic {name} does not exist: walrusctl topic create {name} --set {TAKES_LETTERS}=true"
        )));
    };
    if !target.config.takes_letters {
        return Err(Refusal::invalid(format!(
            "topic {name} does not allow them: walrusctl topic alter {name} --set {TAKES_LETTERS}=true"
        )));
    }
    if target.config.cleanup.compact {
        return Err(Refusal::invalid(format!(
            "topic {name} is compacted, which would remove letters: choose another one"
        )));
    }
    if target.id() == source.id() {
        return Err(Refusal::invalid(format!(
            "the group reads its own dead letter topic {name}: choose another one"
        )));
    }
    Ok(target)
}

/// Encodes the owed letters up to the end of the first batch in `pieces`, so that only one batch
/// is decompressed at a time. If `pieces` has no batch, the letters have no copy of their records.
fn encode_from_first_batch(
    live: &LiveQueue,
    source: &TopicView,
    target: &TopicView,
    owed: &Owed,
    pieces: &[Bytes],
) -> Result<LetterBatch, Refusal> {
    let encoder = Encoder { live, source, target };
    let Some(first_batch) = pieces.iter().find_map(|piece| batch::batches(piece).next()) else {
        return Ok(encoder.batch(owed.values(), &[]));
    };
    let (header, bytes) = first_batch.map_err(outcome_unknown)?;
    let decoded = Records::decode(bytes, INFLATED_BYTES_MAX).map_err(outcome_unknown)?;
    let mut records = Vec::new();
    for record in &decoded {
        let record = record.map_err(outcome_unknown)?;
        if owed.contains_key(&record.offset) {
            records.push(record);
        }
    }
    let letters = owed.range(..header.end()).map(|(_, letter)| letter);
    Ok(encoder.batch(letters, &records))
}

/// Encodes the letters of one queue.
struct Encoder<'a> {
    live: &'a LiveQueue,
    /// The topic of the queue.
    source: &'a TopicView,
    /// The dead letter topic.
    target: &'a TopicView,
}

impl Encoder<'_> {
    /// Encodes as many letters as fit into one batch.
    fn batch<'a>(
        &self,
        letters: impl Iterator<Item = &'a Letter>,
        records: &[Record<'_>],
    ) -> LetterBatch {
        let batch_bytes_max = usize::try_from(self.target.config.batch_bytes_max).unwrap_or(0);
        let body_bytes_max = batch_bytes_max.saturating_sub(batch::HEADER_BYTES);
        let mut batch = LetterBatch::default();
        for letter in letters {
            // A record that is gone from the log gets a letter without a copy of it.
            let record = records.iter().find(|record| record.offset == letter.offset);
            let encoded = self.letter(*letter, record, batch.count);
            let size = batch.body.len();
            if size + encoded.len() > body_bytes_max || size > BATCH_BYTES_MAX {
                break;
            }
            batch.body.extend(encoded);
            batch.offsets.push(letter.offset);
            batch.count += 1;
        }
        batch
    }

    /// Encodes a letter as the record with this `index` in its batch.
    fn letter(&self, letter: Letter, record: Option<&Record<'_>>, index: i32) -> Vec<u8> {
        let own_headers = self.own_headers(letter);
        let mut headers = Vec::new();
        for (name, value) in record.into_iter().flat_map(Record::headers).flatten() {
            // The record may itself be a letter, whose headers would contradict the new ones.
            if let Ok(name) = str::from_utf8(name)
                && !name.starts_with(LETTER_HEADER)
            {
                headers.push((name, value));
            }
        }
        for (name, value) in &own_headers {
            headers.push((name.as_str(), Some(value.as_bytes())));
        }
        let new_record = NewRecord {
            key: record.and_then(|record| record.key),
            value: record.and_then(|record| record.value),
            headers: &headers,
            ..NewRecord::default()
        };
        let mut encoded = Vec::new();
        encode_record(&mut encoded, index, 0, &new_record);
        encoded
    }

    /// The headers that say where the record is from, and why the queue has given up on it.
    fn own_headers(&self, letter: Letter) -> [(String, String); 6] {
        let message = match letter.cause {
            Cause::Rejected => "a member rejected the record",
            Cause::Exhausted => "the record reached share.delivery.count.limit",
        };
        let headers = [
            ("topic", self.source.topic.name.to_string()),
            ("partition", self.live.partition.id().partition.to_string()),
            ("offset", letter.offset.to_string()),
            ("group", self.live.group.to_string()),
            ("delivery.count", letter.delivery_count.to_string()),
            ("message", message.to_owned()),
        ];
        headers.map(|(name, value)| (format!("{LETTER_HEADER}{name}"), value))
    }
}

/// Appends letters to the partition of `target` that takes those of the partition `source`.
async fn send(
    frontend: &Arc<Frontend>,
    target: &TopicView,
    source: PartitionIndex,
    letters: &LetterBatch,
) -> Result<(), Refusal> {
    let now = frontend.broker.clock.now();
    let header = BatchHeader {
        base_timestamp: now,
        max_timestamp: now,
        ..batch::plain_header(letters.count)
    };
    let partitions = i32::try_from(target.topic.partitions().len()).unwrap_or(i32::MAX).max(1);
    let id =
        TopicPartition { topic: target.id(), partition: PartitionIndex(source.0 % partitions) };
    let request = AppendLetters { id, batch: batch::build(&header, &letters.body) };
    ask(frontend, leader_of(frontend, id)?, request).await
}
