//! The election of the Raft leader. In some worlds voters refuse their vote for a while after they
//! heard from the leader, as in `crates/node/raft`, and a leader that is cut off continues until it
//! notices. In the other worlds the next leader is simply chosen.
//!
//! The times of the controller depend on this: no other node leads for `VOTE_LEASE_MS` after a
//! majority heard from the leader, and the leader extends leases for at most [`QUORUM_AGE_MAX_MS`]
//! after that.

mod voter;

use walrus_controller::liveness::{Fence, FenceReason, PartitionLease};
use walrus_metadata::quorum::{self, Member, MembershipChange};
use walrus_replication::Writer;
use walrus_types::NodeId;

pub(crate) use self::voter::Voter;
use crate::{node::Process, world::World};

pub(crate) const QUORUM_AGE_MAX_MS: u64 = 200;

impl World {
    /// Gives out the votes as a controller does while the nodes join zone by zone. They stay.
    pub(crate) fn choose_voters(&mut self) {
        let mut order: Vec<_> = self.nodes.iter().collect();
        order.sort_by_key(|node| &node.rack);
        let mut members: Vec<Member> = Vec::new();
        for node in order {
            let id = node.member().storage;
            let node = node.id;
            let votes = members.is_empty();
            members.push(Member {
                node,
                id,
                votes,
                is_changing: false,
                lag_entries: Some(0),
                silent_ms: None,
            });
            while let Some(change) =
                quorum::next_change(&members, members[0].id, self.raft.newest())
            {
                let changed = match change {
                    MembershipChange::Promote(id) | MembershipChange::Demote(id) => [id, id],
                    MembershipChange::Swap { voter, learner } => [voter, learner],
                    other => unreachable!("{other:?} without a removed or chosen node"),
                };
                for member in &mut members {
                    member.votes ^= changed.contains(&member.id);
                }
            }
        }
        for node in &mut self.nodes {
            node.votes = members.iter().any(|member| member.node == node.id && member.votes);
        }
    }

    pub(crate) fn voters(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|at| self.nodes[*at].votes)
    }

    /// Whether this holds for most voters.
    pub(crate) fn is_majority(&self, holds: impl Fn(&usize) -> bool) -> bool {
        self.voters().filter(holds).count() * 2 > self.voters().count()
    }

    /// Sends the heartbeats of Raft leaders. If a majority misses them, another node may be
    /// elected.
    pub(crate) fn elect_by_votes(&mut self) {
        for leader in 0..self.nodes.len() {
            self.announce(leader);
        }
        let able = |at: &usize| self.nodes[*at].is_up() && self.nodes[*at].runs(self.now);
        let mut able: Vec<usize> = self.voters().filter(able).collect();
        if able.is_empty() {
            return;
        }
        let candidate = able.swap_remove(self.rng.index(able.len()));
        let grants = |at: &usize| {
            let reached = *at == candidate || self.linked(candidate, *at);
            let runs = self.nodes[*at].process != Process::Down;
            reached && runs && self.nodes[*at].voter.grants(self.now)
        };
        let voters: Vec<usize> = self.voters().filter(grants).collect();
        if voters.contains(&candidate) && self.is_majority(grants) {
            self.take_over(candidate);
            for at in voters {
                self.nodes[at].voter.term = self.term;
            }
            self.announce(candidate);
        }
    }

    /// The leader has transferred its leadership to this node.
    pub(crate) fn elected(&mut self, at: usize) {
        self.take_over(at);
        self.nodes[at].voter.term = self.term;
        self.announce(at);
    }

    /// Sends the heartbeat of a node that considers itself the leader. It steps down if a node has
    /// a later term.
    fn announce(&mut self, leader: usize) {
        let term = self.nodes[leader].memory.controller.as_ref().map(|controller| controller.term);
        let Some(term) = term else { return };
        if !self.nodes[leader].runs(self.now) {
            return;
        }
        let others = (0..self.nodes.len()).filter(|at| *at != leader);
        let reached: Vec<usize> = others
            .filter(|at| self.nodes[*at].process != Process::Down && self.linked(leader, *at))
            .collect();
        if reached.iter().any(|at| self.nodes[*at].voter.term > term) {
            self.nodes[leader].memory.controller = None;
            return;
        }
        let now = self.now;
        let is_majority = self.is_majority(|at| *at == leader || reached.contains(at));
        for at in reached.into_iter().chain([leader]) {
            let voter = &mut self.nodes[at].voter;
            voter.term = term;
            voter.heard = Some((leader, now));
        }
        if let Some(controller) = self.nodes[leader].memory.controller.as_mut()
            && is_majority
        {
            controller.quorum_at = now;
        }
    }

    /// M6: a node that is fenced for silence has no valid lease from any controller.
    pub(crate) fn check_silent(&self, fence: &Fence) {
        let Some(at) = self.slot_of(fence.node) else { return };
        let node = &self.nodes[at];
        let writer = Writer { node: fence.node, broker_epoch: fence.broker_epoch };
        if !matches!(fence.why, FenceReason::Silent { .. }) || node.memory.writer != writer {
            return;
        }
        // A partition whose followers have not extended the lease.
        let alone = PartitionLease::open(2, [NodeId(0)]);
        let holds = node.is_up() && node.memory.lease.may_append(&alone, self.clock(at));
        assert!(!holds, "M6: {} is fenced for silence, but still has a valid lease", fence.node);
    }
}
