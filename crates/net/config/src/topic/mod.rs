//! Topic configs: names, valid values, and the values that apply to a topic.
//!
//! One table (`table.rs`) serves CreateTopics, AlterConfigs, IncrementalAlterConfigs,
//! DescribeConfigs and the docs. A config works, or is stored and shown without an effect, or is
//! rejected because it would break a guarantee. `values.rs` parses values as Kafka does.

pub mod copied;
mod defaults;
mod entry;
pub(crate) mod internal;
mod of_node;
mod redpanda;
mod table;
mod tiering;
pub mod validation;
mod values;

use std::{collections::BTreeMap, sync::Arc};

use walrus_metadata::limits::CONFIG_VALUE_BYTES_MAX;
use walrus_types::settings::LeaderPolicy;
use walrus_types::{limits, units};

use self::entry::Field;
use self::internal::InternalTopics;
pub use self::{
    defaults::ConfigDefaults,
    entry::{Entry, Role},
    redpanda::{OF_REDPANDA, is_only_of_redpanda},
    table::{
        CLEANUP_POLICY, DELETE_RETENTION, ENTRIES, LEADER_RACKS, MAX_DECOMPRESSED_BYTES,
        ROLLOVER_LEADER, TAKES_LETTERS, all_entries, entry, entry_of_broker,
    },
    values::{Values, list},
};
use crate::retention;

/// Who sets the timestamps of a batch (`message.timestamp.type`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimestampType {
    /// The producer.
    CreateTime,
    /// The broker, when the batch arrives.
    LogAppendTime,
}

/// How old records are removed (`cleanup.policy`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cleanup {
    /// Records need a key, and only the newest one of each key is kept.
    pub compact: bool,
    /// Retention deletes segments.
    pub delete: bool,
}

/// The values that apply to a topic: its own configs, otherwise the node's defaults.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicConfig {
    /// Without `delete` the three retention limits below are -1.
    pub cleanup: Cleanup,
    /// The share of a partition's bytes that were never compacted at which it is due, in millionths.
    pub dirty_ppm: u32,
    /// Records are not compacted before they have this age.
    pub compaction_lag_min_ms: i64,
    /// A partition is due when a record that was never compacted has this age.
    pub compaction_lag_max_ms: i64,
    /// How long a tombstone stays after its first compaction.
    pub tombstone_ms: i64,
    /// A sealed segment is deleted when its newest record is older; -1: no limit.
    pub retention_ms: i64,
    /// The oldest segments are deleted while the partition has more bytes; -1: no limit.
    pub retention_bytes: i64,
    /// Most sealed segments of a partition; -1: no limit.
    pub retention_generations: i64,
    /// `remote.storage.enable`.
    pub is_tiered: bool,
    /// [`TAKES_LETTERS`].
    pub takes_letters: bool,
    /// `remote.log.copy.disable`.
    pub copy_disabled: bool,
    /// As `retention_ms`, for the replicas of a tiered topic; -2: no limit of its own.
    pub local_retention_ms: i64,
    /// As `retention_bytes`, for the replicas of a tiered topic; -2: no limit of its own.
    pub local_retention_bytes: i64,
    /// A segment is rolled at this size.
    pub segment_bytes: i64,
    /// A segment is rolled at this age, counted from its first append.
    pub segment_ms: i64,
    /// A segment is rolled after this many offsets.
    pub segment_entries: i64,
    /// The largest batch that is accepted: at most [`limits::BATCH_BYTES_MAX`].
    pub batch_bytes_max: i64,
    /// The largest record in a compressed batch; see [`Self::limits_decompressed_records`].
    pub decompressed_bytes_max: i64,
    /// Who sets the timestamps of batches.
    pub timestamp_type: TimestampType,
    /// How far a producer's timestamp may be in the past.
    pub timestamp_before_max_ms: i64,
    /// How far a producer's timestamp may be in the future.
    pub timestamp_after_max_ms: i64,
    /// The deprecated config for the two above, which already include it.
    pub timestamp_difference_max_ms: i64,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i64,
    /// Who leads the next segment. `None` if the topic does not set it.
    pub rollover_leader: Option<LeaderPolicy>,
    /// [`LEADER_RACKS`]. `None` if the topic does not set it.
    pub leader_racks: Option<Arc<[String]>>,
    pub key_validation: validation::Validation,
    pub value_validation: validation::Validation,
    /// What internal topics inherit in place of these defaults.
    pub internal: InternalTopics,
}

