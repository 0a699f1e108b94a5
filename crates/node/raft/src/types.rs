//! The type parameters of openraft.

use std::fmt;

use bytes::Bytes;
use openraft::{Membership, alias, entry::EntryPayload};
use serde::{Deserialize, Serialize};
use uuid::Uuid;
use walrus_metadata::Reply;
use walrus_types::{NodeId, StorageId};

openraft::declare_raft_types!(
    /// openraft, as Walrus uses it.
    pub(crate) TypeConfig:
        D = Proposal,
        R = AppliedReply,
        NodeId = RaftId,
        Node = RaftPeer,
);

pub(crate) type LogId = alias::LogIdOf<TypeConfig>;
pub(crate) type LeaderId = alias::CommittedLeaderIdOf<TypeConfig>;
pub(crate) type Vote = alias::VoteOf<TypeConfig>;
pub(crate) type Entry = alias::EntryOf<TypeConfig>;
pub(crate) type Payload = EntryPayload<Proposal, Membership<RaftId, RaftPeer>>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type Snapshot = alias::SnapshotOf<TypeConfig, Bytes>;

/// A member of the metadata quorum: a disk, not a node. A node whose disk was wiped has forgotten
/// its votes and must not return as the same member.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct RaftId(pub Uuid);

impl From<StorageId> for RaftId {
    fn from(storage: StorageId) -> Self {
        Self(storage.0)
    }
}

impl From<RaftId> for StorageId {
    fn from(member: RaftId) -> Self {
        Self(member.0)
    }
}

/// openraft's conformance tests number their nodes.
#[cfg(test)]
impl From<u64> for RaftId {
    fn from(number: u64) -> Self {
        Self(Uuid::from_u128(number.into()))
    }
}

impl fmt::Display for RaftId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The address of a member, as the log has it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct RaftPeer {
    pub node: NodeId,
    /// The host of its peer port.
    pub host: String,
    pub port: u16,
}

impl fmt::Display for RaftPeer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} at {}:{}", self.node, self.host, self.port)
    }
}

/// The metadata quorum, as its leader sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumStatus {
    pub term: u64,
    pub leader: RaftId,
    /// Entries below this index are committed.
    pub committed_end: u64,
    /// All members, ordered by id.
    pub members: Vec<QuorumReplica>,
}

/// A member and its replication status.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumReplica {
    /// The id of its disk.
    pub id: RaftId,
    pub peer: RaftPeer,
    /// Whether it is a voter.
    pub votes: bool,
    /// Its log end: it has the entries below this index. `None` if the leader does not know yet.
    pub end: Option<u64>,
    /// Milliseconds since its last response to the leader; 0 for the leader itself.
    pub heard_ms: Option<u64>,
}

/// An encoded command. It is decoded only when it is applied, so a log entry needs no more memory
/// than its bytes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Proposal(#[serde(with = "as_bytes")] pub(crate) Bytes);

impl fmt::Debug for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Proposal({self})")
    }
}

impl fmt::Display for Proposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}

/// Serialises [`Bytes`] as a byte string.
pub(crate) mod as_bytes {
    use std::fmt;

    use bytes::Bytes;
    use serde::{Deserializer, Serializer, de};

    pub(crate) fn serialize<S: Serializer>(bytes: &Bytes, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_bytes(bytes)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Bytes, D::Error> {
        struct Visitor;

        impl de::Visitor<'_> for Visitor {
            type Value = Bytes;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("bytes")
            }

            fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
                Ok(Bytes::copy_from_slice(bytes))
            }
        }

        from.deserialize_bytes(Visitor)
    }
}

/// The state machine's reply to an entry; `None` for entries without a command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppliedReply(pub(crate) Option<Reply>);
