//! The input for placement: the nodes, from metadata and heartbeats.

use std::collections::{BTreeMap, BTreeSet};

use walrus_replication::{ReplicaId, Writer};
use walrus_types::{BrokerEpoch, NodeId, PartitionIndex, StorageId};

use super::{Fullness, Placed, load::BUSY_MIN};

/// What a node may do, by the metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Availability {
    /// It leads and stores segments.
    #[default]
    Active,
    /// It still serves its partitions but gets no new ones.
    Draining,
    /// Its present broker epoch may not write.
    Fenced,
    Removed,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Node {
    pub id: NodeId,
    pub storage: StorageId,
    pub broker_epoch: BrokerEpoch,
    pub availability: Availability,
    /// A node without a rack shares none.
    pub rack: Option<String>,
    /// Whether it has waited long enough since it was fenced (L1).
    pub may_take_leases: bool,
    /// Time since its last heartbeat, if it counts as silent.
    pub silent_ms: Option<u64>,
    /// Its disk is full, so it gets no new segments (L23).
    pub disk_full: bool,
    /// Its disk is slower than those of other nodes, so it should lead nothing (L15).
    pub disk_slow: bool,
    /// Most other nodes cannot open a connection to it, so it should lead nothing (L26).
    pub is_unreachable: bool,
    /// An operator wants it to lead nothing.
    pub leaders_drained: bool,
    /// Reassignments move partitions away from it, so the balance gives it no replicas.
    pub is_vacated: bool,
    pub fullness: Fullness,
    /// Bytes per second that are written to the partitions which it leads.
    pub traffic: u64,
    /// Number of partitions that it leads.
    pub leases: u32,
    /// Number of open segments that it stores, including those that it leads.
    pub held: u32,
    /// Nodes that it cannot reach, by its heartbeats (L16).
    pub unreachable: Vec<NodeId>,
}

impl Node {
    /// Whether it can write and store records now.
    pub(crate) fn is_alive(&self) -> bool {
        matches!(self.availability, Availability::Active | Availability::Draining)
            && self.silent_ms.is_none()
    }

    /// Whether it may get a new segment.
    pub(crate) fn takes_segments(&self) -> bool {
        self.availability == Availability::Active && self.silent_ms.is_none() && !self.disk_full
    }

    /// Whether it may become a leader.
    #[must_use]
    pub fn takes_leases(&self) -> bool {
        self.takes_segments() && self.may_take_leases && !self.gives_up_leases()
    }

    /// Whether partitions leave the nodes that have stood in for it. They do not return to a node
    /// that may fail again, or that they would have to leave at once.
    pub(super) fn takes_partitions_back(&self) -> bool {
        self.takes_segments()
            && self.may_take_leases
            && self.fullness < Fullness::Tight
            && !(self.disk_slow || self.is_unreachable || self.is_vacated)
    }

    /// Whether its leaderships move away, although its replicas stay.
    pub(super) const fn gives_up_leases(&self) -> bool {
        self.disk_slow || self.is_unreachable || self.leaders_drained
    }
}

/// All nodes of the metadata.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Nodes(BTreeMap<NodeId, Node>);

impl FromIterator<Node> for Nodes {
    fn from_iter<I: IntoIterator<Item = Node>>(nodes: I) -> Self {
        Self(nodes.into_iter().map(|node| (node.id, node)).collect())
    }
}

impl Nodes {
    #[must_use]
    pub fn get(&self, id: NodeId) -> Option<&Node> {
        self.0.get(&id)
    }

    /// All, ordered by id.
    pub fn iter(&self) -> impl Iterator<Item = &Node> {
        self.0.values()
    }

    /// The same nodes, of which these are [vacated](Node::is_vacated).
    #[must_use]
    pub fn with_vacated(mut self, vacated: &BTreeSet<NodeId>) -> Self {
        for node in self.0.values_mut() {
            node.is_vacated = vacated.contains(&node.id);
        }
        self
    }

    /// The same nodes, of which these keep their leaderships and wait for further ones.
    #[must_use]
    pub fn with_waiting(mut self, waiting: &BTreeSet<NodeId>) -> Self {
        for node in self.0.values_mut() {
            node.may_take_leases &= !waiting.contains(&node.id);
        }
        self
    }

