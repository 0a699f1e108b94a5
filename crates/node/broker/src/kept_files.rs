//! Tells the store which files of its write-ahead logs it keeps, and for which topics.

use std::{collections::BTreeMap, sync::Arc};

use walrus_config::{KeepLogFiles, topic::TopicConfig};
use walrus_storage::store::{Keeping, KeptTopics};

use crate::Broker;

const CLEANUP_POLICY: &str = "cleanup.policy";

/// Applies `storage.keep-log-files`. Older versions would take the holes in segment files for
/// damage, so the data directory must reject them before this is called.
pub fn allow(broker: &Broker) {
    let keeping = match broker.config.storage.keep_log_files {
        KeepLogFiles::Auto => Keeping::WhenHot,
        KeepLogFiles::Never => Keeping::Never,
        KeepLogFiles::Always => Keeping::Always,
    };
    // Not even a weak reference to the broker: if the store's thread held the last strong one for a
    // moment, it would close the store and wait for itself.
    let settings = Arc::clone(&broker.settings);
    let topics: KeptTopics = Arc::new(move |id| {
        let metadata = settings.metadata();
        let Some(topic) = metadata.topic(id) else { return false };
        may_stay(&topic.name, topic.configs(), &settings.now().topics)
    });
    broker.store.set_keeping(keeping, &topics);
}

/// Whether the batches of a topic may stay in kept files. Segments of internal and compacted topics
/// are soon replaced, and each time the batches beside theirs would have to be copied.
fn may_stay(name: &str, configs: &BTreeMap<String, String>, defaults: &TopicConfig) -> bool {
    // The store asks often, so the other configs are not parsed.
    let mut policy = BTreeMap::new();
    if let Some(value) = configs.get(CLEANUP_POLICY) {
        policy.insert(CLEANUP_POLICY.to_owned(), value.clone());
    }
    !name.starts_with("__") && !defaults.with(&policy).cleanup.compact
}

#[cfg(test)]
mod tests {
    use walrus_config::Config;

    use super::*;
    use crate::{GROUPS_TOPIC, TRANSACTIONS_TOPIC};

    #[test]
    fn batches_of_internal_and_compacted_topics_do_not_stay_in_kept_files() {
        for (name, policy, compacts_by_default, expected) in [
            ("orders", None, false, true),
            ("orders", None, true, false),
            ("orders", Some("delete"), true, true),
            ("orders", Some("compact"), false, false),
            ("orders", Some("compact,delete"), false, false),
            (GROUPS_TOPIC, None, false, false),
            (TRANSACTIONS_TOPIC, Some("delete"), false, false),
        ] {
            let mut defaults = TopicConfig::defaults(&Config::default());
            defaults.cleanup.compact = compacts_by_default;
            let mut configs = BTreeMap::new();
            if let Some(policy) = policy {
                configs.insert(CLEANUP_POLICY.to_owned(), policy.to_owned());
            }
            assert_eq!(may_stay(name, &configs, &defaults), expected, "{name} {policy:?}");
        }
    }
}
