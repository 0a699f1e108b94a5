//! Keeps the promise of a voter to the leader over a restart.
//!
//! A voter grants no vote for [`vote_lease_ms`] after it heard from the leader, and the leases of
//! partition leaders rely on that. openraft keeps that time in memory only. A restarted voter may
//! have heard from the leader just before, so for [`vote_lease_ms`] after its start it grants no vote
//! and does not become a candidate. A quorum with one voter has no other leader, so it does not
//! wait.

use std::time::{Duration, Instant};

use openraft::raft::{VoteRequest, VoteResponse};

use crate::{log::LogStore, types::TypeConfig};

/// A voter grants no vote for this time after it heard from the leader, except when the leader
/// hands over. So no other leader can be elected for this time after a majority heard from the
/// current one.
pub const fn vote_lease_ms(election_timeout_ms: u64) -> u64 {
    election_timeout_ms * 3 / 2
}

/// Nodes that start together become candidates up to this time apart, so that the first election
/// succeeds.
const APART_MS: u128 = 150;

#[derive(Debug, Clone)]
pub(crate) struct RestartGuard {
    log: LogStore,
    /// No vote is granted before. `None` if this node has never voted.
    until: Option<Instant>,
}

impl RestartGuard {
    /// For a log that was just opened.
    pub(crate) fn new(log: LogStore, election_timeout_ms: u64) -> Self {
        let lease = Duration::from_millis(vote_lease_ms(election_timeout_ms));
        let until = log.vote().is_some().then(|| Instant::now() + lease);
        Self { log, until }
    }

    /// The delay before this node may become a candidate. `salt` differs between nodes.
    pub(crate) fn election_delay(&self, salt: u128) -> Option<Duration> {
        let left = self.until?.checked_duration_since(Instant::now())?;
        let apart = u64::try_from(salt % APART_MS).unwrap_or(0);
        Some(left + Duration::from_millis(apart))
    }

    /// The response to a candidate that gets no vote yet. A candidate that the leader itself chose
    /// gets one.
    pub(crate) fn refusal(
        &self,
        request: &VoteRequest<TypeConfig>,
    ) -> Option<VoteResponse<TypeConfig>> {
        let is_held = self.until.is_some_and(|until| Instant::now() < until);
        if !is_held || request.leadership_transfer {
            return None;
        }
        let vote = self.log.vote()?;
        Some(VoteResponse::new(vote, self.log.state().last_log_id, false))
    }
}
