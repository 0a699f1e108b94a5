//! The content of a report, as it is in `report.json`. `docs/playbooks.md` describes the
//! fields.

use std::collections::BTreeMap;

use serde::Serialize;
use walrus_playbook::{
    run::How,
    spec::Playbook,
    verdict::{Outcome, RunVerdict},
};
use walrus_types::{NodeId, TimestampMs, time::Utc};

use crate::{
    faults::{self, Fault, Kind},
    log::Lines,
    run::{Moment, Peak, Run, Workload},
    series::Points,
    words::{clock, count, plain, span, whole},
};

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// Version of the format. It increases when a field changes its meaning or is removed.
    pub format: u32,
    /// None: the run was not judged.
    pub outcome: Option<Outcome>,
    /// The verdict in a sentence.
    pub headline: String,
    /// The run in two sentences.
    pub summary: String,
    /// Important notes: the run was stopped, the log is incomplete.
    pub warnings: Vec<String>,
    pub playbook: String,
    /// The playbook's purpose.
    pub about: Option<String>,
    pub run: Option<u64>,
    /// When the run began, in UTC.
    pub began: Option<String>,
    /// Duration of the run in milliseconds.
    pub lasted_ms: u64,
    /// How the run ended. None: the log is incomplete.
    pub ended: Option<How>,
    /// Seed of all random choices.
    pub seed: Option<u64>,
    /// Version of the runner.
    pub version: Option<String>,
    /// Versions of the nodes.
    pub nodes: BTreeMap<NodeId, String>,
    /// The command line that repeats the run.
    pub again: Option<String>,
    pub verdict: Option<RunVerdict>,
    /// Totals of all workloads.
    pub totals: Totals,
    pub workloads: Vec<Workload>,
    pub kinds: Vec<Kind>,
    pub faults: Vec<Fault>,
    /// Faults that did not fit into the list.
    pub faults_left_out: u64,
    pub phases: Vec<Moment>,
    /// Totals of events in the cluster.
    pub counts: BTreeMap<String, u64>,
    /// Notes of the runner.
    pub notes: Vec<Moment>,
    /// Notes that did not fit into the list.
    pub notes_left_out: u64,
    /// Lines of the run log.
    pub log: Lines,
    /// The playbook with all defaults.
    pub configuration: Option<Playbook>,
    /// For the plots.
    #[serde(skip)]
    pub(crate) points: Points,
}

/// Totals of all workloads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Totals {
    pub sent: u64,
    pub acked: u64,
    /// Records that are certainly not in the log.
    pub refused: u64,
    /// Records that may be in the log.
    pub unknown: u64,
    pub read: u64,
    /// The longest time without an acknowledgement in a partition with producers.
    pub longest_pause: Peak,
    /// The longest time from the end of a fault until the cluster was healthy.
    pub longest_recovery_ms: Option<u64>,
}

impl Report {
    /// `verdict` is `None` if the run was not judged. `playbook` is only used if the log does not
    /// contain it.
    pub(crate) fn new(
        run: Run,
        log: Lines,
        verdict: Option<RunVerdict>,
        playbook: Option<Playbook>,
    ) -> Self {
        let begun = run.begun;
        let workloads: Vec<Workload> = run.workloads.into_values().map(Workload::finish).collect();
        let faults_left_out = run.faults.left_out;
        let faults = run.faults.finish();
        let totals = Totals::of(&workloads, &faults);
        let configuration = begun.as_ref().map(|begun| begun.playbook.clone()).or(playbook);
        Self {
            format: 1,
            outcome: verdict.as_ref().map(|verdict| verdict.outcome),
            headline: headline(verdict.as_ref()),
            summary: plain(&summary(run.lasted_ms, &totals, &faults)),
            warnings: warnings(&run.crashes, run.how.as_ref(), log, run.lasted_ms),
            playbook: configuration
                .as_ref()
                .map_or_else(|| "unknown playbook".to_owned(), |playbook| playbook.name.clone()),
            about: configuration.as_ref().and_then(|playbook| playbook.about.clone()),
            run: begun.as_ref().map(|begun| begun.run),
            began: begun.as_ref().map(|begun| Utc::from(TimestampMs(begun.at_ms)).to_string()),
            lasted_ms: run.lasted_ms,
            ended: run.how,
            seed: begun.as_ref().map(|begun| begun.seed),
            version: begun.as_ref().map(|begun| begun.version.clone()),
            nodes: begun.as_ref().map(|begun| begun.nodes.clone()).unwrap_or_default(),
            again: begun.map(|begun| begun.again),
            verdict,
            totals,
            workloads,
            kinds: faults::kinds(&faults),
            faults,
            faults_left_out,
            phases: run.phases,
            counts: run.counts,
            notes: run.notes,
            notes_left_out: run.notes_left_out,
            log,
            configuration,
            points: run.series.finish(),
        }
    }

