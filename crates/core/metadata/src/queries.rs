//! Queries of the controller: which node leads what, which segments have to be sealed, and what a
//! node still stores.
//!
//! Leases are counted as they change, so a query about leaders without open segments costs nothing,
//! and one about others stops at the last partition that it finds. Queries about copies look at
//! every segment: do not call them often.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use walrus_types::{NodeId, Offset, PartitionIndex, SegmentId, TimestampMs, TopicPartition};

use crate::{
    bucket::Inherited,
    metadata::Metadata,
    node::{Leader, NodeState, ReplicaId},
    partition::Chain,
    segment::{Open, Segment},
    topic::Topic,
};

/// What a node still leads and stores.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Holding {
    /// The open segments that it leads, in any broker epoch.
    pub leads: u32,
    /// The open segments that it stores.
    pub open: u32,
    /// The sealed segments that it stores.
    pub sealed: u32,
    /// One of these segments, as an example.
    pub one: Option<SegmentId>,
}

/// What remains to be done until a partition has reached the nodes that it is assigned to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outstanding {
    /// The assigned nodes that are still in the cluster.
    pub to: Vec<NodeId>,
    /// The assigned nodes that lack a segment of the partition.
    pub adding: Vec<NodeId>,
    /// The other nodes that store a segment of the partition.
    pub removing: Vec<NodeId>,
    /// Whether the open segment has exactly the assigned replicas, in their order.
    pub is_open_there: bool,
}

impl Outstanding {
    pub fn is_done(&self) -> bool {
        self.adding.is_empty() && self.removing.is_empty() && self.is_open_there
    }
}

/// Sealed segments of a partition with the same replicas, of which the bucket has all or none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Alike {
    pub replicas: Arc<[ReplicaId]>,
    pub is_uploaded: bool,
    pub segments: u64,
    pub bytes: u64,
}

impl Chain {
    /// Sums up the sealed segments that nodes store. Looks at the whole chain.
    pub fn sum_by_replicas(&self) -> Box<[Alike]> {
        let mut all = BTreeMap::new();
        for (_, sealed) in self.sealed.iter().filter(|(_, sealed)| !sealed.replicas.is_empty()) {
            let replicas = &sealed.replicas;
            let is_uploaded = sealed.folder > 0;
            let none =
                || Alike { replicas: Arc::clone(replicas), is_uploaded, segments: 0, bytes: 0 };
            let alike = all.entry((replicas, is_uploaded)).or_insert_with(none);
            alike.segments += 1;
            alike.bytes += sealed.bytes;
        }
        all.into_values().collect()
    }

    /// The node that leads the partition when all is well: the first that it is assigned or pinned to,
    /// and otherwise its present leader.
    pub fn preferred_leader(&self) -> NodeId {
        self.wanted_nodes().first().copied().unwrap_or(self.open.leader.node)
    }
}

impl Metadata {
    /// Adds nodes to `replicas` until they are `factor`, or all that the cluster has had. Those that
    /// are away come first, because they are the likely reason why there are too few.
    pub fn fill_with_absent(&self, replicas: &mut Vec<NodeId>, factor: usize) {
        use NodeState::{Active, Draining, Fenced, Removed};
        for state in [Fenced, Active, Draining, Removed] {
            for (id, node) in &self.nodes {
                if replicas.len() >= factor {
                    return;
                }
                if node.state == state && !replicas.contains(id) {
                    replicas.push(*id);
                }
            }
        }
    }

    /// The replicas that the partition is assigned or pinned to, without those whose nodes have left
    /// the cluster. Empty if the cluster chooses them.
    pub fn assigned(&self, partition: &Chain) -> Vec<ReplicaId> {
        partition
            .wanted_nodes()
            .iter()
            .filter_map(|id| {
                let node = self.nodes.get(id).filter(|node| node.state != NodeState::Removed)?;
                Some(ReplicaId { node: *id, storage: node.storage })
            })
            .collect()
    }

