//! The records that a `read_committed` consumer of one partition must get, or may get.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use crate::clients::Record;

/// By offset. Any other record is aborted, a duplicate, or was left behind by a failover.
#[derive(Debug, Clone, Default)]
pub(super) struct Ledger(BTreeMap<i64, Written>);

#[derive(Clone)]
pub(super) struct Written {
    pub(super) key: Option<String>,
    pub(super) value: Vec<u8>,
    pub(super) fate: Fate,
}

/// The records that one site may lack.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Gaps {
    /// It need not have any record before this offset.
    pub(super) start: i64,
    /// The records before this offset may have replaced older ones with their key.
    pub(super) compacted_end: i64,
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
    pub(super) fn note(&mut self, offset: i64, written: Written) -> Result<(), String> {
        match self.0.insert(offset, written) {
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
    pub(super) fn settle(&mut self, records: &[Record], gaps: Gaps) -> Result<(), String> {
        let mut seen = BTreeSet::new();
        for record in records {
            let offset = record.offset;
            let value = record.value.as_deref().unwrap_or_default();
            let is_new = seen.insert(offset);
            let written = match self.0.get_mut(&offset) {
                Some(written) if is_new && written.is(record) => written,
                other => {
                    let value = value.escape_ascii();
                    return Err(format!("offset {offset} has \"{value}\", and not {other:?}"));
                }
            };
            if written.fate == Fate::Unknown {
                written.fate = Fate::Committed;
            }
        }
        let mut aborted = Vec::new();
        for (offset, written) in self.0.range(gaps.start..) {
            if seen.contains(offset) || self.is_replaced(*offset, gaps.compacted_end) {
                continue;
            }
            if written.fate != Fate::Unknown {
                return Err(format!("{written:?} at offset {offset} is lost"));
            }
            aborted.push(*offset);
        }
        self.0.retain(|offset, _| !aborted.contains(offset));
        Ok(())
    }

    /// Whether a later record before `end` has the same key, and is certainly not aborted.
    fn is_replaced(&self, offset: i64, end: i64) -> bool {
        let key = &self.0[&offset].key;
        let mut later = self.0.range(offset + 1..).take_while(|(later, _)| **later < end);
        key.is_some() && later.any(|(_, other)| other.key == *key && other.fate != Fate::Unknown)
    }
}

impl Written {
    fn is(&self, record: &Record) -> bool {
        record.key.as_deref() == self.key.as_deref().map(str::as_bytes)
            && record.value.as_ref() == Some(&self.value)
    }
}

impl fmt::Debug for Written {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { key, value, fate } = self;
        write!(f, "\"{}\" (key {key:?}, {fate:?})", value.escape_ascii())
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

    fn written(offset: i64, fate: Fate) -> Written {
        Written { key: None, value: offset.to_string().into_bytes(), fate }
    }

    fn failed_over() -> Ledger {
        let mut ledger = Ledger::default();
        let fates = [Fate::Committed, Fate::Committed, Fate::Stored, Fate::Stored];
        for (offset, fate) in (0_i64..).zip(fates) {
            ledger.note(offset, written(offset, fate)).unwrap();
        }
        assert_eq!(ledger.fail_over(1, 3), 1);
        ledger
    }

    #[test]
    fn a_failover_loses_only_undecided_transactions_and_records_past_the_cut() {
        assert_eq!(failed_over().settle(&read(&[0, 1, 2]), Gaps::default()), Ok(()));
        assert_eq!(failed_over().settle(&read(&[0, 2]), Gaps::default()), Ok(()));
        assert!(failed_over().settle(&read(&[1, 2]), Gaps::default()).is_err());
        assert!(failed_over().settle(&read(&[0, 1]), Gaps::default()).is_err());
        assert!(failed_over().settle(&read(&[0, 1, 2, 3]), Gaps::default()).is_err());
    }

    #[test]
    fn an_outcome_that_was_read_never_changes() {
        let outcomes = [read(&[0, 1, 2]), read(&[0, 2])];
        for [first, second] in [[0, 1], [1, 0]] {
            let mut ledger = failed_over();
            ledger.settle(&outcomes[first], Gaps::default()).unwrap();
            assert!(ledger.settle(&outcomes[second], Gaps::default()).is_err());
        }
    }

    #[test]
    fn a_record_may_be_missing_only_before_the_start_or_after_its_replacement() {
        let key = |offset: i64| format!("key {}", offset % 2);
        for (offsets, start, compacted_end, is_right) in [
            (&[1, 2, 3][..], 0, 0, false),
            (&[1, 2, 3], 1, 0, true),
            (&[2, 3], 1, 0, false),
            (&[1, 2, 3], 0, 3, true),
            (&[2, 3], 0, 3, false),
            (&[2, 3], 0, 4, true),
            (&[0, 3], 0, 4, false),
        ] {
            let mut ledger = Ledger::default();
            for offset in 0..4 {
                let written = Written { key: Some(key(offset)), ..written(offset, Fate::Stored) };
                ledger.note(offset, written).unwrap();
            }
            let mut records = read(offsets);
            for record in &mut records {
                record.key = Some(key(record.offset).into_bytes());
            }
            let gaps = Gaps { start, compacted_end };
            assert_eq!(ledger.settle(&records, gaps).is_ok(), is_right, "{offsets:?} {gaps:?}");
        }
    }
}