/// Why a config is rejected. Clients get this text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ConfigRefusal {
    /// The text is Kafka's, because tools search for it.
    #[error("Unknown topic config name: {0}")]
    Unknown(String),
    /// Kafka would reject the value too.
    #[error("Invalid value {value:?} for {name}: expected {expected}")]
    Invalid {
        /// The config.
        name: &'static str,
        /// The value as given.
        value: String,
        /// The valid values, worded to follow "expected".
        expected: String,
    },
    /// The value is longer than [`CONFIG_VALUE_BYTES_MAX`].
    #[error("the value of {name} has {bytes} bytes; the maximum is {limit}")]
    TooLong {
        /// The config.
        name: &'static str,
        /// The length of the value.
        bytes: usize,
        /// The longest valid value.
        limit: usize,
    },
    /// The value is valid in Kafka and asks for something that Walrus does not do.
    #[error("{name}={value} is not supported: {instead}")]
    Unsupported {
        /// The config.
        name: &'static str,
        /// The value as given.
        value: String,
        /// Why, and what to do instead.
        instead: &'static str,
    },
}

/// Kafka's `log.message.timestamp.after.max.ms`: one hour. Retention by time would not delete a
/// segment with a timestamp in the far future.
const TIMESTAMP_AFTER_MAX_MS: i64 = 3_600_000;

/// Kafka's default and greatest value of [`MAX_DECOMPRESSED_BYTES`], which means no limit.
const DECOMPRESSED_UNLIMITED: i64 = 2_147_483_639;

/// The values of [`ROLLOVER_LEADER`].
const POLICIES: [(&str, LeaderPolicy); 3] = [
    ("least-loaded", LeaderPolicy::LeastLoaded),
    ("rotate", LeaderPolicy::Rotate),
    ("keep", LeaderPolicy::Keep),
];

/// Checks a value before it is stored, and returns it as Kafka writes it.
///
/// # Errors
/// [`ConfigRefusal`] names the valid values.
pub fn check(name: &str, value: &str) -> Result<String, ConfigRefusal> {
    let entry = entry(name).ok_or_else(|| ConfigRefusal::Unknown(name.into()))?;
    entry.check(value)
}

/// A value as people type it, in Kafka's form: `7d` for a config in milliseconds, `1GiB` for one in
/// bytes, words in any letter case. Anything else stays as it is, and so does an ambiguous
/// retention, which [`check`] then rejects.
pub fn plain(name: &str, value: &str) -> String {
    let value = value.trim();
    let known = match entry(name).map(|entry| entry.values) {
        Some(Values::Word(words)) => {
            words.iter().find(|word| word.eq_ignore_ascii_case(value)).map(ToString::to_string)
        }
        Some(Values::Words(_)) => Some(value.to_ascii_lowercase()),
        _ if retention::ambiguity(name, value).is_some() => None,
        _ if name.ends_with("bytes") => units::bytes(value).map(|bytes| bytes.to_string()),
        _ if name.ends_with("ms") => units::millis(value).map(|ms| ms.to_string()),
        _ => None,
    };
    known.unwrap_or_else(|| value.to_owned())
}

/// Whether nodes of the first feature level would ignore the value, which passed [`check`].
pub fn needs_upgraded_nodes(name: &str, value: &str) -> bool {
    let before = entry(name).and_then(|entry| entry.before);
    before.is_some_and(|before| before.read(value).is_none())
}

