//! The state of the links between nodes.

use std::collections::{BTreeMap, BTreeSet};

use walrus_types::NodeId;

/// The slots of the sender and of the receiver.
type Link = (usize, usize);

#[derive(Debug, Default)]
pub(crate) struct Network {
    /// Until when the link is cut.
    pub(super) cut: BTreeMap<Link, u64>,
    /// When the newest message arrives. Later ones arrive after it.
    pub(super) busy: BTreeMap<Link, u64>,
    /// When the connection was last reset. Messages sent before that are lost.
    pub(super) reset: BTreeMap<Link, u64>,
    /// Leaders that try to connect to a node again.
    pub(crate) waiting: BTreeSet<(usize, NodeId)>,
    /// Nodes whose traffic is delayed: by how much, and until when.
    pub(crate) delayed: BTreeMap<usize, (u64, u64)>,
    /// Nodes whose packets are lost: how many per million, and until when.
    pub(crate) lossy: BTreeMap<usize, (u64, u64)>,
}

impl Network {
    pub(crate) fn was_reset(&self, from: usize, to: usize, sent: u64) -> bool {
        self.reset.get(&(from, to)).is_some_and(|reset| sent < *reset)
    }
}
