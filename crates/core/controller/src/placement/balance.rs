//! Which open segments should roll so that leaderships and replicas are where they belong: not on
//! nodes that drain or are gone, as many as the replication factor, spread over racks, and even. A
//! new node gets its share this way. Moves after which old data is copied come last:
//! `balance/exchange.rs`.
//!
//! The result is ordered by priority, and by traffic within each part: first wrong replica sets
//! (leaders stay if possible), then preferred leaders (`balance/preferred.rs`), then the numbers of
//! leaderships and of replicas. Only nodes whose counts differ by
//! two or more exchange anything, so a balanced cluster stays as it is. The partitions of one topic
//! are distributed as well: otherwise a node that returns would get the busiest partitions. The
//! caller limits the number of rolls. Traffic counts before numbers: `balance/traffic.rs`.

mod exchange;
mod preferred;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};

use walrus_replication::{ReplicaId, RollReason, write_quorum};
use walrus_types::{Epoch, NodeId, TopicId, TopicPartition};

use self::exchange::Copying;
use super::{
    FOLLOWED_WHOLE_MAX, Fullness, Join, Lead, LeaderPolicy, Leave, Node, Nodes, Occasion, OldData,
    Placed, Previous, Refusal, Request, Why, is_preferred, place, place_led_by, placed,
};

/// An open segment and its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LedSegment<'a> {
    pub partition: TopicPartition,
    pub epoch: Epoch,
    pub replicas: &'a [ReplicaId],
    pub write_quorum: usize,
    pub leader: NodeId,
    /// The replication factor.
    pub target: usize,
    /// `min.insync.replicas`.
    pub min_insync: usize,
    pub policy: LeaderPolicy,
    /// Greater ones are moved first.
    pub hotness: u64,
    /// Bytes per second that are written to it.
    pub traffic: u64,
    /// The next leader if a roll is in progress. The segment counts there and is not moved again.
    pub moving_to: Option<NodeId>,
    /// The nodes of a reassignment or a pin; empty without one.
    pub assigned: &'a [NodeId],
    /// `walrus.leader.racks`.
    pub leader_racks: &'a [String],
    /// False if the balance is turned off. Then the segment rolls only if it is placed wrongly.
    pub is_balanced: bool,
    /// Whether it has producers without idempotence, which may reorder batches when it moves.
    pub is_unsequenced: bool,
    /// Whether an operator had it opened, perhaps to choose its leader.
    pub is_by_operator: bool,
    pub old: OldData<'a>,
}

impl<'a> LedSegment<'a> {
    const fn as_previous(&self) -> Previous<'a> {
        Previous { replicas: self.replicas, leader: self.leader, short: &[], home: self.old.home }
    }

    /// Whether each roll gives it another leader. Such a leadership counts nowhere: otherwise other
    /// partitions, coordinators among them, would move after every roll to make up for it.
    fn rotates(&self) -> bool {
        self.policy == LeaderPolicy::Rotate && self.replicas.len() > 1 && self.assigned.is_empty()
    }

    fn prefers(&self, node: &Node) -> bool {
        is_preferred(node, self.assigned, self.leader_racks)
    }
}

/// The purpose of a roll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// A replica, the leader or the write quorum has to change. The placement contains the reasons.
    Reshape,
    /// The same, and a replica is left out that may return.
    Absence,
    /// The partition is under-replicated, and more nodes are available.
    Widen {
        /// The present number of replicas.
        have: usize,
        /// The number of replicas of the next segment.
        next: usize,
    },
    /// Another node leads fewer partitions, has less traffic, or is preferred.
    Lease { from: NodeId, to: NodeId },
    /// Another node has fewer replicas. The leader stays, unless it is the replica that leaves.
    Spread { from: NodeId, to: NodeId },
}

/// A roll to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    pub partition: TopicPartition,
    pub epoch: Epoch,
    /// The placement of the next segment.
    pub placed: Placed,
    pub cause: Cause,
}

