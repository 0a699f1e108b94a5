//! When the sealed segments of a partition have to follow its open segment to other nodes (L28).
//!
//! Kafka's tools see one list of replicas for a partition. That list must name a holder of each
//! segment, be as long as the replication factor, and blame only the dead node when one dies.
//!
//! With three replicas, it is enough that each sealed segment shares one node with the open one.
//! With two, the death of a holder leaves one copy, so only the leader can be shown in sync, and it
//! has to be the node with that copy. So with one or two replicas, all segments are on the same nodes.

use std::sync::Arc;

use walrus_replication::ReplicaId;

/// With up to this many replicas, a partition that moves takes all its segments along.
pub const FOLLOWED_WHOLE_MAX: usize = 2;

/// What the balance knows about the sealed segments of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct OldData<'a> {
    /// The replicas to which the partition returns; empty if it is at home.
    pub home: &'a [ReplicaId],
    /// The different sets of replicas of the segments that the bucket lacks.
    pub holders: &'a [Arc<[ReplicaId]>],
    /// The size of these segments.
    pub bytes: u64,
}

/// Whether a segment on the nodes `sealed` has to move when the partition stays on `open`.
#[must_use]
pub fn must_follow<T: PartialEq>(sealed: &[T], open: &[T]) -> bool {
    let shared = open.iter().filter(|replica| sealed.contains(replica)).count();
    if open.len() <= FOLLOWED_WHOLE_MAX {
        shared < open.len().max(sealed.len())
    } else {
        shared == 0
    }
}
