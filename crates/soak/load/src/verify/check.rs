//! Has the checker of playbooks judge a topic, and gives its verdict the form that `verify` prints.
//!
//! This requires idempotent producers and a topic without compaction and transactions.

use std::collections::BTreeMap;
use std::ops::Range;

use anyhow::{Result, bail};
use serde::Serialize;
use walrus_checker::check::{Checker, Limits};
use walrus_checker::entry::{Entry, Promise, Span};
use walrus_checker::verdict::{Example, Kind};

use super::{History, Outcome, Sent, ValueId};

/// The id of the only reader.
const READER: u64 = 0;

/// A violation of the guarantees.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "anomaly", rename_all = "kebab-case")]
pub enum Anomaly {
    /// The record was acknowledged and is not stored.
    Lost { value: ValueId, offset: i64 },
    /// The record is stored at two offsets.
    Duplicate { value: ValueId, first: i64, again: i64 },
    /// The record is stored at another offset than the acknowledged one.
    Moved { value: ValueId, acked_at: i64, read_at: i64 },
    /// There are no records at the offsets `[from, to)`.
    Gap { partition: i32, from: i64, to: i64 },
    /// The consumer got an offset that it had already consumed.
    Backwards { partition: i32, expected: i64, got: i64 },
    /// A later record of the same run is stored before this one.
    Reordered { value: ValueId, offset: i64, after_seq: u64 },
    /// The record is stored, although the broker reported that it is not.
    RefusedButRead { value: ValueId, offset: i64, why: String },
    /// No known run sent the record to this partition, or its bytes changed.
    Foreign { partition: i32, offset: i64, value: Option<ValueId> },
    /// A record was acknowledged twice, or two records were acknowledged at one offset.
    AckedTwice { value: ValueId, offset: i64 },
}

/// The result of the check.
#[derive(Debug, Clone, Default, Serialize)]
pub struct TopicVerification {
    pub acked: u64,
    pub refused: u64,
    pub unknown: u64,
    /// Records with an unknown result that are stored.
    pub unknown_read: u64,
    /// Acknowledged records below the log start offset.
    pub below_log_start: u64,
    pub records_read: u64,
    pub partitions: usize,
    /// Number of anomalies of each kind.
    pub anomalies: BTreeMap<String, u64>,
    /// The first few of each kind.
    pub examples: Vec<Anomaly>,
}

impl TopicVerification {
    pub fn is_clean(&self) -> bool {
        self.anomalies.is_empty()
    }
}

/// What was read of one partition.
#[derive(Debug)]
pub(super) struct Log {
    /// From the log start offset to the high watermark.
    pub(super) bounds: Range<i64>,
    /// Offsets and values in the order of arrival; `None` if this program did not send the record.
    pub(super) records: Vec<(i64, Option<ValueId>)>,
}

/// Compares `history` with the partitions of its topic.
pub(super) fn check(history: &History, logs: &[Log]) -> Result<TopicVerification> {
    let mut checker = Checker::new(&Limits::default());
    entries(history, logs).try_for_each(|entry| checker.push(entry))?;
    let found = checker.finish()?;
    let mut verdict = TopicVerification {
        acked: found.seen.acked,
        refused: found.seen.refused,
        unknown: found.seen.unknown,
        unknown_read: found.seen.unknown_read,
        below_log_start: found.seen.pruned,
        records_read: logs.iter().map(|log| log.records.len() as u64).sum(),
        partitions: logs.len(),
        ..TopicVerification::default()
    };
    for anomaly in found.anomalies {
        let name = match anomaly.kind {
            Kind::Repeated => "backwards".to_owned(),
            Kind::Inconsistent => "acked-twice".to_owned(),
            kind => kind.code(),
        };
        verdict.anomalies.insert(name, anomaly.count);
        for example in &anomaly.examples {
            verdict.examples.extend(details(anomaly.kind, example, history, logs));
        }
    }
    if verdict.is_clean() && found.seen.unread > 0 {
        bail!("{} acknowledged records are in partitions that were not read", found.seen.unread);
    }
    Ok(verdict)
}

