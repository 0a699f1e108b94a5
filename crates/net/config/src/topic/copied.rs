//! Which configs a mirror takes from its source.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    CLEANUP_POLICY, ConfigRefusal, DELETE_RETENTION, TopicConfig, check, entry,
    is_only_of_redpanda, table::NEVER, validation::is_about_schemas,
};

/// How the names of configs begin that belong to a cluster, not to the records.
const LOCAL: [&str; 8] =
    ["min.insync.", "unclean.", "leader.", "follower.", "remote.", "local.", "flush.", "walrus."];

/// How far a timestamp may be in the future.
pub const TIMESTAMP_AFTER: &str = "message.timestamp.after.max.ms";
/// How far it may be in the past.
const TIMESTAMP_BEFORE: &str = "message.timestamp.before.max.ms";
/// The limit for both directions. Kafka has only this one before 3.6, and has removed it in 4.0.
pub const TIMESTAMP_DIFFERENCE: &str = "message.timestamp.difference.max.ms";

/// Whether the link decides this config of a mirror.
pub fn is_copied(name: &str) -> bool {
    !LOCAL.iter().any(|start| name.starts_with(start))
        && !is_about_schemas(name)
        && !is_only_of_redpanda(name)
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Copied {
    pub configs: BTreeMap<String, String>,
    /// The configs for the validation of records, which only a link with a registry can copy.
    pub validation: BTreeMap<String, String>,
    /// Why other configs were left out, one sentence each.
    pub refused: Vec<String>,
    /// Whether the source is Walrus.
    pub is_of_walrus: bool,
}

impl Copied {
    /// Chooses the configs of a mirror. `theirs` has the name and the value of each config at the
    /// source, and whether the topic itself sets it.
    pub fn of<'a>(theirs: impl Iterator<Item = (&'a str, &'a str, bool)>) -> Self {
        let mut copied = Self::default();
        let defaults = TopicConfig::defaults(&crate::Config::default());
        let mut timestamp_limits = BTreeMap::new();
        let mut own_names = BTreeSet::new();
        let mut has_names_of_redpanda = false;
        for (name, value, is_set) in theirs {
            // Redpanda has a word for the empty policy. Left out, it would become `delete`.
            let value = if name == CLEANUP_POLICY && value == "none" { "" } else { value };
            if is_set {
                own_names.insert(name);
            }
            if [TIMESTAMP_AFTER, TIMESTAMP_BEFORE, TIMESTAMP_DIFFERENCE].contains(&name)
                && let Ok(limit_ms @ 0..) = value.parse::<i64>()
            {
                timestamp_limits.insert(name, limit_ms);
            }
            copied.is_of_walrus |= name.starts_with("walrus.");
            has_names_of_redpanda |= name.starts_with("redpanda.");
            // An inherited value counts too: a whole cluster can have Iceberg tables.
            if is_only_of_redpanda(name)
                && let Err(why @ ConfigRefusal::Unsupported { .. }) = check(name, value)
            {
                copied.refused.push(why.to_string());
            }
            if is_set && is_about_schemas(name) {
                copied.validation.insert(name.to_owned(), value.to_owned());
            }
            if is_copied(name) && (is_set || is_copied_if_inherited(name, value, &defaults)) {
                match check(name, value) {
                    Ok(value) => {
                        copied.configs.insert(name.to_owned(), value);
                    }
                    Err(why) => copied.refused.push(why.to_string()),
                }
            }
        }
        if has_names_of_redpanda && !copied.is_of_walrus {
            // A Redpanda that does not show this config never removes a tombstone.
            copied.configs.entry(DELETE_RETENTION.to_owned()).or_insert_with(|| NEVER.to_owned());
        }
        if !copied.is_of_walrus {
            copied.add_timestamp_limits(&timestamp_limits);
        } else if own_names.contains(TIMESTAMP_DIFFERENCE) {
            // That config replaces the inherited limits, but it would not replace copies of them.
            for name in [TIMESTAMP_AFTER, TIMESTAMP_BEFORE] {
                if !own_names.contains(name) {
                    copied.configs.remove(name);
                }
            }
        }
        copied
    }

    /// Why the configs are left out that are not in `configs`, one sentence each.
    pub fn left_out(&self) -> Vec<String> {
        let mut sentences = self.refused.clone();
        for (name, value) in &self.validation {
            // Without the schemas, the promoted topic would refuse all records.
            sentences.push(format!("{name}={value}: set it here when the schemas are here"));
        }
        sentences
    }

    /// Gives the mirror the limits that are in force at a Kafka. There, the limit for both
    /// directions applies wherever the one for a direction is missing or unlimited.
    fn add_timestamp_limits(&mut self, theirs: &BTreeMap<&str, i64>) {
        for name in [TIMESTAMP_AFTER, TIMESTAMP_BEFORE] {
            let own = theirs.get(name).filter(|limit_ms| **limit_ms != i64::MAX);
            let limit_ms = own.or(theirs.get(TIMESTAMP_DIFFERENCE)).copied().unwrap_or(i64::MAX);
            self.configs.insert(name.to_owned(), limit_ms.to_string());
        }
    }
}

