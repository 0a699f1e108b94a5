//! Writes the history of one consumer, and stores its next offsets.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Result, ensure};
use rdkafka::consumer::{BaseConsumer, ConsumerContext};
use rdkafka::message::{BorrowedMessage, Message as _};
use walrus_history::entry::{Entry, Span};

use super::journal::Book;
use super::shared::Work;
use crate::verify::{ValueId, fresh_run, watermarks};

/// A consumer in the history.
pub(super) struct Reader {
    work: Arc<Work>,
    id: u64,
    topic: String,
    book: Arc<Book>,
    /// The next offset of each partition that the consumer reads.
    places: Mutex<BTreeMap<i32, i64>>,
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
        let (id, book) = (fresh_run(), work.journal.book());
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
        let (work, topic) = (Arc::clone(work), topic.to_owned());
        Self { work, id, topic, book, places: Mutex::default() }
    }

    fn places(&self) -> MutexGuard<'_, BTreeMap<i32, i64>> {
        self.places.lock().expect("nothing panics with the places in hand")
    }

    /// The next offset of each partition that the consumer reads.
    ///
    /// Partitions that it no longer reads are missing.
    pub(super) fn next_offsets(&self) -> BTreeMap<i32, i64> {
        self.places().clone()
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
        self.places().insert(p, o);
        let t = self.book.note_in(p, |t| Entry::Starts { t, r: self.id, p, o });
        self.work.tally.begins(p, t);
    }

    /// Records that the consumer no longer reads a partition, if it did.
    pub(super) fn stops(&self, p: i32) {
        if self.places().remove(&p).is_some() {
            self.book.note_in(p, |t| Entry::Stops { t, r: self.id, p });
        }
    }

    pub(super) fn fetched(&self, p: i32, o: Option<i64>, asked_us: u64) {
        let asked = Some(asked_us);
        self.book.note_in(p, |t| Entry::Fetched { t, r: self.id, p, o, asked });
    }

    /// Records an acknowledged commit. If another member has the partition now, the commit is left
    /// out: that member may have committed meanwhile, and the history would have both in the wrong
    /// order.
    pub(super) fn committed(&self, p: i32, o: i64) {
        if self.places().contains_key(&p) {
            self.book.note_in(p, |t| Entry::Committed { t, r: self.id, p, o, asked: None });
            self.work.tally.committed();
        }
    }

    pub(super) fn received(&self, message: &BorrowedMessage<'_>) {
        let (p, o, r) = (message.partition(), message.offset(), self.id);
        let value = message.payload().and_then(ValueId::decode).filter(|id| id.partition == p);
        let t = self.book.note_in(p, |t| match value {
            Some(ValueId { run: writer, partition, seq }) => {
                Entry::Read { t, r, span: Span { writer, partition, seq, count: 1 }, o: Some(o) }
            }
            None => Entry::Foreign { t, r, p, o },
        });
        self.places().insert(p, o + 1);
        self.work.tally.read(p, age(message), t);
    }
}

/// The age of a record by its timestamp.
fn age(message: &BorrowedMessage<'_>) -> Duration {
    let made = message.timestamp().to_millis().and_then(|ms| u64::try_from(ms).ok());
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    made.map_or(Duration::ZERO, |ms| now.saturating_sub(Duration::from_millis(ms)))
}
