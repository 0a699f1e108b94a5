//! Section `groups`: limits of consumer groups, and how long their offsets are kept.

use std::ops::RangeInclusive;
use walrus_types::settings::{GroupLimits, Timing};

use super::{
    kafka_kind::KafkaKind,
    setting::{Conflict, Section, Setting, Switch, millis, parsed, whole},
};

/// `groups`: limits of consumer groups, and how long their offsets are kept.
#[derive(Debug, Clone)]
pub struct GroupsConfig {
    /// Partitions of `__consumer_offsets`, applied when the topic is created.
    pub offsets_partitions: i32,
    /// Shortest session timeout of a member.
    pub session_ms_min: u32,
    /// Longest session timeout of a member.
    pub session_ms_max: u32,
    /// How long the first rebalance of an empty group waits for more members.
    pub initial_delay_ms: u32,
    /// Most members of one group.
    pub members_max: u32,
    /// Longest metadata of a committed offset, in bytes.
    pub metadata_max: u32,
    /// How long offsets are kept after the last member left.
    pub retention_minutes: u32,
    /// How often expired offsets are looked for.
    pub retention_check_ms: u32,
    /// How long a commit waits for its replicas.
    pub commit_timeout_ms: u32,
    /// Outdated records after which a partition of `__consumer_offsets` is rewritten.
    pub spent_records_max: u32,
    /// The session timeout of members with the consumer protocol.
    pub consumer_session_ms: u32,
    /// Their heartbeat interval.
    pub consumer_heartbeat_ms: u32,
    /// The least time between two new assignments of a consumer group.
    pub consumer_assignment_ms: u32,
    /// The same for a share group.
    pub share_assignment_ms: u32,
    /// The same for a Streams group.
    pub streams_assignment_ms: u32,
    /// How the names of dead letter topics begin.
    pub letters_prefix: String,
    pub creates_letter_topics: bool,
}

pub(crate) const SESSION_MS: RangeInclusive<u32> = 100..=86_400_000;
pub(crate) const HEARTBEAT_MS: RangeInclusive<u32> = 10..=86_400_000;
pub(crate) const ASSIGNMENT_MS: RangeInclusive<u32> = 0..=3_600_000;

impl Default for GroupsConfig {
    fn default() -> Self {
        Self {
            offsets_partitions: 50,
            session_ms_min: 6_000,
            session_ms_max: 1_800_000,
            initial_delay_ms: 3_000,
            members_max: 5_000,
            metadata_max: 4_096,
            retention_minutes: 7 * 24 * 60,
            retention_check_ms: 600_000,
            commit_timeout_ms: 5_000,
            spent_records_max: 100_000,
            consumer_session_ms: 45_000,
            consumer_heartbeat_ms: 5_000,
            consumer_assignment_ms: 0,
            share_assignment_ms: 0,
            streams_assignment_ms: 0,
            letters_prefix: "dlq.".into(),
            creates_letter_topics: false,
        }
    }
}

impl GroupsConfig {
    /// These limits in the type of the group coordinator.
    pub fn limits(&self) -> GroupLimits {
        let timing = |assignment_ms| Timing {
            session_ms: self.consumer_session_ms,
            heartbeat_ms: self.consumer_heartbeat_ms,
            assignment_ms,
        };
        let length = |max: u32| usize::try_from(max).unwrap_or(usize::MAX);
        GroupLimits {
            session_timeout_min_ms: self.session_ms_min,
            session_timeout_max_ms: self.session_ms_max,
            initial_delay_ms: self.initial_delay_ms,
            members_max: length(self.members_max),
            offset_metadata_max: length(self.metadata_max),
            offsets_retention_ms: u64::from(self.retention_minutes) * 60_000,
            commit_timeout_ms: self.commit_timeout_ms,
            consumer_session_ms: self.consumer_session_ms,
            consumer_heartbeat_ms: self.consumer_heartbeat_ms,
            consumer_assignment_ms: self.consumer_assignment_ms,
            share: timing(self.share_assignment_ms),
            streams: timing(self.streams_assignment_ms),
            standbys: 0,
            streams_delay_ms: self.initial_delay_ms,
        }
    }
}

