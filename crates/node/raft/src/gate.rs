//! Keeps a member whose disk may have gone back in time out of elections and commits (M23).
//!
//! Such a member may have forgotten votes and entries. So after a start, it takes no vote or entry
//! from a node before that node has checked it. If it fails a check, it takes part in nothing until
//! it knows how far the quorum has come, and then only with nodes that have come as far. The broker
//! makes the checks, and reports their results here.

use std::{collections::BTreeSet, time::Duration};

use serde::{Deserialize, Serialize};
use tokio::{sync::watch, time::timeout};
use walrus_types::planted;

use crate::{
    message::Request,
    types::{LeaderId, LogId, RaftId, Vote},
};

/// A request waits this long for a check, which usually takes one round trip.
const CHECK_WAIT: Duration = Duration::from_millis(100);

/// The vote of a member and the end of its log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    pub(crate) vote: Option<LeaderId>,
    pub(crate) last: Option<LogId>,
}

impl Progress {
    /// The greater vote and the newer log of both.
    #[must_use]
    pub fn or_further(self, other: Self) -> Self {
        Self { vote: self.vote.max(other.vote), last: self.last.max(other.last) }
    }

    /// The index of the last entry; `None` for an empty log.
    pub fn last_index(self) -> Option<u64> {
        self.last.map(|last| last.index)
    }

    /// Orders members by how new their logs are.
    pub fn log_end(self) -> impl Ord {
        self.last
    }

    pub(crate) fn reaches(self, goal: Self) -> bool {
        self.vote >= goal.vote && self.last >= goal.last
    }
}

/// The default lets everything pass.
#[derive(Debug, Default)]
pub struct Gate {
    state: watch::Sender<State>,
}

#[derive(Debug, Default)]
struct State {
    trust: Trust,
    /// The log has had this entry as committed, by a record that is kept elsewhere. It says nothing
    /// about the log of an unproven member.
    reached: u64,
    /// `None` if this member needs no checks.
    checks: Option<Checks>,
    is_forked: bool,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Trust {
    #[default]
    Proven,
    Unproven,
    /// It is unproven, and whatever it has forgotten lies before this goal.
    CatchingUp(Progress),
}

#[derive(Debug, Default)]
struct Checks {
    /// Whether every voter has had its chance to object.
    has_asked_all: bool,
    passed: BTreeSet<RaftId>,
}

impl Gate {
    /// For a member that has run before, and whose log has had the entry `reached`.
    pub fn with_checks(reached: u64) -> Self {
        let state = State { reached, checks: Some(Checks::default()), ..State::default() };
        Self { state: watch::Sender::new(state) }
    }

    /// This member has passed the check of `witness`.
    pub fn pass(&self, witness: RaftId) {
        self.state.send_if_modified(|state| {
            state.checks.as_mut().is_some_and(|checks| checks.passed.insert(witness))
        });
    }

    /// Every voter has checked this member, or has failed to respond.
    pub fn set_all_asked(&self) {
        self.state.send_modify(|state| {
            if let Some(checks) = &mut state.checks {
                checks.has_asked_all = true;
            }
        });
    }

    /// This member may have forgotten votes or entries.
    pub fn distrust(&self) {
        self.state.send_modify(|state| {
            state.trust = Trust::Unproven;
            state.reached = 0;
        });
    }

    /// Lets an unproven member catch up. `goal` must come from proven members that meet every majority.
    pub fn catch_up_to(&self, goal: Progress) {
        assert!(!self.is_proven(), "only an unproven member catches up");
        self.set_trust(Trust::CatchingUp(goal));
    }

    pub fn is_proven(&self) -> bool {
        self.state.borrow().trust == Trust::Proven
    }

    /// Whether a leader lacks entries that this member knows as committed. The others have then
    /// continued from a disk that was set back, and this log can never follow theirs.
    pub fn is_forked(&self) -> bool {
        self.state.borrow().is_forked
    }

    pub(crate) fn reached(&self) -> u64 {
        self.state.borrow().reached
    }

    pub(crate) fn goal(&self) -> Option<Progress> {
        match self.state.borrow().trust {
            Trust::CatchingUp(goal) => Some(goal),
            Trust::Proven | Trust::Unproven => None,
        }
    }

    pub(crate) fn set_proven(&self) {
        self.set_trust(Trust::Proven);
    }

    pub(crate) fn set_forked(&self) {
        self.state.send_modify(|state| {
            state.is_forked = true;
            state.trust = Trust::Unproven;
        });
    }

