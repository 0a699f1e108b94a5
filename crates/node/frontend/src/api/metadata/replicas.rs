//! The replicas of a partition as Kafka's tools understand them. Pure.
//!
//! Kafka has one list of replicas for a partition, and Walrus has one for each segment. Tools draw
//! conclusions from that one list, so it is made in a way that keeps them true:
//!
//! | tools conclude | so |
//! |---|---|
//! | the first replica should lead | that is the leader, unless the partition is pinned or being reassigned |
//! | its length is the replication factor | a short list is filled with absent nodes |
//! | a shorter ISR means that copies are missing | the ISR lacks as many as the worst segment does |
//! | a node that no list names can be switched off | each sealed segment has a copy on a listed node |
//!
//! A segment that the bucket has lacks no copies, and needs no node.

use walrus_broker::nodes::is_up;
use walrus_metadata::{Alike, Chain, Metadata};
use walrus_types::NodeId;

/// The three lists of a partition in a Metadata response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Listed {
    pub replicas: Vec<NodeId>,
    pub in_sync: Vec<NodeId>,
    pub offline: Vec<NodeId>,
}

/// What is known of a partition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Partition<'a> {
    pub metadata: &'a Metadata,
    pub chain: &'a Chain,
    pub sealed: &'a [Alike],
    pub factor: usize,
}

impl Partition<'_> {
    /// `keeps_up` says whether a replica of the open segment follows its leader closely.
    pub(super) fn listed(&self, keeps_up: impl Fn(NodeId) -> bool) -> Listed {
        let open = &self.chain.open().replicas;
        let mut replicas = self.main_replicas();
        self.add_last_holders(&mut replicas);
        let mut in_sync = Vec::new();
        for &node in &replicas {
            let is_in_sync = match open.iter().find(|replica| replica.node == node) {
                Some(replica) => is_up(self.metadata, *replica) && keeps_up(node),
                None => self.sealed.iter().any(|alike| self.serves(node, alike)),
            };
            if is_in_sync && !self.is_being_added(node) {
                in_sync.push(node);
            }
        }
        self.metadata.fill_with_absent(&mut replicas, self.factor);
        self.show_missing_copies(replicas.len(), &mut in_sync);
        let offline = replicas.iter().copied().filter(|node| self.is_offline(*node)).collect();
        Listed { replicas, in_sync, offline }
    }

    /// The nodes of the open segment. As in Kafka, a reassignment shows its target first, and then the
    /// nodes that it leaves.
    fn main_replicas(&self) -> Vec<NodeId> {
        let open = self.chain.open();
        let mut replicas: Vec<NodeId> = open.replicas.iter().map(|replica| replica.node).collect();
        if self.chain.assignment().is_some() {
            let target = self.metadata.assigned(self.chain);
            let holders = self.sealed.iter().flat_map(|alike| alike.replicas.iter());
            replicas.clear();
            for replica in target.iter().chain(open.replicas.iter()).chain(holders) {
                if !replicas.contains(&replica.node) {
                    replicas.push(replica.node);
                }
            }
        } else {
            let preferred = self.chain.preferred_leader();
            let first = if replicas.contains(&preferred) { preferred } else { open.leader.node };
            replicas.sort_by_key(|node| *node != first);
        }
        replicas
    }

    /// Adds a holder for the segments that no listed node serves: one that runs, if there is one.
    fn add_last_holders(&self, replicas: &mut Vec<NodeId>) {
        for alike in self.without_backup() {
            let mut holders = self.running_holders(alike);
            if holders.is_empty() {
                holders.extend(alike.replicas.iter().map(|replica| replica.node));
            }
            if !holders.iter().any(|node| replicas.contains(node)) {
                replicas.extend(holders.first());
            }
        }
    }

    /// Takes followers out of the ISR until it lacks as many as the worst segment does. Those that do
    /// not have that segment go first. The leader stays, as it does in Kafka.
    fn show_missing_copies(&self, listed: usize, in_sync: &mut Vec<NodeId>) {
        let holders = self.without_backup().map(|alike| self.running_holders(alike));
        let Some(fewest) = holders.min_by_key(Vec::len) else { return };
        // A cluster that has never had enough nodes cannot list more.
        let missing = self.factor.min(listed).saturating_sub(fewest.len());
        let leader = self.chain.open().leader.node;
        while in_sync.len() > listed - missing {
            let followers = in_sync.iter().copied().filter(|node| *node != leader);
            let Some(worst) = followers.max_by_key(|node| !fewest.contains(node)) else { return };
            in_sync.retain(|node| *node != worst);
        }
    }

    /// Whether a reassignment still has to copy sealed segments to a follower.
    fn is_being_added(&self, node: NodeId) -> bool {
        self.chain.assignment().is_some_and(|assignment| assignment.to.contains(&node))
            && node != self.chain.open().leader.node
            && self.without_backup().any(|alike| !self.serves(node, alike))
    }

    fn is_offline(&self, node: NodeId) -> bool {
        match self.chain.open().replicas.iter().find(|replica| replica.node == node) {
            Some(replica) => !is_up(self.metadata, *replica),
            None => self.metadata.node(node).is_none_or(|known| !known.state.serves()),
        }
    }

    fn without_backup(&self) -> impl Iterator<Item = &Alike> {
        self.sealed.iter().filter(|alike| !alike.is_uploaded)
    }

    fn running_holders(&self, alike: &Alike) -> Vec<NodeId> {
        let running = alike.replicas.iter().filter(|replica| is_up(self.metadata, **replica));
        running.map(|replica| replica.node).collect()
    }

    fn serves(&self, node: NodeId, alike: &Alike) -> bool {
        alike.replicas.iter().any(|replica| replica.node == node && is_up(self.metadata, *replica))
    }
}

#[cfg(test)]
mod tests;
