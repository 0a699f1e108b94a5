//! What the tables say about one topic config.

use super::{TopicConfig, values::Values};
use crate::KafkaKind;

/// What Walrus does with a config.
#[derive(Debug, Clone, Copy)]
pub enum Role {
    /// The config has the same effect as in Kafka.
    Works(Field),
    /// Every value that Kafka accepts is stored and shown, and has no effect. The field is Kafka's
    /// default.
    Kept(&'static str),
    /// Only one value is valid, because others would break a guarantee. The fields are that value,
    /// and what to do instead.
    Only(&'static str, &'static str),
}

/// The field of [`TopicConfig`] that has the value.
#[derive(Debug, Clone, Copy)]
pub enum Field {
    /// A number.
    Number(fn(&mut TopicConfig) -> &mut i64),
    /// True or false.
    Switch(fn(&mut TopicConfig) -> &mut bool),
    /// One of these words.
    Word(&'static [&'static str], WordField),
    /// `cleanup.policy`.
    Cleanup,
    /// `min.cleanable.dirty.ratio`.
    DirtyRatio,
    /// `message.timestamp.type`.
    Timestamps,
    /// `walrus.rollover.leader`.
    RolloverLeader,
    /// `walrus.leader.racks`.
    LeaderRacks,
}

pub(super) type WordField = fn(&mut TopicConfig) -> &mut &'static str;

/// One config.
#[derive(Debug, Clone, Copy)]
pub struct Entry {
    /// Kafka's name, or one of ours under `walrus.`.
    pub name: &'static str,
    /// The type in DescribeConfigs.
    pub kind: KafkaKind,
    /// The valid values.
    pub values: Values,
    /// Whether the config works.
    pub role: Role,
    /// The description in DescribeConfigs and the docs.
    pub doc: &'static str,
    /// Kafka's broker config that has the default.
    pub broker: Option<&'static str>,
    /// The node's setting that has the default.
    pub setting: Option<&'static str>,
    /// Whether only some versions of Kafka have the config, or none. It is shown only if it is set.
    pub is_of_some_versions: bool,
    /// The values that nodes of the first feature level support, if those are fewer. For others
    /// such nodes would use their default.
    pub before: Option<Values>,
    /// The value that is stored for any negative number, where Kafka or Redpanda accept one as "no
    /// limit".
    pub negative: Option<&'static str>,
}

impl Entry {
    pub(super) const fn new(
        name: &'static str,
        kind: KafkaKind,
        values: Values,
        role: Role,
        doc: &'static str,
    ) -> Self {
        Self {
            name,
            kind,
            values,
            role,
            doc,
            broker: None,
            setting: None,
            is_of_some_versions: false,
            before: None,
            negative: None,
        }
    }

    pub(super) const fn broker(self, name: &'static str) -> Self {
        Self { broker: Some(name), ..self }
    }

    pub(super) const fn setting(self, key: &'static str) -> Self {
        Self { setting: Some(key), ..self }
    }

    pub(super) const fn before(self, values: Values) -> Self {
        Self { before: Some(values), ..self }
    }

    pub(super) const fn negative_means(self, value: &'static str) -> Self {
        Self { negative: Some(value), ..self }
    }

    pub(super) const fn of_some_versions(self) -> Self {
        Self { is_of_some_versions: true, ..self }
    }
}
