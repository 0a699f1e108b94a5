//! The table of topic configs. Requests, tools and docs all use it.
//!
//! `docs/topic-configs.md` is generated from it, by `api/configs/page.rs` in the crate `frontend`.

use walrus_types::limits;

use super::{
    TopicConfig,
    entry::{Entry, Field, Role, WordField},
    redpanda::OF_REDPANDA,
    validation::{LEVELS, REDPANDA_STRATEGIES, STRATEGIES},
    values::{
        Values::{self, Boolean, Fraction, Numbers, Replicas, Version, Word, Words},
        from, from_32,
    },
};
use crate::KafkaKind;

const fn number(field: fn(&mut TopicConfig) -> &mut i64) -> Role {
    Role::Works(Field::Number(field))
}

const fn validation(name: &'static str, field: WordField) -> Entry {
    let doc = "Checks records against the schema registry. warn: counts invalid records by \
               client. id: rejects records without a schema of the topic's subject. payload: also \
               rejects records that do not fit their schema.";
    Entry::new(name, KafkaKind::String, Word(LEVELS), Role::Works(Field::Word(LEVELS, field)), doc)
        .of_some_versions()
}

const fn validation_switch(name: &'static str, field: fn(&mut TopicConfig) -> &mut bool) -> Entry {
    let doc = "Confluent's name for schema validation by id.";
    Entry::new(name, KafkaKind::Boolean, Boolean, Role::Works(Field::Switch(field)), doc)
        .of_some_versions()
}

const fn strategy(name: &'static str, field: WordField) -> Entry {
    let role = Role::Works(Field::Word(STRATEGIES, field));
    let doc = "How schema validation finds the subject of a record.";
    Entry::new(name, KafkaKind::String, Word(STRATEGIES), role, doc).of_some_versions()
}

const fn redpanda_switch(name: &'static str, field: fn(&mut TopicConfig) -> &mut bool) -> Entry {
    Entry { doc: "Redpanda's name for schema validation by id.", ..validation_switch(name, field) }
}

const fn redpanda_strategy(name: &'static str, field: WordField) -> Entry {
    let role = Role::Works(Field::Word(REDPANDA_STRATEGIES, field));
    let doc = "Redpanda's name for the subject name strategy. It wins over Confluent's name.";
    Entry::new(name, KafkaKind::String, Word(REDPANDA_STRATEGIES), role, doc).of_some_versions()
}

pub const TAKES_LETTERS: &str = "errors.deadletterqueue.group.enable";

/// The config that names the preferred racks of leaders.
pub const LEADER_RACKS: &str = "walrus.leader.racks";
/// The config that decides who leads the next segment.
pub const ROLLOVER_LEADER: &str = "walrus.rollover.leader";
/// The config that decides how old records are removed.
pub const CLEANUP_POLICY: &str = "cleanup.policy";
/// The config that limits the size of a batch.
pub(super) const MAX_MESSAGE_BYTES: &str = "max.message.bytes";
/// The config that limits the size of a record in a compressed batch.
pub const MAX_DECOMPRESSED_BYTES: &str = "max.decompressed.message.bytes";
/// The config that decides how long tombstones stay.
pub const DELETE_RETENTION: &str = "delete.retention.ms";

/// Kafka's default for "never".
pub(super) const NEVER: &str = "9223372036854775807";
const _: () = assert!(limits::BATCH_BYTES_MAX == 32 << 20, "the text of max.message.bytes says so");

