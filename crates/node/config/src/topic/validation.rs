//! Whether the broker checks the keys or the values of a topic against its schemas.

pub(super) const LEVELS: &[&str] = &["off", "warn", "id", "payload"];
pub(super) const STRATEGIES: &[&str] = &[
    "io.confluent.kafka.serializers.subject.TopicNameStrategy",
    "io.confluent.kafka.serializers.subject.RecordNameStrategy",
    "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Validation {
    /// Confluent's switch, which means `id`.
    pub(super) is_switched_on: bool,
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
    pub(super) const OFF: Self =
        Self { is_switched_on: false, level: LEVELS[0], strategy: STRATEGIES[0] };

    /// What is checked, and counted if it fails.
    pub fn counts(&self) -> Depth {
        if self.level == "warn" { Depth::Payload } else { self.refuses() }
    }

    pub fn refuses(&self) -> Depth {
        match (self.level, self.is_switched_on) {
            ("payload", _) => Depth::Payload,
            ("id", _) | (_, true) => Depth::Id,
            _ => Depth::Nothing,
        }
    }

    /// What stands before the name of the record in a subject; `None` for `TOPIC-key` and `TOPIC-value`.
    pub fn record_prefix(&self, topic: &str) -> Option<String> {
        (self.strategy != STRATEGIES[0]).then(|| {
            if self.strategy == STRATEGIES[1] { String::new() } else { format!("{topic}-") }
        })
    }
}

/// Whether only nodes with a schema registry know this config.
pub fn is_about_schemas(name: &str) -> bool {
    name.ends_with(".schema.validation") || name.ends_with(".subject.name.strategy")
}
