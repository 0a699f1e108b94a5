//! Decides which brokers belong to the metadata quorum, and which of them vote.
//!
//! Voters are spread over racks, so that a majority of them outlives any one rack. One that is dead
//! for minutes gives its vote to a learner. Nodes that an operator has chosen come before all others.
//! A learner that dies before it has registered leaves the quorum.

use std::collections::BTreeMap;

use walrus_types::{NodeId, StorageId, limits::VOTERS_MAX};

use crate::{Feature, Metadata, NodeState};

/// A learner may vote when it lags by no more entries than this.
const LAG_MAX: u64 = 64;
/// A voter that is silent for this long is replaced, and a join is given up. A restart of a machine
/// takes less.
pub const DEAD_MS: u64 = 180_000;

/// A member of the quorum, as its leader knows it.
#[derive(Debug, Clone, Copy)]
pub struct Member {
    pub node: NodeId,
    pub id: StorageId,
    pub votes: bool,
    /// It gets or loses its vote by a change that is not finished.
    pub is_changing: bool,
    pub lag_entries: Option<u64>,
    /// The time since its last heartbeat; `None` while they arrive. For a learner that has not
    /// registered, the time since its last response to Raft.
    pub silent_ms: Option<u64>,
}

/// A change of the metadata quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MembershipChange {
    /// A learner becomes a voter.
    Promote(StorageId),
    /// A voter becomes a learner.
    Demote(StorageId),
    /// Both in one change.
    Swap { voter: StorageId, learner: StorageId },
    /// A removed broker leaves the quorum, or one whose join was given up.
    Expel(StorageId),
    /// Another voter becomes leader, because this broker was removed or is not to vote.
    HandOver(StorageId),
}

/// How many nodes should vote: as many as possible, unless only fewer outlive the loss of any rack.
/// With the racks a, a, b and c, four voters need rack a, and three do not.
pub fn voters_wanted(metadata: &Metadata) -> usize {
    let nodes = metadata.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
    let mut racks: BTreeMap<Result<&str, NodeId>, usize> = BTreeMap::new();
    for (id, node) in nodes {
        // A node without a rack shares none.
        *racks.entry(node.rack.as_deref().ok_or(*id)).or_default() += 1;
    }
    let most = racks.values().sum::<usize>().min(VOTERS_MAX);
    let chosen = chosen_voters(metadata).count();
    if chosen > 0 {
        return chosen.max(3).min(most);
    }
    if !metadata.features().allows(Feature::FewerVoters) {
        return most;
    }
    let outlive_a_rack = |voters: &usize| {
        let may_fail = (voters - 1) / 2;
        racks.values().map(|nodes| may_fail.min(*nodes)).sum::<usize>() >= *voters
    };
    (3..=most).rev().find(outlive_a_rack).unwrap_or(most)
}

/// The nodes that an operator has chosen to vote. Without a choice, those that do nothing else.
fn chosen_voters(metadata: &Metadata) -> impl Iterator<Item = StorageId> {
    let has_choice = metadata.nodes().iter().any(|(_, node)| node.is_chosen_voter());
    let chosen = metadata.nodes().iter().filter(move |(_, node)| {
        if has_choice {
            node.is_chosen_voter()
        } else {
            node.is_controller_only() && node.state != NodeState::Removed
        }
    });
    chosen.map(|(_, node)| node.storage)
}

/// The next change of the metadata quorum, if one is due. Called by its leader only.
pub fn next_change(
    members: &[Member],
    me: StorageId,
    metadata: &Metadata,
) -> Option<MembershipChange> {
    let seats = Seats { members, me, metadata };
    if let Some(gone) = members.iter().find(|member| metadata.disk_is_removed(member.id)) {
        if gone.id != me {
            return Some(MembershipChange::Expel(gone.id));
        }
        // A leader cannot remove itself: the next leader does.
        let successor = seats.voters().find(|voter| voter.id != me && seats.is_fit(voter));
        return successor.map(|successor| MembershipChange::HandOver(successor.id));
    }
    let voters = seats.voters().count();
    let wanted = voters_wanted(metadata);
    if voters < wanted
        && let Some((_, learner)) = seats.best_learner(None)
    {
        return Some(MembershipChange::Promote(learner));
    }
    // An earlier leader left this half done. Until it ends, two majorities are needed.
    if let Some(member) = members.iter().find(|member| member.is_changing && member.id != me) {
        return Some(MembershipChange::Demote(member.id));
    }
    // No operator can remove it, because the metadata does not know it.
    let is_given_up = |member: &&Member| {
        !member.votes && metadata.node_of(member.id).is_none() && is_dead(member)
    };
    if let Some(learner) = members.iter().find(is_given_up) {
        return Some(MembershipChange::Expel(learner.id));
    }
    let successor = seats.voters().find(|voter| seats.is_chosen(voter.id) && seats.is_fit(voter));
    if let Some(successor) = successor
        && !seats.is_chosen(me)
    {
        return Some(MembershipChange::HandOver(successor.id));
    }
    let worst = seats.worst_voter()?;
    let is_better = |rank: Rank| is_dead(worst) || rank < seats.rank(worst, None);
    match seats.best_learner(Some(worst.id)) {
        Some((rank, learner)) if is_better(rank) => {
            Some(MembershipChange::Swap { voter: worst.id, learner })
        }
        Some(_) | None => (voters > wanted).then_some(MembershipChange::Demote(worst.id)),
    }
}

fn is_dead(member: &Member) -> bool {
    member.silent_ms.is_some_and(|ms| ms >= DEAD_MS)
}

/// Whether no operator has chosen a member, and the other voters in its rack. The least is the best.
type Rank = (bool, usize);

struct Seats<'a> {
    members: &'a [Member],
    me: StorageId,
    metadata: &'a Metadata,
}

impl Seats<'_> {
    fn voters(&self) -> impl Iterator<Item = &Member> {
        self.members.iter().filter(|member| member.votes)
    }

    fn is_fit(&self, member: &Member) -> bool {
        let node = self.metadata.node(member.node);
        node.is_some_and(|node| node.state == NodeState::Active && node.storage == member.id)
            && member.silent_ms.is_none()
            && member.lag_entries.is_some_and(|lag| lag <= LAG_MAX)
    }

    fn is_chosen(&self, id: StorageId) -> bool {
        chosen_voters(self.metadata).any(|chosen| chosen == id)
    }

    /// The voter that `leaves` does not count.
    fn rank(&self, member: &Member, leaves: Option<StorageId>) -> Rank {
        let rack = |member: &Member| self.metadata.node(member.node)?.rack.as_deref();
        let others =
            self.voters().filter(|voter| voter.id != member.id && Some(voter.id) != leaves);
        let beside = others.filter(|voter| rack(member).is_some() && rack(voter) == rack(member));
        (!self.is_chosen(member.id), beside.count())
    }

    fn best_learner(&self, leaves: Option<StorageId>) -> Option<(Rank, StorageId)> {
        let fit = self.members.iter().filter(|member| !member.votes && self.is_fit(member));
        fit.map(|learner| (self.rank(learner, leaves), learner.id)).min()
    }

    /// The first voter to give up: a dead one, else the worst by its rank. While a voter may be
    /// restarting, all keep their votes.
    fn worst_voter(&self) -> Option<&Member> {
        let others = || self.voters().filter(|voter| voter.id != self.me);
        if let Some(dead) = others().find(|voter| is_dead(voter)) {
            return Some(dead);
        }
        if self.voters().any(|voter| voter.silent_ms.is_some()) {
            return None;
        }
        others().max_by_key(|voter| self.rank(voter, None))
    }
}
