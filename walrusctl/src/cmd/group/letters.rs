//! Reads the dead letters of a share group, and compares them with the records that they name.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::queue::{
    Candidate, Evidence, FINGERPRINT_FIELD, Fingerprint, Found, LETTER_HEADER, LetterId,
};
use walrus_kafka_client::{At, Client as Kafka, Isolation, Reader, Record, ResponseError};
use walrus_types::{
    Offset, PartitionIndex, TimestampMs,
    batch::{self, BatchHeader},
    limits::INFLATED_BYTES_MAX,
};
use walrus_wire::records::Records;

use crate::failure::{Exit, Failure};

/// The most dead letters of one command, which are all kept in memory.
const LETTERS_MAX: usize = 1_000_000;
/// The size of one read of failed records. It is small, because they may be far apart.
const FETCH_BYTES_MAX: i32 = 256 << 10;

/// The partition of a queue.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Origin {
    pub topic: String,
    pub partition: PartitionIndex,
}

/// The dead letters of one queue.
#[derive(Debug)]
pub(super) struct Letters {
    pub oldest: LetterId,
    /// The number of all that were read.
    pub total: u64,
    /// The offsets of the letters after which another record has failed at the same offset.
    pub replaced: Vec<Offset>,
    /// The newest letter for each offset. An older one is its duplicate, or was followed by another
    /// failure.
    newest: BTreeMap<Offset, Letter>,
}

#[derive(Debug, Clone, Copy)]
struct Letter {
    id: LetterId,
    evidence: Evidence,
}

/// Reads the dead letters of `group` in `topic` from `since` on.
pub(super) async fn read(
    kafka: &Kafka,
    topic: &str,
    group: &str,
    since: TimestampMs,
) -> Result<BTreeMap<Origin, Letters>, Failure> {
    let partitions = kafka.topic(topic).await?.partitions;
    let indexes: Vec<i32> = partitions.iter().map(|partition| partition.index).collect();
    let from = kafka.offsets(topic, &indexes, At::Time(since.0.max(0))).await?;
    let until = kafka.offsets(topic, &indexes, At::End).await?;
    let mut reader = Reader::new(kafka, topic, &from, Some(&until), None);
    let mut by_origin = BTreeMap::<Origin, Letters>::new();
    let mut kept = 0;
    while let Some(page) = reader.next().await? {
        page.visit(|record, _| {
            // Several queues write to a partition, so its timestamps need not ascend.
            if record.timestamp >= since
                && let Some((origin, letter)) = parse(record, group)
            {
                by_origin.entry(origin).or_insert_with(|| Letters::new(letter.id)).add(letter);
                kept += 1;
            }
            true
        })?;
        if kept > LETTERS_MAX {
            let why = format!("there are more than {LETTERS_MAX} letters");
            let failure = Failure::new(Exit::Refused, "nothing was sent", why);
            return Err(failure.next("choose a later --since").last_resort(
                "move the group with walrusctl group reset",
                "its offsets and the state of its queue",
            ));
        }
    }
    Ok(by_origin)
}

/// `None` unless `record` is a dead letter of `group`. Several groups may share the topic.
fn parse(record: &Record<'_>, group: &str) -> Option<(Origin, Letter)> {
    if header(record, "group")? != group {
        return None;
    }
    let origin = Origin {
        topic: header(record, "topic")?.to_owned(),
        partition: PartitionIndex(header(record, "partition")?.parse().ok()?),
    };
    let offset = Offset(header(record, "offset")?.parse().ok()?);
    let evidence = match header(record, FINGERPRINT_FIELD).and_then(|text| text.parse().ok()) {
        Some(fingerprint) => Evidence::Record(fingerprint),
        None if record.key.is_none() && record.value.is_none() => Evidence::Time,
        None => Evidence::Copy(Fingerprint::of_copy(record.key, record.value)),
    };
    Some((origin, Letter { id: LetterId { at_ms: record.timestamp, offset }, evidence }))
}

/// The text of the first header whose name is [`LETTER_HEADER`] followed by `field`.
fn header<'a>(letter: &Record<'a>, field: &str) -> Option<&'a str> {
    let is_field =
        |name: &[u8]| name.strip_prefix(LETTER_HEADER.as_bytes()) == Some(field.as_bytes());
    let (_, value) = letter.headers().flatten().find(|(name, _)| is_field(name))?;
    str::from_utf8(value?).ok()
}

impl Letters {
    const fn new(oldest: LetterId) -> Self {
        Self { oldest, total: 0, replaced: Vec::new(), newest: BTreeMap::new() }
    }

