//! Finds in the run log of a round which pairs of feature and event it has reached.

use super::{Evidence, Round};
use crate::run::RunEntry;

/// What a round has reached.
#[derive(Debug, Default)]
pub(super) struct Coverage<'r> {
    /// The names of feature and event.
    pub(super) reached: Vec<(&'r str, &'r str)>,
    /// The counts that did not show a feature at an event: `kill: no compactions`.
    pub(super) unseen: Vec<String>,
}

impl<'r> Coverage<'r> {
    pub(super) fn of(round: &Round<'r>, log: &[RunEntry]) -> Self {
        let mut coverage = Self::default();
        for event in round.all_events() {
            let Some(window) = Window::of(&event.name, log) else { continue };
            for feature in &round.features {
                match feature.shown_by.iter().find(|evidence| !window.shows(evidence, log)) {
                    Some(evidence) => {
                        coverage.unseen.push(format!("{}: no {evidence}", event.name));
                    }
                    None => coverage.reached.push((&feature.name, &event.name)),
                }
            }
        }
        coverage
    }
}

/// When an event began and took effect, and when the next one began.
#[derive(Debug, Clone, Copy)]
struct Window {
    began: u64,
    took: u64,
    next: u64,
}

impl Window {
    /// `None` if the event of this phase had no effect, or has failed.
    fn of(phase: &str, log: &[RunEntry]) -> Option<Self> {
        let is_phase =
            |entry: &RunEntry| matches!(entry, RunEntry::Phase { name, .. } if name == phase);
        let mut rest = log[log.iter().position(is_phase)? + 1..].iter();
        // The event is the first action of its phase, unless the next phase begins before any.
        let first =
            rest.find(|entry| matches!(entry, RunEntry::Phase { .. } | RunEntry::Began { .. }));
        let Some(&RunEntry::Began { t: began, id: own, .. }) = first else { return None };
        let mut took = None;
        let mut next = u64::MAX;
        for entry in rest {
            match *entry {
                RunEntry::Began { t, .. } => next = next.min(t),
                RunEntry::Took { t, id, .. } if id == own => took = Some(t),
                RunEntry::Failed { id, .. } if id == own => return None,
                _ => {}
            }
        }
        Some(Self { began, took: took?, next })
    }

    /// Whether a count rose before the event, and again between its effect and the next event.
    fn shows(self, evidence: &Evidence, log: &[RunEntry]) -> bool {
        let rises = match &evidence.workload {
            Some(workload) => rises_in_workload(&evidence.count, workload, log),
            None => rises_in_cluster(&evidence.count, log),
        };
        let before = rises.iter().any(|&t| t <= self.began);
        let after = rises.iter().any(|&t| self.took < t && t <= self.next);
        before && after
    }
}

/// The times at which a count of a workload rose. A sample has what was added since the last one.
fn rises_in_workload(count: &str, wanted: &str, log: &[RunEntry]) -> Vec<u64> {
    let mut times = Vec::new();
    for entry in log {
        if let RunEntry::Sample { t, workload, sample } = entry
            && workload == wanted
            && sample.count(count) > 0
        {
            times.push(*t);
        }
    }
    times
}

/// The times at which a count of the cluster rose. The log has its totals.
fn rises_in_cluster(count: &str, log: &[RunEntry]) -> Vec<u64> {
    let mut times = Vec::new();
    let mut previous = 0;
    for entry in log {
        let RunEntry::Reached { t, counts } = entry else { continue };
        let total = counts.get(count).copied().unwrap_or(0);
        if total > previous {
            times.push(*t);
        }
        previous = total;
    }
    times
}