    /// The nodes that reassignments have emptied, and that have got no open segment since. Looks at
    /// the partitions only if an active node has none.
    pub fn emptied_nodes(&self) -> BTreeSet<NodeId> {
        let mut unused = Vec::new();
        for (id, node) in &self.nodes {
            if node.takes_segments() && self.open_on(*id) == 0 {
                unused.push(*id);
            }
        }
        if unused.is_empty() {
            return BTreeSet::new();
        }
        let pins = self.partitions().filter_map(|(_, chain)| chain.pin());
        pins.flat_map(|pin| &pin.emptied).copied().filter(|node| unused.contains(node)).collect()
    }

    /// Whether a reassignment has work left. A finished one is removed a moment later.
    pub fn is_reassigning(&self, partition: &Chain) -> bool {
        self.outstanding(partition).is_some_and(|outstanding| !outstanding.is_done())
    }

    /// The nodes to which a partition returns if its next reassignment is cancelled. Absent nodes
    /// count, so that a cancellation does not lower the replication factor.
    pub fn origin(&self, topic: &Topic, partition: &Chain) -> Vec<NodeId> {
        if let Some(running) = partition.assignment()
            && self.is_reassigning(partition)
        {
            return running.from.clone();
        }
        if let Some(pin) = partition.pin() {
            return pin.nodes.clone();
        }
        let mut nodes = partition.open.replicas.iter().map(|replica| replica.node).collect();
        self.fill_with_absent(&mut nodes, topic.replicas_target.into());
        nodes
    }

    /// What remains of a reassignment; `None` if there is none. Looks at the whole chain.
    pub fn outstanding(&self, partition: &Chain) -> Option<Outstanding> {
        let assignment = partition.assignment.as_ref()?;
        let to = self.assigned(partition);
        let mut adding = Vec::new();
        let mut removing = Vec::new();
        for segment in partition.chain().filter(|segment| segment.is_local()) {
            let replicas = segment.replicas();
            let lacking = to.iter().filter(|replica| !replicas.contains(replica));
            adding.extend(lacking.map(|replica| replica.node));
            let over = replicas.iter().filter(|replica| !to.contains(replica));
            removing.extend(over.map(|replica| replica.node));
        }
        for list in [&mut adding, &mut removing] {
            list.sort();
            list.dedup();
        }
        let Open { replicas, .. } = &partition.open;
        let mut is_open_there = **replicas == *to;
        // As in Kafka, nothing waits for a replica that was there before and is down. Others stand in
        // for it, and the pin brings the partition back when it returns.
        let is_absent = |node: &NodeId| {
            assignment.from.contains(node)
                && self.node(*node).is_some_and(|known| !known.state.serves())
        };
        if partition.pin.is_some() && assignment.to.iter().any(is_absent) {
            adding.retain(|node| !is_absent(node));
            if adding.is_empty() {
                removing.clear();
                is_open_there = true;
            }
        }
        let to = to.iter().map(|replica| replica.node).collect();
        Some(Outstanding { to, adding, removing, is_open_there })
    }

    /// Whether the record at an offset of a partition is older than a restore or a recovery.
    pub fn is_before_restore(&self, id: TopicPartition, at: Offset) -> bool {
        let Some(chain) = self.partition(id) else { return false };
        chain.inherited.iter().any(|inherited| at < inherited.end)
    }

    /// The greatest offset that a group may have committed for a partition, if the commit lies at `at`
    /// of the groups' partition `log` and was written before a restore.
    pub fn commit_max(
        &self,
        log: TopicPartition,
        at: Offset,
        topic: &str,
        index: PartitionIndex,
    ) -> Option<Offset> {
        let restores = self.partition(log)?.inherited.iter().filter(|inherited| at < inherited.end);
        let target = self.topic_named(topic)?.partition(index)?;
        let of_target = |of_log: &Inherited| {
            let same_restore =
                target.inherited.iter().find(|inherited| inherited.restore == of_log.restore)?;
            Some(same_restore.end)
        };
        restores.filter_map(of_target).min()
    }

    /// Whether the cluster only serves what another one has uploaded.
    pub fn is_read_only(&self) -> bool {
        self.bucket().is_some_and(|bucket| bucket.read_only.is_some())
    }

    /// Whether a topic with this name was deleted. The oldest names are not recorded any more.
    pub fn was_deleted(&self, name: &str) -> bool {
        self.tombstones.get(name).is_some()
    }

