//! A segment: its key, and what the metadata records about it while it is open and after it is
//! sealed.
//!
//! This file has the types only. `partition.rs` joins segments to a chain, `apply/partitions.rs`
//! has the rules for a seal, and `apply/replicas.rs` those for later changes.

use std::{fmt, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_types::{
    Epoch, NodeId, Offset, RevisedEpoch, SegmentId, TimestampMs, TopicPartition, time::is_plausible,
};

use crate::node::{Leader, ReplicaId};

/// Why a segment was opened, which is also why the one before it was sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    /// The partition was created.
    Created,
    /// The previous segment reached the limit of records.
    Entries,
    /// The previous segment reached the limit of bytes.
    Bytes,
    /// The previous segment was open for the longest time that is allowed.
    Age,
    /// An operator rolled the partition.
    Operator,
    /// A config changed that applies to whole segments, such as `min.insync.replicas` (M11).
    Config,
    /// The leader restarted.
    Restart,
    /// Retention can delete sealed segments only, and the records had expired.
    Retention,
    /// The leader was fenced.
    Failover,
    /// The leader could not reach its write quorum any more.
    QuorumLost,
    /// A replica's node is being drained.
    Drain,
    /// Another node has less load.
    Balance,
    /// The previous segment had fewer replicas than the replication factor.
    Widen,
    /// A replica was unavailable.
    Narrow,
    /// An operator sealed the previous segment without the replicas that a forced seal needs (L19).
    Unsafe,
    /// No segment, but an entry that stands for many: `manifest.rs`.
    Folded { depth: u8 },
    /// A replica of the previous segment was damaged, and only sealed segments are healed.
    Damage,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Created => "created",
            Self::Entries => "entries",
            Self::Bytes => "bytes",
            Self::Age => "age",
            Self::Operator => "operator",
            Self::Config => "config",
            Self::Restart => "restart",
            Self::Retention => "retention",
            Self::Failover => "failover",
            Self::QuorumLost => "quorum lost",
            Self::Damage => "damage",
            Self::Drain => "drain",
            Self::Balance => "balance",
            Self::Widen => "widen",
            Self::Narrow => "narrow",
            Self::Unsafe => "unsafe seal",
            Self::Folded { .. } => "manifest",
        })
    }
}

/// Names a segment within its partition. Base and epoch rise along the chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "(Offset, RevisedEpoch)", into = "(Offset, RevisedEpoch)")]
pub struct SegmentKey {
    /// The first offset.
    pub base: Offset,
    /// The leader epoch.
    pub epoch: Epoch,
    /// The run of the compaction that wrote the segment; 0 for one as its leader wrote it.
    pub revision: u32,
}

impl SegmentKey {
    /// A segment as its leader writes it.
    pub const fn original(base: Offset, epoch: Epoch) -> Self {
        Self { base, epoch, revision: 0 }
    }

    /// The id of this segment of `partition`.
    pub const fn of(self, partition: TopicPartition) -> SegmentId {
        SegmentId { partition, base: self.base, epoch: self.epoch, revision: self.revision }
    }
}

impl From<SegmentId> for SegmentKey {
    fn from(SegmentId { base, epoch, revision, partition: _ }: SegmentId) -> Self {
        Self { base, epoch, revision }
    }
}

impl From<SegmentKey> for (Offset, RevisedEpoch) {
    fn from(key: SegmentKey) -> Self {
        (key.base, RevisedEpoch::new(key.epoch, key.revision))
    }
}

impl From<(Offset, RevisedEpoch)> for SegmentKey {
    fn from((base, epoch): (Offset, RevisedEpoch)) -> Self {
        let (epoch, revision) = epoch.split();
        Self { base, epoch, revision }
    }
}

/// The XXH3-128 hash of a sealed segment's bytes. Stored as an array, because the alignment of a
/// `u128` would add 16 bytes to each [`Sealed`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Digest([u8; 16]);

impl From<u128> for Digest {
    fn from(hash: u128) -> Self {
        Self(hash.to_be_bytes())
    }
}

impl From<Digest> for u128 {
    fn from(digest: Digest) -> Self {
        Self::from_be_bytes(digest.0)
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from(*self))
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// What the metadata records about a sealed segment beside its key. Chains are long, so this has at
/// most 64 bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sealed {
    /// The offset after the last record. It never changes.
    pub end: Offset,
    /// The size, for retention.
    pub bytes: u64,
    /// The greatest timestamp, for retention and for the search by time. [`SealedAt::new`] replaces
    /// an implausible one.
    pub max_timestamp: TimestampMs,
    /// The replicas. Each one has the whole segment or copies the rest from another one (L3).
    /// Successive segments with the same replicas share one list. Empty if only the bucket has it.
    pub replicas: Arc<[ReplicaId]>,
    /// The node that led the segment.
    pub leader: NodeId,
    /// Why the segment was opened.
    pub reason: Reason,
    /// The hash of all bytes. It is set once, some time after the seal.
    pub digest: Option<Digest>,
    /// The number of the bucket's folder that has the segment; 0 if it is not in the bucket.
    pub folder: u8,
}

