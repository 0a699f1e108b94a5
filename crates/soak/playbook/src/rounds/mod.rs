//! Rounds: a playbook whose run is a series of small playbooks. Each has its own cluster, and a
//! random subset of the features, settings and events.
//!
//! [`Draws`] chooses the subsets, [`Round::text`] writes the small playbook, and [`Proof`] collects
//! the verdicts and the pairs of feature and event that were reached.

mod coverage;
mod draw;
mod proof;
#[cfg(test)]
mod tests;
mod text;

use std::{fmt, time::Duration};

use serde::{Deserialize, Serialize};
use serde_yaml::Mapping;

pub(crate) use self::text::is_workload;
pub use self::{
    draw::{Draws, Round},
    proof::Proof,
};
use crate::{
    ms,
    requires::Bucket,
    spec::{Action, Library},
};

/// The section `rounds`. Its parts stay YAML, because each round is written as a playbook.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Rounds {
    /// Length of the whole run.
    #[serde(with = "ms")]
    pub lasts: Duration,
    /// The longest run, if pairs are missing after `lasts`.
    #[serde(default, with = "ms")]
    pub limit: Duration,
    /// Load without faults at the beginning and at the end of a round.
    #[serde(with = "ms")]
    pub calm: Duration,
    /// Load without faults after each event.
    #[serde(with = "ms")]
    pub between: Duration,
    /// What every round has: `cluster`, `topics`, `workloads` and `expect` of the playbook.
    pub base: Mapping,
    pub features: Vec<Feature>,
    /// Like features, but they are in no pairs.
    pub settings: Vec<Feature>,
    /// Events with which every round begins.
    pub first: Vec<Event>,
    pub events: Vec<Event>,
}

impl Rounds {
    /// Whether a feature or setting adds consumers with this name.
    #[must_use]
    pub fn adds_consumers(&self, name: &str) -> bool {
        let features = self.features.iter().chain(&self.settings);
        let mut added = features.filter_map(|feature| feature.adds.get("workloads"));
        added.any(|workloads| !workloads[name]["consume"].is_null())
    }
}

/// Something that a round may have.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Feature {
    pub name: String,
    /// What it adds to the round's playbook.
    pub adds: Mapping,
    /// The client libraries of its workloads, beside librdkafka.
    pub libraries: Vec<Library>,
    /// The counts that show that it is in use.
    pub shown_by: Vec<Evidence>,
    /// Features, settings and events that it cannot be combined with.
    pub not_with: Vec<String>,
    /// The producers rest for this time before each event, and until the event is over.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "ms::optional")]
    pub quiet: Option<Duration>,
}

impl Feature {
    /// Whether a round may have both.
    fn fits(&self, other: &Self) -> bool {
        !self.not_with.contains(&other.name) && !other.not_with.contains(&self.name)
    }

    /// Whether the event may happen in a round that has this.
    fn allows(&self, event: &Event) -> bool {
        let adds_bucket = self.adds.get("cluster").is_some_and(|adds| !adds["bucket"].is_null());
        let is_in_the_way = adds_bucket && event.action.fault.bucket() == Bucket::Absent;
        !is_in_the_way && !self.not_with.contains(&event.name)
    }
}

/// One of the [`crate::counts`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    pub count: String,
    /// `None`: a count of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub workload: Option<String>,
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.count)?;
        self.workload.iter().try_for_each(|workload| write!(f, " of {workload}"))
    }
}

/// A fault or an operation that a round may have.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Event {
    pub name: String,
    /// As the playbook has it.
    pub step: Mapping,
    pub action: Action,
}

impl Event {
    /// Whether a round may have both.
    fn fits(&self, other: &Self) -> bool {
        match (self.action.fault.bucket(), other.action.fault.bucket()) {
            (Bucket::Absent, bucket) | (bucket, Bucket::Absent) => !bucket.is_needed(),
            _ => true,
        }
    }
}