impl Entry {
    /// Checks a value as [`check`] does.
    ///
    /// # Errors
    /// [`ConfigRefusal`].
    pub fn check(&self, value: &str) -> Result<String, ConfigRefusal> {
        if let Some(unlimited) = self.negative
            && value.trim().parse::<i64>().is_ok_and(i64::is_negative)
        {
            return Ok(unlimited.to_owned());
        }
        let Some(read) = self.values.read(value) else {
            let expected = match retention::ambiguity(self.name, value) {
                Some(ambiguity) => format!("a clear unit: {ambiguity}"),
                None => self.values.expected(),
            };
            return Err(ConfigRefusal::Invalid { name: self.name, value: value.into(), expected });
        };
        if read.len() > CONFIG_VALUE_BYTES_MAX {
            let bytes = read.len();
            let limit = CONFIG_VALUE_BYTES_MAX;
            return Err(ConfigRefusal::TooLong { name: self.name, bytes, limit });
        }
        match self.role {
            Role::Only(only, instead) if read != only => {
                Err(ConfigRefusal::Unsupported { name: self.name, value: read, instead })
            }
            Role::Works(_) | Role::Kept(_) | Role::Only(..) => Ok(read),
        }
    }

    /// The value of a topic that does not set the config. `config` has the defaults of the node.
    pub fn default(&self, config: &TopicConfig) -> String {
        match self.role {
            Role::Works(field) => field.show(config),
            Role::Kept(value) | Role::Only(value, _) => value.into(),
        }
    }

    /// The value of a topic with the configs `set`.
    pub fn value(&self, set: &BTreeMap<String, String>, defaults: &TopicConfig) -> String {
        let own = set.get(self.name).and_then(|value| self.check(value).ok());
        own.unwrap_or_else(|| self.default(defaults))
    }

    /// Whether there is only one valid value.
    pub const fn is_read_only(&self) -> bool {
        matches!(self.role, Role::Only(..))
    }

    /// Whether the value has no effect.
    pub const fn is_kept(&self) -> bool {
        matches!(self.role, Role::Kept(_))
    }
}

impl Field {
    /// Stores a value that passed [`check`].
    fn put(self, value: &str, config: &mut TopicConfig) {
        match self {
            Self::Number(field) => {
                if let Ok(number) = value.parse() {
                    *field(config) = number;
                }
            }
            Self::Switch(field) => *field(config) = value == "true",
            Self::Word(all, field) => {
                *field(config) = all.iter().find(|word| **word == value).unwrap_or(&all[0]);
            }
            Self::DirtyRatio => {
                let ppm = value.parse().map(|ratio: f64| format!("{:.0}", ratio * 1e6));
                config.dirty_ppm = ppm.ok().and_then(|ppm| ppm.parse().ok()).unwrap_or(0);
            }
            Self::Cleanup => {
                let has = |policy| list(value).any(|word| word == policy);
                config.cleanup = Cleanup { compact: has("compact"), delete: has("delete") };
            }
            Self::Timestamps => {
                config.timestamp_type = match value {
                    "LogAppendTime" => TimestampType::LogAppendTime,
                    _ => TimestampType::CreateTime,
                };
            }
            Self::RolloverLeader => {
                let known = POLICIES.iter().find(|(name, _)| *name == value);
                config.rollover_leader = known.map(|(_, policy)| *policy);
            }
            Self::LeaderRacks => {
                config.leader_racks = Some(list(value).map(String::from).collect());
            }
        }
    }

    fn show(self, config: &TopicConfig) -> String {
        match self {
            Self::Number(field) => field(&mut config.clone()).to_string(),
            Self::Switch(field) => field(&mut config.clone()).to_string(),
            Self::Word(_, field) => (*field(&mut config.clone())).to_owned(),
            Self::DirtyRatio => (f64::from(config.dirty_ppm) / 1e6).to_string(),
            Self::Cleanup => {
                let Cleanup { compact, delete } = config.cleanup;
                let words = [(compact, "compact"), (delete, "delete")];
                let words = words.iter().filter(|(is, _)| *is).map(|(_, word)| *word);
                words.collect::<Vec<_>>().join(",")
            }
            Self::Timestamps => match config.timestamp_type {
                TimestampType::CreateTime => "CreateTime".into(),
                TimestampType::LogAppendTime => "LogAppendTime".into(),
            },
            Self::RolloverLeader => {
                let policy = config.rollover_leader.unwrap_or(LeaderPolicy::LeastLoaded);
                let known = POLICIES.iter().find(|(_, known)| *known == policy);
                known.map_or("least-loaded", |(name, _)| name).into()
            }
            Self::LeaderRacks => config.leader_racks.as_deref().unwrap_or_default().join(","),
        }
    }
}

