//! What a run must show for a pass, one thing changed in each case.

use std::collections::BTreeMap;

use serde_json::json;
use walrus_checker::verdict::Example;
use walrus_types::NodeId;

use super::*;
use crate::{
    latencies::Latencies,
    run::{BYTES_COPIED, Sample},
};

fn playbook() -> Playbook {
    let produce = json!({
        "topic": "orders", "clients": 1, "rate": 100, "value_bytes": { "least": 32, "most": 32 },
        "compression": [], "acks": "idempotent", "client_config": {}
    });
    let consume = json!({
        "topic": "orders", "clients": 2, "group": "billing", "churn": 1_000, "client_config": {}
    });
    let kill =
        json!({ "fault": { "kind": "kill" }, "on": { "leader": ["orders", 0] }, "lasts": 1_000 });
    let playbook = json!({
        "name": "failover",
        "cluster": { "local": { "nodes": 3, "racks": [], "settings": {} } },
        "topics": [{ "name": "orders", "partitions": 1, "config": {} }],
        "workloads": [
            { "name": "sell", "phases": [], "does": { "produce": produce } },
            { "name": "bill", "phases": [], "does": { "consume": consume } },
        ],
        "phases": [{ "name": "chaos", "lasts": 10_000, "steps": [{ "at": 1_000, "action": kill }] }],
        "expect": {
            "longest_pause": 3_000, "p99": 100, "errors_per_million": 10, "recovery": 2_000,
            "bytes_moved": 1_000, "records": 500
        }
    });
    serde_json::from_value(playbook).unwrap()
}

fn sample(t: u64, workload: &str) -> RunEntry {
    let mut latencies = Latencies::default();
    latencies.add(5_000, 1_000);
    let (sent, acked, read) = if workload == "sell" { (1_000, 1_000, 0) } else { (0, 0, 1_000) };
    let sample = Sample { sent, acked, read, latencies, pause_ms: 900, ..Sample::default() };
    RunEntry::Sample { t, workload: workload.into(), sample }
}

fn log() -> Vec<RunEntry> {
    let what = "kill n2, the leader of orders/0".to_owned();
    vec![
        RunEntry::Phase { t: 0, name: "chaos".into() },
        sample(1_000, "sell"),
        sample(1_000, "bill"),
        RunEntry::Began { t: 1_000, id: 1, kind: "kill".into(), what, nodes: vec![NodeId(2)] },
        RunEntry::Took { t: 1_010, id: 1, proof: "n2 ended with signal 9".into() },
        RunEntry::Ended { t: 2_000, id: 1 },
        RunEntry::Recovered { t: 3_500, id: 1 },
        RunEntry::Reached { t: 9_000, counts: BTreeMap::from([(BYTES_COPIED.to_owned(), 7)]) },
        RunEntry::Over { t: 10_000, how: How::Finished },
    ]
}

fn history() -> HistoryCheck {
    let seen = Seen {
        acked: 1_000,
        read: 1_000,
        read_back: 1_000,
        handovers: 4,
        commits: 10,
        bounds: 2,
        ..Seen::default()
    };
    HistoryCheck { seen, anomalies: Vec::new() }
}

fn anomalies(kind: Kind) -> Vec<Anomaly> {
    let topic = "orders".to_owned();
    let what = "record 7 of sell/1".to_owned();
    let example = Example { topic, partition: 0, offset: Some(9), t: Some(1_200_000), what };
    vec![Anomaly { kind, count: 3, examples: vec![example] }]
}

type Change = fn(&mut Playbook, &mut Vec<RunEntry>, &mut HistoryCheck);

