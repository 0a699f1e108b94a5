//! Which replica leads the next segment.

use walrus_replication::write_quorum;
use walrus_types::NodeId;

use super::{
    LeaderPolicy, Obstacle, Occasion, Refusal, Request, is_preferred,
    nodes::{Availability, Load, Nodes, shuffle},
    replicas::own_successor,
    why::{Blemish, Lead, Why},
};

/// Chooses among `replicas` and adds the reasons.
pub(super) fn choose(
    nodes: &Nodes,
    request: &Request<'_>,
    replicas: &[NodeId],
    load: &Load,
    why: &mut Vec<Why>,
) -> Result<NodeId, Refusal> {
    let w = write_quorum(replicas.len().max(1), request.min_insync);
    let choice = Choice { nodes, request, replicas, load, w };
    if let Some(leader) = own_successor(request) {
        let reach = choice.reach(leader);
        if !nodes.is_alive(leader) || !replicas.contains(&leader) {
            return Err(Refusal::LeaderGone(leader));
        }
        if reach < w {
            return Err(Refusal::CutOff { leader, reach, w });
        }
        why.push(Why::Leads { node: leader, because: Lead::Itself });
        return Ok(leader);
    }
    let able: Vec<NodeId> = replicas.iter().copied().filter(|id| nodes.is_alive(*id)).collect();
    let leader = able.iter().copied().min_by_key(|id| choice.rank(*id));
    let leader = leader.ok_or(Refusal::NobodyLives)?;
    why.push(Why::Leads { node: leader, because: choice.because(leader, &able) });
    if nodes.at(leader).availability == Availability::Active && !nodes.at(leader).may_take_leases {
        why.push(Why::Despite { node: leader, blemish: Blemish::Waits });
    }
    let reach = choice.reach(leader);
    if reach < w {
        why.push(Why::NoQuorum { reach, w });
    }
    Ok(leader)
}

/// What keeps a node from being the requested leader, if anything does.
pub(super) fn obstacle(
    nodes: &Nodes,
    request: &Request<'_>,
    replicas: &[NodeId],
    leader: NodeId,
) -> Option<Obstacle> {
    let Some(node) = nodes.get(leader) else { return Some(Obstacle::Unknown) };
    let w = write_quorum(replicas.len().max(1), request.min_insync);
    let reach = Choice { nodes, request, replicas, load: &Load::default(), w }.reach(leader);
    let obstacles = [
        (!node.is_alive(), Obstacle::Down),
        (node.availability == Availability::Draining || node.leaders_drained, Obstacle::Draining),
        (node.disk_full, Obstacle::DiskFull),
        (node.disk_slow, Obstacle::DiskSlow),
        (node.is_unreachable, Obstacle::Unreachable),
        (!replicas.contains(&leader), Obstacle::NoReplica),
        (reach < w, Obstacle::NoQuorum { reach, write_quorum: w }),
    ];
    obstacles.into_iter().find_map(|(applies, obstacle)| applies.then_some(obstacle))
}

struct Choice<'a> {
    nodes: &'a Nodes,
    request: &'a Request<'a>,
    replicas: &'a [NodeId],
    load: &'a Load,
    w: usize,
}

