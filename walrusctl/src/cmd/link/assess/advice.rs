//! What the topics and the configs of a Kafka cluster mean for a move. No I/O.

use serde::Serialize;
use walrus_config::topic::{
    self,
    copied::{Copied, is_copied},
};
use walrus_kafka_client::{Config, Topic};
use walrus_types::limits::{BATCH_BYTES_MAX, TOPIC_PARTITIONS_MAX};

/// How much a finding matters for the move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Class {
    /// The move fails unless somebody acts first.
    Blocks,
    /// The move works, but something is different afterwards.
    Changes,
    /// The source has not shown it, so it may still block the move.
    NotSeen,
}

/// A fact that matters for the move, and what to do about it.
#[derive(Debug, Clone)]
pub(super) struct Advice {
    pub class: Class,
    pub message: String,
    pub remedy: String,
}

impl Advice {
    pub(super) fn blocks(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { class: Class::Blocks, message: message.into(), remedy: remedy.into() }
    }

    pub(super) fn changes(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { class: Class::Changes, message: message.into(), remedy: remedy.into() }
    }

    pub(super) fn not_seen(message: impl Into<String>, remedy: impl Into<String>) -> Self {
        Self { class: Class::NotSeen, message: message.into(), remedy: remedy.into() }
    }
}

/// All advice on a topic with these configs.
pub(super) fn on_topic(topic: &Topic, configs: &[Config]) -> Vec<Advice> {
    let mut advice = Vec::new();
    if i32::try_from(topic.partitions.len()).is_ok_and(|count| count > TOPIC_PARTITIONS_MAX) {
        let message = format!("a topic can have {TOPIC_PARTITIONS_MAX} partitions at most");
        advice.push(Advice::blocks(message, "leave it out"));
    }
    for why in Copied::of(configs.iter().filter_map(Config::parts)).refused {
        advice.push(Advice::changes(why, "the mirror does without this config"));
    }
    advice.extend(configs.iter().filter_map(on_topic_config));
    if topic.name == "_schemas" {
        advice.push(Advice::changes(
            "a schema registry writes it",
            "copy its schemas with --registry URL; or promote it, and point the registry at Walrus",
        ));
    }
    advice
}

/// The advice on a config with which a mirror would behave differently from its source.
fn on_topic_config(config: &Config) -> Option<Advice> {
    let (name, value, is_set) = config.parts()?;
    let changes =
        |effect: &str, remedy: &str| Advice::changes(format!("{name}={value} {effect}"), remedy);

    // These four matter even if the topic inherits them from the brokers.
    if name == "compression.type" && value != "producer" {
        return Some(changes("has no effect", "set compression.type in the producers"));
    }
    if name == "max.message.bytes" && value.parse().is_ok_and(|max: usize| max > BATCH_BYTES_MAX) {
        return Some(changes("is above 32 MiB", "a larger batch stops its mirror"));
    }
    if name == "remote.storage.enable" && value == "true" {
        return Some(Advice::changes(
            "it is tiered, and only its local size was counted",
            "add a bucket, and set this config on the mirror",
        ));
    }
    if name == "min.insync.replicas" && value != "1" {
        return Some(changes("is not copied", "set it on the mirror, or for the cluster"));
    }

    if !is_set {
        return None;
    }
    if !is_copied(name) {
        return Some(changes("is not copied", "see docs/topic-configs.md"));
    }
    if topic::entry(name).is_some_and(topic::Entry::is_kept) {
        return Some(changes("has no effect", "see docs/topic-configs.md"));
    }
    None
}

/// The advice on a broker config that turns on something that Walrus does not have.
pub(super) fn on_broker_config(config: &Config) -> Option<Advice> {
    let name = &config.name;
    let value = config.value.as_deref().unwrap_or_default();
    if name.ends_with("sasl.enabled.mechanisms") && value.contains("GSSAPI") {
        return Some(Advice::blocks(
            "Walrus has no Kerberos",
            "move its clients to SCRAM, OAUTHBEARER or certificates",
        ));
    }
    if name.starts_with("delegation.token.") && name.ends_with(".key") {
        return Some(Advice::blocks(
            "Walrus has no delegation tokens",
            "move their clients to SCRAM or OAUTHBEARER",
        ));
    }
    let names_a_class = name.ends_with(".class.name") || name.ends_with(".class");
    let is_part_of_kafka = value.starts_with("org.apache.kafka.") || value.starts_with("kafka.");
    if names_a_class && !value.is_empty() && !is_part_of_kafka {
        return Some(Advice::changes(
            "Walrus runs no Java classes",
            "use ACLs, quotas and the logins of docs/security.md",
        ));
    }
    None
}
