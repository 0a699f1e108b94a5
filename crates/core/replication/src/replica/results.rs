//! The results of a follower's events: for the leader, for a controller that seals, and for the
//! broker.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, StorageId, TimestampMs};

use super::{Fences, Writer};
use crate::roll::UptimeMs;

/// The header of a leader's message. Without a batch the message asks for the follower's position
/// and carries the high watermark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Append {
    /// The leader of the segment.
    pub from: Writer,
    /// The disk that the metadata names for the follower.
    pub storage: StorageId,
    pub epoch: Epoch,
    /// The follower's log end, as the leader knows it.
    pub prev_end: Offset,
    pub high_watermark: Offset,
    /// Number of the leader's attempt to replicate to this follower. Returned unchanged.
    pub stream: u32,
    /// The leader's clock when it sent the message. Returned unchanged.
    pub sent_at: UptimeMs,
}

/// A follower's acknowledgement: what the leader sends next, what is durable, and that the follower
/// had not fenced the leader when the message of `sent_at` arrived (M6).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    pub epoch: Epoch,
    /// The follower's log end.
    pub end: Offset,
    /// Everything below it came from the leader and is on the follower's disk.
    pub durable: Offset,
    /// The greatest accepted [`Append::stream`].
    pub stream: u32,
    /// The greatest accepted [`Append::sent_at`].
    pub sent_at: UptimeMs,
}

/// What to do with a batch that was not refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Taken {
    /// Store it. The response follows the flush.
    Store {
        /// The offset after it.
        end: Offset,
    },
    /// The batch is here already. Send this response.
    Known(Position),
}

/// Why a leader's message or a copied batch was refused. Nothing has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The roll that opens the segment is not applied here yet (M19). The leader sends the batch
    /// again later.
    #[error("the segment is not open here yet: metadata is applied up to {applied}")]
    NotYet {
        /// The applied metadata index.
        applied: u64,
    },
    /// The leader's broker epoch may no longer write here.
    #[error("the leader's broker epoch is fenced")]
    Fenced,
    #[error("the segment is sealed at {end}")]
    Sealed { end: Offset },
    /// This disk is not the one that the metadata names (M2).
    #[error("this disk is {known}, but the segment's replica is on disk {given}")]
    OtherStorage { known: StorageId, given: StorageId },
    /// This node has no replica of the segment. Returned by the broker.
    #[error("this node has no replica of the segment")]
    NotReplica,
    /// The batch does not begin at the log end. The leader continues from there.
    #[error("the batch does not begin at the log end {end}")]
    Gap { end: Offset },
    /// The store has no room now. Returned by the broker, which retracted the batch.
    #[error("the store is busy; try again")]
    Busy,
    /// The batch contradicts the message header.
    #[error("the batch contradicts its message header")]
    Malformed,
    /// A copy for a seal arrived before the fence was on disk.
    #[error("the fence of the leader is not on disk yet")]
    NotFenced,
    /// The disk failed or the store was closed, so its content is unknown.
    #[error("the node is stopping, or its disk failed")]
    Failed,
}

impl Refusal {
    /// The refusal of a message for a segment that this node does not know.
    #[must_use]
    pub fn of_unknown(append: &Append, fences: &Fences, applied: u64) -> Self {
        if fences.covers(append.from) { Self::Fenced } else { Self::NotYet { applied } }
    }
}

/// A fenced follower's response about one segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceAnswer {
    /// A vote: the follower has this much on disk.
    Held(Held),
    /// The disk is another one. This is no vote, and does not mean that there were no records (M2).
    LostDisk {
        known: StorageId,
        /// The disk that the metadata names.
        named: StorageId,
    },
    /// The end is already decided.
    Sealed { end: Offset },
}

/// What a fenced follower has of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// Its log end. Everything below it is durable.
    pub end: Offset,
    pub bytes: u64,
    /// [`TimestampMs::NONE`] without batches.
    pub max_timestamp: TimestampMs,
    pub storage: StorageId,
    /// The greatest high watermark that it received. No seal may end below it.
    pub high_watermark: Offset,
}

/// Why a controller gets no response yet, or none at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum NoAnswer {
    /// The fence is not on disk: see [`FenceEffect::FlushThenAnswer`](super::FenceEffect).
    #[error("the fence is not on disk yet")]
    NotFenced,
    /// Some batches accepted before the fence are not on disk.
    #[error("the log ends at {end} but is on disk only up to {durable}")]
    NotDurable { durable: Offset, end: Offset },
    /// The disk failed. That is an error and never a log end.
    #[error("the disk failed")]
    Failed,
}

/// What follows from a flush.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Flushed {
    /// For the leader. The broker sends one message per peer and flush.
    pub answer: Option<Position>,
    /// See [`Sealing::finish`].
    pub finish: Option<Offset>,
}

/// What follows from the roll that sealed the segment, in this order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Sealing {
    /// Truncate the log here.
    pub cut: Option<Offset>,
    /// Copy these offsets from any other replica, and pass them to
    /// [`copy`](super::ReplicaSegment::copy).
    pub pull: Option<Range<Offset>>,
    /// The segment is complete and durable up to here: write the producer table next to it, then
    /// seal the file.
    pub finish: Option<Offset>,
}
