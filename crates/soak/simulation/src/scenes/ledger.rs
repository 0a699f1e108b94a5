//! What a witness has written, and what a `read_committed` consumer must get of it
//! (`docs/recovery.md`).

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use walrus_admin_api::cut::{CutOutcome, PlannedCut};

use crate::clients::Record;

/// With these words a plan says that its list of transactions is incomplete.
const INCOMPLETE: [&str; 2] = ["are not listed", "are looked up after the cut"];

#[derive(Debug, Clone, Default)]
pub(super) struct Ledger {
    is_compacted: bool,
    /// The acknowledged records, oldest first.
    lines: Vec<Line>,
    /// By the number of the transaction.
    outcomes: Vec<Outcome>,
}

/// An acknowledged record.
#[derive(Debug, Clone)]
pub(super) struct Written {
    pub(super) partition: i32,
    pub(super) offset: i64,
    pub(super) key: String,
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
    /// It is open, and has lost records. So it must not commit.
    Divided,
    Committed,
    Aborted,
    /// Its commit has ended with an error.
    Unknown,
}

#[derive(Debug, Clone)]
struct Line {
    record: Written,
    standing: Standing,
}

/// What the plans have said about a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    Kept,
    /// The cut may abort it, although its transaction is committed.
    Undecided,
    GivenUp,
}

impl Ledger {
    pub(super) fn new(is_compacted: bool) -> Self {
        Self { is_compacted, ..Self::default() }
    }

    /// Returns the number of a new transaction.
    pub(super) fn begin(&mut self) -> usize {
        self.outcomes.push(Outcome::Open);
        self.outcomes.len() - 1
    }

    pub(super) fn add(&mut self, record: Written) {
        self.lines.push(Line { record, standing: Standing::Kept });
    }

    /// The acknowledged records, oldest first.
    pub(super) fn records(&self) -> Vec<&Written> {
        self.lines.iter().map(|line| &line.record).collect()
    }

    pub(super) fn outcome(&self, transaction: usize) -> Outcome {
        self.outcomes[transaction]
    }

    pub(super) const fn is_compacted(&self) -> bool {
        self.is_compacted
    }

    /// Whether even `read_uncommitted` may lack the record with this index in [`Ledger::records`].
    pub(super) fn may_be_removed_by_compaction(&self, index: usize) -> bool {
        let transaction = self.lines[index].record.transaction;
        let may_be_aborted =
            transaction.is_some_and(|number| self.outcomes[number] != Outcome::Committed);
        self.may_be_compacted(index) || (self.is_compacted && may_be_aborted)
    }

    pub(super) fn end(&mut self, transaction: usize, outcome: Outcome) -> Result<(), String> {
        let is_divided = self.outcomes[transaction] == Outcome::Divided;
        if is_divided && outcome == Outcome::Committed {
            return Err("a transaction is committed after a cut has taken its records".to_owned());
        }
        self.outcomes[transaction] = if is_divided { Outcome::Aborted } else { outcome };
        Ok(())
    }

    pub(super) fn give_up(&mut self, partition: i32, offsets: &Range<i64>) {
        for line in &mut self.lines {
            if line.record.partition == partition && offsets.contains(&line.record.offset) {
                line.standing = Standing::GivenUp;
            }
        }
    }

    /// The newest record among these offsets that is not given up.
    pub(super) fn newest_in(&self, partition: i32, offsets: &Range<i64>) -> Option<&Written> {
        let kept = self.lines.iter().filter(|line| line.standing != Standing::GivenUp);
        kept.map(|line| &line.record)
            .rfind(|record| record.partition == partition && offsets.contains(&record.offset))
    }

    /// Whether a delayed request has stored a deleted record again. A partition cannot recognise
    /// such a retry once the state of its producer is deleted too.
    pub(super) fn is_late_retry(&self, read: &Record) -> bool {
        self.lines.iter().any(|Line { record, standing }| {
            *standing == Standing::GivenUp
                && record.transaction.is_none()
                && record.offset != read.offset
                && read.value.as_ref() == Some(&record.value)
        })
    }