    /// Whether placement should let the node lead: it is active, and has waited long enough if it
    /// was fenced repeatedly (L1). If there is no such node, one that [may lead](Self::may_lead) is
    /// better than none.
    pub fn may_be_given_leases(&self, node: NodeId, now: TimestampMs) -> bool {
        self.nodes
            .get(&node)
            .is_some_and(|node| node.takes_segments() && node.fences.leases_from(now).is_none())
    }

    /// The number of nodes on which segments can be placed.
    pub fn active_total(&self) -> usize {
        self.nodes.iter().filter(|(_, node)| node.takes_segments()).count()
    }

    /// The leaders of open segments, with the number of these.
    pub fn leases(&self) -> impl Iterator<Item = (Leader, u32)> {
        self.leases.iter().map(|(leader, count)| (*leader, *count))
    }

    /// The number of open segments that the node leads, in all its broker epochs.
    pub fn leases_of(&self, node: NodeId) -> u32 {
        self.leases().filter(|(leader, _)| leader.node == node).map(|(_, count)| count).sum()
    }

    /// The number of open segments that the node stores.
    pub fn open_on(&self, node: NodeId) -> u32 {
        self.held.get(&node).copied().unwrap_or(0)
    }

    /// The time at which the newest segment was opened, by the clock of the node that proposed it.
    pub fn newest_opening(&self) -> Option<TimestampMs> {
        self.partitions().map(|(_, partition)| partition.open.opened_at).max()
    }

    /// Whether clients can use the partition: the leader of the open segment may write, or the
    /// partition [is left to a node that serves](Self::is_left_to_its_node).
    pub fn is_led(&self, partition: &Chain) -> bool {
        self.may_lead(partition.open.leader) || self.is_left_to_its_node(partition)
    }

    /// Whether the only replica of the open segment is a node that led it and has restarted since.
    /// That node seals the segment and opens the next one with the first request for the partition.
    /// So a restart costs nothing for unused partitions.
    pub fn is_left_to_its_node(&self, partition: &Chain) -> bool {
        let Open { leader, replicas, .. } = &partition.open;
        matches!(replicas[..], [only] if only.node == leader.node
            && self.may_store(only)
            && self.nodes.get(&only.node).is_some_and(|node| node.state.serves())
            && !self.may_lead(*leader))
    }

    /// The partitions whose open segment has such a leader. Costs nothing if there is none.
    pub fn led_by(
        &self,
        which: impl Fn(Leader) -> bool,
    ) -> impl Iterator<Item = (TopicPartition, &Arc<Chain>)> {
        let led: u32 = self.leases().filter(|(leader, _)| which(*leader)).map(|(_, n)| n).sum();
        let led = usize::try_from(led).expect("no more than partitions");
        let by_leader = move |(_, partition): &(_, &Arc<Chain>)| which(partition.open.leader);
        // `take(0)` looks at no partition.
        self.partitions().filter(by_leader).take(led)
    }

    /// The partitions whose leader is fenced or has restarted. Their open segments have to be
    /// sealed (M20).
    pub fn left_open(&self) -> impl Iterator<Item = (TopicPartition, &Arc<Chain>)> {
        self.led_by(|leader| !self.may_lead(leader))
    }

    /// The segments that the node stores. Looks at all segments.
    pub fn held_by(&self, node: NodeId) -> impl Iterator<Item = (TopicPartition, Segment<'_>)> {
        self.segments().filter(move |(_, segment)| {
            segment.replicas().iter().any(|replica| replica.node == node)
        })
    }

    /// What the node still leads and stores. Looks at all segments.
    pub fn holding(&self, node: NodeId) -> Holding {
        let mut holding = Holding { leads: self.leases_of(node), ..Holding::default() };
        for (partition, segment) in self.held_by(node) {
            match segment {
                Segment::Open(_) => holding.open += 1,
                Segment::Sealed(..) => holding.sealed += 1,
            }
            holding.one = holding.one.or(Some(id_of(partition, segment)));
        }
        holding
    }

    fn segments(&self) -> impl Iterator<Item = (TopicPartition, Segment<'_>)> {
        self.partitions()
            .flat_map(|(place, partition)| partition.chain().map(move |segment| (place, segment)))
    }
}

fn id_of(partition: TopicPartition, segment: Segment<'_>) -> SegmentId {
    let key = segment.key();
    key.of(partition)
}
