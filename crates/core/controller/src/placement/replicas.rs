//! Which nodes store the next segment: the previous replicas if possible.

use walrus_replication::{ReplicaId, RollReason, write_quorum};
use walrus_types::NodeId;

use super::{
    AWAY_MS, Occasion, Request,
    nodes::{Availability, Load, Node, Nodes, shuffle},
    why::{Blemish, Join, Leave, Why},
};

/// The replicas, those of the previous segment first and in their order, and the reasons. None is
/// alive if no node is: `lead.rs` refuses that.
pub(super) fn choose(nodes: &Nodes, request: &Request<'_>, load: &Load) -> (Vec<NodeId>, Vec<Why>) {
    let mut draft = Draft { nodes, request, load, set: Vec::new(), why: Vec::new() };
    draft.keep();
    draft.trim();
    draft.fill_and_narrow();
    draft.swap_full();
    draft.swap_cut_off();
    // Only for the controller's balance, so that failovers and the rolls of full segments stay quick.
    if request.occasion == Occasion::Planned(RollReason::Reshape) && request.assigned.is_empty() {
        draft.return_home();
        draft.swap_crowded();
        draft.swap_tight();
    }
    draft.fill_to_least();
    draft.fall_back_on_draining();
    draft.note();
    (draft.set, draft.why)
}

/// The leader, if it has to be its own successor.
pub(super) fn own_successor(request: &Request<'_>) -> Option<NodeId> {
    if request.occasion != Occasion::Planned(RollReason::QuorumLost) {
        return None;
    }
    request.previous.map(|previous| previous.leader)
}

struct Draft<'a> {
    nodes: &'a Nodes,
    request: &'a Request<'a>,
    load: &'a Load,
    set: Vec<NodeId>,
    why: Vec<Why>,
}

