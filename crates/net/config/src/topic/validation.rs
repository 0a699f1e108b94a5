//! Whether the broker checks the keys or the values of a topic against its schemas.

pub(super) const LEVELS: &[&str] = &["off", "warn", "id", "payload"];
pub(super) const STRATEGIES: &[&str] = &[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];
/// Redpanda also has the names without their package.
pub(super) const REDPANDA_STRATEGIES: &[&str] = &[
    "TopicNameStrategy",
    "RecordNameStrategy",
    "TopicRecordNameStrategy",
    STRATEGIES[0],
    STRATEGIES[1],
    STRATEGIES[2],
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validation {
    /// Confluent's switch, which means `id`.
    pub(super) is_switched_on: bool,
    /// Redpanda's switch. It has a field of its own, so that neither switch turns the other off.
    pub(super) is_redpanda_on: bool,
    pub(super) level: &'static str,
    pub(super) strategy: &'static str,
}

/// What a record must pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Depth {
    Nothing,
    Id,
    Payload,
}

impl Validation {
    pub(super) const OFF: Self = Self {
        is_switched_on: false,
        is_redpanda_on: false,
        level: LEVELS[0],
        strategy: STRATEGIES[0],
    };

    /// What is checked, and counted if it fails.
    pub fn counts(&self) -> Depth {
        if self.level == "warn" { Depth::Payload } else { self.refuses() }
    }

    pub fn refuses(&self) -> Depth {
        match (self.level, self.is_switched_on || self.is_redpanda_on) {
            ("payload", _) => Depth::Payload,
            ("id", _) | (_, true) => Depth::Id,
            _ => Depth::Nothing,
        }
    }

    /// What stands before the name of the record in a subject; `None` for `TOPIC-key` and `TOPIC-value`.
    pub fn record_prefix(&self, topic: &str) -> Option<String> {
        if self.strategy.ends_with("TopicRecordNameStrategy") {
            return Some(format!("{topic}-"));
        }
        self.strategy.ends_with("RecordNameStrategy").then(String::new)
    }
}

/// The configs that decide whether a record passes the validation.
pub const CONFIGS: &[&str] = &[
    "confluent.key.schema.validation",
    "confluent.key.subject.name.strategy",
    "confluent.value.schema.validation",
    "confluent.value.subject.name.strategy",
    "redpanda.key.schema.id.validation",
    "redpanda.key.subject.name.strategy",
    "redpanda.value.schema.id.validation",
    "redpanda.value.subject.name.strategy",
    "walrus.key.schema.validation",
    "walrus.value.schema.validation",
];

/// Whether only nodes with a schema registry know this config.
pub fn is_about_schemas(name: &str) -> bool {
    let endings = [".schema.validation", ".schema.id.validation", ".subject.name.strategy"];
    endings.iter().any(|ending| name.ends_with(ending))
}

/// Whether this is one of Redpanda's names, which nodes before feature level 4 would ignore.
pub fn is_of_redpanda(name: &str) -> bool {
    name.starts_with("redpanda.") && is_about_schemas(name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_config_about_schemas_is_listed_as_deciding_the_validation() {
        let names = crate::topic::ENTRIES.iter().map(|entry| entry.name);
        let mut about_schemas: Vec<_> = names.filter(|name| is_about_schemas(name)).collect();
        about_schemas.sort_unstable();
        assert_eq!(about_schemas, CONFIGS);
    }
}
