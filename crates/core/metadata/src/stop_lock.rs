//! The lock of the stop gate: a node was allowed to stop, so the others count it as down.
//!
//! The lock is a config of the node, as its [listeners](crate::listeners) are. So it works at every
//! feature level, which matters because an upgrade restarts all nodes before it is finished. The
//! config names a broker epoch, so the lock ends when the node registers again.

use walrus_types::{BrokerEpoch, NodeId, TimestampMs};

use crate::{
    metadata::Metadata,
    node::{Node, NodeState},
};

/// The name of the config.
pub const STOP_LOCK_CONFIG: &str = "walrus.stop.lock";

/// The value of the config, such as `7 1767225600000`.
pub fn stop_lock_config(broker_epoch: BrokerEpoch, until: TimestampMs) -> String {
    format!("{} {}", broker_epoch.0, until.0)
}

impl Node {
    /// Whether the node has the lock at the time `now`.
    pub fn has_stop_lock(&self, now: TimestampMs) -> bool {
        let Some(text) = self.configs.get(STOP_LOCK_CONFIG) else { return false };
        let Some((broker_epoch, until)) = text.split_once(' ') else { return false };
        self.state != NodeState::Removed
            && broker_epoch.parse() == Ok(self.broker_epoch.0)
            && until.parse().is_ok_and(|until| now < TimestampMs(until))
    }
}

impl Metadata {
    /// The nodes that have the lock. There are several while they compete for it, and when a node
    /// may stop although the cluster needs it.
    pub fn stop_locks(&self, now: TimestampMs) -> impl Iterator<Item = NodeId> {
        self.nodes().iter().filter(move |(_, node)| node.has_stop_lock(now)).map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use uuid::Uuid;
    use walrus_types::StorageId;

    use super::*;
    use crate::node::{Address, Addresses, Fences};

    #[test]
    fn a_lock_ends_with_its_time_with_the_broker_epoch_and_with_the_removal_of_the_node() {
        let at = || Address { host: "a".into(), port: 1 };
        let text = stop_lock_config(BrokerEpoch(7), TimestampMs(1_000));
        let node = Node {
            storage: StorageId(Uuid::nil()),
            broker_epoch: BrokerEpoch(7),
            state: NodeState::Active,
            rack: None,
            addresses: Addresses { client: at(), peer: at(), admin: at() },
            configs: BTreeMap::from([(STOP_LOCK_CONFIG.to_owned(), text)]),
            drains: false,
            fences: Fences::default(),
        };
        let early = TimestampMs(999);
        assert!(node.has_stop_lock(early));
        assert!(!node.has_stop_lock(TimestampMs(1_000)));
        assert!(!Node { broker_epoch: BrokerEpoch(8), ..node.clone() }.has_stop_lock(early));
        assert!(!Node { state: NodeState::Removed, ..node }.has_stop_lock(early));
    }
}
