//! Which defaults an existing topic inherits.

use std::collections::BTreeMap;

use walrus_config::topic::TopicConfig;
use walrus_metadata::Topic;

use crate::INTERNAL_TOPICS;

/// The values that apply to a topic under the `defaults` of the node.
pub fn of(topic: &Topic, defaults: &TopicConfig) -> TopicConfig {
    let mut inherited = inherited(&topic.name, topic.configs(), defaults);
    if defaults.internal.of(&topic.name).min_insync_replicas().is_some() {
        // The topic may be older than the setting. Health reports that it has too few replicas.
        let factor = topic.replicas_target.into();
        inherited.min_insync_replicas = inherited.min_insync_replicas.min(factor);
    }
    inherited.with(topic.configs())
}

/// The defaults for the topic `name`, which sets the configs `set`.
pub fn inherited(
    name: &str,
    set: &BTreeMap<String, String>,
    defaults: &TopicConfig,
) -> TopicConfig {
    if INTERNAL_TOPICS.contains(&name) {
        let mut inherited = defaults.for_internal_topics();
        if let Some(own) = defaults.internal.of(name).min_insync_replicas() {
            inherited.min_insync_replicas = own.into();
        }
        return inherited;
    }
    let mut inherited = defaults.clone();
    // A request that would compact a tiered topic is rejected, but the files of nodes can still
    // have such a default.
    if defaults.cleanup.compact {
        let own = defaults.with(set);
        // Dead letters often have no key, so compaction would delete them all.
        inherited.cleanup.compact = !own.is_tiered && !own.takes_letters;
    }
    inherited
}

#[cfg(test)]
mod tests {
    use walrus_config::{Config, topic::TAKES_LETTERS};

    use super::*;
    use crate::{GROUPS_TOPIC, TRANSACTIONS_TOPIC};

    #[test]
    fn internal_and_tiered_topics_are_not_compacted_by_default() {
        let mut defaults = TopicConfig::defaults(&Config::default());
        defaults.cleanup.compact = true;
        for (name, is_tiered, expected) in [
            ("orders", "false", true),
            ("orders", "true", false),
            (GROUPS_TOPIC, "false", false),
            (TRANSACTIONS_TOPIC, "false", false),
        ] {
            let set = BTreeMap::from([("remote.storage.enable".into(), is_tiered.into())]);
            assert_eq!(inherited(name, &set, &defaults).cleanup.compact, expected, "{name}");
        }
    }

    #[test]
    fn dead_letters_are_not_compacted_by_default() {
        let mut defaults = TopicConfig::defaults(&Config::default());
        defaults.cleanup.compact = true;
        let set = BTreeMap::from([(TAKES_LETTERS.into(), "true".into())]);
        assert!(!inherited("dlq.workers", &set, &defaults).cleanup.compact);
    }
}
