//! Playbook runs, as their runners report them to the cluster.
//!
//! A runner sends the state of its run to every node once a second (`PUT /v1/playbooks/{run}`), and
//! when it ends. The response contains [`PlaybookRun::stop`] if an operator wants the run to stop.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{NodeId, TimestampMs};

use crate::kind;

/// Runs that a node keeps. The oldest finished ones are dropped first.
pub const RUNS_MAX: usize = 100;
/// Faults of a run that a node keeps, the newest ones.
pub const FAULTS_MAX: usize = 64;
/// Findings of a run that a node keeps.
pub const FINDINGS_MAX: usize = 20;
/// Characters of a text that a node keeps.
pub const TEXT_MAX: usize = 400;
/// A run without a report for this time counts as lost.
pub const LOST_AFTER_MS: u64 = 10_000;

/// The state of a playbook run.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct PlaybookRun {
    /// The number of the run, as in the path.
    pub run: u64,
    /// The name of the playbook.
    pub name: String,
    /// The seed of the run's random choices. A run with the same seed repeats them.
    pub seed: u64,
    /// Who runs it and where, like `ana@build-7, pid 4711`.
    pub runner: String,
    pub state: RunState,
    pub began_at_ms: TimestampMs,
    /// Missing while the run is in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended_at_ms: Option<TimestampMs>,
    /// The current phase, or the last one.
    pub phase: String,
    /// The number of the current phase, from 1.
    pub phase_number: u32,
    /// The number of phases.
    pub phases: u32,
    /// The estimated remaining time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub left_ms: Option<u64>,
    /// Rates of the run's clients in the last second.
    pub now: RunRates,
    /// Totals of the run's clients.
    pub total: RunTotals,
    /// Active faults, and those that ended in the last minute.
    pub faults: Vec<RunFault>,
    /// All faults so far.
    pub faults_total: u32,
    /// The verdict. While the run is in progress, the verdict if it ended now.
    pub verdict: PlaybookVerdict,
    /// Why the verdict is not `pass`, one sentence each.
    pub findings: Vec<String>,
    /// The folder of the report, on the runner's machine.
    pub report: String,
    /// Who wants the run to stop. The runner passes this on to the other nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop: Option<StopWanted>,
    /// The time of the last report, by the clock of the node that responds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reported_at_ms: Option<TimestampMs>,
}

/// The state of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RunState {
    /// In progress.
    #[default]
    Running,
    /// All phases were run.
    Finished,
    /// An operator stopped it.
    Stopped,
    /// An error ended it.
    Broken,
    /// It was in progress at the last report, but is not reported any more. Runners never send
    /// this.
    Lost,
    /// A state that this version does not know.
    #[serde(other)]
    Other,
}

impl RunState {
    /// The name in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Running => "running",
            Self::Finished => "finished",
            Self::Stopped => "stopped",
            Self::Broken => "broken",
            Self::Lost => "lost",
            Self::Other => "other",
        }
    }

    /// Whether further reports may follow.
    #[must_use]
    pub const fn is_open(self) -> bool {
        matches!(self, Self::Running | Self::Lost)
    }
}

/// The result of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum PlaybookVerdict {
    /// Nothing is known yet.
    #[default]
    Open,
    /// All checks passed.
    Pass,
    /// A check failed.
    Fail,
    /// No check failed, but some could not be tested.
    NotProven,
    /// A verdict that this version does not know.
    #[serde(other)]
    Other,
}

impl PlaybookVerdict {
    /// For people.
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Pass => "pass",
            Self::Fail => "fail",
            Self::NotProven => "not proven",
            Self::Other => "other",
        }
    }
}

/// What the clients of a run did in one second.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct RunRates {
    /// Acknowledged records.
    pub acked: u64,
    /// Consumed records.
    pub read: u64,
    /// Rejected records, and those whose outcome is unknown.
    pub failed: u64,
    /// Median latency of acknowledgements, in microseconds.
    pub p50_us: u64,
    /// 99th percentile of the latency, in microseconds.
    pub p99_us: u64,
    /// The longest current time that a partition has had no acknowledgement.
    pub pause_ms: u64,
}

