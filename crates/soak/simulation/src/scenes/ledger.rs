//! A witness's memory: what it has written, and what plans have given up (`docs/recovery.md`).
//!
//! It has no rules. `history.rs` turns it into a history, which the checker judges.

mod history;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, ops::Range, time::Duration};

use walrus_admin_api::cut::{CutOutcome, PlannedCut};
use walrus_checker::entry::{Entry, Undecided};

pub(super) use self::history::PartitionRead;
use crate::clients::Record;

/// With these words a plan says that its list of transactions is incomplete.
const INCOMPLETE: [&str; 2] = ["are not listed", "are looked up after the cut"];
/// The name of the topic in the history. It stays the same if the witness continues in a fork.
const TOPIC: &str = "witnessed";

#[derive(Debug, Clone)]
pub(super) struct Ledger {
    pub(super) compaction: Compaction,
    /// The acknowledged records, oldest first.
    lines: Vec<Line>,
    /// By the number of the transaction.
    outcomes: Vec<Outcome>,
    /// What the plans have said.
    plans: Vec<Entry>,
    /// The time in the history. It counts steps, because only their order matters.
    clock: u64,
}

/// Which records may replace older ones with their key.
#[derive(Debug, Clone)]
pub(super) enum Compaction {
    /// Those before these offsets, by partition.
    Before(BTreeMap<i32, i64>),
    All,
}

/// An acknowledged record.
#[derive(Debug, Clone)]
pub(super) struct Written {
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) key: Option<String>,
    /// No other record has it.
    pub(super) value: Vec<u8>,
    pub(super) transaction: Option<usize>,
    /// The time of the run just before the record got its timestamp.
    pub(super) drafted_at: Duration,
}

/// What the producer knows of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Open,
    Committed,
    Aborted,
    /// Its commit has ended with an error, or a failover may have lost its marker.
    Unknown,
}

#[derive(Debug, Clone)]
struct Line {
    record: Written,
    /// By the clock of the ledger.
    acked_at: u64,
    is_given_up: bool,
}

impl Ledger {
    pub(super) const fn new(is_compacted: bool) -> Self {
        let compaction =
            if is_compacted { Compaction::All } else { Compaction::Before(BTreeMap::new()) };
        Self { compaction, lines: Vec::new(), outcomes: Vec::new(), plans: Vec::new(), clock: 0 }
    }

    const fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    /// Returns the number of a new transaction.
    pub(super) fn begin(&mut self) -> usize {
        self.outcomes.push(Outcome::Open);
        self.outcomes.len() - 1
    }

    pub(super) fn add(&mut self, record: Written) {
        let acked_at = self.tick();
        self.lines.push(Line { record, acked_at, is_given_up: false });
    }

    pub(super) fn end(&mut self, transaction: usize, outcome: Outcome) {
        self.outcomes[transaction] = outcome;
    }

    /// The acknowledged records, oldest first.
    pub(super) fn records(&self) -> Vec<&Written> {
        self.lines.iter().map(|line| &line.record).collect()
    }

    pub(super) fn outcome(&self, transaction: usize) -> Outcome {
        self.outcomes[transaction]
    }

    pub(super) const fn is_compacted(&self) -> bool {
        matches!(self.compaction, Compaction::All)
    }

    /// The newest record among these offsets that is not given up.
    pub(super) fn newest_in(&self, partition: i32, offsets: &Range<i64>) -> Option<&Written> {
        let kept = self.lines.iter().filter(|line| !line.is_given_up);
        kept.map(|line| &line.record).rfind(|record| record.is_in(partition, offsets))
    }

    /// Whether a delayed request has stored a deleted record again. A partition cannot recognise
    /// such a retry once the state of its producer is deleted too.
    pub(super) fn is_late_retry(&self, read: &Record) -> bool {
        self.lines.iter().any(|Line { record, is_given_up, .. }| {
            *is_given_up
                && record.transaction.is_none()
                && record.offset != read.offset
                && read.value.as_ref() == Some(&record.value)
        })
    }

