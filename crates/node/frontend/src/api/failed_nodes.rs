//! Nodes that responses do not name as leader or coordinator: their connection to this node has
//! ended, and the controller may not have elected their successors yet.
//!
//! The time is limited. Otherwise a node with a network problem of its own would hide leaders that
//! clients can reach.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use walrus_broker::Broker;
use walrus_raft::RaftId;
use walrus_types::NodeId;

/// The controller fences a failed node within this time, or sees that it is alive.
const DECIDED_AFTER: Duration = Duration::from_secs(1);
/// The longest time that a node is left out, with or without a controller.
const HIDDEN_MAX: Duration = Duration::from_secs(5);

/// When this node first saw the current controller.
#[derive(Debug, Default)]
pub struct ControllerAge(Mutex<Option<(RaftId, Instant)>>);

impl ControllerAge {
    /// How long this node has known `leader` as the controller, counted from the first call.
    fn known_for(&self, leader: Option<RaftId>) -> Option<Duration> {
        let mut known = self.0.lock();
        let since = match *known {
            Some((before, since)) if Some(before) == leader => since,
            _ => Instant::now(),
        };
        *known = leader.map(|leader| (leader, since));
        known.map(|(_, since)| since.elapsed())
    }

    /// The nodes that responses do not name as leader or coordinator now.
    pub fn failed_nodes(&self, broker: &Broker) -> Vec<NodeId> {
        let lost = broker.lost_within(HIDDEN_MAX);
        if lost.is_empty() {
            return lost;
        }
        let leader = broker.raft.quorum().leader();
        let known_for = self.known_for(leader);
        let node = leader.and_then(|leader| broker.metadata().node_of(leader.into()));
        let is_controller_lost = node.is_some_and(|node| lost.contains(&node));
        let controller_for = if is_controller_lost { None } else { known_for };
        let lost_for = |node: &NodeId| broker.leader_context().lost_for(*node).unwrap_or_default();
        lost.into_iter().filter(|node| is_undecided(lost_for(node), controller_for)).collect()
    }
}

/// Whether a node that failed `lost_for` ago is left out. `controller_for` is how long there has
/// been a controller that did not fail itself.
fn is_undecided(lost_for: Duration, controller_for: Option<Duration>) -> bool {
    let could_decide_for = controller_for.unwrap_or_default().min(lost_for);
    could_decide_for < DECIDED_AFTER && lost_for < HIDDEN_MAX
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_node_is_excluded_until_the_controller_had_time_to_decide() {
        for (lost_for, controller_for, expected) in [
            (0, Some(60_000), true),
            (999, Some(60_000), true),
            (1_000, Some(60_000), false),
            // The controller failed as well, and a new one was elected just now.
            (1_100, None, true),
            (1_100, Some(50), true),
            (2_000, Some(999), true),
            (2_000, Some(1_000), false),
            (4_999, None, true),
            (5_000, None, false),
            (5_000, Some(10), false),
        ] {
            let ms = Duration::from_millis;
            let found = is_undecided(ms(lost_for), controller_for.map(ms));
            assert_eq!(found, expected, "lost for {lost_for} ms, controller: {controller_for:?}");
        }
    }
}
