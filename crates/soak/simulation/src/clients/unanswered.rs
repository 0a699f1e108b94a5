//! Knows whether a node may still handle a request for which a session has had no response.

use std::{cell::RefCell, collections::BTreeMap, rc::Rc};

use walrus_machines::Process;
use walrus_types::NodeId;

use crate::cluster::Cluster;

/// A request only reaches the process that has accepted its connection, so a restart ends the doubt.
pub(super) struct Unanswered {
    cluster: Rc<Cluster>,
    by_node: RefCell<BTreeMap<i32, Peer>>,
}

#[derive(Default)]
struct Peer {
    /// The process at the other end of the newest connection.
    process: Option<Process>,
    /// The exchanges with that process that lack a response. A cancelled one stays counted.
    exchanges: u32,
}

impl Unanswered {
    pub(super) fn new(cluster: &Rc<Cluster>) -> Self {
        Self { cluster: Rc::clone(cluster), by_node: RefCell::default() }
    }

    pub(super) fn note_connected(&self, node: i32) {
        let mut by_node = self.by_node.borrow_mut();
        let peer = by_node.entry(node).or_default();
        if peer.process.as_ref().is_none_or(|process| process.exit_status().is_some()) {
            let process = self.cluster.node(NodeId(node)).and_then(|node| node.process());
            *peer = Peer { process, exchanges: 0 };
        }
    }

    pub(super) fn note_sent(&self, node: i32) {
        self.by_node.borrow_mut().entry(node).or_default().exchanges += 1;
    }

    pub(super) fn note_answered(&self, node: i32) {
        self.by_node.borrow_mut().entry(node).or_default().exchanges -= 1;
    }

    pub(super) fn may_arrive_at(&self, node: i32) -> bool {
        self.by_node.borrow().get(&node).is_some_and(|peer| peer.exchanges > 0)
    }
}