    /// Notes that a plan gives up these offsets, whose records compaction may have seen. If they
    /// end at `i64::MAX`, new records get them again.
    pub(super) fn give_up(&mut self, partition: i32, offsets: &Range<i64>) {
        if offsets.is_empty() {
            return;
        }
        self.plans.push(Entry::Compacted { t: self.clock, topic: TOPIC.to_owned() });
        self.note_cut(partition, offsets);
    }

    /// Notes a failover to a mirror that ends at `cut`, and returns the number of records past it.
    /// The mirror had the markers of all transactions that began before `stable_end`.
    pub(super) fn fail_over(&mut self, partition: i32, stable_end: i64, cut: i64) -> u64 {
        let mut first_offsets = BTreeMap::new();
        let mut lost = 0;
        for Line { record, is_given_up, .. } in &self.lines {
            if *is_given_up || record.partition != partition {
                continue;
            }
            lost += u64::from(record.offset >= cut);
            if let Some(transaction) = record.transaction {
                first_offsets.entry(transaction).or_insert(record.offset);
            }
        }
        for (transaction, first_offset) in first_offsets {
            if first_offset >= stable_end && self.outcome(transaction) == Outcome::Committed {
                self.end(transaction, Outcome::Unknown);
            }
        }
        self.note_cut(partition, &(cut..i64::MAX));
        lost
    }

    fn note_cut(&mut self, partition: i32, offsets: &Range<i64>) {
        for line in &mut self.lines {
            line.is_given_up |= line.record.is_in(partition, offsets);
        }
        let t = self.tick();
        self.plans.push(Entry::Cut {
            t,
            topic: TOPIC.to_owned(),
            p: partition,
            from: offsets.start,
            to: (offsets.end < i64::MAX).then_some(offsets.end),
            undecided: Undecided::Named(Vec::new()),
        });
    }

    /// Notes the transactions whose outcome the plan does not know.
    pub(super) fn excuse(&mut self, cut: &PlannedCut) {
        let mut sentences = cut.unchecked.iter();
        if sentences.any(|sentence| INCOMPLETE.iter().any(|words| sentence.contains(*words))) {
            self.note_undecided(cut.partition.0, 0..cut.from.0);
        }
        for named in &cut.transactions {
            if named.outcome == CutOutcome::Unknown
                && let Some(first) = named.first_offset
            {
                self.note_undecided(cut.partition.0, first.0..first.0 + 1);
            }
        }
    }

    fn note_undecided(&mut self, partition: i32, offsets: Range<i64>) {
        let t = self.tick();
        let Range { start: from, end: to } = offsets;
        self.plans.push(Entry::Undecided { t, topic: TOPIC.to_owned(), p: partition, from, to });
    }

    /// Notes that the commits of the open transactions come after the cuts. The checker then accepts
    /// none of a transaction that has lost a record.
    pub(super) fn divide_open(&mut self) {
        let t = self.tick();
        for (transaction, outcome) in (0..).zip(&self.outcomes) {
            if *outcome == Outcome::Open {
                self.plans.push(Entry::Committing { t, x: transaction });
            }
        }
    }

    /// The ledger of a fork, in which the open transactions are aborted.
    pub(super) fn forked(&self) -> Self {
        let mut fork = self.clone();
        for outcome in fork.outcomes.iter_mut().filter(|outcome| **outcome == Outcome::Open) {
            *outcome = Outcome::Aborted;
        }
        fork
    }
}

impl Compaction {
    fn covers(&self, record: &Written) -> bool {
        match self {
            Self::Before(ends) => {
                ends.get(&record.partition).is_some_and(|end| record.offset < *end)
            }
            Self::All => true,
        }
    }
}

impl Written {
    fn is_in(&self, partition: i32, offsets: &Range<i64>) -> bool {
        self.partition == partition && offsets.contains(&self.offset)
    }
}
