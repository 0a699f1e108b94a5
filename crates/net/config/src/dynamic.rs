//! Settings in the metadata. They override flags, variables and files, and apply without a restart.
//!
//! They are configs of the cluster or of a node, under the key of the setting. Each node also
//! publishes its own values of the settings that must be equal, so that all nodes know of a
//! difference before it can delete anything. A value that Kafka's tools set for one broker counts
//! as that node's own.

mod overrides;
mod published;

use std::collections::BTreeMap;

use walrus_admin_parts::setting::SettingValue;
use walrus_metadata::{Feature, limits::CONFIG_KEY_BYTES_MAX};

pub use self::{
    overrides::{Disagreement, Overrides},
    published::published_values,
};
use crate::{
    Config, Source, cluster_name,
    load::Listed,
    retention,
    topic::{self, TopicConfig},
};

/// Whether nodes may differ in a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// Each node may have its own value.
    Node,
    /// The nodes should agree. If they do not, each one uses its own value.
    Cluster,
    /// The nodes should agree. If they do not, the greatest value applies everywhere, because a
    /// lower one deletes something.
    Greatest,
    /// The nodes should agree about a list. If they do not, only the words that all of them have
    /// apply, because each word deletes something.
    Common,
    /// The nodes should agree about a switch. If they do not, it is off everywhere, because it
    /// allows a deletion.
    Unanimous,
}

impl Reach {
    /// The value that deletes nothing that one of `values` keeps. `None` if the setting deletes
    /// nothing.
    pub fn safest(self, values: &[&str]) -> Option<String> {
        match self {
            Self::Node | Self::Cluster => None,
            Self::Greatest => {
                values.iter().max_by_key(|value| magnitude(value)).map(|value| (*value).to_owned())
            }
            Self::Common => {
                let mut words: Vec<&str> = topic::list(values.first()?).collect();
                for value in values {
                    words.retain(|word| topic::list(value).any(|other| other == *word));
                }
                Some(words.join(","))
            }
            Self::Unanimous => Some(values.iter().all(|value| *value == "true").to_string()),
        }
    }
}

/// The setting with the default of `cleanup.policy`.
pub const CLEANUP_POLICY: &str = "topics.cleanup-policy";

/// The setting that allows the deletion of topics.
pub const DELETION: &str = "topics.deletion";
/// Why a topic is not deleted while [`DELETION`] is false.
pub const DELETION_IS_OFF: &str = "the deletion of topics is disabled by topics.deletion (Kafka's \
    delete.topic.enable); to allow it: walrusctl config set topics.deletion=true";
/// The setting with the default of `max.decompressed.message.bytes`.
const DECOMPRESSED_BYTES_MAX: &str = "topics.decompressed-bytes-max";