    /// The latest fault that was in progress between these times, or from which the cluster
    /// recovered.
    pub(crate) fn cause(&self, from: u64, to: u64) -> Option<&Fault> {
        self.faults.iter().rev().find(|fault| fault.was_felt(from, to))
    }

    /// The nodes of each version: `n1 n2 n3 0.2.0`.
    pub(crate) fn versions(&self) -> String {
        let mut by_version: Vec<(&str, String)> = Vec::new();
        for (node, version) in &self.nodes {
            match by_version.iter_mut().find(|(known, _)| known == version) {
                Some((_, nodes)) => *nodes += &format!(" {node}"),
                None => by_version.push((version, node.to_string())),
            }
        }
        let all = by_version.iter().map(|(version, nodes)| format!("{nodes} {version}"));
        all.collect::<Vec<_>>().join("; ")
    }
}

impl Totals {
    fn of(workloads: &[Workload], faults: &[Fault]) -> Self {
        let mut totals = Self::default();
        for workload in workloads {
            totals.sent = totals.sent.saturating_add(workload.sent);
            totals.acked = totals.acked.saturating_add(workload.acked);
            totals.refused = totals.refused.saturating_add(workload.refused);
            totals.unknown = totals.unknown.saturating_add(workload.unknown);
            totals.read = totals.read.saturating_add(workload.read);
            if !workload.reads {
                totals.longest_pause.raise(workload.longest_pause);
            }
        }
        totals.longest_recovery_ms = faults.iter().filter_map(|fault| fault.healthy_after_ms).max();
        totals
    }
}

fn headline(verdict: Option<&RunVerdict>) -> String {
    let Some(verdict) = verdict else {
        return "The run was not judged: its directory has no verdict".to_owned();
    };
    let more = match verdict.findings.len() {
        0 | 1 => String::new(),
        findings => format!(" (and {} more)", findings - 1),
    };
    match (verdict.outcome, verdict.findings.first()) {
        (Outcome::Pass, _) | (_, None) => "All invariants and budgets were kept".to_owned(),
        (_, Some(first)) => format!("{}{more}", first.what.trim_end_matches('.')),
    }
}

fn summary(lasted_ms: u64, totals: &Totals, faults: &[Fault]) -> String {
    let acked = whole(totals.acked);
    let mut text = format!("In {}, {acked} records were acknowledged", span(lasted_ms));
    let errors = totals.refused.saturating_add(totals.unknown);
    if errors > 0 {
        let refused = whole(totals.refused);
        let unknown = whole(totals.unknown);
        text += &format!(", {refused} rejected, and {unknown} had an unknown outcome");
    }
    text += ". ";
    let took = faults.iter().filter(|fault| fault.took_effect_ms.is_some()).count();
    text += &match faults.len() {
        0 => "No fault was injected.".to_owned(),
        all if all == took => format!("{} took effect.", count(all as u64, "fault")),
        all => format!("{} were injected, {took} took effect.", count(all as u64, "fault")),
    };
    text
}

fn warnings(crashes: &[Moment], how: Option<&How>, log: Lines, lasted_ms: u64) -> Vec<String> {
    let crash = |Moment { at_ms, text }: &Moment| {
        format!("A node crashed at {} without a fault: {text}.", clock(*at_ms))
    };
    let mut warnings: Vec<String> = crashes.iter().map(crash).collect();
    match how {
        Some(How::Finished) => {}
        Some(How::Stopped) => warnings.push(format!(
            "The run was stopped after {}. The remaining phases were skipped.",
            span(lasted_ms)
        )),
        Some(How::Broken(why)) => {
            warnings.push(format!("The run failed after {}: {why}", span(lasted_ms)));
        }
        None => warnings.push(format!(
            "The run log is incomplete and ends at {}: the runner was killed, or the run is still \
             in progress. This report covers the time until then.",
            clock(lasted_ms)
        )),
    }
    if log.unreadable > 0 {
        let lines = count(log.unreadable, "line");
        warnings.push(format!("{lines} of the run log could not be read and were skipped."));
    }
    warnings.iter().map(|warning| plain(warning)).collect()
}