impl TopicConfig {
    /// Kafka's defaults, except for the fields that [`Self::defaults`] always takes from settings.
    const BUILT_IN: Self = Self {
        cleanup: Cleanup { compact: false, delete: true },
        dirty_ppm: 500_000,
        compaction_lag_min_ms: 0,
        compaction_lag_max_ms: i64::MAX,
        tombstone_ms: 86_400_000,
        retention_ms: -1,
        retention_bytes: -1,
        retention_generations: -1,
        is_tiered: false,
        takes_letters: false,
        copy_disabled: false,
        local_retention_ms: -2,
        local_retention_bytes: -2,
        segment_bytes: 0,
        segment_ms: 0,
        segment_entries: 0,
        batch_bytes_max: 0,
        decompressed_bytes_max: DECOMPRESSED_UNLIMITED,
        timestamp_type: TimestampType::CreateTime,
        timestamp_before_max_ms: i64::MAX,
        timestamp_after_max_ms: TIMESTAMP_AFTER_MAX_MS,
        timestamp_difference_max_ms: i64::MAX,
        min_insync_replicas: 0,
        rollover_leader: None,
        leader_racks: None,
        key_validation: validation::Validation::OFF,
        value_validation: validation::Validation::OFF,
        internal: InternalTopics::UNSET,
    };

    /// These defaults with the configs of a topic, which passed [`check`] when they were set. For
    /// one that no longer passes, after an upgrade, the default applies.
    #[must_use]
    pub fn with(&self, set: &BTreeMap<String, String>) -> Self {
        let mut config = self.clone();
        for (name, value) in set {
            let Some(entry) = entry(name) else { continue };
            match (entry.check(value), entry.role) {
                (Ok(value), Role::Works(field)) => field.put(&value, &mut config),
                (Ok(_), Role::Kept(_) | Role::Only(..)) => {}
                (Err(refusal), _) => {
                    tracing::warn!(%refusal, "a stored topic config is invalid; the default applies");
                }
            }
        }
        config.reconcile(set);
        config
    }

    /// Whether the size of each record in a compressed batch must be checked.
    pub const fn limits_decompressed_records(&self) -> bool {
        self.decompressed_bytes_max < DECOMPRESSED_UNLIMITED
    }

    /// Applies the effects of configs on each other.
    fn reconcile(&mut self, set: &BTreeMap<String, String>) {
        if !self.cleanup.delete {
            self.retention_ms = -1;
            self.retention_bytes = -1;
            self.retention_generations = -1;
        }
        if self.cleanup.compact {
            // Only sealed segments are compacted.
            self.segment_ms = self.segment_ms.min(self.compaction_lag_max_ms);
        }
        self.batch_bytes_max = self.batch_bytes_max.min(BATCH_BYTES_MAX);
        if set.contains_key("message.timestamp.difference.max.ms") {
            let difference = self.timestamp_difference_max_ms;
            if !set.contains_key("message.timestamp.before.max.ms") {
                self.timestamp_before_max_ms = difference;
            }
            if !set.contains_key("message.timestamp.after.max.ms") {
                self.timestamp_after_max_ms = difference;
            }
        }
    }
}

/// [`limits::BATCH_BYTES_MAX`] in the type of a config.
const BATCH_BYTES_MAX: i64 = 32 << 20;
const _: () = assert!(BATCH_BYTES_MAX.unsigned_abs() == limits::BATCH_BYTES_MAX as u64);

#[cfg(test)]
mod tests;
