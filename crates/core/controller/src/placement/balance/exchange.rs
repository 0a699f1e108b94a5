//! Exchanges a replica of an open segment for another node.
//!
//! That is free, unless sealed segments then have to follow (`old_data.rs`). The balance has data
//! copied only when the free moves are used up and no partition is away from its home. It also avoids
//! free exchanges that a copy might have to make up for. So a restart copies nothing.

use std::cmp::Reverse;

use walrus_types::{NodeId, TopicId};

use super::{Balancer, Cause, LedSegment, Step, exchange};
use crate::placement::{FOLLOWED_WHOLE_MAX, Lead, Node, Why, must_follow};

/// Which exchanges may have sealed segments copied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Copying {
    Never,
    /// Those of partitions with at most this many replicas.
    UpToReplicas(usize),
    /// Somebody has asked for the move, with preferred racks.
    Always,
}

impl LedSegment<'_> {
    /// The sealed bytes that follow any exchange.
    pub(super) const fn bytes_to_copy(&self) -> u64 {
        if self.target <= FOLLOWED_WHOLE_MAX { self.old.bytes } else { 0 }
    }

    /// Whether a segment would have to follow the partition from `now` to `next`. The open one counts,
    /// because the exchange seals it.
    fn needs_copy(&self, now: &[NodeId], next: &[NodeId]) -> bool {
        must_follow(now, next)
            || self.old.holders.iter().any(|holders| {
                let holders: Vec<NodeId> = holders.iter().map(|replica| replica.node).collect();
                must_follow(&holders, next) && !must_follow(&holders, now)
            })
    }
}

