//! Configs as DescribeConfigs and CreateTopics return them: value, source and synonyms.

use std::collections::{BTreeMap, BTreeSet};

use walrus_broker::topic_config;
use walrus_config::{
    Config, KafkaEntry, KafkaKind, Source as ConfigSource, group,
    topic::{Entry, TopicConfig, all_entries},
};
use walrus_groups::GroupLimits;
use walrus_metadata::{
    Metadata, Topic,
    link::{CLIENTS, WRITER_CONFIG},
};

use super::node_configs;
use crate::{Frontend, client_metrics::subscriptions};

/// The source of a value, as Kafka defines them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// `DYNAMIC_TOPIC_CONFIG`.
    Topic,
    /// `DYNAMIC_BROKER_CONFIG`.
    NodeWhileRunning,
    /// `DYNAMIC_DEFAULT_BROKER_CONFIG`.
    AllNodesWhileRunning,
    /// `STATIC_BROKER_CONFIG`.
    Node,
    /// `DEFAULT_CONFIG`.
    Default,
    /// `DYNAMIC_BROKER_LOGGER_CONFIG`.
    Logger,
    /// `DYNAMIC_CLIENT_METRICS_CONFIG`.
    ClientMetrics,
    /// `DYNAMIC_GROUP_CONFIG`.
    Group,
}

impl Source {
    /// The source's number in the Kafka protocol.
    pub(crate) const fn code(self) -> i8 {
        match self {
            Self::Topic => 1,
            Self::NodeWhileRunning => 2,
            Self::AllNodesWhileRunning => 3,
            Self::Node => 4,
            Self::Default => 5,
            Self::Logger => 6,
            Self::ClientMetrics => 7,
            Self::Group => 8,
        }
    }
}

impl From<&ConfigSource> for Source {
    fn from(source: &ConfigSource) -> Self {
        match source {
            ConfigSource::Node => Self::NodeWhileRunning,
            ConfigSource::Cluster => Self::AllNodesWhileRunning,
            ConfigSource::Default => Self::Default,
            _ => Self::Node,
        }
    }
}

/// One config.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConfigView {
    /// Kafka's name.
    pub name: &'static str,
    /// The value that applies.
    pub value: Option<String>,
    /// Whether AlterConfigs rejects changes.
    pub read_only: bool,
    /// The source of `value`.
    pub source: Source,
    /// Its type's number in the Kafka protocol.
    pub kind: i8,
    /// Its description.
    pub doc: &'static str,
    /// All values that are configured for it, highest precedence first.
    pub synonyms: Vec<Synonym>,
}

/// A value that is configured for a config, possibly under another name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Synonym {
    /// The name in this source, for example `log.retention.ms` for `retention.ms`.
    pub name: &'static str,
    /// The value in this source.
    pub value: Option<String>,
    pub source: Source,
}

/// Broker configs with a fixed value, which tools look for.
const FIXED: &[(&str, KafkaKind, &str, &str)] = &[
    (
        "inter.broker.protocol.version",
        KafkaKind::String,
        "4.3-IV0",
        "Tells tools which requests they can send; brokers do not use it between themselves",
    ),
    ("process.roles", KafkaKind::List, "broker,controller", "Every node has both roles"),
];

/// All configs of a topic, by name. `set` are those that the topic sets itself.
pub(crate) fn of_topic(
    frontend: &Frontend,
    name: &str,
    set: &BTreeMap<String, String>,
) -> Vec<ConfigView> {
    let settings = frontend.broker.settings();
    let inherited = topic_config::inherited(name, set, &settings.topics);
    let built_in = TopicConfig::defaults(&Config::default());
    let is_exempt = inherited != settings.topics;
    topic_entries(Levels { set, node: &inherited, built_in: &built_in }, |entry| {
        if is_exempt && entry.default(&inherited) != entry.default(&settings.topics) {
            return Vec::new();
        }
        let given = entry.setting.and_then(|key| settings.given_defaults.get(key));
        given.into_iter().flatten().map(|(value, source)| (value.clone(), source.into())).collect()
    })
}

