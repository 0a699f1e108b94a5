//! Kafka's dynamic broker configs.
//!
//! Configs that only tune Kafka are stored and shown without an effect, as with topics. Configs
//! that are dynamic settings are stored under the key of the setting. The broker's defaults of other
//! topic configs follow the table of topic configs.

use walrus_broker::{
    backup::UPLOAD_RATE_CONFIG, compaction, controller::repair::RATE_CONFIGS, disks::CORDON_CONFIG,
};
use walrus_config::{
    KafkaKind, dynamic,
    topic::{ENTRIES, Entry, TopicConfig, Values, entry_of_broker},
};
use walrus_metadata::Feature;
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::codes::Refusal;

/// A broker config that is no setting of the node.
#[derive(Debug, Clone, Copy)]
struct NodeEntry {
    /// Kafka's name.
    name: &'static str,
    /// The type in DescribeConfigs.
    kind: KafkaKind,
    /// The valid values.
    values: Values,
    /// Kafka's default; `None` if it has none.
    default: Option<&'static str>,
    /// The description in DescribeConfigs and the docs.
    doc: &'static str,
}

const BYTES_PER_SECOND: Values = Values::Numbers(&[(0, i64::MAX)]);
const AT_LEAST_ONE: Values = Values::Numbers(&[(1, i32::MAX as i64)]);
const COPYING: &str = "Bytes per second for copying sealed segments between nodes; overrides \
     repair.mib-per-second. New copies use the lower of the leader and follower rates, at least \
     64 KiB";
const THREADS: &str = "No effect: the number of threads follows the number of cores";
const CLEANER: &str = "No effect: see the settings compaction.* of the node";

const fn kept_entry(
    name: &'static str,
    kind: KafkaKind,
    values: Values,
    default: Option<&'static str>,
    doc: &'static str,
) -> NodeEntry {
    NodeEntry { name, kind, values, default, doc }
}

/// The broker configs that are kept in the metadata, by name.
const KEPT: &[NodeEntry] = &[
    kept_entry("background.threads", KafkaKind::Int, AT_LEAST_ONE, Some("10"), THREADS),
    kept_entry(
        CORDON_CONFIG,
        KafkaKind::List,
        Values::Names,
        Some(""),
        "Disks of one broker that get no new segments, and keep those that they have. At least one \
         disk must remain",
    ),
    kept_entry(RATE_CONFIGS[0], KafkaKind::Long, BYTES_PER_SECOND, None, COPYING),
    kept_entry(RATE_CONFIGS[1], KafkaKind::Long, BYTES_PER_SECOND, None, COPYING),
    kept_entry(
        "log.cleaner.backoff.ms",
        KafkaKind::Long,
        Values::Numbers(&[(0, i64::MAX)]),
        Some("15000"),
        CLEANER,
    ),
    kept_entry(
        compaction::MEMORY_CONFIG,
        KafkaKind::Long,
        Values::Numbers(&[(0, i64::MAX)]),
        None,
        "Bytes of memory for the keys of compaction, in place of compaction.memory-mib and within its range",
    ),
    kept_entry(
        "log.cleaner.io.buffer.load.factor",
        KafkaKind::Double,
        Values::Fraction,
        Some("0.9"),
        CLEANER,
    ),
    kept_entry(
        "log.cleaner.io.buffer.size",
        KafkaKind::Int,
        Values::Numbers(&[(0, i32::MAX as i64)]),
        Some("524288"),
        CLEANER,
    ),
    kept_entry(
        compaction::RATE_CONFIG,
        KafkaKind::Double,
        Values::Rate,
        None,
        "Bytes per second that compaction reads and writes, in place of compaction.mib-per-second, and at least 64 KiB. It also applies to a run in progress",
    ),
    kept_entry(
        compaction::THREADS_CONFIG,
        KafkaKind::Int,
        AT_LEAST_ONE,
        None,
        "Maximum number of parallel compactions, in place of compaction.threads and within its \
         range",
    ),
    kept_entry("num.io.threads", KafkaKind::Int, AT_LEAST_ONE, Some("8"), THREADS),
    kept_entry("num.network.threads", KafkaKind::Int, AT_LEAST_ONE, Some("3"), THREADS),
    kept_entry(
        "num.recovery.threads.per.data.dir",
        KafkaKind::Int,
        AT_LEAST_ONE,
        Some("2"),
        THREADS,
    ),
    kept_entry("num.replica.fetchers", KafkaKind::Int, AT_LEAST_ONE, Some("1"), THREADS),
    kept_entry(
        "remote.log.manager.copier.thread.pool.size",
        KafkaKind::Int,
        AT_LEAST_ONE,
        Some("10"),
        "No effect: see the setting bucket.uploads of the node",
    ),
    kept_entry(
        UPLOAD_RATE_CONFIG,
        KafkaKind::Long,
        Values::Numbers(&[(1 << 20, i64::MAX)]),
        None,
        "Bytes per second that the node uploads to the bucket, in place of bucket.upload-mib-per-second",
    ),
    kept_entry(
        "remote.log.manager.expiration.thread.pool.size",
        KafkaKind::Int,
        AT_LEAST_ONE,
        Some("10"),
        THREADS,
    ),
    kept_entry(
        "remote.log.manager.follower.thread.pool.size",
        KafkaKind::Int,
        AT_LEAST_ONE,
        Some("2"),
        THREADS,
    ),
    kept_entry("remote.log.reader.threads", KafkaKind::Int, AT_LEAST_ONE, Some("10"), THREADS),
    kept_entry(
        "replica.alter.log.dirs.io.max.bytes.per.second",
        KafkaKind::Long,
        BYTES_PER_SECOND,
        None,
        "No effect: storage.background-mib-per-second-min applies to drains of disks",
    ),
    kept_entry(
        "transaction.partition.verification.enable",
        KafkaKind::Boolean,
        Values::Word(&["true"]),
        Some("true"),
        "The coordinator always confirms a transaction before a partition takes its first batch",
    ),
];

