//! Writes dead letters (KIP-1191), at least once.
//!
//! A record that a queue gives up on owes a letter. It is archived when that letter is committed
//! in the dead letter topic. Each pass goes through all owed letters, and passes over those that
//! cannot be written yet, so that no letter blocks another.

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::time::{Instant, sleep, timeout};
use walrus_broker::{
    TopicView,
    partition::{read::FetchFailure, remote_read::read_committed},
};
use walrus_config::topic::TAKES_LETTERS;
use walrus_queues::{Queue, State};
use walrus_storage::segment::HeldFor;
use walrus_types::{
    Offset, PartitionIndex, TopicPartition,
    batch::{self, BatchHeader},
    limits::INFLATED_BYTES_MAX,
};
use walrus_wire::{
    kafka_protocol::error::ResponseError,
    records::{Record, Records},
};

use super::{
    encoder::{Encoder, Letter, Omission},
    peers::{AppendLetters, ask, leader_of, outcome_unknown},
};
use crate::{
    Frontend, Refusal,
    api::topics::{check_letters_name, find_or_create},
    share::LiveQueue,
};

/// The most letters in one batch.
const LETTERS_MAX: usize = 500;
/// A batch exceeds this size only if it has a single letter.
const BATCH_BYTES_MAX: usize = 1 << 20;
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// A failure is reported when it has lasted this long. A change of the leader takes less.
const REPORTED_AFTER: Duration = Duration::from_secs(3);
/// The time limit of one read of the log.
const READ_MAX: Duration = Duration::from_secs(5);
/// When reads have failed for this long, their records get letters without a copy.
const READ_PATIENCE: Duration = Duration::from_secs(30);
/// Each batch needs a later timestamp than the one before. This pause keeps those from running
/// ahead of the clock.
const BATCH_PAUSE: Duration = Duration::from_millis(1);

/// What the writer of a queue's letters keeps from one pass to the next.
struct Writer<'a> {
    frontend: &'a Arc<Frontend>,
    live: &'a LiveQueue,
    /// The number of failed appends. Each moves the letters to the next partition of their topic.
    detours: usize,
    /// A limit for batches below `max.message.bytes`, after a node has rejected one as too large.
    /// It lasts until a pass reaches its end, because the limit of that node may be raised.
    batch_bytes_max: usize,
    /// Since when every pass has left a letter unwritten.
    failing_since: Option<Instant>,
    unreadable: Unreadable,
}

/// Since when the reads of segments have failed in every pass, by the ends of those segments. The
/// owed letters bound their number.
#[derive(Default)]
struct Unreadable {
    previous_pass: BTreeMap<Offset, Instant>,
    this_pass: BTreeMap<Offset, Instant>,
}

/// One pass through the owed letters.
struct Pass<'a> {
    encoder: Encoder<'a>,
    /// The dead letter topic.
    target: &'a TopicView,
    batch: LetterBatch,
    /// Why a letter was passed over.
    failure: Option<Refusal>,
}

/// Encoded letters, as the body of one batch.
#[derive(Default)]
struct LetterBatch {
    body: Vec<u8>,
    /// The offsets of the records that the letters are about.
    offsets: Vec<Offset>,
    /// The first letter that lacks a part of its record.
    omission: Option<(Offset, Omission)>,
}

/// The result of one read, which concerns the letters below `end`.
struct Stretch {
    end: Offset,
    /// The batch with their records, or why there is none.
    batch: Result<Bytes, Omission>,
}

/// Writes the letters of a queue for as long as its task runs.
pub(super) async fn run(frontend: &Arc<Frontend>, live: &LiveQueue) {
    let mut changed = live.changed.subscribe();
    let mut writer = Writer {
        frontend,
        live,
        detours: 0,
        batch_bytes_max: usize::MAX,
        failing_since: None,
        unreadable: Unreadable::default(),
    };
    loop {
        let owed = live.with_queue(|queue, _| owed_letters(queue)).unwrap_or_default();
        if !owed.is_empty() {
            let began = Instant::now();
            if let Err(why) = Box::pin(writer.write_all(&owed)).await {
                writer.report_failure(began, why.message);
                frontend.shares.retries.wait(RETRY_AFTER).await;
                continue;
            }
        }
        writer.failing_since = None;
        writer.unreadable = Unreadable::default();
        live.set_letters_failure(None);
        if owed.is_empty() && changed.changed().await.is_err() {
            return;
        }
    }
}

/// The letters that the queue owes, in the order of their offsets. Its limit of unfinished records
/// bounds them.
fn owed_letters(queue: &Queue) -> Vec<Letter> {
    let mut owed = Vec::new();
    for run in queue.runs() {
        let State::Archiving(cause) = run.state else { continue };
        for offset in (run.offsets.start.0..run.offsets.end.0).map(Offset) {
            owed.push(Letter { offset, delivery_count: run.count, cause });
        }
    }
    owed
}

