//! The texts about one run.

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    time::Duration,
};

use super::source::Source;
use crate::{
    outcome::{Failure, Outcome},
    scenario::{Action, Scenario},
};

/// The most characters of a failure in its one line.
const LINE_CHARS_MAX: usize = 300;

/// Writes progress or an error to standard error.
pub(crate) fn note(text: &str) {
    // There is no place to report that standard error is closed.
    let _written = writeln!(io::stderr(), "{text}");
}

/// What is going to happen.
pub(crate) fn scenario(scenario: &Scenario) -> String {
    let cluster = &scenario.cluster;
    let bucket = if cluster.bucket { "yes" } else { "no" };
    let racks = cluster.racks.len();
    let mut lines =
        vec![format!("cluster: nodes {}, racks {racks}, bucket {bucket}", cluster.nodes)];
    for topic in &scenario.topics {
        let shape = format!("partitions {}, replicas {}", topic.partitions, topic.replicas);
        let config: Vec<_> =
            topic.config.iter().map(|(key, value)| format!("{key}={value}")).collect();
        lines.push(format!("topic {}: {shape}, {}", topic.name, config.join(" ")));
    }
    let names: Vec<_> = scenario.workloads.iter().map(|workload| workload.name.as_str()).collect();
    lines.push(format!("clients, for {}: {}", seconds(scenario.lasts_ms), names.join(", ")));
    lines.push(format!("events, from the start of the clients: {}", scenario.events.len()));
    for event in &scenario.events {
        let action = match &event.action {
            Action::Fault(fault) => format!("{fault:?}"),
            Action::Operation(operation) => format!("{operation:?}"),
            Action::Scene(scene) => format!("{scene:?}"),
        };
        lines.push(format!("  {:>10}  {action}", seconds(event.at_ms)));
    }
    lines.join("\n")
}

/// What has happened.
pub(crate) fn outcome(outcome: &Outcome) -> String {
    let mut lines = table("events that took effect", &outcome.events);
    lines.extend(table("counts", &outcome.counts));
    lines.extend(table("rare branches", &outcome.rare));
    lines.push(format!("simulated {}", seconds(outcome.simulated_ms)));
    lines.join("\n")
}

/// The last line of a run. It has no real time, so two runs of a seed print the same.
pub(crate) fn verdict(seed: u64, outcome: &Outcome) -> String {
    let verdict = if outcome.failure.is_some() { "FAILED" } else { "passed" };
    format!("seed {seed}: {verdict}, hash {:016x}", outcome.hash)
}

pub(crate) fn failure(source: &Source, failure: &Failure) -> String {
    let mut lines = vec![format!("{source} breaks the rule \"{}\":", failure.rule)];
    lines.extend(failure.what.lines().map(|line| format!("  {line}")));
    lines.push(format!("replay it with: {}", source.replay()));
    lines.join("\n")
}

pub(crate) fn failure_line(source: &Source, failure: &Failure) -> String {
    let parts: Vec<_> = failure.what.lines().map(str::trim).collect();
    let what: String = parts.join("; ").chars().take(LINE_CHARS_MAX).collect();
    format!("{source} breaks the rule \"{}\": {what}", failure.rule)
}

/// A title and one line for each count, or nothing if there are none.
pub(crate) fn table(title: &str, counts: &BTreeMap<String, u64>) -> Vec<String> {
    if counts.is_empty() {
        return Vec::new();
    }
    let mut lines = vec![format!("{title}:")];
    lines.extend(counts.iter().map(|(name, times)| format!("  {times:>10}  {name}")));
    lines
}

fn seconds(ms: u64) -> String {
    format!("{:.3} s", Duration::from_millis(ms).as_secs_f64())
}
