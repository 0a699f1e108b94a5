//! The requests of clients, as the coordinator uses them.

use std::collections::BTreeSet;

use bytes::Bytes;
use walrus_types::{TimestampMs, TopicPartition, UptimeMs};

use crate::{
    assignor::Assignor,
    errors::GroupError,
    limits::{GROUP_NAME_BYTES_MAX, MEMBER_BYTES_MAX},
    protocol::Protocol,
    records::ConsumerValue,
};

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

impl Join {
    /// The topics of a consumer; empty for a member of another type.
    pub fn subscription(&self) -> BTreeSet<String> {
        if self.protocol_type != walrus_wire::subscription::CONSUMER {
            return BTreeSet::new();
        }
        let first = self.protocols.first();
        first
            .and_then(|protocol| walrus_wire::subscription::topics(&protocol.metadata))
            .unwrap_or_default()
    }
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

/// ConsumerGroupHeartbeat, and what other heartbeats have of it.
/// A field without a value has not changed since the member's last one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Heartbeat {
    pub group: String,
    pub member: String,
    /// The member epoch; 0 joins, -1 leaves, -2 leaves for a static member to return.
    pub epoch: i32,
    pub instance: Option<String>,
    pub rack: Option<String>,
    pub client_id: String,
    pub client_host: String,
    pub rebalance_timeout_ms: Option<i32>,
    pub topics: Option<BTreeSet<String>>,
    /// A valid regular expression; an empty one removes the last.
    pub pattern: Option<String>,
    pub assignor: Option<Assignor>,
    /// The partitions that the member reads.
    pub has: Option<BTreeSet<TopicPartition>>,
}

/// Finds the names of the topics that a regular expression matches.
pub type Matching<'a> = &'a (dyn Fn(&str) -> BTreeSet<String> + std::marker::Sync);

impl Heartbeat {
    /// Whether the member joins with it, for the first time or again.
    pub(crate) const fn joins(&self) -> bool {
        self.epoch == 0
    }

    /// Checks what does not depend on the group.
    pub(crate) fn check(&self) -> Result<(), GroupError> {
        self.check_any()?;
        let is_sound =
            self.epoch != 0 || self.is_full() && self.has.as_ref().is_some_and(BTreeSet::is_empty);
        if is_sound { Ok(()) } else { Err(GroupError::InvalidHeartbeat) }
    }

    /// The checks that hold for every type of group.
    pub(crate) fn check_any(&self) -> Result<(), GroupError> {
        let names =
            [&self.member, &self.client_id].into_iter().chain(&self.instance).chain(&self.rack);
        let topics = self.topics.iter().flatten();
        if names
            .chain(&self.pattern)
            .chain(topics.clone())
            .any(|name| name.len() > GROUP_NAME_BYTES_MAX)
            || topics.map(String::len).sum::<usize>() > MEMBER_BYTES_MAX
        {
            return Err(GroupError::TooLarge);
        }
        let is_sound = self.epoch >= -1 || self.epoch == -2 && self.instance.is_some();
        let is_named = [&self.member]
            .into_iter()
            .chain(&self.instance)
            .chain(&self.rack)
            .all(|name| !name.is_empty());
        if is_sound && is_named { Ok(()) } else { Err(GroupError::InvalidHeartbeat) }
    }

    /// Whether it has all fields, as the first one and that after an error do.
    pub(crate) const fn is_full(&self) -> bool {
        self.rebalance_timeout_ms.is_some()
            && self.has.is_some()
            && (self.topics.is_some() || self.pattern.is_some())
    }

    /// What is known of the member after this heartbeat.
    pub(crate) fn applied_to(&self, old: &ConsumerValue) -> ConsumerValue {
        // A member that joins has nothing from its former self.
        let kept = if self.epoch == 0 { &ConsumerValue::default() } else { old };
        ConsumerValue {
            instance: old.instance.clone(),
            rack: self.rack.as_ref().or(kept.rack.as_ref()).cloned(),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            topics: self.topics.as_ref().unwrap_or(&kept.topics).clone(),
            pattern: self
                .pattern
                .as_ref()
                .or(kept.pattern.as_ref())
                .filter(|pattern| !pattern.is_empty())
                .cloned(),
            rebalance_timeout_ms: self.rebalance_timeout_ms.unwrap_or(kept.rebalance_timeout_ms),
            assignor: self.assignor.or(kept.assignor),
            classic: None,
        }
    }
}