/// All configs of a group. `set` are its own.
pub(super) fn of_group(usual: GroupLimits, set: &BTreeMap<String, String>) -> Vec<ConfigView> {
    let mut config = group::GroupConfig::new(usual, set);
    let views = config.entries().into_iter().map(|entry| {
        let value = Some(entry.value());
        let source = if set.contains_key(entry.name) { Source::Group } else { Source::Default };
        ConfigView {
            name: entry.name,
            synonyms: vec![Synonym { name: entry.name, value: value.clone(), source }],
            value,
            read_only: false,
            source,
            kind: entry.kind.code(),
            doc: entry.doc,
        }
    });
    views.collect()
}

/// All configs of a subscription to the metrics of clients. `set` are its own.
pub(super) fn of_subscription(set: &BTreeMap<String, String>) -> Vec<ConfigView> {
    let interval = subscriptions::INTERVAL_MS.to_string();
    let entries = [
        (
            subscriptions::METRICS,
            KafkaKind::List,
            "",
            "Beginnings of the names of metrics, or * for all",
        ),
        (subscriptions::INTERVAL, KafkaKind::Int, &interval, "Milliseconds between two pushes"),
        (
            subscriptions::MATCH,
            KafkaKind::List,
            "",
            "Patterns that a client has to match, as SELECTOR=PATTERN",
        ),
    ];
    let views = entries.map(|(name, kind, default, doc)| {
        let value = Some(set.get(name).map_or(default, String::as_str).to_owned());
        let source = if set.contains_key(name) { Source::ClientMetrics } else { Source::Default };
        let synonyms = vec![Synonym { name, value: value.clone(), source }];
        ConfigView { name, value, read_only: false, source, kind: kind.code(), doc, synonyms }
    });
    views.into()
}

/// The sources of topic configs, highest precedence first.
#[derive(Debug, Clone, Copy)]
struct Levels<'a> {
    set: &'a BTreeMap<String, String>,
    node: &'a TopicConfig,
    built_in: &'a TopicConfig,
}

/// `given_defaults` returns the values of the broker config behind an entry, highest precedence first.
fn topic_entries(
    levels: Levels<'_>,
    given_defaults: impl Fn(&Entry) -> Vec<(String, Source)>,
) -> Vec<ConfigView> {
    let Levels { set, node, built_in } = levels;
    let entries =
        all_entries().filter(|entry| !entry.is_of_some_versions || set.contains_key(entry.name));
    let entries = entries.map(|entry| {
        let broker_name = entry.broker.unwrap_or(entry.name);
        let synonym = |name, value, source| Synonym { name, value: Some(value), source };
        let value = entry.value(set, node);
        let mut synonyms = Vec::new();
        if set.contains_key(entry.name) {
            synonyms.push(synonym(entry.name, value.clone(), Source::Topic));
        }
        for (default, source) in given_defaults(entry) {
            synonyms.push(synonym(broker_name, default, source));
        }
        synonyms.push(synonym(broker_name, entry.default(built_in), Source::Default));
        ConfigView {
            name: entry.name,
            value: Some(value),
            read_only: entry.is_read_only(),
            source: synonyms[0].source,
            kind: entry.kind.code(),
            doc: entry.doc,
            synonyms,
        }
    });
    entries.collect()
}

/// The dynamic configs that are set for all brokers.
pub(super) fn of_all_nodes(cluster: &BTreeMap<String, String>) -> Vec<ConfigView> {
    let mut all = of_node(&Config::default(), &BTreeMap::new(), cluster);
    all.retain(|entry| entry.source == Source::AllNodesWhileRunning);
    for entry in &mut all {
        entry.synonyms.truncate(1);
    }
    all
}

/// All configs of this broker: its settings that Kafka has too, dynamic configs (`own` for this
/// broker, `cluster` for all), and fixed values.
pub(super) fn of_node(
    config: &Config,
    own: &BTreeMap<String, String>,
    cluster: &BTreeMap<String, String>,
) -> Vec<ConfigView> {
    let mut shown: Vec<ConfigView> =
        config.kafka_entries().into_iter().map(|entry| of_process(entry, own, cluster)).collect();
    for setting in node_configs::all(&TopicConfig::defaults(config)) {
        let mut synonyms = dynamic(setting.name, setting.name, own, cluster);
        let value = setting.default.clone();
        if value.is_some() || synonyms.is_empty() {
            synonyms.push(Synonym { name: setting.name, value, source: Source::Default });
        }
        shown.push(node_entry(setting, synonyms));
    }
    let id = ("broker.id", KafkaKind::Int, config.node.id.0.to_string(), "The same as node.id");
    let fixed = FIXED.iter().map(|(name, kind, value, doc)| (*name, *kind, (*value).into(), *doc));
    for (name, kind, value, doc) in fixed.chain([id]) {
        shown.push(fixed_entry(name, kind, value, doc));
    }
    // Settings come first, so they win over other entries of the same name.
    let mut seen = BTreeSet::new();
    shown.retain(|entry| seen.insert(entry.name));
    shown.sort_by_key(|entry| entry.name);
    shown
}

