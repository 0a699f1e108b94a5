//! Which copies of sealed segments are missing, and which replicas are no longer needed.
//!
//! A copy counts if its node is active, or was lost less than [`MISSING_MS`] ago: a node that
//! returns has all its segments. Copies on a draining node do not count but can be read; they are
//! dropped when enough other replicas have everything. A lost disk and a removed node count for
//! nothing and are dropped at once. If a partition is reassigned to named nodes, those get all of
//! it, and then the others are dropped.
//!
//! ```text
//!  under-replicated segments: fewest copies first, internal topics first
//!    -> a target with capacity: replica of the open segment, other rack, least copied to
//!    -> a source with capacity
//! ```
//!
//! Contains the copies in progress and the recent load of each node, so that producers keep their
//! share of disks and network. `walrus-background` has the copies made, and the metadata checks
//! each change of a replica set.

use std::collections::BTreeMap;

use walrus_replication::{ReplicaId, UptimeMs};
use walrus_types::{NodeId, SegmentId};

use crate::placement::{Availability, Node, Nodes};

/// The copies of a node that was silent for this time do not count until it returns.
pub const MISSING_MS: u64 = 30_000;
/// The first pause after a failed copy. It doubles each time.
const AGAIN_MS_MIN: u64 = 1_000;
const AGAIN_MS_MAX: u64 = 60_000;

/// Limits for copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// Concurrent copies of one node, as source or target.
    pub at_once: usize,
    /// Average rate of one node.
    pub bytes_per_second: u64,
}

/// A sealed segment that may have too few copies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnderReplicated<'a> {
    pub segment: SegmentId,
    pub bytes: u64,
    /// The nodes that have it.
    pub replicas: &'a [ReplicaId],
    /// The replicas of the partition's open segment, which are preferred as targets.
    pub beside: &'a [ReplicaId],
    /// The topic's replication factor.
    pub target: usize,
    /// Whether it belongs to an internal topic.
    pub is_internal: bool,
    /// The replicas of a reassignment; empty without one.
    pub assigned: &'a [ReplicaId],
}

/// A copy to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CopyWanted {
    pub segment: SegmentId,
    pub bytes: u64,
    /// In the order in which to try them.
    pub sources: Vec<ReplicaId>,
    pub to: ReplicaId,
}

/// Whether a copy counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Worth {
    Counts,
    /// Its node is draining.
    Leaving,
    /// Its node was silent for a long time.
    Missing,
    /// Its disk is lost, or its node was removed.
    Gone,
}

fn worth(nodes: &Nodes, replica: ReplicaId) -> Worth {
    let node = nodes.get(replica.node).filter(|node| node.storage == replica.storage);
    match node.map(|node| (node.availability, node.silent_ms)) {
        None | Some((Availability::Removed, _)) => Worth::Gone,
        Some((Availability::Draining, _)) => Worth::Leaving,
        Some((_, Some(ms))) if ms >= MISSING_MS => Worth::Missing,
        Some((Availability::Active | Availability::Fenced, _)) => Worth::Counts,
    }
}

/// Whether the copy of that replica counts towards the replication factor.
#[must_use]
pub fn counts(nodes: &Nodes, replica: ReplicaId) -> bool {
    worth(nodes, replica) == Worth::Counts
}

impl UnderReplicated<'_> {
    /// Replicas of the reassignment that lack the segment and can receive it now.
    fn lacking<'s>(&'s self, nodes: &'s Nodes) -> impl Iterator<Item = ReplicaId> + 's {
        let takes = move |replica: &ReplicaId| {
            let node = nodes.get(replica.node).filter(|node| node.storage == replica.storage);
            node.is_some_and(Node::takes_segments)
        };
        let lacks = move |replica: &&ReplicaId| !self.replicas.contains(replica);
        self.assigned.iter().filter(lacks).copied().filter(move |replica| takes(replica))
    }
}

/// Whether any node's copies may be dropped.
#[must_use]
pub fn anybody_leaves(nodes: &Nodes) -> bool {
    let of_node = |node: &Node| ReplicaId { node: node.id, storage: node.storage };
    nodes.iter().any(|node| matches!(worth(nodes, of_node(node)), Worth::Leaving | Worth::Missing))
}

