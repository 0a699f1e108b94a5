//! Sections `topics`, `segments` and `producers`: defaults for topics that do not set a config.

use std::{fmt, str::FromStr};

use walrus_types::limits::{BATCH_BYTES_MAX, TOPIC_PARTITIONS_MAX};

use super::{
    kafka_kind::KafkaKind,
    setting::{Conflict, Section, Setting, Switch, bytes, millis, parsed, whole},
    topic::{ConfigDefaults, internal::InternalTopics},
};

/// When a batch is flushed to disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Durability {
    /// Before it is acknowledged.
    #[default]
    Fsync,
    /// Within a short interval after it is acknowledged.
    Interval,
    /// When the operating system writes its page cache.
    Os,
}

impl fmt::Display for Durability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Fsync => "fsync",
            Self::Interval => "interval",
            Self::Os => "os",
        })
    }
}

impl FromStr for Durability {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        match given.to_ascii_lowercase().as_str() {
            "fsync" => Ok(Self::Fsync),
            "interval" => Ok(Self::Interval),
            "os" => Ok(Self::Os),
            _ => Err(()),
        }
    }
}

/// `topics`: how topics are created, and the defaults of their configs.
#[derive(Debug, Clone)]
pub struct TopicsConfig {
    /// Whether a topic is created when a client uses one that does not exist.
    pub auto_create: bool,
    /// Whether topics can be deleted.
    pub deletion: bool,
    /// Partitions of a topic that is created without a number.
    pub partitions: i32,
    /// Replicas of each partition; fewer if the cluster has fewer nodes.
    pub replication_factor: i16,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i16,
    /// `retention.ms`; -1: no limit.
    pub retention_ms: i64,
    /// `retention.bytes`, per partition; -1: no limit.
    pub retention_bytes: i64,
    /// Sealed segments kept per partition; -1: no limit.
    pub retention_generations: i64,
    /// `max.message.bytes`: the largest record batch.
    pub message_bytes_max: u32,
    /// `walrus.durability`. Only [`Durability::Fsync`] is available.
    pub durability: Durability,
    /// The defaults for cleanup, compaction, timestamps and tiering.
    pub config_defaults: ConfigDefaults,
    pub internal: InternalTopics,
}

impl TopicsConfig {
    /// The replication factor of the topic `name`, if it is created without one.
    pub fn replication_factor_of(&self, name: &str) -> i16 {
        let own = self.internal.of(name);
        let factor = own.replication_factor().unwrap_or(self.replication_factor);
        if own.min_insync_replicas().is_some() {
            return factor;
        }
        // With fewer replicas than that, nothing could be written.
        factor.max(self.min_insync_replicas)
    }
}

impl Default for TopicsConfig {
    fn default() -> Self {
        Self {
            auto_create: true,
            deletion: true,
            partitions: 1,
            replication_factor: 3,
            min_insync_replicas: 1,
            retention_ms: 7 * 86_400_000,
            retention_bytes: -1,
            retention_generations: -1,
            message_bytes_max: 1_048_588,
            durability: Durability::default(),
            config_defaults: ConfigDefaults::default(),
            internal: InternalTopics::UNSET,
        }
    }
}