/// The most important rolls, at most `limit`. Segments whose leader is not alive are left to the
/// forced seal. Loads are counted from `segments`; those of `nodes` are ignored.
#[must_use]
pub fn rebalance(nodes: &Nodes, segments: &[LedSegment<'_>], limit: usize) -> Vec<Move> {
    let mut hottest: Vec<LedSegment<'_>> = segments.to_vec();
    hottest.sort_by_key(|s| (std::cmp::Reverse(s.hotness), s.partition, s.epoch));
    let free = hottest.iter().map(|s| s.moving_to.is_none() && nodes.is_alive(s.leader)).collect();
    let mut plan = Balancer {
        nodes: nodes.clone(),
        segments: hottest,
        free,
        leads: BTreeMap::new(),
        moves: Vec::new(),
        limit,
        copying: Copying::Always,
        awaited: BTreeSet::new(),
    };
    plan.count();
    plan.reshape();
    plan.return_to_preferred();
    plan.level_leaders(Copying::Never);
    plan.level_replicas(Copying::Never);
    if plan.is_at_rest() {
        // Only the leader of a single replica cannot move without a copy.
        plan.level_leaders(Copying::UpToReplicas(1));
        plan.level_replicas(Copying::UpToReplicas(FOLLOWED_WHOLE_MAX));
    }
    plan.moves
}

struct Balancer<'a> {
    /// With the loads after all moves.
    nodes: Nodes,
    /// Busiest first.
    segments: Vec<LedSegment<'a>>,
    /// Whether each of them may still be moved.
    free: Vec<bool>,
    /// Number of partitions per topic and leader after all moves.
    leads: BTreeMap<TopicId, BTreeMap<NodeId, u32>>,
    moves: Vec<Move>,
    limit: usize,
    copying: Copying,
    /// The nodes to which partitions will return.
    awaited: BTreeSet<NodeId>,
}

