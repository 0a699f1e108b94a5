//! Sums up a run log for the report.

use std::collections::BTreeMap;

use serde::Serialize;
use walrus_playbook::{
    latencies::Latencies,
    run::{Begun, How, RunEntry, Sample},
    spec::{Does, Playbook},
};

use crate::{
    faults::{Fault, Faults},
    series::{Series, Side},
};

/// Notes and phases in a report.
const MOST_NOTES: usize = 200;
const MOST_WORKLOADS: usize = 1_000;

/// Totals of a workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Workload {
    pub name: String,
    pub reads: bool,
    pub sent: u64,
    pub acked: u64,
    /// Records that are certainly not in the log.
    pub refused: u64,
    /// Records that may be in the log.
    pub unknown: u64,
    pub read: u64,
    /// Acknowledged offset commits.
    pub commits: u64,
    /// Acknowledged records per second while it ran; for consumers, records read.
    pub per_second: u64,
    /// The median latency, in microseconds. None: no record was acknowledged or read.
    pub p50_us: Option<u64>,
    /// The 99th percentile, in microseconds.
    pub p99_us: Option<u64>,
    /// The longest latency, in microseconds.
    pub max_us: u64,
    /// The longest pause of a partition.
    pub longest_pause: Peak,
    #[serde(skip)]
    latencies: Latencies,
    #[serde(skip)]
    samples: u64,
    #[serde(skip)]
    last: Option<u64>,
}

/// A maximum, and when it was measured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub struct Peak {
    /// Milliseconds.
    pub ms: u64,
    /// Milliseconds since the run began.
    pub at_ms: u64,
}

impl Peak {
    pub(crate) const fn raise(&mut self, other: Self) {
        if other.ms > self.ms {
            *self = other;
        }
    }
}

/// The beginning of a phase, or a note.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Moment {
    /// Milliseconds since the run began.
    pub at_ms: u64,
    pub text: String,
}

/// The summary of a run log.
#[derive(Debug, Clone, Default)]
pub(crate) struct Run {
    pub begun: Option<Begun>,
    pub how: Option<How>,
    /// The latest time in the log.
    pub lasted_ms: u64,
    pub phases: Vec<Moment>,
    pub notes: Vec<Moment>,
    pub notes_left_out: u64,
    /// Crashes of nodes without a fault.
    pub crashes: Vec<Moment>,
    pub faults: Faults,
    pub counts: BTreeMap<String, u64>,
    pub workloads: BTreeMap<String, Workload>,
    pub series: Series,
}

impl Run {
    /// Adds the next entry.
    pub(crate) fn take(&mut self, entry: RunEntry) {
        match entry {
            RunEntry::Begun(begun) => self.begun = Some(*begun),
            RunEntry::Phase { t, name } => {
                self.at(t);
                keep(&mut self.phases, Moment { at_ms: t, text: name });
            }
            RunEntry::Note { t, text } => {
                self.at(t);
                let is_kept = keep(&mut self.notes, Moment { at_ms: t, text });
                self.notes_left_out += u64::from(!is_kept);
            }
            RunEntry::Began { t, id, kind, what, nodes } => {
                self.at(t);
                let phase = self.phases.last().map(|phase| phase.text.clone());
                self.faults.begin(Fault {
                    id,
                    kind,
                    what,
                    nodes,
                    phase,
                    began_ms: t,
                    took_effect_ms: None,
                    proof: None,
                    ended_ms: None,
                    recovered_ms: None,
                    healthy_after_ms: None,
                    failed: None,
                });
            }
            RunEntry::Took { t, id, proof } => self.fault(t, id, |fault| {
                fault.took_effect_ms.get_or_insert(t);
                fault.proof.get_or_insert(proof);
            }),
            RunEntry::Ended { t, id } => self.fault(t, id, |fault| fault.ended_ms = Some(t)),
            RunEntry::Recovered { t, id } => {
                self.fault(t, id, |fault| fault.recovered_ms = Some(t));
            }
            RunEntry::Failed { t, id, why } => self.fault(t, id, |fault| {
                fault.failed.get_or_insert(why);
            }),
            RunEntry::Crashed { t, node, how } => {
                self.at(t);
                keep(&mut self.crashes, Moment { at_ms: t, text: format!("{node}: {how}") });
            }
            RunEntry::Sample { t, workload, sample } => self.sample(t, workload, &sample),
            RunEntry::Reached { t, counts } => {
                self.at(t);
                self.counts = counts;
            }
            RunEntry::Progress { t, .. } => self.at(t),
            RunEntry::Over { t, how } => {
                self.at(t);
                self.how = Some(how);
            }
        }
    }

    fn at(&mut self, t: u64) {
        self.lasted_ms = self.lasted_ms.max(t);
    }

    fn fault(&mut self, t: u64, id: u32, change: impl FnOnce(&mut Fault)) {
        self.at(t);
        if let Some(fault) = self.faults.get(id) {
            change(fault);
        }
    }

    fn sample(&mut self, t: u64, name: String, sample: &Sample) {
        self.at(t);
        if self.workloads.len() >= MOST_WORKLOADS && !self.workloads.contains_key(&name) {
            return;
        }
        let playbook = self.begun.as_ref().map(|begun| &begun.playbook);
        let workload = self.workloads.entry(name).or_insert_with_key(|name| Workload {
            name: name.clone(),
            reads: playbook.is_some_and(|playbook| only_reads(playbook, name)),
            ..Workload::default()
        });
        let side = if workload.reads { Side::Reading } else { Side::Writing };
        self.series.add(side, sample, workload.last, t);
        workload.add(t, sample);
    }
}

/// Adds an entry unless the list is full. Returns whether it was added.
fn keep(moments: &mut Vec<Moment>, moment: Moment) -> bool {
    let is_kept = moments.len() < MOST_NOTES;
    if is_kept {
        moments.push(moment);
    }
    is_kept
}

fn only_reads(playbook: &Playbook, name: &str) -> bool {
    let workload = playbook.workloads.iter().find(|workload| workload.name == name);
    workload.is_some_and(|workload| matches!(workload.does, Does::Consume(_)))
        || playbook.rounds.as_ref().is_some_and(|rounds| rounds.adds_consumers(name))
}

impl Workload {
    fn add(&mut self, t: u64, sample: &Sample) {
        let sums = [
            (&mut self.sent, sample.sent),
            (&mut self.acked, sample.acked),
            (&mut self.refused, sample.refused),
            (&mut self.unknown, sample.unknown),
            (&mut self.read, sample.read),
            (&mut self.commits, sample.commits),
        ];
        for (sum, more) in sums {
            *sum = sum.saturating_add(more);
        }
        self.samples += 1;
        self.last = Some(t);
        self.latencies.merge(&sample.latencies);
        self.max_us = self.max_us.max(sample.max_us);
        self.longest_pause.raise(Peak { ms: sample.pause_ms, at_ms: t });
    }

    /// Calculates what depends on all samples.
    pub(crate) fn finish(mut self) -> Self {
        self.per_second = self.records() / self.samples.max(1);
        [self.p50_us, self.p99_us] = [500, 990].map(|part| self.latencies.permille(part));
        self
    }

    /// Acknowledged records, or for consumers the records read.
    pub(crate) const fn records(&self) -> u64 {
        if self.reads { self.read } else { self.acked }
    }
}