impl Section for GroupsConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self {
            offsets_partitions,
            session_ms_min,
            session_ms_max,
            initial_delay_ms,
            members_max,
            metadata_max,
            retention_minutes,
            retention_check_ms,
            commit_timeout_ms,
            spent_records_max,
            consumer_session_ms,
            consumer_heartbeat_ms,
            consumer_assignment_ms,
            share_assignment_ms,
            streams_assignment_ms,
            letters_prefix,
            creates_letter_topics,
        } = self;
        let mut settings = members([session_ms_min, session_ms_max, initial_delay_ms], members_max);
        settings.extend(consumers(consumer_session_ms, consumer_heartbeat_ms));
        settings.extend(assignments([
            consumer_assignment_ms,
            share_assignment_ms,
            streams_assignment_ms,
        ]));
        settings.extend(letters(letters_prefix, creates_letter_topics));
        settings.extend(offsets(
            offsets_partitions,
            metadata_max,
            retention_minutes,
            retention_check_ms,
            commit_timeout_ms,
            spent_records_max,
        ));
        settings
    }

    fn conflicts(&self) -> Vec<Conflict> {
        let mut found = Vec::new();
        if self.session_ms_min > self.session_ms_max {
            found.push(Conflict {
                key: "groups.session-ms-min",
                why: "is greater than groups.session-ms-max, so no consumer could join: lower it, \
                      or raise the other"
                    .into(),
            });
        }
        if self.consumer_heartbeat_ms >= self.consumer_session_ms {
            found.push(Conflict {
                key: "groups.consumer-heartbeat-ms",
                why: "is not below groups.consumer-session-ms, so every member would be removed: \
                      lower it, or raise the other"
                    .into(),
            });
        }
        found
    }
}

/// The settings of group membership.
fn members<'a>(
    [session_ms_min, session_ms_max, initial_delay_ms]: [&'a mut u32; 3],
    members_max: &'a mut u32,
) -> Vec<Setting<'a>> {
    vec![
        Setting::new(
            "groups.session-ms-min",
            "Shortest session timeout that a consumer may ask for, in milliseconds",
            "The default is Kafka's. Lower values find dead consumers sooner and cause more \
             rebalances.",
            millis(session_ms_min, 1..=86_400_000),
        )
        .kafka("group.min.session.timeout.ms", KafkaKind::Int),
        Setting::new(
            "groups.session-ms-max",
            "Longest session timeout that a consumer may ask for, in milliseconds",
            "The default is Kafka's. Raise it for consumers that pause for longer than half \
             an hour.",
            millis(session_ms_max, 1..=86_400_000),
        )
        .kafka("group.max.session.timeout.ms", KafkaKind::Int),
        Setting::new(
            "groups.initial-delay-ms",
            "How long the first rebalance of an empty group waits for more members, in \
             milliseconds",
            "The default is Kafka's: consumers that start together cause one rebalance \
             instead of many. Use 0 in tests and development.",
            millis(initial_delay_ms, 0..=3_600_000),
        )
        .kafka("group.initial.rebalance.delay.ms", KafkaKind::Int),
        Setting::new(
            "groups.members-max",
            "Maximum number of members of one consumer group",
            "The default bounds the time and memory of a rebalance. Raise it only if a group \
             needs more consumers.",
            whole(members_max, 1..=100_000),
        )
        .kafka("group.max.size", KafkaKind::Int),
    ]
}

/// The settings of members with the consumer protocol (KIP-848).
fn consumers<'a>(session_ms: &'a mut u32, heartbeat_ms: &'a mut u32) -> [Setting<'a>; 2] {
    [
        Setting::new(
            "groups.consumer-session-ms",
            "Session timeout in consumer, share and Streams groups, in milliseconds",
            "The default is Kafka's. Lower values give the partitions of a dead consumer to \
             others sooner, and remove consumers that only pause.",
            millis(session_ms, SESSION_MS),
        )
        .kafka("group.consumer.session.timeout.ms", KafkaKind::Int),
        Setting::new(
            "groups.consumer-heartbeat-ms",
            "Heartbeat interval in consumer, share and Streams groups, in milliseconds",
            "The default is Kafka's. A consumer learns at its next heartbeat that it has to give \
             up a partition, so lower values make rebalances quicker.",
            millis(heartbeat_ms, HEARTBEAT_MS),
        )
        .kafka("group.consumer.heartbeat.interval.ms", KafkaKind::Int),
    ]
}

