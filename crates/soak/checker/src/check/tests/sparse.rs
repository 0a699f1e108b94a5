//! Topics with transactions or compaction.

use super::*;

/// As [`history`], for a topic in which offsets may have no record. `d` has `read_uncommitted`.
///
/// ```text
/// put W 0@5 k3      record 0 has key 3, and was acknowledged at offset 5; without `@`: no outcome
/// delete W 0@5 k3   the same for a tombstone
/// put W 0@5 x7      record 0 belongs to transaction 7
/// committing 7      committed 7      aborted 7        unsure 7
/// consumed R 5 7    transaction 7 commits the record at offset 5
/// ```
pub(super) fn sparse(tombstone_ms: Option<u64>, words: &str) -> Vec<Entry> {
    let mut entries = vec![Entry::Sparse { t: 0, topic: "t".into(), tombstone_ms }];
    entries.extend(history("").into_iter().chain([Entry::Uncommitted { t: 0, r: id('d') }]));
    let mut seconds = 0;
    for line in words.split(", ") {
        let (time, line) = line.split_once(": ").unwrap_or(("", line));
        seconds = time.parse().unwrap_or(seconds + 1);
        let t = seconds * 1_000_000;
        let words = line.split(' ').collect::<Vec<_>>();
        let ended = |ending| {
            let x = words[1].parse().unwrap();
            let topic = "t".into();
            let inputs = Vec::new();
            Entry::Transaction { t, x, topic, p: 0, ending, records: 0, inputs }
        };
        match words[..] {
            [verb @ ("put" | "delete"), writer, record, ref more @ ..] => {
                let acked = entry(t, &["ack", writer, record]);
                let Entry::Acked { span, o, .. } = acked else { panic!("{line}") };
                let number =
                    |sign| more.iter().find_map(|word| word.strip_prefix(sign)?.parse().ok());
                let k = number('k');
                let x = number('x');
                let tombstone = verb == "delete";
                entries.push(Entry::Sent { t, span, k, tombstone, x });
                if o.is_some() {
                    entries.push(acked);
                }
            }
            ["committing", x] => entries.push(Entry::Committing { t, x: x.parse().unwrap() }),
            ["committed", _] => entries.push(ended(Ending::Committed)),
            ["aborted", _] => entries.push(ended(Ending::Aborted)),
            ["unsure", _] => entries.push(ended(Ending::Unknown)),
            ["consumed", r, o, x] => {
                let r = id(r.parse().unwrap());
                let o = o.parse().unwrap();
                let x = x.parse().unwrap();
                entries.push(Entry::Consumed { t, r, p: 0, o, x });
            }
            _ => entries.push(entry(t, &words)),
        }
    }
    entries
}

#[track_caller]
fn check(tombstone_ms: Option<u64>, log: &str, cases: &[(&str, &[Kind])]) {
    for (words, expected) in cases {
        let verdict = judged(&sparse(tombstone_ms, &format!("{log}, {words}")), &limits());
        let found: Vec<Kind> = verdict.anomalies.iter().map(|anomaly| anomaly.kind).collect();
        assert_eq!(found, *expected, "{words}\n{verdict:#?}");
    }
}

#[test]
fn a_consumer_jumps_only_over_markers_and_records_that_were_not_committed() {
    use Kind::*;
    let log = "put o 0+2@0 x1, committed 1, put o 2@3 x2, aborted 2, put o 3+2@5 x3, unsure 3, \
               put p 0@8";
    let cases: &[(_, &[_])] = &[
        ("start z 0, read z o 0+2@0, read z p 0@8, stop z", &[]),
        ("start z 0, read z o 0+2@0, read z o 3+2@5, read z p 0@8, stop z", &[]),
        ("start z 0, read z o 0+2@0, read z o 3@5, read z p 0@8, stop z", &[Torn]),
        ("start z 0, read z p 0@8, stop z", &[Lost]),
        ("start z 0, read z o 0+2@0, stop z", &[Lost]),
        ("start c 0, read c o 0+2@0, read c o 2@3", &[AbortedRead]),
        ("start c 0, read c o 0@0, read c p 0@8", &[Skipped]),
        ("start c 0, read c o 0+2@0, read c o 1@1", &[Repeated]),
        ("start c 0, read c o 0+2@0, reach c 8", &[]),
        ("start c 0, read c o 0+2@0, reach c 1", &[]),
        ("start c 0, read c o 0+2@0, reach c 9", &[Skipped]),
        // Another consumer shows that the transaction was committed.
        ("start g 5, read g o 3@5, start c 2, read c p 0@8", &[Skipped]),
        ("start d 2, read d o 2@3, read d o 3+2@5, read d p 0@8", &[]),
        ("start d 2, read d o 3+2@5", &[Skipped]),
        // The log of read_committed ends at the last stable offset.
        ("bounds c 0..5", &[]),
        ("bounds d 0..5", &[Stale]),
    ];
    check(None, log, cases);
}