impl Section for TopicsConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self {
            auto_create,
            deletion,
            partitions,
            replication_factor,
            min_insync_replicas,
            retention_ms,
            retention_bytes,
            retention_generations,
            message_bytes_max,
            durability,
            config_defaults,
            internal,
        } = self;
        let batch_max = u32::try_from(BATCH_BYTES_MAX).expect("a batch limit fits 32 bits");
        let mut settings = creation_and_deletion(auto_create, deletion);
        settings.extend([
            Setting::new(
                "topics.partitions",
                "Partitions of a topic that is created without an explicit count",
                "The default is Kafka's and keeps all records of the topic in order. Raise it if \
                 most topics have several consumers.",
                whole(partitions, 1..=TOPIC_PARTITIONS_MAX),
            )
            .kafka("num.partitions", KafkaKind::Int),
            Setting::new(
                "topics.replication-factor",
                "Replicas of each partition of a topic that is created without an explicit \
                 count; a cluster with fewer nodes has one on each node",
                "With three replicas a partition survives the loss of one node and stays \
                 writable. Lower it only for data that you can lose.",
                whole(replication_factor, 1..=9),
            )
            .kafka("default.replication.factor", KafkaKind::Int),
            Setting::new(
                "topics.min-insync-replicas",
                "Replicas that must have a batch on disk before a producer with acks=all gets its \
                 acknowledgement; never fewer than a majority",
                "The default is Kafka's. Use 2 with three replicas, so that \
                 writes fail while only one replica is alive.",
                whole(min_insync_replicas, 1..=9),
            )
            .kafka("min.insync.replicas", KafkaKind::Int),
            Setting::new(
                "topics.message-bytes-max",
                "Largest record batch that a topic accepts, in bytes after compression",
                "The default is Kafka's. Raise it, and the producers' max.request.size, if \
                 producers get MESSAGE_TOO_LARGE.",
                bytes(message_bytes_max, 256..=batch_max),
            )
            .kafka("message.max.bytes", KafkaKind::Int),
            durability_setting(durability),
        ]);
        settings.extend(internal.settings());
        settings.extend(retention(retention_ms, retention_bytes, retention_generations));
        settings.extend(config_defaults.settings());
        settings
    }

    fn conflicts(&self) -> Vec<Conflict> {
        let mut found = Vec::from_iter(self.config_defaults.conflict());
        if self.durability == Durability::Fsync {
            return found;
        }
        // With a weaker mode the node would be slower than the setting suggests, and nobody would
        // see why.
        let why = format!(
            "is {}, which is not available yet: remove the setting, and every record is flushed \
             to disk before it is acknowledged (fsync)",
            self.durability
        );
        found.push(Conflict { key: "topics.durability", why });
        found
    }
}

fn creation_and_deletion<'a>(
    auto_create: &'a mut bool,
    deletion: &'a mut bool,
) -> Vec<Setting<'a>> {
    vec![
        Setting::new(
            "topics.auto-create",
            "Create a topic when a client uses one that does not exist",
            "On, as in Kafka. Disable it so that a typing error in a topic's name is an error \
             instead of a new topic.",
            Switch(auto_create),
        )
        .kafka("auto.create.topics.enable", KafkaKind::Boolean),
        Setting::new(
            "topics.deletion",
            "Let clients and operators delete topics",
            "On, as in Kafka. Disable it to protect all topics from a mistaken deletion. \
             Retention and the deletion of records still work.",
            Switch(deletion),
        )
        .kafka("delete.topic.enable", KafkaKind::Boolean),
    ]
}

fn durability_setting(durability: &mut Durability) -> Setting<'_> {
    Setting::new(
        "topics.durability",
        "When a batch counts as written: fsync, after it was flushed to disk; interval and os are \
         not available yet",
        "The default is the only one that keeps acknowledged records after a power cut.",
        parsed(durability, "fsync, interval or os"),
    )
}

/// The settings of section `topics` that limit how much a topic keeps.
fn retention<'a>(
    retention_ms: &'a mut i64,
    retention_bytes: &'a mut i64,
    retention_generations: &'a mut i64,
) -> Vec<Setting<'a>> {
    vec![
        Setting::new(
            "topics.retention-ms",
            "How long records are kept, in milliseconds; -1: for ever",
            "The default is Kafka's, 7 days. Change it per topic with retention.ms; change it \
             here for all topics that do not set it.",
            millis(retention_ms, 1..=i64::MAX).or_unlimited(),
        )
        .kafka("log.retention.ms", KafkaKind::Long),
        Setting::new(
            "topics.retention-bytes",
            "Maximum bytes that a partition keeps; the oldest segments are deleted first; -1: no \
             limit",
            "The default is Kafka's. Set it if the disk may fill before topics.retention-ms \
             deletes records.",
            bytes(retention_bytes, 0..=i64::MAX).or_unlimited(),
        )
        .env("WALRUS_RETENTION_BYTES")
        .kafka("log.retention.bytes", KafkaKind::Long),
        Setting::new(
            "topics.retention-generations",
            "Maximum number of sealed segments that a partition keeps; the oldest are deleted \
             first; -1: no limit",
            "No limit, because time and size are the usual ones. Set it to bound the number \
             of files per partition.",
            whole(retention_generations, 0..=1_000_000_000).or_unlimited(),
        )
        .env("WALRUS_RETENTION_GENERATIONS"),
    ]
}