impl Balancer<'_> {
    fn level_leaders(&mut self, copying: Copying) {
        self.copying = copying;
        while self.moves.len() < self.limit && self.level_traffic() {}
        while self.moves.len() < self.limit && self.level_one_lease() {}
        while self.moves.len() < self.limit && self.level_one_topic() {}
    }

    fn level_replicas(&mut self, copying: Copying) {
        self.copying = copying;
        while self.moves.len() < self.limit && self.level_one_replica() {}
    }

    fn count(&mut self) {
        for node in self.nodes.iter_mut() {
            node.leases = 0;
            node.held = 0;
            node.traffic = 0;
        }
        for segment in &self.segments {
            let absent = segment.old.home.iter().filter(|home| !segment.replicas.contains(home));
            self.awaited.extend(absent.map(|home| home.node));
            if !segment.rotates() {
                let leader = segment.moving_to.unwrap_or(segment.leader);
                if let Some(node) = self.nodes.get_mut(leader) {
                    node.leases += 1;
                    node.traffic += segment.traffic;
                }
                let topic = self.leads.entry(segment.partition.topic).or_default();
                *topic.entry(leader).or_default() += 1;
            }
            for replica in segment.replicas {
                if let Some(node) = self.nodes.get_mut(replica.node) {
                    node.held += 1;
                }
            }
        }
    }

    fn reshape(&mut self) {
        for at in 0..self.segments.len() {
            if self.moves.len() >= self.limit {
                return;
            }
            let segment = self.segments[at];
            if !self.free[at] || self.is_well(&segment) {
                continue;
            }
            let Ok(placed) = self.reshaped(&segment) else {
                continue;
            };
            let have = segment.replicas.len();
            let next = placed.replicas.len();
            if next > have {
                self.make(at, placed, Cause::Widen { have, next });
            } else if placed.replicas != segment.replicas
                || placed.write_quorum != segment.write_quorum
                || (placed.leader.node != segment.leader && !self.may_keep(&segment))
            {
                let is_for_absence = placed.why.iter().any(Why::leaves_out_an_absent_node);
                self.make(at, placed, if is_for_absence { Cause::Absence } else { Cause::Reshape });
            }
        }
    }

    fn reshaped(&self, segment: &LedSegment<'_>) -> Result<Placed, Refusal> {
        let request = Request {
            partition: segment.partition.partition,
            target: segment.target,
            min_insync: segment.min_insync,
            previous: Some(segment.as_previous()),
            policy: LeaderPolicy::Keep,
            occasion: Occasion::Planned(RollReason::Reshape),
            salt: 0,
            assigned: segment.assigned,
            leader_racks: segment.leader_racks,
        };
        let placed = place(&self.nodes, &request)?;
        let has_same_nodes = placed.replicas.len() == segment.replicas.len()
            && placed.replicas.iter().all(|replica| segment.replicas.contains(replica));
        // As in Kafka without automatic elections, another order of the replicas moves no leader.
        if !segment.is_balanced && has_same_nodes && self.may_keep(segment) {
            return place_led_by(&self.nodes, &request, segment.leader);
        }
        Ok(placed)
    }

    /// Whether the present leader may stay. A node that waits for leaderships keeps the ones it
    /// has.
    fn may_keep(&self, segment: &LedSegment<'_>) -> bool {
        let replicas: Vec<NodeId> = segment.replicas.iter().map(|replica| replica.node).collect();
        let leads_on = |node: &Node| node.takes_segments() && !node.gives_up_leases();
        self.nodes.get(segment.leader).is_some_and(leads_on)
            && self.nodes.cut(segment.leader, &replicas) == 0
            && !segment.as_previous().is_stand_in(segment.leader)
    }

    /// Whether nothing has to change. Fast, because every round checks every segment.
    fn is_well(&self, segment: &LedSegment<'_>) -> bool {
        let n = segment.replicas.len();
        let well = |replica: &ReplicaId| {
            self.nodes.get(replica.node).is_some_and(|node| {
                node.takes_segments()
                    && !(node.gives_up_leases() && node.id == segment.leader)
                    && node.fullness < Fullness::Tight
                    && node.storage == replica.storage
                    && self.nodes.linked(segment.leader, node.id)
            })
        };
        let is_there = segment.assigned.is_empty()
            || segment.replicas.iter().map(|replica| &replica.node).eq(segment.assigned);
        n == segment.target
            && is_there
            && segment.old.home.is_empty()
            && segment.write_quorum == write_quorum(n, segment.min_insync)
            && segment.replicas.iter().all(well)
            && !self.nodes.is_crowded(segment.replicas)
    }

    fn make(&mut self, at: usize, placed: Placed, cause: Cause) {
        let segment = self.segments[at];
        let mut change = |id, leases: i32, held: i32| {
            if let Some(node) = self.nodes.get_mut(id) {
                node.leases = node.leases.saturating_add_signed(leases);
                node.held = node.held.saturating_add_signed(held);
                let traffic = i64::from(leases) * segment.traffic.cast_signed();
                node.traffic = node.traffic.saturating_add_signed(traffic);
            }
        };
        if !segment.rotates() {
            change(segment.leader, -1, 0);
            change(placed.leader.node, 1, 0);
            let topic = self.leads.entry(segment.partition.topic).or_default();
            let before = topic.entry(segment.leader).or_default();
            *before = before.saturating_sub(1);
            *topic.entry(placed.leader.node).or_default() += 1;
        }
        for replica in segment.replicas {
            change(replica.node, 0, -1);
        }
        for replica in &placed.replicas {
            change(replica.node, 0, 1);
        }
        self.free[at] = false;
        let LedSegment { partition, epoch, .. } = segment;
        self.moves.push(Move { partition, epoch, placed, cause });
    }

    /// Moves one leadership to a node that has at least two fewer.
    fn level_one_lease(&mut self) -> bool {
        let able = self.nodes.iter().filter(|node| node.takes_leases());
        let mut counts: Vec<(u32, NodeId)> = able.map(|node| (node.leases, node.id)).collect();
        counts.sort();
        for &(most, from) in counts.iter().rev() {
            for &(_, to) in counts.iter().take_while(|(least, _)| least + 2 <= most) {
                if let Some((_, step)) = self.best_lease(from, to) {
                    self.give_lease(&step, from, to);
                    return true;
                }
            }
        }
        false
    }

    fn give_lease(&mut self, step: &Step, from: NodeId, to: NodeId) {
        self.give_lease_because(step, to, Lead::Share { from });
    }

    fn give_lease_because(&mut self, step: &Step, to: NodeId, because: Lead) {
        let from = self.segments[step.at].leader;
        let mut why = step.left.map_or_else(Vec::new, |left| exchange(left, to));
        why.push(Why::Leads { node: to, because });
        let placed = self.as_placed(step, to, why);
        self.make(step.at, placed, Cause::Lease { from, to });
    }

    /// Distributes the leaderships of one topic without changing the balance of the nodes: one
    /// leadership moves to a node that has one fewer, or two nodes exchange one.
    fn level_one_topic(&mut self) -> bool {
        let able = self.nodes.iter().filter(|node| node.takes_leases());
        let able: BTreeMap<NodeId, u32> = able.map(|node| (node.id, node.leases)).collect();
        for (from, to) in self.uneven_pairs(&able) {
            let many = able[&from];
            let few = able[&to];
            if few > many || few == many && self.moves.len() + 2 > self.limit {
                continue;
            }
            let Some((true, step)) = self.best_lease(from, to) else { continue };
            if few < many {
                self.give_lease(&step, from, to);
                return true;
            }
            if let Some((true, back)) = self.best_lease(to, from) {
                self.give_lease(&step, from, to);
                self.give_lease(&back, to, from);
                return true;
            }
        }
        false
    }

    /// Nodes between which a leadership can move to distribute its topic more evenly. This is looked
    /// for in every round, so it is quick in a cluster whose topics are even.
    fn uneven_pairs(&self, able: &BTreeMap<NodeId, u32>) -> BTreeSet<(NodeId, NodeId)> {
        let is_uneven = |leads: &BTreeMap<NodeId, u32>| {
            let most = leads.values().copied().max().unwrap_or_default();
            let has_few = |node| leads.get(node).copied().unwrap_or_default() + 2 <= most;
            most >= 2 && able.keys().any(has_few)
        };
        let uneven = self.leads.iter().filter(|(_, leads)| is_uneven(leads));
        let uneven: BTreeSet<TopicId> = uneven.map(|(topic, _)| *topic).collect();
        let mut pairs = BTreeSet::new();
        for (at, segment) in self.segments.iter().enumerate() {
            let topic = segment.partition.topic;
            let from = segment.leader;
            if uneven.contains(&topic) && able.contains_key(&from) && self.may_move(at) {
                let gains = able.keys().filter(|to| self.spreads_topic(topic, from, **to));
                pairs.extend(gains.map(|to| (from, *to)));
            }
        }
        pairs
    }

    /// Whether moving a leadership from one node to another distributes its topic more evenly.
    fn spreads_topic(&self, topic: TopicId, from: NodeId, to: NodeId) -> bool {
        let leads = |node| self.leads.get(&topic).and_then(|of| of.get(&node)).copied();
        leads(from).unwrap_or_default() >= leads(to).unwrap_or_default() + 2
    }

    /// The best leadership to move, and whether that distributes its topic more evenly. Such moves
    /// come first, then those that change no replica set. Leaderships with the policy `Keep` come
    /// last, and before them those with producers without idempotence. What an operator has placed
    /// moves only if nothing else can. Of those that need a copy, the smallest moves.
    fn best_lease(&self, from: NodeId, to: NodeId) -> Option<(bool, Step)> {
        let mut best: Option<(MoveCost, Step)> = None;
        let room = self.traffic_room(from, to);
        for (at, segment) in self.segments.iter().enumerate() {
            if segment.leader != from
                || segment.rotates()
                || segment.traffic > room
                || !self.may_move(at)
            {
                continue;
            }
            let is_member = segment.replicas.iter().any(|replica| replica.node == to);
            let rank = MoveCost {
                drawbacks: [
                    segment.is_by_operator,
                    !self.spreads_topic(segment.partition.topic, from, to),
                    segment.policy == LeaderPolicy::Keep,
                    segment.is_unsequenced,
                    !is_member,
                ],
                bytes_copied: if is_member { 0 } else { segment.bytes_to_copy() },
                has_traffic: segment.traffic > 0,
            };
            if best.as_ref().is_some_and(|(known, _)| *known <= rank) {
                continue;
            }
            if let Some(step) = self.step_to(at, to)
                && (segment.target == 1 || !self.unbalances_replicas(&step, to))
            {
                best = Some((rank, step));
            }
        }
        let (_, step) = best?;
        let chosen = &self.segments[step.at];
        if chosen.target == 1 && !self.is_worth_a_copy(chosen.partition.topic, from, to) {
            return None;
        }
        Some((self.spreads_topic(chosen.partition.topic, from, to), step))
    }

    /// The replicas with which `to` can lead a segment. A preferred leader gives way only to another.
    fn step_to(&self, at: usize, to: NodeId) -> Option<Step> {
        let segment = &self.segments[at];
        if segment.prefers(self.nodes.at(segment.leader)) && !segment.prefers(self.nodes.at(to)) {
            return None;
        }
        if segment.as_previous().is_stand_in(to) {
            return None;
        }
        let replicas: Vec<NodeId> = segment.replicas.iter().map(|replica| replica.node).collect();
        if replicas.contains(&to) {
            Some(Step { at, replicas, left: None })
        } else {
            self.exchanged(at, to, |_| true)
        }
    }

    /// Whether a segment needs no other change and may be moved for the balance.
    fn may_move(&self, at: usize) -> bool {
        self.free[at]
            && self.segments[at].is_balanced
            && self.segments[at].assigned.is_empty()
            && self.segments[at].replicas.iter().all(|m| self.nodes.is_alive(m.node))
    }

    fn as_placed(&self, step: &Step, leader: NodeId, why: Vec<Why>) -> Placed {
        let LedSegment { target, min_insync, .. } = self.segments[step.at];
        let w = write_quorum(step.replicas.len(), min_insync);
        placed(&self.nodes, target, leader, &step.replicas, w, why)
    }
}

/// What the move of a leadership costs. The fields are ordered by importance.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct MoveCost {
    drawbacks: [bool; 5],
    bytes_copied: u64,
    has_traffic: bool,
}

/// A segment by its index, its next replicas, and the node that is replaced.
struct Step {
    at: usize,
    replicas: Vec<NodeId>,
    left: Option<NodeId>,
}

fn exchange(left: NodeId, to: NodeId) -> Vec<Why> {
    vec![
        Why::Left { node: left, because: Leave::Balance },
        Why::Joined { node: to, because: Join::InPlaceOf(left) },
    ]
}
