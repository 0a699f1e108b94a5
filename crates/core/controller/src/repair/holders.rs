//! Which replicas of a sealed segment count, which nodes should get one, and which are dropped.
//!
//! | a replica on a node that | counts | is dropped |
//! |---|---|---|
//! | runs, or is silent for less than the delay | yes | if a copy in a rack with fewer replaces it, or one on a disk with room |
//! | is silent for longer | no | when enough others count: until then it may return |
//! | drains | no, but it is a source | when enough others can be read, or one if only its removal is left |
//! | was removed or lost its disk | no | at once |
//!
//! A replica in a rack that is lost as a whole is replaced only in a rack that has none. The others
//! may lack the room, and all would be copied back afterwards. An operator who wants that drains or
//! removes the lost nodes. If a partition is reassigned or pinned to named nodes, those get all of it, and
//! then the others are dropped. A segment that [follows](super::follow) its partition moves in the same
//! way.
//!
//! The replicas that stay may have damage that nobody has found yet. So one that counts or drains
//! is dropped only after one that stays was read whole: by the copy that made it, or by a check.
//! That holds for uploaded segments too, because the bucket may have lost the object.

use std::collections::{BTreeMap, BTreeSet};

use walrus_replication::ReplicaId;
use walrus_types::NodeId;

use crate::placement::{Availability, Fullness, Node, Nodes};

/// The replicas that a segment should have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Wish<'a> {
    /// The replication factor.
    pub target: usize,
    /// The replicas of a reassignment or a pin; empty without one.
    pub assigned: &'a [ReplicaId],
    /// The replicas of the open segment, if the partition stays there and this segment may have to
    /// follow; otherwise empty.
    pub open: &'a [ReplicaId],
}

/// A row of the table above.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Worth {
    Counts,
    Missing { with_its_rack: bool },
    Leaving,
    Gone,
}

/// The nodes, with what their replicas are worth.
#[derive(Debug, Clone, Default)]
pub struct Holders {
    pub(super) nodes: Nodes,
    worth: BTreeMap<ReplicaId, Worth>,
    /// Whether the nodes can check their replicas on request.
    has_checks: bool,
    /// The draining nodes whose removal waits only for their replicas to be dropped.
    removable: BTreeSet<NodeId>,
}

impl Holders {
    /// A node may be silent for `delay_ms` before its replicas are made again.
    #[must_use]
    pub fn new(nodes: Nodes, delay_ms: u64) -> Self {
        let running = nodes.iter().filter(|node| node.is_alive());
        let racks: BTreeSet<&String> = running.filter_map(|node| node.rack.as_ref()).collect();
        let worth = |node: &Node| match (node.availability, node.silent_ms) {
            (Availability::Removed, _) => Worth::Gone,
            (Availability::Draining, _) => Worth::Leaving,
            (_, Some(ms)) if ms >= delay_ms => Worth::Missing {
                with_its_rack: node.rack.as_ref().is_some_and(|rack| !racks.contains(rack)),
            },
            (Availability::Active | Availability::Fenced, _) => Worth::Counts,
        };
        let worth = nodes.iter().map(|node| (replica_on(node), worth(node))).collect();
        Self { nodes, worth, has_checks: false, removable: BTreeSet::new() }
    }

    /// For a cluster whose nodes can check their replicas. The `removable` nodes lose their
    /// replicas even below the replication factor: their removal has found that enough stay.
    #[must_use]
    pub fn with_checks(self, removable: BTreeSet<NodeId>) -> Self {
        Self { has_checks: true, removable, ..self }
    }

    /// Whether one of `kept` must be read whole before they replace `replicas`.
    #[must_use]
    pub fn needs_check(&self, replicas: &[ReplicaId], kept: &[ReplicaId]) -> bool {
        let mut dropped = replicas.iter().filter(|replica| !kept.contains(replica));
        self.has_checks
            && dropped.any(|replica| matches!(self.worth(*replica), Worth::Counts | Worth::Leaving))
    }