    fn set_trust(&self, trust: Trust) {
        self.state.send_modify(|state| state.trust = trust);
    }

    /// Whether this member may handle the request of another one.
    pub(crate) async fn may_receive(&self, request: &Request) -> bool {
        let Some(vote) = vote_of(request) else { return true };
        if !self.is_checked(Some(vote.leader_id.node_id)).await {
            return false;
        }
        match self.state.borrow().trust {
            Trust::Proven => true,
            Trust::Unproven => planted::is("unproven-member-votes"),
            Trust::CatchingUp(goal) => match request {
                Request::Vote(asked) | Request::PreVote(asked) => {
                    Progress { vote: Some(vote.leader_id), last: asked.last_log_id }.reaches(goal)
                }
                Request::Transfer(_) => false,
                _ => Some(vote.leader_id) >= goal.vote,
            },
        }
    }

    /// Whether this member may act as a candidate or as the leader towards `to`.
    pub(crate) async fn may_send(&self, request: &Request, to: RaftId) -> bool {
        // The voters that elect a leader have checked it.
        let is_candidate = matches!(request, Request::Vote(_) | Request::PreVote(_));
        self.is_checked(is_candidate.then_some(to)).await && self.is_proven()
    }

    async fn is_checked(&self, witness: Option<RaftId>) -> bool {
        let is_done = |state: &State| {
            let Some(checks) = &state.checks else { return true };
            checks.has_asked_all && witness.is_none_or(|witness| checks.passed.contains(&witness))
        };
        if is_done(&self.state.borrow()) {
            return true;
        }
        let mut states = self.state.subscribe();
        timeout(CHECK_WAIT, states.wait_for(is_done)).await.is_ok()
    }
}

/// The vote of the candidate or leader that has sent a request of Raft itself.
fn vote_of(request: &Request) -> Option<Vote> {
    match request {
        Request::Vote(asked) | Request::PreVote(asked) => Some(asked.vote),
        Request::Transfer(transfer) => Some(*transfer.from_leader()),
        other => other.vote_of_leader(),
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime")]

    use openraft::raft::{AppendEntriesRequest, VoteRequest};

    use super::*;

    fn log_id(term: u64, index: u64) -> Option<LogId> {
        Some(LogId::new(LeaderId { term, node_id: RaftId::from(1) }, index))
    }

    fn candidate(term: u64, last: Option<LogId>) -> Request {
        Request::Vote(VoteRequest::new(Vote::new(term, RaftId::from(1)), last).into())
    }

    fn heartbeat(term: u64) -> Request {
        let vote = Vote::new_committed(term, RaftId::from(1));
        let entries = Vec::new();
        Request::Append(AppendEntriesRequest {
            vote,
            prev_log_id: None,
            entries,
            leader_commit: None,
        })
    }

    #[tokio::test]
    async fn no_vote_or_entry_passes_before_the_other_node_has_checked_this_one() {
        let gate = Gate::with_checks(0);
        gate.pass(RaftId::from(2));
        assert!(!gate.may_send(&candidate(2, None), RaftId::from(2)).await, "others may object");
        gate.set_all_asked();
        assert!(gate.may_send(&candidate(2, None), RaftId::from(2)).await);
        assert!(!gate.may_send(&candidate(2, None), RaftId::from(1)).await);
        assert!(!gate.may_receive(&candidate(2, None)).await);
        assert!(!gate.may_receive(&heartbeat(2)).await);
        gate.pass(RaftId::from(1));
        assert!(gate.may_receive(&heartbeat(2)).await);
    }

    #[tokio::test]
    async fn an_unproven_member_supports_only_those_that_have_all_it_may_have_forgotten() {
        let gate = Gate::default();
        gate.distrust();
        assert!(!gate.may_receive(&candidate(9, log_id(8, 99))).await);
        assert!(!gate.may_receive(&heartbeat(9)).await);
        let vote = Some(LeaderId { term: 5, node_id: RaftId::from(1) });
        gate.catch_up_to(Progress { vote, last: log_id(5, 40) });
        for (what, request, expected) in [
            ("a candidate that lacks an entry", candidate(6, log_id(5, 39)), false),
            ("a candidate with all entries", candidate(6, log_id(5, 40)), true),
            ("a deposed leader", heartbeat(4), false),
            ("the leader", heartbeat(5), true),
        ] {
            assert_eq!(gate.may_receive(&request).await, expected, "{what}");
        }
        assert!(!gate.may_send(&candidate(6, None), RaftId::from(1)).await);
    }
}
