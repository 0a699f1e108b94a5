//! The home of a partition: the replicas to which it returns after a node was away (L27).
//!
//! While a node is away, another one stands in for it in the open segment. If the partition stayed
//! there, each restart would scatter its segments further, until no short list of nodes has them all.
//! The chain alone cannot say whether a node was left on purpose, so each roll records that.

use std::sync::Arc;

use walrus_types::TopicPartition;

use crate::{
    features::Feature,
    metadata::Metadata,
    node::{NodeState, ReplicaId},
    partition::Chain,
    segment::{Open, Reason},
};

impl Metadata {
    /// The replicas to which the partition returns. Empty if it is at home, or if a pin or a
    /// reassignment says where it belongs.
    pub fn home(&self, chain: &Chain) -> Vec<ReplicaId> {
        if !chain.wanted_nodes().is_empty() {
            return Vec::new();
        }
        let is_open = |replica: &ReplicaId| chain.open.replicas.contains(replica);
        let mut home = chain.home.to_vec();
        home.retain(|replica| is_open(replica) || self.is_awaited(chain, *replica));
        if home.iter().all(is_open) {
            home.clear();
        }
        home
    }

    /// The replicas of the open segment, if the cluster has chosen them for good; otherwise none. A
    /// cluster that records no homes cannot know that.
    pub fn settled_replicas<'a>(&self, chain: &'a Chain) -> &'a [ReplicaId] {
        let has_settled = self.features.allows(Feature::Homes)
            && chain.wanted_nodes().is_empty()
            && self.home(chain).is_empty();
        if has_settled { &chain.open.replicas } else { &[] }
    }

    /// Whether a return to this replica saves a copy. That ends when its segments have expired, or
    /// when repairs have replaced it.
    fn is_awaited(&self, chain: &Chain, replica: ReplicaId) -> bool {
        let Some(node) = self.nodes.get(&replica.node) else { return false };
        if node.state == NodeState::Removed || node.drains || node.storage != replica.storage {
            return false;
        }
        chain.sealed.iter().any(|(key, sealed)| {
            sealed.replicas.contains(&replica) || chain.unconfirmed(*key).contains(&replica)
        })
    }

    /// The replicas among which the home will be after a roll to `next`.
    pub(crate) fn home_before_roll(&self, chain: &Chain, next: &Open) -> Vec<ReplicaId> {
        if !self.features.allows(Feature::Homes) {
            return Vec::new();
        }
        let open = &chain.open.replicas;
        let mut home = self.home(chain);
        // A stand-in for a node that will not return belongs to the home from now on.
        for replica in open.iter() {
            if home.len() < open.len() && !home.contains(replica) {
                home.push(*replica);
            }
        }
        home.retain(|replica| !open.contains(replica) || !self.is_left_on_purpose(*replica, next));
        home
    }

    /// The balance and the rules for racks and disks exchange nodes that run.
    fn is_left_on_purpose(&self, replica: ReplicaId, next: &Open) -> bool {
        matches!(next.reason, Reason::Balance | Reason::Config)
            && !next.replicas.contains(&replica)
            && self.nodes.get(&replica.node).is_some_and(|node| node.state.serves())
    }

    /// Records the home of a partition that has just rolled, unless the partition is there.
    pub(crate) fn set_home(&mut self, id: TopicPartition, candidates: &[ReplicaId]) {
        let chain = self.partition(id).expect("it has just rolled");
        let is_there = candidates.iter().all(|replica| chain.open.replicas.contains(replica));
        if is_there && chain.home.is_empty() {
            return;
        }
        let proposed = Chain { home: candidates.into(), ..Chain::clone(chain) };
        let home: Arc<[ReplicaId]> = self.home(&proposed).into();
        self.partition_mut(id).expect("it has just rolled").home = home;
    }
}