/// The settings that the metadata can have. Read them from [`Settings`], or else from `Live`.
pub const KEYS: &[(&str, Reach)] = &[
    ("balance.enabled", Reach::Cluster),
    ("bucket.upload-mib-per-second", Reach::Node),
    ("bucket.window-ms", Reach::Greatest),
    ("client.connections-max", Reach::Node),
    ("client.connections-per-ip-max", Reach::Node),
    ("client.connections-per-ip-overrides", Reach::Node),
    ("client.connections-per-second-max", Reach::Node),
    ("client.idle-ms", Reach::Node),
    ("client.racks", Reach::Node),
    (cluster_name::KEY, Reach::Cluster),
    ("compaction.memory-mib", Reach::Node),
    ("compaction.mib-per-second", Reach::Node),
    ("compaction.threads", Reach::Node),
    ("groups.consumer-assignment-ms", Reach::Cluster),
    ("groups.consumer-heartbeat-ms", Reach::Cluster),
    ("groups.consumer-session-ms", Reach::Cluster),
    ("groups.dead-letter-auto-create", Reach::Cluster),
    ("groups.initial-delay-ms", Reach::Cluster),
    ("groups.members-max", Reach::Cluster),
    ("groups.retention-minutes", Reach::Greatest),
    ("groups.share-assignment-ms", Reach::Cluster),
    ("groups.streams-assignment-ms", Reach::Cluster),
    ("log.filter", Reach::Node),
    ("node.stop-ms", Reach::Node),
    ("producers.expiration-ms", Reach::Greatest),
    ("repair.delay-ms", Reach::Cluster),
    ("repair.mib-per-second", Reach::Cluster),
    ("scrub.mib-per-second", Reach::Node),
    ("scrub.period-ms", Reach::Node),
    ("segments.age-ms-max", Reach::Cluster),
    ("segments.bytes-max", Reach::Cluster),
    ("segments.entries-max", Reach::Cluster),
    ("segments.pruned-keep-ms", Reach::Node),
    ("storage.background-mib-per-second-min", Reach::Node),
    ("topics.auto-create", Reach::Cluster),
    ("topics.cleanable-ratio-min", Reach::Cluster),
    (CLEANUP_POLICY, Reach::Common),
    ("topics.compaction-lag-ms-max", Reach::Greatest),
    ("topics.compaction-lag-ms-min", Reach::Greatest),
    (DECOMPRESSED_BYTES_MAX, Reach::Cluster),
    ("topics.delete-retention-ms", Reach::Greatest),
    (DELETION, Reach::Unanimous),
    ("topics.local-retention-bytes", Reach::Cluster),
    ("topics.local-retention-ms", Reach::Cluster),
    ("topics.message-bytes-max", Reach::Cluster),
    ("topics.min-insync-replicas", Reach::Cluster),
    ("topics.offsets-min-insync-replicas", Reach::Cluster),
    ("topics.offsets-replication-factor", Reach::Cluster),
    ("topics.partitions", Reach::Cluster),
    ("topics.replication-factor", Reach::Cluster),
    ("topics.retention-bytes", Reach::Greatest),
    ("topics.retention-generations", Reach::Greatest),
    ("topics.retention-ms", Reach::Greatest),
    ("topics.timestamp-after-ms-max", Reach::Cluster),
    ("topics.timestamp-before-ms-max", Reach::Cluster),
    ("topics.timestamp-type", Reach::Cluster),
    ("topics.transactions-min-insync-replicas", Reach::Cluster),
    ("topics.transactions-replication-factor", Reach::Cluster),
    ("transactions.id-expiration-ms", Reach::Greatest),
];

/// The settings of [`KEYS`] that nodes before [`Feature::FurtherSettings`] do not know.
const FURTHER_KEYS: &[&str] = &[
    "balance.enabled",
    "client.connections-per-ip-overrides",
    "client.connections-per-second-max",
    "client.racks",
    "groups.consumer-assignment-ms",
    "groups.share-assignment-ms",
    "groups.streams-assignment-ms",
    "topics.cleanable-ratio-min",
    CLEANUP_POLICY,
    "topics.compaction-lag-ms-max",
    "topics.compaction-lag-ms-min",
    "topics.delete-retention-ms",
    "topics.local-retention-bytes",
    "topics.local-retention-ms",
    "topics.timestamp-after-ms-max",
    "topics.timestamp-before-ms-max",
    "topics.timestamp-type",
];

/// The settings of [`KEYS`] that nodes before [`Feature::TopicSafeguards`] do not know.
const SAFEGUARD_KEYS: &[&str] = &[
    DECOMPRESSED_BYTES_MAX,
    DELETION,
    "topics.offsets-min-insync-replicas",
    "topics.offsets-replication-factor",
    "topics.transactions-min-insync-replicas",
    "topics.transactions-replication-factor",
];

/// The feature without which some nodes would ignore this dynamic setting in the metadata.
pub fn feature(key: &str, is_for_one_node: bool) -> Feature {
    let is_compared = is_for_one_node && reach(key) != Some(Reach::Node);
    if key == cluster_name::KEY {
        Feature::ClusterName
    } else if SAFEGUARD_KEYS.contains(&key) {
        Feature::TopicSafeguards
    } else if is_compared || FURTHER_KEYS.contains(&key) {
        Feature::FurtherSettings
    } else {
        Feature::Settings
    }
}

/// Why a setting or a group config is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Invalid {
    #[error("{0}")]
    Name(String),
    #[error("{0}")]
    Value(String),
}

