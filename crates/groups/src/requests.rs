//! The requests of clients, as the coordinator uses them.

use bytes::Bytes;
use walrus_types::{TimestampMs, UptimeMs};

use crate::member::Protocol;

/// The time of an event, by two clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct At {
    /// For sessions and rebalances.
    pub now: UptimeMs,
    /// For records and the retention of offsets.
    pub wall: TimestampMs,
}

/// JoinGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Join {
    pub group: String,
    /// The member id; empty for a new member.
    pub member: String,
    /// The instance id of a static member (KIP-345).
    pub instance: Option<String>,
    pub client_id: String,
    pub client_host: String,
    /// The member is removed after this time without a heartbeat.
    pub session_timeout_ms: i32,
    /// How long a rebalance waits for this member.
    pub rebalance_timeout_ms: i32,
    /// Such as `consumer` or `connect`.
    pub protocol_type: String,
    /// The protocols that the member supports, in the order of its preference.
    pub protocols: Vec<Protocol>,
    /// Whether a new member has to join again with its member id (KIP-394: since version 4).
    pub id_required: bool,
    /// Whether the client knows `skip_assignment` (KIP-814: since version 9).
    pub can_skip_assignment: bool,
    /// The part of a new member id that makes it unique.
    pub random: String,
}

/// The member and generation that a request names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Identity<'a> {
    /// The member id.
    pub member: &'a str,
    /// The instance id of a static member, if the client sends it.
    pub instance: Option<&'a str>,
    /// Negative if the client is not in a generation.
    pub generation: i32,
}

/// SyncGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sync {
    pub group: String,
    pub member: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
    pub generation: i32,
    /// The protocol type, if the client sends it.
    pub protocol_type: Option<String>,
    /// The chosen protocol, if the client sends it.
    pub protocol: Option<String>,
    /// The leader's assignments, by member id.
    pub assignments: Vec<(String, Bytes)>,
}

impl Sync {
    pub(crate) fn identity(&self) -> Identity<'_> {
        Identity {
            member: &self.member,
            instance: self.instance.as_deref(),
            generation: self.generation,
        }
    }
}

/// A member in a LeaveGroup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Leaver {
    /// The member id; empty if only the instance id is known.
    pub member: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
}

/// OffsetCommit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Commit {
    pub group: String,
    /// Empty for a client that is not a member.
    pub member: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
    /// Negative if the client is not in a generation.
    pub generation: i32,
    /// How long the offsets are kept, if the client sends it (versions 2 to 4).
    pub retention_ms: Option<u64>,
    pub offsets: Vec<NewOffset>,
}

/// The offset of one partition in a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewOffset {
    pub topic: String,
    pub partition: i32,
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the record before it, or -1.
    pub leader_epoch: i32,
    /// Free text of the client.
    pub metadata: String,
}
