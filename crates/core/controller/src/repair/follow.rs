//! Where a sealed segment goes when its partition has moved for good. `placement/old_data.rs` says
//! when that is necessary.
//!
//! These copies only keep the list of replicas true for Kafka's tools. So they come after all other
//! copies, and never undo what the rules for racks and disks have done.

use walrus_replication::ReplicaId;
use walrus_types::NodeId;

use super::{Holders, Wish};
use crate::placement::{FOLLOWED_WHOLE_MAX, Fullness, must_follow};

impl Holders {
    /// Whether a copy can be made now with which the segment follows its partition.
    #[must_use]
    pub fn follows(&self, replicas: &[ReplicaId], wish: Wish<'_>) -> bool {
        let destination = self.destination(replicas, wish);
        destination.iter().any(|replica| !replicas.contains(replica))
            && self.can_copy(replicas, false)
    }

    /// The replicas to which the segment moves; empty if it stays, or cannot move now.
    pub(super) fn destination(&self, replicas: &[ReplicaId], wish: Wish<'_>) -> Vec<ReplicaId> {
        let open = wish.open;
        if open.len() != wish.target
            || !must_follow(replicas, open)
            || !open.iter().all(|replica| self.is_at_hand(*replica))
            || self.nodes.is_crowded(open)
        {
            return Vec::new();
        }
        if open.len() > FOLLOWED_WHOLE_MAX {
            return self.with_one_of(open, replicas);
        }
        if open.iter().all(|replica| replicas.contains(replica) || self.has_room(*replica)) {
            return open.to_vec();
        }
        Vec::new()
    }

    /// `replicas` with one of them exchanged for one of `open`, in no fewer racks.
    fn with_one_of(&self, open: &[ReplicaId], replicas: &[ReplicaId]) -> Vec<ReplicaId> {
        if replicas.len() < open.len() || !replicas.iter().all(|replica| self.is_at_hand(*replica))
        {
            return Vec::new();
        }
        let rack_pairs = |set: &[ReplicaId]| {
            let nodes: Vec<NodeId> = set.iter().map(|replica| replica.node).collect();
            self.nodes.rack_pairs(&nodes)
        };
        for new in open.iter().filter(|replica| self.has_room(**replica)) {
            for place in 0..replicas.len() {
                let mut next = replicas.to_vec();
                next[place] = *new;
                if rack_pairs(&next) <= rack_pairs(replicas) {
                    return next;
                }
            }
        }
        Vec::new()
    }

    fn has_room(&self, replica: ReplicaId) -> bool {
        self.nodes.get(replica.node).is_some_and(|node| {
            node.takes_segments() && node.fullness == Fullness::Roomy && !node.is_vacated
        })
    }
}
