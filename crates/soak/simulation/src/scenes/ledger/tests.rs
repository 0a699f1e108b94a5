//! The checker's verdicts on the histories of ledgers.

use walrus_admin_api::cut::CutTransaction;
use walrus_types::Offset;

use super::*;

const KEY: &str = "key";

/// The value of a record is its offset.
fn written(offset: i64, transaction: Option<usize>) -> Written {
    let key = Some(KEY.to_owned());
    let value = offset.to_string().into_bytes();
    Written { partition: 0, offset, key, value, transaction, drafted_at: Duration::ZERO }
}

/// Offset 0 is in no transaction. Each outcome then has two records. All have the same key.
fn ledger_of(outcomes: &[Outcome], is_compacted: bool) -> Ledger {
    let mut ledger = Ledger::new(is_compacted);
    let mut transactions = vec![None];
    for outcome in outcomes {
        let transaction = ledger.begin();
        ledger.end(transaction, *outcome);
        transactions.extend([Some(transaction); 2]);
    }
    for (offset, transaction) in (0_i64..).zip(transactions) {
        ledger.add(written(offset, transaction));
    }
    ledger
}

fn read(offsets: &[i64]) -> PartitionRead {
    let record = |offset: &i64| Record {
        partition: 0,
        offset: *offset,
        timestamp: 0,
        key: Some(KEY.into()),
        value: Some(offset.to_string().into_bytes()),
        origin: None,
    };
    let records = offsets.iter().map(record).collect();
    PartitionRead { partition: 0, records, start: 0, stable_end: None }
}

