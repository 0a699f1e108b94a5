//! What happens in a run: the cluster, its topics, the clients and the events.
//!
//! A seed draws a scenario (`draw/`). A scenario is also a YAML file, so that one which has
//! failed can be shrunk, kept as a test, and edited. Nothing here knows how it is played.

pub(crate) mod application;
mod configs;
pub(crate) mod damage;
mod draw;
pub(crate) mod faults;
pub(crate) mod links;
pub(crate) mod operations;
pub(crate) mod scenes;
pub(crate) mod triggers;
mod values;
pub(crate) mod workloads;

use std::collections::BTreeMap;

use anyhow::{Context as _, Result};
use serde::{Deserialize, Serialize};
use walrus_types::NodeId;

use self::{
    faults::Fault, links::Story, operations::Operation, scenes::Scene, triggers::Trigger,
    workloads::Workload,
};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Scenario {
    /// Decides all that the scenario leaves open: delays, the order of threads, torn writes.
    pub(crate) seed: u64,
    /// The clients work for at least this time, and until all events have ended.
    pub(crate) lasts_ms: u64,
    pub(crate) cluster: ClusterPlan,
    pub(crate) topics: Vec<Topic>,
    pub(crate) workloads: Vec<Workload>,
    pub(crate) events: Vec<Event>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct ClusterPlan {
    pub(crate) nodes: u8,
    /// The nodes take these in turn. None means that they have no racks.
    pub(crate) racks: Vec<String>,
    /// The threads of each node's runtime.
    pub(crate) workers: usize,
    pub(crate) wal_ring_kib: u64,
    /// The ring of the metadata log, if it is smaller than that of a real node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) metadata_ring_kib: Option<u64>,
    pub(crate) bucket: bool,
    /// Settings of `walrusd`, such as `segments.check-ms`.
    pub(crate) settings: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) partitions: i32,
    pub(crate) replicas: i16,
    pub(crate) config: BTreeMap<String, String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Event {
    /// Since the clients began.
    pub(crate) at_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) trigger: Option<Trigger>,
    #[serde(flatten)]
    pub(crate) action: Action,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Action {
    Fault(Fault),
    Operation(Operation),
    Scene(Scene),
}

impl Scenario {
    /// Whether a scene moves an application between two sites.
    pub(crate) fn has_application(&self) -> bool {
        self.events.iter().any(|event| match &event.action {
            Action::Scene(Scene::Link { link }) => matches!(link.story, Story::Application(_)),
            _ => false,
        })
    }

    pub(crate) fn has_clock_jump(&self) -> bool {
        let is_jump =
            |event: &Event| matches!(event.action, Action::Fault(Fault::ClockJump { .. }));
        self.events.iter().any(is_jump)
    }
}

impl Event {
    /// The time at which the event is due at the latest.
    pub(crate) fn latest_ms(&self) -> u64 {
        self.at_ms + self.trigger.map_or(0, |trigger| Trigger::WAIT_MAX_MS + trigger.after_ms)
    }
}

impl ClusterPlan {
    pub(crate) fn rack_of(&self, node: NodeId) -> Option<String> {
        let at = usize::try_from(node.0 - 1).ok()?.checked_rem(self.racks.len())?;
        Some(self.racks[at].clone())
    }

    /// The text of the configuration file of each node.
    pub(crate) fn settings_file(&self) -> Result<String> {
        let mut sections: BTreeMap<&str, BTreeMap<&str, &str>> = BTreeMap::new();
        for (key, value) in &self.settings {
            let (section, name) = key.split_once('.').with_context(|| {
                format!("the setting {key} needs a section, as in segments.check-ms")
            })?;
            sections.entry(section).or_default().insert(name, value);
        }
        Ok(serde_yaml::to_string(&sections)?)
    }
}

impl Topic {
    pub(crate) fn is_compacted(&self) -> bool {
        self.config.get("cleanup.policy").is_some_and(|policy| policy.contains("compact"))
    }

    pub(crate) fn is_tiered(&self) -> bool {
        self.config.get("remote.storage.enable").is_some_and(|value| value == "true")
    }
}