/// The topic configs by name, except for [`OF_REDPANDA`].
pub const ENTRIES: &[Entry] = &[
    Entry::new(
        CLEANUP_POLICY,
        KafkaKind::List,
        Words(&["compact", "delete"]),
        Role::Works(Field::Cleanup),
        "How old records are removed. delete: retention deletes old segments. compact: records \
         need a key, and compaction keeps the newest one of each. compact,delete: both. Empty: \
         only DeleteRecords removes records.",
    )
    .broker("log.cleanup.policy")
    .setting("topics.cleanup-policy")
    .before(Word(&["delete"])),
    Entry::new(
        "compression.gzip.level",
        KafkaKind::Int,
        Numbers(&[(-1, -1), (1, 9)]),
        Role::Kept("-1"),
        "No effect: the broker does not compress batches.",
    )
    .broker("compression.gzip.level"),
    Entry::new(
        "compression.lz4.level",
        KafkaKind::Int,
        Numbers(&[(1, 17)]),
        Role::Kept("9"),
        "No effect: the broker does not compress batches.",
    )
    .broker("compression.lz4.level"),
    Entry::new(
        "compression.type",
        KafkaKind::String,
        Word(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]),
        Role::Kept("producer"),
        "No effect: batches are stored and served as the producer compressed them. Set \
         compression.type of the producer instead.",
    )
    .broker("compression.type"),
    Entry::new(
        "compression.zstd.level",
        KafkaKind::Int,
        Numbers(&[(-131_072, 22)]),
        Role::Kept("3"),
        "No effect: the broker does not compress batches.",
    )
    .broker("compression.zstd.level"),
    validation_switch("confluent.key.schema.validation", |c| &mut c.key_validation.is_switched_on),
    strategy("confluent.key.subject.name.strategy", |c| &mut c.key_validation.strategy),
    validation_switch("confluent.value.schema.validation", |c| {
        &mut c.value_validation.is_switched_on
    }),
    strategy("confluent.value.subject.name.strategy", |c| &mut c.value_validation.strategy),
    Entry::new(
        DELETE_RETENTION,
        KafkaKind::Long,
        Numbers(&[from(0)]),
        number(|c| &mut c.tombstone_ms),
        "How long a tombstone stays after its first compaction. A consumer that takes longer to \
         read the partition may miss that a key was deleted. A negative value is stored as the \
         greatest one, which keeps tombstones for ever.",
    )
    .negative_means(NEVER)
    .broker("log.cleaner.delete.retention.ms")
    .setting("topics.delete-retention-ms"),
    Entry::new(
        TAKES_LETTERS,
        KafkaKind::Boolean,
        Boolean,
        Role::Works(Field::Switch(|c| &mut c.takes_letters)),
        "Whether share groups may use the topic for their dead letters.",
    )
    .of_some_versions(),
    Entry::new(
        "file.delete.delay.ms",
        KafkaKind::Long,
        Numbers(&[from(0)]),
        Role::Kept("60000"),
        "No effect: the node's setting segments.pruned-keep-ms decides when the files of deleted \
         segments are removed.",
    )
    .broker("log.segment.delete.delay.ms"),
    Entry::new(
        "flush.messages",
        KafkaKind::Long,
        Numbers(&[from(1)]),
        Role::Kept(NEVER),
        "No effect: every batch is flushed to disk before it is acknowledged.",
    )
    .broker("log.flush.interval.messages"),
    Entry::new(
        "flush.ms",
        KafkaKind::Long,
        Numbers(&[from(0)]),
        Role::Kept(NEVER),
        "No effect: every batch is flushed to disk before it is acknowledged.",
    )
    .broker("log.flush.interval.ms"),
    Entry::new(
        "follower.replication.throttled.replicas",
        KafkaKind::List,
        Replicas,
        Role::Kept(""),
        "No effect: Walrus limits the rate of copies between nodes by itself.",
    ),
    Entry::new(
        "index.interval.bytes",
        KafkaKind::Int,
        Numbers(&[from_32(0)]),
        Role::Kept("4096"),
        "No effect: the index of every segment has an entry for each 16 KiB.",
    )
    .broker("log.index.interval.bytes"),
    Entry::new(
        "leader.replication.throttled.replicas",
        KafkaKind::List,
        Replicas,
        Role::Kept(""),
        "No effect: Walrus limits the rate of copies between nodes by itself.",
    ),
    Entry::new(
        "local.retention.bytes",
        KafkaKind::Long,
        Numbers(&[from(-2)]),
        number(|c| &mut c.local_retention_bytes),
        "With remote.storage.enable: maximum bytes of a partition that stay on the nodes. The \
         open and the newest sealed segment always stay. -2: retention.bytes. -1: no limit.",
    )
    .broker("log.local.retention.bytes")
    .setting("topics.local-retention-bytes"),
    Entry::new(
        "local.retention.ms",
        KafkaKind::Long,
        Numbers(&[from(-2)]),
        number(|c| &mut c.local_retention_ms),
        "With remote.storage.enable: an uploaded segment is deleted from the nodes when its newest \
         record is older than this, in milliseconds. -2: retention.ms. -1: no limit.",
    )
    .broker("log.local.retention.ms")
    .setting("topics.local-retention-ms"),
    Entry::new(
        "max.compaction.lag.ms",
        KafkaKind::Long,
        Numbers(&[from(1)]),
        number(|c| &mut c.compaction_lag_max_ms),
        "The open segment of a compacted topic is sealed at this age, and the partition is \
         compacted whatever its dirty ratio is.",
    )
    .broker("log.cleaner.max.compaction.lag.ms")
    .setting("topics.compaction-lag-ms-max"),
    Entry::new(
        MAX_DECOMPRESSED_BYTES,
        KafkaKind::Int,
        Numbers(&[(1, super::DECOMPRESSED_UNLIMITED)]),
        number(|c| &mut c.decompressed_bytes_max),
        "Largest record that is accepted in a compressed batch, in bytes after decompression. With \
         a value below the default, the leader decompresses every batch to check it.",
    )
    .broker(MAX_DECOMPRESSED_BYTES)
    .setting("topics.decompressed-bytes-max")
    .of_some_versions(),
    Entry::new(
        MAX_MESSAGE_BYTES,
        KafkaKind::Int,
        Numbers(&[from_32(0)]),
        number(|c| &mut c.batch_bytes_max),
        "Largest record batch that is accepted, in bytes after compression. Batches over 33554432 \
         (32 MiB) are always rejected.",
    )
    .broker("message.max.bytes")
    .setting("topics.message-bytes-max")
    .before(Numbers(&[(0, super::BATCH_BYTES_MAX)])),
    Entry::new(
        "message.downconversion.enable",
        KafkaKind::Boolean,
        Boolean,
        Role::Kept("true"),
        "No effect: batches are never converted. Clients since Kafka 0.11 can read them.",
    )
    .broker("log.message.downconversion.enable")
    .of_some_versions(),
    Entry::new(
        "message.format.version",
        KafkaKind::String,
        Version,
        Role::Kept("3.0-IV1"),
        "No effect: batches are stored in format 2, the only one since Kafka 4.",
    )
    .broker("log.message.format.version")
    .of_some_versions(),
    Entry::new(
        "message.timestamp.after.max.ms",
        KafkaKind::Long,
        Numbers(&[from(0)]),
        number(|c| &mut c.timestamp_after_max_ms),
        "How far a producer's timestamp may be in the future, in milliseconds. Does not apply to \
         LogAppendTime.",
    )
    .broker("log.message.timestamp.after.max.ms")
    .setting("topics.timestamp-after-ms-max"),
    Entry::new(
        "message.timestamp.before.max.ms",
        KafkaKind::Long,
        Numbers(&[from(0)]),
        number(|c| &mut c.timestamp_before_max_ms),
        "How far a producer's timestamp may be in the past, in milliseconds. Does not apply to \
         LogAppendTime.",
    )
    .broker("log.message.timestamp.before.max.ms")
    .setting("topics.timestamp-before-ms-max"),
    Entry::new(
        "message.timestamp.difference.max.ms",
        KafkaKind::Long,
        Numbers(&[from(0)]),
        number(|c| &mut c.timestamp_difference_max_ms),
        "Deprecated in Kafka. Applies in place of message.timestamp.before.max.ms and \
         message.timestamp.after.max.ms if the topic does not set these.",
    )
    .broker("log.message.timestamp.difference.max.ms")
    .of_some_versions(),
    Entry::new(
        "message.timestamp.type",
        KafkaKind::String,
        Word(&["CreateTime", "LogAppendTime"]),
        Role::Works(Field::Timestamps),
        "Who sets the timestamps of records: CreateTime (the producer) or LogAppendTime (the \
         broker).",
    )
    .broker("log.message.timestamp.type")
    .setting("topics.timestamp-type"),
    Entry::new(
        "min.cleanable.dirty.ratio",
        KafkaKind::Double,
        Fraction,
        Role::Works(Field::DirtyRatio),
        "A partition is compacted when this share of its sealed bytes was never compacted. Lower \
         values save space and cost more writes.",
    )
    .broker("log.cleaner.min.cleanable.ratio")
    .setting("topics.cleanable-ratio-min"),
    Entry::new(
        "min.compaction.lag.ms",
        KafkaKind::Long,
        Numbers(&[from(0)]),
        number(|c| &mut c.compaction_lag_min_ms),
        "A segment is not compacted before its newest record has this age.",
    )
    .broker("log.cleaner.min.compaction.lag.ms")
    .setting("topics.compaction-lag-ms-min"),
    Entry::new(
        "min.insync.replicas",
        KafkaKind::Int,
        Numbers(&[(1, 1_000)]),
        number(|c| &mut c.min_insync_replicas),
        "Replicas that must have a batch on disk before a producer with acks=all gets its \
         acknowledgement. A new value applies from the next segment on.",
    )
    .broker("min.insync.replicas")
    .setting("topics.min-insync-replicas"),
    Entry::new(
        "preallocate",
        KafkaKind::Boolean,
        Boolean,
        Role::Kept("false"),
        "No effect: the write-ahead log is always preallocated, segment files never are.",
    )
    .broker("log.preallocate"),
    redpanda_switch("redpanda.key.schema.id.validation", |c| &mut c.key_validation.is_redpanda_on),
    redpanda_strategy("redpanda.key.subject.name.strategy", |c| &mut c.key_validation.strategy),
    redpanda_switch("redpanda.value.schema.id.validation", |c| {
        &mut c.value_validation.is_redpanda_on
    }),
    redpanda_strategy("redpanda.value.subject.name.strategy", |c| &mut c.value_validation.strategy),
    Entry::new(
        "remote.copy.lag.bytes",
        KafkaKind::Long,
        Numbers(&[from(-1)]),
        Role::Kept("0"),
        "No effect: a segment is uploaded as soon as it is sealed.",
    )
    .of_some_versions(),
    Entry::new(
        "remote.copy.lag.ms",
        KafkaKind::Long,
        Numbers(&[from(-1)]),
        Role::Kept("0"),
        "No effect: a segment is uploaded as soon as it is sealed.",
    )
    .of_some_versions(),
    Entry::new(
        "remote.log.copy.disable",
        KafkaKind::Boolean,
        Boolean,
        Role::Works(Field::Switch(|c| &mut c.copy_disabled)),
        "Whether new records of the topic stay out of the bucket. Uploaded records stay readable.",
    ),
    Entry::new(
        "remote.log.delete.on.disable",
        KafkaKind::Boolean,
        Boolean,
        Role::Kept("false"),
        "No effect: when remote.storage.enable is turned off, segments in the bucket stay readable \
         until retention deletes them.",
    ),
    Entry::new(
        "remote.storage.enable",
        KafkaKind::Boolean,
        Boolean,
        Role::Works(Field::Switch(|c| &mut c.is_tiered)),
        "Whether old segments leave the nodes and are read from the bucket: see local.retention.ms \
         and local.retention.bytes. Needs a bucket, and a topic that is not compacted.",
    )
    .before(Word(&["false"])),
    Entry::new(
        "retention.bytes",
        KafkaKind::Long,
        Numbers(&[from(-1)]),
        number(|c| &mut c.retention_bytes),
        "Maximum bytes that a partition keeps; the oldest segments are deleted first. -1 or less: \
         no limit. Has no effect without delete in cleanup.policy.",
    )
    .negative_means("-1")
    .broker("log.retention.bytes")
    .setting("topics.retention-bytes"),
    Entry::new(
        "retention.ms",
        KafkaKind::Long,
        Numbers(&[from(-1)]),
        number(|c| &mut c.retention_ms),
        "A segment is deleted when its newest record is older than this, in milliseconds. -1: no \
         limit. Has no effect without delete in cleanup.policy.",
    )
    .broker("log.retention.ms")
    .setting("topics.retention-ms"),
    Entry::new(
        "segment.bytes",
        KafkaKind::Int,
        Numbers(&[from_32(1 << 10)]),
        number(|c| &mut c.segment_bytes),
        "Size at which a segment is sealed and the next one opened, in bytes.",
    )
    .broker("log.segment.bytes")
    .setting("segments.bytes-max"),
    Entry::new(
        "segment.index.bytes",
        KafkaKind::Int,
        Numbers(&[from_32(4)]),
        Role::Kept("10485760"),
        "No effect: the index grows with its segment.",
    )
    .broker("log.index.size.max.bytes"),
    Entry::new(
        "segment.jitter.ms",
        KafkaKind::Long,
        Numbers(&[from(0)]),
        Role::Kept("0"),
        "No effect: the node limits how many segments roll at once.",
    )
    .broker("log.roll.jitter.ms"),
    Entry::new(
        "segment.ms",
        KafkaKind::Long,
        Numbers(&[from(1)]),
        number(|c| &mut c.segment_ms),
        "Age at which a segment is sealed and the next one opened, in milliseconds, counted from \
         its first record. A negative value is stored as the greatest one, which means no limit.",
    )
    .negative_means(NEVER)
    .broker("log.roll.ms")
    .setting("segments.age-ms-max"),
    Entry::new(
        "unclean.leader.election.enable",
        KafkaKind::Boolean,
        Boolean,
        Role::Only(
            "false",
            "a replica without all acknowledged records never becomes the leader automatically. If \
             the other replicas are permanently lost, use walrusctl segment unsafe-seal",
        ),
        "Whether a replica without all acknowledged records may become the leader. Only an \
         operator can decide that, with walrusctl segment unsafe-seal.",
    )
    .broker("unclean.leader.election.enable"),
    Entry::new(
        "walrus.durability",
        KafkaKind::String,
        Word(&["fsync", "interval", "os"]),
        Role::Only("fsync", "weaker modes are not available yet; remove the config"),
        "When a batch counts as written: fsync, after it was flushed to disk.",
    )
    .setting("topics.durability"),
    validation("walrus.key.schema.validation", |c| &mut c.key_validation.level),
    Entry::new(
        LEADER_RACKS,
        KafkaKind::List,
        Values::Names,
        Role::Works(Field::LeaderRacks),
        "The racks whose nodes lead the partitions, as long as one of them can. Empty: all racks.",
    )
    .of_some_versions(),
    Entry::new(
        "walrus.retention.generations",
        KafkaKind::Long,
        Numbers(&[from(-1)]),
        number(|c| &mut c.retention_generations),
        "Maximum number of sealed segments that a partition keeps; the oldest are deleted first. \
         -1: no limit. Has no effect without delete in cleanup.policy.",
    )
    .setting("topics.retention-generations"),
    Entry::new(
        ROLLOVER_LEADER,
        KafkaKind::String,
        Word(&["least-loaded", "rotate", "keep"]),
        Role::Works(Field::RolloverLeader),
        "Which replica leads the next segment: least-loaded (the one that leads the fewest partitions; in a busy cluster the balance decides, by traffic), \
         rotate (the next one) or keep (the same one).",
    ),
    Entry::new(
        "walrus.segment.entries",
        KafkaKind::Long,
        Numbers(&[from(1)]),
        number(|c| &mut c.segment_entries),
        "Number of offsets after which a segment is sealed and the next one opened.",
    )
    .setting("segments.entries-max"),
    validation("walrus.value.schema.validation", |c| &mut c.value_validation.level),
];

/// Finds a topic config by its name.
pub fn entry(name: &str) -> Option<&'static Entry> {
    match ENTRIES.binary_search_by(|entry| entry.name.cmp(name)) {
        Ok(at) => Some(&ENTRIES[at]),
        Err(_) => OF_REDPANDA.iter().find(|entry| entry.name == name),
    }
}

/// Every config that a topic can have.
pub fn all_entries() -> impl Iterator<Item = &'static Entry> {
    ENTRIES.iter().chain(OF_REDPANDA)
}

/// Finds the topic config whose default is the broker config `name`.
pub fn entry_of_broker(name: &str) -> Option<&'static Entry> {
    ENTRIES.iter().find(|entry| entry.broker == Some(name))
}
