//! The replicas of a partition as Kafka's tools understand them. Pure.
//!
//! Kafka has one list of replicas for a partition, and Walrus has one for each segment. Tools draw
//! conclusions from that one list, so it is made in a way that keeps them true:
//!
//! | tools conclude | so |
//! |---|---|
//! | the first replica should lead | that is the leader, unless the partition is pinned or being reassigned |
//! | its length is the replication factor | a short list is filled with absent nodes, and a long one loses followers |
//! | any one replica of the ISR can be stopped | the ISR shrinks with the copies of the worst segment |
//! | the replica that is out of sync is the faulty one | a dead holder of a segment takes the place of a follower |
//! | a node that no list names can be switched off | each sealed segment has a copy on a listed node |
//!
//! A segment that the bucket has lacks no copies, and needs no node. The placement keeps the segments
//! close enough together for all this to be possible: `walrus_controller::placement::must_follow`.

use walrus_broker::nodes::is_up;
use walrus_metadata::{Alike, Chain, Metadata};
use walrus_types::{NodeId, ReplicaId};

/// The three lists of a partition in a Metadata response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Listed {
    pub replicas: Vec<NodeId>,
    pub in_sync: Vec<NodeId>,
    pub offline: Vec<NodeId>,
}

/// What is known of a partition.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Partition<'a> {
    pub metadata: &'a Metadata,
    pub chain: &'a Chain,
    pub sealed: &'a [Alike],
    pub factor: usize,
}

impl Partition<'_> {
    /// `keeps_up` says whether a replica of the open segment follows its leader closely.
    pub(crate) fn listed(&self, keeps_up: impl Fn(NodeId) -> bool) -> Listed {
        let open = &self.chain.open().replicas;
        let mut replicas = self.main_replicas();
        self.add_last_holders(&mut replicas);
        self.add_dead_holders(&mut replicas);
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
        self.show_missing_copies(&mut replicas, &mut in_sync);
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

    /// Adds a running holder for the segments that no listed node serves.
    fn add_last_holders(&self, replicas: &mut Vec<NodeId>) {
        for alike in self.without_backup() {
            if !replicas.iter().any(|node| self.serves(*node, alike)) {
                replicas.extend(self.running_holders(alike).next());
            }
        }
    }

    /// Adds the dead nodes that are the reason why a segment lacks copies.
    fn add_dead_holders(&self, replicas: &mut Vec<NodeId>) {
        let short = self.without_backup().filter(|alike| self.copies(alike) < self.factor);
        let mut holders: Vec<ReplicaId> =
            short.flat_map(|alike| alike.replicas.iter().copied()).collect();
        if holders.is_empty() {
            return;
        }
        for (_, unconfirmed) in self.chain.all_unconfirmed() {
            holders.extend(unconfirmed.iter());
        }
        for holder in holders {
            if self.is_offline(holder.node) && !replicas.contains(&holder.node) {
                replicas.push(holder.node);
            }
        }
    }

    /// Takes followers out of the ISR until it is no longer than the worst segment has copies. They
    /// are not at fault, so they leave a list that is too long as well. The leader stays, as it does
    /// in Kafka.
    fn show_missing_copies(&self, replicas: &mut Vec<NodeId>, in_sync: &mut Vec<NodeId>) {
        let Some(worst) = self.without_backup().min_by_key(|alike| self.copies(alike)) else {
            return;
        };
        let open = self.chain.open();
        let is_in_open =
            |node: &&NodeId| open.replicas.iter().any(|replica| replica.node == **node);
        let copies = self.copies(worst).min(in_sync.iter().filter(is_in_open).count());
        while in_sync.len() > copies {
            let followers = in_sync.iter().copied().filter(|node| *node != open.leader.node);
            let rank = |node: &NodeId| (self.is_spare(*node, replicas), !self.serves(*node, worst));
            let Some(follower) = followers.max_by_key(rank) else { return };
            let is_spare = self.is_spare(follower, replicas);
            // This follower has to stay listed, and would get the blame for the absence of another.
            if !is_spare && copies >= 2 && in_sync.len() < replicas.len() {
                return;
            }
            in_sync.retain(|node| *node != follower);
            let is_too_long = replicas.len() > self.factor && self.chain.assignment().is_none();
            if is_too_long && is_spare {
                replicas.retain(|node| *node != follower);
            }
        }
    }

    /// Whether the other listed nodes serve each segment that this one serves.
    fn is_spare(&self, node: NodeId, replicas: &[NodeId]) -> bool {
        let mut served = self.without_backup().filter(|alike| self.serves(node, alike));
        served
            .all(|alike| replicas.iter().any(|other| *other != node && self.serves(*other, alike)))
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

    fn running_holders(&self, alike: &Alike) -> impl Iterator<Item = NodeId> {
        let running = alike.replicas.iter().filter(|replica| is_up(self.metadata, **replica));
        running.map(|replica| replica.node)
    }

    fn copies(&self, alike: &Alike) -> usize {
        self.running_holders(alike).count()
    }

    fn serves(&self, node: NodeId, alike: &Alike) -> bool {
        alike.replicas.iter().any(|replica| replica.node == node && is_up(self.metadata, *replica))
    }
}

#[cfg(test)]
mod tests;
