//! Each anomaly by a short history that shows it, and one that almost does.

mod cuts;
mod schemas;
mod sparse;

use super::*;
use crate::{
    entry::{Ending, InQueue, OfSchema, Promise, Span},
    verdict::Kind,
};

/// Words become entries; what they do not say is the same for all. Times are seconds, by the order of
/// the words unless they begin with one: `40:`.
///
/// ```text
/// ack W 0+2@5      writer W: records 0 and 1 were acknowledged at offsets 5 and 6
/// ack W 0          the text protocol returns no offset
/// unknown W 0      refuse W 0
/// start R 5        stop R            read R W 0+2@5      get R W 0
/// bounds R 0..7    commit R 5        fetch R 5           fetch R none
/// foreign R 5      empty R           unanswered R        reach R 5
/// queue R 5 2      R acquired offset 5 with count 2; or released, finishing, finished, start
/// registered 7 1   id 7 was acknowledged for schema 1; or resolved 7 1, denied 7, rejected 7
/// restore 5 30     the plan ends at offset 5; the bucket was said to have all up to second 30
/// ```
///
/// Writers: `o` (once), `p` (once), `a` (at least once), `w` (weak). Readers: `c`, `d` (consumers),
/// `g`, `h` (of one group), `t` (text protocol), `z` (when the run is over).
fn history(words: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> =
        "opaw".chars().map(writer).chain("cdghtz".chars().map(reader)).collect();
    let mut seconds = 0;
    for line in words.split(", ").filter(|line| !line.is_empty()) {
        let (time, line) = line.split_once(": ").unwrap_or(("", line));
        seconds = time.parse().unwrap_or(seconds + 1);
        let t = seconds * 1_000_000;
        let words: Vec<&str> = line.split(' ').collect();
        entries.push(of_schema(t, &words).unwrap_or_else(|| entry(t, &words)));
    }
    entries
}

fn id(name: char) -> u64 {
    u64::from(name)
}

fn writer(name: char) -> Entry {
    let promise = match name {
        'a' => Promise::AtLeastOnce,
        'w' => Promise::Weak,
        _ => Promise::Once,
    };
    Entry::Writer { t: 0, id: id(name), workload: "load".into(), topic: "t".into(), promise }
}

fn reader(name: char) -> Entry {
    let group = matches!(name, 'g' | 'h').then(|| "group".to_owned());
    let workload = "read".to_owned();
    let topic = "t".to_owned();
    Entry::Reader { t: 0, id: id(name), workload, topic, group, last: name == 'z' }
}

fn of_schema(t: u64, words: &[&str]) -> Option<Entry> {
    let what = match words[0] {
        "registered" => OfSchema::Registered(words[2].parse().unwrap()),
        "resolved" => OfSchema::Resolved(words[2].parse().unwrap()),
        "denied" => OfSchema::Unknown,
        "rejected" => OfSchema::Rejected,
        _ => return None,
    };
    Some(Entry::Schema { t, topic: "t".into(), p: 0, id: words[1].parse().unwrap(), what })
}

fn entry(t: u64, words: &[&str]) -> Entry {
    let name = |at: usize| id(words[at].chars().next().unwrap());
    let number = |at: usize| words[at].parse().unwrap();
    // A client sends its request shortly before the response.
    let p = 0;
    let r = name(1);
    let asked = Some(t - 1_000);
    let why = String::new();
    let span = |at: usize| {
        let (numbers, o) = match words[at].split_once('@') {
            Some((numbers, offset)) => (numbers, Some(offset.parse().unwrap())),
            None => (words[at], None),
        };
        let (seq, count) = numbers.split_once('+').unwrap_or((numbers, "1"));
        let seq = seq.parse().unwrap();
        let count = count.parse().unwrap();
        (Span { writer: name(at - 1), partition: p, seq, count }, o)
    };
    match words[0] {
        "ack" => Entry::Acked { t, span: span(2).0, o: span(2).1 },
        "unknown" => Entry::Unknown { t, span: span(2).0, why },
        "refuse" => Entry::Refused { t, span: span(2).0, why },
        "start" => Entry::Starts { t, r, p, o: number(2) },
        "reach" => Entry::Reached { t, r, p, o: number(2) },
        "stop" => Entry::Stops { t, r, p },
        "read" | "get" => Entry::Read { t, r, span: span(3).0, o: span(3).1 },
        "foreign" => Entry::Foreign { t, r, p, o: number(2) },
        "bounds" => {
            let (start, end) = words[2].split_once("..").unwrap();
            let start = start.parse().unwrap();
            let end = end.parse().unwrap();
            Entry::Bounds { t, r, p, start, end, asked }
        }
        "commit" => Entry::Committed { t, r, p, o: number(2), asked },
        "fetch" => Entry::Fetched { t, r, p, o: words[2].parse().ok(), asked },
        "restore" => {
            let topic = "t".to_owned();
            let safe_until = words[2].parse::<u64>().unwrap() * 1_000_000;
            Entry::Restored { t, topic, p, start: 0, end: number(1), safe_until, lost_at: None }
        }
        "queue" => {
            let what = match words[3] {
                "released" => InQueue::Released,
                "finishing" => InQueue::Finishing,
                "finished" => InQueue::Finished,
                "start" => InQueue::Start,
                count => InQueue::Acquired {
                    writer: id('o'),
                    seq: words[2].parse().unwrap(),
                    count: count.parse().unwrap(),
                },
            };
            Entry::Queue { t, asked: t - 1_000, r, p, o: number(2), what }
        }
        "empty" => Entry::Emptied { t, r },
        "unanswered" => Entry::Unanswered { t, r },
        other => panic!("{other}?"),
    }
}

