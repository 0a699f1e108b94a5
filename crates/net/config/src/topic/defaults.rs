//! The settings that are the defaults of topic configs for cleanup, compaction, timestamps, tiering
//! and decompression. Their valid values, their keys and Kafka's names come from the table of topic configs.

use serde_json::Value;

use super::{CLEANUP_POLICY, Entry, MAX_DECOMPRESSED_BYTES, Role, TopicConfig, entry, plain};
use crate::setting::{Conflict, Setting, Slot};

/// A topic config whose default is a setting.
struct Declared {
    config: &'static str,
    about: &'static str,
    advice: &'static str,
}

const DECLARED: [Declared; 11] = [
    Declared {
        config: CLEANUP_POLICY,
        about: "How old records are removed: by retention (delete), by compaction (compact), by \
                both, or not at all (empty)",
        advice: "The default is Kafka's. With compact, every topic that does not set \
                 cleanup.policy needs keys and keeps only the newest record of each.",
    },
    Declared {
        config: "delete.retention.ms",
        about: "How long a tombstone stays after its first compaction, in milliseconds",
        advice: "The default is Kafka's, one day. Raise it if consumers take longer to read a \
                 compacted topic.",
    },
    Declared {
        config: "min.cleanable.dirty.ratio",
        about: "A partition is compacted when this share of its sealed bytes was never compacted",
        advice: "The default is Kafka's. Lower values save space and cost more writes.",
    },
    Declared {
        config: "min.compaction.lag.ms",
        about: "Age before which records are not compacted, in milliseconds",
        advice: "The default is Kafka's. Raise it if consumers must see every recent record.",
    },
    Declared {
        config: "max.compaction.lag.ms",
        about: "Age of a record at which its partition is compacted in any case, in milliseconds",
        advice: "The default is Kafka's: never. Lower it if old values must be gone by a deadline.",
    },
    Declared {
        config: MAX_DECOMPRESSED_BYTES,
        about: "Largest record in a compressed batch, in bytes after decompression",
        advice: "The default is Kafka's: no limit. Lower it to protect consumers from records that \
                 grow too large; leaders then decompress every batch.",
    },
    Declared {
        config: "message.timestamp.type",
        about: "Who sets the timestamps of records: the producer (CreateTime) or the node \
                (LogAppendTime)",
        advice: "The default is Kafka's. Use LogAppendTime if the clocks of producers are wrong.",
    },
    Declared {
        config: "message.timestamp.before.max.ms",
        about: "How far a producer's timestamp may be in the past, in milliseconds",
        advice: "The default is Kafka's: no limit. Lower it to reject records that retention \
                 would delete at once.",
    },
    Declared {
        config: "message.timestamp.after.max.ms",
        about: "How far a producer's timestamp may be in the future, in milliseconds",
        advice: "The default is Kafka's, one hour. Raise it if producers set later times on purpose.",
    },
    Declared {
        config: "local.retention.ms",
        about: "How long the segments of a tiered topic stay on the nodes, in milliseconds; -2: as \
                long as the topic keeps them; -1: no limit",
        advice: "The default is Kafka's. Lower it to read old records from the bucket.",
    },
    Declared {
        config: "local.retention.bytes",
        about: "Maximum bytes of a tiered partition that stay on the nodes; -2: as many as the \
                topic keeps; -1: no limit",
        advice: "The default is Kafka's. Set it to bound what tiered topics take of the disks.",
    },
];

impl Declared {
    fn entry(&self) -> &'static Entry {
        entry(self.config).expect("the table has each declared config")
    }
}

/// The values of these settings, in the order of their declaration. `None` is Kafka's default.
#[derive(Debug, Clone, Default)]
pub struct ConfigDefaults([Option<String>; DECLARED.len()]);