/// Whether the node can be read from now.
fn can_give(nodes: &Nodes, replica: ReplicaId) -> bool {
    let node = nodes.get(replica.node).filter(|node| node.storage == replica.storage);
    node.is_some_and(Node::is_alive)
}

/// The new replica set of a sealed segment. `with` has received a complete copy.
///
/// A draining replica is dropped when the target number of others have the segment and can be read.
/// On a cluster without a spare node it therefore stays. A missing replica stays listed until there
/// are enough copies, because it may return. When all replicas of a reassignment have the segment
/// and can be read, only they remain. At least one of the previous replicas always stays, because
/// the metadata checks where the copies came from.
#[must_use]
pub fn regroup(
    nodes: &Nodes,
    replicas: &[ReplicaId],
    with: Option<ReplicaId>,
    (target, assigned): (usize, &[ReplicaId]),
) -> Vec<ReplicaId> {
    let there = replicas.iter().filter(|replica| worth(nodes, **replica) != Worth::Gone).copied();
    let new = with.filter(|new| !replicas.contains(new));
    let all: Vec<ReplicaId> = there.chain(new).collect();
    let copies = all.iter().filter(|replica| counts(nodes, **replica)).count();
    let at_hand = |replica: &&ReplicaId| counts(nodes, **replica) && can_give(nodes, **replica);
    let readable = all.iter().filter(at_hand).count();
    let stays = |replica: &ReplicaId| match worth(nodes, *replica) {
        Worth::Counts => true,
        Worth::Leaving => readable < target.max(1),
        Worth::Missing => copies < target.max(1),
        Worth::Gone => false,
    };
    let is_at_hand = |replica: &ReplicaId| all.contains(replica) && at_hand(&replica);
    let kept: Vec<ReplicaId> = if !assigned.is_empty() && assigned.iter().all(is_at_hand) {
        assigned.to_vec()
    } else {
        all.iter().filter(|replica| stays(replica)).copied().collect()
    };
    let is_traced = kept.iter().any(|replica| replicas.contains(replica));
    match (is_traced, all.is_empty()) {
        (true, _) => kept,
        (false, false) => all,
        (false, true) => replicas.to_vec(),
    }
}

/// A copy in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Making {
    from: NodeId,
    to: NodeId,
}

/// A failed copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Failed {
    again_at: UptimeMs,
    wait_ms: u64,
}

/// Copies in progress, and the recent load of each node.
#[derive(Debug)]
pub struct Repairs {
    limits: Limits,
    making: BTreeMap<SegmentId, Making>,
    /// When a node's previous copies are finished at its average rate.
    paid_at: BTreeMap<NodeId, UptimeMs>,
    failed: BTreeMap<SegmentId, Failed>,
}

impl Repairs {
    #[must_use]
    pub const fn new(limits: Limits) -> Self {
        Self { limits, making: BTreeMap::new(), paid_at: BTreeMap::new(), failed: BTreeMap::new() }
    }

    /// Number of copies in progress.
    #[must_use]
    pub fn under_way(&self) -> usize {
        self.making.len()
    }

    /// Whether any node can receive a copy now.
    #[must_use]
    pub fn has_room(&self, nodes: &Nodes, now: UptimeMs) -> bool {
        nodes.iter().any(|node| node.takes_segments() && self.has_room_at(node.id, now))
    }

