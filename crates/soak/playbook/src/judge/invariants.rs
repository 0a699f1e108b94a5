//! The invariants, which every run must keep.

use walrus_checker::verdict::{Kind, Seen};

use crate::{
    spec::{Acks, Does, Playbook},
    verdict::{Invariant, Outcome},
};

/// An invariant, the anomalies that violate it, how often a history has tested it, and which load
/// tests it.
struct Rule {
    what: &'static str,
    broken_by: &'static [Kind],
    exercised: fn(&Seen) -> u64,
    wanted: fn(&Does) -> bool,
}

const RULES: [Rule; 16] = [
    Rule {
        what: "every acknowledged record is in the log",
        broken_by: &[Kind::Lost, Kind::Vanished, Kind::Torn],
        exercised: |seen| seen.read_back.min(seen.acked),
        wanted: |does| promises(does, &[Acks::Idempotent, Acks::All]),
    },
    Rule {
        what: "every record of an idempotent producer is in the log once, in the order of sending",
        broken_by: &[Kind::Duplicate, Kind::Reordered, Kind::ProcessedTwice],
        exercised: |seen| seen.read_back,
        wanted: |does| promises(does, &[Acks::Idempotent]),
    },
    Rule {
        what: "every offset has exactly one record, the same for all clients",
        broken_by: &[Kind::Inconsistent, Kind::Moved, Kind::Gap],
        exercised: |seen| seen.read_back + seen.read,
        wanted: |does| matches!(does, Does::Produce(_)),
    },
    Rule {
        what: "the log has only records that clients sent, unchanged, and no rejected ones",
        broken_by: &[Kind::RefusedButRead, Kind::Foreign, Kind::AbortedRead, Kind::Circular],
        exercised: |seen| seen.read_back + seen.read + seen.delivered,
        wanted: |does| matches!(does, Does::Produce(_) | Does::Text(_)),
    },
    Rule {
        what: "consumers receive all records in offset order",
        broken_by: &[Kind::Skipped, Kind::Repeated],
        exercised: |seen| seen.read,
        wanted: |does| matches!(does, Does::Consume(load) if load.queue.is_none()),
    },
    Rule {
        what: "high watermark and log start offset never decrease and are never stale",
        broken_by: &[Kind::HighWatermarkWentBack, Kind::LogStartWentBack, Kind::Stale],
        exercised: |seen| seen.bounds,
        wanted: |does| matches!(does, Does::Produce(_)),
    },
    Rule {
        what: "only one member of a group reads a partition at a time",
        broken_by: &[Kind::SharedPartition],
        exercised: |seen| seen.handovers,
        wanted: |does| matches!(does, Does::Consume(load) if load.group.is_some() && load.churn.is_some()),
    },
    Rule {
        what: "committed offsets are not lost",
        broken_by: &[Kind::CommitLost, Kind::CommitWentBack],
        exercised: |seen| seen.commits,
        wanted: |does| matches!(does, Does::Consume(load) if load.group.is_some()),
    },
    Rule {
        what: "the text protocol delivers every record",
        broken_by: &[Kind::Undelivered],
        exercised: |seen| seen.delivered,
        wanted: |does| matches!(does, Does::Text(_)),
    },
    Rule {
        what: "the text protocol delivers no record twice without a fault",
        broken_by: &[Kind::DeliveredTwice],
        exercised: |seen| seen.delivered,
        wanted: |_| false,
    },
    Rule {
        what: "read_committed consumers receive whole transactions, and no aborted ones",
        broken_by: &[Kind::AbortedRead, Kind::Torn, Kind::ProcessedTwice],
        exercised: |seen| seen.transactions,
        wanted: |does| does.writes().is_some_and(|(_, transactions)| transactions.is_some()),
    },
    Rule {
        what: "compaction keeps the newest record of each key, and no deleted key comes back",
        broken_by: &[Kind::Resurrected],
        exercised: |seen| seen.keys,
        wanted: deletes_keys,
    },
    Rule {
        what: "share groups pass over no record, and forget no acknowledgement",
        broken_by: &[Kind::DeliveredAfterAccept, Kind::AttemptForgotten, Kind::Unprocessed],
        exercised: |seen| seen.acquired,
        wanted: |does| matches!(does, Does::Consume(load) if load.queue.is_some()),
    },
    Rule {
        what: "no producer commits a transaction that has lost records in a cut",
        broken_by: &[Kind::HalfCommitted],
        exercised: |seen| seen.cuts.min(seen.transactions),
        wanted: |_| false,
    },
    Rule {
        what: "what a running node has is readable, and partitions continue after a loss",
        broken_by: &[Kind::Unreadable, Kind::Unwritable],
        exercised: |seen| seen.witnessed,
        wanted: |_| false,
    },
    Rule {
        what: "an acknowledged schema id means its schema at every node, and valid records pass",
        broken_by: &[Kind::WrongSchema, Kind::UnknownSchema, Kind::ValidRejected],
        exercised: |seen| seen.schemas_resolved,
        wanted: |does| matches!(does, Does::Consume(load) if load.resolve_schemas),
    },
];

fn deletes_keys(does: &Does) -> bool {
    let Does::Produce(load) = does else { return false };
    load.keys.is_some_and(|keys| keys.tombstones_per_million > 0)
}

fn promises(does: &Does, acks: &[Acks]) -> bool {
    matches!(does, Does::Produce(load) if acks.contains(&load.acks))
}

/// Checks all invariants against a history. `count` is the number of anomalies of a kind.
pub(super) fn judged(
    playbook: &Playbook,
    seen: &Seen,
    count: impl Fn(Kind) -> u64,
) -> Vec<Invariant> {
    let judged = |rule: &Rule| {
        let broken: u64 = rule.broken_by.iter().map(|kind| count(*kind)).sum();
        let exercised = (rule.exercised)(seen);
        let wanted = playbook.workloads.iter().any(|workload| (rule.wanted)(&workload.does));
        let outcome = match (broken, exercised) {
            (1.., _) => Outcome::Fail,
            (0, 0) if wanted => Outcome::NotProven,
            (0, _) => Outcome::Pass,
        };
        Invariant { what: rule.what.to_owned(), outcome, exercised, broken, wanted }
    };
    RULES.iter().map(judged).collect()
}
