//! Decides which brokers belong to the metadata quorum, and which of them vote.

use walrus_types::{NodeId, StorageId, limits::VOTERS_MAX};

use crate::{Metadata, NodeState};

/// A learner may vote when it lags by no more entries than this.
const LAG_MAX: u64 = 64;

/// A member of the quorum, as its leader knows it.
#[derive(Debug, Clone, Copy)]
pub struct Member {
    pub node: NodeId,
    pub id: StorageId,
    pub votes: bool,
    pub lag_entries: Option<u64>,
}

/// A change of the metadata quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MembershipChange {
    /// A learner becomes a voter.
    Promote(StorageId),
    /// A removed broker leaves the quorum.
    Expel(StorageId),
    /// Another voter becomes leader, because this broker was removed.
    HandOver(StorageId),
}

/// The next change of the metadata quorum, if one is due. Called by its leader only.
pub fn next_change(
    members: &[Member],
    me: StorageId,
    metadata: &Metadata,
    has_heartbeat: impl Fn(NodeId) -> bool,
) -> Option<MembershipChange> {
    let is_gone = |member: &&Member| metadata.disk_is_removed(member.id);
    let is_fit = |member: &&Member| {
        let node = metadata.node(member.node);
        node.is_some_and(|node| node.state == NodeState::Active && node.storage == member.id)
            && has_heartbeat(member.node)
            && member.lag_entries.is_some_and(|lag| lag <= LAG_MAX)
    };
    if let Some(gone) = members.iter().find(is_gone) {
        if gone.id != me {
            return Some(MembershipChange::Expel(gone.id));
        }
        // A leader cannot remove itself: the next leader does.
        let successor =
            members.iter().filter(|member| member.votes && member.id != me).find(is_fit);
        return successor.map(|successor| MembershipChange::HandOver(successor.id));
    }
    if members.iter().filter(|member| member.votes).count() >= VOTERS_MAX {
        return None;
    }
    let learner = members.iter().filter(|member| !member.votes).find(is_fit);
    learner.map(|learner| MembershipChange::Promote(learner.id))
}