impl ConfigDefaults {
    pub(crate) fn settings(&mut self) -> Vec<Setting<'_>> {
        let mut settings = Vec::new();
        for (declared, at) in DECLARED.iter().zip(&mut self.0) {
            let entry = declared.entry();
            let key = entry.setting.expect("a declared config names its setting");
            let kafka_name = entry.broker.expect("Kafka has a default for each declared config");
            let slot = ConfigSlot { entry, at };
            let setting = Setting::new(key, declared.about, declared.advice, slot);
            settings.push(setting.kafka(kafka_name, entry.kind));
        }
        settings
    }

    pub(crate) fn conflict(&self) -> Option<Conflict> {
        let config = self.over(TopicConfig::BUILT_IN);
        if config.compaction_lag_min_ms <= config.compaction_lag_max_ms {
            return None;
        }
        let why = "is greater than topics.compaction-lag-ms-max, so records could not be compacted \
                   in time: lower it, or raise the other";
        Some(Conflict { key: "topics.compaction-lag-ms-min", why: why.into() })
    }

    pub(super) fn over(&self, mut config: TopicConfig) -> TopicConfig {
        for (declared, value) in DECLARED.iter().zip(&self.0) {
            if let Some(value) = value {
                put(declared.entry(), value, &mut config);
            }
        }
        config
    }
}

impl TopicConfig {
    /// These defaults without the settings of this file. Coordinators write and clean the internal
    /// topics by their own rules, whatever an operator chooses for the topics of users.
    #[must_use]
    pub fn for_internal_topics(&self) -> Self {
        let mut config = self.clone();
        for declared in &DECLARED {
            let entry = declared.entry();
            put(entry, &entry.default(&Self::BUILT_IN), &mut config);
        }
        config
    }
}

fn put(entry: &Entry, value: &str, config: &mut TopicConfig) {
    if let Role::Works(field) = entry.role {
        field.put(value, config);
    }
}

/// Accepts what the topic config accepts.
struct ConfigSlot<'a> {
    entry: &'static Entry,
    at: &'a mut Option<String>,
}

impl Slot for ConfigSlot<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        let checked = self.entry.check(&plain(self.entry.name, given));
        let value = checked.ok().ok_or_else(|| self.allowed())?;
        // Nodes compare the texts, so `delete,compact` has to become `compact,delete`.
        let mut config = TopicConfig::BUILT_IN;
        put(self.entry, &value, &mut config);
        *self.at = Some(self.entry.default(&config));
        Ok(())
    }

    fn show(&self) -> Value {
        let text = self.at.clone().unwrap_or_else(|| self.entry.default(&TopicConfig::BUILT_IN));
        match text.parse::<i64>() {
            Ok(number) => Value::from(number),
            Err(_) => Value::from(text),
        }
    }

    fn allowed(&self) -> String {
        let units = match self.entry.name.rsplit('.').next() {
            Some("ms") => "; ms, s, m, h or d may follow",
            Some("bytes") => "; KiB, MiB, GiB or TiB may follow",
            _ => "",
        };
        format!("{}{units}", self.entry.values.expected())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Source, dynamic};

    #[test]
    fn a_setting_is_the_default_of_its_topic_config_except_in_internal_topics() {
        for (kafka_name, given, expected) in [
            ("log.cleanup.policy", "Delete, COMPACT", "compact,delete"),
            ("log.cleanup.policy", "", ""),
            ("log.cleaner.delete.retention.ms", "2s", "2000"),
            ("log.cleaner.min.cleanable.ratio", "0.30", "0.3"),
            ("log.cleaner.min.compaction.lag.ms", "10", "10"),
            ("log.cleaner.max.compaction.lag.ms", "1m", "60000"),
            ("log.message.timestamp.type", "logappendtime", "LogAppendTime"),
            ("log.message.timestamp.before.max.ms", "5", "5"),
            ("log.message.timestamp.after.max.ms", "2h", "7200000"),
            ("max.decompressed.message.bytes", "1MiB", "1048576"),
            ("log.local.retention.ms", "-1", "-1"),
            ("log.local.retention.bytes", "1KiB", "1024"),
        ] {
            let key = dynamic::settable(kafka_name, false).unwrap();
            let config = Config::default().with(&[(key, given.to_owned(), Source::Cluster)]);
            let defaults = TopicConfig::defaults(&config);
            let entry = crate::topic::entry_of_broker(kafka_name).unwrap();
            assert_eq!(entry.default(&defaults), expected, "{kafka_name}");
            assert_eq!(defaults.for_internal_topics(), TopicConfig::defaults(&Config::default()));
        }
    }
}
