//! Turns a ledger and one read of its topic into a history, and has the checker judge that.
//!
//! The ledger is the only writer of the history, and the read is the one after the run.

use std::collections::BTreeMap;

use walrus_checker::{
    entry::{Ending, Entry, Promise, Span},
    verdict::Example,
};

use super::{Ledger, Line, Outcome, TOPIC, Written};
use crate::{
    clients::Record,
    history,
    outcome::{Failure, Rule},
};

const WRITER: u64 = 0;
const READER: u64 = 0;
/// A failure shows this much of a value.
const SHOWN_BYTES: usize = 24;

/// What a `read_committed` consumer has got of a partition.
#[derive(Debug)]
pub(in crate::scenes) struct PartitionRead {
    pub(in crate::scenes) partition: i32,
    pub(in crate::scenes) records: Vec<Record>,
    /// The cluster need not have the records before this offset.
    pub(in crate::scenes) start: i64,
    /// The consumer has come at least this far. Without it, it has read the whole log.
    pub(in crate::scenes) stable_end: Option<i64>,
}

/// What identifies a record: its partition, its key and its value.
type Content<'a> = (i32, Option<&'a [u8]>, Option<&'a [u8]>);
/// The name that the history has for each record.
type Spans<'a> = BTreeMap<Content<'a>, Span>;

impl Ledger {
    /// `name` says in a failure which topic was read.
    pub(in crate::scenes) fn judge(
        &self,
        name: &str,
        reads: &[PartitionRead],
    ) -> Result<(), Failure> {
        let mut entries = declarations();
        entries.extend_from_slice(&self.plans);
        let spans = self.add_records(&mut entries);
        self.add_transactions(&mut entries);
        for read in reads {
            read.add_to(&mut entries, &spans, self.clock + 1);
        }
        let verdict = history::check(entries)?;
        if verdict.is_clean() {
            return Ok(());
        }
        let anomalies = history::describe(&verdict, |example| self.locate(example, reads));
        Err(Rule::History.broken(format!("{name}: {anomalies}")))
    }

    /// Judges a read, and learns from it each unknown outcome that only one result explains. So the
    /// next read must show the same.
    pub(in crate::scenes) fn settle(
        &mut self,
        name: &str,
        reads: &[PartitionRead],
    ) -> Result<(), Failure> {
        self.judge(name, reads)?;
        for transaction in 0..self.outcomes.len() {
            if self.outcome(transaction) != Outcome::Unknown {
                continue;
            }
            let mut explains = |outcome| {
                self.end(transaction, outcome);
                self.judge(name, reads).is_ok()
            };
            let outcome = match (explains(Outcome::Committed), explains(Outcome::Aborted)) {
                (true, false) => Outcome::Committed,
                (false, true) => Outcome::Aborted,
                _ => Outcome::Unknown,
            };
            self.end(transaction, outcome);
        }
        Ok(())
    }

    fn add_records(&self, entries: &mut Vec<Entry>) -> Spans<'_> {
        let mut spans = Spans::new();
        let mut key_numbers = BTreeMap::new();
        for (seq, Line { record, acked_at, .. }) in (0..).zip(&self.lines) {
            let t = *acked_at;
            let span = Span { writer: WRITER, partition: record.partition, seq, count: 1 };
            // The checker accepts no compaction of a record without a key.
            let mut key_number = None;
            if let Some(key) = &record.key
                && self.compaction.covers(record)
            {
                key_number = Some(*key_numbers.entry(key).or_insert(seq));
            }
            let transaction = record.transaction.map(|number| number as u64);
            entries.push(Entry::Sent { t, span, k: key_number, tombstone: false, x: transaction });
            entries.push(Entry::Acked { t, span, o: Some(record.offset) });
            spans.insert(content_of_written(record), span);
        }
        spans
    }

    fn add_transactions(&self, entries: &mut Vec<Entry>) {
        for (transaction, outcome) in (0..).zip(&self.outcomes) {
            let ending = match outcome {
                Outcome::Committed => Ending::Committed,
                // The history ends before the producer of an open one asks for its commit.
                Outcome::Open | Outcome::Aborted => Ending::Aborted,
                Outcome::Unknown => Ending::Unknown,
            };
            entries.push(Entry::Transaction {
                t: self.clock,
                x: transaction,
                topic: TOPIC.to_owned(),
                p: 0,
                ending,
                records: 0,
                inputs: Vec::new(),
            });
        }
    }

    /// The place of an anomaly, with what was last acknowledged there and what was read there.
    fn locate(&self, example: &Example, reads: &[PartitionRead]) -> String {
        let partition = example.partition;
        let Some(offset) = example.offset else { return format!("partition {partition}") };
        let mut written = self.lines.iter().map(|line| &line.record);
        let acked =
            written.rfind(|record| record.partition == partition && record.offset == offset);
        let mut received = reads.iter().flat_map(|read| &read.records);
        let read = received.find(|record| record.partition == partition && record.offset == offset);
        let acked = show(acked.map(content_of_written));
        let read = show(read.map(content_of_read));
        format!("offset {offset} of partition {partition} (acknowledged: {acked}; read: {read})")
    }
}

impl PartitionRead {
    fn add_to<'a>(&'a self, entries: &mut Vec<Entry>, spans: &Spans<'a>, t: u64) {
        let partition = self.partition;
        let seek = |offset| Entry::Starts { t, r: READER, p: partition, o: offset };
        entries.push(seek(0));
        // The reader seeks over missing offsets before the start, so the checker does not ask for them.
        let mut next = 0;
        for record in &self.records {
            let first_due = record.offset.min(self.start);
            if next < first_due {
                entries.push(seek(first_due));
            }
            next = record.offset + 1;
            entries.push(match spans.get(&content_of_read(record)) {
                Some(span) => Entry::Read { t, r: READER, span: *span, o: Some(record.offset) },
                None => Entry::Foreign { t, r: READER, p: partition, o: record.offset },
            });
        }
        if next < self.start {
            entries.push(seek(self.start));
        }
        entries.push(match self.stable_end {
            Some(end) => Entry::Reached { t, r: READER, p: partition, o: end },
            None => Entry::Stops { t, r: READER, p: partition },
        });
    }
}

fn declarations() -> Vec<Entry> {
    let topic = || TOPIC.to_owned();
    vec![
        // A witness writes no tombstones, so their time does not matter.
        Entry::Sparse { t: 0, topic: topic(), tombstone_ms: Some(u64::MAX) },
        Entry::Writer {
            t: 0,
            id: WRITER,
            workload: "witness".to_owned(),
            topic: topic(),
            promise: Promise::Once,
        },
        Entry::Reader {
            t: 0,
            id: READER,
            workload: "consumer".to_owned(),
            topic: topic(),
            group: None,
            last: true,
        },
    ]
}

fn content_of_written(record: &Written) -> Content<'_> {
    (record.partition, record.key.as_deref().map(str::as_bytes), Some(&record.value))
}

fn content_of_read(record: &Record) -> Content<'_> {
    (record.partition, record.key.as_deref(), record.value.as_deref())
}

fn show(content: Option<Content<'_>>) -> String {
    let Some((_partition, key, value)) = content else { return "nothing".to_owned() };
    let value = value.unwrap_or_default();
    let value = value[..value.len().min(SHOWN_BYTES)].escape_ascii();
    match key {
        Some(key) => format!("\"{value}\" with key \"{}\"", key.escape_ascii()),
        None => format!("\"{value}\""),
    }
}
