//! Makes the verdict on a run.

mod budgets;
mod invariants;
mod progress;
mod story;
#[cfg(test)]
mod tests;

use std::borrow::Borrow;

use walrus_checker::verdict::{Anomaly, HistoryCheck, Kind, Seen};

use self::story::{Done, Story};
use crate::{
    run::{How, RunEntry},
    spec::{Does, Fault, Local, Playbook, Target},
    verdict::{Finding, Invariant, Outcome, RunVerdict, Unit},
};

/// Judges a run by its log and by the checked history of its clients. `history` is an error if the
/// history could not be checked; then nothing is proven.
pub fn judge(
    playbook: &Playbook,
    log: impl IntoIterator<Item: Borrow<RunEntry>>,
    history: Result<&HistoryCheck, String>,
) -> RunVerdict {
    let story = Story::read(log);
    let (history, why) = match history {
        Ok(history) => (Some(history), None),
        Err(why) => (None, Some(why)),
    };
    let seen = history.map(|history| history.seen.clone()).unwrap_or_default();
    let mut findings = Vec::new();
    let anomalies: &[Anomaly] = history.map_or(&[], |history| history.anomalies.as_slice());
    // After a crash the text protocol may deliver a record again.
    let is_fault_free = !story.actions.values().any(|done| done.took);
    let counts = |found: &&Anomaly| found.kind != Kind::DeliveredTwice || is_fault_free;
    findings.extend(anomalies.iter().filter(counts).map(|found| anomaly(found, &story)));
    findings.extend(crashes(&story));
    findings.extend(pruned(playbook, &seen));
    let acked = match history {
        Some(history) => history.seen.acked,
        None => story.totals.values().map(|total| total.acked).sum(),
    };
    let (budgets, over) = budgets::judged(playbook, &story, acked);
    findings.extend(over);
    findings.extend(the_end(playbook, &story));
    findings.extend(faults(playbook, &story));
    let mut invariants = invariants::judged(playbook, &seen, |kind| {
        anomalies
            .iter()
            .filter(counts)
            .filter(|found| found.kind == kind)
            .map(|found| found.count)
            .sum()
    });
    let (of_progress, stalls) = progress::judged(playbook, &story);
    invariants.extend(of_progress);
    findings.extend(stalls);
    match why {
        Some(why) => findings.push(not_proven(
            "no-history",
            format!("the history of the clients cannot be checked: {why}"),
            "fix the cause, then check the history: walrusctl history check FOLDER",
        )),
        None => findings.extend(proof(playbook, &story, &seen, &invariants)),
    }
    // Failures come before missing proofs. The sort is stable.
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.outcome));
    let outcome = findings.first().map_or(Outcome::Pass, |finding| finding.outcome);
    RunVerdict { findings, invariants, budgets, seen, ..RunVerdict::empty(outcome) }
}

pub(crate) fn not_proven(code: &str, what: String, next: &str) -> Finding {
    let code = code.to_owned();
    let next = next.to_owned();
    Finding { outcome: Outcome::NotProven, code, what, next, examples: Vec::new() }
}

fn anomaly(found: &Anomaly, story: &Story) -> Finding {
    let Anomaly { kind, count, examples } = found;
    let mut what = format!("{}: {count}", kind.words());
    if let Some(first) = examples.first() {
        what += &format!("; the first in {}/{}", first.topic, first.partition);
        if let Some(offset) = first.offset {
            what += &format!(" at offset {offset}");
        }
        if let Some(ms) = first.t.map(|us| us / 1_000) {
            what += &format!(", {} after the start{}", Unit::Ms.words(ms), story.meanwhile(ms));
        }
    }
    Finding {
        outcome: Outcome::Fail,
        code: kind.code(),
        what,
        next: kind.next().to_owned(),
        examples: examples.clone(),
    }
}

/// Crashes without a fault.
fn crashes(story: &Story) -> Option<Finding> {
    let (t, first) = story.crashes.first()?;
    let at = Unit::Ms.words(*t);
    let meanwhile = story.meanwhile(*t);
    Some(Finding {
        outcome: Outcome::Fail,
        code: "crashed".to_owned(),
        what: format!(
            "nodes ended by themselves: {}; the first, {at} after the start{meanwhile}: {first}",
            story.crashes.len()
        ),
        next: "read the last lines of the node's log".to_owned(),
        examples: Vec::new(),
    })
}

