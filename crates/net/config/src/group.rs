//! Group configs: settings that one group has for itself, under Kafka's names.

use std::collections::BTreeMap;

use serde_json::Value;
use walrus_queues::{DELAY_MS_MAX, Rules, UNFINISHED_MAX};
use walrus_types::settings::GroupLimits;

use crate::{
    KafkaKind::{self, Boolean, Int},
    dynamic::Invalid,
    groups::{ASSIGNMENT_MS, HEARTBEAT_MS, SESSION_MS},
    setting::{Slot, Switch, maybe, millis, parsed, whole},
};

pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";

/// The configs of one group.
#[derive(Debug, Default)]
pub struct GroupConfig {
    pub limits: GroupLimits,
    pub queues: Rules,
}

pub struct Entry<'a> {
    pub name: &'static str,
    pub kind: KafkaKind,
    pub doc: &'static str,
    /// The setting that has its default.
    pub setting: Option<&'static str>,
    slot: Box<dyn Slot + 'a>,
}

fn entry<'a>(
    name: &'static str,
    kind: KafkaKind,
    slot: impl Slot + 'a,
    doc: &'static str,
) -> Entry<'a> {
    Entry { name, kind, setting: None, doc, slot: Box::new(slot) }
}

impl Entry<'_> {
    fn follows(self, setting: &'static str) -> Self {
        Self { setting: Some(setting), ..self }
    }

    /// As it is stored.
    pub fn value(&self) -> String {
        match self.slot.show() {
            Value::Null => String::new(),
            Value::String(text) => text,
            other => other.to_string(),
        }
    }
}

impl GroupConfig {
    /// `set` are the group's own configs.
    pub fn new(usual: GroupLimits, set: &BTreeMap<String, String>) -> Self {
        let mut config = Self::as_set(usual, set);
        let GroupLimits { consumer_heartbeat_ms, consumer_session_ms, share, streams, .. } =
            &mut config.limits;
        for (heartbeat_ms, session_ms) in [
            (consumer_heartbeat_ms, *consumer_session_ms),
            (&mut share.heartbeat_ms, share.session_ms),
            (&mut streams.heartbeat_ms, streams.session_ms),
        ] {
            // The default of one of them may have changed since the other one was set.
            if *heartbeat_ms >= session_ms {
                *heartbeat_ms = session_ms / 3;
            }
        }
        config
    }

    fn as_set(limits: GroupLimits, set: &BTreeMap<String, String>) -> Self {
        let mut config = Self { limits, queues: Rules::default() };
        for mut entry in config.entries() {
            // Values were checked when they were set.
            drop(set.get(entry.name).map(|value| entry.slot.put(value)));
        }
        config
    }

