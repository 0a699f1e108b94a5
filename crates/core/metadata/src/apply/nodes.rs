//! Nodes that register, are fenced, drained and removed.
//!
//! ```text
//!            drain              fence                register
//!   active <-------> draining   ------->  fenced  --------------> active or draining, as before
//!           undrain      |                   |
//!                        +------ remove -----+--> removed ------> active, with an empty disk
//! ```

use std::{collections::BTreeMap, sync::Arc};

use walrus_types::NodeId;

use crate::{
    command::{Fence, NodeChange, Register, SetNodeState},
    limits::{HOST_BYTES_MAX, NODES_MAX, STORAGES_SPENT_MAX},
    metadata::Metadata,
    node::{Addresses, Fences, LEADERS_DRAINED, Leader, Node, NodeState},
    queries::Holding,
    reply::{FenceRefusal, Fenced, NodeStateRefusal, RegisterRefusal, Registered},
};

impl Metadata {
    /// A new broker epoch replaces the one before it, which may lead nothing any more: its open
    /// segments have to be sealed. If there are any, the node crashed and returned before the
    /// controller fenced it. That counts as a fence.
    pub(super) fn register(&mut self, new: &Register) -> Result<Registered, RegisterRefusal> {
        self.judge_registration(new)?;
        let replaced = self.nodes.get(&new.node).filter(|node| node.storage != new.storage);
        if let Some(storage) = replaced.map(|node| node.storage) {
            self.spent.insert(storage, new.node);
        }
        let mut node = Node {
            storage: new.storage,
            broker_epoch: new.broker_epoch,
            state: NodeState::Active,
            rack: new.rack.clone(),
            addresses: new.addresses.clone(),
            configs: BTreeMap::new(),
            drains: false,
            fences: Fences::default(),
        };
        if let Some(known) = self.nodes.get(&new.node).filter(|node| node.storage == new.storage) {
            let last = Leader { node: new.node, broker_epoch: known.broker_epoch };
            let crashed = known.state.serves() && self.leases.get(&last).is_some();
            node.fences = if crashed { known.fences.and_one(new.at) } else { known.fences };
            node.configs.clone_from(&known.configs);
            node.drains = known.drains;
            node.state = if known.drains { NodeState::Draining } else { NodeState::Active };
        }
        self.cluster = Some(new.cluster);
        self.nodes.insert(new.node, Arc::new(node));
        Ok(Registered { index: self.applied })
    }

    fn judge_registration(&self, new: &Register) -> Result<(), RegisterRefusal> {
        if let Some(ours) = self.cluster.filter(|ours| *ours != new.cluster) {
            return Err(RegisterRefusal::OtherCluster { ours, given: new.cluster });
        }
        let Addresses { client, peer, admin } = &new.addresses;
        let hosts = [&client.host, &peer.host, &admin.host];
        if hosts.into_iter().chain(&new.rack).any(|host| host.len() > HOST_BYTES_MAX) {
            return Err(RegisterRefusal::TooLong { limit: HOST_BYTES_MAX as u64 });
        }
        if let Some(owner) = self.spent(new.storage) {
            return Err(RegisterRefusal::StorageSpent { owner });
        }
        if let Some(owner) = self.node_of(new.storage).filter(|owner| *owner != new.node) {
            return Err(RegisterRefusal::StorageOfOther { owner });
        }
        let Some(known) = self.nodes.get(&new.node) else {
            if self.nodes.len() >= NODES_MAX {
                return Err(RegisterRefusal::TooManyNodes { limit: NODES_MAX as u64 });
            }
            return Ok(());
        };
        match (known.storage == new.storage, known.state == NodeState::Removed) {
            (true, false) => {}
            (true, true) => return Err(RegisterRefusal::Removed),
            (false, true) if self.spent.len() >= STORAGES_SPENT_MAX => {
                return Err(RegisterRefusal::TooManyStorages { limit: STORAGES_SPENT_MAX as u64 });
            }
            (false, true) => {}
            (false, false) => {
                let known = known.storage;
                let given = new.storage;
                return Err(RegisterRefusal::OtherStorage { known, given });
            }
        }
        // Also with another disk: fences and segments name a leader by node id and broker epoch, so
        // no node id has the same broker epoch twice.
        if new.broker_epoch <= known.broker_epoch {
            let known = known.broker_epoch;
            let given = new.broker_epoch;
            return Err(RegisterRefusal::StaleBrokerEpoch { known, given });
        }
        Ok(())
    }

