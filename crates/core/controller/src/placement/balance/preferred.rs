//! Moves leaderships to the nodes that their partitions prefer: the first node of a pin, or one in a
//! rack that the topic names.

use walrus_types::NodeId;

use super::{Balancer, Step};
use crate::placement::Lead;

impl Balancer<'_> {
    pub(super) fn return_to_preferred(&mut self) {
        for at in 0..self.segments.len() {
            if self.moves.len() >= self.limit {
                return;
            }
            let segment = &self.segments[at];
            if !self.free[at]
                || !segment.is_balanced
                || segment.prefers(self.nodes.at(segment.leader))
            {
                continue;
            }
            if let Some((to, step)) = self.best_preferred(at) {
                self.give_lease_because(&step, to, Lead::Preferred);
            }
        }
    }

    /// The preferred node that leads the fewest partitions. A replica comes before other nodes.
    fn best_preferred(&self, at: usize) -> Option<(NodeId, Step)> {
        let segment = &self.segments[at];
        let replicas: Vec<NodeId> = segment.replicas.iter().map(|replica| replica.node).collect();
        // A replica that is away for a moment may be the one that is wanted.
        if !replicas.iter().all(|node| self.nodes.is_alive(*node)) {
            return None;
        }
        let mut candidates = Vec::new();
        for node in self.nodes.iter() {
            let is_replica = replicas.contains(&node.id);
            let may_join = segment.assigned.is_empty();
            if segment.prefers(node)
                && node.takes_leases()
                && (is_replica || may_join)
                && self.nodes.cut(node.id, &replicas) == 0
            {
                candidates.push((!is_replica, node.leases, node.id));
            }
        }
        candidates.sort();
        candidates.into_iter().find_map(|(_, _, to)| Some((to, self.step_to(at, to)?)))
    }
}
