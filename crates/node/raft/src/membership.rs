//! The members of the metadata quorum: nodes join as learners (Kafka's observers), become voters,
//! and leave.
//!
//! A learner has the log and the state but no vote. Only the leader changes the membership; other
//! members forward a request to add one. The caller decides which learner becomes a voter, because
//! it knows which nodes are alive.

use std::time::Duration;

use openraft::{
    ChangeMembers, Instant as _,
    async_runtime::WatchReceiver as _,
    errors::{ChangeMembershipError, ClientWriteError, RaftError},
};
use tokio::time::{Instant, sleep};
use walrus_types::limits::VOTERS_MAX;

use crate::{
    message::{NotProposed, Request, Response},
    propose::{ProposeError, RETRY_AFTER},
    quorum::Quorum,
    types::{RaftId, RaftPeer, TypeConfig},
};

/// A member of the metadata quorum, as this node knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuorumMember {
    /// The id of its disk.
    pub id: RaftId,
    pub peer: RaftPeer,
    /// Whether it is a voter. During a change of the voters: whether it is one both before and
    /// after the change.
    pub votes: bool,
    /// Whether it is a voter only before or only after a change in progress.
    pub is_changing: bool,
    /// Number of entries that it lacks. Only the leader knows.
    pub lag_entries: Option<u64>,
    /// Milliseconds since its last response to this leader, if there was one.
    pub heard_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// Another node is the leader, or there is none.
    #[error("this node is not the leader of the metadata quorum")]
    NotLeader,
    /// The previous change is not finished. The caller may retry.
    #[error("another change of the metadata quorum is in progress; try again")]
    UnderWay,
    /// The change is invalid for the current membership.
    #[error("{0}")]
    Refused(String),
    /// The change may or may not have happened. Only the membership tells.
    #[error("the change of the metadata quorum may or may not have happened: {0}")]
    Unknown(String),
}

impl Quorum {
    /// The members, ordered by id.
    pub fn members(&self) -> Vec<QuorumMember> {
        // Cloned at once, because a held borrow blocks openraft.
        let metrics = self.raft.metrics().borrow_watched().clone();
        let membership = metrics.membership_config.membership();
        // Replacing a voter takes two steps. Between them, Raft needs a majority of the old and of
        // the new voters. A new voter does not count before the second step. Otherwise callers would
        // take the quorum for safer than it is, and would not finish a change that its leader left
        // unfinished.
        let votes =
            |id: &RaftId| membership.get_joint_config().iter().all(|voters| voters.contains(id));
        let last = metrics.last_log_index.map_or(0, |index| index + 1);
        let lag = |id: &RaftId| {
            let matched = *metrics.replication.as_ref()?.get(id)?;
            Some(last.saturating_sub(matched.map_or(0, |log_id| log_id.index + 1)))
        };
        let heard_ms = |id: &RaftId| {
            let heard = (*metrics.heartbeat.as_ref()?.get(id)?)?;
            Some(u64::try_from(heard.elapsed().as_millis()).unwrap_or(u64::MAX))
        };
        let member = |(id, peer): (&RaftId, &RaftPeer)| QuorumMember {
            id: *id,
            peer: peer.clone(),
            votes: votes(id),
            is_changing: !votes(id) && membership.voter_ids().any(|voter| voter == *id),
            lag_entries: lag(id),
            heard_ms: heard_ms(id),
        };
        membership.nodes().map(member).collect()
    }

