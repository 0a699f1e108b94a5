//! Writes the history of one consumer, and stores its next offsets.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};
use rdkafka::consumer::{BaseConsumer, ConsumerContext};
use rdkafka::message::{BorrowedMessage, Headers as _, Message as _};
use walrus_checker::entry::{Entry, InQueue, Span};
use walrus_playbook::counts;
use walrus_playbook::spec::Consume;

use super::avro;
use super::journal::Book;
use super::schema_ids::UsedId;
use super::shared::Work;
use super::tally::CONSUMERS;
use super::writer::TOMBSTONE_HEADER;
use crate::pace::micros;
use crate::verify::{ValueId, fresh_run, watermarks};

/// A consumer in the history.
pub(super) struct Reader {
    work: Arc<Work>,
    id: u64,
    topic: String,
    book: Arc<Book>,
    /// Of each partition that the consumer reads.
    places: Mutex<BTreeMap<i32, ReadPosition>>,
    /// A member has made progress only when it has committed.
    is_member: bool,
    lag: Option<Duration>,
}

#[derive(Debug, Clone, Copy)]
struct ReadPosition {
    next: i64,
    /// When the last record before it was made; 0 if none was received.
    made_us: u64,
}

/// A record that a consumer has received.
#[derive(Debug, Clone, Copy)]
pub(super) struct Received<'r> {
    pub(super) partition: i32,
    pub(super) offset: i64,
    /// Its timestamp.
    pub(super) made_ms: Option<u64>,
    /// Of a tombstone: the header in its place.
    pub(super) value: Option<&'r [u8]>,
    pub(super) is_tombstone: bool,
}

/// The kind of a consumer.
#[derive(Debug, Clone, Copy)]
pub(super) enum Kind<'a> {
    /// It has a fixed share of the partitions.
    Assigned,
    /// A member of this group.
    Member(&'a str),
    /// It reads everything after the run.
    Last,
}

impl Reader {
    pub(super) fn start(work: &Arc<Work>, topic: &str, kind: Kind<'_>) -> Self {
        let id = fresh_run();
        let book = work.journal.book();
        let group = match kind {
            Kind::Member(group) => Some(group.to_owned()),
            Kind::Assigned | Kind::Last => None,
        };
        book.note(|t| Entry::Reader {
            t,
            id,
            workload: work.name.clone(),
            topic: topic.to_owned(),
            group,
            last: matches!(kind, Kind::Last),
        });
        let work = Arc::clone(work);
        let topic = topic.to_owned();
        let is_member = matches!(kind, Kind::Member(_));
        Self { work, id, topic, book, places: Mutex::default(), is_member, lag: None }
    }

    /// A consumer of this workload.
    pub(super) fn of(work: &Arc<Work>, consume: &Consume) -> Self {
        let kind = consume.group.as_deref().map_or(Kind::Assigned, Kind::Member);
        let reader = Self { lag: consume.lag, ..Self::start(work, &consume.topic, kind) };
        let level = consume.client_config.get("isolation.level");
        if level.is_some_and(|level| level.eq_ignore_ascii_case("read_uncommitted")) {
            reader.book.note(|t| Entry::Uncommitted { t, r: reader.id });
        }
        reader
    }

    /// Its number in the history.
    pub(super) const fn id(&self) -> u64 {
        self.id
    }

