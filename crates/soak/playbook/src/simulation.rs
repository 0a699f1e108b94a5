//! What `walrusctl` asks of `walrus-load simulate`, and what it gets back. Both are JSON.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::spec::Playbook;

/// Simulates seeds from `seed` on, until a check fails or a limit is reached.
#[derive(Debug, Serialize, Deserialize)]
pub struct Request {
    pub playbook: Playbook,
    /// Skips the steps that the simulator does not support.
    pub leave_out: bool,
    pub seed: u64,
    pub seeds_max: u64,
    pub time_max: Duration,
    /// Whether standard error gets a progress line.
    pub shows_progress: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Response {
    /// The simulator does not support these steps.
    Unsupported(Vec<String>),
    Searched(Searched),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Searched {
    /// The number of seeds that were simulated to the end.
    pub seeds: u64,
    pub took: Duration,
    pub simulated: Duration,
    pub faults: u64,
    pub records: u64,
    /// These figures as a sentence.
    pub summary: String,
    /// The steps that were skipped.
    pub left_out: Vec<String>,
    pub failure: Option<FailedSeed>,
}

/// The first seed that has failed.
#[derive(Debug, Serialize, Deserialize)]
pub struct FailedSeed {
    pub seed: u64,
    /// Descriptions of the faults that the failure needs.
    pub faults: Vec<String>,
    /// The check that has failed.
    pub what: String,
    /// All of this as text.
    pub words: String,
}