/// A setting of the node.
fn of_process(
    entry: KafkaEntry,
    own: &BTreeMap<String, String>,
    cluster: &BTreeMap<String, String>,
) -> ConfigView {
    let is_set = entry.source != ConfigSource::Default;
    let synonym =
        |value: &Option<String>, source| Synonym { name: entry.name, value: value.clone(), source };
    let mut synonyms = dynamic(entry.name, entry.key, own, cluster);
    if is_set {
        synonyms.push(synonym(&entry.value, Source::Node));
    }
    // `listeners` and `advertised.listeners` combine several settings and have no default.
    if !is_set || entry.default.is_some() {
        let value = if is_set { &entry.default } else { &entry.value };
        synonyms.push(synonym(value, Source::Default));
    }
    ConfigView {
        name: entry.name,
        value: synonyms[0].value.clone(),
        read_only: entry.read_only,
        source: synonyms[0].source,
        kind: entry.kind.code(),
        doc: entry.documentation,
        synonyms,
    }
}

/// The dynamic values of a config; that of this broker has precedence.
fn dynamic(
    name: &'static str,
    key: &str,
    own: &BTreeMap<String, String>,
    cluster: &BTreeMap<String, String>,
) -> Vec<Synonym> {
    let levels = [(own, Source::NodeWhileRunning), (cluster, Source::AllNodesWhileRunning)];
    let set = levels.into_iter().filter_map(|(set, source)| {
        Some(Synonym { name, value: Some(set.get(key)?.clone()), source })
    });
    set.collect()
}

fn node_entry(of: node_configs::OtherNodeConfig, synonyms: Vec<Synonym>) -> ConfigView {
    ConfigView {
        name: of.name,
        value: synonyms[0].value.clone(),
        read_only: of.read_only,
        source: synonyms[0].source,
        kind: of.kind.code(),
        doc: of.doc,
        synonyms,
    }
}

/// Who writes a topic. It has no value for a mirror whose link has not reached its source yet.
pub(super) fn writer(metadata: &Metadata, topic: &Topic) -> ConfigView {
    // During a promotion the link writes each partition until that has caught up.
    let is_written_by_link = topic.mirrored_by().is_some() || topic.has_mirror();
    let value = match topic.linked() {
        Some(linked) if is_written_by_link => {
            metadata.link(&linked.link).and_then(|link| link.cluster.clone())
        }
        _ => Some(CLIENTS.to_owned()),
    };
    let doc = "Who writes the topic: clients, or a link from the cluster with this id";
    ConfigView {
        value,
        synonyms: Vec::new(),
        ..fixed_entry(WRITER_CONFIG, KafkaKind::String, String::new(), doc)
    }
}

/// One of the documents for the links of other clusters.
pub(super) fn document(name: &'static str, json: String) -> ConfigView {
    let doc = "What a link of another Walrus cluster needs to know about this one";
    ConfigView {
        value: Some(json),
        synonyms: Vec::new(),
        ..fixed_entry(name, KafkaKind::String, String::new(), doc)
    }
}

pub(super) fn fixed_entry(
    name: &'static str,
    kind: KafkaKind,
    value: String,
    doc: &'static str,
) -> ConfigView {
    let synonym = Synonym { name, value: Some(value.clone()), source: Source::Default };
    ConfigView {
        name,
        value: Some(value),
        read_only: true,
        source: Source::Default,
        kind: kind.code(),
        doc,
        synonyms: vec![synonym],
    }
}

#[cfg(test)]
mod tests {
    use walrus_config::topic::ENTRIES;