impl Draft<'_> {
    /// Keeps the replicas of the previous segment that need not be dropped.
    fn keep(&mut self) {
        let is_assigned = self.take_assigned();
        for replica in self.request.previous.map_or(&[][..], |previous| previous.replicas) {
            let node = replica.node;
            if self.set.contains(&node) {
                continue;
            }
            match self.must_leave(*replica) {
                Some(because) => self.why.push(Why::Left { node, because }),
                None if is_assigned && self.set.len() >= self.request.target => {
                    self.why.push(Why::Left { node, because: Leave::Assigned });
                }
                None => self.set.push(node),
            }
        }
    }

    /// Adds the nodes of a reassignment, in its order, as far as they can store the segment now.
    /// Returns whether there are any.
    fn take_assigned(&mut self) -> bool {
        if own_successor(self.request).is_some() {
            return false;
        }
        let previous = self.request.previous.map_or(&[][..], |previous| previous.replicas);
        for &id in self.request.assigned {
            let Some(node) = self.nodes.get(id) else { continue };
            let held = previous.iter().find(|m| m.node == id && m.storage == node.storage);
            let can = match held {
                Some(replica) => self.must_leave(*replica).is_none(),
                None => node.takes_segments(),
            };
            if !can || self.set.len() >= self.request.target {
                continue;
            }
            if held.is_none() {
                self.why.push(Why::Joined { node: id, because: Join::Assigned });
            }
            self.set.push(id);
        }
        !self.set.is_empty()
    }

    fn must_leave(&self, replica: ReplicaId) -> Option<Leave> {
        let Some(node) = self.nodes.get(replica.node) else {
            return Some(Leave::Removed);
        };
        match (node.availability, node.silent_ms) {
            (Availability::Removed, _) => Some(Leave::Removed),
            _ if node.storage != replica.storage => Some(Leave::LostDisk),
            _ if own_successor(self.request) == Some(node.id) => None,
            (Availability::Draining, _) => Some(Leave::Draining),
            (_, Some(ms)) if ms >= AWAY_MS => Some(Leave::Away { ms }),
            _ if !self.in_reach(node.id) => Some(Leave::CutOff),
            (Availability::Active | Availability::Fenced, _) => None,
        }
    }

    /// Whether a leader that is its own successor reaches `id`. Otherwise the next leader is not
    /// known yet.
    fn in_reach(&self, id: NodeId) -> bool {
        own_successor(self.request).is_none_or(|leader| self.nodes.linked(leader, id))
    }

    /// Drops replicas above the replication factor. The leader stays if it is alive.
    fn trim(&mut self) {
        let leader = self.request.previous.map(|previous| previous.leader);
        while self.set.len() > self.request.target {
            let worst = |at: &usize| {
                let node = self.nodes.at(self.set[*at]);
                let rack = self.nodes.same_rack(node.id, &self.set);
                (!node.is_alive(), Some(node.id) != leader, node.disk_full, rack, node.held, *at)
            };
            let at = (0..self.set.len()).max_by_key(worst).expect("the set is not empty");
            self.leave(at, Leave::TooMany);
        }
    }

    fn leave(&mut self, at: usize, because: Leave) {
        let node = self.set.remove(at);
        self.why.push(Why::Left { node, because });
    }

    /// Adds available nodes up to the replication factor. Drops replicas that are away for a short
    /// time if the live ones could not commit with them.
    fn fill_and_narrow(&mut self) {
        loop {
            while self.set.len() < self.request.target
                && let Some(spare) = self.best_spare(&self.set)
            {
                let new = self.request.previous.is_none();
                let because = if new { Join::New } else { Join::Wanted };
                self.set.push(spare);
                self.why.push(Why::Joined { node: spare, because });
            }
            let live = self.set.iter().filter(|id| self.nodes.is_alive(**id)).count();
            let absent = self.set.iter().rposition(|id| !self.nodes.is_alive(*id));
            match absent {
                Some(at) if live < write_quorum(self.set.len(), self.request.min_insync) => {
                    self.leave(at, Leave::BlocksQuorum);
                }
                _ => return,
            }
        }
    }

    /// The best available node to join `others`.
    fn best_spare(&self, others: &[NodeId]) -> Option<NodeId> {
        let free = |node: &&Node| node.takes_segments() && !self.set.contains(&node.id);
        let spares = self.nodes.iter().filter(free).filter(|node| self.in_reach(node.id));
        spares.min_by_key(|node| self.rank(node, others)).map(|node| node.id)
    }

    /// The smallest rank is the best node. Its fields are ordered by importance.
    fn rank(&self, node: &Node, others: &[NodeId]) -> impl Ord + use<> {
        let given = self.load.of(node.id);
        (
            self.nodes.cut(node.id, others),
            !self.request.previous.is_some_and(|previous| previous.is_home(node.id)),
            self.nodes.same_rack(node.id, others),
            (node.is_vacated, node.fullness, node.gives_up_leases(), !node.may_take_leases),
            (given.held, node.held.saturating_add(given.held)),
            (given.led, node.leases.saturating_add(given.led)),
            node.traffic,
            shuffle(self.request.salt, self.request.partition, node.id),
        )
    }

    fn swap(&mut self, at: usize, spare: NodeId, because: Leave) {
        let node = std::mem::replace(&mut self.set[at], spare);
        self.why.push(Why::Left { node, because });
        self.why.push(Why::Joined { node: spare, because: Join::InPlaceOf(node) });
    }

    /// Exchanges replicas on full disks if other nodes are available.
    fn swap_full(&mut self) {
        for at in 0..self.set.len() {
            let is_own_successor = own_successor(self.request) == Some(self.set[at]);
            if self.nodes.at(self.set[at]).disk_full
                && !is_own_successor
                && let Some(spare) = self.best_spare(&self.without(at))
            {
                self.swap(at, spare, Leave::DiskFull);
            }
        }
    }

    fn without(&self, at: usize) -> Vec<NodeId> {
        let mut others = self.set.clone();
        others.remove(at);
        others
    }

    /// If no replica reaches all others, exchanges the one with the most broken links for a node
    /// that reaches the rest.
    fn swap_cut_off(&mut self) {
        for _ in 0..self.set.len() {
            if self.set.iter().any(|id| self.nodes.is_alive(*id) && self.cut(*id) == 0) {
                return;
            }
            let leader = self.request.previous.map(|previous| previous.leader);
            let worst = |at: &usize| {
                let id = self.set[*at];
                let everywhere = self.nodes.iter().filter(|node| !self.nodes.linked(id, node.id));
                (self.cut(id), everywhere.count(), Some(id) != leader, *at)
            };
            let live = (0..self.set.len()).filter(|at| self.nodes.is_alive(self.set[*at]));
            let Some(at) = live.max_by_key(worst) else {
                return;
            };
            let others = self.without(at);
            match self.best_spare(&others) {
                Some(spare) if self.nodes.cut(spare, &others) == 0 => {
                    self.swap(at, spare, Leave::CutOff);
                }
                _ => return,
            }
        }
    }

    /// Exchanges stand-ins for the nodes of the home that are well again.
    fn return_home(&mut self) {
        let Some(previous) = self.request.previous else { return };
        for replica in previous.home {
            let is_back = self.nodes.get(replica.node).is_some_and(Node::takes_partitions_back);
            if !is_back || self.set.contains(&replica.node) {
                continue;
            }
            let stand_ins = (0..self.set.len()).filter(|at| previous.is_stand_in(self.set[*at]));
            // A stand-in that is down or in the same rack leaves first, and the leader last.
            let rank = |at: &usize| {
                let id = self.set[*at];
                let crowding = self.nodes.same_rack(replica.node, &self.without(*at));
                (self.nodes.is_alive(id), crowding, id == previous.leader)
            };
            let Some(at) = stand_ins.min_by_key(rank) else { return };
            if self.nodes.cut(replica.node, &self.without(at)) == 0 {
                self.swap(at, replica.node, Leave::StoodIn);
            }
        }
    }

    /// Exchanges a follower for a node in a rack with fewer replicas.
    fn swap_crowded(&mut self) {
        let leader = self.request.previous.map(|previous| previous.leader);
        let worst = |at: &usize| {
            let id = self.set[*at];
            (self.nodes.same_rack(id, &self.set), Some(id) != leader, self.nodes.at(id).held)
        };
        let Some(at) = (0..self.set.len()).max_by_key(worst) else { return };
        let others = self.without(at);
        let spares = self.nodes.better_racks(&self.set);
        let spares = spares.filter(|node| self.nodes.cut(node.id, &others) == 0);
        if let Some(spare) = spares.min_by_key(|node| self.rank(node, &others)).map(|node| node.id)
        {
            self.swap(at, spare, Leave::Crowded);
        }
    }

    /// Exchanges a replica on a tight disk for a node with room.
    fn swap_tight(&mut self) {
        let Some((tight, spares)) = self.nodes.relief(&self.set) else { return };
        let at = self.set.iter().position(|id| *id == tight).expect("it is of the set");
        let others = self.without(at);
        if let Some(spare) = spares.into_iter().min_by_key(|node| self.rank(node, &others)) {
            self.swap(at, spare.id, Leave::DiskTight);
        }
    }

    fn cut(&self, id: NodeId) -> usize {
        self.nodes.cut(id, &self.set)
    }

    /// The metadata requires a replica on every active node up to the replication factor, whatever
    /// its problems are.
    fn fill_to_least(&mut self) {
        while self.set.len() < self.request.target.min(self.nodes.active()) {
            let free = |node: &&Node| {
                node.availability == Availability::Active && !self.set.contains(&node.id)
            };
            let bad = |node: &&Node| {
                (!self.in_reach(node.id), node.silent_ms, self.rank(node, &self.set))
            };
            let spare = self.nodes.iter().filter(free).min_by_key(bad);
            let node = spare.expect("fewer replicas than active nodes").id;
            self.set.push(node);
            self.why.push(Why::Joined { node, because: Join::Wanted });
        }
    }

    /// If all remaining nodes are draining, one of them is used.
    fn fall_back_on_draining(&mut self) {
        if self.set.iter().any(|id| self.nodes.is_alive(*id)) {
            return;
        }
        let previous = self.request.previous.map_or(&[][..], |previous| previous.replicas);
        let was_replica =
            |node: &Node| previous.iter().any(|m| m.node == node.id && m.storage == node.storage);
        let free = |node: &&Node| node.is_alive() && !self.set.contains(&node.id);
        let rank = |node: &&Node| (!was_replica(node), self.rank(node, &self.set));
        let Some(node) = self.nodes.iter().filter(free).min_by_key(rank) else {
            return;
        };
        if self.set.len() == self.request.target {
            self.swap(self.set.len() - 1, node.id, Leave::BlocksQuorum);
        } else {
            self.set.push(node.id);
            self.why.retain(|why| !matches!(why, Why::Left { node: left, .. } if *left == node.id));
        }
    }

    /// Adds the drawbacks of the result.
    fn note(&mut self) {
        let replicas = self.set.len();
        let target = self.request.target;
        if replicas < target {
            self.why.push(Why::Narrow { replicas, target });
        }
        for (at, &id) in self.set.iter().enumerate() {
            let node = self.nodes.at(id);
            let blemishes = [
                (node.silent_ms.is_some(), Blemish::Silent),
                (node.availability == Availability::Draining, Blemish::Draining),
                (node.disk_full, Blemish::DiskFull),
                (node.is_alive() && self.cut(id) > 0, Blemish::CutOff),
            ];
            for (_, blemish) in blemishes.into_iter().filter(|(is, _)| *is) {
                self.why.push(Why::Despite { node: id, blemish });
            }
            let in_rack =
                |other: &&NodeId| node.rack.is_some() && self.nodes.at(**other).rack == node.rack;
            if let Some(&with) = self.set[..at].iter().find(in_rack) {
                self.why.push(Why::SharedRack { node: id, with });
            }
        }
    }
}
