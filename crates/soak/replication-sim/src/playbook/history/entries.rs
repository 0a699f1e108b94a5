//! Writes the history of the clients for the checker.

use walrus_checker::{
    check::{Checker, Limits},
    entry::{Entry, Promise, Span},
    verdict::HistoryCheck,
};
use walrus_types::batch::BatchHeader;

use crate::message::number;

/// Memory limit of a checker. Many worlds run at the same time.
const CHECKER_BYTES: usize = 12 << 20;
/// Readers are numbered from here, writers from 1.
const READERS_FROM: u64 = 1_000_000;

pub(crate) struct History {
    checker: Checker,
    readers: u64,
}

impl History {
    pub(crate) fn new() -> Self {
        let limits = Limits { memory_bytes: CHECKER_BYTES, ..Limits::default() };
        Self { checker: Checker::new(&limits), readers: READERS_FROM }
    }

    pub(super) fn push(&mut self, entry: Entry) {
        self.checker.push(entry).expect("the simulator writes what the checker reads");
    }

    pub(crate) fn writer(&mut self, id: i64, workload: &str, topic: &str) {
        self.push(Entry::Writer {
            t: 0,
            id: id.unsigned_abs(),
            workload: workload.to_owned(),
            topic: topic.to_owned(),
            promise: Promise::Once,
        });
    }

    /// Returns the number of the reader.
    pub(crate) fn reader(&mut self, workload: &str, topic: &str, group: Option<&str>) -> u64 {
        self.reads(0, workload, topic, group, false)
    }

    pub(super) fn reads(
        &mut self,
        t: u64,
        workload: &str,
        topic: &str,
        group: Option<&str>,
        last: bool,
    ) -> u64 {
        self.readers += 1;
        let workload = workload.to_owned();
        let topic = topic.to_owned();
        let group = group.map(str::to_owned);
        self.push(Entry::Reader { t, id: self.readers, workload, topic, group, last });
        self.readers
    }

    pub(crate) fn starts(&mut self, t: u64, r: u64, p: i32) {
        self.push(Entry::Starts { t, r, p, o: 0 });
    }

    pub(super) fn read(&mut self, t: u64, r: u64, p: i32, batches: &[BatchHeader]) {
        let mut run: Option<(Span, i64)> = None;
        for batch in batches {
            let span = span(batch, p);
            let o = batch.base_offset.0;
            match &mut run {
                Some((last, _))
                    if last.writer == span.writer && last.seq + last.count == span.seq =>
                {
                    last.count += span.count;
                }
                _ => {
                    if let Some((span, o)) = run.replace((span, o)) {
                        self.push(Entry::Read { t, r, span, o: Some(o) });
                    }
                }
            }
        }
        if let Some((span, o)) = run {
            self.push(Entry::Read { t, r, span, o: Some(o) });
        }
    }

    pub(crate) fn verdict(self) -> HistoryCheck {
        self.checker.finish().expect("the temporary directory can be written")
    }
}

/// The records of a batch, as a client identifies them.
pub(super) fn span(batch: &BatchHeader, partition: i32) -> Span {
    Span {
        writer: batch.producer_id.0.unsigned_abs(),
        partition,
        seq: u64::from(number(batch).0.unsigned_abs()),
        count: u64::from(batch.record_count.unsigned_abs()),
    }
}
