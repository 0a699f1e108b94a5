//! The results of a partition leader's events, and its limits.

use std::ops::Range;

use walrus_types::{Epoch, Offset, TimestampMs, limits::OPEN_TRANSACTIONS_MAX};

use crate::{
    producers::SequenceError,
    roll::{Proposal, RollReason},
};

/// Uncommitted batches of one partition; the next one is refused.
pub const UNCOMMITTED_BATCHES_MAX: usize = 100_000;

/// Parked appends of one partition; the next one is refused.
pub const PARKED_MAX: usize = 10_000;

/// What a producer waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acks {
    /// `acks=0`.
    None,
    /// `acks=1`: the leader's flush.
    Leader,
    /// `acks=all`: the batch is committed.
    All,
}

/// The result of an append that was not refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Accepted {
    /// The batch has these offsets. The broker stores it and sends it to the followers.
    Fresh {
        base: Offset,
        /// The offset after the original's last record.
        end: Offset,
    },
    /// The batch is in the log already. The response contains the original's offset and is sent
    /// only when the original is committed, because a seal may still truncate it (M9).
    Duplicate {
        /// The original's first offset.
        base: Offset,
        /// The offset after the original.
        end: Offset,
        /// The original's timestamp, for the response with `LogAppendTime`.
        timestamp: TimestampMs,
        /// Whether the original is committed.
        committed: bool,
    },
    /// A roll is in progress. The broker queues the request and calls
    /// [`append_parked`](super::PartitionLeader::append_parked) when the leader is open or sealed.
    Parked,
}

/// Why an append was refused. Nothing has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum AppendRefusal {
    /// This node is no longer the leader. `NOT_LEADER_OR_FOLLOWER`.
    #[error("this node is no longer the leader; its leader epoch was {0}")]
    Fenced(Epoch),
    /// `acks=all` needs more live replicas. `NOT_ENOUGH_REPLICAS`.
    #[error("not enough replicas: {live} alive, min.insync.replicas={min_insync}")]
    NotEnoughReplicas { live: usize, min_insync: usize },
    /// [`UNCOMMITTED_BATCHES_MAX`] is reached. Retriable: `NOT_ENOUGH_REPLICAS`.
    #[error("the partition has {UNCOMMITTED_BATCHES_MAX} uncommitted batches")]
    TooFarAhead,
    /// [`PARKED_MAX`] is reached. Retriable: `NOT_LEADER_OR_FOLLOWER`.
    #[error("{PARKED_MAX} appends wait for the next segment")]
    TooManyParked,
    /// The batch would open a transaction without a [`Permit`](super::Permit).
    #[error("the transaction coordinator has not confirmed the transaction of this batch")]
    Unverified,
    /// The producer is unknown, and earlier batches of it may still come. Retriable.
    #[error("the first batch of the producer does not have sequence number 0")]
    NotFirst,
    /// [`OPEN_TRANSACTIONS_MAX`] is reached. Retriable.
    #[error("the partition has {OPEN_TRANSACTIONS_MAX} open transactions")]
    TooManyTransactions,
    #[error("only its link writes to a mirror")]
    Mirror,
    /// A roll is about to end, or the transactions at a cut are being ended. Retriable.
    #[error("the partition is not ready")]
    NotReady,
    /// The producer epoch or the sequence number is wrong.
    #[error(transparent)]
    Sequence(#[from] SequenceError),
}

/// What follows from a flush or an acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Advance {
    /// The new high watermark, if it advanced: respond to waiting producers and wake consumers.
    pub high_watermark: Option<Offset>,
    /// Everything is committed for a roll: propose this, and repeat it until the segment is sealed.
    pub propose: Option<Proposal>,
}

/// Why a roll did not start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RollRefusal {
    /// The token bucket is empty. The caller may retry later.
    #[error("the partition was rolled recently; try again later")]
    Throttled,
    /// The segment is empty, and this reason requires records.
    #[error("an empty segment is not rolled (reason: {0})")]
    Empty(RollReason),
    #[error("another roll is in progress (reason: {0})")]
    UnderWay(RollReason),
    #[error("this node is no longer the leader")]
    NotLeading,
}

/// `OFFSET_OUT_OF_RANGE`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("offset {given} is out of range {log_start}..={end}")]
pub struct OffsetOutOfRange {
    pub given: Offset,
    pub log_start: Offset,
    /// The last valid offset.
    pub end: Offset,
}

/// What follows from the segment's seal. Everything below its end is committed, whoever sealed it,
/// so waiting producers below the end get their response first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rolled {
    /// The leader is open again, in the successor's epoch.
    Leads {
        /// Batches past the end of the sealed segment. The broker writes them to the successor
        /// first, at the same offsets and with the new epoch; their producers keep waiting. Only
        /// [`RollReason::QuorumLost`] leaves such batches.
        carry: Range<Offset>,
    },
    /// Another node is the leader. Waiting and parked producers get `NOT_LEADER_OR_FOLLOWER`.
    Stopped,
}
