//! Runs of playbooks, by the real programs: what they end with, and that nothing is left of them.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Child, Command},
    thread::sleep,
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use walrus_testing::{
    process::{self, Outcome},
    wait::{eventually, until},
};
use walrus_tests::{Node, NodeSettings, program};
use walrus_types::chance::Chance;

use crate::tool::walrusctl;

/// A folder for runs, whose leftovers are apart from those of other tests.
struct RunDirectory(TempDir);

impl RunDirectory {
    fn new() -> Result<Self> {
        Ok(Self(tempfile::tempdir()?))
    }

    fn states(&self) -> PathBuf {
        self.0.path().join("walrus/runs")
    }

    fn start(&self, playbook: &Value, report: &str, more: &[&str]) -> Result<Child> {
        let file = format!("{report}.json");
        fs::write(self.0.path().join(&file), playbook.to_string())?;
        process::begin(&mut self.command(&file, report, more)?)
    }

    fn command(&self, file: &str, report: &str, more: &[&str]) -> Result<Command> {
        let file = self.0.path().join(file);
        let mut command = walrusctl();
        command.args(["playbook", "run"]).arg(file).arg("--report").arg(self.0.path().join(report));
        command.args(more).env("XDG_STATE_HOME", self.0.path());
        command.env("WALRUSD", program("walrusd")?).env("WALRUS_LOAD", program("walrus-load")?);

        Ok(command)
    }

    fn run(&self, playbook: &Value, report: &str, more: &[&str]) -> Result<Outcome> {
        process::finish(self.start(playbook, report, more)?)
    }

    /// Waits until nothing of a run is there: no process that works in its folder, nothing to undo.
    fn is_clean(&self) -> Result<()> {
        eventually("the end of the run", || {
            let processes = working_in(self.0.path())?;
            let files = fs::read_dir(self.states()).map_or(0, Iterator::count);
            ensure!(processes.is_empty() && files == 0, "{files} files and {processes:?} are left");
            Ok(())
        })
    }
}

/// Command lines of the nodes and clients that work in a folder.
fn working_in(folder: &Path) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc")? {
        let Ok(line) = fs::read(entry?.path().join("cmdline")) else { continue };
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        let is_program = line.contains("--data-dir") || line.contains("--history");
        if is_program && line.contains(&folder.display().to_string()) {
            found.push(line);
        }
    }
    Ok(found)
}

fn produce(rate: u64) -> Value {
    json!({ "name": "orders", "phases": [], "does": { "produce": {
        "topic": "orders", "clients": 1, "rate": rate, "value_bytes": { "least": 100, "most": 100 },
        "compression": [], "acks": "idempotent", "client_config": {},
    }}})
}

/// A playbook of one phase.
fn playbook(cluster: &Value, lasts: u64, steps: &Value) -> Value {
    json!({
        "name": "test", "cluster": cluster,
        "topics": [{ "name": "orders", "partitions": 3, "config": {} }],
        "workloads": [produce(200)],
        "phases": [{ "name": "all", "lasts": lasts, "steps": steps }],
        "expect": {},
    })
}

fn local(nodes: u32) -> Value {
    json!({ "local": { "nodes": nodes, "racks": [], "settings": {} } })
}

