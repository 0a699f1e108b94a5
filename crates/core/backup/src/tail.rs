//! A tail: the newest committed batches of all open segments that one node leads, in one object. So
//! its price does not depend on the number of partitions. Its footer (`footer.rs`) lists the pieces.

use serde::{Deserialize, Serialize};
use walrus_metadata::{Metadata, Segment as Link};
use walrus_types::{NodeId, Offset, SegmentId};

/// A tail takes no further batches once it has this many bytes, because it is built in memory. The
/// next tail then follows early.
pub const TAIL_BYTES_FULL: u64 = 16 << 20;

/// Consecutive batches of one segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    pub segment: SegmentId,
    pub leader: NodeId,
    /// The offset of its first record.
    pub from: Offset,
    /// The offset after its last record.
    pub to: Offset,
    /// Where its bytes begin in the object.
    pub position: u64,
    pub bytes: u64,
}

impl Piece {
    /// Whether the piece continues records that end at `end`, without a gap.
    pub fn continues(&self, end: Offset) -> bool {
        (self.from..self.to).contains(&end)
    }

    /// Whether a restore needs the piece; `None` if its topic was deleted.
    pub fn is_needed(&self, metadata: &Metadata) -> Option<bool> {
        let chain = metadata.partition(self.segment.partition)?;
        Some(match chain.segment_at(self.segment.base) {
            None => false,
            Some(Link::Open(open)) => open.key.epoch <= self.segment.epoch,
            Some(Link::Sealed(key, sealed)) => key == self.segment.into() && sealed.folder == 0,
        })
    }
}