    /// Adds the load of a placed segment, so that the next one goes elsewhere. `before` are the
    /// replicas of the previous segment.
    pub fn count(&mut self, placed: &Placed, before: &[ReplicaId]) {
        if let Some(leader) = self.0.get_mut(&placed.leader.node) {
            leader.leases = leader.leases.saturating_add(1);
        }
        for replica in before {
            if let Some(node) = self.0.get_mut(&replica.node) {
                node.held = node.held.saturating_sub(1);
            }
        }
        for replica in &placed.replicas {
            if let Some(node) = self.0.get_mut(&replica.node) {
                node.held = node.held.saturating_add(1);
            }
        }
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Node> {
        self.0.values_mut()
    }

    pub(super) fn get_mut(&mut self, id: NodeId) -> Option<&mut Node> {
        self.0.get_mut(&id)
    }

    /// A node that certainly exists.
    pub(super) fn at(&self, id: NodeId) -> &Node {
        self.0.get(&id).expect("a chosen node is one of the nodes")
    }

    /// The node with its present broker epoch.
    pub(super) fn writer(&self, id: NodeId) -> Writer {
        Writer { node: id, broker_epoch: self.at(id).broker_epoch }
    }

    /// Whether the node exists and is alive.
    pub(super) fn is_alive(&self, id: NodeId) -> bool {
        self.0.get(&id).is_some_and(Node::is_alive)
    }

    /// Number of active nodes by the metadata, including silent ones and those with full disks.
    pub(crate) fn active(&self) -> usize {
        self.0.values().filter(|node| node.availability == Availability::Active).count()
    }

    /// Whether two nodes reach each other, as far as both report.
    pub(crate) fn linked(&self, a: NodeId, b: NodeId) -> bool {
        let denies =
            |from, to| self.get(from).is_some_and(|node: &Node| node.unreachable.contains(&to));
        !denies(a, b) && !denies(b, a)
    }

    /// Number of live nodes in `set` that `id` does not reach.
    pub(super) fn cut(&self, id: NodeId, set: &[NodeId]) -> usize {
        set.iter().filter(|other| self.is_alive(**other) && !self.linked(id, **other)).count()
    }

    /// Number of other nodes in `set` that are in the rack of `id`.
    pub(crate) fn same_rack(&self, id: NodeId, set: &[NodeId]) -> usize {
        let rack = self.at(id).rack.as_ref();
        let beside = |other: &&NodeId| **other != id && self.at(**other).rack.as_ref() == rack;
        if rack.is_none() { 0 } else { set.iter().filter(beside).count() }
    }

    /// The nodes that should replace one of `set`, because another rack has too many of it. None
    /// while a node of `set` is down: it may return, or is replaced anyway.
    pub fn better_racks<'a>(&'a self, set: &'a [NodeId]) -> impl Iterator<Item = &'a Node> {
        let all_run = set.iter().all(|id| self.is_alive(*id));
        let beside = set.iter().map(|id| self.same_rack(*id, set));
        let most = if all_run { beside.max() } else { None };
        let is_better = move |most, node: &Node| {
            node.takes_segments() && !set.contains(&node.id) && self.same_rack(node.id, set) < most
        };
        let most = most.filter(|most| *most > 0).into_iter();
        most.flat_map(move |most| self.iter().filter(move |node| is_better(most, node)))
    }

    /// Whether a node of another rack should replace one of these replicas.
    #[must_use]
    pub fn is_crowded(&self, replicas: &[ReplicaId]) -> bool {
        let set: Vec<NodeId> = replicas.iter().map(|replica| replica.node).collect();
        self.better_racks(&set).next().is_some()
    }

    /// A node of `set` whose disk is tight, and the nodes with room that can replace it without
    /// harm to racks and links. None while a node of `set` is down.
    pub(crate) fn relief(&self, set: &[NodeId]) -> Option<(NodeId, Vec<&Node>)> {
        let all_run = set.iter().all(|id| self.is_alive(*id));
        let mut tight =
            set.iter().filter(|id| all_run && self.at(**id).fullness == Fullness::Tight);
        tight.find_map(|tight| {
            let others: Vec<NodeId> = set.iter().copied().filter(|id| id != tight).collect();
            let fits = |node: &&Node| {
                node.takes_segments()
                    && node.fullness == Fullness::Roomy
                    && !set.contains(&node.id)
                    && self.same_rack(node.id, &others) <= self.same_rack(*tight, &others)
                    && self.cut(node.id, &others) == 0
            };
            let spares: Vec<&Node> = self.iter().filter(fits).collect();
            (!spares.is_empty()).then_some((*tight, spares))
        })
    }

    /// Whether there is enough traffic for the balance to weigh it.
    pub(super) fn are_busy(&self) -> bool {
        self.iter().map(|node| node.traffic).fold(0, u64::saturating_add) >= BUSY_MIN
    }

    /// Number of pairs in `set` that share a rack.
    pub(crate) fn rack_pairs(&self, set: &[NodeId]) -> usize {
        set.iter().map(|id| self.same_rack(*id, set)).sum::<usize>() / 2
    }
}

/// The load from the partitions of one topic that are placed together.
#[derive(Debug, Default)]
pub(super) struct Load {
    given: BTreeMap<NodeId, Given>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Given {
    pub(super) led: u32,
    pub(super) held: u32,
}

impl Load {
    pub(super) fn of(&self, id: NodeId) -> Given {
        self.given.get(&id).copied().unwrap_or_default()
    }

    pub(super) fn give(&mut self, id: NodeId) -> &mut Given {
        self.given.entry(id).or_default()
    }
}

/// Decides between equal nodes. The order differs per partition, so that nodes which share one
/// partition do not share all of them.
pub(super) fn shuffle(salt: u64, partition: PartitionIndex, id: NodeId) -> u64 {
    let part = (u64::from(partition.0.cast_unsigned()) << 32) | u64::from(id.0.cast_unsigned());
    // SplitMix64's finaliser, twice.
    let mix = |mut z: u64| {
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    };
    mix(mix(salt.wrapping_add(0x9e37_79b9_7f4a_7c15)).wrapping_add(part))
}