/// The settings of the least time between two assignments, for each type of group.
fn assignments([consumer_ms, share_ms, streams_ms]: [&mut u32; 3]) -> [Setting<'_>; 3] {
    let advice = "With the default, a new member gets its partitions at once. Raise it if large \
                  groups load their coordinator while many members join.";
    [
        Setting::new(
            "groups.consumer-assignment-ms",
            "Minimum time between two new assignments of a consumer group, in milliseconds",
            advice,
            millis(consumer_ms, ASSIGNMENT_MS),
        )
        .kafka("group.consumer.assignment.interval.ms", KafkaKind::Int),
        Setting::new(
            "groups.share-assignment-ms",
            "Minimum time between two new assignments of a share group, in milliseconds",
            advice,
            millis(share_ms, ASSIGNMENT_MS),
        )
        .kafka("group.share.assignment.interval.ms", KafkaKind::Int),
        Setting::new(
            "groups.streams-assignment-ms",
            "Minimum time between two new assignments of a Streams group, in milliseconds",
            advice,
            millis(streams_ms, ASSIGNMENT_MS),
        )
        .kafka("group.streams.assignment.interval.ms", KafkaKind::Int),
    ]
}

fn letters<'a>(prefix: &'a mut String, creates: &'a mut bool) -> [Setting<'a>; 2] {
    [
        Setting::new(
            "groups.dead-letter-prefix",
            "How the names of dead letter topics must begin",
            "The default is Kafka's. Nodes write dead letters whatever the ACLs say.",
            parsed(prefix, "any text"),
        )
        .kafka("errors.deadletterqueue.topic.name.prefix", KafkaKind::String),
        Setting::new(
            "groups.dead-letter-auto-create",
            "Whether a missing dead letter topic is created",
            "The default is Kafka's. Turn it on if everyone who may configure a group may also \
             create these topics.",
            Switch(creates),
        )
        .kafka("errors.deadletterqueue.auto.create.topics.enable", KafkaKind::Boolean),
    ]
}

/// The settings of `__consumer_offsets` and of committed offsets.
fn offsets<'a>(
    offsets_partitions: &'a mut i32,
    metadata_max: &'a mut u32,
    retention_minutes: &'a mut u32,
    retention_check_ms: &'a mut u32,
    commit_timeout_ms: &'a mut u32,
    spent_records_max: &'a mut u32,
) -> Vec<Setting<'a>> {
    vec![
        Setting::new(
            "groups.offsets-partitions",
            "Partitions of the topic __consumer_offsets; has an effect only before the first \
             group is used",
            "The default is Kafka's: it spreads the group coordinators over up to 50 nodes.",
            whole(offsets_partitions, 1..=1_000),
        )
        .kafka("offsets.topic.num.partitions", KafkaKind::Int),
        Setting::new(
            "groups.metadata-max",
            "Longest metadata text that a consumer may commit with an offset, in bytes",
            "The default is Kafka's. Raise it if commits fail with OFFSET_METADATA_TOO_LARGE.",
            whole(metadata_max, 0..=8_192),
        )
        .kafka("offset.metadata.max.bytes", KafkaKind::Int),
        Setting::new(
            "groups.retention-minutes",
            "How long committed offsets are kept after the group's last member left, in \
             minutes",
            "The default is Kafka's, 7 days. Raise it if consumers may be off for longer: \
             without offsets they start at auto.offset.reset.",
            whole(retention_minutes, 1..=i32::MAX.unsigned_abs()),
        )
        .kafka("offsets.retention.minutes", KafkaKind::Int),
        Setting::new(
            "groups.retention-check-ms",
            "How often expired offsets are looked for, in milliseconds",
            "The default is Kafka's. There is hardly a reason to change it outside of tests.",
            millis(retention_check_ms, 10..=86_400_000),
        )
        .kafka("offsets.retention.check.interval.ms", KafkaKind::Long),
        Setting::new(
            "groups.commit-timeout-ms",
            "How long an offset commit waits for its replicas before the client gets \
             REQUEST_TIMED_OUT, in milliseconds",
            "The default is Kafka's. Raise it if commits time out on slow disks.",
            millis(commit_timeout_ms, 1..=600_000),
        )
        .kafka("offsets.commit.timeout.ms", KafkaKind::Int),
        Setting::new(
            "groups.spent-records-max",
            "Number of outdated records that a partition of __consumer_offsets may collect \
             before its current state is written to a new segment and the old ones are deleted",
            "The default keeps the start of a group coordinator short. Raise it if these \
             rewrites load the disks.",
            whole(spent_records_max, 10..=100_000_000),
        ),
    ]
}
