//! Group configs: settings that one group has for itself, under Kafka's names.

use std::collections::BTreeMap;

use walrus_groups::GroupLimits;

use crate::dynamic::{self, Invalid};

/// A group config.
#[derive(Debug)]
pub struct Entry {
    pub name: &'static str,
    /// The setting that has its default and its bounds.
    pub setting: &'static str,
    pub field: fn(&mut GroupLimits) -> &mut u32,
}

pub const ENTRIES: &[Entry] = &[
    Entry {
        name: "consumer.heartbeat.interval.ms",
        setting: "groups.consumer-heartbeat-ms",
        field: |limits| &mut limits.consumer_heartbeat_ms,
    },
    Entry {
        name: "consumer.session.timeout.ms",
        setting: "groups.consumer-session-ms",
        field: |limits| &mut limits.consumer_session_ms,
    },
];

/// Finds a group config.
///
/// # Errors
/// Lists the known ones.
pub fn entry(name: &str) -> Result<&'static Entry, Invalid> {
    ENTRIES.iter().find(|entry| entry.name == name).ok_or_else(|| {
        let known: Vec<&str> = ENTRIES.iter().map(|entry| entry.name).collect();
        Invalid::Name(format!(
            "Unknown group config name: {name}; Walrus has {}",
            known.join(" and ")
        ))
    })
}

/// Checks a value, and returns it as it is stored.
///
/// # Errors
/// Names the valid ones.
pub fn check(name: &str, value: &str) -> Result<String, Invalid> {
    dynamic::read(entry(name)?.setting, name, value)
}

/// Whether members with these configs send a heartbeat before their session ends.
pub fn fit_together(usual: GroupLimits, set: &BTreeMap<String, String>) -> bool {
    limits(usual, set) == as_set(usual, set)
}

/// The limits of a group with these configs.
pub fn limits(usual: GroupLimits, set: &BTreeMap<String, String>) -> GroupLimits {
    let mut limits = as_set(usual, set);
    // The default of one of them may have changed since the other one was set.
    if limits.consumer_heartbeat_ms >= limits.consumer_session_ms {
        limits.consumer_heartbeat_ms = limits.consumer_session_ms / 3;
    }
    limits
}

fn as_set(mut limits: GroupLimits, set: &BTreeMap<String, String>) -> GroupLimits {
    for entry in ENTRIES {
        if let Some(value) = set.get(entry.name).and_then(|value| value.parse().ok()) {
            *(entry.field)(&mut limits) = value;
        }
    }
    limits
}
