//! Input and results of a forced seal.

use std::fmt;

use serde::{Deserialize, Serialize};
use walrus_replication::{FenceAnswer, Held, ReplicaId};
use walrus_types::{NodeId, Offset, SegmentId, StorageId, TimestampMs};

/// An open segment whose leader was fenced, from the metadata.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsealedSegment {
    pub id: SegmentId,
    pub replicas: Vec<ReplicaId>,
    pub write_quorum: usize,
    /// Its traffic, for example in bytes per second: the busiest is sealed first.
    pub hotness: u64,
}

/// A node's report about one segment after a fence request. The node has flushed both the fence and
/// the segment before (M7).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Report {
    /// It has the segment. Without batches it ends at its base offset.
    Held(Held),
    /// It has these records, but may have lost later ones (M21). A controller of 0.3 or older takes
    /// this for [`Report::Held`].
    Unclean(Held),
    /// It has another disk (M2).
    LostDisk {
        /// The present disk.
        found: StorageId,
    },
    /// The segment is sealed, by this proposal or an equal one.
    Sealed,
    /// It could not flush or read.
    Error,
    /// It does not know the segment.
    NoReplica,
}

impl From<FenceAnswer> for Report {
    fn from(answer: FenceAnswer) -> Self {
        match answer {
            FenceAnswer::Held(held) => Self::Held(held),
            FenceAnswer::LostDisk { known, .. } => Self::LostDisk { found: known },
            FenceAnswer::Sealed { .. } => Self::Sealed,
        }
    }
}

/// The result of a proposal for one segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The segment is sealed, by this proposal or by an equal one.
    Sealed,
    /// Another segment is open: somebody else sealed this one (I5).
    OtherEpoch,
    /// The proposed successor is invalid and needs another placement.
    Refused,
    /// It may still be applied.
    Unknown,
}

/// What the controller has to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// Send `node` a fence request and let it report these segments. The fence also covers all
    /// others of that broker epoch (M8).
    AskFence {
        node: NodeId,
        /// Busiest first.
        segments: Vec<SegmentId>,
    },
    /// Let `to_member` copy `[from, to)` from `from_member`, although the segment is fenced on
    /// both, flush it and report again.
    CopySuffix {
        segment: SegmentId,
        from_member: ReplicaId,
        to_member: ReplicaId,
        /// Its present log end.
        from: Offset,
        to: Offset,
    },
    /// Propose these in one command, each with its own placement for the successor.
    ProposeRolls(Vec<SealDecision>),
    /// Too few replicas respond: report it to the operator. Repeated when it changes.
    Blocked(Blocked),
    /// All segments are sealed.
    Done,
}

/// Where a segment ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealDecision {
    /// The metadata rejects the roll if another epoch is open.
    pub segment: SegmentId,
    pub end: Offset,
    /// Bytes below the end.
    pub bytes: u64,
    /// Max timestamp below the end, or [`TimestampMs::NONE`].
    pub max_timestamp: TimestampMs,
    /// Replicas that have all of it. The others copy the rest by themselves.
    pub holders: Vec<ReplicaId>,
    /// Fewer than `w` replicas have all of it. The metadata records that, and repair starts with it
    /// (I7).
    pub short: bool,
    /// Records from this offset on may have been acknowledged and lost: an operator sealed without
    /// enough votes. The metadata records it.
    pub may_lack_from: Option<Offset>,
}

/// Why a replica has no vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Problem {
    /// It has not responded.
    Silent,
    /// Its disk is another one (M2).
    LostDisk {
        /// The one that it has now.
        found: StorageId,
    },
    /// It could not flush or read.
    Error,
    /// It knows of no such segment.
    NoReplica,
    /// Its file is shorter than it was, or may be (M21).
    Unclean,
    /// It alone had the last records, and then stopped responding.
    Gone {
        /// The log end that it reported.
        had: Offset,
    },
    /// It has less than it reported before: its disk loses data.
    Shrunk {
        /// The log end that it reported.
        had: Offset,
    },
}

/// A segment that cannot be sealed yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blocked {
    pub segment: SegmentId,
    /// Number of votes.
    pub have: usize,
    /// Required votes: `n - w + 1`.
    pub need: usize,
    /// Replicas without a vote, with the reason.
    pub missing: Vec<(ReplicaId, Problem)>,
    /// The high watermark, if no responding replica has all records below it. Then a disk has lost
    /// data, and the votes prove nothing.
    pub committed: Option<Offset>,
}

/// What `unsafe-seal` would do to one segment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnsafePlan {
    /// Why it is needed.
    pub blocked: Blocked,
    /// The end of the segment: the greatest log end of the replicas that responded.
    pub end: Offset,
    /// The greatest offset that is known to have existed, if it is past `end`: then `[end, seen)`
    /// is lost. Without it the loss is unknown.
    pub seen: Option<Offset>,
}

/// Why a segment is not sealed unsafely.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum UnsafeRefusal {
    #[error("segment {0} does not have to be sealed")]
    NotWaiting(SegmentId),
    #[error("enough replicas of segment {0} have responded: it is being sealed without loss")]
    NotNeeded(SegmentId),
    /// Replicas have responded since the plan was made.
    #[error("the plan is outdated: the known end of segment {segment} is now {end}")]
    Changed {
        /// Of which segment.
        segment: SegmentId,
        end: Offset,
    },
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent => f.write_str("no response"),
            Self::LostDisk { found } => {
                write!(f, "its disk was lost or replaced; the present one is {found}")
            }
            Self::Error => f.write_str("it cannot read or flush"),
            Self::NoReplica => f.write_str("it has no replica of the segment"),
            Self::Unclean => f.write_str("its disk has lost data, so it may lack records"),
            Self::Gone { had } => {
                write!(f, "it stopped responding; it had all records below offset {had}")
            }
            Self::Shrunk { had } => write!(f, "it lost records below offset {had}"),
        }
    }
}

impl fmt::Display for Blocked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} required votes", self.have, self.need)?;
        for (replica, problem) in &self.missing {
            write!(f, "; {}: {problem}", replica.node)?;
        }
        if let Some(committed) = self.committed {
            write!(f, "; no replica has all committed records, which end at offset {committed}")?;
        }
        Ok(())
    }
}