/// So little memory that every sorter uses files.
fn limits() -> Limits {
    Limits { memory_bytes: 600, ..Limits::default() }
}

fn judged(entries: &[Entry], limits: &Limits) -> HistoryCheck {
    let mut checker = Checker::new(limits);
    for entry in entries {
        checker.push(entry.clone()).unwrap();
    }
    checker.finish().unwrap()
}

/// The kinds that a history shows, with their counts.
#[track_caller]
fn shows(words: &str, expected: &[(Kind, u64)]) {
    let entries = history(words);
    let verdict = judged(&entries, &Limits::default());
    let found: Vec<_> = verdict.anomalies.iter().map(|found| (found.kind, found.count)).collect();
    assert_eq!(found, expected, "{words}\n{verdict:#?}");
    assert_eq!(judged(&entries, &limits()), verdict, "on disk: {words}");
}

#[test]
fn a_share_group_forgets_no_answer_and_passes_over_no_record() {
    use Kind::*;
    let cases: &[(_, &[_])] = &[
        ("queue g 0 1, queue g 0 finishing, queue h 0 1, queue g 1 start", &[]),
        ("queue g 0 1, queue g 0 finished, queue h 0 1", &[(DeliveredAfterAccept, 1)]),
        ("9: queue g 0 finished, 9: queue h 0 1", &[]),
        ("queue g 0 released, queue h 0 2", &[]),
        ("queue g 0 released, queue h 0 1", &[(AttemptForgotten, 1)]),
        ("queue g 0 1, queue g 1 finishing, queue g 2 start", &[(Unprocessed, 1)]),
        ("queue g 0 finishing, queue g 1 start, queue h 0 start", &[(CommitWentBack, 1)]),
        ("queue g 2 1", &[(Vanished, 1)]),
    ];
    for (words, expected) in cases {
        shows(
            &format!(
                "ack o 0+2@0, {words}, start z 0, bounds z 0..2, read z o 0+2@0, bounds z 0..2"
            ),
            expected,
        );
    }
}

#[test]
fn a_restore_takes_what_its_plan_cuts_off_and_nothing_else() {
    use Kind::*;
    let cut = "50: restore 2 10";
    let after = "60: start z 0, bounds z 0..3, read z o 0+2@0";
    let cases: &[(_, _, &[_])] = &[
        ("20: ack o 0+4@0", "read z o 4@2", &[]),
        ("20: ack o 0+4@0, 55: ack o 4@2", "read z o 4@2", &[]),
        ("20: ack o 0+4@0", "read z o 2@2", &[(RefusedButRead, 1)]),
        ("5: ack o 0+4@0", "read z o 4@2", &[(Lost, 2), (Inconsistent, 1)]),
        ("20: ack o 0+2@0, 55: ack o 2+2@2", "read z o 2@2", &[(Lost, 1)]),
        // Consumers go back to the cut.
        ("20: start c 0, read c o 0+4@0, bounds c 0..4, 55: read c o 4@2", "read z o 4@2", &[]),
        ("20: start c 0, read c o 0+4@0, 55: read c o 5@3", "read z o 4+2@2", &[(Skipped, 1)]),
        // Commits are lowered, and only the newest ones may be lost.
        ("5: commit g 4, 55: fetch g 2", "read z o 4@2", &[]),
        ("5: commit g 1, 20: commit g 2, 55: fetch g 1", "read z o 4@2", &[]),
        ("5: commit g 4, 55: fetch g 1", "read z o 4@2", &[(CommitLost, 1)]),
    ];
    for (before, last, expected) in cases {
        shows(&format!("{cut}, {before}, {after}, {last}"), expected);
    }
}

