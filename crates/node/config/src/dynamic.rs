//! Settings in the metadata. They override flags, variables and files, and apply without a restart.
//!
//! They are configs of the cluster or of a node, under the key of the setting. Each node also
//! publishes its own values of the settings that must be equal, so that all nodes know of a
//! difference before it can delete anything.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::definition::SettingValue;
use walrus_metadata::{Metadata, NodeState, SETTINGS_CONFIG, limits::CONFIG_KEY_BYTES_MAX};
use walrus_types::NodeId;

use crate::{Config, Source, live::Layer, retention, topic::TopicConfig};

/// Whether nodes may differ in a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    /// They may.
    Node,
    /// They should not.
    Cluster,
    /// They should not, and a lower value deletes something: the greatest one applies everywhere.
    Greatest,
}

/// The settings that the metadata can have. Read them from [`Settings`], or else from `Live`.
pub const KEYS: &[(&str, Reach)] = &[
    ("bucket.upload-mib-per-second", Reach::Node),
    ("bucket.window-ms", Reach::Greatest),
    ("client.connections-max", Reach::Node),
    ("client.connections-per-ip-max", Reach::Node),
    ("client.idle-ms", Reach::Node),
    ("compaction.memory-mib", Reach::Node),
    ("compaction.mib-per-second", Reach::Node),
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
    // The search for a similar name takes as long as the name is.
    let name = &name[..name.floor_char_boundary(CONFIG_KEY_BYTES_MAX)];
    let mut config = Config::default();
    let lower = name.to_ascii_lowercase();
    let found = config.settings().iter().find_map(|one| {
        (one.key == lower || one.kafka.is_some_and(|(kafka, _)| kafka == lower)).then_some(one.key)
    });
    found.ok_or_else(|| {
        Invalid::Name(match crate::topic::entry(&lower).and_then(|entry| entry.setting) {
            Some(key) => format!("{name} is a topic config; its default is the setting {key}"),
            None => format!("{name} {}", config.unknown(Source::Default, &lower).why),
        })
    })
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
    match config.put(|one| one.key == key, Source::Cluster, value) {
        Some(Ok(())) => Ok(config.text_of(key)),
        Some(Err(problem)) => {
            Err(Invalid::Value(format!("{name} is {value:?} and {}", problem.why)))
        }
        None => Err(Invalid::Name(format!("{name} {}", config.unknown(Source::Default, key).why))),
    }
}

/// Orders the values of a limit; -1 is none.
pub fn magnitude(value: &str) -> u64 {
    value.parse().unwrap_or(u64::MAX)
}

/// What the metadata says about the settings of one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Overrides {
    pub cluster: BTreeMap<String, String>,
    pub node: BTreeMap<String, String>,
    /// Nodes of released versions publish nothing, and have no say.
    published: BTreeMap<NodeId, String>,
}

impl Overrides {
    pub fn of(metadata: &Metadata, me: NodeId) -> Self {
        // A node that is down still has its say.
        let members = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
        let published = members
            .filter_map(|(id, node)| Some((*id, node.configs.get(SETTINGS_CONFIG)?.clone())));
        Self {
            cluster: metadata.cluster_configs().clone(),
            node: metadata.node(me).map(|node| node.configs.clone()).unwrap_or_default(),
            published: published.collect(),
        }
    }

    fn layer(&self) -> Layer {
        let set = KEYS.iter().filter_map(|(key, _)| match self.node.get(*key) {
            Some(value) => Some((*key, value.clone(), Source::Node)),
            None => Some((*key, self.cluster.get(*key)?.clone(), Source::Cluster)),
        });
        set.collect()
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
        let mut disagreements = Vec::new();
        layer.extend(overrides.layer());
        let any_differs = overrides.published.values().collect::<BTreeSet<_>>().len() > 1;
        for (key, reach) in KEYS.iter().filter(|(_, reach)| any_differs && *reach != Reach::Node) {
            let values = overrides.values(key);
            if values.len() < 2 || overrides.cluster.contains_key(*key) {
                continue;
            }
            let greatest = values
                .iter()
                .max_by_key(|(value, _)| magnitude(value))
                .filter(|_| *reach == Reach::Greatest);
            if let Some((value, nodes)) =
                greatest.filter(|(_, nodes)| !nodes.contains(&self.node.id))
            {
                layer.extend(
                    nodes.first().map(|node| (*key, value.clone(), Source::OtherNode(*node))),
                );
            }
            let applies = greatest.map(|(value, _)| value.clone());
            disagreements.push(Disagreement { key, values, applies });
        }
        let config = self.with(&layer);
        Settings { topics: TopicConfig::defaults(&config), config, disagreements }
    }

    /// Applies what the metadata says about the values of `Live`. Returns whether that is new.
    pub fn follow(&self, overrides: &Overrides) -> bool {
        self.live.set_dynamic(self, overrides.layer())
    }

    /// The value for [`SETTINGS_CONFIG`]. It leaves out defaults.
    pub fn published(&self) -> String {
        let own = self.listed().into_iter().filter(|one| {
            one.value != one.default && reach(one.key).is_some_and(|it| it != Reach::Node)
        });
        let pairs = own.filter_map(|one| Some(format!("{}={}", one.key, one.value_text()?)));
        pairs.collect::<Vec<_>>().join(" ")
    }

    /// Every setting of this node. `next` is what it would start with now.
    pub fn values(&self, overrides: &Overrides, next: &Self) -> Vec<SettingValue> {
        let [running, next] = [self.with(&self.live.reloaded()).listed(), next.listed()];
        let all =
            self.under(overrides).config.listed().into_iter().zip(running.into_iter().zip(next));
        all.map(|(one, (running, next))| {
            let is_pending = running.value != next.value
                && !matches!(one.source, Source::Cluster | Source::Node);
            SettingValue {
                key: one.key.to_owned(),
                kafka_name: one.kafka.map(|(name, _)| name.to_owned()),
                value: one.value_text().unwrap_or_default(),
                source: one.source.kind().to_owned(),
                is_dynamic: reach(one.key).is_some(),
                after_restart: is_pending.then(|| next.value_text().unwrap_or_default()),
                nodes: vec![self.node.id],
            }
        })
        .collect()
    }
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
            overrides.published.extend(other.map(|it| (NodeId(2), node(it).published())));
            overrides.cluster.extend(cluster.map(|it: &str| (KEY.to_owned(), it.to_owned())));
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