/// Whether a mirror needs a value that its topic only inherits at the source. The value must not
/// change with the settings or the defaults of this cluster.
fn is_copied_if_inherited(name: &str, value: &str, defaults: &TopicConfig) -> bool {
    let Some(config) = entry(name) else { return false };
    if config.is_kept() || name.starts_with("segment.") {
        return false;
    }
    // Nodes of an earlier version may not know a config that only some versions of Kafka have.
    (config.setting.is_some() && !config.is_of_some_versions) || config.default(defaults) != value
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mirror_does_not_inherit_the_cleanup_policy_of_its_own_cluster() {
        let configs = Copied::of([("cleanup.policy", "delete", false)].into_iter()).configs;
        assert_eq!(configs["cleanup.policy"], "delete");
        let configs = Copied::of([("cleanup.policy", "none", true)].into_iter()).configs;
        assert_eq!(configs["cleanup.policy"], "");
    }

    #[test]
    fn a_mirror_keeps_tombstones_as_long_as_redpanda_does() {
        let redpanda = ("redpanda.remote.write", "false", false);
        let walrus = ("walrus.rollover.leader", "keep", false);
        let tombstones = |value| (DELETE_RETENTION, value, false);
        for (source, theirs, expected) in [
            ("Redpanda before 24.3", vec![redpanda], Some(NEVER)),
            ("Redpanda", vec![redpanda, tombstones("-1")], Some(NEVER)),
            ("Redpanda with a limit", vec![redpanda, tombstones("5")], Some("5")),
            ("Walrus", vec![redpanda, walrus], None),
        ] {
            let configs = Copied::of(theirs.into_iter()).configs;
            assert_eq!(configs.get(DELETE_RETENTION).map(String::as_str), expected, "{source}");
        }
    }

    #[test]
    fn redpandas_own_configs_stay_behind_and_a_lost_feature_is_named() {
        let theirs = [
            ("write.caching", "true", true),
            ("redpanda.remote.write", "true", true),
            ("redpanda.iceberg.mode", "key_value", false),
        ];
        let copied = Copied::of(theirs.into_iter());
        assert!(!copied.configs.keys().any(|name| is_only_of_redpanda(name)));
        let [sentence] = &copied.refused[..] else { panic!("{:?}", copied.refused) };
        assert!(sentence.starts_with("redpanda.iceberg.mode=key_value is not supported"));
    }

    #[test]
    fn a_mirror_gets_the_timestamp_limits_that_are_in_force_at_its_source() {
        let never = "9223372036854775807";
        let hour = "3600000";
        let after = |value| (TIMESTAMP_AFTER, value, false);
        let before = |value| (TIMESTAMP_BEFORE, value, false);
        let both = |value| (TIMESTAMP_DIFFERENCE, value, false);
        let own_both = (TIMESTAMP_DIFFERENCE, "5", true);
        let walrus = ("walrus.rollover.leader", "keep", false);
        for (source, theirs, expected_after, expected_before) in [
            ("Kafka 2.8", vec![both(never)], Some(never), Some(never)),
            ("Kafka 2.8 with a limit", vec![both("5")], Some("5"), Some("5")),
            ("Kafka 3.6", vec![after(never), before(never), both(never)], Some(never), Some(never)),
            ("Kafka 3.6, mixed", vec![after(never), before("7"), both("5")], Some("5"), Some("7")),
            ("Kafka 3.6, an hour", vec![after(hour), both("5")], Some(hour), Some("5")),
            ("Kafka 4", vec![after(hour), before(never)], Some(hour), Some(never)),
            ("Walrus", vec![walrus, after(never), both("5")], Some(never), None),
            ("Walrus, own limit", vec![walrus, after(hour), own_both], None, None),
        ] {
            let configs = Copied::of(theirs.into_iter()).configs;
            let limit = |name: &str| configs.get(name).map(String::as_str);
            assert_eq!(limit(TIMESTAMP_AFTER), expected_after, "{source}");
            assert_eq!(limit(TIMESTAMP_BEFORE), expected_before, "{source}");
        }
    }
}