    /// Excuses the transactions whose outcome the plan does not know.
    pub(super) fn excuse(&mut self, cut: &PlannedCut) {
        let mut sentences = cut.unchecked.iter();
        let is_incomplete =
            sentences.any(|sentence| INCOMPLETE.iter().any(|words| sentence.contains(*words)));
        let mut first_offsets = BTreeSet::new();
        for named in cut.transactions.iter().filter(|named| named.outcome == CutOutcome::Unknown) {
            first_offsets.extend(named.first_offset.map(|first| first.0));
        }
        let mut undecided = BTreeSet::new();
        for Line { record, standing } in &mut self.lines {
            let Some(transaction) = record.transaction else { continue };
            if record.partition != cut.partition.0 {
                continue;
            }
            let may_be_unlisted = is_incomplete && record.offset < cut.from.0;
            if may_be_unlisted || first_offsets.contains(&record.offset) {
                undecided.insert(transaction);
            }
            if *standing == Standing::Kept && undecided.contains(&transaction) {
                *standing = Standing::Undecided;
            }
        }
    }

    /// No open transaction that has lost a record may commit.
    pub(super) fn divide_open(&mut self) {
        for line in self.lines.iter().filter(|line| line.standing == Standing::GivenUp) {
            if let Some(transaction) = line.record.transaction
                && self.outcomes[transaction] == Outcome::Open
            {
                self.outcomes[transaction] = Outcome::Divided;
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

    /// Judges a read of all partitions. One that is in `stable` was only read up to that offset.
    pub(super) fn judge(&self, read: &[Record], stable: &BTreeMap<i32, i64>) -> Result<(), String> {
        let mut seen = BTreeSet::new();
        let mut visible = BTreeSet::new();
        for record in read {
            let index = self.line_of(record).map_err(|why| {
                format!(
                    "read_committed gets offset {} of partition {}, {why}",
                    record.offset, record.partition
                )
            })?;
            seen.insert(index);
            visible.extend(self.lines[index].record.transaction);
        }
        for (index, Line { record, standing }) in self.lines.iter().enumerate() {
            let is_committed = record.transaction.is_none_or(|transaction| {
                self.outcomes[transaction] == Outcome::Committed || visible.contains(&transaction)
            });
            let is_due = stable.get(&record.partition).is_none_or(|end| record.offset < *end);
            if is_committed
                && is_due
                && *standing == Standing::Kept
                && !seen.contains(&index)
                && !self.may_be_compacted(index)
            {
                let Written { partition, offset, transaction, .. } = record;
                let kind = if transaction.is_some() { "committed" } else { "acknowledged" };
                return Err(format!(
                    "read_committed lacks the {kind} offset {offset} of partition {partition}, \
                     which no plan has given up"
                ));
            }
        }
        Ok(())
    }

    /// The index of a record that a consumer may get.
    fn line_of(&self, record: &Record) -> Result<usize, String> {
        let has_value = |line: &Line| record.value.as_ref() == Some(&line.record.value);
        let index = self.lines.iter().position(has_value).ok_or("which was not acknowledged")?;
        let Line { record: written, standing } = &self.lines[index];
        if written.partition != record.partition || written.offset != record.offset {
            return Err(format!("which was acknowledged at offset {}", written.offset));
        }
        if *standing == Standing::GivenUp {
            return Err("which a plan has given up".to_owned());
        }
        if !self.may_be_committed(written) {
            return Err("whose transaction is open or aborted".to_owned());
        }
        Ok(index)
    }

    fn may_be_committed(&self, record: &Written) -> bool {
        record.transaction.is_none_or(|transaction| {
            matches!(self.outcomes[transaction], Outcome::Committed | Outcome::Unknown)
        })
    }

    /// A newer record also counts if it is given up, because compaction may have seen it.
    fn may_be_compacted(&self, index: usize) -> bool {
        let old = &self.lines[index].record;
        let mut newer = self.lines[index + 1..].iter().map(|line| &line.record);
        self.is_compacted
            && newer.any(|new| {
                new.partition == old.partition && new.key == old.key && self.may_be_committed(new)
            })
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::cut::CutTransaction;
    use walrus_types::Offset;

    use super::*;

    /// Offset 0 is in no transaction. Each outcome then has two records. All have the same key.
    fn ledger_of(outcomes: &[Outcome], is_compacted: bool) -> Ledger {
        let mut ledger = Ledger::new(is_compacted);
        let mut transactions = vec![None];
        for outcome in outcomes {
            let transaction = ledger.begin();
            ledger.end(transaction, *outcome).unwrap();
            transactions.extend([Some(transaction); 2]);
        }
        for (offset, transaction) in (0_i64..).zip(transactions) {
            let value = offset.to_be_bytes().to_vec();
            let key = String::new();
            let drafted_at = Duration::ZERO;
            ledger.add(Written { partition: 0, offset, key, value, transaction, drafted_at });
        }
        ledger
    }

    fn accepts(ledger: &Ledger, offsets: &[i64]) -> bool {
        let record = |offset: &i64| Record {
            partition: 0,
            offset: *offset,
            timestamp: 0,
            key: None,
            value: Some(offset.to_be_bytes().to_vec()),
            origin: None,
        };
        let read: Vec<_> = offsets.iter().map(record).collect();
        ledger.judge(&read, &BTreeMap::new()).is_ok()
    }

    #[test]
    fn a_transaction_is_read_whole_or_not_at_all_as_its_commit_response_says() {
        let ledger = ledger_of(&[Outcome::Committed, Outcome::Aborted, Outcome::Unknown], false);
        assert!(accepts(&ledger, &[0, 1, 2]));
        assert!(accepts(&ledger, &[0, 1, 2, 5, 6]));
        for wrong in [&[1, 2][..], &[0, 1], &[0, 1, 2, 3, 4], &[0, 1, 2, 5], &[0, 1, 2, 7]] {
            assert!(!accepts(&ledger, wrong), "{wrong:?}");
        }
    }

    #[test]
    fn only_what_a_plan_has_named_may_be_missing() {
        let mut ledger = ledger_of(&[Outcome::Committed, Outcome::Committed], false);
        ledger.give_up(0, &(4..i64::MAX));
        assert!(accepts(&ledger, &[0, 1, 2, 3]));
        assert!(!accepts(&ledger, &[0, 1, 2]));
        assert!(!accepts(&ledger, &[0, 1, 2, 3, 4]));
        let named = CutTransaction {
            producer_id: 7,
            transactional_id: None,
            first_offset: Some(Offset(3)),
            outcome: CutOutcome::Unknown,
        };
        let transactions = vec![named];
        ledger.excuse(&PlannedCut { from: Offset(4), transactions, ..PlannedCut::default() });
        assert!(accepts(&ledger, &[0, 1, 2]));
        assert!(!accepts(&ledger, &[0]));
    }

    #[test]
    fn an_open_transaction_that_has_lost_a_record_cannot_commit() {
        let mut ledger = ledger_of(&[Outcome::Open, Outcome::Open], false);
        ledger.give_up(0, &(4..i64::MAX));
        ledger.divide_open();
        assert!(ledger.end(0, Outcome::Committed).is_ok());
        assert!(ledger.end(1, Outcome::Committed).is_err());
    }

    #[test]
    fn an_aborted_record_does_not_excuse_the_compaction_of_an_older_one() {
        let ledger = ledger_of(&[Outcome::Committed, Outcome::Aborted], true);
        assert!(accepts(&ledger, &[2]));
        assert!(!accepts(&ledger, &[1]));
    }
}
