//! Counts the replicas of all segments, and what each node has.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::Mutex;
use walrus_admin_api::{
    cluster::{Affected, AffectedTopics, Segments, TOPICS_NAMED_MAX},
    node::Holding,
};
use walrus_controller::placement::must_follow;
use walrus_metadata::{Alike, Chain, Metadata, Node, ReplicaId, SegmentKey, SetReplicas, Topic};
use walrus_types::{NodeId, PartitionIndex, StorageId, TopicPartition};

use super::{racks::Racks, tally::Tally};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Census {
    pub segments: Segments,
    /// Examples of segments that need attention.
    pub affected: Affected,
    /// By node. A missing node has no replicas.
    pub holdings: BTreeMap<NodeId, Holding>,
    /// The size of the sealed segments of each node.
    pub sealed_bytes: BTreeMap<NodeId, u64>,
}

impl Census {
    /// The replicas of a node.
    pub fn holding(&self, node: NodeId) -> Holding {
        self.holdings.get(&node).copied().unwrap_or_default()
    }
}

/// The counts of the last requested metadata version. Consoles request them every second, and only
/// a new version changes them.
#[derive(Debug, Clone, Default)]
pub struct Latest(Arc<Mutex<(Option<Counted>, Tally)>>);

/// A metadata version with its counts.
type Counted = (u64, Arc<Census>);

impl Latest {
    /// Counts, unless the version is cached. Blocks parallel callers meanwhile: do not call it on a
    /// thread that serves clients.
    pub fn of(
        &self,
        metadata: &Metadata,
        min_insync: impl Fn(&Arc<Topic>) -> usize,
    ) -> Arc<Census> {
        let (latest, tally) = &mut *self.0.lock();
        let known = latest.as_ref().filter(|(version, _)| *version == metadata.applied());
        if let Some((_, census)) = known {
            return Arc::clone(census);
        }
        let census = Arc::new(take_with(tally, metadata, min_insync));
        *latest = Some((metadata.applied(), Arc::clone(&census)));
        census
    }
}

/// The state of a node, as far as replicas are concerned.
#[derive(Debug, Clone, Copy)]
struct NodeStatus {
    storage: StorageId,
    serves: bool,
    active: bool,
}

/// The states of all nodes, collected once because many segments refer to the same few.
struct NodeStatuses {
    /// By node.
    of: Vec<(NodeId, NodeStatus)>,
    active: usize,
}

impl NodeStatuses {
    fn take(metadata: &Metadata) -> Self {
        let state = |(id, node): (&NodeId, &Arc<Node>)| {
            let serves = node.state.serves();
            let active = node.takes_segments();
            (*id, NodeStatus { storage: node.storage, serves, active })
        };
        let of: Vec<(NodeId, NodeStatus)> = metadata.nodes().iter().map(state).collect();
        let active = of.iter().filter(|(_, status)| status.active).count();
        Self { of, active }
    }

    fn of(&self, node: NodeId) -> Option<NodeStatus> {
        let at = self.of.binary_search_by_key(&node, |(id, _)| *id).ok()?;
        Some(self.of[at].1)
    }

    /// The state of a replica's node, if it still has the same storage.
    fn member(&self, member: ReplicaId) -> Option<NodeStatus> {
        self.of(member.node).filter(|status| status.storage == member.storage)
    }

    /// Nodes of replicas that do not run.
    fn absent<'a>(&'a self, members: &'a [ReplicaId]) -> impl Iterator<Item = NodeId> + 'a {
        members.iter().filter(|member| !self.serves(**member)).map(|member| member.node)
    }

    fn serves(&self, member: ReplicaId) -> bool {
        self.member(member).is_some_and(|status| status.serves)
    }

    /// Whether a sealed segment would have too few replicas on active nodes without `member`.
    fn is_needed(&self, members: &[ReplicaId], member: ReplicaId, target: usize) -> bool {
        let stays = |other: &&ReplicaId| {
            **other != member && self.member(**other).is_some_and(|status| status.active)
        };
        let itself = self.of(member.node).is_some_and(|status| status.active);
        let others = self.active - usize::from(itself);
        members.iter().filter(stays).count() < target.min(others).max(1)
    }
}

#[cfg(test)]
pub(crate) fn take(metadata: &Metadata, min_insync: impl Fn(&Arc<Topic>) -> usize) -> Census {
    take_with(&mut Tally::default(), metadata, min_insync)
}

