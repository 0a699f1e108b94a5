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
