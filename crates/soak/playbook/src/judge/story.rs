//! Sums up a run log: actions, totals of the workloads, and the end.

use std::{borrow::Borrow, collections::BTreeMap};

use crate::{
    latencies::Latencies,
    run::{How, Progress, RunEntry, Sample},
    verdict::Unit,
};

#[derive(Debug, Clone, Default)]
pub(super) struct Done {
    pub(super) what: String,
    pub(super) began: u64,
    pub(super) took: bool,
    pub(super) ended: Option<u64>,
    pub(super) recovered: Option<u64>,
    pub(super) failed: Option<String>,
}

/// Totals of a workload.
#[derive(Debug, Clone, Default)]
pub(super) struct Total {
    pub(super) sent: u64,
    pub(super) acked: u64,
    /// Refused or unknown.
    pub(super) errors: u64,
    pub(super) read: u64,
    pub(super) latencies: Latencies,
    pub(super) pause_ms: u64,
    /// When the longest pause ended, or was last measured.
    pub(super) pause_at: u64,
}

#[derive(Debug, Default)]
pub(super) struct Story {
    /// By number.
    pub(super) actions: BTreeMap<u32, Done>,
    /// By workload.
    pub(super) totals: BTreeMap<String, Total>,
    /// Crashes: time, and node.
    pub(super) crashes: Vec<(u64, String)>,
    pub(super) reached: BTreeMap<String, u64>,
    /// The waits for all clients to continue, with their ends.
    pub(super) progress: Vec<(u64, Progress)>,
    pub(super) phase: String,
    /// The time of the last line.
    pub(super) t: u64,
    /// How the run ended. `None`: the log is incomplete.
    pub(super) how: Option<How>,
}

impl Story {
    pub(super) fn read(log: impl IntoIterator<Item: Borrow<RunEntry>>) -> Self {
        let mut story = Self::default();
        for entry in log {
            story.add(entry.borrow());
        }
        story
    }

    fn add(&mut self, entry: &RunEntry) {
        let t = match entry {
            RunEntry::Begun(_) => 0,
            RunEntry::Phase { t, name } => {
                self.phase.clone_from(name);
                *t
            }
            RunEntry::Began { t, id, what, .. } => {
                let done = self.actions.entry(*id).or_default();
                done.what = what.clone();
                done.began = *t;
                *t
            }
            RunEntry::Took { t, id, .. } => {
                self.actions.entry(*id).or_default().took = true;
                *t
            }
            RunEntry::Ended { t, id } => {
                self.actions.entry(*id).or_default().ended = Some(*t);
                *t
            }
            RunEntry::Recovered { t, id } => {
                self.actions.entry(*id).or_default().recovered = Some(*t);
                *t
            }
            RunEntry::Failed { t, id, why } => {
                self.actions.entry(*id).or_default().failed = Some(why.clone());
                *t
            }
            RunEntry::Crashed { t, node, how } => {
                self.crashes.push((*t, format!("{node}, {how}")));
                *t
            }
            RunEntry::Sample { t, workload, sample } => {
                self.sample(*t, workload, sample);
                *t
            }
            RunEntry::Progress { t, progress } => {
                self.progress.push((*t, progress.clone()));
                *t
            }
            RunEntry::Note { t, .. } => *t,
            RunEntry::Reached { t, counts } => {
                self.reached.extend(counts.iter().map(|(name, count)| (name.clone(), *count)));
                *t
            }
            RunEntry::Over { t, how } => {
                self.how = Some(how.clone());
                *t
            }
        };
        self.t = self.t.max(t);
    }

    fn sample(&mut self, t: u64, workload: &str, sample: &Sample) {
        let total = self.totals.entry(workload.to_owned()).or_default();
        total.sent += sample.sent;
        total.acked += sample.acked;
        total.errors += sample.refused + sample.unknown;
        total.read += sample.read;
        total.latencies.merge(&sample.latencies);
        if sample.pause_ms > total.pause_ms {
            total.pause_ms = sample.pause_ms;
            total.pause_at = t;
        }
    }

    /// The action at this time, in milliseconds: `, during: kill n2`. Empty if there was none
    /// before.
    pub(super) fn meanwhile(&self, t: u64) -> String {
        let begun = self.actions.values().filter(|done| done.took && done.began <= t);
        let Some(last) = begun.max_by_key(|done| done.began) else { return String::new() };
        let over = last.recovered.or(last.ended).filter(|over| *over < t);
        match over {
            None => format!(", during: {}", last.what),
            Some(over) => format!(", {} after: {}", Unit::Ms.words(t - over), last.what),
        }
    }
}