const _: () = assert!(size_of::<(SegmentKey, Sealed)>() <= 80);

/// The segment of a chain that accepts appends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Open {
    pub key: SegmentKey,
    /// The only writer of the segment (I1).
    pub leader: Leader,
    /// The replicas; the leader's node is one of them.
    pub replicas: Arc<[ReplicaId]>,
    /// How many replicas must have a batch on disk before it is committed. It never changes,
    /// because seals depend on it (M11).
    pub write_quorum: u8,
    /// By the clock of the node that proposed the segment.
    pub opened_at: TimestampMs,
    pub reason: Reason,
}

/// A segment of a chain.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Segment<'a> {
    /// Its end is fixed.
    Sealed(SegmentKey, &'a Sealed),
    /// The last segment. It accepts appends.
    Open(&'a Open),
}

impl<'a> Segment<'a> {
    pub fn key(self) -> SegmentKey {
        match self {
            Self::Sealed(key, _) => key,
            Self::Open(open) => open.key,
        }
    }

    /// The offset after the last record, unless the segment is open.
    pub fn end(self) -> Option<Offset> {
        match self {
            Self::Sealed(_, sealed) => Some(sealed.end),
            Self::Open(_) => None,
        }
    }

    pub fn replicas(self) -> &'a [ReplicaId] {
        match self {
            Self::Sealed(_, sealed) => &sealed.replicas,
            Self::Open(open) => &open.replicas,
        }
    }

    /// Whether a node stores the segment. Otherwise only the bucket has it.
    pub fn is_local(self) -> bool {
        !self.replicas().is_empty()
    }

    /// The node that leads or led the segment.
    pub fn leader(self) -> NodeId {
        match self {
            Self::Sealed(_, sealed) => sealed.leader,
            Self::Open(open) => open.leader.node,
        }
    }

    /// Why the segment was opened.
    pub fn reason(self) -> Reason {
        match self {
            Self::Sealed(_, sealed) => sealed.reason,
            Self::Open(open) => open.reason,
        }
    }
}

/// The end and the size of a segment that is being sealed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealedAt {
    /// The offset after the last record.
    pub end: Offset,
    pub bytes: u64,
    /// The greatest timestamp, or the time of the seal if that one is implausible.
    pub max_timestamp: TimestampMs,
}

impl SealedAt {
    /// Describes a segment that is sealed at the time `at`. Where the greatest timestamp,
    /// `claimed`, is implausible, retention counts from the seal (L10).
    #[must_use]
    pub fn new(end: Offset, bytes: u64, claimed: TimestampMs, at: TimestampMs) -> Self {
        let is_known = bytes == 0 || is_plausible(claimed) || !is_plausible(at);
        let max_timestamp = if is_known { claimed } else { at };
        Self { end, bytes, max_timestamp }
    }
}

/// Which replicas have a segment up to its end when it is sealed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Coverage {
    /// At least a write quorum. The other replicas copy what they lack.
    Quorum,
    /// Fewer than a write quorum could be reached in time (M4). Only these stay replicas, so repair
    /// finds a segment with few copies and starts with it. The others become
    /// [unconfirmed members](crate::Chain::unconfirmed).
    Narrow(Vec<ReplicaId>),
    /// Committed records may be missing on every replica that answered: an operator forced the seal
    /// without enough answers (L19).
    Lossy {
        /// The replicas that have what was found, if there are any. If they are fewer than a write
        /// quorum, only these stay replicas.
        holders: Vec<ReplicaId>,
        /// The greatest end of the segment that any node reported, or the decided end.
        seen: Offset,
    },
}

impl Coverage {
    /// The replicas that have the segment up to its end, if they were recorded.
    pub fn holders(&self) -> Option<&[ReplicaId]> {
        match self {
            Self::Quorum => None,
            Self::Narrow(holders) | Self::Lossy { holders, .. } => Some(holders),
        }
    }
}

/// What a lossy seal may have lost: the records of the segment from `from` on. The successor uses
/// these offsets again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// The decided end.
    pub from: Offset,
    /// The greatest end that any node reported. If it equals `from`, no missing record is known,
    /// but there may be some.
    pub seen: Offset,
}
