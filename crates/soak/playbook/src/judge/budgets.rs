//! Compares the budgets of a playbook with the measured values.

use std::time::Duration;

use super::story::Story;
use crate::{
    latencies::Latencies,
    run::BYTES_COPIED,
    spec::{Does, Expect, Playbook},
    verdict::{Budget, Finding, Outcome, Unit},
};

/// A measured value and its budget. `seen` says where it was measured, as the end of a sentence.
struct Measure {
    name: &'static str,
    unit: Unit,
    allowed: Option<u64>,
    measured: Option<u64>,
    seen: String,
    next: &'static str,
}

/// All budgets, and findings for the exceeded ones.
pub(super) fn judged(
    playbook: &Playbook,
    story: &Story,
    acked: u64,
) -> (Vec<Budget>, Vec<Finding>) {
    let mut findings = Vec::new();
    let judged = |measure: Measure| {
        let outcome = outcome(&measure);
        let Measure { name, unit, allowed, measured, .. } = measure;
        if outcome != Outcome::Pass {
            findings.push(finding(&measure, outcome));
        }
        Budget { name: name.to_owned(), unit, allowed, measured, outcome }
    };
    let budgets = measures(playbook, story, acked).into_iter().map(judged).collect();
    (budgets, findings)
}

const fn outcome(measure: &Measure) -> Outcome {
    match (measure.allowed, measure.measured, measure.unit) {
        (None, _, _) => Outcome::Pass,
        (Some(_), None, _) => Outcome::NotProven,
        (Some(wanted), Some(found), Unit::Records) if found < wanted => Outcome::NotProven,
        (Some(allowed), Some(found), Unit::Ms | Unit::Bytes | Unit::PerMillion)
            if found > allowed =>
        {
            Outcome::Fail
        }
        (Some(_), Some(_), _) => Outcome::Pass,
    }
}

fn finding(measure: &Measure, outcome: Outcome) -> Finding {
    let Measure { name, unit, allowed, measured, seen, next } = measure;
    let limit = if *unit == Unit::Records { "at least" } else { "at most" };
    let allowed = unit.words(allowed.unwrap_or_default());
    let measured = measured.map_or("not measured".to_owned(), |measured| unit.words(measured));
    let what = format!("{name}: {measured}; {limit} {allowed} expected{seen}");
    Finding {
        outcome,
        code: (*name).to_owned(),
        what,
        next: (*next).to_owned(),
        examples: Vec::new(),
    }
}

fn measures(playbook: &Playbook, story: &Story, acked: u64) -> Vec<Measure> {
    let Expect { longest_pause, p99, errors_per_million, recovery, bytes_moved, records, .. } =
        &playbook.expect;
    let ms = |budget: &Option<Duration>| {
        budget.map(|budget| u64::try_from(budget.as_millis()).unwrap_or(u64::MAX))
    };
    let (pause, pause_seen) = pause(playbook, story).unzip();
    let (errors, errors_seen) = errors(playbook, story).unzip();
    let (recovered, recovery_seen) = slowest_recovery(story).unzip();
    vec![
        Measure {
            name: "longest-pause",
            unit: Unit::Ms,
            allowed: ms(longest_pause),
            measured: pause,
            seen: pause_seen.unwrap_or_default(),
            next: "find out why the partitions paused then: a leader change, a slow disk, or a \
                   full queue",
        },
        Measure {
            name: "p99",
            unit: Unit::Ms,
            allowed: ms(p99),
            measured: slow(playbook, story),
            seen: String::new(),
            next: "see the plot of latencies in the report",
        },
        Measure {
            name: "errors",
            unit: Unit::PerMillion,
            allowed: *errors_per_million,
            measured: errors,
            seen: errors_seen.unwrap_or_default(),
            next: "see the error of each record in the history: entries \"refused\" and \
                   \"unknown\"",
        },
        Measure {
            name: "recovery",
            unit: Unit::Ms,
            allowed: ms(recovery),
            measured: recovered,
            seen: recovery_seen.unwrap_or_default(),
            next: "see the logs of the nodes after the fault",
        },
        Measure {
            name: "bytes-moved",
            unit: Unit::Bytes,
            allowed: *bytes_moved,
            measured: story.reached.get(BYTES_COPIED).copied(),
            seen: String::new(),
            next: "see which replicas were repaired: walrusctl event list",
        },
        Measure {
            name: "records",
            unit: Unit::Records,
            allowed: *records,
            measured: Some(acked),
            seen: String::new(),
            next: "make the playbook longer, or raise the rate of its producers",
        },
    ]
}

/// Names of the workloads that write.
fn writers(playbook: &Playbook) -> impl Iterator<Item = &str> {
    let writes = |does: &Does| matches!(does, Does::Produce(_) | Does::Text(_));
    let writers = playbook.workloads.iter().filter(move |workload| writes(&workload.does));
    writers.map(|workload| workload.name.as_str())
}

fn pause(playbook: &Playbook, story: &Story) -> Option<(u64, String)> {
    let totals = writers(playbook).filter_map(|name| Some((name, story.totals.get(name)?)));
    let (name, longest) = totals.max_by_key(|(_, total)| total.pause_ms)?;
    let at = longest.pause_at;
    let meanwhile = story.meanwhile(at);
    let seen = format!("; workload {name}, {} after the start{meanwhile}", Unit::Ms.words(at));
    Some((longest.pause_ms, seen))
}

fn slow(playbook: &Playbook, story: &Story) -> Option<u64> {
    let mut all = Latencies::default();
    for total in writers(playbook).filter_map(|name| story.totals.get(name)) {
        all.merge(&total.latencies);
    }
    all.permille(990).map(|us| us.div_ceil(1_000))
}

fn errors(playbook: &Playbook, story: &Story) -> Option<(u64, String)> {
    let totals = writers(playbook).filter_map(|name| story.totals.get(name));
    let (sent, errors) =
        totals.fold((0, 0), |(sent, errors), total| (sent + total.sent, errors + total.errors));
    let share = (u128::from(errors) * 1_000_000).div_ceil(u128::from(sent).max(1));
    let share = u64::try_from(share).unwrap_or(u64::MAX);
    (sent > 0).then(|| (share, format!("; {errors} of {sent} records")))
}

/// The longest time from the end of a fault until the cluster was healthy, or the run ended.
fn slowest_recovery(story: &Story) -> Option<(u64, String)> {
    let took = story.actions.values().filter(|done| done.took).filter_map(|done| {
        let healthy = done.recovered.unwrap_or(story.t);
        Some((healthy.saturating_sub(done.ended?), done))
    });
    let (ms, done) = took.max_by_key(|(ms, _)| *ms)?;
    Some((ms, format!("; after: {}", done.what)))
}