impl Writer<'_> {
    /// Logs a lasting failure once, and keeps its latest reason for the status of the queue.
    fn report_failure(&mut self, pass_began: Instant, why: String) {
        if self.failing_since.get_or_insert(pass_began).elapsed() < REPORTED_AFTER {
            return;
        }
        if self.live.letters_failure().is_none() {
            let group = &*self.live.group;
            tracing::warn!(group, why, "dead letters cannot be written; their records wait");
        }
        self.live.set_letters_failure(Some(why));
    }

    /// Writes all letters that can be written, and archives their records. Fails if any is left.
    async fn write_all(&mut self, mut owed: &[Letter]) -> Result<(), Refusal> {
        let frontend = self.frontend;
        let live = self.live;
        self.unreadable.begin_pass();
        let id = live.partition.id();
        let source = frontend.broker.topic_by_id(id.topic).ok_or_else(Refusal::unknown_topic_id)?;
        let rules = frontend.broker.settings.group(&live.group).queues;
        let Some(target_name) = rules.letters else {
            return Err(Refusal::invalid("the group has no dead letter topic any more"));
        };
        let target = dead_letter_topic(frontend, &target_name, &source).await?;
        let allowed_bytes = usize::try_from(target.config.batch_bytes_max).unwrap_or(0);
        let encoder = Encoder {
            topic: &source.topic.name,
            partition: id.partition,
            group: &live.group,
            copies: rules.letters_have_record,
            bytes_max: allowed_bytes.min(self.batch_bytes_max).saturating_sub(batch::HEADER_BYTES),
        };
        let mut pass =
            Pass { encoder, target: &target, batch: LetterBatch::default(), failure: None };

        while let Some(first) = owed.first() {
            let stretch = match read(frontend, live, first.offset).await {
                Ok(stretch) => stretch,
                Err(why) => {
                    // The other records of the segment would each fail after the same wait.
                    let end = segment_end(frontend, id, first.offset);
                    if self.unreadable.note_failure(end, Instant::now()) < READ_PATIENCE {
                        let why =
                            format!("offset {} cannot be read: {}", first.offset, why.message);
                        pass.failure = Some(Refusal::invalid(why));
                        take_below(&mut owed, end);
                        continue;
                    }
                    Stretch { end, batch: Err(Omission::Unreadable) }
                }
            };
            let letters = take_below(&mut owed, stretch.end);
            self.add_letters(&mut pass, letters, &stretch).await?;
        }
        self.send(&mut pass).await?;
        self.batch_bytes_max = usize::MAX;
        pass.failure.map_or(Ok(()), Err)
    }

    /// Adds the letters of one stretch. So only one batch of the log is decompressed at a time.
    async fn add_letters(
        &mut self,
        pass: &mut Pass<'_>,
        letters: &[Letter],
        stretch: &Stretch,
    ) -> Result<(), Refusal> {
        let decoded = match &stretch.batch {
            Ok(bytes) => Records::decode(bytes, INFLATED_BYTES_MAX).or(Err(Omission::Unreadable)),
            Err(omission) => Err(*omission),
        };
        let mut records = BTreeMap::new();
        let mut why_missing = decoded.as_ref().err().copied().unwrap_or(Omission::Gone);
        if let Ok(decoded) = &decoded {
            for record in decoded {
                let Ok(record) = record else {
                    why_missing = Omission::Unreadable;
                    break;
                };
                if letters.binary_search_by_key(&record.offset, |letter| letter.offset).is_ok() {
                    records.insert(record.offset, record);
                }
            }
        }
        for &letter in letters {
            let record = records.get(&letter.offset).ok_or(why_missing);
            // A batch without letters takes any letter, so this ends in its second round.
            while !pass.try_add(letter, record) {
                self.send(pass).await?;
            }
        }
        Ok(())
    }

    /// Appends the batch of a pass to the dead letter topic, and archives its records.
    async fn send(&mut self, pass: &mut Pass<'_>) -> Result<(), Refusal> {
        let letters = mem::take(&mut pass.batch);
        if letters.offsets.is_empty() {
            return Ok(());
        }
        let stamp = self.live.with_queue(Queue::stamp_letters);
        let stamp = stamp.ok_or_else(|| outcome_unknown("the queue has ended"))?;
        let header = BatchHeader {
            base_timestamp: stamp,
            max_timestamp: stamp,
            ..batch::plain_header(letters.count())
        };
        let id = self.partition_in(pass.target);
        let request = AppendLetters { id, batch: batch::build(&header, &letters.body) };
        if let Err(why) = ask(self.frontend, leader_of(self.frontend, id)?, request).await {
            if why.code == ResponseError::MessageTooLarge {
                self.batch_bytes_max = letters.body.len() / 2;
            } else {
                self.detours = self.detours.wrapping_add(1);
            }
            let name = &pass.target.topic.name;
            return Err(Refusal::new(
                why.code,
                format!("{name}/{}: {}", id.partition, why.message),
            ));
        }
        self.live.with_queue(|queue, now| queue.archive(&letters.offsets, now));
        if let Some((offset, omission)) = letters.omission {
            tracing::warn!(
                group = &*self.live.group,
                topic = pass.encoder.topic,
                partition = %pass.encoder.partition,
                %offset,
                omitted = omission.text(),
                "a dead letter lacks a part of its record"
            );
        }
        sleep(BATCH_PAUSE).await;
        Ok(())
    }

    /// The partition of the dead letter topic that gets the next batch.
    fn partition_in(&self, target: &TopicView) -> TopicPartition {
        let source = usize::try_from(self.live.partition.id().partition.0).unwrap_or(0);
        let index = source.wrapping_add(self.detours) % target.topic.partitions().len().max(1);
        let partition = PartitionIndex(i32::try_from(index).unwrap_or(0));
        TopicPartition { topic: target.id(), partition }
    }
}