impl Choice<'_> {
    /// Number of live replicas that `id` reaches, including itself.
    fn reach(&self, id: NodeId) -> usize {
        let reached =
            |other: &&NodeId| self.nodes.is_alive(**other) && self.nodes.linked(id, **other);
        self.replicas.iter().filter(reached).count()
    }

    /// The smallest rank is the best leader. Its fields are ordered by importance.
    fn rank(&self, id: NodeId) -> impl Ord + use<> {
        let node = self.nodes.at(id);
        let draining = node.availability == Availability::Draining;
        let previous = self.request.previous;
        let short = previous.is_some_and(|previous| previous.short.contains(&id));
        (
            self.reach(id) < self.w,
            (draining, node.disk_full, node.is_unreachable),
            (node.leaders_drained, node.disk_slow, !node.may_take_leases),
            self.nodes.cut(id, self.replicas),
            (!self.was_replica(id), !self.has_restarted(id), short),
            !self.is_preferred(id),
            previous.is_some_and(|previous| previous.is_stand_in(id)),
            self.by_policy(id),
        )
    }

    fn is_preferred(&self, id: NodeId) -> bool {
        is_preferred(self.nodes.at(id), self.request.assigned, self.request.leader_racks)
    }

    /// Whether this live node led the segment that a forced seal ended. It keeps the partition, even
    /// if it was the last to respond: so a cluster that restarts as a whole is balanced at once, and
    /// no leader moves under clients that have just connected.
    fn has_restarted(&self, id: NodeId) -> bool {
        let led = self.request.previous.is_some_and(|previous| previous.leader == id);
        led && self.request.occasion == Occasion::Forced
    }

    fn was_replica(&self, id: NodeId) -> bool {
        let previous = self.request.previous.map_or(&[][..], |previous| previous.replicas);
        previous.iter().any(|m| m.node == id && m.storage == self.nodes.at(id).storage)
    }

    fn by_policy(&self, id: NodeId) -> impl Ord + use<> {
        let led = self.request.previous.is_some_and(|previous| previous.leader == id);
        let leases = (self.load.of(id).led, self.leases_beside(id));
        let traffic = self.nodes.at(id).traffic;
        let turn = self.turn(id);
        match self.request.policy {
            // Among equals the leader stays, so that its clients do not notice the roll.
            LeaderPolicy::LeastLoaded if !self.nodes.are_busy() => (false, leases, !led, 0, turn),
            // Only the balance knows the traffic of each partition, and would move it back.
            LeaderPolicy::LeastLoaded | LeaderPolicy::Keep => (!led, leases, false, traffic, turn),
            LeaderPolicy::Rotate => (false, (0, 0), false, 0, turn),
        }
    }

    /// Number of partitions that it leads without this one.
    fn leases_beside(&self, id: NodeId) -> u32 {
        let led = self.request.previous.is_some_and(|previous| previous.leader == id);
        let leases = self.nodes.at(id).leases.saturating_add(self.load.of(id).led);
        leases.saturating_sub(u32::from(led))
    }

    /// Its position in the rotation: 0 is the replica after the last leader, and that leader comes
    /// last.
    fn turn(&self, id: NodeId) -> u64 {
        let Some(previous) = self.request.previous else {
            return shuffle(self.request.salt, self.request.partition, id);
        };
        let n = self.replicas.len();
        let place = |id| self.replicas.iter().position(|replica| *replica == id);
        let before = previous.replicas.iter().take_while(|replica| replica.node != previous.leader);
        // If the leader is not a replica any more, the ones before it still come last.
        let next = place(previous.leader).map_or_else(
            || before.filter(|replica| place(replica.node).is_some()).count(),
            |at| at + 1,
        );
        let at = place(id).expect("turns are taken by replicas");
        u64::try_from((at + n - next % n) % n).expect("usize has at most 64 bits")
    }

    fn because(&self, leader: NodeId, able: &[NodeId]) -> Lead {
        let led = self.request.previous.is_some_and(|previous| previous.leader == leader);
        match self.request.policy {
            _ if able.len() == 1 => Lead::Only,
            _ if self.has_restarted(leader) => Lead::Keeps,
            _ if self.is_preferred(leader) && !able.iter().all(|id| self.is_preferred(*id)) => {
                Lead::Preferred
            }
            LeaderPolicy::Keep if led => Lead::Keeps,
            LeaderPolicy::Rotate => Lead::Next,
            LeaderPolicy::Keep | LeaderPolicy::LeastLoaded => {
                Lead::LeastLoaded { leases: self.leases_beside(leader) }
            }
        }
    }
}
