//! Warns about nodes without a listener that clients use on this node, once for each.
//!
//! A node publishes its listeners a moment after it registered. So the warning waits for a while.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use tracing::warn;
use walrus_types::{BrokerEpoch, NodeId, UptimeMs};

/// How long a node may lack a listener before the warning.
const GRACE_MS: u64 = 5_000;

/// Nodes without a listener, by the name of the listener.
#[derive(Debug, Default)]
pub(crate) struct MissingListeners(Mutex<BTreeMap<String, Nodes>>);

type Nodes = BTreeMap<(NodeId, BrokerEpoch), MissingSince>;

#[derive(Debug, Clone, Copy)]
struct MissingSince {
    since: UptimeMs,
    /// Whether the warning was logged.
    named: bool,
}

impl MissingListeners {
    /// Reports all nodes that lack the listener now.
    pub(crate) fn note(&self, listener: &str, nodes: &[(NodeId, BrokerEpoch)], now: UptimeMs) {
        let mut all = self.0.lock();
        let known = all.entry(listener.to_owned()).or_default();
        for node in look(known, nodes, now) {
            warn!(
                listener,
                %node,
                "clients of this listener cannot use the partitions that the node leads, because \
                 the node has no listener of that name; next: start the node with \
                 --listener {listener}=HOST:PORT"
            );
        }
    }
}

/// Updates the nodes that lack the listener. Returns those that need a warning now.
fn look(known: &mut Nodes, nodes: &[(NodeId, BrokerEpoch)], now: UptimeMs) -> Vec<NodeId> {
    known.retain(|node, _| nodes.contains(node));
    let mut late = Vec::new();
    for node in nodes {
        let lack = known.entry(*node).or_insert(MissingSince { since: now, named: false });
        if !lack.named && now.since(lack.since) >= GRACE_MS {
            lack.named = true;
            late.push(node.0);
        }
    }
    late
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_without_the_listener_is_logged_once_after_a_delay() {
        let mut known = Nodes::default();
        let mut look = |lives: &[(i32, u64)], now| {
            let nodes: Vec<_> =
                lives.iter().map(|(node, life)| (NodeId(*node), BrokerEpoch(*life))).collect();
            super::look(&mut known, &nodes, UptimeMs(now))
        };
        assert_eq!(look(&[(2, 1), (3, 1)], 1_000), []);
        assert_eq!(look(&[(2, 1)], 5_999), []);
        assert_eq!(look(&[(2, 1), (3, 1)], 6_000), [NodeId(2)]);
        assert_eq!(look(&[(2, 1), (3, 1)], 7_000), []);
        assert_eq!(look(&[(2, 2)], 11_000), [], "the node was restarted");
        assert_eq!(look(&[(2, 2)], 16_000), [NodeId(2)]);
    }
}