    fn places(&self) -> MutexGuard<'_, BTreeMap<i32, ReadPosition>> {
        self.places.lock().expect("nothing panics with the places in hand")
    }

    /// The next offset of each partition that the consumer reads.
    ///
    /// Partitions that it no longer reads are missing.
    pub(super) fn next_offsets(&self) -> BTreeMap<i32, i64> {
        self.places().iter().map(|(p, place)| (*p, place.next)).collect()
    }

    /// Fetches and records the log start offset and high watermark of a partition.
    pub(super) fn bounds(
        &self,
        consumer: &BaseConsumer<impl ConsumerContext>,
        p: i32,
        patience: Duration,
    ) -> Result<(i64, i64)> {
        let asked = Some(self.work.clock.now_us());
        let (start, end) = watermarks(consumer, &self.topic, p, patience)?;
        ensure!(
            (0..=end).contains(&start),
            "the broker returned invalid offsets of {}-{p}: {start}..{end}",
            self.topic
        );
        self.book.note_in(p, |t| Entry::Bounds { t, r: self.id, p, start, end, asked });
        Ok((start, end))
    }

    pub(super) fn starts(&self, p: i32, o: i64) {
        self.places().insert(p, ReadPosition { next: o, made_us: 0 });
        let t = self.book.note_in(p, |t| Entry::Starts { t, r: self.id, p, o });
        self.work.tally.begins(p, t);
    }

    /// Records that the consumer no longer reads a partition, if it did.
    pub(super) fn stops(&self, p: i32) {
        if self.places().remove(&p).is_some() {
            self.book.note_in(p, |t| Entry::Stops { t, r: self.id, p });
        }
    }

    /// Records that the consumer has waited in vain at this offset.
    pub(super) fn stuck(&self, p: i32, o: i64) {
        self.book.note_in(p, |t| Entry::Stuck { t, r: self.id, p, o });
    }

    /// Records what a member of a share group has learnt about an offset.
    pub(super) fn in_queue(&self, asked: u64, p: i32, o: i64, what: InQueue) {
        self.book.note(|t| Entry::Queue { t, asked, r: self.id, p, o, what });
    }

    /// Records that a member of a share group has received a record, with its delivery count.
    pub(super) fn acquired(&self, asked: u64, p: i32, o: i64, value: Option<&[u8]>, count: i16) {
        match self.identify(p, value) {
            Some(ValueId { run: writer, seq, .. }) => {
                self.in_queue(asked, p, o, InQueue::Acquired { writer, seq, count });
            }
            None => self.book.note(|t| Entry::Foreign { t, r: self.id, p, o }),
        }
    }

    /// Which record of a partition a value belongs to. `None` if no writer made it like this. Its
    /// schema id, if it has one, is passed on to be looked up.
    fn identify(&self, partition: i32, value: Option<&[u8]>) -> Option<ValueId> {
        let mut value = value?;
        if let Some((id, content)) = avro::decode(value) {
            self.work.schema_ids.received(UsedId { id, partition });
            value = content;
        }
        ValueId::decode(value).filter(|id| id.partition == partition)
    }

    pub(super) fn fetched(&self, p: i32, o: Option<i64>, asked_us: u64) {
        let asked = Some(asked_us);
        self.book.note_in(p, |t| Entry::Fetched { t, r: self.id, p, o, asked });
    }

    /// Records an acknowledged commit. If another member has the partition now, the commit is left
    /// out: that member may have committed meanwhile, and the history would have both in the wrong
    /// order.
    pub(super) fn committed(&self, p: i32, o: i64) {
        let place = self.places().get(&p).copied();
        if let Some(place) = place {
            self.work.tally.goes_on(CONSUMERS, p, place.made_us);
            self.book.note_in(p, |t| Entry::Committed { t, r: self.id, p, o, asked: None });
            self.work.tally.committed();
        }
    }

    /// Records that transaction `x` commits the record at this offset.
    pub(super) fn consumed(&self, p: i32, o: i64, x: u64) {
        self.book.note(|t| Entry::Consumed { t, r: self.id, p, o, x });
    }

    /// Whether it has received a record since it started to read one of its partitions.
    pub(super) fn has_received(&self) -> bool {
        self.places().values().any(|place| place.made_us > 0)
    }

    pub(super) fn received(&self, message: &BorrowedMessage<'_>) {
        let tombstone_header = || {
            let mut headers = message.headers()?.iter();
            headers.find(|header| header.key == TOMBSTONE_HEADER)?.value
        };
        self.take(Received {
            partition: message.partition(),
            offset: message.offset(),
            made_ms: message.timestamp().to_millis().and_then(|ms| u64::try_from(ms).ok()),
            value: message.payload().or_else(tombstone_header),
            is_tombstone: message.payload().is_none(),
        });
    }

    /// Takes a record. A consumer with a lag waits until the record is old enough.
    pub(super) fn take(&self, record: Received<'_>) {
        let p = record.partition;
        let o = record.offset;
        let r = self.id;
        if let Some(lag) = self.lag {
            self.work.ending.wait(lag.saturating_sub(age(record.made_ms)));
            self.work.tally.count(counts::LATE_READS, 1);
        }
        self.work.tally.count(counts::TOMBSTONES, record.is_tombstone.into());
        let value = self.identify(p, record.value);
        let t = self.book.note_in(p, |t| match value {
            Some(ValueId { run: writer, partition, seq }) => {
                Entry::Read { t, r, span: Span { writer, partition, seq, count: 1 }, o: Some(o) }
            }
            None => Entry::Foreign { t, r, p, o },
        });
        let age = age(record.made_ms);
        let made_us = t.saturating_sub(micros(age));
        self.places().insert(p, ReadPosition { next: o + 1, made_us });
        self.work.tally.read(p, age, t);
        if !self.is_member {
            self.work.tally.goes_on(CONSUMERS, p, made_us);
        }
    }
}

/// The age of a record by its timestamp.
pub(super) fn age(made: Option<u64>) -> Duration {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    made.map_or(Duration::ZERO, |ms| now.saturating_sub(Duration::from_millis(ms)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::Cluster;
    use crate::work::{
        clock::RunClock, ending::Ending, journal::Journal, schema_ids::SchemaIds, tally::Tally,
    };

    #[test]
    fn an_altered_record_of_a_share_group_is_foreign_in_the_history() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().join("history");
        let clock = RunClock::new(None)?;
        let (journal, writing) = Journal::appending_to(&path, clock)?;
        let work = Arc::new(Work {
            name: "w".into(),
            cluster: Cluster::at(""),
            clock,
            ending: Ending::default(),
            tally: Tally::default(),
            journal,
            library: None,
            schema_ids: SchemaIds::default(),
        });
        let reader = Reader::start(&work, "t", Kind::Member("g"));
        let mut value = ValueId { run: 1, partition: 0, seq: 0 }.encode(100);
        reader.acquired(0, 0, 7, Some(&value), 1);
        value[50] ^= 1;
        reader.acquired(0, 0, 8, Some(&value), 1);
        writing.finish()?;

        let history = std::fs::read_to_string(path)?;
        let entries: Vec<Entry> =
            history.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
        let is_expected = matches!(
            entries[..],
            [Entry::Reader { .. }, Entry::Queue { o: 7, .. }, Entry::Foreign { o: 8, .. }]
        );
        assert!(is_expected, "{entries:?}");
        Ok(())
    }
}