fn accepts(ledger: &Ledger, offsets: &[i64]) -> bool {
    ledger.judge("orders", &[read(offsets)]).is_ok()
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
fn a_record_is_read_once_at_its_offset_and_with_its_key() {
    let ledger = ledger_of(&[], false);
    assert!(!accepts(&ledger, &[0, 0]));
    let mut moved = read(&[0]);
    moved.records[0].offset = 1;
    let mut twice = read(&[0]);
    twice.records.extend_from_slice(&moved.records);
    let mut without_key = read(&[0]);
    without_key.records[0].key = None;
    for wrong in [moved, twice, without_key] {
        assert!(ledger.judge("orders", &[wrong]).is_err());
    }
}

#[test]
fn a_read_beside_an_open_transaction_has_all_that_is_stable() {
    let ledger = ledger_of(&[Outcome::Committed, Outcome::Open, Outcome::Committed], false);
    for (offsets, is_right) in [(&[0, 1, 2][..], true), (&[0, 1], false), (&[0, 1, 2, 3], false)] {
        let stable = PartitionRead { stable_end: Some(3), ..read(offsets) };
        assert_eq!(ledger.judge("orders", &[stable]).is_ok(), is_right, "{offsets:?}");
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
    let unchecked = vec!["its transactions are not listed".to_owned()];
    ledger.excuse(&PlannedCut { from: Offset(4), unchecked, ..PlannedCut::default() });
    assert!(accepts(&ledger, &[0]));
    assert!(!accepts(&ledger, &[]));
}

#[test]
fn the_records_of_a_gap_are_gone() {
    let mut ledger = ledger_of(&[Outcome::Committed], false);
    ledger.give_up(0, &(1..2));
    assert!(accepts(&ledger, &[0, 2]));
    assert!(!accepts(&ledger, &[0, 1, 2]));
}

#[test]
fn an_open_transaction_that_has_lost_a_record_cannot_commit() {
    let mut ledger = ledger_of(&[Outcome::Open, Outcome::Open], false);
    ledger.give_up(0, &(4..i64::MAX));
    ledger.divide_open();
    ledger.end(0, Outcome::Committed);
    assert!(accepts(&ledger, &[0, 1, 2]));
    ledger.end(1, Outcome::Unknown);
    assert!(accepts(&ledger, &[0, 1, 2]));
    assert!(!accepts(&ledger, &[0, 1, 2, 3]));
    ledger.end(1, Outcome::Committed);
    assert!(!accepts(&ledger, &[0, 1, 2]));
    assert!(!accepts(&ledger, &[0, 1, 2, 3]));
}

#[test]
fn an_aborted_record_does_not_excuse_the_compaction_of_an_older_one() {
    let ledger = ledger_of(&[Outcome::Committed, Outcome::Aborted], true);
    assert!(accepts(&ledger, &[2]));
    assert!(!accepts(&ledger, &[1]));
}

#[test]
fn a_record_that_is_given_up_excuses_the_compaction_of_an_older_one() {
    let mut ledger = ledger_of(&[Outcome::Committed], true);
    ledger.give_up(0, &(1..i64::MAX));
    assert!(accepts(&ledger, &[]));
    ledger.add(Written { value: b"new".to_vec(), ..written(1, None) });
    assert!(!accepts(&ledger, &[]));
}

#[test]
fn a_failure_names_the_offset_and_what_was_expected_there() {
    let failure = ledger_of(&[], false).judge("orders", &[read(&[])]).unwrap_err();
    let expected = "orders: acknowledged records are missing from the log: 1\n  offset 0 of \
                    partition 0 (acknowledged: \"0\" with key \"key\"; read: nothing): record 0 of \
                    witness/0 was in the log, but was missing after the run";
    assert_eq!(failure.what, expected);
}

/// Offsets 0 and 1 are committed transactions. The mirror lacks the second marker, and offset 3.
fn failed_over(is_compacted: bool) -> Ledger {
    let mut ledger = Ledger::new(is_compacted);
    for offset in 0..2 {
        let transaction = ledger.begin();
        ledger.add(written(offset, Some(transaction)));
        ledger.end(transaction, Outcome::Committed);
    }
    ledger.add(Written { key: None, ..written(2, None) });
    ledger.add(written(3, None));
    assert_eq!(ledger.fail_over(0, 1, 3), 1);
    ledger
}

/// Offset 2 has no key.
fn read_mirror(offsets: &[i64]) -> [PartitionRead; 1] {
    let mut read = read(offsets);
    for record in read.records.iter_mut().filter(|record| record.offset == 2) {
        record.key = None;
    }
    [read]
}

#[test]
fn a_failover_loses_only_undecided_transactions_and_records_past_the_cut() {
    for (offsets, is_right) in [
        (&[0, 1, 2][..], true),
        (&[0, 2], true),
        (&[1, 2], false),
        (&[0, 1], false),
        (&[0, 1, 2, 3], false),
    ] {
        let judged = failed_over(false).judge("orders", &read_mirror(offsets));
        assert_eq!(judged.is_ok(), is_right, "{offsets:?}");
    }
}

#[test]
fn what_a_failover_loses_excuses_no_compaction() {
    assert!(failed_over(true).judge("orders", &read_mirror(&[1, 2])).is_ok());
    assert!(failed_over(true).judge("orders", &read_mirror(&[2])).is_err());
}

#[test]
fn an_outcome_that_was_read_never_changes() {
    let outcomes = [read_mirror(&[0, 1, 2]), read_mirror(&[0, 2])];
    for [first, second] in [[0, 1], [1, 0]] {
        let mut ledger = failed_over(false);
        ledger.settle("orders", &outcomes[first]).unwrap();
        ledger.settle("orders", &outcomes[first]).unwrap();
        assert!(ledger.settle("orders", &outcomes[second]).is_err());
    }
}

#[test]
fn an_offset_is_given_out_once() {
    let mut ledger = ledger_of(&[], false);
    assert!(ledger.judge("orders", &[]).is_ok());
    ledger.add(Written { value: b"new".to_vec(), ..written(0, None) });
    assert!(ledger.judge("orders", &[]).is_err());
}

#[test]
fn a_record_may_be_missing_only_before_the_start_or_after_its_replacement() {
    let key = |offset: i64| format!("key {}", offset % 2);
    for (offsets, start, compacted_end, is_right) in [
        (&[1, 2, 3][..], 0, 0, false),
        (&[1, 2, 3], 1, 0, true),
        (&[2, 3], 1, 0, false),
        (&[0, 3], 3, 0, true),
        (&[0, 0, 3], 3, 0, false),
        (&[], 4, 0, true),
        (&[1, 2, 3], 0, 3, true),
        (&[2, 3], 0, 3, false),
        (&[2, 3], 0, 4, true),
        (&[0, 3], 0, 4, false),
    ] {
        let mut ledger = Ledger::new(false);
        ledger.compaction = Compaction::Before(BTreeMap::from([(0, compacted_end)]));
        for offset in 0..4 {
            ledger.add(Written { key: Some(key(offset)), ..written(offset, None) });
        }
        let mut read = PartitionRead { start, ..read(offsets) };
        for record in &mut read.records {
            record.key = Some(key(record.offset).into_bytes());
        }
        let judged = ledger.judge("orders", &[read]);
        assert_eq!(judged.is_ok(), is_right, "{offsets:?} from {start}, {compacted_end}");
    }
}