#[test]
#[expect(clippy::too_many_lines, reason = "a table of cases")]
fn each_anomaly_is_found_and_near_misses_are_not() {
    use Kind::*;
    // Reads everything, from 0 to 2.
    let all = "start z 0, bounds z 0..2, read z o 0+2@0, bounds z 0..2";
    let cases: &[(&str, &[(Kind, u64)])] = &[
        ("", &[]),
        (&format!("ack o 0+2@0, {all}"), &[]),
        // Lost
        ("ack o 0+3@0, start z 0, bounds z 0..1, read z o 0@0", &[(Lost, 2)]),
        ("ack o 0+3@0, start z 0, bounds z 0..3, read z o 0@0", &[]),
        ("ack o 0+3@0, start z 2, bounds z 2..3, read z o 2@2", &[]),
        ("ack o 0+3@0", &[]),
        ("ack w 0+3@0, start z 0, bounds z 0..1, read z w 0@0", &[]),
        ("unknown o 0+3, start z 0, bounds z 0..1, read z o 0@0", &[]),
        ("ack o 0@0, start z 0, bounds z 0..1, read z p 0@0", &[(Lost, 1), (Inconsistent, 1)]),
        ("ack a 0+3, start z 0, bounds z 0..1, read z a 0@0, stop z", &[(Lost, 2)]),
        ("ack a 0+3, start z 0, bounds z 0..1, read z a 0@0", &[]),
        // Vanished
        ("read c o 0@0, start z 0, bounds z 0..0", &[(Vanished, 1)]),
        ("read c o 0@0, start z 1, bounds z 1..1", &[]),
        ("read c o 0@0, start z 0, bounds z 0..1", &[]),
        // Inconsistent
        ("read c o 0+3@0, read d p 0@2", &[(Inconsistent, 1)]),
        ("read c o 0+3@0, read d p 0@3", &[]),
        ("ack o 0+3@0, ack p 0+3@1", &[(Inconsistent, 2)]),
        ("ack w 0+3@0, read c p 0@2", &[]),
        // Moved
        ("ack o 0@1, start z 0, bounds z 0..1, read z o 0@0", &[(Moved, 1)]),
        ("ack o 0@0, start z 0, bounds z 0..1, read z o 0@0", &[]),
        ("read c o 0@1, start z 0, bounds z 0..1, read z o 0@0", &[(Moved, 1)]),
        ("ack a 0@1, start z 0, bounds z 0..2, read z a 0@0, read z a 0@1", &[]),
        // Duplicate
        ("start z 0, bounds z 0..2, read z o 0@0, read z o 0@1", &[(Duplicate, 1)]),
        ("start z 0, bounds z 0..2, read z a 0@0, read z a 0@1", &[]),
        ("read c o 0@0, read d o 0@0", &[]),
        ("read c o 0@0, read d o 0@1", &[(Duplicate, 1)]),
        ("ack o 0@0, start z 1, bounds z 1..2, read z o 0@1", &[(Duplicate, 1)]),
        // Reordered
        ("start z 0, bounds z 0..2, read z o 1@0, read z o 0@1", &[(Reordered, 1)]),
        ("start z 0, bounds z 0..2, read z a 1@0, read z a 0@1", &[]),
        ("start z 0, bounds z 0..2, read z o 1@0, read z p 0@1", &[]),
        ("ack o 0@1, ack o 1@0", &[(Reordered, 1)]),
        // Gap
        ("start z 0, bounds z 0..3, read z o 0@0, read z o 1@2", &[(Gap, 1)]),
        ("start z 1, bounds z 1..3, read z o 0@1, read z o 1@2", &[]),
        // RefusedButRead
        ("refuse o 0+2, read c o 1@0", &[(RefusedButRead, 1)]),
        ("unknown o 0+2, read c o 1@0", &[]),
        // Foreign
        ("foreign c 0", &[(Foreign, 1)]),
        ("foreign t -1", &[(Foreign, 1)]),
        ("read c x 0@0", &[(Foreign, 1)]),
        // Skipped
        ("start c 0, read c o 0@0, read c o 2@2", &[(Skipped, 1)]),
        ("start c 0, read c o 0@0, stop c, read c o 2@2", &[]),
        ("start c 0, read c o 0@0, start c 2, read c o 2@2", &[]),
        ("start c 0, read c o 0@0, read c o 2@2, bounds d 2..3", &[]),
        ("start c 0, foreign c 0, read c o 0@1", &[(Foreign, 1)]),
        // Repeated
        ("start c 0, read c o 0+2@0, read c o 1@1", &[(Repeated, 1)]),
        ("start c 0, read c o 0+2@0, stop c, start c 1, read c o 1@1", &[]),
        // HighWatermarkWentBack
        ("bounds c 0..5, bounds c 0..4", &[(HighWatermarkWentBack, 1)]),
        ("bounds c 0..5, bounds d 0..4", &[]),
        // LogStartWentBack
        ("bounds c 3..5, bounds d 2..5", &[(LogStartWentBack, 1)]),
        ("bounds c 3..5, bounds d 3..5", &[]),
        // Stale
        ("ack o 0+3@0, bounds c 0..2", &[(Stale, 1)]),
        ("ack w 0+3@0, bounds c 0..2", &[]),
        ("ack o 0+3@0, bounds c 0..3", &[]),
        // SharedPartition
        (&shared(60), &[(SharedPartition, 1)]),
        (&shared(20), &[]),
        // CommitWentBack
        ("commit g 5, commit g 4", &[(CommitWentBack, 1)]),
        ("commit g 5, start g 3, commit g 4", &[]),
        ("start h 3, commit g 5, commit h 4", &[(CommitWentBack, 1)]),
        ("commit c 5, commit c 4", &[]),
        // CommitLost
        ("commit g 5, fetch h 4", &[(CommitLost, 1)]),
        ("commit g 5, fetch h none", &[(CommitLost, 1)]),
        ("commit g 5, fetch h 6", &[]),
        ("fetch h none, commit g 5", &[]),
        // DeliveredTwice
        ("ack a 0, get t a 0, get t a 0", &[(DeliveredTwice, 1)]),
        ("ack a 0, get t a 0, get t a 0, unanswered t", &[]),
        ("ack a 0, unknown a 1, get t a 0, get t a 0", &[]),
        // Undelivered
        ("ack a 0+3, get t a 0, empty t", &[(Undelivered, 2)]),
        ("ack a 0+3, get t a 0, unanswered t, empty t", &[(Undelivered, 1)]),
        ("ack a 0+3, get t a 0", &[]),
    ];
    for (words, expected) in cases {
        shows(words, expected);
    }
}