/// `segments`: when segments are rolled and deleted.
#[derive(Debug, Clone)]
pub struct SegmentsConfig {
    /// Offsets after which a segment rolls.
    pub entries_max: u32,
    /// Bytes after which a segment rolls (`segment.bytes`).
    pub bytes_max: u32,
    /// Age after which a segment rolls (`segment.ms`).
    pub age_ms_max: i64,
    /// How often the limits above and retention are checked.
    pub check_ms: u64,
    /// How long the files of deleted segments stay on disk.
    pub pruned_keep_ms: u64,
}

impl Default for SegmentsConfig {
    fn default() -> Self {
        Self {
            entries_max: 1_000_000,
            bytes_max: 1 << 30,
            age_ms_max: 7 * 86_400_000,
            check_ms: 10_000,
            pruned_keep_ms: 86_400_000,
        }
    }
}

impl Section for SegmentsConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { entries_max, bytes_max, age_ms_max, check_ms, pruned_keep_ms } = self;
        vec![
            Setting::new(
                "segments.entries-max",
                "Number of offsets after which a segment is sealed and the next one opened",
                "The default bounds the index of a segment. Lower it to let retention delete in \
                 smaller steps.",
                whole(entries_max, 1..=i32::MAX.unsigned_abs()),
            )
            .env("WALRUS_MAX_SEGMENT_ENTRIES"),
            Setting::new(
                "segments.bytes-max",
                "Size at which a segment is sealed and the next one opened, in bytes",
                "The default is Kafka's. Lower it to let retention delete in smaller steps, at \
                 the cost of more files.",
                bytes(bytes_max, 1024..=i32::MAX.unsigned_abs()),
            )
            .env("WALRUS_MAX_SEGMENT_BYTES")
            .kafka("log.segment.bytes", KafkaKind::Int),
            Setting::new(
                "segments.age-ms-max",
                "Age at which a segment is sealed and the next one opened, in milliseconds",
                "The default is Kafka's, 7 days. Lower it if records of a quiet topic must be \
                 deleted soon after topics.retention-ms.",
                millis(age_ms_max, 1..=i64::MAX),
            )
            .kafka("log.roll.ms", KafkaKind::Long),
            Setting::new(
                "segments.check-ms",
                "How often the limits of segments and retention are checked, in milliseconds",
                "The default costs next to nothing. Lower it only if retention has to act within \
                 seconds.",
                millis(check_ms, 10..=86_400_000),
            )
            .env("WALRUS_MONITOR_CHECK_MS")
            .kafka("log.retention.check.interval.ms", KafkaKind::Long),
            Setting::new(
                "segments.pruned-keep-ms",
                "How long the files of deleted segments stay on disk, in milliseconds, while \
                 there is room; 0: they are deleted at once",
                "One day, to undo a mistake such as a wrong retention.ms. Use 0 if records must \
                 be gone when retention deletes them.",
                millis(pruned_keep_ms, 0..=365 * 86_400_000),
            )
            .env("WALRUS_PRUNED_KEEP_MS"),
        ]
    }
}

/// `producers`: the state of idempotent producers.
#[derive(Debug, Clone)]
pub struct ProducersConfig {
    /// The state of a producer is deleted this long after its last batch.
    pub expiration_ms: u32,
}

impl Default for ProducersConfig {
    fn default() -> Self {
        Self { expiration_ms: 86_400_000 }
    }
}

impl Section for ProducersConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { expiration_ms } = self;
        vec![
            Setting::new(
                "producers.expiration-ms",
                "How long the sequence numbers of an idempotent producer are kept after its last \
                 batch, in milliseconds",
                "The default is Kafka's, one day. Raise it if producers pause for longer and must \
                 still be protected from duplicates.",
                millis(expiration_ms, 1000..=i32::MAX.unsigned_abs()),
            )
            .kafka("producer.id.expiration.ms", KafkaKind::Int),
        ]
    }
}
