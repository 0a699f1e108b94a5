//! The current state of a run, from its log, for the live view and the console.

use std::collections::{BTreeMap, VecDeque};

use walrus_playbook::run::{RunEntry, Sample};
use walrus_types::NodeId;

/// Recent lines that are kept for the live view.
const LINES_MAX: usize = 200;

/// Actions and crashes that are kept.
const FAULTS_MAX: usize = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fault {
    /// Its name in the playbook: `kill`.
    pub kind: String,
    /// Its description: `kill n2, the leader of orders/0`.
    pub what: String,
    /// The affected nodes.
    pub nodes: Vec<NodeId>,
    /// When it began, in milliseconds since the start of the run.
    pub began: u64,
    pub ended: Option<u64>,
    pub took: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    pub phase: String,
    /// Phases so far, and when the last of them began.
    pub phases: usize,
    pub phase_began: u64,
    /// The latest actions, by their numbers.
    pub faults: BTreeMap<u32, Fault>,
    pub begun: u32,
    pub took: u32,
    pub failed: u32,
    /// Crashes of nodes.
    pub crashes: u32,
    /// Descriptions of the latest crashes.
    pub crashed: Vec<String>,
    /// The last second of each workload.
    pub last: BTreeMap<String, Sample>,
    pub acked: u64,
    /// Since when records are sent without a fault, while none was ever acknowledged.
    pub in_vain_since: Option<u64>,
    pub read: u64,
    pub refused: u64,
    pub unknown: u64,
    /// The longest pause of a partition, in milliseconds.
    pub longest_pause_ms: u64,
    /// Time in milliseconds, and text.
    pub lines: VecDeque<(u64, String)>,
    pub lines_total: u64,
}

impl State {
    /// Updates the state with an entry of the log.
    pub fn update(&mut self, entry: &RunEntry) {
        match entry {
            RunEntry::Begun(_) | RunEntry::Reached { .. } => {}
            RunEntry::Phase { t, name } => {
                self.phase.clone_from(name);
                self.phases += 1;
                self.phase_began = *t;
                self.add_line(*t, format!("phase {name}"));
            }
            RunEntry::Began { t, id, kind, what, nodes } => {
                self.begun += 1;
                if self.faults.len() == FAULTS_MAX {
                    self.faults.pop_first();
                }
                let kind = kind.clone();
                let nodes = nodes.clone();
                let fault =
                    Fault { kind, what: what.clone(), nodes, began: *t, ..Fault::default() };
                self.faults.insert(*id, fault);
                self.add_line(*t, format!("{what}: begins"));
            }
            RunEntry::Took { t, id, proof } => {
                // An action of several steps has a proof for each.
                let fault = self.faults.get_mut(id);
                let took_before =
                    fault.is_some_and(|fault| std::mem::replace(&mut fault.took, true));
                self.took += u32::from(!took_before);
                self.add_line(*t, proof.clone());
            }
            RunEntry::Ended { t, id } => {
                let what = self.end(*t, *id);
                self.add_line(*t, format!("{what}: over"));
            }
            RunEntry::Recovered { t, .. } => {
                self.add_line(*t, "the cluster is healthy again".into());
            }
            RunEntry::Failed { t, id, why } => {
                self.failed += 1;
                let what = self.end(*t, *id);
                self.add_line(*t, format!("{what}: failed: {why}"));
            }
            RunEntry::Crashed { t, node, how } => {
                self.crashes += 1;
                let text = format!("{node} crashed with {how}");
                if self.crashed.len() < FAULTS_MAX {
                    self.crashed.push(text.clone());
                }
                self.add_line(*t, text);
            }
            RunEntry::Sample { t, workload, sample } => {
                self.acked += sample.acked;
                let is_calm = self.faults.values().all(|fault| fault.ended.is_some());
                let since = self.in_vain_since.or_else(|| (sample.sent > 0).then_some(*t));
                self.in_vain_since = if self.acked == 0 && is_calm { since } else { None };
                self.read += sample.read;
                self.refused += sample.refused;
                self.unknown += sample.unknown;
                self.longest_pause_ms = self.longest_pause_ms.max(sample.pause_ms);
                self.last.insert(workload.clone(), sample.clone());
            }
            RunEntry::Progress { t, progress } => match progress.stalled.join("; ") {
                none if none.is_empty() => self.add_line(*t, "all clients continue".into()),
                stalled => self.add_line(*t, format!("clients do not continue: {stalled}")),
            },
            RunEntry::Note { t, text } => self.add_line(*t, text.clone()),
            RunEntry::Over { t, how } => self.add_line(*t, format!("the run is over: {how:?}")),
        }
    }

    /// Ends an action, and returns its description.
    fn end(&mut self, t: u64, id: u32) -> String {
        let fault = self.faults.get_mut(&id);
        fault.map_or_else(String::new, |fault| {
            fault.ended = Some(t);
            fault.what.clone()
        })
    }

    fn add_line(&mut self, t: u64, text: String) {
        if self.lines.len() == LINES_MAX {
            self.lines.pop_front();
        }
        self.lines.push_back((t, text));
        self.lines_total += 1;
    }
}