#[test]
fn a_run_passes_only_if_everything_held_and_was_exercised() {
    use Outcome::*;
    let cases: &[(&str, Outcome, Change)] = &[
        ("", Pass, |_, _, _| {}),
        ("lost", Fail, |_, _, history| history.anomalies = anomalies(Kind::Lost)),
        // A killed node may deliver again; without a fault no record is delivered twice.
        ("", Pass, |_, _, history| history.anomalies = anomalies(Kind::DeliveredTwice)),
        ("delivered-twice recovery no-action", Fail, |_, log, history| {
            log.retain(|entry| !matches!(entry, RunEntry::Began { .. } | RunEntry::Took { .. }));
            log.retain(|entry| {
                !matches!(entry, RunEntry::Ended { .. } | RunEntry::Recovered { .. })
            });
            history.anomalies = anomalies(Kind::DeliveredTwice);
        }),
        ("crashed", Fail, |_, log, _| {
            log.push(RunEntry::Crashed { t: 9_000, node: NodeId(1), how: "signal 6".into() });
        }),
        ("deleted-early", Fail, |_, _, history| history.seen.pruned = 1),
        ("", Pass, |playbook, _, history| {
            history.seen.pruned = 1;
            playbook.topics[0].config.insert("retention.ms".into(), "1000".into());
        }),
        ("longest-pause", Fail, |playbook, _, _| {
            playbook.expect.longest_pause = Some(std::time::Duration::from_millis(899));
        }),
        ("p99", Fail, |playbook, _, _| {
            playbook.expect.p99 = Some(std::time::Duration::from_millis(4));
        }),
        ("errors", Fail, |_, log, _| {
            let sample = Sample { sent: 1_000, unknown: 1, ..Sample::default() };
            log.insert(1, RunEntry::Sample { t: 1, workload: "sell".into(), sample });
        }),
        ("recovery", Fail, |_, log, _| {
            log.retain(|entry| !matches!(entry, RunEntry::Recovered { .. }));
        }),
        ("bytes-moved", Fail, |playbook, _, _| playbook.expect.bytes_moved = Some(6)),
        ("bytes-moved", NotProven, |_, log, _| {
            log.retain(|entry| !matches!(entry, RunEntry::Reached { .. }));
        }),
        ("records", NotProven, |playbook, _, _| playbook.expect.records = Some(1_001)),
        ("recovery no-effect", NotProven, |_, log, _| {
            log.retain(|entry| !matches!(entry, RunEntry::Took { .. }));
        }),
        ("not-undone", NotProven, |_, log, _| {
            log.push(RunEntry::Failed { t: 9_000, id: 1, why: "no such process".into() });
        }),
        ("stopped", NotProven, |_, log, _| {
            log.pop();
            log.push(RunEntry::Over { t: 5_000, how: How::Stopped });
        }),
        ("cut-off", NotProven, |_, log, _| log.truncate(log.len() - 1)),
        ("lost cut-off", Fail, |_, log, history| {
            log.pop();
            history.anomalies = anomalies(Kind::Lost);
        }),
        ("not-read-back", NotProven, |_, _, history| history.seen.unread = 1),
        ("not-exercised", NotProven, |_, _, history| history.seen.handovers = 0),
        ("idle", NotProven, |_, log, _| {
            log.remove(2);
        }),
    ];
    for (codes, outcome, change) in cases {
        let mut playbook = playbook();
        let mut log = log();
        let mut history = history();
        change(&mut playbook, &mut log, &mut history);
        let verdict = judge(&playbook, &log, Ok(&history));
        let found: Vec<_> = verdict.findings.iter().map(|found| found.code.as_str()).collect();
        assert_eq!((found.join(" ").as_str(), verdict.outcome), (*codes, *outcome), "{verdict:#?}");
    }
    let verdict = judge(&playbook(), log(), Err("no room".into()));
    assert_eq!((verdict.outcome, verdict.findings[0].code.as_str()), (NotProven, "no-history"));
}

#[test]
fn consumers_that_resolve_no_schema_id_prove_nothing_about_them() {
    let mut playbook = playbook();
    let Does::Consume(consume) = &mut playbook.workloads[1].does else { panic!("it consumes") };
    consume.resolve_schemas = true;
    for (resolved, anomalies, expected) in [
        (0, Vec::new(), Outcome::NotProven),
        (1, Vec::new(), Outcome::Pass),
        (1, anomalies(Kind::WrongSchema), Outcome::Fail),
    ] {
        let mut history = HistoryCheck { anomalies, ..history() };
        history.seen.schemas_resolved = resolved;
        assert_eq!(judge(&playbook, log(), Ok(&history)).outcome, expected);
    }
}

#[test]
fn a_finding_says_what_where_when_and_what_was_done_meanwhile() {
    let history = HistoryCheck { anomalies: anomalies(Kind::Lost), ..history() };
    let mut playbook = playbook();
    playbook.expect.longest_pause = Some(std::time::Duration::from_millis(500));
    let verdict = judge(&playbook, log(), Ok(&history));
    let found: Vec<_> = verdict.findings.iter().map(|found| found.what.as_str()).collect();
    let expected = [
        "acknowledged records are missing from the log: 3; the first in orders/0 at offset 9, 1.2 s after \
         the start, during: kill n2, the leader of orders/0",
        "longest-pause: 900 ms; at most 500 ms expected; workload sell, 1.0 s after the start, during: kill \
         n2, the leader of orders/0",
    ];
    assert_eq!(found, expected);
}

#[test]
fn a_client_that_does_not_go_on_fails_the_run_and_so_does_health_that_is_ok_meanwhile() {
    let mut playbook = playbook();
    playbook.phases[0].until = Some(crate::spec::Until::Progress);
    for (waited, expected) in [
        (None, "not-exercised not-exercised"),
        (Some((vec![], true)), ""),
        (Some((vec!["bill in partition 0".to_owned()], false)), "stalled"),
        (Some((vec!["bill in partition 0".to_owned()], true)), "stalled false-health"),
    ] {
        let progress = waited.map(|(stalled, health_was_ok)| RunEntry::Progress {
            t: 9_000,
            progress: crate::run::Progress { since: 4_000, stalled, health_was_ok },
        });
        let verdict = judge(&playbook, log().into_iter().chain(progress), Ok(&history()));
        let codes: Vec<&str> =
            verdict.findings.iter().map(|finding| finding.code.as_str()).collect();
        assert_eq!(codes.join(" "), expected);
        assert_eq!(verdict.outcome == Outcome::Fail, expected.starts_with("stalled"));
    }
}
