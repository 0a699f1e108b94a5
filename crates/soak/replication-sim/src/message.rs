//! The messages between nodes.

use walrus_controller::{
    liveness::{Answer, Heartbeat},
    seal::Report,
};
use walrus_replication::{Append, Held, Position, Refusal, ReplicaId, UptimeMs, Writer};
use walrus_types::{
    NodeId, Offset, ProducerId, SegmentId, Sequence, StorageId, batch::BatchHeader,
};

use crate::raft::Seg;

/// Names a batch by its producer and the number of its first record. The number stays the same when
/// the batch gets another sequence.
pub(crate) type Key = (ProducerId, Sequence);

pub(crate) fn key(batch: &BatchHeader) -> Key {
    (batch.producer_id, number(batch))
}

/// The number of a batch's first record among all records of its producer. No decision depends on
/// the field that stores it.
pub(crate) fn number(batch: &BatchHeader) -> Sequence {
    Sequence(i32::try_from(batch.base_timestamp.0).expect("a world is short"))
}

/// A controller's order to copy part of a segment. The response repeats it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CopyOrder {
    /// The controller's slot and Raft term.
    pub(crate) controller: (usize, u64),
    pub(crate) fenced: Writer,
    pub(crate) segment: SegmentId,
    pub(crate) upto: Offset,
}

#[derive(Debug, Clone)]
pub(crate) enum Body {
    /// From the leader, with or without a batch.
    Append {
        part: usize,
        append: Append,
        batch: Option<BatchHeader>,
    },
    Position {
        part: usize,
        from: ReplicaId,
        position: Position,
    },
    Refused {
        from: NodeId,
        seg: Seg,
        stream: u32,
        refusal: Refusal,
    },
    /// From a controller that has applied the metadata up to `index`.
    Fence {
        controller: (usize, u64),
        writer: Writer,
        index: usize,
        segments: Vec<SegmentId>,
    },
    FenceAnswer {
        term: u64,
        fenced: Writer,
        from: NodeId,
        reports: Vec<(SegmentId, Report)>,
    },
    /// From a controller to a replica that lacks part of a segment.
    Order {
        order: CopyOrder,
        from: ReplicaId,
    },
    /// From one replica to another.
    Read {
        seg: Seg,
        from: Offset,
        upto: Offset,
        /// The requesting node, with the disk that the segment's record has for it.
        to: ReplicaId,
        order: Option<CopyOrder>,
    },
    Copy {
        seg: Seg,
        storage: StorageId,
        batches: Vec<BatchHeader>,
        upto: Offset,
        order: Option<CopyOrder>,
    },
    Copied {
        order: CopyOrder,
        from: NodeId,
        held: Option<Held>,
    },
    /// From a node to the controller.
    Heartbeat {
        beat: Heartbeat,
        sent: UptimeMs,
    },
    BeatAnswer {
        term: u64,
        sent: UptimeMs,
        /// The broker epoch that sent the heartbeat.
        writer: Writer,
        answer: Answer,
    },
}

impl Body {
    /// Whether the loss of this message means that a replication stream is lost.
    pub(crate) fn is_fed(&self) -> bool {
        matches!(self, Self::Append { .. } | Self::Position { .. } | Self::Refused { .. })
    }
}