/// Two members of a group read the same partition at the same time for this many seconds.
fn shared(seconds: u64) -> String {
    let lines = (0..=seconds)
        .flat_map(|t| ["g", "h"].map(|reader| format!("{}: read {reader} o {t}@{t}", 10 + t)));
    "start g 0, start h 0, ".to_owned() + &lines.collect::<Vec<_>>().join(", ")
}

#[test]
fn responses_to_earlier_requests_prove_nothing() {
    // The first answer was on its way while a record was acknowledged and the log's start moved.
    let entries = history("ack o 0+3@0, bounds d 2..3, commit g 3");
    let t = 5_000_000;
    let p = 0;
    let asked = Some(500_000);
    let late = [
        Entry::Bounds { t, r: id('c'), p, start: 0, end: 0, asked },
        Entry::Fetched { t, r: id('h'), p, o: None, asked },
    ];
    let entries = [entries.as_slice(), &late].concat();
    let verdict = judged(&entries, &limits());
    assert!(verdict.is_clean(), "{verdict:?}");
}

#[test]
fn the_order_of_files_and_lines_does_not_matter() {
    let words = "ack o 0+3@0, start c 0, read c o 0@0, read c o 1@1, read c o 2@2, stop c, start z 0, \
                 bounds z 0..3, read z o 0+3@0, bounds z 0..3";
    let entries = history(words);
    let verdict = judged(&entries, &limits());
    assert!(verdict.is_clean(), "{verdict:?}");
    let clients = entries.len() - words.split(", ").count();
    let mut reversed = entries;
    reversed[clients..].reverse();
    assert_eq!(judged(&reversed, &limits()), verdict);
}