fn step(at: u64, fault: &Value, on: &Value, lasts: u64) -> Value {
    json!({ "at": at, "action": { "fault": fault, "on": on, "lasts": lasts } })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_run_that_acknowledges_nothing_stops_and_says_why() -> Result<()> {
    let place = RunDirectory::new()?;
    let mut book = playbook(&local(1), 120_000, &json!([]));
    book["topics"][0]["config"] = json!({ "max.message.bytes": "10" });
    ensure!(place.run(&book, "one", &[])?.status != 0);
    let report = fs::read_to_string(place.0.path().join("one/report.txt"))?;
    let report = report.split_whitespace().collect::<Vec<_>>().join(" ");
    ensure!(
        report.contains("no record was acknowledged in 20 s") && report.contains("arge"),
        "{report}"
    );
    Ok(())
}

#[test]
fn what_a_cluster_cannot_do_is_refused_by_name_before_anything_begins() -> Result<()> {
    let place = RunDirectory::new()?;
    let existing = json!({ "existing": { "commands": {} } });
    let all = json!("all");
    let steps = json!([
        step(0, &json!({ "kind": "pause" }), &all, 1_000),
        step(0, &json!({ "kind": "delay", "by": 5 }), &all, 1_000),
    ]);
    let run = place.run(&playbook(&existing, 1_000, &steps), "refused", &[])?;
    let error = &run.err;
    assert_eq!(run.status, 6, "{error}");
    for named in [
        "pause: the playbook needs the commands pause and resume",
        "delay: this fault needs local nodes",
    ] {
        assert!(error.contains(named), "{error}");
    }
    assert!(!place.0.path().join("refused").try_exists()?);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_run_that_is_interrupted_at_any_moment_leaves_nothing() -> Result<()> {
    let place = RunDirectory::new()?;
    let seed = std::process::id().into();
    let mut chance = Chance::seeded(seed);
    let steps = json!([
        step(0, &json!({ "kind": "pause" }), &json!({ "nodes": [2] }), 60_000),
        step(
            200,
            &json!({ "kind": "isolate", "direction": "both" }),
            &json!({ "nodes": [1] }),
            60_000
        ),
    ]);
    let playbook = playbook(&local(2), 60_000, &steps);
    for (at, signal) in ["KILL", "INT", "KILL", "TERM", "HUP"].into_iter().enumerate() {
        let after = Duration::from_millis(chance.below(8_000));
        let mut run = place.start(&playbook, &format!("run-{at}"), &[])?;
        sleep(after);
        process::signal(run.id(), signal)
            .with_context(|| format!("seed {seed}: the run was over before SIG{signal}"))?;
        // Nobody reads what it says.
        drop((run.stdout.take(), run.stderr.take()));
        run.wait()?;
        place.is_clean().with_context(|| format!("seed {seed}: SIG{signal} after {after:?}"))?;
    }
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_that_a_killed_runner_has_paused_goes_on() -> Result<()> {
    let place = RunDirectory::new()?;
    let node = Node::start(&place.0.path().join("apart"), NodeSettings::default())?;
    let pid = node.pid()?;
    let does = |signal: &str| format!("kill -{signal} {pid}");
    let existing = json!({ "existing": { "commands": {
        "1": { "pause": does("STOP"), "resume": does("CONT") },
    }}});
    let steps = json!([step(0, &json!({ "kind": "pause" }), &json!({ "nodes": [1] }), 60_000)]);
    let endpoint = node.admin_address().to_string();
    let playbook = playbook(&existing, 60_000, &steps);
    let mut run = place.start(&playbook, "paused", &["--endpoint", &endpoint])?;
    let is_paused = || {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        stat.contains(") T")
    };
    until("the pause", is_paused)?;
    run.kill()?;
    run.wait()?;
    until("the end of the pause", || !is_paused()).map(drop)
}

/// One round, because no second one fits into its time.
const ROUNDS: &str = "
playbook: 1
cluster: {nodes: 1, settings: {segments.check-ms: 200, groups.initial-delay-ms: 0}}
topics: {orders: {partitions: 2}, copies: {partitions: 2}}
workloads:
  writers: {produce: orders, rate: 40/s, keys: 20, tombstones: 20%}
rounds:
  lasts: 1s
  calm: 2s
  between: 1s
  features:
    all:
      cluster: {secured: true, quotas: {limited: {producer_byte_rate: 100KiB}}}
      topics: {orders: {config: {cleanup.policy: compact, segment.ms: 500}}}
      workloads:
        dying: {produce: orders, rate: 20/s, keys: 20, transaction: 200ms, aborts: 25%, deaths: 10%,
                client-config: {transaction.timeout.ms: 5000}}
        copiers: {consume: orders, group: copiers, copy-to: copies, aborts: 25%}
        late: {consume: orders, lag: 1s}
        again: {consume: copies, reread: 1s}
      quiet: 1s
      shown-by: [committed transactions of copiers, SHOWN]
  events:
    kill: {kill: node 1, for: 500ms}
expect: {progress: 2m, EXPECT}
";

fn run_rounds(place: &RunDirectory, shown: &str, expect: &str) -> Result<(Outcome, Value)> {
    let text = ROUNDS.replace("SHOWN", shown).replace("EXPECT", expect);
    fs::write(place.0.path().join("rounds.yaml"), text)?;
    let run = process::run(&mut place.command("rounds.yaml", "rounds", &["-o", "json"])?)?;
    let result = serde_json::from_str(&run.out).with_context(|| run.err.clone())?;
    place.is_clean()?;
    Ok((run, result))
}

const SCHEMAS_AND_STREAMS: &str = "
playbook: 1
cluster: {nodes: 1, secured: true, settings: {groups.initial-delay-ms: 0, groups.consumer-heartbeat-ms: 500}}
topics: {orders: {partitions: 2, config: {walrus.value.schema.validation: payload}}}
workloads:
  writers: {produce: orders, rate: 40/s, new-schema: 300ms}
  threads: {consume: orders, group: streams, clients: 2, churn: 3s, resolve-schemas: true,
            client-config: {group.protocol: streams}}
phases:
  before: {lasts: 4s, until: progress}
  kill: {lasts: 1s, until: healthy, steps: [{at: 0s, kill: node 1, for: 500ms}]}
  after: {lasts: 4s, until: progress}
expect: {progress: 2m}
";

/// These verdicts depend on what happens within phases of a few seconds.
mod timing {
    use super::*;

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_run_with_a_fault_ends_in_a_verdict_and_leaves_its_report() -> Result<()> {
        let place = RunDirectory::new()?;
        let steps = json!([step(1_000, &json!({ "kind": "kill" }), &json!({ "nodes": [1] }), 500)]);
        let run = place.run(&playbook(&local(1), 6_000, &steps), "one", &["-o", "json"])?;
        let verdict = run.json()?;
        assert_eq!(verdict["outcome"], "pass", "{verdict:#}");
        let log = fs::read_to_string(place.0.path().join("one/run.jsonl"))?;
        for line in ["began", "took", "ended", "recovered", "over"] {
            assert!(log.contains(&format!(r#"{{"{line}""#)), "no {line}: {log}");
        }
        assert!(log.contains("n1 ended with signal 9"), "{log}");
        place.is_clean()
    }

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_round_with_transactions_compaction_and_logins_passes_and_reaches_its_pair() -> Result<()> {
        let (run, result) = run_rounds(&RunDirectory::new()?, "acknowledgements of dying", "")?;
        assert_eq!(run.status, 0, "{result:#}");
        assert_eq!(result["pairs"], json!([{ "feature": "all", "event": "kill", "reached": 1 }]));
        assert!(result["seen"]["transactions"].as_u64() > Some(0), "{result:#}");
        assert!(result["seen"]["keys"].as_u64() > Some(0), "{result:#}");
        Ok(())
    }

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_streams_group_reads_records_with_schema_ids_across_a_fault() -> Result<()> {
        let place = RunDirectory::new()?;
        fs::write(place.0.path().join("p.yaml"), SCHEMAS_AND_STREAMS)?;
        let verdict =
            process::run(&mut place.command("p.yaml", "one", &["-o", "json"])?)?.json()?;
        assert_eq!(verdict["outcome"], "pass", "{verdict:#}");
        for count in ["schemas_resolved", "commits", "commits_fetched", "handovers"] {
            assert!(verdict["seen"][count].as_u64() > Some(0), "{count}: {verdict:#}");
        }
        assert_eq!(verdict["seen"]["refused"], 0, "{verdict:#}");
        place.is_clean()
    }

    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_failing_round_prints_its_playbook_and_a_pair_without_evidence_is_not_proven() -> Result<()>
    {
        let place = RunDirectory::new()?;
        // No node recovers in a millisecond, and a single one has no followers.
        let (run, result) = run_rounds(&place, "reads from followers of late", "recovery: 1ms")?;
        assert_eq!(run.status, 1, "{result:#}");
        let findings = result["findings"].as_array().context("no findings")?;
        let codes: Vec<&Value> = findings.iter().map(|finding| &finding["code"]).collect();
        assert_eq!(codes, [&json!("recovery"), &json!("pair-not-reached")], "{result:#}");
        let playbook = fs::read_to_string(place.0.path().join("rounds/round-001/playbook.yaml"))?;
        assert_eq!(result["rounds"][0]["playbook"], playbook);
        let report = fs::read_to_string(place.0.path().join("rounds/report.txt"))?;
        assert!(playbook.lines().all(|line| report.contains(line)), "{report}");
        Ok(())
    }
}

#[test]
fn a_playbook_is_simulated_by_walrus_load_or_rejected_with_its_step() -> Result<()> {
    let runs = RunDirectory::new()?;
    let simulate = |step: Value| {
        let playbook = json!({
            "playbook": 1,
            "about": "One fault",
            "cluster": { "nodes": 3 },
            "topics": { "orders": { "partitions": 1, "replication-factor": 3 } },
            "workloads": { "orders": { "produce": "orders" } },
            "phases": { "faults": { "lasts": "5s", "steps": [step] } },
        });
        let file = runs.0.path().join("simulated.yaml");
        fs::write(&file, playbook.to_string())?;
        let mut command = walrusctl();
        command.env("WALRUS_LOAD", program("walrus-load")?).args(["playbook", "run"]).arg(file);
        process::run(command.args(["--against", "sim", "--seeds", "2", "--yes", "-o", "json"]))
    };
    let result = simulate(json!({ "at": "1s", "kill": "random", "for": "2s" }))?.json()?;
    ensure!(result["seeds"] == 2 && result["faults"] == 2, "{result}");
    ensure!(result["records"].as_u64() > Some(0) && result["failure"].is_null(), "{result}");

    let rejected = simulate(json!({ "at": "1s", "clock": "random", "by": "1h", "for": "2s" }))?;
    let said = rejected.printed();
    ensure!(rejected.status != 0 && said.contains("wall clocks are not simulated"), "{said}");
    Ok(())
}
