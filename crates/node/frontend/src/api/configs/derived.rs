//! Broker configs of Kafka that are no settings of Walrus, but for which it has a true value: a
//! setting in another unit, a default of groups, or a fixed limit. They are read-only.
//!
//! A config that describes something which Walrus lacks, such as a purgatory, is not shown. Kafka's
//! default would be a false answer there.

use std::collections::BTreeMap;

use walrus_config::{
    Config,
    KafkaKind::{self, Boolean, Int, List},
    Login, Rules,
    group::GroupConfig,
};
use walrus_metadata::Metadata;
use walrus_types::limits::FETCH_SESSIONS_MAX;

use super::show::{ConfigView, fixed_entry};
use crate::api::{
    fetch::ANSWER_BYTES_MAX, telemetry::PUSH_BYTES_MAX, topics::describe_partitions::PAGE_MAX,
};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;

/// The class whose rules Walrus applies.
const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Each is the default of the group config that has its name without `group.`.
const OF_GROUPS: [&str; 9] = [
    "group.share.delivery.count.limit",
    "group.share.heartbeat.interval.ms",
    "group.share.partition.max.record.locks",
    "group.share.record.lock.duration.ms",
    "group.share.session.timeout.ms",
    "group.streams.heartbeat.interval.ms",
    "group.streams.initial.rebalance.delay.ms",
    "group.streams.num.standby.replicas",
    "group.streams.session.timeout.ms",
];

/// Adds these configs to those of a node, unless a setting has the name. `config` is in force now.
pub(super) fn add(shown: &mut Vec<ConfigView>, config: &Config, metadata: &Metadata) {
    let has_bucket = metadata.bucket().is_some();
    let bucket = view(
        "remote.log.storage.system.enable",
        Boolean,
        has_bucket,
        "Whether the cluster has a bucket",
    );
    for derived in [fixed(), of_settings(config), of_groups(config), vec![bucket]].concat() {
        if !shown.iter().any(|known| known.name == derived.name) {
            shown.push(derived);
        }
    }
    shown.sort_by_key(|entry| entry.name);
}

#[expect(clippy::needless_pass_by_value, reason = "the tables pass numbers and literals")]
fn view(
    name: &'static str,
    kind: KafkaKind,
    value: impl ToString,
    doc: &'static str,
) -> ConfigView {
    fixed_entry(name, kind, value.to_string(), doc)
}

#[rustfmt::skip]
fn fixed() -> Vec<ConfigView> {
    vec![
        view("controlled.shutdown.enable", Boolean, true, "A node hands its leaders over before it stops"),
        view("fetch.max.bytes", Int, ANSWER_BYTES_MAX, "Most bytes of records in a response to Fetch"),
        view("group.consumer.assignors", List, "uniform,range", "The assignors of consumer groups"),
        view("group.coordinator.rebalance.protocols", List, "classic,consumer,share,streams", "The protocols of groups"),
        view("group.share.assignors", List, "simple", "The assignor of share groups"),
        view("group.streams.assignors", List, "sticky", "The assignor of Streams groups"),
        view("log.cleaner.enable", Boolean, true, "Compaction cannot be turned off"),
        view("max.incremental.fetch.session.cache.slots", Int, FETCH_SESSIONS_MAX, "Most fetch sessions of a node"),
        view("max.request.partition.size.limit", Int, PAGE_MAX, "Most partitions in a response to DescribeTopicPartitions"),
        view("telemetry.max.bytes", Int, PUSH_BYTES_MAX, "The largest push of a client's metrics"),
        view("transaction.two.phase.commit.enable", Boolean, false, "Walrus has no two-phase commit"),
    ]
}

#[rustfmt::skip]
fn of_settings(config: &Config) -> Vec<ConfigView> {
    let retention_ms = config.topics.retention_ms;
    let authorizer = if config.rules() == Rules::Applied { AUTHORIZER } else { "" };
    vec![
        view("authorizer.class.name", KafkaKind::String, authorizer, "Set if ACLs apply, which the setting security.rules decides"),
        view("group.consumer.max.size", Int, config.groups.members_max, "The same as group.max.size"),
        view("log.retention.hours", Int, in_units(retention_ms, HOUR_MS), "log.retention.ms in hours, rounded up"),
        view("log.retention.minutes", Int, in_units(retention_ms, MINUTE_MS), "log.retention.ms in minutes, rounded up"),
        view("log.roll.hours", Int, in_units(config.segments.age_ms_max, HOUR_MS), "log.roll.ms in hours, rounded up"),
        view("sasl.enabled.mechanisms", List, mechanisms(config), "The mechanisms of the setting security.login"),
        view("ssl.client.auth", KafkaKind::String, config.security.client_auth, "The setting security.client-auth"),
    ]
}

fn of_groups(config: &Config) -> Vec<ConfigView> {
    let mut defaults = GroupConfig::new(config.groups.limits(), &BTreeMap::new());
    let mut views = Vec::new();
    for entry in defaults.entries() {
        if let Some(name) =
            OF_GROUPS.iter().find(|name| name.strip_prefix("group.") == Some(entry.name))
        {
            views.push(view(name, entry.kind, entry.value(), entry.doc));
        }
    }
    views
}

/// A time as a number of 32 bits, which these configs have in Kafka. -1 stays "no limit".
fn in_units(ms: i64, unit_ms: u64) -> i32 {
    let Ok(ms) = u64::try_from(ms) else { return -1 };
    i32::try_from(ms.div_ceil(unit_ms)).unwrap_or(i32::MAX)
}

fn mechanisms(config: &Config) -> String {
    let mut names = Vec::new();
    for login in &config.security.login.0 {
        match login {
            Login::Scram => names.extend(["SCRAM-SHA-256", "SCRAM-SHA-512"]),
            Login::ScramSha256 => names.push("SCRAM-SHA-256"),
            Login::ScramSha512 => names.push("SCRAM-SHA-512"),
            Login::Plain => names.push("PLAIN"),
            Login::OauthBearer => names.push("OAUTHBEARER"),
            Login::None => {}
        }
    }
    names.join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(config: &Config, name: &str) -> String {
        let shown = of_settings(config).into_iter().find(|entry| entry.name == name);
        shown.unwrap().value.unwrap()
    }

    #[test]
    fn an_authorizer_is_shown_only_where_acls_apply() {
        for (rules, expected) in
            [(Rules::Off, ""), (Rules::Logged, ""), (Rules::Applied, AUTHORIZER)]
        {
            let mut config = Config::default();
            config.security.rules = rules;
            assert_eq!(value(&config, "authorizer.class.name"), expected);
        }
    }

    #[test]
    fn retention_in_hours_follows_retention_in_milliseconds() {
        for (ms, hours) in [(604_800_000, "168"), (1, "1"), (-1, "-1"), (i64::MAX, "2147483647")] {
            let mut config = Config::default();
            config.topics.retention_ms = ms;
            assert_eq!(value(&config, "log.retention.hours"), hours);
        }
    }

    #[test]
    fn each_default_of_groups_has_its_group_config() {
        assert_eq!(of_groups(&Config::default()).len(), OF_GROUPS.len());
    }
}
