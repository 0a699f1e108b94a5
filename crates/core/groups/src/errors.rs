//! The errors of a group coordinator.

use crate::described::GroupType;

/// Why a request about a group or one of its members was refused. Nothing was changed unless a
/// variant says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum GroupError {
    #[error("a group name must have 1 to {max} bytes", max = crate::GROUP_NAME_BYTES_MAX)]
    InvalidName,
    /// Outside of `group.min.session.timeout.ms` and `group.max.session.timeout.ms`.
    #[error(
        "session.timeout.ms is outside of group.min.session.timeout.ms and group.max.session.timeout.ms"
    )]
    InvalidSessionTimeout,
    /// The group has no such member, or does not exist.
    #[error("the group has no member with this id: join again")]
    UnknownMember,
    /// The member has to join again with the member id of the response (KIP-394).
    #[error("join again with this member id")]
    MemberIdRequired,
    /// Another member has joined with the same instance id (KIP-345).
    #[error("another member has joined with the same group.instance.id")]
    FencedInstance,
    #[error("the group has another generation: join again")]
    IllegalGeneration,
    /// The group has another protocol type, or shares no protocol with the member.
    #[error("the member and the group share no protocol: check partition.assignment.strategy")]
    InconsistentProtocol,
    /// The member has to join again.
    #[error("the group is rebalancing: join again")]
    Rebalancing,
    #[error(
        "the group already has group.max.size members, or 1000 in a share group or a Streams group"
    )]
    GroupFull,
    #[error("the coordinator already has {max} groups, the maximum", max = crate::GROUPS_MAX)]
    TooManyGroups,
    #[error(
        "the node has no memory for more groups, members or offsets: delete unused groups, or give it more"
    )]
    NoMemory,
    /// The member's metadata is too large, or that of the whole group with it.
    #[error("the metadata of the member or of the whole group is too large")]
    TooLarge,
    #[error("the commit has more than {max} bytes: commit fewer partitions at once", max = crate::COMMIT_BYTES_MAX)]
    CommitTooLarge,
    /// The group is being deleted, or its record could not be written. The client may try again.
    #[error("the group is being deleted, or its record could not be written: try again")]
    NotAvailable,
    /// This node is not the coordinator, or has just ceased to be. The change may still take
    /// effect.
    #[error("this node is not the coordinator of the group")]
    NotCoordinator,
    /// Too many appends have no known outcome yet. The client may try again.
    #[error("the coordinator is waiting for too many writes: try again")]
    Busy,
    /// The record was not committed in time. The change may still take effect.
    #[error("request timed out; the change may still take effect")]
    TimedOut,
    #[error("the group does not exist")]
    NotFound,
    #[error("the group has members: stop them first")]
    NonEmpty,
    #[error("a newer producer uses the transactional id, or the transaction has timed out")]
    ProducerFenced,
    #[error(
        "invalid heartbeat: ids must not be empty, a member that joins sends its rebalance timeout, \
         its subscription and no partitions, and only a static one leaves with epoch -2"
    )]
    InvalidHeartbeat,
    #[error("the member has another epoch: give up all partitions and join again")]
    FencedEpoch,
    #[error("the member has another epoch: try again after the next heartbeat")]
    StaleEpoch,
    #[error(
        "a member with this group.instance.id is still in the group: stop it, or use another id"
    )]
    UnreleasedInstance,
    #[error("the group has members that are not consumers: use another group.id")]
    NotConsumers,
    #[error("the group is a {} group: use another group.id", .0.name())]
    OtherType(GroupType),
    #[error("another leader has claimed the queue, or it was reset")]
    ClaimFenced,
    #[error("the coordinator already stores {max} offsets and queues, the maximum", max = crate::OFFSETS_MAX)]
    TooManyQueues,
    #[error("invalid heartbeat: {0}")]
    Invalid(&'static str),
    #[error("invalid topology: {0}")]
    InvalidTopology(&'static str),
}

/// Why one offset of a request was refused. The other ones were not.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum OffsetError {
    #[error("the metadata is longer than offset.metadata.max.bytes")]
    MetadataTooLarge,
    #[error("the coordinator already stores {max} offsets, the maximum", max = crate::OFFSETS_MAX)]
    TooManyOffsets,
    /// A member of the group is subscribed to the topic.
    #[error("the group is subscribed to the topic")]
    Subscribed,
}