/// `None` for a setting that the metadata cannot have.
pub fn reach(key: &str) -> Option<Reach> {
    KEYS.iter().find(|(known, _)| *known == key).map(|(_, reach)| *reach)
}

/// The key of any setting, from its own name or Kafka's in any letter case.
///
/// # Errors
/// Suggests a similar one.
pub fn key_of(name: &str) -> Result<&'static str, Invalid> {
    // The name comes from a client, and the search for a similar one is slow for a long name.
    let name = &name[..name.floor_char_boundary(CONFIG_KEY_BYTES_MAX)];
    let mut config = Config::default();
    let lower = name.to_ascii_lowercase();
    for setting in config.settings() {
        let kafka_name = setting.kafka.map(|(name, _)| name);
        if setting.key == lower || kafka_name == Some(&lower) {
            return Ok(setting.key);
        }
    }
    if let Some(key) = topic::entry(&lower).and_then(|entry| entry.setting) {
        return Err(Invalid::Name(format!(
            "{name} is a topic config; its default is the setting {key}"
        )));
    }
    Err(Invalid::Name(format!("{name} {}", config.unknown(Source::Default, &lower).why)))
}

/// The key of a setting that the metadata can have for all nodes, or for one.
///
/// # Errors
/// Says how else to change it.
pub fn settable(name: &str, is_for_one_node: bool) -> Result<&'static str, Invalid> {
    let key = key_of(name)?;
    match reach(key) {
        None => Err(Invalid::Name(format!(
            "{name} cannot change while a node runs: set {key} in its flags, variables or file, and restart it"
        ))),
        Some(Reach::Cluster | Reach::Greatest | Reach::Common | Reach::Unanimous)
            if is_for_one_node =>
        {
            Err(Invalid::Name(format!(
                "{key} must be equal on all nodes: set it for the cluster, not for one node"
            )))
        }
        Some(_) => Ok(key),
    }
}

/// Checks a value of the setting `key`, which the user calls `name`. Returns it as it is stored.
///
/// # Errors
/// Names the valid values.
pub fn read(key: &str, name: &str, value: &str) -> Result<String, Invalid> {
    if let Some(ambiguity) = retention::ambiguity(key, value) {
        return Err(Invalid::Value(format!("{name} needs a clear unit: {ambiguity}")));
    }
    let mut config = Config::default();
    match config.put(|setting| setting.key == key, Source::Cluster, value) {
        Some(Ok(())) => Ok(config.text_of(key)),
        Some(Err(problem)) => {
            Err(Invalid::Value(format!("{name} is {value:?} and {}", problem.why)))
        }
        None => Err(Invalid::Name(format!("{name} {}", config.unknown(Source::Default, key).why))),
    }
}

/// Orders the stored values of a limit. -1 means no limit, so it is the greatest.
pub fn magnitude(value: &str) -> u64 {
    value.parse().unwrap_or(u64::MAX)
}

/// The settings that apply to a node.
#[derive(Debug)]
pub struct Settings {
    pub config: Config,
    /// The configs of a topic that has none of its own.
    pub topics: TopicConfig,
    pub disagreements: Vec<Disagreement>,
    /// The values that were given for each default of a topic config, by the key of its setting.
    /// The first one applies.
    pub given_defaults: BTreeMap<&'static str, Vec<(String, Source)>>,
}

impl Config {
    /// These settings of a node, under those of the metadata.
    pub fn under(&self, overrides: &Overrides) -> Settings {
        let mut layer = self.live.reloaded();
        layer.extend(overrides.layer());
        let disagreements = overrides.disagreements();
        for disagreement in &disagreements {
            if let Some((value, node)) = disagreement.foreign_value(self.node.id) {
                layer.push((disagreement.key, value.clone(), Source::OtherNode(node)));
            }
        }
        let config = self.with(&layer);
        let given_defaults = self.given_defaults(overrides, &config);
        Settings { topics: TopicConfig::defaults(&config), config, disagreements, given_defaults }
    }