#[test]
fn a_truncated_last_line_is_ignored_and_other_bad_lines_are_errors() {
    let good = r#"{"writer":{"t":0,"id":7,"workload":"load","topic":"t","promise":"once"}}"#;
    let acked = r#"{"acked":{"t":5,"w":7,"p":3,"s":40,"o":9}}"#;
    let read = |text: &str| check([("a.jsonl".to_owned(), text.as_bytes())], &limits());
    for (text, acked, cut_off) in [
        (format!("{good}\n{acked}\n"), 1, 0),
        (format!("{good}\r\n\r\n{acked}"), 1, 0),
        (format!("{good}\n{}", &acked[..20]), 0, 1),
        (String::new(), 0, 0),
    ] {
        let seen = read(&text).unwrap().seen;
        assert_eq!((seen.acked, seen.cut_off), (acked, cut_off), "{text}");
    }
    for (text, expected) in [
        (format!("{good}\n{{\n{good}"), "a.jsonl, line 2: EOF while parsing"),
        (acked.to_owned(), "a.jsonl, line 1: writer 7 is not declared before this line"),
        (format!("{good}\n{good}"), "a.jsonl, line 2: writer 7 is declared twice"),
        (format!("{good}\n{}", acked.replace('9', "-9")), "a.jsonl, line 2: -9 is not an offset"),
    ] {
        let error = read(&text).unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[test]
fn examples_are_limited_and_counts_are_complete() {
    let lines: Vec<_> = (0..50).map(|n| format!("refuse o {n}, read c o {n}@{}", 2 * n)).collect();
    let verdict = judged(&history(&lines.join(", ")), &limits());
    assert_eq!(verdict.anomalies[0].count, 50);
    assert_eq!(verdict.anomalies[0].examples.len(), tally::EXAMPLES_MAX);
}

#[test]
fn members_may_share_a_partition_during_a_rebalance() {
    let handover = Duration::from_secs(90);
    let verdict = judged(&history(&shared(60)), &Limits { handover, ..limits() });
    assert!(verdict.is_clean(), "{verdict:?}");
}

/// `commit 1 2` is transaction 1 with two records, `commit 1 2 7.0` one that has consumed record 0 of
/// transaction 7; also `abort` and `unknown`. `z 1.0@5`: reader z got record 0 of it at offset 5.
fn of_transaction(line: &str) -> Entry {
    let words: Vec<&str> = line.split([' ', '@']).collect();
    let record = |word: &&str| {
        let (x, n) = word.split_once('.').unwrap();
        (x.parse().unwrap(), n.parse().unwrap())
    };
    let ending = match words[0] {
        "commit" => Ending::Committed,
        "abort" => Ending::Aborted,
        "unknown" => Ending::Unknown,
        reader => {
            let r = id(reader.chars().next().unwrap());
            let (x, n) = record(&words[1]);
            return Entry::ReadCommitted { t: 1, r, p: 0, o: words[2].parse().unwrap(), x, n };
        }
    };
    let x = words[1].parse().unwrap();
    let records = words[2].parse().unwrap();
    let inputs = words[3..].iter().map(record).collect();
    Entry::Transaction { t: 1, x, topic: "t".into(), p: 0, ending, records, inputs }
}

#[test]
fn a_transaction_is_read_whole_once_and_only_if_it_may_have_been_committed() {
    for (lines, expected) in [
        ("commit 1 2, c 1.0@0, c 1.1@4, z 1.0@0, z 1.1@4", &[][..]),
        ("abort 1 1, unknown 2 2, unknown 3 1, z 3.0@9", &[]),
        ("abort 1 1, z 1.0@0", &[Kind::AbortedRead]),
        ("commit 1 2", &[Kind::Lost]),
        ("commit 1 2, z 1.0@0", &[Kind::Torn]),
        ("unknown 1 2, z 1.1@0", &[Kind::Torn]),
        ("commit 1 1, z 1.0@0, z 1.0@1", &[Kind::Duplicate]),
        ("commit 1 1, z 1.0@0, z 1.1@1", &[Kind::Foreign]),
        ("z 1.0@0", &[Kind::Foreign]),
        ("unknown 1 1, c 1.0@0", &[Kind::Vanished]),
        ("unknown 1 1, commit 2 1, c 1.0@0, z 2.0@0", &[Kind::Inconsistent]),
        ("commit 1 1, c 1.0@0, c 1.0@0, z 1.0@0", &[Kind::Repeated]),
        ("commit 1 3, c 1.0@0, c 1.2@2, z 1.0@0, z 1.1@1, z 1.2@2", &[Kind::Skipped]),
        ("commit 1 1, z 1.0@0, abort 2 0 1.0, commit 3 0 1.0", &[]),
        ("commit 1 1, z 1.0@0, commit 2 0 1.0, unknown 3 1 1.0, z 3.0@1", &[Kind::ProcessedTwice]),
        ("commit 1 1 2.0, commit 2 1 1.0, z 1.0@0, z 2.0@1", &[Kind::Circular]),
    ] {
        let entries: Vec<Entry> =
            history("").into_iter().chain(lines.split(", ").map(of_transaction)).collect();
        let found: Vec<Kind> =
            judged(&entries, &limits()).anomalies.iter().map(|anomaly| anomaly.kind).collect();
        assert_eq!(found, expected, "{lines}");
    }
}