    /// The copies to start now. They count as in progress from here on.
    pub fn plan(
        &mut self,
        nodes: &Nodes,
        short: &[UnderReplicated<'_>],
        now: UptimeMs,
    ) -> Vec<CopyWanted> {
        self.failed.retain(|_, failed| now.since(failed.again_at) < AGAIN_MS_MAX);
        let mut order: Vec<(usize, bool, SegmentId, &UnderReplicated<'_>)> = short
            .iter()
            .filter(|short| self.is_due(nodes, short, now))
            .map(|short| {
                let left =
                    short.replicas.iter().filter(|replica| is_left(nodes, **replica)).count();
                (left, !short.is_internal, short.segment, short)
            })
            .collect();
        order.sort_by_key(|(left, other, segment, _)| (*left, *other, *segment));
        let mut wanted = Vec::new();
        for (_, _, _, short) in order {
            if !self.has_room(nodes, now) {
                break;
            }
            wanted.extend(self.place(nodes, short, now));
        }
        wanted
    }

    /// A copy was completed and added to the metadata, or it failed and is repeated later.
    pub fn ended(&mut self, segment: SegmentId, is_made: bool, now: UptimeMs) {
        self.making.remove(&segment);
        let before = self.failed.remove(&segment);
        if !is_made {
            let doubled = before.map_or(AGAIN_MS_MIN, |failed| failed.wait_ms * 2);
            let wait_ms = doubled.min(AGAIN_MS_MAX);
            self.failed.insert(segment, Failed { again_at: UptimeMs(now.0 + wait_ms), wait_ms });
        }
    }

    fn is_due(&self, nodes: &Nodes, short: &UnderReplicated<'_>, now: UptimeMs) -> bool {
        let copies = short.replicas.iter().filter(|replica| counts(nodes, **replica)).count();
        let waits = self.failed.get(&short.segment).is_some_and(|failed| now < failed.again_at);
        let is_wanted =
            copies < short.target.min(nodes.active()) || short.lacking(nodes).next().is_some();
        is_wanted && !waits && !self.making.contains_key(&short.segment)
    }

    fn place(
        &mut self,
        nodes: &Nodes,
        short: &UnderReplicated<'_>,
        now: UptimeMs,
    ) -> Option<CopyWanted> {
        let has_room = |id: NodeId| self.has_room_at(id, now);
        let holds = |node: &Node| {
            short.replicas.contains(&ReplicaId { node: node.id, storage: node.storage })
        };
        let kept: Vec<NodeId> = short
            .replicas
            .iter()
            .filter(|replica| counts(nodes, **replica))
            .map(|replica| replica.node)
            .collect();
        let rank = |node: &&Node| {
            let is_beside = short.beside.iter().any(|replica| replica.node == node.id);
            let paid_at = self.paid_at.get(&node.id).copied().unwrap_or(UptimeMs(0));
            (!is_beside, nodes.same_rack(node.id, &kept), paid_at, node.held, node.id)
        };
        let named: Vec<NodeId> = short.lacking(nodes).map(|replica| replica.node).collect();
        let is_wanted = |node: &Node| named.is_empty() || named.contains(&node.id);
        let able = |node: &&Node| node.takes_segments() && !holds(node) && has_room(node.id);
        let target = nodes.iter().filter(able).filter(|node| is_wanted(node)).min_by_key(rank)?;
        let to = ReplicaId { node: target.id, storage: target.storage };
        let mut sources: Vec<ReplicaId> =
            short.replicas.iter().filter(|replica| can_give(nodes, **replica)).copied().collect();
        sources.sort_by_key(|source| {
            let paid_at = self.paid_at.get(&source.node).copied().unwrap_or(UptimeMs(0));
            (!has_room(source.node), !nodes.linked(source.node, to.node), paid_at)
        });
        let from = sources.first().filter(|source| has_room(source.node))?.node;
        self.making.insert(short.segment, Making { from, to: to.node });
        for node in [from, to.node] {
            self.charge(node, short.bytes, now);
        }
        Some(CopyWanted { segment: short.segment, bytes: short.bytes, sources, to })
    }

    fn has_room_at(&self, node: NodeId, now: UptimeMs) -> bool {
        let takes_part = |making: &&Making| making.from == node || making.to == node;
        let is_paid = self.paid_at.get(&node).is_none_or(|paid_at| *paid_at <= now);
        is_paid && self.making.values().filter(takes_part).count() < self.limits.at_once
    }

    fn charge(&mut self, node: NodeId, bytes: u64, now: UptimeMs) {
        let costs_ms = bytes.saturating_mul(1_000) / self.limits.bytes_per_second.max(1);
        let paid_at = self.paid_at.entry(node).or_insert(now);
        *paid_at = UptimeMs(now.max(*paid_at).0.saturating_add(costs_ms));
    }
}

/// Whether that replica still has data, even if it does not count.
fn is_left(nodes: &Nodes, replica: ReplicaId) -> bool {
    counts(nodes, replica) || can_give(nodes, replica)
}

#[cfg(test)]
mod tests;
