//! Computes the config changes of a request from the configs that are set now. Pure.

use std::collections::{BTreeMap, BTreeSet};

use walrus_broker::disks::CORDON_CONFIG;
use walrus_config::{
    Config, ConfigError, KafkaKind, Problem,
    dynamic::{self, Overrides},
    group,
    topic::{ConfigRefusal, TopicConfig, entry, list},
};
use walrus_groups::GROUP_NAME_BYTES_MAX;
use walrus_metadata::{Feature, Metadata};
use walrus_types::NodeId;
use walrus_wire::kafka_protocol::error::ResponseError;

use super::node_configs;
use crate::{
    api::topics::check_letters_name,
    api::topics::{check_config, check_together},
    client_metrics::subscriptions::{self, SUBSCRIPTIONS_MAX},
    codes::Refusal,
};

/// The configs that a resource sets.
pub(crate) type Set = BTreeMap<String, String>;

/// New values; `None` removes a config.
pub(crate) type Changes = Vec<(String, Option<String>)>;

/// The rules for valid configs.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rules<'a> {
    /// Topic configs. A list that the topic does not set starts from its default.
    Topic(&'a Metadata, &'a TopicConfig),
    /// Dynamic configs of one broker or of all.
    Node(&'a Metadata, &'a Config, Option<NodeId>),
    /// Configs of this group, over these defaults.
    Group(&'a Metadata, &'a str, &'a Config),
    /// Configs of this subscription to the metrics of clients.
    ClientMetrics(&'a Metadata, &'a str),
}

impl Rules<'_> {
    /// Checks a value and returns it as it is stored.
    fn check(self, name: &str, value: &str) -> Result<String, Refusal> {
        match self {
            Self::Topic(metadata, _) => check_config(metadata, name, value),
            Self::Node(metadata, _, node) => {
                let value = node_configs::check(name, value)?;
                if let Some(feature) = node_configs::feature(name, node.is_some()) {
                    check_level(metadata, feature, name)?;
                }
                Ok(value)
            }
            Self::Group(_, id, _) if !(1..=GROUP_NAME_BYTES_MAX).contains(&id.len()) => {
                Err(Refusal::invalid(format!("a group ID has 1 to {GROUP_NAME_BYTES_MAX} bytes")))
            }
            Self::Group(metadata, _, config) => {
                check_level(metadata, Feature::Settings, name)?;
                if name == group::DEAD_LETTER_TOPIC && !value.trim().is_empty() {
                    check_letters_name(config, value.trim())?;
                }
                group::check(name, value)
                    .map_err(|why| Refusal::new(ResponseError::InvalidConfig, why.to_string()))
            }
            Self::ClientMetrics(metadata, subscription) => {
                check_level(metadata, Feature::ClientMetrics, name)?;
                let all = subscriptions::all(metadata);
                if all.len() >= SUBSCRIPTIONS_MAX && !all.contains_key(subscription) {
                    let why = format!(
                        "a cluster has {SUBSCRIPTIONS_MAX} subscriptions at most: delete one"
                    );
                    return Err(Refusal::new(ResponseError::PolicyViolation, why));
                }
                subscriptions::check(name, value)
            }
        }
    }

    /// Returns the changes, if the configs fit together after them.
    fn check_all(self, set: &Set, changes: Changes) -> Result<Changes, Refusal> {
        let mut after = set.clone();
        for (name, value) in changes.iter().cloned() {
            after.remove(&name);
            after.extend(value.map(|value| (name, value)));
        }
        let refuse = |why: String| Err(Refusal::new(ResponseError::InvalidConfig, why));
        match self {
            Self::Topic(metadata, defaults) => check_together(metadata, defaults, &after)?,
            Self::Node(metadata, config, node) => check_settings(metadata, config, node, &changes)?,
            Self::Group(.., config) if !group::fit_together(config.groups.limits(), &after) => {
                return refuse(
                    "each heartbeat.interval.ms must be below its session.timeout.ms".into(),
                );
            }
            Self::Group(..) | Self::ClientMetrics(..) => {}
        }
        Ok(changes)
    }

    fn stored_name(self, name: &str) -> &str {
        if let Self::Node(..) = self {
            node_configs::stored_name(name).unwrap_or(name)
        } else {
            name
        }
    }

    /// The current entries of a list.
    fn words(self, set: &Set, name: &str) -> Result<Vec<String>, Refusal> {
        let own_words =
            || list(set.get(name).map_or("", String::as_str)).map(str::to_owned).collect();
        match (self, entry(name)) {
            (Self::Topic(_, defaults), Some(entry)) if entry.kind == KafkaKind::List => {
                Ok(list(&entry.value(set, defaults)).map(str::to_owned).collect())
            }
            (Self::Node(metadata, config, _), _) if name == dynamic::CLEANUP_POLICY => {
                let stored = set.get(name).or_else(|| metadata.cluster_configs().get(name));
                let policy = stored.cloned().unwrap_or_else(|| config.text_of(name));
                Ok(list(&policy).map(str::to_owned).collect())
            }
            (Self::Topic(..), None) => Err(Refusal::from(&ConfigRefusal::Unknown(name.into()))),
            (Self::ClientMetrics(..), _) if name != subscriptions::INTERVAL => Ok(own_words()),
            (Self::Node(..), _) if name == CORDON_CONFIG => Ok(own_words()),
            (Self::Topic(..), Some(_))
            | (Self::Node(..) | Self::Group(..) | Self::ClientMetrics(..), _) => Err(Refusal::new(
                ResponseError::InvalidConfig,
                format!("Can't append to or subtract from {name} because its type is not LIST."),
            )),
        }
    }
}