    /// From now on no new segment may have this leader, and its open segments have to be sealed.
    pub(super) fn fence(&mut self, fence: Fence) -> Result<Fenced, FenceRefusal> {
        let Fence { node: id, broker_epoch: given, at } = fence;
        let node = self.nodes.get(&id).ok_or(FenceRefusal::UnknownNode { node: id })?;
        let known = node.broker_epoch;
        if known != given {
            return Err(FenceRefusal::OtherBrokerEpoch { known, given });
        }
        match node.state {
            NodeState::Active | NodeState::Draining => {}
            NodeState::Fenced => return Err(FenceRefusal::Already),
            NodeState::Removed => return Err(FenceRefusal::Removed),
        }
        let fences = node.fences.and_one(at);
        self.put_node(id, Node { state: NodeState::Fenced, fences, ..Node::clone(node) });
        let leader = Leader { node: id, broker_epoch: given };
        Ok(Fenced { leads: self.leases.get(&leader).copied().unwrap_or(0) })
    }

    /// A repeated command succeeds and changes nothing.
    pub(super) fn set_node_state(
        &mut self,
        set: SetNodeState,
    ) -> Result<NodeState, NodeStateRefusal> {
        let SetNodeState { node: id, expected, change } = set;
        let node = self.nodes.get(&id).ok_or(NodeStateRefusal::UnknownNode { node: id })?;
        let known = node.broker_epoch;
        if let Some(given) = expected.filter(|expected| *expected != known) {
            return Err(NodeStateRefusal::OtherBrokerEpoch { known, given });
        }
        let (state, drains) = match (change, node.state) {
            (NodeChange::Remove, NodeState::Removed) => (NodeState::Removed, node.drains),
            (_, NodeState::Removed) => return Err(NodeStateRefusal::Removed),
            (NodeChange::Remove, NodeState::Active) => return Err(NodeStateRefusal::Active),
            (NodeChange::Remove, NodeState::Draining | NodeState::Fenced) => {
                let holding = self.holding(id);
                if holding != Holding::default() {
                    return Err(NodeStateRefusal::Needed(holding));
                }
                (NodeState::Removed, node.drains)
            }
            // The node stays fenced until it registers with a new broker epoch.
            (NodeChange::Drain, NodeState::Fenced) => (NodeState::Fenced, true),
            (NodeChange::Undrain, NodeState::Fenced) => (NodeState::Fenced, false),
            (NodeChange::Drain, NodeState::Active | NodeState::Draining) => {
                (NodeState::Draining, true)
            }
            (NodeChange::Undrain, NodeState::Active | NodeState::Draining) => {
                (NodeState::Active, false)
            }
        };
        if (state, drains) != (node.state, node.drains) {
            self.put_node(id, Node { state, drains, ..Node::clone(node) });
        }
        if state == NodeState::Removed {
            self.forget_unconfirmed(id);
            self.release_pins_on(id);
        }
        if change == NodeChange::Undrain {
            self.mark(id, LEADERS_DRAINED, false);
        }
        Ok(state)
    }

    /// An unconfirmed copy never keeps a node in the cluster.
    fn forget_unconfirmed(&mut self, node: NodeId) {
        for (id, chain) in self.clone().partitions() {
            for (key, _) in chain.all_unconfirmed() {
                let chain = self.partition_mut(id).expect("the clone has it");
                chain.retain_unconfirmed(*key, |member| member.node != node);
            }
        }
    }

    /// Adds or removes a config of which only the presence counts.
    pub(crate) fn mark(&mut self, id: NodeId, key: &str, is_set: bool) {
        let differs = self.nodes.get(&id).filter(|node| node.configs.contains_key(key) != is_set);
        let Some(mut node) = differs.map(|node| Node::clone(node)) else { return };
        if is_set {
            node.configs.insert(key.to_owned(), "true".to_owned());
        } else {
            node.configs.remove(key);
        }
        self.put_node(id, node);
    }

    fn put_node(&mut self, id: NodeId, node: Node) {
        self.nodes.insert(id, Arc::new(node));
    }
}
