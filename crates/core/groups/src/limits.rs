//! Limits of groups: Kafka's settings, and limits that Kafka does not have.

/// The greatest number of groups of one coordinator, which has one partition of
/// `__consumer_offsets`.
pub const GROUPS_MAX: usize = 20_000;

/// The greatest number of committed offsets of one coordinator.
pub const OFFSETS_MAX: usize = 1_000_000;

/// The greatest length of the name of a group, an instance or a protocol. Kafka allows 32,767
/// bytes.
pub const GROUP_NAME_BYTES_MAX: usize = 4096;

/// The greatest number of protocols that a member offers.
pub const PROTOCOLS_MAX: usize = 64;

/// The greatest size of a member's metadata for all its protocols.
pub const MEMBER_BYTES_MAX: usize = 1 << 20;

/// The greatest size of a group's record, which has to fit into a batch.
pub const GROUP_BYTES_MAX: usize = 8 << 20;

/// The greatest size of the records of one commit, which are one batch.
pub const COMMIT_BYTES_MAX: usize = 8 << 20;

/// The greatest number of pending members of one group: those that got a member id and have not
/// joined with it yet (KIP-394). After that the oldest is removed.
pub const PENDING_MEMBERS_MAX: usize = 1_000;

/// The greatest number of appends of one coordinator whose outcome is not known. After that changes
/// are refused.
pub const IN_FLIGHT_MAX: usize = 4_096;

/// The greatest number of members of a share group or a Streams group.
pub(crate) const SEATS_MAX: usize = 1_000;

/// The heartbeat interval of a member that waits for a target or for a partition.
pub(crate) const WAITING_INTERVAL_MS: u32 = 250;

/// The topics of a group are looked up again after this time.
pub(crate) const TOPICS_EVERY_MS: u64 = 1_000;

/// How long a new member waits for the rebalance that adds it to the group.
pub const NEW_MEMBER_MS: u64 = 300_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupLimits {
    /// `group.min.session.timeout.ms`.
    pub session_timeout_min_ms: u32,
    /// `group.max.session.timeout.ms`.
    pub session_timeout_max_ms: u32,
    /// `group.initial.rebalance.delay.ms`: how long an empty group waits for more members.
    pub initial_delay_ms: u32,
    /// `group.max.size`; at least 1.
    pub members_max: usize,
    /// `offset.metadata.max.bytes`; like Kafka, it counts units of UTF-16.
    pub offset_metadata_max: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: u64,
    /// `offsets.commit.timeout.ms`: after this time a commit without a known outcome gets a timeout
    /// error.
    pub commit_timeout_ms: u32,
    /// `group.consumer.session.timeout.ms`.
    pub consumer_session_ms: u32,
    /// `group.consumer.heartbeat.interval.ms`.
    pub consumer_heartbeat_ms: u32,
    /// `consumer.assignment.interval.ms`.
    pub consumer_assignment_ms: u32,
    pub share: Timing,
    pub streams: Timing,
    /// `streams.num.standby.replicas`.
    pub standbys: u8,
    /// `streams.initial.rebalance.delay.ms`.
    pub streams_delay_ms: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    pub session_ms: u32,
    pub heartbeat_ms: u32,
    /// The least time between two computations of the targets.
    pub assignment_ms: u32,
}

impl Default for GroupLimits {
    fn default() -> Self {
        let timing = Timing { session_ms: 45_000, heartbeat_ms: 5_000, assignment_ms: 0 };
        Self {
            session_timeout_min_ms: 6_000,
            session_timeout_max_ms: 1_800_000,
            initial_delay_ms: 3_000,
            members_max: 5_000,
            offset_metadata_max: 4_096,
            offsets_retention_ms: 7 * 24 * 3_600_000,
            commit_timeout_ms: 5_000,
            consumer_session_ms: timing.session_ms,
            consumer_heartbeat_ms: timing.heartbeat_ms,
            consumer_assignment_ms: timing.assignment_ms,
            share: timing,
            streams: timing,
            standbys: 0,
            streams_delay_ms: 3_000,
        }
    }
}