    #[rustfmt::skip]
    pub fn entries(&mut self) -> Vec<Entry<'_>> {
        let Self { limits, queues } = self;
        let beat = |name, at| entry(name, Int, millis(at, HEARTBEAT_MS), "The heartbeat interval of members")
            .follows("groups.consumer-heartbeat-ms");
        let session = |name, at| entry(name, Int, millis(at, SESSION_MS), "A member is removed after this time without a heartbeat")
            .follows("groups.consumer-session-ms");
        let assignment = |name, at| entry(name, Int, millis(at, ASSIGNMENT_MS), "Minimum time between two new assignments");
        vec![
            assignment("consumer.assignment.interval.ms", &mut limits.consumer_assignment_ms).follows("groups.consumer-assignment-ms"),
            beat("consumer.heartbeat.interval.ms", &mut limits.consumer_heartbeat_ms),
            session("consumer.session.timeout.ms", &mut limits.consumer_session_ms),
            entry("errors.deadletterqueue.copy.record.enable", Boolean, Switch(&mut queues.letters_have_record),
                "Whether a dead letter has the key, the value and the headers of its record"),
            entry(DEAD_LETTER_TOPIC, KafkaKind::String, maybe(&mut queues.letters, "the name of a topic"),
                "Gets a dead letter for each record that is rejected or has no attempt left"),
            assignment("share.assignment.interval.ms", &mut limits.share.assignment_ms).follows("groups.share-assignment-ms"),
            entry("share.auto.offset.reset", KafkaKind::String, parsed(&mut queues.reset, "latest, earliest, or like by_duration:PT1H"),
                "Where the group starts in a topic that it has not read yet"),
            entry("share.delivery.count.limit", Int, whole(&mut queues.deliveries_max, 1..=100),
                "Maximum number of delivery attempts of a record"),
            beat("share.heartbeat.interval.ms", &mut limits.share.heartbeat_ms),
            entry("share.isolation.level", KafkaKind::String, parsed(&mut queues.isolation, "read_uncommitted or read_committed"),
                "Whether records of open and aborted transactions are delivered"),
            entry("share.partition.max.record.locks", Int, whole(&mut queues.window, 1..=UNFINISHED_MAX),
                "A partition delivers no new record while this many are unfinished"),
            entry("share.record.lock.duration.ms", Int, millis(&mut queues.lock_ms, 1_000..=86_400_000),
                "How long a member may hold a record"),
            entry("share.renew.acknowledge.enable", Boolean, Switch(&mut queues.may_renew),
                "Whether members may renew their locks"),
            session("share.session.timeout.ms", &mut limits.share.session_ms),
            assignment("streams.assignment.interval.ms", &mut limits.streams.assignment_ms).follows("groups.streams-assignment-ms"),
            beat("streams.heartbeat.interval.ms", &mut limits.streams.heartbeat_ms),
            entry("streams.initial.rebalance.delay.ms", Int, millis(&mut limits.streams_delay_ms, 0..=3_600_000),
                "How long a group that was empty waits for more members").follows("groups.initial-delay-ms"),
            entry("streams.num.standby.replicas", Int, whole(&mut limits.standbys, 0..=4),
                "Standbys of each task that has state"),
            session("streams.session.timeout.ms", &mut limits.streams.session_ms),
            entry("walrus.share.redelivery.delay.ms", Int, millis(&mut queues.delay_ms, 0..=DELAY_MS_MAX),
                "The wait before the second delivery; it doubles with each further one, up to an hour"),
        ]
    }

    pub fn entry(&mut self, name: &str) -> Result<Entry<'_>, Invalid> {
        let all = self.entries();
        let known: Vec<&str> = all.iter().map(|entry| entry.name).collect();
        all.into_iter().find(|entry| entry.name == name).ok_or_else(|| {
            Invalid::Name(format!(
                "Unknown group config name: {name}; Walrus has {}",
                known.join(", ")
            ))
        })
    }
}

/// Checks a value, and returns it as it is stored.
pub fn check(name: &str, value: &str) -> Result<String, Invalid> {
    let mut config = GroupConfig::default();
    let mut entry = config.entry(name)?;
    entry
        .slot
        .put(value.trim())
        .map_err(|allowed| Invalid::Value(format!("{name} is {value:?} and must be {allowed}")))?;
    Ok(entry.value())
}

/// Whether members with these configs send a heartbeat before their session ends.
pub fn fit_together(usual: GroupLimits, set: &BTreeMap<String, String>) -> bool {
    GroupConfig::new(usual, set).limits == GroupConfig::as_set(usual, set).limits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_docs_have_every_group_config() {
        let mut table = "| Config | Default | Meaning |\n|---|---|---|\n".to_owned();
        for entry in GroupConfig::default().entries() {
            let default = entry.setting.map_or_else(|| entry.value(), |key| format!("`{key}`"));
            table += &format!("| `{}` | {default} | {} |\n", entry.name, entry.doc);
        }
        walrus_testing::docs::check("groups.md", &[("configs", table)]);
    }

    #[test]
    fn a_group_config_follows_the_setting_that_it_names() {
        for named in GroupConfig::default().entries() {
            let Some(key) = named.setting else { continue };
            let config =
                crate::Config::default().with(&[(key, "7000".into(), crate::Source::Cluster)]);
            let mut group = GroupConfig::new(config.groups.limits(), &BTreeMap::new());
            assert_eq!(group.entry(named.name).unwrap().value(), "7000", "{key}");
        }
    }

    #[test]
    fn values_are_stored_in_kafkas_form_or_refused() {
        for (name, given, stored) in [
            ("share.record.lock.duration.ms", " 2h", Some("7200000")),
            ("share.record.lock.duration.ms", "999", None),
            ("share.auto.offset.reset", "By_Duration:pt1h", Some("by_duration:PT1H")),
            ("share.isolation.level", "READ_COMMITTED", Some("read_committed")),
            ("share.delivery.count.limit", "0", None),
            ("share.assignment.interval.ms", "1s", Some("1000")),
            ("consumer.assignment.interval.ms", "-1", None),
            ("share.assignor.offload.enable", "true", None),
        ] {
            assert_eq!(check(name, given).ok().as_deref(), stored, "{name}");
        }
    }
}
