//! Converts metadata and heartbeats into the input of placement, and placements back into metadata.
//!
//! Loads and heartbeats may be out of date: that makes a placement worse, never wrong. Owns no
//! state.

use std::collections::{BTreeMap, BTreeSet};

use walrus_controller::placement::{Availability, Fullness, LeaderPolicy, Node, Nodes, Placed};
use walrus_metadata::{Chain, Leader, Metadata, NodeState, Open, Placement};
use walrus_replication::{OpenSegment, ReplicaId};
use walrus_types::{NodeId, TimestampMs, TopicId};

/// Settings of a topic that matter to placement and seals.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicTerms {
    /// `min.insync.replicas`.
    pub min_insync: usize,
    /// Which replica leads the next segment.
    pub policy: LeaderPolicy,
    /// `walrus.leader.racks`.
    pub leader_racks: Vec<String>,
    /// `balance.enabled`.
    pub is_balanced: bool,
}

impl Default for TopicTerms {
    fn default() -> Self {
        Self {
            min_insync: 1,
            policy: LeaderPolicy::default(),
            leader_racks: Vec::new(),
            is_balanced: true,
        }
    }
}

/// The disk of each broker, and the bytes per second of the partitions that it leads.
pub type Loads = BTreeMap<NodeId, (Fullness, u64)>;

/// What heartbeats report about brokers.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeReports {
    /// Brokers without heartbeats, and for how many milliseconds.
    pub silent: BTreeMap<NodeId, u64>,
    /// Brokers that a broker cannot reach.
    pub unreachable: BTreeMap<NodeId, Vec<NodeId>>,
    /// Brokers to which most others cannot open a new connection.
    pub undialable: BTreeSet<NodeId>,
    pub full_disks: BTreeSet<NodeId>,
    /// Brokers with a slower disk than the others. Only the controller knows them.
    pub slow_disks: BTreeSet<NodeId>,
    pub loads: Loads,
}

/// All brokers.
pub fn nodes(metadata: &Metadata, heard: &NodeReports, now: TimestampMs) -> Nodes {
    let leases: BTreeMap<Leader, u32> = metadata.leases().collect();
    let node = |(id, node): (&NodeId, &std::sync::Arc<walrus_metadata::Node>)| {
        let leader = Leader { node: *id, broker_epoch: node.broker_epoch };
        let (fullness, traffic) = heard.loads.get(id).copied().unwrap_or_default();
        Node {
            id: *id,
            storage: node.storage,
            broker_epoch: node.broker_epoch,
            availability: availability(node),
            rack: node.rack.clone(),
            may_take_leases: metadata.may_be_given_leases(*id, now),
            silent_ms: heard.silent.get(id).copied(),
            disk_full: heard.full_disks.contains(id),
            disk_slow: heard.slow_disks.contains(id),
            is_unreachable: heard.undialable.contains(id),
            leaders_drained: node.has_leaders_drained(),
            is_vacated: false,
            fullness,
            traffic,
            // Partitions of an earlier broker epoch are about to get a new leader and are not
            // counted.
            leases: leases.get(&leader).copied().unwrap_or(0),
            held: metadata.open_on(*id),
            unreachable: heard.unreachable.get(id).cloned().unwrap_or_default(),
        }
    };
    metadata.nodes().iter().map(node).collect()
}

fn availability(node: &walrus_metadata::Node) -> Availability {
    // Placement would fall back on a node in any other state.
    if node.is_controller_only() {
        return Availability::Removed;
    }
    match node.state {
        NodeState::Active => Availability::Active,
        NodeState::Draining => Availability::Draining,
        NodeState::Fenced => Availability::Fenced,
        NodeState::Removed => Availability::Removed,
    }
}

/// A placement in the form of metadata.
///
/// # Panics
/// When there are more replicas than metadata allows, which placement never chooses.
pub fn placement(placed: &Placed) -> Placement {
    Placement {
        leader: Leader { node: placed.leader.node, broker_epoch: placed.leader.broker_epoch },
        replicas: placed.replicas.clone(),
        write_quorum: u8::try_from(placed.write_quorum).expect("a segment has few members"),
    }
}

/// The brokers that an operator assigned or pinned the partition to.
pub fn assigned(metadata: &Metadata, partition: &Chain) -> Vec<NodeId> {
    metadata.assigned(partition).iter().map(|member| member.node).collect()
}

/// Whether the replica's broker is in service with the same disk.
pub fn is_up(metadata: &Metadata, member: ReplicaId) -> bool {
    metadata
        .node(member.node)
        .is_some_and(|node| node.state.serves() && node.storage == member.storage)
}

/// Makes the partitions of different topics start on different brokers.
pub fn salt(topic: TopicId) -> u64 {
    let (high, low) = topic.0.as_u64_pair();
    high ^ low
}

/// Whether the cluster has a single broker.
pub fn is_alone(metadata: &Metadata) -> bool {
    let there = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
    there.count() <= 1
}

pub fn open_segment(open: &Open) -> OpenSegment {
    OpenSegment {
        epoch: open.key.epoch,
        base: open.key.base,
        replicas: open.replicas.to_vec(),
        write_quorum: usize::from(open.write_quorum),
    }
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Command, NodeChange, SetNodeState};
    use walrus_testing::metadata as fake;

    use super::*;

    #[test]
    fn a_node_is_seen_with_its_standing_its_loads_and_its_silence() {
        let mut metadata = fake::cluster(3, 4);
        let drain = SetNodeState { node: NodeId(2), expected: None, change: NodeChange::Drain };
        fake::apply(&mut metadata, &Command::SetNodeState(drain));
        fake::apply(&mut metadata, &fake::fence(3, 1));
        let heard = NodeReports {
            silent: BTreeMap::from([(NodeId(3), 700)]),
            unreachable: BTreeMap::from([(NodeId(1), vec![NodeId(3)])]),
            full_disks: BTreeSet::from([NodeId(2)]),
            slow_disks: BTreeSet::from([NodeId(1)]),
            ..NodeReports::default()
        };
        let nodes = nodes(&metadata, &heard, fake::NOW);
        let seen: Vec<_> = nodes
            .iter()
            .map(|node| (node.id.0, node.availability, node.leases, node.held, node.silent_ms))
            .collect();
        let disks: Vec<_> = nodes.iter().map(|node| (node.disk_full, node.disk_slow)).collect();
        assert_eq!(disks, [(false, true), (true, false), (false, false)]);
        assert_eq!(nodes.get(NodeId(1)).unwrap().unreachable, [NodeId(3)]);
        let expected = [
            (1, Availability::Active, 4, 4, None),
            (2, Availability::Draining, 0, 4, None),
            (3, Availability::Fenced, 0, 4, Some(700)),
        ];
        assert_eq!(seen, expected);
    }

    #[test]
    fn partitions_of_an_earlier_broker_epoch_are_not_counted() {
        let mut metadata = fake::cluster(3, 4);
        fake::apply(&mut metadata, &fake::register(1, 2));
        let nodes = nodes(&metadata, &NodeReports::default(), fake::NOW);
        assert_eq!(nodes.get(NodeId(1)).map(|node| node.leases), Some(0));
    }
}
