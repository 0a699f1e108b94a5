//! The rules of cuts. Each cut is made at second 50.

use super::{sparse::sparse, *};
use crate::{entry::Undecided, verdict::Kind::*};

const CUT_AT: u64 = 50_000_000;
/// Reads the log after the run; the records follow.
const AFTERWARDS: &str = "90: start z 0";

fn cut(from: i64, to: Option<i64>, undecided: Undecided) -> Entry {
    Entry::Cut { t: CUT_AT, topic: "t".into(), p: 0, from, to, undecided }
}

/// The log ends at this offset, and the plan names no transaction.
fn end(from: i64) -> Entry {
    cut(from, None, Undecided::Named(Vec::new()))
}

fn gap(from: i64, to: i64) -> Entry {
    cut(from, Some(to), Undecided::Named(Vec::new()))
}

/// The nodes are lost at second 40. The bucket was said to have all up to second 10.
fn restore(end: i64) -> Entry {
    let safe_until = 10_000_000;
    let lost_at = Some(40_000_000);
    Entry::Restored { t: CUT_AT, topic: "t".into(), p: 0, start: 0, end, safe_until, lost_at }
}

fn kinds(entries: &[Entry]) -> Vec<Kind> {
    judged(entries, &limits()).anomalies.iter().map(|anomaly| anomaly.kind).collect()
}

#[track_caller]
fn check(plans: &[Entry], words: &str, expected: &[Kind]) {
    assert_eq!(kinds(&[plans, &sparse(None, words)].concat()), expected, "{plans:?}: {words}");
}

#[test]
fn a_loss_passes_only_if_a_plan_has_named_it() {
    let middle = format!("put o 0+6@0, {AFTERWARDS}, read z o 0+2@0, read z o 4+2@4, stop z");
    check(&[gap(2, 4)], &middle, &[]);
    check(&[gap(2, 3)], &middle, &[Lost]);
    check(&[], &middle, &[Lost]);

    let newest = format!("put o 0+6@0, {AFTERWARDS}, read z o 0+2@0, stop z");
    check(&[end(2)], &newest, &[]);
    check(&[end(3)], &newest, &[Lost]);

    let retained = || Entry::Retained { t: 0, topic: "t".into() };
    let oldest = "put o 0+6@0, 90: bounds z 4..6, start z 4, read z o 4+2@4, stop z";
    check(&[retained(), gap(2, 4), gap(0, 2)], oldest, &[]);
    check(&[retained(), gap(0, 3)], oldest, &[Lost]);
    check(&[retained(), gap(1, 4)], oldest, &[Lost]);

    // The plan comes too late for this consumer.
    check(&[gap(2, 4)], "put o 0+6@0, start c 0, read c o 0+2@0, read c o 4@4", &[Skipped]);
}

#[test]
fn what_a_plan_has_given_up_is_gone_after_the_run() {
    let all = format!("put o 0+6@0, {AFTERWARDS}, read z o 0+6@0, stop z");
    check(&[gap(2, 4)], &all, &[RefusedButRead]);
    check(&[end(4)], &all, &[RefusedButRead]);
    // This consumer may have fetched the records before the cut.
    check(&[gap(2, 4)], "put o 0+6@0, 60: start c 0, read c o 0+6@0", &[]);
}

#[test]
fn a_gap_excuses_no_record_that_has_got_its_offset_after_a_later_cut() {
    let plans = [gap(0, 2), end(0)];
    let log = format!("put o 0+2@0, 60: put p 0@0, {AFTERWARDS}");
    check(&plans, &format!("{log}, read z p 0@0, stop z"), &[]);
    check(&plans, &format!("{log}, stop z"), &[Lost]);
}

#[test]
fn a_record_that_a_cut_takes_replaces_older_ones_only_if_compaction_may_have_seen_it() {
    let compacted = || Entry::Compacted { t: CUT_AT, topic: "t".into() };
    let log = "put o 0@0 k1, put o 1@1 k1";
    let lacks_older = sparse(Some(10_000), &format!("{log}, {AFTERWARDS}, stop z"));
    assert_eq!(kinds(&[vec![end(1)], lacks_older.clone()].concat()), [Lost]);
    assert_eq!(kinds(&[vec![end(1), compacted()], lacks_older].concat()), []);
    let lacks_newer = format!("{log}, 60: put p 0@0 k1, {AFTERWARDS}, stop z");
    let lacks_newer = sparse(Some(10_000), &lacks_newer);
    assert_eq!(kinds(&[vec![end(0), compacted()], lacks_newer].concat()), [Lost]);
}