    /// See [`Settings::given_defaults`]. `applied` are these settings under `overrides`.
    fn given_defaults(
        &self,
        overrides: &Overrides,
        applied: &Self,
    ) -> BTreeMap<&'static str, Vec<(String, Source)>> {
        let mut all = BTreeMap::new();
        for key in topic::ENTRIES.iter().filter_map(|entry| entry.setting) {
            let mut given = Vec::new();
            if let source @ Source::OtherNode(_) = applied.source(key) {
                given.push((applied.text_of(key), source.clone()));
            }
            given.extend(overrides.values(key));
            if *self.source(key) != Source::Default {
                given.push((self.text_of(key), self.source(key).clone()));
            }
            all.insert(key, given);
        }
        all
    }

    /// Applies what the metadata says about the values of `Live`. Returns whether that is new.
    pub fn follow(&self, overrides: &Overrides) -> bool {
        self.live.set_dynamic(self, overrides.layer())
    }

    /// The value for [`walrus_metadata::SETTINGS_CONFIG`]: `key=value` for each setting that must be equal on all
    /// nodes. It leaves out defaults.
    pub fn published(&self) -> String {
        let mut pairs = Vec::new();
        for setting in self.listed() {
            let must_be_equal = reach(setting.key).is_some_and(|reach| reach != Reach::Node);
            if must_be_equal
                && setting.value != setting.default
                && let Some(value) = setting.value_text()
            {
                pairs.push(published::pair(setting.key, &value));
            }
        }
        pairs.join(" ")
    }

    /// Every setting of this node. `next` is what it would start with now.
    pub fn values(&self, overrides: &Overrides, next: &Self) -> Vec<SettingValue> {
        // Each of these lists has all settings, in the same order.
        let applied = self.under(overrides).config.listed();
        let own = self.with(&self.live.reloaded()).listed();
        let next = next.listed();
        let mut values = Vec::new();
        for ((applied, own), next) in applied.iter().zip(&own).zip(&next) {
            values.push(SettingValue {
                key: applied.key.to_owned(),
                kafka_name: applied.kafka.map(|(name, _)| name.to_owned()),
                value: applied.value_text().unwrap_or_default(),
                source: applied.source.kind().to_owned(),
                is_dynamic: reach(applied.key).is_some(),
                after_restart: after_restart(applied, own, next),
                nodes: vec![self.node.id],
            });
        }
        values
    }
}

/// The value of a setting after a restart, if a restart changes it. `own` is what the node has from
/// its flags, variables and file, and `next` is what these say now.
fn after_restart(applied: &Listed, own: &Listed, next: &Listed) -> Option<String> {
    // The metadata overrides the new value too.
    let is_overridden = matches!(applied.source, Source::Cluster | Source::Node);
    if is_overridden || own.value == next.value {
        return None;
    }
    Some(next.value_text().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_dynamic_setting_takes_its_own_default() {
        for (key, _) in KEYS {
            let default = Config::default().text_of(key);
            assert_eq!(read(key, key, &default), Ok(default));
        }
    }

    #[test]
    fn the_further_settings_are_dynamic() {
        assert!(FURTHER_KEYS.iter().chain(SAFEGUARD_KEYS).all(|key| reach(key).is_some()));
    }

    #[test]
    fn one_node_that_forbids_the_deletion_of_topics_forbids_it_everywhere() {
        let reach = reach(DELETION).unwrap();
        assert_eq!(reach.safest(&["true", "false", "true"]).as_deref(), Some("false"));
        assert_eq!(reach.safest(&["true"]).as_deref(), Some("true"));
    }

    #[test]
    fn the_name_of_the_cluster_can_be_set_only_when_all_nodes_know_it() {
        let needed = feature(cluster_name::KEY, false);
        assert_eq!(needed.since(), walrus_metadata::FeatureLevel(5));
    }

    #[test]
    fn a_reload_does_not_undo_what_the_metadata_says() {
        let config = Config::default();
        let mut overrides = Overrides::default();
        overrides.cluster.insert("client.idle-ms".into(), "9000".into());
        overrides.node.insert("client.idle-ms".into(), "7000".into());
        config.follow(&overrides);
        config.reload().unwrap();
        assert_eq!(config.live.idle().as_secs(), 7);
        config.follow(&Overrides::default());
        assert_eq!(config.live.idle().as_secs(), 600);
    }
}