/// Dynamic broker configs of Kafka that are rejected: how their names begin, and what to do instead.
const REJECTED: &[(&str, &str)] = &[
    ("listener.", "set the section listeners in the node's file, and restart it"),
    ("metric.reporters", "scrape /metrics of the admin port"),
    ("remote.log.manager.fetch.max.bytes.per.second", "give the consumers a quota"),
    ("sasl.", "see walrusctl user, and the setting security.login"),
    ("ssl.", "replace the certificates in security.tls-dir, which needs no restart"),
];

/// A dynamic broker config.
#[derive(Debug, Clone, Copy)]
enum DynamicConfig {
    OfNodes(&'static NodeEntry),
    OfTopics(&'static Entry),
}

fn known(name: &str) -> Option<DynamicConfig> {
    let of_nodes = KEPT.iter().find(|entry| entry.name == name).map(DynamicConfig::OfNodes);
    of_nodes.or_else(|| entry_of_broker(name).map(DynamicConfig::OfTopics))
}

/// The name under which a broker config or a setting is stored.
///
/// # Errors
/// It is neither.
pub(crate) fn stored_name(name: &str) -> Result<&str, Refusal> {
    Ok(match dynamic::key_of(name) {
        Err(_) if known(name).is_some() => name,
        key => key?,
    })
}

/// Checks a value and returns it as Kafka writes it.
///
/// # Errors
/// `INVALID_REQUEST` if the config cannot change while the node runs, `INVALID_CONFIG` if the value
/// is invalid.
pub(super) fn check(name: &str, value: &str) -> Result<String, Refusal> {
    // Kafka's `listeners` is more than the setting of this name.
    if name != "listeners" && dynamic::key_of(name).is_ok() {
        // Kafka's tools may set any of them for one broker. Where the nodes must agree, that is the
        // value which this node contributes.
        return Ok(dynamic::read(dynamic::settable(name, false)?, name, value)?);
    }
    match known(name) {
        Some(DynamicConfig::OfNodes(entry)) => entry.values.read(value).ok_or_else(|| {
            let expected = entry.values.expected();
            let message = format!("Invalid value {value:?} for {name}: expected {expected}");
            Refusal::new(ResponseError::InvalidConfig, message)
        }),
        Some(DynamicConfig::OfTopics(entry)) if entry.is_kept() || entry.is_read_only() => {
            entry.check(value).map_err(|refusal| Refusal::from(&refusal))
        }
        Some(DynamicConfig::OfTopics(entry)) => Err(Refusal::invalid(format!(
            "{name} cannot be set for a broker: set the topic config {} instead",
            entry.name
        ))),
        None if name.ends_with("listeners") => Err(Refusal::invalid(format!(
            "{name} cannot change while a node runs: set client.host or client.advertise, and restart it"
        ))),
        None => match REJECTED.iter().find(|(start, _)| name.starts_with(start)) {
            Some((_, instead)) => Err(Refusal::invalid(format!("Walrus has no {name}: {instead}"))),
            None => Err(Refusal::invalid(format!("{name} is not a dynamic broker config"))),
        },
    }
}

/// The feature without which some nodes would ignore the config that is stored as `name`.
pub(super) fn feature(name: &str, is_for_one_node: bool) -> Option<Feature> {
    if dynamic::reach(name).is_some() {
        return Some(dynamic::feature(name, is_for_one_node));
    }
    match name {
        UPLOAD_RATE_CONFIG => Some(Feature::FurtherSettings),
        CORDON_CONFIG => Some(Feature::TopicSafeguards),
        _ => None,
    }
}

/// A broker config that is not a setting of the node.
#[derive(Debug, Clone)]
pub(super) struct OtherNodeConfig {
    pub(super) name: &'static str,
    pub(super) kind: KafkaKind,
    pub(super) default: Option<String>,
    pub(super) read_only: bool,
    pub(super) doc: &'static str,
}

/// All broker configs that are not settings of the node.
pub(super) fn all(defaults: &TopicConfig) -> Vec<OtherNodeConfig> {
    let of_nodes = KEPT.iter().map(|entry| OtherNodeConfig {
        name: entry.name,
        kind: entry.kind,
        default: entry.default.map(str::to_owned),
        read_only: false,
        doc: entry.doc,
    });
    let of_topics = ENTRIES.iter().filter(|entry| !entry.is_of_some_versions);
    let of_topics = of_topics.filter_map(|entry| {
        Some(OtherNodeConfig {
            name: entry.broker?,
            kind: entry.kind,
            default: Some(entry.default(defaults)),
            read_only: !entry.is_kept(),
            doc: entry.doc,
        })
    });
    of_nodes.chain(of_topics).collect()
}

/// Name, default and description of these configs, for the docs.
#[cfg(test)]
pub(super) fn kept() -> Vec<(&'static str, &'static str, &'static str)> {
    KEPT.iter().map(|entry| (entry.name, entry.default.unwrap_or_default(), entry.doc)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dynamic_broker_configs_are_stored_and_settings_of_the_process_are_refused() {
        use ResponseError::{InvalidConfig, InvalidRequest};
        for (name, value, expected) in [
            ("leader.replication.throttled.rate", " 1000000 ", Ok("1000000")),
            ("log.cleaner.io.max.bytes.per.second", "1.0E7", Ok("10000000")),
            ("log.cleaner.io.max.bytes.per.second", "100000", Ok("100000")),
            ("num.io.threads", "16", Ok("16")),
            ("num.io.threads", "0", Err((InvalidConfig, "1 to 2147483647"))),
            ("log.flush.interval.messages", "1000", Ok("1000")),
            ("compression.type", "zstd", Ok("zstd")),
            ("compression.type", "brotli", Err((InvalidConfig, "expected one of"))),
            ("unclean.leader.election.enable", "false", Ok("false")),
            ("unclean.leader.election.enable", "true", Err((InvalidConfig, "unsafe-seal"))),
            ("log.retention.ms", "1", Ok("1")),
            ("ssl.keystore.location", "a", Err((InvalidRequest, "security.tls-dir"))),
            ("listeners", "PLAINTEXT://:1", Err((InvalidRequest, "client.host"))),
            ("log.cleanup.policy", "compact", Ok("compact")),
            ("no.such", "1", Err((InvalidRequest, "no.such"))),
        ] {
            match (check(name, value), expected) {
                (Ok(read), Ok(expected)) => assert_eq!(read, expected, "{name}"),
                (Err(refusal), Err((code, part))) => {
                    assert_eq!(refusal.code, code, "{name}: {}", refusal.message);
                    assert!(refusal.message.contains(part), "{name}: {}", refusal.message);
                }
                (found, expected) => panic!("{name}: {found:?}, expected {expected:?}"),
            }
        }
    }

    #[test]
    fn every_default_is_valid_and_every_name_is_unique() {
        assert!(KEPT.windows(2).all(|pair| pair[0].name < pair[1].name));
        for entry in KEPT {
            let read = entry.default.map(|default| entry.values.read(default));
            assert!(read.is_none_or(|read| read.as_deref() == entry.default), "{}", entry.name);
            assert!(entry_of_broker(entry.name).is_none(), "{}", entry.name);
        }
    }
}