    /// Whether this node is the leader, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.raft.is_leader()
    }

    /// The leader, if this node knows one.
    pub fn leader(&self) -> Option<RaftId> {
        self.raft.metrics().borrow_watched().current_leader
    }

    /// The node that leads the quorum, if this node knows it.
    pub fn leader_node(&self) -> Option<walrus_types::NodeId> {
        let leader = self.leader()?;
        self.members().into_iter().find(|member| member.id == leader).map(|member| member.peer.node)
    }

    /// Time since a majority of the voters last acknowledged this leader, or `None` on other nodes.
    /// A leader that is cut off does not know that another node may have been elected.
    pub fn quorum_ack_age(&self) -> Option<Duration> {
        self.proposer.elections.proven_quorum_age()
    }

    /// Waits until this leader has applied an entry of its own `term`. The first one is its own,
    /// and everything committed before precedes it: until then this node may know less than the
    /// previous leader returned to clients. May never return if the node loses the leadership.
    ///
    /// # Errors
    /// When Raft has stopped.
    pub async fn caught_up(&self, term: u64) -> Result<(), ProposeError> {
        let applied = |metrics: &openraft::RaftMetrics<TypeConfig>| {
            metrics.last_applied.is_some_and(|last| last.committed_leader_id().term >= term)
        };
        let waited = self.raft.wait(None).metrics(applied, "an entry of its term is applied").await;
        waited.map(drop).map_err(|why| ProposeError::Stopped(why.to_string().into()))
    }

    /// The process of the leader has ended, so this voter stops giving it more time for its delays.
    pub fn leader_is_gone(&self) {
        self.proposer.elections.leader_gone();
    }

    /// Starts an election at once instead of after a timeout. Voters refuse while the current
    /// leader may be alive.
    pub fn elect(&self) {
        self.proposer.elections.hurry();
    }

    /// Adds a learner through the current leader. A learner gets the new address, and a voter stays
    /// as it is. Returns the index of the log entry.
    ///
    /// # Errors
    /// [`MembershipError`].
    pub async fn add_learner(
        &self,
        member: RaftId,
        peer: RaftPeer,
    ) -> Result<u64, MembershipError> {
        let until = self.proposer.deadline();
        loop {
            let added = match self.add_learner_here(member, peer.clone()).await {
                Err(NotProposed::NotLeader) => self.add_learner_there(member, &peer, until).await?,
                known => Some(known),
            };
            match added {
                Some(Ok(index)) => return Ok(index),
                Some(Err(NotProposed::NotLeader)) | None => {}
                Some(Err(NotProposed::Refused(why))) => {
                    return Err(MembershipError::Refused(why));
                }
                Some(Err(NotProposed::Full | NotProposed::TooLarge { .. })) => {
                    return Err(MembershipError::UnderWay);
                }
                Some(Err(NotProposed::Unknown)) => {
                    return Err(MembershipError::Unknown("the leader did not respond".into()));
                }
            }
            if Instant::now() + RETRY_AFTER >= until {
                return Err(MembershipError::NotLeader);
            }
            sleep(RETRY_AFTER).await;
        }
    }

    /// Adds a learner if this node is the leader.
    pub(crate) async fn add_learner_here(
        &self,
        member: RaftId,
        peer: RaftPeer,
    ) -> Result<u64, NotProposed> {
        if self.proposer.has_lost_quorum() {
            return Err(NotProposed::NotLeader);
        }
        let known = self.members().into_iter().find(|known| known.id == member);
        if known.is_some_and(|known| !known.votes && !known.is_changing && known.peer != peer) {
            // openraft keeps its connection to the old address for as long as it has the member.
            let change = ChangeMembers::<RaftId, RaftPeer>::RemoveNodes([member].into());
            Box::pin(self.raft.change_membership(change, true)).await.map_err(refused)?;
        }
        match self.raft.add_learner(member, peer, false).await {
            Ok(response) => Ok(response.log_id.index),
            Err(error) => Err(refused(error)),
        }
    }

    async fn add_learner_there(
        &self,
        member: RaftId,
        peer: &RaftPeer,
        until: Instant,
    ) -> Result<Option<Result<u64, NotProposed>>, MembershipError> {
        let Some(leader) = self.leader() else { return Ok(None) };
        let members = self.members();
        let Some(known) = members.into_iter().find(|known| known.id == leader) else {
            return Ok(None);
        };
        let Some(to) = self.proposer.other(Some((leader, known.peer))) else { return Ok(None) };
        let request = Request::AddLearner(member, peer.clone());
        match self.proposer.ask(to, &request, until).await {
            None | Some(Ok(Response::Failed(_))) => Ok(None),
            Some(Ok(Response::LearnerAdded(added))) => Ok(Some(added)),
            Some(Ok(other)) => Err(MembershipError::Unknown(format!("{other:?}"))),
            Some(Err(why)) => Err(MembershipError::Unknown(why.to_string())),
        }
    }

    /// Makes a learner a voter. Only on the leader.
    ///
    /// # Errors
    /// [`MembershipError`].
    pub async fn promote(&self, member: RaftId) -> Result<(), MembershipError> {
        let voters = self.members().iter().filter(|member| member.votes).count();
        if voters >= VOTERS_MAX {
            let why =
                format!("the metadata quorum has {voters} voters, and the limit is {VOTERS_MAX}");
            return Err(MembershipError::Refused(why));
        }
        let change = ChangeMembers::AddVoterIds([member].into());
        self.change(change).await
    }

    /// Makes a voter a learner. Only on the leader.
    ///
    /// # Errors
    /// [`MembershipError`].
    pub async fn demote(&self, member: RaftId) -> Result<(), MembershipError> {
        self.change(ChangeMembers::RemoveVoters([member].into())).await
    }

    /// Gives the vote of a voter to a learner. Only on the leader.
    ///
    /// # Errors
    /// [`MembershipError`].
    pub async fn swap(&self, voter: RaftId, learner: RaftId) -> Result<(), MembershipError> {
        let stay = self.members().into_iter().filter(|peer| peer.votes && peer.id != voter);
        let voters = stay.map(|peer| peer.id).chain([learner]).collect();
        self.change(ChangeMembers::ReplaceAllVoters(voters)).await
    }

    /// Removes a member: first its vote, then the member. Only on the leader, which cannot remove
    /// itself.
    ///
    /// # Errors
    /// [`MembershipError`].
    pub async fn remove(&self, member: RaftId) -> Result<(), MembershipError> {
        if member == *self.raft.node_id() {
            let why = "the leader of the metadata quorum cannot be removed; \
                           transfer the leadership first";
            return Err(MembershipError::Refused(why.to_owned()));
        }
        if !self.has(member) {
            return Ok(());
        }
        if self.members().iter().any(|peer| peer.id == member && (peer.votes || peer.is_changing)) {
            self.demote(member).await?;
        }
        match self.change(ChangeMembers::RemoveNodes([member].into())).await {
            // Another task removed it in the meantime.
            Err(MembershipError::Refused(_)) if !self.has(member) => Ok(()),
            changed => changed,
        }
    }

    /// Whether it is a voter or a learner.
    pub fn has(&self, member: RaftId) -> bool {
        self.members().iter().any(|known| known.id == member)
    }

    /// Asks a voter to become the leader. Only on the leader. The transfer takes a moment and may
    /// fail.
    ///
    /// # Errors
    /// [`MembershipError`].
    pub async fn transfer(&self, to: RaftId) -> Result<(), MembershipError> {
        if !self.is_leader() {
            return Err(MembershipError::NotLeader);
        }
        if !self.members().iter().any(|member| member.id == to && member.votes) {
            let why = format!("storage {to} is not a voter of the metadata quorum");
            return Err(MembershipError::Refused(why));
        }
        let asked = self.raft.trigger().transfer_leader(to).await;
        asked.map_err(|fatal| MembershipError::Unknown(fatal.to_string()))?;
        self.proposer.elections.handover_begun();
        Ok(())
    }

    /// Makes a change after those in progress. Repeating a change does no harm.
    async fn change(&self, change: ChangeMembers<RaftId, RaftPeer>) -> Result<(), MembershipError> {
        let until = self.proposer.deadline();
        loop {
            if self.proposer.has_lost_quorum() {
                return Err(MembershipError::NotLeader);
            }
            let Err(error) = self.raft.change_membership(change.clone(), true).await else {
                return Ok(());
            };
            match refused(error) {
                NotProposed::NotLeader => return Err(MembershipError::NotLeader),
                NotProposed::Refused(why) => return Err(MembershipError::Refused(why)),
                NotProposed::Unknown => {
                    return Err(MembershipError::Unknown("Raft did not confirm it".into()));
                }
                NotProposed::Full | NotProposed::TooLarge { .. } => {
                    if Instant::now() + RETRY_AFTER >= until {
                        return Err(MembershipError::UnderWay);
                    }
                    sleep(RETRY_AFTER).await;
                }
            }
        }
    }
}

fn refused(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> NotProposed {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(_)) => NotProposed::NotLeader,
        // Another change is in progress, or a new leader has not committed its first entry yet.
        RaftError::APIError(
            ClientWriteError::ChangeMembershipError(
                ChangeMembershipError::InProgress(_)
                | ChangeMembershipError::UncommittedLeaderLog(_),
            )
            | ClientWriteError::PreconditionFailed(_),
        ) => NotProposed::Full,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            NotProposed::Refused(error.to_string())
        }
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) | RaftError::Fatal(_) => {
            NotProposed::Unknown
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::errors::UncommittedLeaderLog;

    use super::*;
    use crate::types::{LeaderId, LogId};

    #[test]
    fn a_change_that_reaches_a_leader_before_its_first_commit_may_be_tried_again() {
        let leader_log_id = LogId::new(LeaderId { term: 2, node_id: RaftId::from(1) }, 7);
        let early = UncommittedLeaderLog { committed: None, leader_log_id };
        let error = RaftError::APIError(ClientWriteError::ChangeMembershipError(early.into()));
        assert!(matches!(refused(error), NotProposed::Full));
    }
}
