//! What the topics and the configs of a Kafka cluster mean for a move. No I/O.

use serde::Serialize;
use walrus_config::topic::{
    self, TopicConfig,
    copied::{Copied, TIMESTAMP_AFTER, TIMESTAMP_DIFFERENCE, is_copied},
};
use walrus_kafka_client::{Config, Error, GroupOffset, Purpose, ResponseError, TooOld, Topic};
use walrus_types::limits::{BATCH_BYTES_MAX, TOPIC_PARTITIONS_MAX};

/// The config that chooses the record format before Kafka 3.0.
const FORMAT: &str = "message.format.version";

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

/// The record formats in the sample of a topic.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Formats {
    /// The format 0 or 1, if a batch has it.
    pub old: Option<i8>,
    /// Whether the last batch of a partition has format 2.
    pub is_newest_current: bool,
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

/// The advice on a request that has failed. `permission` is what the request needs.
pub(super) fn on_failure(why: &Error, permission: &str) -> Advice {
    // Some responses hide what the user may not see, so a missing part counts as a denial too.
    let may_be_denied = matches!(
        why.code(),
        Some(
            ResponseError::TopicAuthorizationFailed
                | ResponseError::GroupAuthorizationFailed
                | ResponseError::ClusterAuthorizationFailed
                | ResponseError::UnknownServerError
        )
    );
    let remedy = if may_be_denied {
        format!("this takes {permission}")
    } else if matches!(why, Error::Version { .. }) {
        "this version of Kafka cannot show it, so check it with Kafka's own tools".to_owned()
    } else {
        "check the source, and assess again".to_owned()
    };
    Advice::not_seen(why.to_string(), remedy)
}

/// The advice on a source that lacks requests.
pub(super) fn on_version(purpose: Purpose, why: &TooOld) -> Advice {
    match purpose {
        Purpose::Copy => Advice::blocks(why.to_string(), "upgrade Kafka first"),
        Purpose::WayBack => Advice::changes(
            why.to_string(),
            "upgrade Kafka first, or plan the move without link reverse",
        ),
    }
}

/// The advice on the offsets of a group that lie beyond the end of their log. `end` belongs to the
/// `first` of them.
pub(super) fn on_offset_beyond_end(first: &GroupOffset, end: i64, others: usize) -> Advice {
    let GroupOffset { topic, partition, offset, .. } = first;
    let more = if others == 0 { String::new() } else { format!(" (and {others} more like it)") };
    Advice::changes(
        format!(
            "its offset {offset} in {topic}/{partition} is beyond the end of the log, which is \
             {end}{more}"
        ),
        "reset it at the source before the group moves, with kafka-consumer-groups --reset-offsets",
    )
}

/// All advice on a topic with these configs and these formats.
pub(super) fn on_topic(topic: &Topic, configs: &[Config], formats: Formats) -> Vec<Advice> {
    let mut advice = Vec::new();
    if i32::try_from(topic.partitions.len()).is_ok_and(|count| count > TOPIC_PARTITIONS_MAX) {
        let message = format!("a topic can have {TOPIC_PARTITIONS_MAX} partitions at most");
        advice.push(Advice::blocks(message, "leave it out"));
    }
    let copied = Copied::of(configs.iter().filter_map(Config::parts));
    advice.extend(on_timestamps(configs, &copied));
    for why in copied.left_out() {
        advice.push(Advice::changes(why, "the mirror will not have this config"));
    }
    let old_format_config = old_format_config(configs, formats);
    advice.extend(on_formats(old_format_config, formats));
    for config in configs {
        let has_advice = config.name == FORMAT && old_format_config.is_some();
        if !has_advice {
            advice.extend(on_topic_config(config));
        }
    }
    if topic.name == "_schemas" {
        advice.push(Advice::changes(
            "a schema registry writes it",
            "leave it out, and copy its schemas with link create --registry URL; or promote it, if \
             a separate registry is to use it in Walrus",
        ));
    }
    advice
}

/// The value of [`FORMAT`], if it makes the source write format 0 or 1. Kafka ignores the config
/// from 3.0 on, which only the newest records show.
fn old_format_config(configs: &[Config], formats: Formats) -> Option<&str> {
    let value = configs.iter().find(|config| config.name == FORMAT)?.value.as_deref()?;
    let is_old = ["0.8", "0.9", "0.10"].iter().any(|start| value.starts_with(start));
    (is_old && !formats.is_newest_current).then_some(value)
}

/// A link cannot copy the record formats 0 and 1.
fn on_formats(old_config: Option<&str>, formats: Formats) -> Option<Advice> {
    let set_config = format!("set {FORMAT} to 0.11.0 or later at the source");
    let skip = "begin the mirror after the old records with --from, or wait until retention has \
                deleted them";
    Some(match (old_config, formats.old) {
        (Some(value), Some(format)) => Advice::blocks(
            format!(
                "it is still written in record format {format} ({FORMAT}={value}), which a link \
                 cannot copy"
            ),
            format!("{set_config}; then {skip}"),
        ),
        (Some(value), None) => Advice::changes(
            format!(
                "with {FORMAT}={value}, a Kafka before 3.0 writes a record format that a link \
                 cannot copy"
            ),
            set_config,
        ),
        (None, Some(format)) => Advice::blocks(
            format!("it has old records in record format {format}, which a link cannot copy"),
            skip,
        ),
        (None, None) => return None,
    })
}