fn entries<'a>(history: &'a History, logs: &'a [Log]) -> impl Iterator<Item = Entry> + 'a {
    let t = 0;
    let r = READER;
    let name = || "verify".to_owned();
    let span = |value: ValueId| Span {
        writer: value.run,
        partition: value.partition,
        seq: value.seq,
        count: 1,
    };
    let reader =
        Entry::Reader { t, id: r, workload: name(), topic: name(), group: None, last: true };
    let writers = history.runs.iter().map(move |run| Entry::Writer {
        t,
        id: run.run,
        workload: name(),
        topic: name(),
        promise: Promise::Once,
    });
    let results = history.sent.iter().map(move |sent| match sent.outcome.clone() {
        Outcome::Acked { offset } => Entry::Acked { t, span: span(sent.value), o: Some(offset) },
        Outcome::Refused { why } => Entry::Refused { t, span: span(sent.value), why },
        Outcome::Unknown { why } => Entry::Unknown { t, span: span(sent.value), why },
    });
    let reads = (0..).zip(logs).flat_map(move |(p, log)| {
        let Range { start, end } = log.bounds;
        let records = log.records.iter().map(move |&(o, value)| match value {
            Some(value) if value.partition == p => {
                Entry::Read { t, r, span: span(value), o: Some(o) }
            }
            _ => Entry::Foreign { t, r, p, o },
        });
        let begins = [
            Entry::Bounds { t, r, p, start, end, asked: None },
            Entry::Starts { t, r, p, o: start },
        ];
        begins.into_iter().chain(records).chain([Entry::Stops { t, r, p }])
    });
    writers.chain([reader]).chain(results).chain(reads)
}

