//! The verdict on a run: whether it kept all invariants and budgets, and whether it has tested
//! them.

use serde::{Deserialize, Serialize};
use walrus_checker::verdict::{Example, Seen};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunVerdict {
    pub outcome: Outcome,
    /// The reasons if it has not passed, the worst first.
    pub findings: Vec<Finding>,
    /// The invariants, and how often the run has tested them.
    pub invariants: Vec<Invariant>,
    /// The budgets, and measured values without one.
    pub budgets: Vec<Budget>,
    /// Totals of the clients' history.
    pub seen: Seen,
    /// The rounds of a playbook that has some.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rounds: Vec<RoundVerdict>,
    /// All pairs of their features and events, feature by feature.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pairs: Vec<Pair>,
}

impl RunVerdict {
    pub(crate) fn empty(outcome: Outcome) -> Self {
        Self {
            outcome,
            findings: Vec::new(),
            invariants: Vec::new(),
            budgets: Vec::new(),
            seen: Seen::default(),
            rounds: Vec::new(),
            pairs: Vec::new(),
        }
    }

    /// The pairs as the rows of a table: one for each feature, with all events.
    pub fn pair_rows(&self) -> impl Iterator<Item = &[Pair]> {
        self.pairs.chunk_by(|one, next| one.feature == next.feature)
    }
}

/// The result of a round.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RoundVerdict {
    /// From 1.
    pub number: u32,
    pub outcome: Outcome,
    /// Its features, settings and events.
    pub what: String,
    /// The codes of its findings.
    pub codes: Vec<String>,
    /// The counts that did not show a feature at an event: `kill: no compactions`.
    pub unseen: Vec<String>,
    /// The directory with its report and its `playbook.yaml`.
    pub folder: String,
    /// The playbook that repeats it, if it has failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub playbook: Option<String>,
}

/// A feature and an event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pair {
    pub feature: String,
    pub event: String,
    /// Rounds in which the event took effect, and the feature was seen before and after it.
    pub reached: u32,
    /// No round may have both, so the run need not reach it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub excluded: bool,
}

impl Pair {
    /// Whether the run still has to reach it.
    #[must_use]
    pub const fn is_missing(&self) -> bool {
        self.reached == 0 && !self.excluded
    }
}

/// The result of a run, or of one of its checks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// Everything was kept, and was tested.
    Pass,
    /// No failure is known, but the run has not tested everything.
    NotProven,
    /// An invariant or a budget was violated.
    Fail,
}

/// A reason why a run has not passed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// [`Outcome::Fail`] or [`Outcome::NotProven`].
    pub outcome: Outcome,
    /// A fixed code for programs: `lost`, `p99`, `no-effect`.
    pub code: String,
    /// What happened, where and how often, in a sentence.
    pub what: String,
    /// What to do next.
    pub next: String,
    /// The first few records or offsets, if it is about these.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub examples: Vec<Example>,
}

/// A property that every run must have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invariant {
    /// Its description: `every acknowledged record is in the log`.
    pub what: String,
    /// Whether it was kept and tested.
    pub outcome: Outcome,
    /// How often it was tested.
    pub exercised: u64,
    /// How often it was violated.
    pub broken: u64,
    /// Whether the playbook has a workload that tests it. If not, `exercised` may be 0.
    pub wanted: bool,
}

/// A budget with its measured value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Budget {
    /// Its name in the playbook: `longest-pause`.
    pub name: String,
    pub unit: Unit,
    /// The limit: a minimum for `records`, else a maximum. None: only measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed: Option<u64>,
    /// None: nothing could be measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured: Option<u64>,
    /// Also [`Outcome::Pass`] without a limit.
    pub outcome: Outcome,
}

/// The unit of a budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Unit {
    /// Milliseconds.
    Ms,
    Bytes,
    Records,
    /// Records per million.
    PerMillion,
}

impl Unit {
    pub fn words(self, number: u64) -> String {
        let seconds = number / 1_000;
        match self {
            Self::Ms if seconds == 0 => format!("{number} ms"),
            Self::Ms if seconds < 60 => format!("{seconds}.{} s", number % 1_000 / 100),
            Self::Ms if seconds < 3_600 => format!("{} m {} s", seconds / 60, seconds % 60),
            Self::Ms => format!("{} h {} m", seconds / 3_600, seconds / 60 % 60),
            Self::Bytes if number < 1 << 20 => format!("{number} bytes"),
            Self::Bytes => format!("{} MiB", number.div_ceil(1 << 20)),
            Self::Records => format!("{number} records"),
            Self::PerMillion => format!("{number} per million"),
        }
    }
}
