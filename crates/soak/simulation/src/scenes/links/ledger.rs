//! The records that a `read_committed` consumer of one partition must get, or may get.

use std::collections::BTreeMap;

use crate::clients::Record;

/// By offset. Any other record is aborted, a duplicate, or was left behind by a failover.
#[derive(Debug, Default)]
pub(super) struct Ledger(BTreeMap<i64, Written>);

#[derive(Debug)]
struct Written {
    value: String,
    fate: Fate,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    /// It was acknowledged outside a transaction.
    Stored,
    Committed,
    /// The next reader decides for good whether its transaction is committed.
    Unknown,
}

impl Ledger {
    pub(super) fn note(&mut self, offset: i64, value: String, fate: Fate) -> Result<(), String> {
        match self.0.insert(offset, Written { value, fate }) {
            Some(earlier) => Err(format!("offset {offset} is given out again after {earlier:?}")),
            None => Ok(()),
        }
    }

    /// Gives up what a failover may lose, and returns the number of records past the cut. The
    /// mirror had the markers of all transactions before `stable_end`.
    pub(super) fn fail_over(&mut self, stable_end: i64, cut: i64) -> u64 {
        let lost = self.0.split_off(&cut);
        for (_, written) in self.0.range_mut(stable_end..) {
            if written.fate == Fate::Committed {
                written.fate = Fate::Unknown;
            }
        }
        lost.len() as u64
    }

    /// Judges all records of a partition without an open transaction.
    pub(super) fn settle(&mut self, records: &[Record]) -> Result<(), String> {
        let mut seen = BTreeMap::new();
        for record in records {
            let offset = record.offset;
            let value = String::from_utf8_lossy(record.value.as_deref().unwrap_or_default());
            let mut written = match self.0.remove(&offset) {
                Some(written) if written.value == value => written,
                other => return Err(format!("offset {offset} has {value:?}, and not {other:?}")),
            };
            if written.fate == Fate::Unknown {
                written.fate = Fate::Committed;
            }
            seen.insert(offset, written);
        }
        if let Some((offset, lost)) = self.0.iter().find(|(_, left)| left.fate != Fate::Unknown) {
            return Err(format!("{lost:?} at offset {offset} is lost"));
        }
        self.0 = seen;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(offsets: &[i64]) -> Vec<Record> {
        let record = |offset: &i64| Record {
            partition: 0,
            offset: *offset,
            timestamp: 0,
            key: None,
            value: Some(offset.to_string().into_bytes()),
            origin: None,
        };
        offsets.iter().map(record).collect()
    }

    fn failed_over() -> Ledger {
        let mut ledger = Ledger::default();
        let fates = [Fate::Committed, Fate::Committed, Fate::Stored, Fate::Stored];
        for (offset, fate) in (0_i64..).zip(fates) {
            ledger.note(offset, offset.to_string(), fate).unwrap();
        }
        assert_eq!(ledger.fail_over(1, 3), 1);
        ledger
    }

    #[test]
    fn a_failover_loses_only_undecided_transactions_and_records_past_the_cut() {
        assert_eq!(failed_over().settle(&read(&[0, 1, 2])), Ok(()));
        assert_eq!(failed_over().settle(&read(&[0, 2])), Ok(()));
        assert!(failed_over().settle(&read(&[1, 2])).is_err());
        assert!(failed_over().settle(&read(&[0, 1])).is_err());
        assert!(failed_over().settle(&read(&[0, 1, 2, 3])).is_err());
    }

    #[test]
    fn an_outcome_that_was_read_never_changes() {
        let outcomes = [read(&[0, 1, 2]), read(&[0, 2])];
        for [first, second] in [[0, 1], [1, 0]] {
            let mut ledger = failed_over();
            ledger.settle(&outcomes[first]).unwrap();
            assert!(ledger.settle(&outcomes[second]).is_err());
        }
    }
}