/// What the clients of a run did since it began.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct RunTotals {
    /// Acknowledged records.
    pub acked: u64,
    /// Consumed records.
    pub read: u64,
    /// Records that were certainly rejected.
    pub refused: u64,
    /// Records whose outcome is unknown.
    pub unknown: u64,
    /// The longest time that a partition had no acknowledgement.
    pub pause_ms: u64,
}

/// A fault that the run caused.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct RunFault {
    /// The number of the fault in the run. Later faults have greater numbers.
    pub id: u32,
    /// The kind, as in the playbook: `kill`, `isolate`.
    pub kind: String,
    /// For people: `kill n2, the leader of orders/0`.
    pub what: String,
    /// The affected nodes; empty if the fault affects the whole cluster.
    pub nodes: Vec<NodeId>,
    pub began_at_ms: TimestampMs,
    /// Missing while the fault is active.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended_at_ms: Option<TimestampMs>,
}

/// A request to stop a run.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(default)]
pub struct StopWanted {
    /// The operator, as given in the request.
    pub actor: String,
    pub at_ms: TimestampMs,
}

/// `POST /v1/playbooks/{run}/stop`. The runner ends the faults and writes the report.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct StopRequest {
    /// The operator, for the record.
    pub actor: String,
}

/// `GET /v1/playbooks`: running runs and the last finished ones, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PlaybookList {
    /// The node that responded. It knows the runs that were reported to it.
    pub answered_by: NodeId,
    pub items: Vec<PlaybookRun>,
}

kind!(PlaybookRun, "PlaybookRun");
kind!(PlaybookList, "PlaybookList");

impl PlaybookRun {
    /// Shortens a report to the limits of a node, so that a long report is not rejected.
    #[must_use]
    pub fn within_limits(mut self) -> Self {
        let Self { name, runner, phase, report, findings, faults, stop, .. } = &mut self;
        findings.truncate(FINDINGS_MAX);
        faults.sort_by_key(|fault| fault.id);
        faults.drain(..faults.len().saturating_sub(FAULTS_MAX));
        let texts = [name, runner, phase, report].into_iter().chain(findings);
        let of_faults = faults.iter_mut().flat_map(|fault| {
            fault.nodes.truncate(TEXT_MAX);
            [&mut fault.kind, &mut fault.what]
        });
        let of_stop = stop.iter_mut().map(|stop| &mut stop.actor);
        for text in texts.chain(of_faults).chain(of_stop) {
            if let Some((end, _)) = text.char_indices().nth(TEXT_MAX) {
                text.truncate(end);
            }
        }
        self
    }

    /// Faults that have not ended.
    pub fn faults_now(&self) -> impl Iterator<Item = &RunFault> {
        self.faults.iter().filter(|fault| fault.ended_at_ms.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_shortened_to_what_a_node_keeps() {
        let fault = |id| RunFault { id, what: "é".repeat(TEXT_MAX + 1), ..RunFault::default() };
        let ids = 0..u32::try_from(FAULTS_MAX).unwrap() + 5;
        let run = PlaybookRun {
            name: "x".repeat(TEXT_MAX + 1),
            faults: ids.rev().map(fault).collect(),
            findings: vec![String::new(); FINDINGS_MAX + 1],
            ..PlaybookRun::default()
        };
        let kept = run.within_limits();
        assert_eq!((kept.name.len(), kept.findings.len()), (TEXT_MAX, FINDINGS_MAX));
        assert_eq!((kept.faults.len(), kept.faults[0].id), (FAULTS_MAX, 5), "the last are kept");
        assert_eq!(kept.faults[0].what.chars().count(), TEXT_MAX);
        assert_eq!(kept.clone().within_limits(), kept);
    }

    #[test]
    fn a_report_may_leave_out_what_it_does_not_know_and_say_more_than_is_known() {
        let sent = r#"{"run":7,"name":"smoke","state":"dreaming","mood":"good"}"#;
        let read: PlaybookRun = serde_json::from_str(sent).unwrap();
        assert_eq!(
            (read.run, read.state, read.verdict),
            (7, RunState::Other, PlaybookVerdict::Open)
        );
    }
}