/// A mirror keeps the limit of its source. But if the brokers there allow more than Walrus does,
/// the same producers may fail on the topics that are created after the move.
fn on_timestamps(configs: &[Config], copied: &Copied) -> Option<Advice> {
    let is_own_limit = |config: &Config| {
        config.is_set && [TIMESTAMP_AFTER, TIMESTAMP_DIFFERENCE].contains(&config.name.as_str())
    };
    // Without configs, nothing is known about the limit.
    if configs.is_empty() || configs.iter().any(is_own_limit) {
        return None;
    }
    let limit_ms: i64 = copied.configs.get(TIMESTAMP_AFTER)?.parse().ok()?;
    let defaults = TopicConfig::defaults(&walrus_config::Config::default());
    (limit_ms > defaults.timestamp_after_max_ms).then(|| {
        Advice::changes(
            "the source accepts timestamps that are more than an hour ahead; mirrors do too, but \
             topics that are created in Walrus do not",
            format!("set {TIMESTAMP_AFTER} on new topics whose producers need that"),
        )
    })
}

/// Whether the source may keep older records of the topic only in its object store.
pub(super) fn is_tiered(configs: &[Config]) -> bool {
    configs.iter().any(turns_tiering_on)
}

fn turns_tiering_on(config: &Config) -> bool {
    matches!(
        config.parts(),
        Some(
            ("remote.storage.enable" | "redpanda.remote.write", "true", _)
                | ("redpanda.storage.mode", "tiered" | "cloud", _)
        )
    )
}

/// The advice on a config with which a mirror would behave differently from its source.
fn on_topic_config(config: &Config) -> Option<Advice> {
    let (name, value, is_set) = config.parts()?;
    let changes =
        |effect: &str, remedy: &str| Advice::changes(format!("{name}={value} {effect}"), remedy);

    // These five matter even if the topic inherits them from the brokers.
    if name == "compression.type" && value != "producer" {
        return Some(changes("has no effect", "set compression.type in the producers"));
    }
    if name == "max.message.bytes" && value.parse().is_ok_and(|max: usize| max > BATCH_BYTES_MAX) {
        return Some(changes("is above 32 MiB", "a larger batch stops its mirror"));
    }
    if turns_tiering_on(config) {
        return Some(Advice::changes(
            "it is tiered, so its size is an estimate from its oldest and newest records",
            "the mirror stores all of it on disks, unless you add a bucket and set \
             remote.storage.enable",
        ));
    }
    if name == "message.timestamp.type" && value == "LogAppendTime" {
        return Some(changes(
            "gives new timestamps to the records that go back to the source",
            "this matters only after link reverse",
        ));
    }
    if name == "min.insync.replicas" && value != "1" {
        return Some(changes("is not copied", "set it on the mirror, or for the cluster"));
    }

    // A value that Walrus rejects already has the advice of `Copied::left_out`.
    if !is_set || (topic::is_only_of_redpanda(name) && topic::check(name, value).is_err()) {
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

#[cfg(test)]
mod tests {
    use super::*;

    /// The advice on a topic that sets one config, one line each.
    fn advice(name: &str, value: &str, formats: Formats) -> Vec<String> {
        let config = |name: &str, value: &str, is_set| Config {
            name: name.to_owned(),
            value: Some(value.to_owned()),
            is_set,
        };
        let configs = [config(name, value, true), config(TIMESTAMP_AFTER, "3600000", false)];
        let topic = Topic {
            name: "t".to_owned(),
            is_internal: false,
            id: Default::default(),
            partitions: Vec::new(),
        };
        let line =
            |advice: Advice| format!("{:?}: {}; {}", advice.class, advice.message, advice.remedy);
        on_topic(&topic, &configs, formats).into_iter().map(line).collect()
    }

    #[test]
    fn a_topic_with_an_old_record_format_gets_a_remedy_that_helps() {
        for (value, old, is_newest_current, expected) in [
            ("0.10.2", Some(1), false, vec!["cannot copy; set message.format.version"]),
            ("0.10.2", None, false, vec!["Changes: with message.format.version=0.10.2"]),
            ("0.10.2", None, true, vec!["has no effect"]),
            (
                "2.8-IV1",
                Some(1),
                true,
                vec!["cannot copy; begin the mirror after", "has no effect"],
            ),
        ] {
            let lines = advice(FORMAT, value, Formats { old, is_newest_current });
            assert_eq!(lines.len(), expected.len(), "{lines:?}");
            for (line, part) in lines.iter().zip(expected) {
                assert!(line.contains(part), "{line}");
            }
        }
    }

    #[test]
    fn only_a_denial_is_blamed_on_a_permission() {
        let refused = |code| Error::Refused { about: "t".to_owned(), code, message: None };
        let version = Error::Version {
            address: "a:1".parse().unwrap(),
            api: "DescribeClientQuotas",
            wanted: String::new(),
            supported: String::new(),
        };
        for (why, remedy) in [
            (refused(ResponseError::TopicAuthorizationFailed), "this takes Read"),
            (refused(ResponseError::LeaderNotAvailable), "check the source"),
            (version, "this version of Kafka"),
        ] {
            assert!(on_failure(&why, "Read").remedy.starts_with(remedy), "{why}");
        }
    }
}