    use super::*;

    fn shown(set: &[(&str, &str)], settings: &[&str]) -> BTreeMap<&'static str, ConfigView> {
        let set = set.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let built_in = TopicConfig::defaults(&Config::default());
        let node = TopicConfig { retention_ms: 42, ..built_in.clone() };
        let levels = Levels { set: &set.collect(), node: &node, built_in: &built_in };
        let entries = topic_entries(levels, |entry| {
            let is_given = entry.setting.is_some_and(|key| settings.contains(&key));
            if is_given { vec![(entry.default(&node), Source::Node)] } else { Vec::new() }
        });
        entries.into_iter().map(|entry| (entry.name, entry)).collect()
    }

    #[test]
    fn every_config_has_a_value_a_type_and_documentation() {
        let all = shown(&[], &[]);
        let always = ENTRIES.iter().filter(|entry| !entry.is_of_some_versions);
        assert_eq!(all.len(), always.count());
        for entry in all.values() {
            assert!(entry.value.is_some() && !entry.doc.is_empty(), "{entry:?}");
            assert!((1..=9).contains(&entry.kind), "{entry:?}");
        }
    }

    #[test]
    fn the_source_is_the_level_that_set_the_value() {
        let retention = |set: &[(&str, &str)], settings: &[&str]| {
            let entry = shown(set, settings).remove("retention.ms").unwrap();
            let synonyms: Vec<_> =
                entry.synonyms.iter().map(|synonym| (synonym.name, synonym.source)).collect();
            assert_eq!(entry.source, synonyms[0].1);
            (entry.value.unwrap(), synonyms)
        };
        let topic = ("retention.ms", Source::Topic);
        let node = ("log.retention.ms", Source::Node);
        let default = ("log.retention.ms", Source::Default);
        let settings = &["topics.retention-ms"][..];
        let set = &[("retention.ms", "7")][..];
        assert_eq!(retention(&[], settings), ("42".into(), vec![node, default]));
        assert_eq!(retention(set, settings), ("7".into(), vec![topic, node, default]));
        assert_eq!(retention(set, &[]), ("7".into(), vec![topic, default]));
    }

    #[test]
    fn what_a_topic_inherits_is_a_setting_of_that_name() {
        let config = Config::default();
        let settings = config.kafka_entries();
        for entry in ENTRIES {
            let (Some(key), Some(name)) = (entry.setting, entry.broker) else { continue };
            let setting = settings.iter().find(|setting| setting.key == key);
            assert_eq!(setting.map(|setting| setting.name), Some(name), "{}", entry.name);
        }
    }

    #[test]
    fn a_node_returns_the_configs_that_tools_need_once_each() {
        let nothing = BTreeMap::new();
        let all = of_node(&Config::default(), &nothing, &nothing);
        assert!(all.windows(2).all(|pair| pair[0].name < pair[1].name));
        for name in [
            "inter.broker.protocol.version",
            "delete.topic.enable",
            "broker.id",
            "log.dirs",
            "log.cleanup.policy",
            "compression.type",
            "log.message.timestamp.type",
        ] {
            let entry = all.iter().find(|entry| entry.name == name);
            assert!(entry.is_some_and(|entry| entry.value.is_some()), "{name}");
        }
        assert!(all.iter().all(|entry| !entry.doc.is_empty()));
    }

    #[test]
    fn a_node_s_own_config_overrides_the_cluster_s() {
        let rate = "leader.replication.throttled.rate";
        let set = |value: &str| BTreeMap::from([(rate.to_owned(), value.to_owned())]);
        let nothing = BTreeMap::new();
        for (own, cluster, expected) in [
            (&nothing, &nothing, (None, Source::Default)),
            (&nothing, &set("7"), (Some("7"), Source::AllNodesWhileRunning)),
            (&set("8"), &set("7"), (Some("8"), Source::NodeWhileRunning)),
        ] {
            let all = of_node(&Config::default(), own, cluster);
            let entry = all.iter().find(|entry| entry.name == rate).unwrap();
            assert_eq!((entry.value.as_deref(), entry.source), expected);
            assert!(!entry.read_only);
            assert_eq!(of_all_nodes(cluster).len(), cluster.len());
        }
    }
}
