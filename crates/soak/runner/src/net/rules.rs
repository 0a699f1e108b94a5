//! Network faults, and which connections they affect.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, PoisonError},
    time::Duration,
};

use tokio::{sync::Notify, time::Instant};
use walrus_playbook::spec::Direction;
use walrus_types::NodeId;

/// A fault of the connections between two groups of nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NetworkFault {
    /// Bytes wait until the fault ends.
    Cut(Direction),
    /// New connections to the nodes are closed at once.
    Unreachable,
    /// Bytes arrive later, by one to two times this.
    Delay(Duration),
    /// Connections are reset after this average time.
    Reset(Duration),
    /// So many packets per million are lost.
    Loss(u64),
    /// Bytes per second, for each node and direction.
    Throttle(u64),
}

/// An active network fault.
#[derive(Debug)]
pub struct Active {
    fault: NetworkFault,
    nodes: BTreeSet<NodeId>,
    /// The other side. None: all other nodes.
    others: Option<BTreeSet<NodeId>>,
    /// Until when a throttled node is busy with sending (true) or receiving (false).
    busy: Mutex<BTreeMap<(NodeId, bool), Instant>>,
    /// Its first observed effect.
    seen: Mutex<Option<String>>,
    is_seen: Notify,
}

impl Active {
    /// Between `nodes` and `others`, or all other nodes.
    pub fn new(fault: NetworkFault, nodes: &[NodeId], others: Option<NodeId>) -> Self {
        Self {
            fault,
            nodes: nodes.iter().copied().collect(),
            others: others.map(|other| [other].into()),
            busy: Mutex::default(),
            seen: Mutex::default(),
            is_seen: Notify::new(),
        }
    }

    /// The fault, if it affects bytes from one node to the other.
    pub fn between(&self, from: NodeId, to: NodeId) -> Option<NetworkFault> {
        let is_inside = |id| self.nodes.contains(&id);
        let is_other =
            |id| self.others.as_ref().map_or_else(|| !is_inside(id), |others| others.contains(&id));
        let leaves = is_inside(from) && is_other(to);
        let arrives = is_other(from) && is_inside(to);
        let hits = match self.fault {
            NetworkFault::Cut(Direction::In) => arrives,
            NetworkFault::Cut(Direction::Out) => leaves,
            NetworkFault::Cut(Direction::Both) => leaves || arrives,
            NetworkFault::Unreachable => false,
            // These do not divide the cluster: they also affect connections between the named nodes.
            _ => from != to && (is_inside(from) || is_inside(to)),
        };
        hits.then_some(self.fault)
    }

    /// Whether it keeps new connections from this node.
    pub fn shuts(&self, node: NodeId) -> bool {
        self.fault == NetworkFault::Unreachable && self.nodes.contains(&node)
    }

    /// When bytes that arrive now may be forwarded, if the node is throttled.
    pub fn turn(&self, from: NodeId, to: NodeId, bytes: usize, now: Instant) -> Instant {
        let NetworkFault::Throttle(per_second) = self.fault else { return now };
        let key = if self.nodes.contains(&from) { (from, true) } else { (to, false) };
        let nanos = u128::try_from(bytes).unwrap_or(u128::MAX).saturating_mul(1_000_000_000);
        let takes = nanos / u128::from(per_second.max(1));
        let takes = Duration::from_nanos(u64::try_from(takes).unwrap_or(u64::MAX));
        let mut busy = self.busy.lock().unwrap_or_else(PoisonError::into_inner);
        let until = busy.entry(key).or_insert(now);
        let turn = (*until).max(now);
        *until = turn + takes;
        turn
    }

    /// Records the first effect.
    pub fn saw(&self, what: impl FnOnce() -> String) {
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        if seen.is_none() {
            *seen = Some(what());
            self.is_seen.notify_one();
        }
    }

    /// Waits for the first effect.
    pub async fn seen(&self) -> String {
        loop {
            let seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner).clone();
            if let Some(seen) = seen {
                return seen;
            }
            self.is_seen.notified().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fault_affects_the_directions_that_it_names() {
        let [a, b, c] = [1, 2, 3].map(NodeId);
        for (fault, nodes, other, hit) in [
            (
                NetworkFault::Cut(Direction::Both),
                vec![a],
                None,
                vec![(a, b), (a, c), (b, a), (c, a)],
            ),
            (NetworkFault::Cut(Direction::In), vec![a], None, vec![(b, a), (c, a)]),
            (NetworkFault::Cut(Direction::Out), vec![a], None, vec![(a, b), (a, c)]),
            (NetworkFault::Cut(Direction::Both), vec![a], Some(c), vec![(a, c), (c, a)]),
            (
                NetworkFault::Cut(Direction::Both),
                vec![a, b],
                None,
                vec![(a, c), (b, c), (c, a), (c, b)],
            ),
            (NetworkFault::Throttle(1), vec![b], None, vec![(a, b), (b, a), (b, c), (c, b)]),
            (
                NetworkFault::Reset(Duration::ZERO),
                vec![a, b, c],
                None,
                vec![(a, b), (a, c), (b, a), (b, c), (c, a), (c, b)],
            ),
        ] {
            let active = Active::new(fault, &nodes, other);
            let mut found = Vec::new();
            for from in [a, b, c] {
                for to in [a, b, c] {
                    if active.between(from, to).is_some() {
                        found.push((from, to));
                    }
                }
            }
            assert_eq!(found, hit, "{fault:?} of {nodes:?}");
        }
    }

    #[test]
    fn a_throttled_node_sends_and_receives_its_bytes_one_after_the_other() {
        let a = NodeId(1);
        let b = NodeId(2);
        let now = Instant::now();
        let active = Active::new(NetworkFault::Throttle(1_000), &[a], None);
        let second = Duration::from_secs(1);
        assert_eq!(active.turn(a, b, 2_000, now), now);
        assert_eq!(active.turn(a, b, 1_000, now), now + 2 * second);
        assert_eq!(active.turn(b, a, 1_000, now), now, "the other direction is free");
        assert_eq!(active.turn(a, b, 1, now + 9 * second), now + 9 * second);
    }
}
