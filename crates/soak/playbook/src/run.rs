//! The run log (`run.jsonl`). Verdict and report are made from it and from the clients' history,
//! even if the runner was killed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_types::NodeId;

pub use crate::counts::BYTES_COPIED;
use crate::{counts, latencies::Latencies, spec::Playbook};

/// One line. `t` is in milliseconds since the run began.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RunEntry {
    /// The first line.
    Begun(Box<Begun>),
    /// A phase begins.
    Phase { t: u64, name: String },
    /// An action begins.
    Began {
        t: u64,
        /// Its number in this run.
        id: u32,
        /// Its kind, as in the playbook: `kill`, `isolate`.
        kind: String,
        /// Its description: `kill n2, the leader of orders/0`.
        what: String,
        /// The affected nodes.
        nodes: Vec<NodeId>,
    },
    /// An action has taken effect. Without this line a fault proves nothing.
    Took {
        t: u64,
        /// Its number.
        id: u32,
        /// The observed effect: `n2 ended with signal 9`.
        proof: String,
    },
    /// An action has ended.
    Ended {
        t: u64,
        /// Its number.
        id: u32,
    },
    /// The cluster is healthy again after an action.
    Recovered {
        t: u64,
        /// Its number.
        id: u32,
    },
    /// An action could not be carried out or undone.
    Failed {
        t: u64,
        /// Its number.
        id: u32,
        why: String,
    },
    /// A node crashed without a fault. The run has failed then.
    Crashed {
        t: u64,
        node: NodeId,
        /// How it ended: `signal 6`, `status 1`.
        how: String,
    },
    /// A workload, once a second.
    Sample {
        t: u64,
        /// Its name.
        workload: String,
        /// Its numbers.
        #[serde(flatten)]
        sample: Sample,
    },
    /// A phase has waited for all clients to continue.
    Progress {
        t: u64,
        #[serde(flatten)]
        progress: Progress,
    },
    /// A note for the report.
    Note { t: u64, text: String },
    /// Totals of events in the cluster since the run began: elections, sealed segments, copied
    /// bytes.
    Reached { t: u64, counts: BTreeMap<String, u64> },
    /// The last line.
    Over { t: u64, how: How },
}

impl RunEntry {
    /// This entry in the log of a run that began `ms` earlier, and had `actions` before it.
    #[must_use]
    pub fn later(mut self, ms: u64, actions: u32) -> Self {
        match &mut self {
            Self::Begun(_) => {}
            Self::Began { t, id, .. }
            | Self::Took { t, id, .. }
            | Self::Ended { t, id }
            | Self::Recovered { t, id }
            | Self::Failed { t, id, .. } => {
                *t += ms;
                *id += actions;
            }
            Self::Progress { t, progress } => {
                *t += ms;
                progress.since += ms;
            }
            Self::Phase { t, .. }
            | Self::Crashed { t, .. }
            | Self::Sample { t, .. }
            | Self::Note { t, .. }
            | Self::Reached { t, .. }
            | Self::Over { t, .. } => *t += ms,
        }
        self
    }
}

/// The result of waiting for all clients to continue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// When the wait began.
    pub since: u64,
    /// The workloads that did not continue, and where: `readers, partition 2`.
    pub stalled: Vec<String>,
    /// Whether health had no finding in the second half of the time that was allowed.
    pub health_was_ok: bool,
}

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum How {
    /// All phases were carried out.
    Finished,
    Stopped,
    /// The run failed, for this reason.
    Broken(String),
}

/// What is known when a run begins.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Begun {
    /// Wall clock time in milliseconds since 1970.
    pub at_ms: i64,
    /// Its number, as in the cluster's events and the console.
    pub run: u64,
    /// Seed of all random choices.
    pub seed: u64,
    /// Version of the runner.
    pub version: String,
    /// Versions of the nodes.
    pub nodes: BTreeMap<NodeId, String>,
    /// The command line that repeats the run.
    pub again: String,
    /// The playbook with all defaults.
    pub playbook: Playbook,
}

/// The numbers of a workload in one second. Latencies are in microseconds: from the time when a
/// record was due until its acknowledgement, or for consumers from its timestamp until it was read.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub sent: u64,
    pub acked: u64,
    /// Records that are certainly not in the log.
    pub refused: u64,
    /// Records that may be in the log.
    pub unknown: u64,
    pub read: u64,
    /// Acknowledged offset commits.
    pub commits: u64,
    pub p50_us: u64,
    pub p99_us: u64,
    pub max_us: u64,
    /// All latencies, for the percentiles of the whole run.
    #[serde(default, skip_serializing_if = "Latencies::is_empty")]
    pub latencies: Latencies,
    /// The longest pause of a partition in this second, in milliseconds since its beginning: the
    /// time without an acknowledgement, or for consumers without a record.
    pub pause_ms: u64,
    /// Those of [`counts::OF_WORKLOAD`] that have no field of their own, unless they are 0.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub counts: BTreeMap<String, u64>,
    /// The partition that is furthest behind.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slowest: Option<Slowest>,
}

/// How far the clients of a workload have come in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slowest {
    pub partition: i32,
    /// When the newest record was made that they have written, received or committed; 0 if none.
    pub made_ms: u64,
}

impl Sample {
    /// One of [`counts::OF_WORKLOAD`].
    #[must_use]
    pub fn count(&self, name: &str) -> u64 {
        match name {
            counts::ACKNOWLEDGEMENTS => self.acked,
            counts::READS => self.read,
            counts::COMMITS => self.commits,
            _ => self.counts.get(name).copied().unwrap_or(0),
        }
    }
}