#[test]
fn a_plan_puts_a_transaction_in_doubt_from_the_record_that_it_names() {
    let doubt = |from, to| Entry::Undecided { t: CUT_AT, topic: "t".into(), p: 0, from, to };
    let log = format!("put o 0+3@0 x1, committed 1, put o 3@4 x2, committed 2, {AFTERWARDS}");
    check(&[doubt(0, 5)], &format!("{log}, stop z"), &[]);
    check(&[doubt(0, 4)], &format!("{log}, stop z"), &[Lost]);
    check(&[doubt(1, 2)], &format!("{log}, read z o 0@0, read z o 3@4, stop z"), &[]);
    check(&[doubt(1, 2)], &format!("{log}, read z o 3@4, stop z"), &[Lost]);
    check(&[doubt(1, 2)], &format!("{log}, read z o 0+2@0, read z o 3@4, stop z"), &[Torn]);
    // A plan says nothing about a later record, or about a later commit.
    let later_record = format!("put o 0@0 x1, 60: put o 1@1 x1, committed 1, {AFTERWARDS}, stop z");
    check(&[doubt(0, 2)], &later_record, &[Lost]);
    let later_commit = format!("put o 0@0 x1, 60: committing 1, committed 1, {AFTERWARDS}, stop z");
    check(&[doubt(0, 2)], &later_commit, &[Lost]);
}

#[test]
fn what_a_running_node_has_is_readable() {
    let mut entries = sparse(None, "put o 0+6@0, start c 0, read c o 0+2@0");
    assert_eq!(kinds(&entries), []);
    entries.push(Entry::Stuck { t: CUT_AT, r: id('c'), p: 0, o: 2 });
    assert_eq!(kinds(&entries), [Unreadable]);
}

#[test]
fn after_an_accepted_loss_the_partition_takes_writes_and_consumers_pass_the_gap() {
    let before = || sparse(None, "put o 0+6@0, 60: start c 0, read c o 0+2@0");
    let t = 70_000_000;
    let passes = entry(t, &["read", "c", "o", "4+2@4"]);
    let waits = Entry::Stuck { t, r: id('c'), p: 0, o: 2 };
    let refuses = Entry::Blocked { t, topic: "t".into(), p: 0, why: "timed out".into() };
    for (last, expected) in [(passes, &[][..]), (waits, &[Unreadable]), (refuses, &[Unwritable])] {
        assert_eq!(kinds(&[vec![gap(2, 4)], before(), vec![last]].concat()), expected);
    }
}

#[test]
fn an_aborted_record_is_never_read_as_committed_after_a_cut() {
    let log = format!("put o 0@0 x1, aborted 1, 60: put o 1@2 x2, committed 2, {AFTERWARDS}");
    for plan in [end(1), gap(1, 2), restore(1)] {
        let plans = [plan];
        check(&plans, &format!("{log}, read z o 1@2, stop z"), &[]);
        check(&plans, &format!("{log}, read z o 0@0, read z o 1@2, stop z"), &[AbortedRead]);
    }
}

#[test]
fn an_aborted_record_is_never_read_as_committed_in_a_fork() {
    let forked = Entry::Forked { t: CUT_AT, topic: "fork".into(), source: "t".into() };
    let source = sparse(None, "put o 0@0, put o 1@1 x1, 60: aborted 1");
    let workload = "read".to_owned();
    let reader = Entry::Reader {
        t: 0,
        id: id('f'),
        workload,
        topic: "fork".into(),
        group: None,
        last: false,
    };
    for (records, expected) in [("0@0", &[][..]), ("0+2@0", &[AbortedRead])] {
        let read = vec![reader.clone(), entry(70_000_000, &["read", "f", "o", records])];
        let plans = vec![forked.clone(), cut(2, None, Undecided::Any)];
        assert_eq!(kinds(&[plans, source.clone(), read].concat()), expected, "{records}");
    }
}

#[test]
fn a_committed_transaction_stays_unless_the_plan_says_that_its_marker_may_be_lost() {
    let first = "20: put o 0@0 x1, committing 1, committed 1";
    let second = "put o 1@2 x2, committing 2, committed 2";
    let without_second = format!("{first}, {second}, {AFTERWARDS}, read z o 0@0, stop z");
    for (plan, expected) in [
        (end(3), &[Lost][..]),
        (cut(3, None, Undecided::Named(vec![2])), &[]),
        (cut(3, None, Undecided::Named(vec![0])), &[Lost]),
        (cut(3, None, Undecided::Any), &[]),
        (restore(3), &[]),
    ] {
        check(&[plan], &without_second, expected);
    }
    // The first marker is before a record that is kept.
    check(&[restore(3)], &format!("{first}, {second}, {AFTERWARDS}, stop z"), &[Lost]);
    // The bucket was said to have this marker.
    check(&[restore(1)], &format!("put o 0@0 x1, committed 1, {AFTERWARDS}, stop z"), &[Lost]);
}

