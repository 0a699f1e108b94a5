//! Settings that a decider obeys. They are here so that the programs that only parse them, such as
//! `walrusctl`, do not compile the deciders.

/// The choice of the next leader among the replicas: `walrus.rollover.leader`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LeaderPolicy {
    /// The replica whose node leads the fewest other partitions; among equals the next one after
    /// the present leader.
    #[default]
    LeastLoaded,
    /// The next replica.
    Rotate,
    /// The present leader if possible. For internal topics: a coordinator that moves disturbs all
    /// its groups (M17).
    Keep,
}

/// The settings of a group coordinator.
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