/// Counts the replicas of all segments. `min_insync` returns a topic's `min.insync.replicas`.
fn take_with(
    tally: &mut Tally,
    metadata: &Metadata,
    min_insync: impl Fn(&Arc<Topic>) -> usize,
) -> Census {
    tally.update(metadata);
    let mut census = Census::default();
    let mut racks = Racks::of(metadata);
    let states = NodeStatuses::take(metadata);
    for topic in metadata.topics() {
        let least = min_insync(topic);
        let mut found = TopicDeficits::default();
        for (index, chain) in topic.partitions() {
            let target = usize::from(topic.factor_of(chain));
            for rack in racks.needed_by(chain.open(), least) {
                *census.affected.needing_rack.entry(rack.to_owned()).or_default() += 1;
            }
            let losses = chain.losses().len();
            if losses > 0 {
                census.segments.losses += u64::try_from(losses).unwrap_or(u64::MAX);
                found.losses.note(*index, []);
            }
            if topic.factor_of(chain) != topic.replicas_target {
                census.segments.other_factor += 1;
                found.other_factor.note(*index, []);
            }
            if !metadata.is_led(chain) {
                census.segments.leaderless += 1;
                found.leaderless.note(*index, states.absent(&chain.open().replicas));
            }
            let sums = tally.of(TopicPartition { topic: topic.id, partition: *index });
            let following = following(metadata, chain, sums, target);
            if following > 0 {
                census.segments.following += following;
                found.following.note(*index, []);
            }
            let sealed = sums.iter().map(|sum| {
                let Alike { segments, bytes, is_uploaded, .. } = *sum;
                (&sum.replicas, Kind::Sealed { segments, bytes, is_uploaded })
            });
            for (members, kind) in sealed.chain([(&chain.open().replicas, Kind::Open)]) {
                let needs = count(&mut census, &states, members, kind, target, least);
                let is_crowded = chain.wanted_nodes().is_empty() && racks.is_crowded(members);
                census.segments.crowded += kind.segments() * u64::from(is_crowded);
                for (is_needed, places) in [
                    (is_crowded, &mut found.crowded),
                    (needs.insync, &mut found.below_min_insync),
                    (needs.any, &mut found.unreachable),
                    (needs.copies, &mut found.repairable),
                    (needs.nodes, &mut found.below_target),
                ] {
                    if is_needed {
                        places.note(*index, states.absent(members));
                    }
                }
            }
        }
        found.add_to(&topic.name, &mut census.affected);
    }
    for (leader, leases) in metadata.leases() {
        census.holdings.entry(leader.node).or_default().leads += u64::from(leases);
    }
    census
}

/// The sealed segments that have all their copies, but not where the partition has moved.
fn following(metadata: &Metadata, chain: &Chain, sums: &[Alike], target: usize) -> u64 {
    let open = metadata.settled_replicas(chain);
    if open.len() != target {
        return 0;
    }
    let follows = |sum: &&Alike| {
        !sum.is_uploaded && sum.replicas.len() >= target && must_follow(&sum.replicas, open)
    };
    sums.iter().filter(follows).map(|sum| sum.segments).sum()
}

/// What is counted at once.
#[derive(Debug, Clone, Copy)]
enum Kind {
    Open,
    Sealed { segments: u64, bytes: u64, is_uploaded: bool },
}

impl Kind {
    const fn segments(self) -> u64 {
        if let Self::Sealed { segments, .. } = self { segments } else { 1 }
    }
}

/// The deficits of a segment.
#[derive(Debug, Clone, Copy)]
struct Needs {
    /// Fewer live replicas than `min.insync.replicas`.
    insync: bool,
    /// No live replica, and no copy in the bucket.
    any: bool,
    /// Too few replicas, and there are nodes for more.
    copies: bool,
    /// Too few replicas, and too few nodes.
    nodes: bool,
}

/// The deficits of one topic, for [`Affected`].
#[derive(Debug, Default)]
struct TopicDeficits {
    leaderless: Deficit,
    below_min_insync: Deficit,
    unreachable: Deficit,
    losses: Deficit,
    repairable: Deficit,
    below_target: Deficit,
    crowded: Deficit,
    other_factor: Deficit,
    following: Deficit,
}

/// The first partition of a topic with a deficit, and the nodes whose return would help.
#[derive(Debug, Default)]
struct Deficit {
    first: Option<PartitionIndex>,
    nodes: BTreeSet<NodeId>,
}

impl Deficit {
    fn note(&mut self, partition: PartitionIndex, absent: impl IntoIterator<Item = NodeId>) {
        self.first.get_or_insert(partition);
        self.nodes.extend(absent);
    }

