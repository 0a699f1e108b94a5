//! Cluster properties that have a setting with the same meaning, and Redpanda's defaults.

use super::given::{DEVELOPER_MODE, Entry, Given, text_of};
use crate::import::translation::Translation;

/// The greatest number of milliseconds.
const FOR_EVER: &str = "9223372036854775807";
const OFFSETS_REPLICAS: &str = "topics.offsets-replication-factor";

/// How the value of a property becomes that of its setting.
#[derive(Debug, Clone, Copy)]
enum Conversion {
    Same,
    /// Null and -1 mean that there is no limit, which the setting writes like this.
    Limit(&'static str),
    /// A size outside the range of the setting becomes the nearest one inside.
    Size,
    /// From seconds, rounded up. Null means for ever.
    Minutes,
}

/// Each property with its setting. Of two names for one setting, the later one wins.
const PROPERTIES: [(&str, &str, Conversion); 22] = [
    ("auto_create_topics_enabled", "topics.auto-create", Conversion::Same),
    ("default_topic_partitions", "topics.partitions", Conversion::Same),
    ("default_topic_replications", "topics.replication-factor", Conversion::Same),
    ("internal_topic_replication_factor", OFFSETS_REPLICAS, Conversion::Same),
    // This is the older name of the next one. It is not about tombstones.
    ("delete_retention_ms", "topics.retention-ms", Conversion::Limit("-1")),
    ("log_retention_ms", "topics.retention-ms", Conversion::Limit("-1")),
    ("retention_bytes", "topics.retention-bytes", Conversion::Limit("-1")),
    ("tombstone_retention_ms", "topics.delete-retention-ms", Conversion::Limit(FOR_EVER)),
    ("log_cleanup_policy", "topics.cleanup-policy", Conversion::Same),
    ("min_compaction_lag_ms", "topics.compaction-lag-ms-min", Conversion::Same),
    ("max_compaction_lag_ms", "topics.compaction-lag-ms-max", Conversion::Same),
    ("log_message_timestamp_type", "topics.timestamp-type", Conversion::Same),
    ("log_segment_size", "segments.bytes-max", Conversion::Size),
    ("log_segment_ms", "segments.age-ms-max", Conversion::Limit(FOR_EVER)),
    ("kafka_batch_max_bytes", "topics.message-bytes-max", Conversion::Size),
    ("kafka_request_max_bytes", "client.request-bytes-max", Conversion::Size),
    ("group_initial_rebalance_delay", "groups.initial-delay-ms", Conversion::Same),
    ("group_min_session_timeout_ms", "groups.session-ms-min", Conversion::Same),
    ("group_max_session_timeout_ms", "groups.session-ms-max", Conversion::Same),
    ("group_offset_retention_sec", "groups.retention-minutes", Conversion::Minutes),
    ("group_topic_partitions", "groups.offsets-partitions", Conversion::Same),
    ("rack", "node.rack", Conversion::Same),
];

const DEVELOPER_DEFAULTS: [(&str, &str); 4] = [
    ("topics.auto-create", "true"),
    ("groups.initial-delay-ms", "0"),
    ("groups.offsets-partitions", "3"),
    ("transactions.partitions", "3"),
];

pub(super) fn translate(translation: &mut Translation, given: &mut Given) {
    translation.set("topics.auto-create", "false", "Redpanda's default");
    // Redpanda never removes a tombstone unless it is asked to, and consumers may rely on that.
    translation.set("topics.delete-retention-ms", FOR_EVER, "Redpanda's default");
    translation.set(OFFSETS_REPLICAS, "3", "Redpanda's default");
    if let Some(mode) = given.take(DEVELOPER_MODE)
        && mode.value == true
    {
        for (key, value) in DEVELOPER_DEFAULTS {
            translation.set(key, value, &mode.label);
        }
    }
    translate_given(translation, given);
    let has_peers = !translation.config.cluster.peers.is_empty();
    if has_peers && translation.origin("topics.replication-factor").is_none() {
        let remark = "it is not set, so new topics get up to three replicas; Redpanda's get one";
        translation.remark("default_topic_replications", remark);
    }
    // Redpanda has one replication factor for all internal topics.
    let replicas = translation.config.text_of(OFFSETS_REPLICAS);
    translation.set("topics.transactions-replication-factor", &replicas, "as for the offsets");
}

/// Returns the keys of the settings that the given properties stand for.
pub(super) fn translate_given(
    translation: &mut Translation,
    given: &mut Given,
) -> Vec<&'static str> {
    let mut keys = Vec::new();
    for (name, key, conversion) in PROPERTIES {
        let Some(entry) = given.take(&format!("redpanda.{name}")) else { continue };
        match converted(translation, &entry, key, conversion) {
            Some(value) => translation.set(key, &value, &entry.label),
            None => translation.reject(&entry.label, "it has no valid value", "correct it"),
        }
        keys.push(key);
    }
    keys
}

fn converted(
    translation: &mut Translation,
    entry: &Entry,
    key: &str,
    conversion: Conversion,
) -> Option<String> {
    let is_unlimited = entry.value.is_null() || entry.value == -1;
    let text = text_of(&entry.value);
    match conversion {
        Conversion::Limit(unlimited) if is_unlimited => Some(unlimited.into()),
        Conversion::Minutes if is_unlimited => Some(i32::MAX.to_string()),
        Conversion::Minutes => Some(text?.parse::<u64>().ok()?.div_ceil(60).to_string()),
        Conversion::Same | Conversion::Limit(_) => text,
        Conversion::Size => {
            let size = text?;
            let setting =
                translation.config.settings().into_iter().find(|setting| setting.key == key);
            let nearest = setting?.slot.nearest(&size)?;
            if nearest != size {
                translation.remark(
                    &entry.label,
                    &format!("{nearest} applies, the nearest value of {key}"),
                );
            }
            Some(nearest)
        }
    }
}