/// Looks up the records that an example is about.
fn details(kind: Kind, example: &Example, history: &History, logs: &[Log]) -> Option<Anomaly> {
    let partition = example.partition;
    let offset = example.offset?;
    let log = logs.get(usize::try_from(partition).ok()?)?;
    let mut records = log.records.iter();
    let read = records.clone().find(|(at, _)| *at == offset).and_then(|(_, value)| *value);
    let first_at = |wanted| {
        let (first, _) = log.records.iter().find(|(_, value)| *value == Some(wanted))?;
        Some(*first)
    };
    let mut sent = history.sent.iter().filter(|record| record.value.partition == partition);
    let is_elsewhere =
        |record: &&Sent| record.outcome == Outcome::Acked { offset } && Some(record.value) != read;
    let acked = sent.clone().find(is_elsewhere).map(|record| record.value);
    Some(match kind {
        Kind::Lost => Anomaly::Lost { value: acked?, offset },
        Kind::Inconsistent => Anomaly::AckedTwice { value: acked.or(read)?, offset },
        Kind::Duplicate => {
            Anomaly::Duplicate { value: read?, first: first_at(read?)?, again: offset }
        }
        Kind::Moved => {
            Anomaly::Moved { value: acked?, acked_at: offset, read_at: first_at(acked?)? }
        }
        Kind::Gap => {
            let to = records.find(|(at, _)| *at > offset).map_or(log.bounds.end, |(at, _)| *at);
            Anomaly::Gap { partition, from: offset, to }
        }
        Kind::Repeated => {
            let pair =
                log.records.windows(2).find(|pair| pair[1].0 == offset && pair[0].0 >= offset)?;
            Anomaly::Backwards { partition, expected: pair[0].0 + 1, got: offset }
        }
        Kind::Reordered => {
            let later = read?;
            let is_earlier = |value: ValueId| value.run == later.run && value.seq < later.seq;
            let &(offset, value) =
                records.find(|(at, value)| *at > offset && value.is_some_and(is_earlier))?;
            Anomaly::Reordered { value: value?, offset, after_seq: later.seq }
        }
        Kind::RefusedButRead => match &sent.find(|record| Some(record.value) == read)?.outcome {
            Outcome::Refused { why } => {
                Anomaly::RefusedButRead { value: read?, offset, why: why.clone() }
            }
            _ => return None,
        },
        Kind::Foreign => Anomaly::Foreign { partition, offset, value: read },
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::super::RunInfo;
    use super::*;

    const RUN: u64 = 77;

    fn value(seq: u64) -> ValueId {
        ValueId { run: RUN, partition: 0, seq }
    }

    /// `acked 0@5`, `unknown 1`, `refused 2`, one per comma.
    fn history(script: &str) -> History {
        let mut history = History::default();
        let run = RunInfo { run: RUN, topic: "t".to_owned(), partitions: 1 };
        history.open_run(run).expect("no file is involved");
        for step in script.split(", ").filter(|step| !step.is_empty()) {
            let (word, rest) = step.split_once(' ').expect("word and number");
            let (seq, outcome) = match word {
                "acked" => {
                    let (seq, offset) = rest.split_once('@').expect("seq@offset");
                    (seq, Outcome::Acked { offset: offset.parse().expect("an offset") })
                }
                "unknown" => (rest, Outcome::Unknown { why: "timed out".to_owned() }),
                "refused" => (rest, Outcome::Refused { why: "too large".to_owned() }),
                other => panic!("no such outcome: {other}"),
            };
            let seq = seq.parse().expect("a number");
            history.push(Sent { value: value(seq), outcome }).expect("no file is involved");
        }
        history
    }

    /// Reads `reads` as (offset, seq) from a log `[log_start, end)` and names the anomalies found.
    fn verdict(
        script: &str,
        (log_start, end): (i64, i64),
        reads: &[(i64, u64)],
    ) -> TopicVerification {
        let records = reads.iter().map(|&(offset, seq)| (offset, Some(value(seq)))).collect();
        super::check(&history(script), &[Log { bounds: log_start..end, records }]).unwrap()
    }

    #[track_caller]
    fn check(script: &str, range: (i64, i64), reads: &[(i64, u64)], expected: &[(&str, u64)]) {
        let verdict = verdict(script, range, reads);
        let found: Vec<(&str, u64)> =
            verdict.anomalies.iter().map(|(k, n)| (k.as_str(), *n)).collect();
        assert_eq!(found, expected, "{:?}", verdict.examples);
        assert_eq!(verdict.examples.len(), expected.len());
    }

    #[test]
    fn a_log_that_holds_what_was_acked_is_clean() {
        check("acked 0@0, acked 1@1, acked 2@2", (0, 3), &[(0, 0), (1, 1), (2, 2)], &[]);
        check("", (0, 0), &[], &[]);
    }

    #[test]
    fn an_acked_value_that_nobody_reads_is_lost() {
        check("acked 0@0, acked 1@1", (0, 1), &[(0, 0)], &[("lost", 1)]);
    }

    #[test]
    fn an_unknown_value_may_be_there_or_not() {
        let script = "acked 0@0, unknown 1, acked 2@1";
        check(script, (0, 2), &[(0, 0), (1, 2)], &[]);
        let found = verdict("acked 0@0, unknown 1", (0, 2), &[(0, 0), (1, 1)]);
        assert!(found.is_clean());
        assert_eq!((found.unknown, found.unknown_read), (1, 1));
    }

    #[test]
    fn a_value_without_any_outcome_is_unknown_too() {
        // Its producer was killed before the response arrived.
        check("acked 0@0", (0, 2), &[(0, 0), (1, 1)], &[]);
    }

    #[test]
    fn a_value_at_two_offsets_is_a_duplicate() {
        check("acked 0@0", (0, 2), &[(0, 0), (1, 0)], &[("duplicate", 1)]);
        check("unknown 0", (0, 2), &[(0, 0), (1, 0)], &[("duplicate", 1)]);
    }

    #[test]
    fn a_value_away_from_its_acked_offset_was_moved() {
        check("acked 0@1", (0, 1), &[(0, 0)], &[("moved", 1)]);
    }

    #[test]
    fn a_hole_between_offsets_at_the_start_or_at_the_end_is_a_gap() {
        check("acked 0@0, acked 1@2", (0, 3), &[(0, 0), (2, 1)], &[("gap", 1)]);
        check("acked 0@1", (0, 2), &[(1, 0)], &[("gap", 1)]);
        check("acked 0@0", (0, 2), &[(0, 0)], &[("gap", 1)]);
    }

    #[test]
    fn an_offset_that_comes_again_went_backwards() {
        let expected = [("backwards", 1)];
        check("acked 0@0, acked 1@1", (0, 2), &[(0, 0), (1, 1), (1, 1)], &expected);
    }

    #[test]
    fn a_value_behind_a_later_one_was_reordered() {
        let script = "unknown 0, unknown 1";
        check(script, (0, 2), &[(0, 1), (1, 0)], &[("reordered", 1)]);
    }

    #[test]
    fn a_refused_value_must_not_be_read() {
        check("refused 0", (0, 1), &[(0, 0)], &[("refused-but-read", 1)]);
        check("refused 0", (0, 0), &[], &[]);
    }

    #[test]
    fn a_record_of_another_run_or_partition_is_foreign() {
        let elsewhere = ValueId { partition: 1, ..value(0) };
        let other_run = ValueId { run: RUN + 1, ..value(0) };
        for record in [None, Some(elsewhere), Some(other_run)] {
            let log = Log { bounds: 0..1, records: vec![(0, record)] };
            let found = super::check(&history(""), &[log]).unwrap();
            assert_eq!(
                found.examples,
                [Anomaly::Foreign { partition: 0, offset: 0, value: record }]
            );
        }
    }

    #[test]
    fn two_values_acked_at_one_offset_are_an_anomaly() {
        let expected = [("acked-twice", 1), ("lost", 1)];
        check("acked 0@0, acked 1@0", (0, 1), &[(0, 0)], &expected);
    }

    #[test]
    fn a_pruned_value_is_not_lost() {
        let script = "acked 0@0, acked 1@1";
        check(script, (1, 2), &[(1, 1)], &[]);
        assert_eq!(verdict(script, (1, 2), &[(1, 1)]).below_log_start, 1);
    }

    #[test]
    fn examples_are_limited_and_counts_are_complete() {
        let script: Vec<String> = (0..50).map(|n| format!("acked {n}@{n}")).collect();
        let found = verdict(&script.join(", "), (0, 0), &[]);
        assert_eq!(found.anomalies.get("lost"), Some(&50));
        assert_eq!(found.examples.len(), 10);
    }
}