/// Records that were deleted although the playbook sets no retention.
fn pruned(playbook: &Playbook, seen: &Seen) -> Option<Finding> {
    let Target::Local(Local { settings, .. }) = &playbook.cluster else { return None };
    let deletes = |config: &str| {
        (config.contains("retention") && !config.starts_with("local."))
            || config == "cleanup.policy"
    };
    let is_asked_for = settings.keys().any(|name| deletes(name))
        || playbook.topics.iter().flat_map(|topic| topic.config.keys()).any(|name| deletes(name))
        || playbook.phases.iter().any(|phase| {
            let random = phase.random.iter().flat_map(|random| &random.any_of);
            phase.steps.iter().map(|step| &step.action).chain(random).any(|action| {
                match &action.fault {
                    Fault::Configure { key, .. } => deletes(key),
                    other => matches!(other, Fault::Retention { .. }),
                }
            })
        });
    (seen.pruned > 0 && !is_asked_for).then(|| Finding {
        outcome: Outcome::Fail,
        code: "deleted-early".to_owned(),
        what: format!(
            "acknowledged records were deleted although the playbook sets no retention: {}",
            seen.pruned
        ),
        next: "see which segments were deleted, and why: walrusctl gc status".to_owned(),
        examples: Vec::new(),
    })
}

/// A finding if the run did not finish.
fn the_end(playbook: &Playbook, story: &Story) -> Option<Finding> {
    let planned: u64 = playbook
        .phases
        .iter()
        .map(|phase| u64::try_from(phase.lasts.as_millis()).unwrap_or(0))
        .sum();
    let at = format!(
        "after {} of {}, in phase {:?}",
        Unit::Ms.words(story.t),
        Unit::Ms.words(planned),
        story.phase
    );
    let next = "run the playbook again until it ends";
    match &story.how {
        Some(How::Finished) => None,
        Some(How::Stopped) => {
            Some(not_proven("stopped", format!("the run was stopped {at}"), next))
        }
        Some(How::Broken(why)) => {
            let next = "fix the cause and run the playbook again";
            Some(not_proven("broken", format!("the run failed {at}: {why}"), next))
        }
        None => Some(not_proven(
            "cut-off",
            format!("the run log ends {at}: the runner was killed"),
            next,
        )),
    }
}

/// Faults of the playbook that did not happen.
fn faults(playbook: &Playbook, story: &Story) -> Vec<Finding> {
    let mut findings: Vec<Finding> = story.actions.values().filter_map(fault).collect();
    let steps: usize = playbook.phases.iter().map(|phase| phase.steps.len()).sum();
    let begun = story.actions.len();
    if begun < steps && story.how == Some(How::Finished) {
        let what = format!("actions of the playbook never began: {} of {steps}", steps - begun);
        findings.push(not_proven("no-action", what, "see the notes in the run log"));
    }
    for phase in &playbook.phases {
        let is_due = phase.random.as_ref().is_some_and(|random| random.quiet.1 < phase.lasts);
        if is_due && begun <= steps && story.how == Some(How::Finished) {
            let what = format!("no random fault happened in phase {:?}", phase.name);
            findings.push(not_proven("no-action", what, "see the notes in the run log"));
            break;
        }
    }
    findings
}

fn fault(done: &Done) -> Option<Finding> {
    let Done { what, took, failed, .. } = done;
    let at = Unit::Ms.words(done.began);
    match (took, failed) {
        (true, None) => None,
        // The log does not say whether the undoing failed, or a step of the fault before it.
        (true, Some(why)) => Some(not_proven(
            "not-undone",
            format!("the fault at {at} took effect but could not be finished: {what}: {why}"),
            "fix the cause and run the playbook again; that run first undoes whatever is left",
        )),
        (false, Some(why)) => Some(not_proven(
            "no-effect",
            format!("the fault at {at} could not be injected: {what}: {why}"),
            "fix the cause and run the playbook again",
        )),
        (false, None) => Some(not_proven(
            "no-effect",
            format!("the fault at {at} had no observed effect: {what}"),
            "make the fault longer, and check that cluster and machine support it",
        )),
    }
}

/// Findings for what the run did not test.
fn proof(
    playbook: &Playbook,
    story: &Story,
    seen: &Seen,
    invariants: &[Invariant],
) -> Vec<Finding> {
    let mut findings = Vec::new();
    if seen.unread > 0 {
        findings.push(not_proven(
            "not-read-back",
            format!("acknowledged records were not read back after the run: {}", seen.unread),
            "check that all partitions have a leader, and see why reading back failed",
        ));
    }
    for workload in &playbook.workloads {
        let total = story.totals.get(&workload.name).cloned().unwrap_or_default();
        let idle = match &workload.does {
            Does::Produce(_) | Does::Churn(_) => total.acked == 0,
            Does::Consume(_) => total.read == 0,
            Does::Text(_) => total.acked == 0 || total.read == 0,
        };
        if idle {
            let what = format!("workload {} did nothing", workload.name);
            findings.push(not_proven("idle", what, "see the errors of its clients in the history"));
        }
    }
    for invariant in invariants.iter().filter(|found| found.outcome == Outcome::NotProven) {
        findings.push(not_proven(
            "not-exercised",
            format!("this run did not test whether {}", invariant.what),
            "make the playbook longer, or add a workload that tests it",
        ));
    }
    findings
}