    fn add(&mut self, letter: Letter) {
        self.total += 1;
        self.oldest = self.oldest.min(letter.id);
        let newest = self.newest.entry(letter.id.offset).or_insert(letter);
        if let (Evidence::Record(known), Evidence::Record(added)) =
            (newest.evidence, letter.evidence)
            && known != added
        {
            self.replaced.push(letter.id.offset);
        }
        if letter.id > newest.id {
            *newest = letter;
        }
    }

    pub(super) fn offsets(&self) -> BTreeSet<Offset> {
        self.newest.keys().copied().collect()
    }

    /// Compares the letters for these offsets with the log. The result is in the order of their ids.
    pub(super) async fn compare(
        &self,
        kafka: &Kafka,
        origin: &Origin,
        offsets: &BTreeSet<Offset>,
    ) -> Result<Vec<Candidate>, Failure> {
        let found = look_up(kafka, origin, offsets).await?;
        let mut candidates = Vec::new();
        for letter in offsets.iter().filter_map(|offset| self.newest.get(offset)) {
            let in_log = found.get(&letter.id.offset).copied().unwrap_or(Found::Nothing);
            let identity = letter.evidence.compare(letter.id.at_ms, in_log);
            candidates.push(Candidate { letter: letter.id, identity });
        }
        candidates.sort_by_key(|candidate| candidate.letter);
        Ok(candidates)
    }
}

/// Reads the records at these offsets. Those that the log lacks are missing in the result.
async fn look_up(
    kafka: &Kafka,
    origin: &Origin,
    offsets: &BTreeSet<Offset>,
) -> Result<BTreeMap<Offset, Found>, Failure> {
    let topic = origin.topic.as_str();
    let index = origin.partition.0;
    let mut found = BTreeMap::new();
    let partitions = match kafka.topic(topic).await {
        Ok(described) => described.partitions,
        Err(why) if why.code() == Some(ResponseError::UnknownTopicOrPartition) => Vec::new(),
        Err(why) => return Err(why.into()),
    };
    if partitions.iter().all(|partition| partition.index != index) {
        return Ok(found);
    }

    let start = kafka.offset(topic, index, At::Beginning).await?;
    let end = kafka.offset(topic, index, At::End).await?;
    let mut position = start;
    while let Some(&next) = offsets.range(position..).next()
        && next < end
    {
        let fetched = kafka.fetch(topic, index, next, FETCH_BYTES_MAX, Isolation::Uncommitted);
        position = next;
        match fetched.await {
            Ok(fetched) => {
                // A response may end within a batch, which the next one then has whole.
                for (header, bytes) in batch::batches(&fetched.batches).map_while(Result::ok) {
                    examine(&header, bytes, offsets, &mut found);
                    position = position.max(header.end());
                }
            }
            // Retention has passed the offset meanwhile.
            Err(why) if why.code() == Some(ResponseError::OffsetOutOfRange) => {
                position = next.plus(1);
            }
            Err(why) if why.code() == Some(ResponseError::CorruptMessage) => {}
            Err(why) => return Err(why.into()),
        }
        if position == next {
            found.insert(next, Found::Unreadable);
            position = next.plus(1);
        }
    }
    // The first batch may begin with records that are deleted.
    Ok(found.split_off(&start))
}

/// Notes what a batch has at the wanted offsets.
fn examine(
    header: &BatchHeader,
    bytes: &[u8],
    wanted: &BTreeSet<Offset>,
    found: &mut BTreeMap<Offset, Found>,
) {
    let in_batch =
        || wanted.range(header.base_offset..).take_while(|offset| **offset < header.end());
    if header.is_control() || in_batch().next().is_none() {
        return;
    }
    let mut is_readable = false;
    if let Ok(records) = Records::decode(bytes, INFLATED_BYTES_MAX) {
        is_readable = true;
        for record in &records {
            match record {
                Ok(record) if wanted.contains(&record.offset) => {
                    found.insert(record.offset, describe(&record));
                }
                Ok(_) => {}
                Err(_) => is_readable = false,
            }
        }
    }
    if !is_readable {
        for offset in in_batch() {
            found.entry(*offset).or_insert(Found::Unreadable);
        }
    }
}

fn describe(record: &Record<'_>) -> Found {
    let Record { timestamp, key, value, .. } = *record;
    Found::Record {
        timestamp,
        whole: Fingerprint::of_record(timestamp, key, value, record.headers().flatten()),
        copy: Fingerprint::of_copy(key, value),
    }
}
