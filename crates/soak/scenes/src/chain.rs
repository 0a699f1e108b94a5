//! What a scene knows of the segments of a partition.

use walrus_types::{Epoch, NodeId, Offset};

/// The segments of one partition.
#[derive(Debug, Clone)]
pub struct Chain {
    /// Oldest first.
    pub sealed: Vec<SealedSegment>,
    pub open: OpenSegment,
}

#[derive(Debug, Clone)]
pub struct SealedSegment {
    pub base: Offset,
    pub end: Offset,
    /// Compaction can leave a segment with offsets, but without bytes.
    pub bytes: u64,
    pub replicas: Vec<NodeId>,
    pub is_in_bucket: bool,
}

#[derive(Debug, Clone)]
pub struct OpenSegment {
    pub base: Offset,
    pub epoch: Epoch,
    pub leader: NodeId,
    pub replicas: Vec<NodeId>,
}

impl Chain {
    /// The bucket has all segments before this offset. An empty segment is never uploaded.
    pub(crate) fn uploaded_to(&self) -> Offset {
        for segment in &self.sealed {
            if segment.bytes > 0 && !segment.is_in_bucket {
                return segment.base;
            }
        }
        self.open.base
    }
}

impl SealedSegment {
    /// Whether it has records that are lost without this node.
    pub(crate) fn depends_on(&self, node: NodeId) -> bool {
        self.end > self.base && !self.is_in_bucket && is_only(&self.replicas, node)
    }
}

impl OpenSegment {
    /// Whether its records are lost without this node.
    pub(crate) fn depends_on(&self, node: NodeId) -> bool {
        is_only(&self.replicas, node)
    }

    /// Its replicas on all other nodes.
    pub(crate) fn replicas_without(&self, node: NodeId) -> Vec<NodeId> {
        self.replicas.iter().copied().filter(|replica| *replica != node).collect()
    }
}

fn is_only(replicas: &[NodeId], node: NodeId) -> bool {
    replicas.iter().all(|replica| *replica == node)
}
