//! Settings in the metadata. They override flags, variables and files, and apply without a restart.
//!
//! They are configs of the cluster or of a node, under the key of the setting. Each node also
//! publishes its own values of the settings that must be equal, so that all nodes know of a
//! difference before it can delete anything.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::definition::SettingValue;
use walrus_metadata::{Metadata, NodeState, SETTINGS_CONFIG, limits::CONFIG_KEY_BYTES_MAX};
use walrus_types::NodeId;

use crate::{Config, Source, live::Layer, load::Listed, retention, topic::TopicConfig};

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
}

/// The settings that the metadata can have. Read them from [`Settings`], or else from `Live`.
pub const KEYS: &[(&str, Reach)] = &[
    ("balance.enabled", Reach::Cluster),
    ("bucket.upload-mib-per-second", Reach::Node),
    ("bucket.window-ms", Reach::Greatest),
    ("client.connections-max", Reach::Node),
    ("client.connections-per-ip-max", Reach::Node),
    ("client.idle-ms", Reach::Node),
    ("compaction.memory-mib", Reach::Node),
    ("compaction.mib-per-second", Reach::Node),
    ("compaction.threads", Reach::Node),
    ("groups.consumer-heartbeat-ms", Reach::Cluster),
    ("groups.consumer-session-ms", Reach::Cluster),
    ("groups.dead-letter-auto-create", Reach::Cluster),
    ("groups.initial-delay-ms", Reach::Cluster),
    ("groups.members-max", Reach::Cluster),
    ("groups.retention-minutes", Reach::Greatest),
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
    ("topics.message-bytes-max", Reach::Cluster),
    ("topics.min-insync-replicas", Reach::Cluster),
    ("topics.partitions", Reach::Cluster),
    ("topics.replication-factor", Reach::Cluster),
    ("topics.retention-bytes", Reach::Greatest),
    ("topics.retention-generations", Reach::Greatest),
    ("topics.retention-ms", Reach::Greatest),
    ("transactions.id-expiration-ms", Reach::Greatest),
];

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
    if let Some(key) = crate::topic::entry(&lower).and_then(|entry| entry.setting) {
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
        Some(Reach::Cluster | Reach::Greatest) if is_for_one_node => Err(Invalid::Name(format!(
            "{key} must be equal on all nodes: set it for the cluster, not for one node"
        ))),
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

/// What the metadata says about the settings of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Overrides {
    pub cluster: BTreeMap<String, String>,
    pub node: BTreeMap<String, String>,
    /// The result of [`Config::published`] on each node. Nodes of released versions publish
    /// nothing, so their values do not count.
    published: BTreeMap<NodeId, String>,
}

impl Overrides {
    pub fn of(metadata: &Metadata, me: NodeId) -> Self {
        let mut published = BTreeMap::new();
        for (id, node) in metadata.nodes() {
            // The values of a node that is down still count, because it may return.
            if node.state != NodeState::Removed
                && let Some(text) = node.configs.get(SETTINGS_CONFIG)
            {
                published.insert(*id, text.clone());
            }
        }
        Self {
            cluster: metadata.cluster_configs().clone(),
            node: metadata.node(me).map(|node| node.configs.clone()).unwrap_or_default(),
            published,
        }
    }

    /// The settings that the metadata has. A value for the node overrides one for the cluster.
    fn layer(&self) -> Layer {
        let mut layer = Layer::new();
        for &(key, _) in KEYS {
            if let Some(value) = self.node.get(key) {
                layer.push((key, value.clone(), Source::Node));
            } else if let Some(value) = self.cluster.get(key) {
                layer.push((key, value.clone(), Source::Cluster));
            }
        }
        layer
    }

    /// The settings in which the nodes differ, although they should not.
    fn disagreements(&self) -> Vec<Disagreement> {
        let mut disagreements = Vec::new();
        // Usually all nodes publish the same text, and no setting has to be looked up.
        let texts: BTreeSet<&String> = self.published.values().collect();
        if texts.len() < 2 {
            return disagreements;
        }
        for &(key, reach) in KEYS {
            // A value for the cluster overrides those of all nodes.
            if reach == Reach::Node || self.cluster.contains_key(key) {
                continue;
            }
            let values = self.values(key);
            if values.len() < 2 {
                continue;
            }
            let applies = match reach {
                Reach::Greatest => values.keys().max_by_key(|value| magnitude(value)).cloned(),
                Reach::Cluster | Reach::Node => None,
            };
            disagreements.push(Disagreement { key, values, applies });
        }
        disagreements
    }