#[test]
fn a_cut_aborts_all_records_of_a_transaction_before_it_or_none() {
    let log = format!("20: put o 0+2@0 x1, committing 1, committed 1, {AFTERWARDS}");
    for plan in [cut(2, None, Undecided::Any), cut(2, None, Undecided::Named(vec![0])), restore(2)]
    {
        let plans = [plan];
        check(&plans, &format!("{log}, stop z"), &[]);
        check(&plans, &format!("{log}, read z o 0+2@0, stop z"), &[]);
        check(&plans, &format!("{log}, read z o 0@0, stop z"), &[Torn]);
        check(&plans, &format!("{log}, read z o 1@1, stop z"), &[Torn]);
    }
    // The records behind a gap may stay visible.
    let around = format!("20: put o 0+3@0 x1, committing 1, committed 1, {AFTERWARDS}");
    let plans = [cut(1, Some(2), Undecided::Named(vec![0]))];
    check(&plans, &format!("{around}, read z o 2@2, stop z"), &[]);
}

#[test]
fn a_producer_does_not_commit_half_a_transaction_across_a_cut() {
    let records = "20: put o 0@0 x1, put o 1@1 x1";
    for plan in [end(1), gap(1, 2), restore(1)] {
        let plans = [plan];
        check(&plans, &format!("{records}, 60: committing 1, committed 1"), &[HalfCommitted]);
        check(&plans, &format!("{records}, 60: committing 1, unsure 1"), &[]);
        let unsure = format!("{records}, 60: committing 1, unsure 1, {AFTERWARDS}");
        check(&plans, &format!("{unsure}, read z o 0@0, stop z"), &[AbortedRead]);
        // The old log may have had the whole transaction when the coordinator decided.
        check(&plans, &format!("{records}, committing 1, 60: committed 1"), &[]);
    }
    check(
        &[restore(1)],
        &format!("{records}, 45: committing 1, 60: committed 1"),
        &[HalfCommitted],
    );
    // The cut keeps the records, but aborts them.
    let aborted = format!("{records}, 60: committing 1, committed 1, {AFTERWARDS}, stop z");
    check(&[restore(2)], &aborted, &[Lost]);
}

#[test]
fn no_group_skips_records_that_were_written_after_a_cut() {
    let before = "20: put o 0+4@0, start g 0, read g o 0+4@0, commit g 4, stop g, 60: put p 0+4@2";
    for plan in [end(2), restore(2)] {
        let plans = [plan];
        check(&plans, &format!("{before}, fetch h 2, start h 2, read h p 0+4@2"), &[]);
        check(&plans, &format!("{before}, fetch h 4, start h 4, read h p 2+2@4"), &[Skipped]);
    }
}

#[test]
fn no_queue_skips_records_that_were_written_after_a_cut() {
    let before = "20: put o 0+2@0, queue g 0 finishing, queue g 1 finishing, queue g 2 start";
    let after = format!("queue h 2 start, {AFTERWARDS}, read z o 0@0, read z p 0@1, stop z");
    for plan in [end(1), restore(1)] {
        let plans = [plan];
        check(&plans, &format!("{before}, 60: put p 0@1, queue h 1 finishing, {after}"), &[]);
        check(&plans, &format!("{before}, 60: put p 0@1, {after}"), &[Unprocessed]);
    }
}

#[test]
fn an_undeleted_topic_has_the_positions_of_its_readers() {
    let undelete = [cut(4, None, Undecided::Any)];
    let cases: &[(_, &[_])] = &[
        ("commit g 2, 60: fetch h 2", &[]),
        ("commit g 6, 60: fetch h 4", &[]),
        ("commit g 2, 60: fetch h none", &[CommitLost]),
        ("commit g 6, 60: fetch h 3", &[CommitLost]),
        ("queue g 6 start, 60: queue h 4 start", &[]),
        ("queue g 2 start, 60: queue h 0 start", &[CommitWentBack]),
        ("queue g 1 finished, 60: queue h 1 1", &[DeliveredAfterAccept]),
    ];
    for (words, expected) in cases {
        check(&undelete, &format!("put o 0+6@0, {words}"), expected);
    }
}

#[test]
fn a_restore_lets_only_recent_transactions_consume_a_record_again() {
    let again = "60: consumed h 0 2, committed 2";
    for (first, expected) in [("5", &[ProcessedTwice][..]), ("20", &[])] {
        let words = format!("put o 0@0, {first}: consumed g 0 1, committed 1, {again}");
        check(&[restore(1)], &words, expected);
    }
}