    fn add_to(self, topic: &str, places: &mut AffectedTopics) {
        let Some(first) = self.first else { return };
        places.example.get_or_insert_with(|| format!("{topic}/{first}"));
        if places.topics.len() < TOPICS_NAMED_MAX {
            places.topics.push(topic.to_owned());
        } else {
            places.topics_more += 1;
        }
        let known: BTreeSet<NodeId> = places.nodes.drain(..).chain(self.nodes).collect();
        places.nodes = known.into_iter().collect();
    }
}

impl TopicDeficits {
    fn add_to(self, topic: &str, all: &mut Affected) {
        self.leaderless.add_to(topic, &mut all.leaderless);
        self.below_min_insync.add_to(topic, &mut all.below_min_insync);
        self.unreachable.add_to(topic, &mut all.unreachable);
        self.losses.add_to(topic, &mut all.losses);
        self.repairable.add_to(topic, &mut all.repairable);
        self.below_target.add_to(topic, &mut all.below_target);
        self.crowded.add_to(topic, &mut all.crowded);
        self.other_factor.add_to(topic, &mut all.other_factor);
        self.following.add_to(topic, &mut all.following);
    }
}

fn count(
    census: &mut Census,
    states: &NodeStatuses,
    members: &[ReplicaId],
    kind: Kind,
    target: usize,
    min_insync: usize,
) -> Needs {
    let serves = |member: &ReplicaId| states.serves(*member);
    let active = states.active;
    let live = members.iter().filter(|member| serves(member)).count();
    let is_open = matches!(kind, Kind::Open);
    let is_uploaded = matches!(kind, Kind::Sealed { is_uploaded: true, .. });
    // Reads and repairs turn to the bucket when no replica responds.
    let sources = live + usize::from(is_uploaded);
    let segments = kind.segments();
    let all_if = |holds: bool| segments * u64::from(holds);
    for member in members {
        let holding = census.holdings.entry(member.node).or_default();
        if let Kind::Sealed { bytes, .. } = kind {
            holding.sealed += segments;
            holding.needed += all_if(states.is_needed(members, *member, target));
            *census.sealed_bytes.entry(member.node).or_default() += bytes;
        } else {
            holding.open += 1;
        }
        let others = sources - usize::from(serves(member));
        holding.sole += all_if(others == 0);
    }
    let needs = Needs {
        insync: is_open && live < min_insync,
        any: sources == 0,
        copies: sources > 0 && live < target.min(active),
        nodes: live < target && live >= target.min(active),
    };
    let all = &mut census.segments;
    all.total += segments;
    all.open += all_if(is_open);
    all.below_min_insync += all_if(needs.insync);
    all.below_target += all_if(live < target);
    all.repairable += all_if(needs.copies);
    all.single += all_if(live == 1 && target > 1);
    all.unreachable += all_if(needs.any);
    needs
}

/// Bytes of sealed segments that have to be copied before `id` can be removed.
pub(crate) fn needed_bytes(metadata: &Metadata, id: NodeId) -> u64 {
    let states = NodeStatuses::take(metadata);
    let mut bytes = 0_u64;
    for (partition, chain) in metadata.partitions() {
        let target = metadata.topic(partition.topic).map_or(0, |topic| topic.factor_of(chain));
        for (_, sealed) in chain.sealed() {
            let own = sealed.replicas.iter().find(|member| member.node == id);
            if own.is_some_and(|own| states.is_needed(&sealed.replicas, *own, target.into())) {
                bytes = bytes.saturating_add(sealed.bytes);
            }
        }
    }
    bytes
}

/// Drops the replicas of a node that sealed segments do not need; `limit` at most.
pub(crate) fn spare(metadata: &Metadata, id: NodeId, limit: usize) -> Vec<SetReplicas> {
    let states = NodeStatuses::take(metadata);
    let mut sets = Vec::new();
    for (partition, chain) in metadata.partitions() {
        let target = metadata.topic(partition.topic).map_or(0, |topic| topic.factor_of(chain));
        for (key, sealed) in chain.sealed() {
            let Some(own) = sealed.replicas.iter().find(|member| member.node == id) else {
                continue;
            };
            if !states.is_needed(&sealed.replicas, *own, target.into()) {
                sets.push(struck_off(partition, *key, &sealed.replicas, *own));
            }
            if sets.len() >= limit {
                return sets;
            }
        }
    }
    sets
}

fn struck_off(
    partition: TopicPartition,
    segment: SegmentKey,
    members: &[ReplicaId],
    own: ReplicaId,
) -> SetReplicas {
    SetReplicas {
        partition,
        segment,
        expected: members.to_vec(),
        replicas: members.iter().copied().filter(|member| *member != own).collect(),
        digest: None,
    }
}