    /// The replicas of which one should be checked now. A copy that is needed comes first, and
    /// makes the check unnecessary.
    pub(super) fn to_check(&self, replicas: &[ReplicaId], wish: Wish<'_>) -> Vec<ReplicaId> {
        let kept = self.regroup(replicas, None, wish);
        if !self.needs_check(replicas, &kept) || !self.needed(replicas, wish).is_empty() {
            return Vec::new();
        }
        kept.into_iter().filter(|replica| self.is_at_hand(*replica)).collect()
    }

    fn worth(&self, replica: ReplicaId) -> Worth {
        self.worth.get(&replica).copied().unwrap_or(Worth::Gone)
    }

    /// Whether the replica can be read now.
    fn can_give(&self, replica: ReplicaId) -> bool {
        self.worth(replica) != Worth::Gone
            && self.nodes.get(replica.node).is_some_and(Node::is_alive)
    }

    pub(super) fn is_at_hand(&self, replica: ReplicaId) -> bool {
        self.worth(replica) == Worth::Counts && self.can_give(replica)
    }

    /// Whether the nodes of a reassignment have the segment, so that all others lose it.
    fn has_arrived(&self, replicas: &[ReplicaId], assigned: &[ReplicaId]) -> bool {
        let has_it = |replica: &ReplicaId| replicas.contains(replica) && self.is_at_hand(*replica);
        !assigned.is_empty() && assigned.iter().all(has_it)
    }

    /// The nodes whose replicas count towards the replication factor.
    pub(super) fn counted(&self, replicas: &[ReplicaId]) -> Vec<NodeId> {
        let counted = replicas.iter().filter(|replica| self.worth(**replica) == Worth::Counts);
        counted.map(|replica| replica.node).collect()
    }

    pub(super) fn sources(&self, replicas: &[ReplicaId]) -> impl Iterator<Item = ReplicaId> {
        replicas.iter().copied().filter(|replica| self.can_give(*replica))
    }

    /// Whether a copy can be made now, from a replica or else from the bucket. A previous replica
    /// must stay in the set, because the metadata checks that.
    pub(super) fn can_copy(&self, replicas: &[ReplicaId], is_uploaded: bool) -> bool {
        self.sources(replicas).next().is_some()
            || (is_uploaded && replicas.iter().any(|replica| self.worth(*replica) != Worth::Gone))
    }

    /// The number of replicas that still have the data, even if they do not count.
    pub(super) fn left(&self, replicas: &[ReplicaId]) -> usize {
        let is_left = |replica: &&ReplicaId| {
            self.worth(**replica) == Worth::Counts || self.can_give(**replica)
        };
        replicas.iter().filter(is_left).count()
    }

    /// How urgent a copy is, if one is needed and can be made now: the smaller, the more.
    #[must_use]
    pub fn urgency(
        &self,
        replicas: &[ReplicaId],
        wish: Wish<'_>,
        is_uploaded: bool,
    ) -> Option<usize> {
        let is_possible =
            self.can_copy(replicas, is_uploaded) && !self.needed(replicas, wish).is_empty();
        is_possible.then(|| self.left(replicas))
    }

    /// The node with a tight disk whose replica can move now, and where to. That comes after all
    /// that is [urgent](Self::urgency).
    #[must_use]
    pub fn relief(&self, replicas: &[ReplicaId], wish: Wish<'_>) -> Option<(NodeId, Vec<&Node>)> {
        let set = self.counted(replicas);
        let is_settled = set.len() == wish.target && wish.assigned.is_empty();
        if !is_settled {
            return None;
        }
        self.nodes.relief(&set)
    }

    /// The nodes of which one should get a copy now.
    pub(super) fn targets(&self, replicas: &[ReplicaId], wish: Wish<'_>) -> Vec<&Node> {
        // A copy that is needed anyway goes where the segment has to be.
        let destination = self.destination(replicas, wish);
        let lacking = destination.iter().filter(|replica| !replicas.contains(replica));
        let lacking: Vec<&Node> =
            lacking.filter_map(|replica| self.nodes.get(replica.node)).collect();
        if !lacking.is_empty() {
            return lacking;
        }
        let needed = self.needed(replicas, wish);
        if !needed.is_empty() {
            return needed;
        }
        self.relief(replicas, wish).map(|(_, to)| to).unwrap_or_default()
    }