/// Checks that the settings fit each other and the topics after these changes.
fn check_settings(
    metadata: &Metadata,
    config: &Config,
    node: Option<NodeId>,
    changes: &Changes,
) -> Result<(), Refusal> {
    let refuse = |why: String| Err(Refusal::new(ResponseError::InvalidConfig, why));
    let mut overrides = Overrides::of(metadata, node.unwrap_or(config.node.id));
    let was_compacted = config.under(&overrides).topics.cleanup.compact;
    for (key, value) in changes {
        overrides.change(node, key, value.as_deref());
    }
    let after = config.under(&overrides);
    let changes_settings = changes.iter().any(|(key, _)| dynamic::reach(key).is_some());
    if changes_settings
        && let Err(ConfigError::Refused(problems)) = after.config.check()
        && let Some(Problem { key, why, .. }) =
            problems.iter().find(|problem| dynamic::reach(&problem.key).is_some())
    {
        return refuse(format!("{key} {why}"));
    }
    if after.topics.cleanup.compact && !was_compacted {
        for topic in metadata.topics() {
            let config = after.topics.with(topic.configs());
            if config.is_tiered && config.cleanup.compact {
                return refuse(format!(
                    "the tiered topic {} would inherit compact, and cannot be compacted: give it cleanup.policy=delete first",
                    topic.name
                ));
            }
        }
    }
    Ok(())
}

fn check_level(metadata: &Metadata, feature: Feature, name: &str) -> Result<(), Refusal> {
    if metadata.features().allows(feature) {
        return Ok(());
    }
    Err(Refusal::invalid(format!(
        "setting {name} here needs a finished upgrade, because older nodes would ignore it: see walrusctl cluster features"
    )))
}

/// What an incremental change does with a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Set,
    Delete,
    Append,
    Subtract,
    /// A code that Kafka does not define. It is rejected in its turn, after the configs before it.
    Unknown(i8),
}

impl Operation {
    /// Reads the code of IncrementalAlterConfigs.
    pub(super) const fn from_code(code: i8) -> Self {
        match code {
            0 => Self::Set,
            1 => Self::Delete,
            2 => Self::Append,
            3 => Self::Subtract,
            other => Self::Unknown(other),
        }
    }
}

/// AlterConfigs: sets the given configs and removes all others.
pub(crate) fn replace<'a>(
    set: &Set,
    rules: Rules<'_>,
    given: impl Iterator<Item = (&'a str, Option<&'a str>)>,
) -> Result<Changes, Refusal> {
    let mut changes: BTreeMap<String, Option<String>> =
        set.keys().map(|name| (name.clone(), None)).collect();
    let mut seen = BTreeSet::new();
    for (name, value) in given {
        let name = rules.stored_name(name);
        once(&mut seen, name)?;
        let value = rules.check(name, some(name, value)?)?;
        changes.insert(name.to_owned(), Some(value));
    }
    rules.check_all(set, changes.into_iter().collect())
}

/// IncrementalAlterConfigs: changes the given configs only.
pub(crate) fn alter<'a>(
    set: &Set,
    rules: Rules<'_>,
    given: impl Iterator<Item = (&'a str, Operation, Option<&'a str>)>,
) -> Result<Changes, Refusal> {
    let mut changes = Changes::new();
    let mut seen = BTreeSet::new();
    for (name, operation, value) in given {
        let name = rules.stored_name(name);
        once(&mut seen, name)?;
        let value = match operation {
            // As in Kafka, deleting a config that is not set succeeds, even with an unknown name.
            Operation::Delete if !set.contains_key(name) => continue,
            Operation::Delete => None,
            Operation::Set => Some(some(name, value)?.to_owned()),
            Operation::Append => {
                let more = some(name, value)?;
                let mut words = rules.words(set, name)?;
                for word in list(more) {
                    if !words.iter().any(|known| known == word) {
                        words.push(word.to_owned());
                    }
                }
                Some(words.join(","))
            }
            Operation::Subtract => {
                let gone: Vec<&str> = list(some(name, value)?).collect();
                let mut words = rules.words(set, name)?;
                words.retain(|word| !gone.contains(&word.as_str()));
                Some(words.join(","))
            }
            Operation::Unknown(code) => {
                return Err(Refusal::invalid(format!(
                    "unknown config operation {code}: use 0 (set), 1 (delete), 2 (append) or 3 \
                     (subtract)"
                )));
            }
        };
        let value = value.map(|value| rules.check(name, &value)).transpose()?;
        changes.push((name.to_owned(), value));
    }
    rules.check_all(set, changes)
}

