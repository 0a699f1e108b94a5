//! Writers and readers of the history.

use std::{collections::BTreeMap, ops::Range, rc::Rc};

use walrus_checker::entry::{Ending, Entry, InQueue, Promise, Span};
use walrus_types::hash::hash_64;

use super::{
    records::{Draft, Record},
    session::Session,
};
use crate::{run::Run, scenario::workloads::Isolation};

pub(super) struct Writer {
    run: Rc<Run>,
    id: u64,
    topic: String,
    /// The number of the next record, by partition.
    next_seq: BTreeMap<i32, u64>,
}

#[derive(Clone)]
pub(crate) struct Reader {
    run: Rc<Run>,
    id: u64,
}

/// What a reader is to the checker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose<'a> {
    Alone,
    /// It is a member of this consumer group or share group.
    Member(&'a str),
    /// It reads the whole log after all other clients.
    Last,
}

fn note(run: &Run, entry: impl FnOnce(u64) -> Entry) {
    run.history.record(entry(run.micros()));
}

impl Writer {
    pub(super) fn new(session: &Session, topic: &str, promise: Promise) -> Self {
        let run = Rc::clone(&session.run);
        let id = run.history.new_id();
        let workload = session.name.clone();
        note(&run, |time| Entry::Writer {
            t: time,
            id,
            workload,
            topic: topic.to_owned(),
            promise,
        });
        Self { run, id, topic: topic.to_owned(), next_seq: BTreeMap::new() }
    }

    /// Numbers one record that has neither a key nor a transaction.
    pub(super) fn sends_plain(&mut self, partition: i32) -> Span {
        let next_seq = self.next_seq.entry(partition).or_default();
        let span = Span { writer: self.id, partition, seq: *next_seq, count: 1 };
        *next_seq += 1;
        span
    }

    /// Numbers the records of a batch, before it is sent.
    pub(super) fn sends(
        &mut self,
        partition: i32,
        drafts: &[Draft],
        transaction: Option<u64>,
    ) -> Span {
        let next_seq = self.next_seq.entry(partition).or_default();
        let first = *next_seq;
        for draft in drafts {
            let span = Span { writer: self.id, partition, seq: *next_seq, count: 1 };
            let key = draft.key.as_ref().map(|key| hash_64(key.as_bytes()));
            let tombstone = draft.value.is_none();
            if key.is_some() || transaction.is_some() {
                note(&self.run, |time| Entry::Sent {
                    t: time,
                    span,
                    k: key,
                    tombstone,
                    x: transaction,
                });
            }
            *next_seq += 1;
        }
        Span { writer: self.id, partition, seq: first, count: *next_seq - first }
    }

    pub(super) fn acked(&self, span: Span, offset: i64) {
        note(&self.run, |time| Entry::Acked { t: time, span, o: Some(offset) });
    }

    /// A PUT of the text protocol has the reply `OK`, which has no offset.
    pub(super) fn put(&self, span: Span) {
        note(&self.run, |time| Entry::Acked { t: time, span, o: None });
    }

    pub(super) fn refused(&self, span: Span) {
        let why = "each response said that the batch was not stored".to_owned();
        note(&self.run, |time| Entry::Refused { t: time, span, why });
    }

    pub(super) fn unknown(&self, span: Span) {
        note(&self.run, |time| Entry::Unknown {
            t: time,
            span,
            why: "the writer has no acknowledgement".to_owned(),
        });
    }

    pub(super) fn committing(&self, transaction: u64) {
        note(&self.run, |time| Entry::Committing { t: time, x: transaction });
    }

    /// `partition` is the partition of the first record of the transaction.
    pub(super) fn ended(&self, transaction: u64, partition: i32, ending: Ending) {
        let topic = self.topic.clone();
        let inputs = Vec::new();
        note(&self.run, |time| Entry::Transaction {
            t: time,
            x: transaction,
            topic,
            p: partition,
            ending,
            records: 0,
            inputs,
        });
    }
}

impl Reader {
    pub(crate) fn new(
        session: &Session,
        topic: &str,
        isolation: Isolation,
        purpose: Purpose<'_>,
    ) -> Self {
        let run = Rc::clone(&session.run);
        let id = run.history.new_id();
        let workload = session.name.clone();
        let group = match purpose {
            Purpose::Member(group) => Some(group.to_owned()),
            Purpose::Alone | Purpose::Last => None,
        };
        let last = purpose == Purpose::Last;
        note(&run, |time| Entry::Reader {
            t: time,
            id,
            workload,
            topic: topic.to_owned(),
            group,
            last,
        });
        if isolation == Isolation::Uncommitted {
            note(&run, |time| Entry::Uncommitted { t: time, r: id });
        }
        Self { run, id }
    }

    pub(super) fn starts(&self, partition: i32, offset: i64) {
        note(&self.run, |time| Entry::Starts { t: time, r: self.id, p: partition, o: offset });
    }

    pub(super) fn lost(&self, partition: i32) {
        note(&self.run, |time| Entry::Lost { t: time, r: self.id, p: partition });
    }

    pub(super) fn stops(&self, partition: i32) {
        note(&self.run, |time| Entry::Stops { t: time, r: self.id, p: partition });
    }

    pub(super) fn read(&self, record: &Record) {
        note(&self.run, |time| match record.origin {
            Some(span) => Entry::Read { t: time, r: self.id, span, o: Some(record.offset) },
            None => Entry::Foreign { t: time, r: self.id, p: record.partition, o: record.offset },
        });
    }

    /// A GET of the text protocol has returned this record.
    pub(super) fn got(&self, span: Span) {
        note(&self.run, |time| Entry::Read { t: time, r: self.id, span, o: None });
    }

    pub(super) fn unanswered(&self) {
        note(&self.run, |time| Entry::Unanswered { t: time, r: self.id });
    }

    pub(super) fn emptied(&self) {
        note(&self.run, |time| Entry::Emptied { t: time, r: self.id });
    }

    pub(crate) fn bounds(&self, partition: i32, bounds: &Range<i64>, asked: u64) {
        let Range { start, end } = *bounds;
        note(&self.run, |time| Entry::Bounds {
            t: time,
            r: self.id,
            p: partition,
            start,
            end,
            asked: Some(asked),
        });
    }

    pub(crate) fn committed(&self, partition: i32, offset: i64, asked: u64) {
        note(&self.run, |time| Entry::Committed {
            t: time,
            r: self.id,
            p: partition,
            o: offset,
            asked: Some(asked),
        });
    }

    /// Without `asked`, the checker does not compare the offset with earlier commits.
    pub(crate) fn fetched(&self, partition: i32, offset: Option<i64>, asked: Option<u64>) {
        note(&self.run, |time| Entry::Fetched {
            t: time,
            r: self.id,
            p: partition,
            o: offset,
            asked,
        });
    }

    pub(super) fn consumed(&self, record: &Record, transaction: u64) {
        let partition = record.partition;
        note(&self.run, |time| Entry::Consumed {
            t: time,
            r: self.id,
            p: partition,
            o: record.offset,
            x: transaction,
        });
    }

    pub(super) fn acquired(&self, record: &Record, count: i16, asked: u64) {
        let Some(Span { writer, seq, .. }) = record.origin else { return self.read(record) };
        let what = InQueue::Acquired { writer, seq, count };
        self.in_queue(record.partition, record.offset, what, asked);
    }

    pub(super) fn in_queue(&self, partition: i32, offset: i64, what: InQueue, asked: u64) {
        note(&self.run, |time| Entry::Queue {
            t: time,
            asked,
            r: self.id,
            p: partition,
            o: offset,
            what,
        });
    }
}