#[test]
fn compaction_removes_only_records_that_a_later_one_has_replaced() {
    use Kind::*;
    let log = "put o 0@0 k1, put o 1@1 k2, put o 2@2 k3";
    let cases: &[(_, &[_])] = &[
        ("put o 3@3 k2, start c 0, read c o 0@0, read c o 2+2@2", &[]),
        ("put o 3@3 k1, start c 0, read c o 0@0, read c o 2+2@2", &[Skipped]),
        ("start c 0, read c o 0@0, read c o 2@2, put o 3@3 k2", &[Skipped]),
        ("put p 0@3 k2 x1, aborted 1, start c 0, read c o 0@0, read c o 2@2", &[Skipped]),
        ("put o 3@3 k2, start z 0, read z o 0@0, read z o 2+2@2, stop z", &[]),
        ("put o 3@3 k2, start z 0, read z o 0+3@0, stop z", &[Lost]),
        // A record without an outcome may have replaced it, but then it is in the log.
        ("put p 0 k2, start c 0, read c o 0@0, read c o 2@2", &[]),
        ("put p 0 k2, start z 0, read z o 0@0, read z o 2@2, stop z", &[Lost]),
        // The same holds for a transaction without a known result.
        ("put p 0@3 k2 x1, unsure 1, start c 0, read c o 0@0, read c o 2@2", &[]),
        ("put p 0@3 k2 x1, unsure 1, start z 0, read z o 0@0, read z o 2@2, reach z 3", &[]),
        ("put p 0@3 k2 x1, unsure 1, start z 0, read z o 0@0, read z o 2@2, stop z", &[Lost]),
        ("put p 0@3 k1 x1, unsure 1, start z 0, read z o 1+2@1, read z p 0@3, stop z", &[]),
        // The first copy of a record that was sent twice.
        ("put a 0@4 k7, start c 3, read c a 0@3, start z 0, read z o 0+3@0, read z a 0@4", &[]),
    ];
    check(Some(10_000), log, cases);
}

#[test]
fn a_tombstone_stays_for_its_time_and_never_goes_before_the_value_of_its_key() {
    use Kind::*;
    let log = "put o 0@0 k1, delete o 1@1 k1, put o 2@2 k2";
    let cases: &[(_, &[_])] = &[
        ("start z 0, read z o 1+2@1, stop z", &[]),
        ("start z 0, read z o 2@2, stop z", &[Lost]),
        ("20: start z 0, read z o 2@2, stop z", &[]),
        ("20: start z 0, read z o 0@0, read z o 2@2, stop z", &[Resurrected]),
        ("20: start c 0, read c o 0@0, read c o 2@2", &[Resurrected]),
        // This consumer is slower than a tombstone stays.
        ("start c 0, read c o 0@0, 40: read c o 2@2", &[]),
    ];
    check(Some(10_000), log, cases);
}

#[test]
fn the_committed_transactions_of_a_group_consume_each_record_once() {
    use Kind::*;
    let log = "put o 0+3@0, consumed g 0 1, committed 1";
    let read_back = "start z 0, read z o 0+3@0, stop z";
    let cases: &[(_, &[_])] = &[
        ("consumed g 1 2, aborted 2, consumed h 1 3, consumed h 2 3, committed 3", &[]),
        ("consumed h 0 2, committed 2", &[ProcessedTwice]),
        ("consumed g 1 2, aborted 2, consumed h 2 3, committed 3", &[Skipped]),
        ("consumed g 1 2, unsure 2, consumed h 2 3, committed 3", &[]),
        (
            &format!("consumed g 1 2, unsure 2, consumed h 2 3, committed 3, {read_back}"),
            &[Skipped],
        ),
    ];
    check(None, log, cases);
}

#[test]
fn a_member_starts_no_later_than_its_group_has_read() {
    let before = "ack o 0+4@0, start g 0, read g o 0+2@0, stop g";
    shows(&format!("{before}, start h 2, read h o 2+2@2"), &[]);
    shows(&format!("{before}, start h 3, read h o 3@3"), &[(Kind::Skipped, 1)]);
}