impl Unreadable {
    /// Forgets the segments that have not failed in the pass before.
    fn begin_pass(&mut self) {
        self.previous_pass = mem::take(&mut self.this_pass);
    }

    /// Notes a failed read, and returns for how long the reads of its segment have failed.
    fn note_failure(&mut self, segment_end: Offset, now: Instant) -> Duration {
        let since = self.previous_pass.get(&segment_end).copied().unwrap_or(now);
        self.this_pass.insert(segment_end, since);
        now.duration_since(since)
    }
}

impl Pass<'_> {
    /// Adds a letter to the batch, or notes why it cannot be written. Returns false if the batch
    /// has to be sent first.
    fn try_add(&mut self, letter: Letter, record: Result<&Record<'_>, Omission>) -> bool {
        let Some(encoded) = self.encoder.encode(letter, record, self.batch.count()) else {
            self.failure = Some(Refusal::invalid(format!(
                "the letter for offset {} is too large even without its record: raise \
                 max.message.bytes of {}",
                letter.offset, self.target.topic.name
            )));
            return true;
        };
        let batch = &mut self.batch;
        let is_full = batch.offsets.len() == LETTERS_MAX
            || batch.body.len() + encoded.bytes.len() > self.encoder.bytes_max.min(BATCH_BYTES_MAX);
        if is_full && !batch.offsets.is_empty() {
            return false;
        }
        batch.body.extend(encoded.bytes);
        batch.offsets.push(letter.offset);
        if let Some(omission) = encoded.omission {
            batch.omission.get_or_insert((letter.offset, omission));
        }
        true
    }
}

impl LetterBatch {
    fn count(&self) -> i32 {
        i32::try_from(self.offsets.len()).unwrap_or(i32::MAX)
    }
}

/// Takes the letters below `end` from the front of `owed`. It takes at least one, so that a pass
/// ends whatever the log returns.
fn take_below<'a>(owed: &mut &'a [Letter], end: Offset) -> &'a [Letter] {
    let count = owed.partition_point(|letter| letter.offset < end).max(1);
    let (taken, rest) = owed.split_at(count.min(owed.len()));
    *owed = rest;
    taken
}

/// Reads the first batch from `offset` on. Fails if a later read may succeed.
async fn read(frontend: &Frontend, live: &LiveQueue, offset: Offset) -> Result<Stretch, Refusal> {
    let only_this = |omission| Stretch { end: offset.plus(1), batch: Err(omission) };
    if offset >= live.partition.marks().high_watermark {
        return Err(outcome_unknown("the high watermark has not reached it"));
    }
    let held_for = Arc::new("a dead letter") as HeldFor;
    let reading = read_committed(&frontend.broker, &live.partition, offset, 1, &held_for);
    let chunk = match timeout(READ_MAX, reading).await.map_err(outcome_unknown)? {
        Ok(Some((_, chunk))) => chunk,
        Ok(None) => return Ok(only_this(Omission::Gone)),
        Err(FetchFailure::Damaged(_)) => return Ok(only_this(Omission::Unreadable)),
        Err(why) => return Err(Refusal::from(&why)),
    };
    for piece in &chunk.bytes {
        match batch::batches(piece).next() {
            Some(Ok((header, bytes))) => {
                return Ok(Stretch { end: header.end(), batch: Ok(piece.slice_ref(bytes)) });
            }
            Some(Err(_)) => return Ok(only_this(Omission::Unreadable)),
            None => {}
        }
    }
    Ok(Stretch { end: chunk.next, batch: Err(Omission::Gone) })
}

/// The end of the segment that has `offset`. An open segment has no end.
fn segment_end(frontend: &Frontend, id: TopicPartition, offset: Offset) -> Offset {
    let metadata = frontend.broker.metadata();
    let Some(segment) = metadata.partition(id).and_then(|chain| chain.segment_at(offset)) else {
        return offset.plus(1);
    };
    segment.end().unwrap_or(Offset(i64::MAX))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_uninterrupted_failures_of_its_own_segment_cost_a_letter_its_copy() {
        let start = Instant::now();
        let later = start + READ_PATIENCE;
        let mut unreadable = Unreadable::default();
        unreadable.note_failure(Offset(10), start);

        unreadable.begin_pass();
        assert_eq!(unreadable.note_failure(Offset(10), later), READ_PATIENCE);
        assert_eq!(unreadable.note_failure(Offset(20), later), Duration::ZERO);

        // One pass reads both segments.
        unreadable.begin_pass();
        unreadable.begin_pass();
        assert_eq!(unreadable.note_failure(Offset(10), later), Duration::ZERO);
    }
}