impl Balancer<'_> {
    /// Whether the numbers of the nodes are those that will stay.
    pub(super) fn is_at_rest(&self) -> bool {
        self.moves.is_empty()
            && self.awaited.is_empty()
            && self.segments.iter().all(|segment| segment.moving_to.is_none())
    }

    /// The replicas with `to` in place of one that may leave: the one whose node has the most
    /// segments, if racks and disks do not get worse and `to` reaches the others.
    pub(super) fn exchanged(
        &self,
        at: usize,
        to: NodeId,
        may_leave: impl Fn(NodeId) -> bool,
    ) -> Option<Step> {
        let segment = &self.segments[at];
        if self.nodes.at(to).is_vacated || !segment.old.home.is_empty() {
            return None;
        }
        let replicas: Vec<NodeId> = segment.replicas.iter().map(|replica| replica.node).collect();
        let pairs = self.nodes.rack_pairs(&replicas);
        let mut options = Vec::new();
        for place in (0..replicas.len()).filter(|place| may_leave(replicas[*place])) {
            let mut next = replicas.clone();
            let left = std::mem::replace(&mut next[place], to);
            let next_pairs = self.nodes.rack_pairs(&next);
            let has_room = self.nodes.at(to).fullness <= self.nodes.at(left).fullness;
            if next_pairs > pairs || !has_room || self.nodes.cut(to, &next) > 0 {
                continue;
            }
            let needs_copy = segment.needs_copy(&replicas, &next);
            if self.may_exchange(segment, needs_copy, to) {
                let rank = (needs_copy, next_pairs, Reverse(self.nodes.at(left).held), place);
                options.push((rank, Step { at, replicas: next, left: Some(left) }));
            }
        }
        options.into_iter().min_by_key(|(rank, _)| *rank).map(|(_, step)| step)
    }

    fn may_exchange(&self, segment: &LedSegment<'_>, needs_copy: bool, to: NodeId) -> bool {
        match self.copying {
            Copying::Always => true,
            Copying::UpToReplicas(most) if needs_copy => segment.target <= most,
            Copying::Never if needs_copy => false,
            Copying::UpToReplicas(_) | Copying::Never => self.awaited.is_empty() || self.is_new(to),
        }
    }

    /// Whether a node clearly lacks its share, although stand-ins distort the numbers.
    fn is_new(&self, node: NodeId) -> bool {
        !self.awaited.contains(&node) && self.nodes.at(node).held < self.mean_of_replicas() / 2
    }

    /// Whether `from` leads too many partitions or `to` too few, of all or of this topic, whichever
    /// replicas lead. Only that is worth the copy of a single replica. The present numbers of
    /// leaderships are not enough, because a restart changes them.
    pub(super) fn is_worth_a_copy(&self, topic: TopicId, from: NodeId, to: NodeId) -> bool {
        self.is_uneven_for_good(from, to, |_any| true)
            || self.is_uneven_for_good(from, to, |other| other == topic)
    }

    fn is_uneven_for_good(
        &self,
        from: NodeId,
        to: NodeId,
        counts: impl Fn(TopicId) -> bool,
    ) -> bool {
        let mut leaderships = 0_usize;
        let mut must_lead = 0;
        let mut can_lead = 0;
        for segment in &self.segments {
            let is_led_by_able = self.nodes.get(segment.leader).is_some_and(Node::takes_leases);
            if is_led_by_able && !segment.rotates() && counts(segment.partition.topic) {
                let has = |id| segment.replicas.iter().any(|replica| replica.node == id);
                leaderships += 1;
                must_lead += usize::from(segment.target == 1 && has(from));
                can_lead += usize::from(has(to));
            }
        }
        let able = self.nodes.iter().filter(|node| node.takes_leases()).count();
        must_lead > leaderships.div_ceil(able) || can_lead < leaderships / able
    }

    /// Whether a step leaves `to` with more replicas than the node that gives one up. A copy might
    /// have to make up for that.
    pub(super) fn unbalances_replicas(&self, step: &Step, to: NodeId) -> bool {
        step.left.is_some_and(|left| self.nodes.at(left).held < self.nodes.at(to).held + 2)
    }

    /// The numbers of replicas of the nodes that may get some, the least first.
    fn replica_counts(&self) -> Vec<(u32, NodeId)> {
        let able = self.nodes.iter().filter(|node| node.takes_segments() && !node.is_vacated);
        let mut counts: Vec<(u32, NodeId)> = able.map(|node| (node.held, node.id)).collect();
        counts.sort();
        counts
    }

    fn mean_of_replicas(&self) -> u32 {
        let counts = self.replica_counts();
        let total: u32 = counts.iter().map(|(held, _)| held).sum();
        total / u32::try_from(counts.len().max(1)).expect("far fewer nodes than u32 counts")
    }

    /// Moves one replica from a node with many segments to one with few, if the difference is
    /// larger than chance explains.
    pub(super) fn level_one_replica(&mut self) -> bool {
        let counts = self.replica_counts();
        let Some(roomiest) = counts.iter().map(|(_, id)| self.nodes.at(*id).fullness).min() else {
            return false;
        };
        let slack = 2 + self.mean_of_replicas() / 10;
        for &(least, to) in &counts {
            if self.nodes.at(to).fullness > roomiest {
                continue;
            }
            for &(_, from) in counts.iter().rev().take_while(|(most, _)| *most >= least + slack) {
                if let Some((step, leader)) = self.cheapest_replica(from, to) {
                    let mut why = exchange(from, to);
                    if leader != self.segments[step.at].leader {
                        why.push(Why::Leads { node: leader, because: Lead::Share { from } });
                    }
                    let placed = self.as_placed(&step, leader, why);
                    self.make(step.at, placed, Cause::Spread { from, to });
                    return true;
                }
            }
        }
        false
    }

    /// The replica on `from` whose move to `to` copies the least, and the leader afterwards. Of equal
    /// ones, a follower moves. A leader must be able to move too: otherwise the move would wait until
    /// a restart changes the leader, and that restart would copy data.
    fn cheapest_replica(&self, from: NodeId, to: NodeId) -> Option<(Step, NodeId)> {
        let mut best: Option<((u64, bool), Step, NodeId)> = None;
        for (at, segment) in self.segments.iter().enumerate() {
            let has = |id| segment.replicas.iter().any(|replica| replica.node == id);
            let leads = segment.leader == from;
            let cost = (segment.bytes_to_copy(), leads);
            let is_cheaper = best.as_ref().is_none_or(|(known, ..)| cost < *known);
            if !has(from) || has(to) || !is_cheaper || !self.may_move(at) {
                continue;
            }
            let leader = if leads { self.next_leader(at) } else { Some(segment.leader) };
            let Some(leader) = leader else { continue };
            let Some(step) = self.exchanged(at, to, |id| id == from) else { continue };
            if cost == (0, false) {
                return Some((step, leader));
            }
            best = Some((cost, step, leader));
        }
        best.map(|(_, step, leader)| (step, leader))
    }

    /// The follower with the fewest leaderships of those that may take over a segment.
    fn next_leader(&self, at: usize) -> Option<NodeId> {
        let segment = &self.segments[at];
        let replicas = segment.replicas.iter().map(|replica| self.nodes.at(replica.node));
        let followers = replicas.filter(|node| node.id != segment.leader && node.takes_leases());
        let able = followers.filter(|node| self.step_to(at, node.id).is_some());
        able.min_by_key(|node| node.leases).map(|node| node.id)
    }
}
