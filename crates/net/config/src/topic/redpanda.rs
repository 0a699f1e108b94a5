//! The topic configs that only Redpanda has, so that scripts which were written for it can create
//! their topics. Those for schema validation work, and are in `table.rs`.
//!
//! A config is stored without an effect if it cannot change what a client reads. If it can, only the
//! value that turns it off is accepted.

use super::{
    entry::{Entry, Role},
    values::Values::{self, Boolean, Numbers, Text, Word},
};
use crate::KafkaKind;

/// Redpanda takes every negative number for "no limit".
const LIMIT: Values = Numbers(&[(i64::MIN, i64::MAX)]);
const FLUSHED: &str = "No effect: every batch is flushed to disk before it is acknowledged.";
const BUCKET: &str = "No effect: see the settings bucket.* and the config remote.storage.enable.";
const LOCAL: &str = "No effect: use local.retention.ms and local.retention.bytes.";
const NO_ICEBERG: &str = "No effect: Walrus writes no Iceberg tables.";

const fn entry(name: &'static str, values: Values, role: Role, doc: &'static str) -> Entry {
    let kind = match values {
        Boolean => KafkaKind::Boolean,
        Numbers(_) => KafkaKind::Long,
        _ => KafkaKind::String,
    };
    Entry::new(name, kind, values, role, doc).of_some_versions()
}

const fn kept(
    name: &'static str,
    values: Values,
    default: &'static str,
    doc: &'static str,
) -> Entry {
    entry(name, values, Role::Kept(default), doc)
}

const fn only(
    name: &'static str,
    values: Values,
    off: &'static str,
    instead: &'static str,
) -> Entry {
    entry(name, values, Role::Only(off, instead), "A feature of Redpanda that Walrus lacks.")
}

/// The configs by name.
pub const OF_REDPANDA: &[Entry] = &[
    only(
        "compaction.strategy",
        Text,
        "offset",
        "compaction keeps the record with the highest offset; remove the config",
    ),
    kept("flush.bytes", LIMIT, "262144", FLUSHED),
    kept("initial.retention.local.target.bytes", LIMIT, "-1", LOCAL),
    kept("initial.retention.local.target.ms", LIMIT, "-1", LOCAL),
    kept("redpanda.iceberg.delete", Boolean, "true", NO_ICEBERG),
    kept("redpanda.iceberg.invalid.record.action", Text, "dlq_table", NO_ICEBERG),
    only(
        "redpanda.iceberg.mode",
        Text,
        "disabled",
        "Walrus writes no Iceberg tables; use an Iceberg sink of Kafka Connect",
    ),
    kept("redpanda.iceberg.partition.spec", Text, "(hour(redpanda.timestamp))", NO_ICEBERG),
    kept("redpanda.iceberg.target.lag.ms", LIMIT, "60000", NO_ICEBERG),
    kept("redpanda.leaders.preference", Text, "none", "No effect: use walrus.leader.racks."),
    kept("redpanda.remote.allowgaps", Boolean, "false", BUCKET),
    kept("redpanda.remote.delete", Boolean, "true", BUCKET),
    kept("redpanda.remote.read", Boolean, "false", BUCKET),
    only(
        "redpanda.remote.readreplica",
        Text,
        "",
        "Walrus cannot read the bucket of Redpanda; mirror the topic with walrusctl link create",
    ),
    only(
        "redpanda.remote.recovery",
        Boolean,
        "false",
        "Walrus cannot read the bucket of Redpanda; mirror the topic with walrusctl link create",
    ),
    kept("redpanda.remote.write", Boolean, "false", BUCKET),
    kept("redpanda.storage.mode", Text, "unset", BUCKET),
    kept("retention.local.target.bytes", LIMIT, "-1", LOCAL),
    kept("retention.local.target.ms", LIMIT, "86400000", LOCAL),
    kept("write.caching", Word(&["true", "false", "disabled"]), "false", FLUSHED),
];

/// Whether [`OF_REDPANDA`] has this config.
pub fn is_only_of_redpanda(name: &str) -> bool {
    OF_REDPANDA.iter().any(|entry| entry.name == name)
}