    fn needed(&self, replicas: &[ReplicaId], wish: Wish<'_>) -> Vec<&Node> {
        // The replication factor may be greater, if another partition was reassigned later. But a
        // copy on another node would be dropped at once, and made again.
        if self.has_arrived(replicas, wish.assigned) {
            return Vec::new();
        }
        let lacks = |node: &&Node| node.takes_segments() && !replicas.contains(&replica_on(node));
        let able = || self.nodes.iter().filter(lacks);
        let is_named = |node: &&Node| wish.assigned.contains(&replica_on(node));
        let named: Vec<&Node> = able().filter(is_named).collect();
        let kept = self.counted(replicas);
        let in_lost_rack =
            |replica: &&ReplicaId| self.worth(**replica) == Worth::Missing { with_its_rack: true };
        if !named.is_empty() {
            named
        } else if kept.len() + replicas.iter().filter(in_lost_rack).count() < wish.target {
            able().collect()
        } else if kept.len() < wish.target {
            able().filter(|node| self.nodes.same_rack(node.id, &kept) == 0).collect()
        } else if wish.assigned.is_empty() {
            let better: Vec<NodeId> = self.nodes.better_racks(&kept).map(|node| node.id).collect();
            able().filter(|node| better.contains(&node.id)).collect()
        } else {
            Vec::new()
        }
    }

    /// The new replica set of a sealed segment. `with` has received a complete copy.
    ///
    /// On a cluster without a spare node a draining replica stays, unless its node is removable.
    /// At least one of the previous replicas always stays, because the metadata checks where the
    /// copies came from.
    #[must_use]
    pub fn regroup(
        &self,
        replicas: &[ReplicaId],
        with: Option<ReplicaId>,
        wish: Wish<'_>,
    ) -> Vec<ReplicaId> {
        let Wish { target, assigned, .. } = wish;
        let destination = self.destination(replicas, wish);
        let there = replicas.iter().copied().filter(|replica| self.worth(*replica) != Worth::Gone);
        let new = with.filter(|new| !replicas.contains(new));
        let all: Vec<ReplicaId> = there.chain(new).collect();
        let copies = self.counted(&all).len();
        let at_hand: Vec<ReplicaId> =
            all.iter().copied().filter(|replica| self.is_at_hand(*replica)).collect();
        let is_spare = at_hand.len() > target.max(1) && assigned.is_empty();
        let replaced = if is_spare { self.replaced_by(new, &at_hand) } else { None };
        let stays = |replica: &ReplicaId| match self.worth(*replica) {
            Worth::Counts => Some(*replica) != replaced,
            Worth::Leaving if self.removable.contains(&replica.node) => at_hand.is_empty(),
            Worth::Leaving => at_hand.len() < target.max(1),
            Worth::Missing { .. } => copies < target.max(1),
            Worth::Gone => false,
        };
        let kept = if self.has_arrived(&all, assigned) {
            assigned.to_vec()
        } else if self.has_arrived(&all, &destination) {
            destination
        } else {
            all.iter().copied().filter(stays).collect()
        };
        let is_traced = kept.iter().any(|replica| replicas.contains(replica));
        match (is_traced, all.is_empty()) {
            (true, _) => kept,
            (false, false) => all,
            (false, true) => replicas.to_vec(),
        }
    }

    /// One replica of the fullest rack, if its disk lacks room or the rack of `new` had fewer.
    fn replaced_by(&self, new: Option<ReplicaId>, all: &[ReplicaId]) -> Option<ReplicaId> {
        let set = self.counted(all);
        let beside = |replica: &ReplicaId| self.nodes.same_rack(replica.node, &set);
        // The first copies may have made it less than tight.
        let fullness = |replica: &ReplicaId| self.nodes.get(replica.node).map(|node| node.fullness);
        let old = all.iter().copied().filter(|replica| Some(*replica) != new);
        let worst = old.max_by_key(|replica| (beside(replica), fullness(replica)))?;
        let is_crowded = new.is_some_and(|new| all.contains(&new) && beside(&worst) > beside(&new));
        (is_crowded || fullness(&worst) > Some(Fullness::Roomy)).then_some(worst)
    }
}

const fn replica_on(node: &Node) -> ReplicaId {
    ReplicaId { node: node.id, storage: node.storage }
}
