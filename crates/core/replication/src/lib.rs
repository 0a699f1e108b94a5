//! The decisions of a partition's leader (next offset, high watermark, duplicate batches, end of a
//! segment) and of its followers: which batches they accept, acknowledge, serve and truncate.
//!
//! Everything here is plain structs: events in, results out. No files, sockets, clocks, tasks or
//! randomness. The broker reports events and carries out the results.
//!
//! Where to read next: [`PartitionLeader`] is the leader. It consists of [`Cursors`] (the log end
//! of each replica, and the high watermark that follows), [`ProducerTable`] (producers and transactions)
//! and [`RollLimits`] with a [`TokenBucket`] (when to roll). [`Senders`] replicate to the
//! followers. Each follower has a [`ReplicaSegment`], and its node has the [`Fences`]. [`isr`]
//! reports replicas that are out of sync from the leader to all nodes.
//!
//! The decisions of the controller are in the crate `walrus-controller`, which uses this one.

#![warn(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]

mod cursors;
mod failure;
mod gaps;
pub mod isr;
mod leader;
mod pipeline;
mod producers;
mod replica;
mod roll;
mod sender;
mod tally;

use walrus_types::planted;

pub use cursors::{Cursors, OpenSegment, ReplicaId, write_quorum};
pub use failure::{AppendFailure, Stored};
pub use gaps::Gaps;
pub use leader::{
    Accepted, Acks, Advance, AppendRefusal, Limits, OffsetOutOfRange, PARKED_MAX, PartitionLeader,
    Permit, Phase, RollRefusal, Rolled, SegmentFacts, UNCOMMITTED_BATCHES_MAX, WrittenBy,
};
pub use pipeline::{Pipeline, Sent};
pub use producers::{
    Aborted, DecodeError, DividedTransaction, LastMarker, OpenTransaction, ProducerTable,
    Remembered, SequenceCheck, SequenceError, Transactions,
};
pub use replica::{
    Append, FenceAnswer, FenceEffect, Fences, Flushed, Held, NoAnswer, OnDisk, Position, Refusal,
    ReplicaSegment, Sealing, Taken, Writer,
};
pub use roll::{Proposal, RollLimits, RollReason, TokenBucket, UptimeMs};
pub use sender::{Effect, SenderLimits, Senders};
