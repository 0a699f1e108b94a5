//! The result of a run.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

/// What a run has found, and how much has happened in it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// The first one. It ends the run.
    pub(crate) failure: Option<Failure>,
    /// The hash of all bytes on links, disks and buckets, with their times.
    pub(crate) hash: u64,
    pub(crate) simulated_ms: u64,
    /// How often each kind of event has taken effect.
    pub(crate) events: BTreeMap<String, u64>,
    /// What the clients and the checks have done. A rule that nothing has exercised is not proven.
    pub(crate) counts: BTreeMap<String, u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub(crate) rule: Rule,
    pub(crate) what: String,
}

/// What must hold in every run. A shrunken scenario breaks the same rule as its original.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Rule {
    NoPanic,
    NodesKeepRunning,
    TimePasses,
    History,
    Protocol,
    DerivedState,
    Readable,
    Recovery,
    OperationsEnd,
    HealthIsTrue,
    BucketRestores,
}

impl Rule {
    /// This rule is broken in this way.
    pub(crate) fn broken(self, what: impl fmt::Display) -> Failure {
        Failure { rule: self, what: what.to_string() }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::NoPanic => "no thread panics",
            Self::NodesKeepRunning => "a node ends only for a reason",
            Self::TimePasses => "no thread spins",
            Self::History => "a log may behave as the clients saw it",
            Self::Protocol => "every response is one that a client can handle",
            Self::DerivedState => "derived state is a function of the log",
            Self::Readable => "what a running node has is readable",
            Self::Recovery => "after the faults, every client makes progress",
            Self::OperationsEnd => "an operator's command does what it says",
            Self::HealthIsTrue => "health is true",
            Self::BucketRestores => "the bucket restores at any moment",
        })
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the rule \"{}\" is broken: {}", self.rule, self.what)
    }
}
