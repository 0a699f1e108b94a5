//! The values that a scenario file may have.
//!
//! A run with another value would never end, blame the nodes for the mistake, or pass without the
//! event or client that its author meant. A field has the same meaning wherever it stands, so the
//! rules go by its name, and they also cover a new kind of event.

use std::ops::RangeInclusive;

use anyhow::{Result, ensure};
use serde_json::Value;

use super::Scenario;

const RUN_MS_MAX: u64 = 86_400_000;
/// A run fails if an event has not ended 15 minutes after the last one was due.
const SPAN_MS_MAX: u64 = 600_000;

impl Scenario {
    /// Rejects a number that is out of range, and the name of a topic that the scenario lacks.
    pub(crate) fn check_values(&self) -> Result<()> {
        let topics: Vec<&str> = self.topics.iter().map(|topic| topic.name.as_str()).collect();
        check(&serde_json::to_value(self)?, "", "", &topics)
    }
}

/// `field` is the last name in `path`.
fn check(value: &Value, path: &str, field: &str, topics: &[&str]) -> Result<()> {
    match value {
        Value::Object(fields) => {
            for (name, inner) in fields {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                check(inner, &path, name, topics)?;
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                check(item, &format!("{path}[{index}]"), field, topics)?;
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
    match field {
        "lasts-ms" | "at-ms" => Some(0..=RUN_MS_MAX),
        "for-ms" | "after-ms" | "again-after-ms" | "failover-ms" | "delay-ms" | "every-ms"
        | "pause-ms" | "pauses-ms" => Some(0..=SPAN_MS_MAX),
        // A node makes a smaller ring 8 MiB large.
        "wal-ring-kib" => Some((8 << 10)..=(1 << 20)),
        // A leader remembers five batches of each producer.
        "in-flight" => Some(1..=5),
        "members" | "workers" => Some(1..=32),
        // These are the versions of Fetch that the consumers implement.
        "version" => Some(11..=17),
        _ if field.ends_with("percent") => Some(0..=100),
        _ => None,
    }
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
        scenario.check_values().unwrap_err().to_string()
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
