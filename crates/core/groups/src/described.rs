//! Groups as operators see them, in ListGroups and DescribeGroups.

use std::sync::Arc;

use bytes::Bytes;
use walrus_wire::subscription;

/// The state of a group, with Kafka's names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// It has no members.
    Empty,
    /// It waits for its members to join.
    PreparingRebalance,
    /// It waits for the leader's assignments.
    CompletingRebalance,
    /// Its target assignment is outdated (KIP-848).
    Assigning,
    /// Its members are on their way to the target assignment (KIP-848).
    Reconciling,
    /// The topics of its topology are missing or do not fit (KIP-1071).
    NotReady,
    /// Its members have their assignments.
    Stable,
    /// It is being deleted.
    Dead,
}

impl State {
    /// The name in Kafka's responses.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::PreparingRebalance => "PreparingRebalance",
            Self::CompletingRebalance => "CompletingRebalance",
            Self::Assigning => "Assigning",
            Self::Reconciling => "Reconciling",
            Self::NotReady => "NotReady",
            Self::Stable => "Stable",
            Self::Dead => "Dead",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupType {
    Classic,
    Consumer,
    Share,
    Streams,
}

impl GroupType {
    /// The name in Kafka's responses.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Classic => "classic",
            Self::Consumer => "consumer",
            Self::Share => "share",
            Self::Streams => "streams",
        }
    }
}

/// A group in a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Listed {
    pub group: String,
    /// Such as `consumer`; empty if the group never had members.
    pub protocol_type: String,
    pub state: State,
    pub kind: GroupType,
}

/// A group with its members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Described {
    pub state: State,
    /// Such as `consumer`; empty if the group never had members.
    pub protocol_type: String,
    /// The chosen protocol; empty unless the group is stable.
    pub protocol: String,
    /// Not part of Kafka's response.
    pub generation: i32,
    /// The member id of the leader.
    pub leader: Option<String>,
    pub members: Vec<DescribedMember>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DescribedMember {
    /// The member id.
    pub member: String,
    /// The instance id of a static member.
    pub instance: Option<String>,
    pub client_id: String,
    pub client_host: String,
    /// The metadata for the chosen protocol; empty unless the group is stable.
    pub metadata: Bytes,
    /// Empty unless the group is stable.
    pub assignment: Bytes,
}

impl DescribedMember {
    /// The assigned partitions of a consumer. Empty if the assignment has another format.
    #[must_use]
    pub fn partitions(&self) -> Vec<(Arc<str>, i32)> {
        subscription::partitions(&self.assignment).unwrap_or_default()
    }
}
