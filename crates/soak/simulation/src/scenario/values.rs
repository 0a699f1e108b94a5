//! The values that a scenario may have, whether it comes from a file or from shrinking.
//!
//! A run with another value would never end, blame the nodes for the mistake, or pass without the
//! event or client that its author meant. A field has the same meaning wherever it stands, so most
//! rules go by its name, and they also cover a new kind of event.

use std::{collections::BTreeSet, ops::RangeInclusive};

use anyhow::{Result, ensure};
use serde_json::Value;

use super::{Action, Scenario, application::REGISTRY_PORT, scenes::Scene, workloads::Kind};

const NODES_MAX: u8 = 32;
const RUN_MS: RangeInclusive<u64> = 0..=86_400_000;
/// A run fails if an event has not ended 15 minutes after the last one was due.
const SPAN_MS: RangeInclusive<u64> = 0..=600_000;

/// The numbers that a field with this name may have. A test notices a name that no field has.
const RANGES: &[(&str, RangeInclusive<u64>)] = &[
    ("lasts-ms", RUN_MS),
    ("at-ms", RUN_MS),
    ("for-ms", SPAN_MS),
    ("after-ms", SPAN_MS),
    ("again-after-ms", SPAN_MS),
    ("failover-ms", SPAN_MS),
    ("down-ms", SPAN_MS),
    ("outage-ms", SPAN_MS),
    ("rest-ms", SPAN_MS),
    ("nodes", 1..=NODES_MAX as u64),
    ("stall-ms", SPAN_MS),
    ("delay-ms", SPAN_MS),
    ("every-ms", SPAN_MS),
    ("pause-ms", SPAN_MS),
    ("pauses-ms", SPAN_MS),
    ("link-back-after-ms", SPAN_MS),
    // A node makes a smaller ring 8 MiB large.
    ("wal-ring-kib", (8 << 10)..=(1 << 20)),
    // A leader remembers five batches of each producer.
    ("in-flight", 1..=5),
    ("members", 1..=32),
    ("workers", 1..=16),
    // These are the versions of Fetch that the consumers implement.
    ("version", 11..=17),
];

impl Scenario {
    /// Rejects a scenario whose run would say nothing about the nodes.
    pub(crate) fn check(&self) -> Result<()> {
        let nodes = self.cluster.nodes;
        ensure!((1..=NODES_MAX).contains(&nodes), "cluster.nodes must be 1 to {NODES_MAX}");
        ensure!(!self.topics.is_empty(), "it needs at least one topic");
        let mut topics = Vec::new();
        for topic in &self.topics {
            let name = topic.name.as_str();
            ensure!(!topics.contains(&name), "two topics are called {name}");
            topics.push(name);
            ensure!(topic.partitions > 0, "the topic {name} needs at least one partition");
            ensure!(
                (1..=i16::from(nodes)).contains(&topic.replicas),
                "the topic {name} must have 1 to {nodes} replicas, because of cluster.nodes"
            );
            ensure!(
                self.cluster.bucket || !topic.is_tiered(),
                "the topic {name} is tiered, so cluster.bucket must be true"
            );
        }
        let mut workloads = BTreeSet::new();
        for workload in &self.workloads {
            let name = &workload.name;
            ensure!(workloads.insert(name), "two workloads are called {name}");
        }
        if self.has_application() {
            self.check_room_for_application()?;
        }
        check_by_name(&serde_json::to_value(self)?, "", "", &topics)
    }

    /// Rejects what the story `application` of a link cannot be played with.
    pub(super) fn check_room_for_application(&self) -> Result<()> {
        let port = self.cluster.settings.get("registry.port");
        ensure!(
            port == Some(&REGISTRY_PORT.to_string()),
            "the story application needs the setting registry.port: '{REGISTRY_PORT}'"
        );
        let has_administrator =
            self.workloads.iter().any(|workload| matches!(workload.kind, Kind::Administrator(_)));
        ensure!(
            !has_administrator,
            "the story application would overwrite the users and quotas of the administrator"
        );
        ensure!(
            !self.has_clock_jump(),
            "the story application cannot judge retention and group offsets after a clock jump"
        );
        let links = self.events.iter();
        let links = links.filter(|event| matches!(event.action, Action::Scene(Scene::Link { .. })));
        ensure!(links.count() == 1, "the story application must be the only scene of links");
        Ok(())
    }
}

/// Rejects a number that is out of range, and an unknown topic. `field` is the last name in `path`.
fn check_by_name(value: &Value, path: &str, field: &str, topics: &[&str]) -> Result<()> {
    match value {
        Value::Object(fields) => {
            for (name, inner) in fields {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                check_by_name(inner, &path, name, topics)?;
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                check_by_name(item, &format!("{path}[{index}]"), field, topics)?;
            }
        }
        Value::Number(number) => {
            if let Some(range) = range_of(field) {
                ensure!(
                    number.as_u64().is_some_and(|given| range.contains(&given)),
                    "{path} is {number}, but must be {} to {}",
                    range.start(),
                    range.end()
                );
            }
        }
        Value::String(name) if matches!(field, "topic" | "to") => {
            ensure!(
                topics.contains(&name.as_str()),
                "{path} is the unknown topic {name}; the topics are {}",
                topics.join(", ")
            );
        }
        Value::String(_) | Value::Bool(_) | Value::Null => {}
    }
    Ok(())
}

fn range_of(field: &str) -> Option<RangeInclusive<u64>> {
    if field.ends_with("percent") {
        return Some(0..=100);
    }
    let (_name, range) = RANGES.iter().find(|(name, _range)| *name == field)?;
    Some(range.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The error for the scenario of a seed whose list `field` has only this item.
    fn mistake(field: &str, item: Value) -> String {
        let mut scenario = serde_json::to_value(Scenario::of_seed(1)).unwrap();
        scenario[field] = Value::Array(vec![item]);
        let scenario: Scenario = serde_json::from_value(scenario).unwrap();
        scenario.check().unwrap_err().to_string()
    }

    #[test]
    fn each_range_belongs_to_a_field_that_seeds_draw() {
        let mut scenarios: Vec<Scenario> = (0..2000).map(Scenario::of_seed).collect();
        scenarios.extend((0..100).map(Scenario::of_damage_seed));
        let drawn = serde_json::to_string(&scenarios).unwrap();
        for (name, _range) in RANGES {
            assert!(drawn.contains(&format!("\"{name}\":")), "{name}");
        }
    }

    #[test]
    fn an_event_cannot_aim_at_an_unknown_topic() {
        let target = json!({ "who": "leader", "topic": "order", "partition": 0 });
        let fault = json!({ "kind": "kill", "target": target, "for-ms": 1 });
        let error = mistake("events", json!({ "at-ms": 1, "fault": fault }));
        assert!(error.starts_with("events[0].fault.target.topic is the unknown topic"), "{error}");
    }

    #[test]
    fn a_fault_cannot_last_longer_than_a_run_waits_for_it() {
        let fault = json!({ "kind": "pause", "target": { "who": "all" }, "for-ms": 1_000_000 });
        let error = mistake("events", json!({ "at-ms": 1, "fault": fault }));
        assert_eq!(error, "events[0].fault.for-ms is 1000000, but must be 0 to 600000");
    }

    #[test]
    fn a_producer_needs_a_request_in_flight() {
        let producer = json!({
            "name": "writer", "topic": "orders", "kind": "producer", "idempotent": true,
            "in-flight": 0, "compression": "none", "pause-ms": 50,
        });
        let error = mistake("workloads", producer);
        assert_eq!(error, "workloads[0].in-flight is 0, but must be 1 to 5");
    }
}
