//! The result of a run.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};
use walrus_types::rare::Branch;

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
    /// How often the nodes have reached each [`Branch`], by its name. The others are left out.
    pub(crate) rare: BTreeMap<String, u64>,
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
    RolesMove,
    TermStays,
    SlowIsNotDead,
    LoadReturns,
    ShareIsKept,
    MemoryIsKept,
    Recovery,
    OperationsEnd,
    HealthIsTrue,
    ListsAreTrue,
    BucketRestores,
    IntactCopies,
    LossIsReported,
    Healing,
    Erasure,
    NoFalseAlarm,
    TimelineIsTrue,
    SchemasKeepMeaning,
    RunEnds,
    RunRepeats,
}

impl Outcome {
    /// Adds the rare branches that this process has reached. A process plays only one run.
    pub(crate) fn with_rare_branches(mut self) -> Self {
        for branch in Branch::ALL.iter().filter(|branch| branch.count() > 0) {
            self.rare.insert(branch.name().to_owned(), branch.count());
        }
        self
    }

    /// The fields in which two outcomes differ, one line for each.
    pub(crate) fn differences(&self, other: &Self) -> Vec<String> {
        let Self { failure, hash, simulated_ms, events, counts, rare } = self;
        let mut lines = Vec::new();
        if *hash != other.hash {
            lines.push(format!("hash: {hash:016x} and {:016x}", other.hash));
        }
        if *simulated_ms != other.simulated_ms {
            lines.push(format!("simulated time: {simulated_ms} ms and {} ms", other.simulated_ms));
        }
        if *failure != other.failure {
            lines.push(format!("failure: {failure:?} and {:?}", other.failure));
        }
        let tables = [(events, &other.events), (counts, &other.counts), (rare, &other.rare)];
        for (first, second) in tables {
            let only_second = second.keys().filter(|name| !first.contains_key(*name));
            for name in first.keys().chain(only_second) {
                if first.get(name) != second.get(name) {
                    lines.push(format!("{name}: {:?} and {:?}", first.get(name), second.get(name)));
                }
            }
        }
        lines
    }
}

impl Failure {
    /// Whether both break the same rule. Panics also need the same place, because any bug may panic.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        let is_same_place = self.what.split(": ").next() == other.what.split(": ").next();
        self.rule == other.rule && (self.rule != Rule::NoPanic || is_same_place)
    }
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
            Self::SlowIsNotDead => {
                "while a majority answers within the bounds, a controller exists"
            }
            Self::LoadReturns => "after a fault, the load returns to its former level",
            Self::ShareIsKept => "a well-behaved client keeps its share",
            Self::MemoryIsKept => "a node keeps to its memory budget",
            Self::RolesMove => "a node that nobody can reach gives up its roles",
            Self::TermStays => "the return of a minority changes no term",
            Self::Recovery => "after the faults, every client makes progress",
            Self::OperationsEnd => "an operator's command does what it says",
            Self::HealthIsTrue => "health is true",
            Self::ListsAreTrue => "the lists of replicas are true",
            Self::BucketRestores => "the bucket restores at any moment",
            Self::IntactCopies => "no intact copy is destroyed",
            Self::LossIsReported => "every loss with evidence is reported",
            Self::Healing => "damage heals, or a finding names the way out",
            Self::Erasure => "deleted records leave the drives",
            Self::TimelineIsTrue => "the timeline blames no group falsely",
            Self::NoFalseAlarm => "without damage, nothing is quarantined or unproven",
            Self::SchemasKeepMeaning => "a record decodes at each site as its writer meant",
            Self::RunEnds => "a run ends with an outcome",
            Self::RunRepeats => "a seed decides everything",
        })
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the rule \"{}\" is broken: {}", self.rule, self.what)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outcomes_with_one_hash_differ_if_a_count_does() {
        let first = Outcome { hash: 7, ..Outcome::default() };
        let second = Outcome { counts: [("commits".to_owned(), 3)].into(), ..first.clone() };
        assert!(first.differences(&first).is_empty());
        assert_eq!(first.differences(&second), ["commits: None and Some(3)"]);
    }

    #[test]
    fn failures_are_alike_by_their_rule_and_panics_by_their_place() {
        let panic = Rule::NoPanic.broken("log.rs:1:1: offset 5");
        assert!(panic.is_like(&Rule::NoPanic.broken("log.rs:1:1: offset 9")));
        assert!(!panic.is_like(&Rule::NoPanic.broken("log.rs:2:1: offset 5")));
        assert!(Rule::History.broken("lost").is_like(&Rule::History.broken("duplicated")));
        assert!(!Rule::History.broken("lost").is_like(&Rule::Recovery.broken("lost")));
    }
}