fn once<'a>(seen: &mut BTreeSet<&'a str>, name: &'a str) -> Result<(), Refusal> {
    let first = seen.insert(name);
    first.then_some(()).ok_or_else(|| Refusal::invalid("Error due to duplicate config keys"))
}

fn some<'a>(name: &str, value: Option<&'a str>) -> Result<&'a str, Refusal> {
    value.ok_or_else(|| Refusal::invalid(format!("Null value not supported for: {name}")))
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Command, ConfigResource, SetConfigs};
    use walrus_testing::cluster::TestCluster;

    use super::*;

    fn changes(expected: &[(&str, Option<&str>)]) -> Changes {
        let owned =
            |(name, value): &(&str, Option<&str>)| ((*name).to_owned(), value.map(str::to_owned));
        expected.iter().map(owned).collect()
    }

    type Pairs<'a> = &'a [(&'a str, Option<&'a str>)];
    type Expected<'a> = Result<Pairs<'a>, ResponseError>;

    #[test]
    fn a_replacement_removes_all_other_configs() {
        use ResponseError::{InvalidConfig, InvalidRequest};
        let set =
            Set::from([("retention.ms".into(), "1".into()), ("segment.ms".into(), "2".into())]);
        let cases: &[(Pairs<'_>, Expected<'_>)] = &[
            (&[], Ok(&[("retention.ms", None), ("segment.ms", None)])),
            (
                &[("retention.ms", Some(" 3 "))],
                Ok(&[("retention.ms", Some("3")), ("segment.ms", None)]),
            ),
            (
                &[("min.insync.replicas", Some("1")), ("segment.ms", Some("2"))],
                Ok(&[
                    ("min.insync.replicas", Some("1")),
                    ("retention.ms", None),
                    ("segment.ms", Some("2")),
                ]),
            ),
            (&[("retention.ms", None)], Err(InvalidRequest)),
            (&[("segment.ms", Some("1")), ("segment.ms", Some("2"))], Err(InvalidRequest)),
            (&[("retention.ms", Some("x"))], Err(InvalidConfig)),
            (&[("no.such", Some("x"))], Err(InvalidConfig)),
        ];
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[]).upgraded();
        let defaults = TopicConfig::defaults(&Config::default());
        let rules = Rules::Topic(&metadata, &defaults);
        for (given, expected) in cases {
            let replaced = replace(&set, rules, given.iter().copied());
            let replaced = replaced.map_err(|refusal| refusal.code);
            assert_eq!(replaced, expected.map(changes), "{given:?}");
        }
    }

    #[test]
    fn an_incremental_change_keeps_other_configs() {
        use ResponseError::{InvalidConfig, InvalidRequest};
        const SET: i8 = 0;
        const DELETE: i8 = 1;
        const APPEND: i8 = 2;
        const SUBTRACT: i8 = 3;
        let set = Set::from([("retention.ms".into(), "1".into())]);
        let TestCluster { metadata, .. } = TestCluster::with_topics(&[]).upgraded();
        let defaults = TopicConfig::defaults(&Config::default());
        let rules = Rules::Topic(&metadata, &defaults);
        type Given<'a> = (&'a str, i8, Option<&'a str>);
        let cases: &[(&[Given<'_>], Expected<'_>)] = &[
            (&[], Ok(&[])),
            (&[("retention.ms", SET, Some("3 "))], Ok(&[("retention.ms", Some("3"))])),
            (&[("retention.ms", DELETE, None)], Ok(&[("retention.ms", None)])),
            (&[("retention.ms", DELETE, Some("x"))], Ok(&[("retention.ms", None)])),
            (&[("segment.ms", DELETE, None)], Ok(&[])),
            (&[("no.such", DELETE, None)], Ok(&[])),
            (
                &[("segment.ms", SET, Some("1")), ("retention.ms", DELETE, None)],
                Ok(&[("segment.ms", Some("1")), ("retention.ms", None)]),
            ),
            (
                &[("cleanup.policy", APPEND, Some("delete"))],
                Ok(&[("cleanup.policy", Some("delete"))]),
            ),
            (
                &[("cleanup.policy", APPEND, Some("compact"))],
                Ok(&[("cleanup.policy", Some("delete,compact"))]),
            ),
            (&[("cleanup.policy", APPEND, Some("keep"))], Err(InvalidConfig)),
            (
                &[("cleanup.policy", SUBTRACT, Some("compact"))],
                Ok(&[("cleanup.policy", Some("delete"))]),
            ),
            (&[("cleanup.policy", SUBTRACT, Some("delete"))], Ok(&[("cleanup.policy", Some(""))])),
            (&[("retention.ms", APPEND, Some("3"))], Err(InvalidConfig)),
            (&[("retention.ms", SUBTRACT, Some("3"))], Err(InvalidConfig)),
            (&[("no.such", APPEND, Some("3"))], Err(InvalidConfig)),
            (&[("retention.ms", SET, None)], Err(InvalidRequest)),
            (&[("cleanup.policy", APPEND, None)], Err(InvalidRequest)),
            (&[("retention.ms", 4, Some("3"))], Err(InvalidRequest)),
            (&[("retention.ms", -1, Some("3"))], Err(InvalidRequest)),
            (
                &[("retention.ms", SET, Some("3")), ("retention.ms", DELETE, None)],
                Err(InvalidRequest),
            ),
        ];
        for (given, expected) in cases {
            let operations =
                given.iter().map(|&(name, code, value)| (name, Operation::from_code(code), value));
            let altered = alter(&set, rules, operations).map_err(|refusal| refusal.code);
            assert_eq!(altered, expected.map(changes), "{given:?}");
        }
    }

    #[test]
    fn configs_that_older_nodes_do_not_support_are_refused_during_an_upgrade() {
        let defaults = TopicConfig::defaults(&Config::default());
        let before = TestCluster::with_topics(&[]).metadata;
        let after = TestCluster::with_topics(&[]).upgraded().metadata;
        for (name, value, waits) in [
            ("cleanup.policy", "compact", true),
            ("max.message.bytes", "100000000", true),
            ("cleanup.policy", "delete", false),
            ("flush.ms", "1", false),
        ] {
            let set = |metadata| {
                let rules = Rules::Topic(metadata, &defaults);
                alter(&Set::new(), rules, [(name, Operation::Set, Some(value))].into_iter())
            };
            assert_eq!(set(&before).is_err(), waits, "{name}={value}");
            assert!(set(&after).is_ok(), "{name}={value}");
        }
    }

    #[test]
    fn defaults_that_older_nodes_would_ignore_wait_for_the_end_of_the_upgrade() {
        let config = Config::default();
        let mut before = TestCluster::with_topics(&[]);
        let level = vec![(walrus_metadata::features::CONFIG.to_owned(), Some("3".to_owned()))];
        let set = SetConfigs { resource: ConfigResource::Cluster, changes: level };
        before.apply(&Command::SetConfigs(vec![set]));
        let after = TestCluster::with_topics(&[]).upgraded();
        for (name, value, node, waits) in [
            ("log.cleanup.policy", "compact", None, true),
            ("max.connection.creation.rate", "5", Some(NodeId(1)), true),
            ("log.retention.ms", "5", Some(NodeId(1)), true),
            ("log.retention.ms", "5", None, false),
            ("max.connections", "5", Some(NodeId(1)), false),
        ] {
            let set = |metadata| {
                let rules = Rules::Node(metadata, &config, node);
                alter(&Set::new(), rules, [(name, Operation::Set, Some(value))].into_iter())
            };
            assert_eq!(set(&before.metadata).is_err(), waits, "{name} for {node:?}");
            assert!(set(&after.metadata).is_ok(), "{name} for {node:?}");
        }
    }

    #[test]
    fn broker_configs_change_by_the_same_rules() {
        let set = Set::from([("num.io.threads".into(), "8".into())]);
        let config = Config::default();
        let metadata = Metadata::default();
        let rules = Rules::Node(&metadata, &config, None);
        let rate = ("leader.replication.throttled.rate", Operation::Set, Some(" 7 "));
        let threads = ("num.io.threads", Operation::Delete, None);
        let altered = alter(&set, rules, [rate, threads].into_iter());
        let expected =
            changes(&[("leader.replication.throttled.rate", Some("7")), ("num.io.threads", None)]);
        assert_eq!(altered.unwrap(), expected);
        let retention = ("log.retention.ms", Operation::Set, Some("7"));
        let refused = alter(&set, rules, [retention].into_iter());
        assert_eq!(refused.unwrap_err().code, ResponseError::InvalidRequest);
        let replaced = replace(&set, rules, std::iter::empty()).unwrap();
        assert_eq!(replaced, changes(&[("num.io.threads", None)]));
    }
}
