//! What the metadata records about a node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
pub use walrus_types::ReplicaId;
use walrus_types::{BrokerEpoch, NodeId, StorageId, TimestampMs};

use crate::limits::{FENCE_FORGOTTEN_AFTER_MS, LEASES_WAIT_MS_MAX, LEASES_WAIT_MS_MIN};

/// A host and port that other nodes or clients connect to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Address {
    /// A host name or IP address.
    pub host: String,
    pub port: u16,
}

/// The addresses of a node's three listeners.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Addresses {
    /// For Kafka clients.
    pub client: Address,
    /// For other nodes.
    pub peer: Address,
    /// For the admin API.
    pub admin: Address,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum NodeState {
    /// Leads and stores segments.
    Active,
    /// Still serves its partitions, but gets no new segments.
    Draining,
    /// Its broker epoch may not write. The node has to register again with a new one.
    Fenced,
    /// Removed for good, with its disk. Its node id can be used again with an empty disk.
    Removed,
}

impl NodeState {
    /// Whether the node may lead and serve partitions in its current broker epoch.
    pub fn serves(self) -> bool {
        match self {
            Self::Active | Self::Draining => true,
            Self::Fenced | Self::Removed => false,
        }
    }
}

/// A registered node.
///
/// Invariant: an active node has `drains` unset, a draining node has it set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The id of its disk. Another disk under the same node id is another replica (M2).
    pub storage: StorageId,
    /// Its current broker epoch. Open segments of earlier epochs have to be sealed.
    pub broker_epoch: BrokerEpoch,
    pub state: NodeState,
    /// Used for placement, and for consumers that read from the nearest replica.
    pub rack: Option<String>,
    pub addresses: Addresses,
    /// The configs that are set for this node.
    pub configs: BTreeMap<String, String>,
    /// An operator drains the node. This outlasts restarts: a fenced node comes back draining.
    pub drains: bool,
    pub fences: Fences,
}

/// The config in which a node shows the others what its flags, variables and file say about settings
/// that must be equal. Nodes of every released version store configs that they do not know.
pub const SETTINGS_CONFIG: &str = "walrus.settings";

/// Configs of a node that operations set. Only their presence counts.
pub(crate) const LEADERS_DRAINED: &str = "walrus.leaders.drained";
pub(crate) const CHOSEN_VOTER: &str = "walrus.voter";

impl Address {
    const NO_HOST: &str = "none";

    /// The client address of a node that only votes on the metadata.
    pub fn none() -> Self {
        Self { host: Self::NO_HOST.into(), port: 0 }
    }
}

impl Node {
    /// Whether it only votes on the metadata. It stores no segments, and clients do not see it.
    pub fn is_controller_only(&self) -> bool {
        self.addresses.client.port == 0 && self.addresses.client.host == Address::NO_HOST
    }

    /// Whether new segments can be placed on it.
    pub fn takes_segments(&self) -> bool {
        self.state == NodeState::Active && !self.is_controller_only()
    }

    /// Whether an operator wants it to lead nothing. This outlasts restarts.
    pub fn has_leaders_drained(&self) -> bool {
        self.configs.contains_key(LEADERS_DRAINED)
    }

    /// Whether an operator wants it to vote.
    pub fn is_chosen_voter(&self) -> bool {
        self.state != NodeState::Removed && self.configs.contains_key(CHOSEN_VOTER)
    }
}

/// How often a node was fenced in a row, and how long it may lead nothing because of that (L1).
///
/// After the first fence there is no wait, so that a node can lead again right after a restart. The
/// times come from the clocks of several nodes, which may differ. A fence far from the last one,
/// before or after it, starts a new count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Fences {
    /// The number of fences in a row.
    pub count: u8,
    /// The time of the last fence, if `count` is not 0.
    pub last: TimestampMs,
}

impl Fences {
    /// Counts a fence at the time `at`.
    pub(crate) fn and_one(self, at: TimestampMs) -> Self {
        let in_a_row = self.count > 0 && at.0.abs_diff(self.last.0) < FENCE_FORGOTTEN_AFTER_MS;
        Self { count: if in_a_row { self.count.saturating_add(1) } else { 1 }, last: at }
    }

    /// How long the node may lead nothing after its last fence.
    pub fn wait_ms(self) -> u64 {
        let Some(doublings) = self.count.checked_sub(2) else { return 0 };
        let doubled = 1_u64.checked_shl(doublings.into()).unwrap_or(u64::MAX);
        LEASES_WAIT_MS_MIN.saturating_mul(doubled).min(LEASES_WAIT_MS_MAX)
    }

    /// The time from which the node may lead again, if it has to wait at `now`.
    pub fn leases_from(self, now: TimestampMs) -> Option<TimestampMs> {
        let wait = self.wait_ms();
        let waits = now.0.abs_diff(self.last.0) < wait;
        waits.then(|| TimestampMs(self.last.0.saturating_add_unsigned(wait)))
    }
}

/// The leader of a segment: a node in one broker epoch (I1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Leader {
    pub node: NodeId,
    /// Its broker epoch.
    pub broker_epoch: BrokerEpoch,
}