    /// Each published value of a setting, with the nodes that have it.
    fn values(&self, key: &str) -> BTreeMap<String, BTreeSet<NodeId>> {
        let mut values = BTreeMap::<_, BTreeSet<_>>::new();
        let default = Config::default().text_of(key);
        for (node, text) in &self.published {
            let own = text.split(' ').find_map(|pair| pair.strip_prefix(key)?.strip_prefix('='));
            values.entry(own.unwrap_or(&default).to_owned()).or_default().insert(*node);
        }
        values
    }
}

/// A setting that must be equal on all nodes, and is not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Disagreement {
    pub key: &'static str,
    pub values: BTreeMap<String, BTreeSet<NodeId>>,
    /// The value that all nodes use; `None` if each uses its own.
    pub applies: Option<String>,
}

impl Disagreement {
    /// The value that the node `me` has to take from another node, and the first node that has it.
    fn foreign_value(&self, me: NodeId) -> Option<(&String, NodeId)> {
        let (value, nodes) = self.values.get_key_value(self.applies.as_ref()?)?;
        if nodes.contains(&me) {
            return None;
        }
        Some((value, *nodes.first()?))
    }
}

/// The settings that apply to a node.
#[derive(Debug)]
pub struct Settings {
    pub config: Config,
    /// The configs of a topic that has none of its own.
    pub topics: TopicConfig,
    pub disagreements: Vec<Disagreement>,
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
        Settings { topics: TopicConfig::defaults(&config), config, disagreements }
    }

    /// Applies what the metadata says about the values of `Live`. Returns whether that is new.
    pub fn follow(&self, overrides: &Overrides) -> bool {
        self.live.set_dynamic(self, overrides.layer())
    }

    /// The value for [`SETTINGS_CONFIG`]: `key=value` for each setting that must be equal on all
    /// nodes. It leaves out defaults.
    pub fn published(&self) -> String {
        let mut pairs = Vec::new();
        for setting in self.listed() {
            let must_be_equal =
                matches!(reach(setting.key), Some(Reach::Cluster | Reach::Greatest));
            if must_be_equal
                && setting.value != setting.default
                && let Some(value) = setting.value_text()
            {
                pairs.push(format!("{}={value}", setting.key));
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

    const KEY: &str = "topics.retention-ms";

    #[test]
    fn every_dynamic_setting_takes_its_own_default() {
        for (key, _) in KEYS {
            let default = Config::default().text_of(key);
            assert_eq!(read(key, key, &default), Ok(default));
        }
    }

    #[test]
    fn the_cluster_decides_a_retention_and_else_the_longest_one_applies() {
        for (own, other, cluster, applies, differs) in [
            ("5s", Some("7d"), None, 604_800_000, true),
            ("5s", Some("-1"), None, -1, true),
            ("9s", Some("10s"), None, 10_000, true),
            ("5s", Some("1s"), None, 5_000, true),
            ("5s", Some("5000"), None, 5_000, false),
            ("5s", None, None, 5_000, false),
            ("5s", Some("7d"), Some("1000"), 1_000, false),
        ] {
            let node = |value: &str| {
                Config::default().with(&[(KEY, value.to_owned(), Source::Flag("--x"))])
            };
            let mut overrides = Overrides::default();
            overrides.published.insert(NodeId(1), node(own).published());
            if let Some(other) = other {
                overrides.published.insert(NodeId(2), node(other).published());
            }
            if let Some(cluster) = cluster {
                overrides.cluster.insert(KEY.to_owned(), String::from(cluster));
            }
            let Settings { topics, disagreements, .. } = node(own).under(&overrides);
            assert_eq!(
                (topics.retention_ms, !disagreements.is_empty()),
                (applies, differs),
                "{own} {other:?}"
            );
        }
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
