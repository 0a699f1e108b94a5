//! A node as a voter: when it grants its vote.

use walrus_types::planted;

const VOTE_LEASE_MS: u64 = 450;

/// A node's process as a voter. Only the term survives a restart.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Voter {
    /// When the process started.
    pub(crate) begun: u64,
    /// The last leader that it heard from, and when.
    pub(crate) heard: Option<(usize, u64)>,
    /// The greatest term that it has seen.
    pub(super) term: u64,
}

impl Voter {
    /// The voter after a restart.
    pub(crate) fn again(self, now: u64) -> Self {
        Self { begun: now, heard: None, term: self.term }
    }

    pub(super) fn grants(self, now: u64) -> bool {
        let forgets = planted::is("restarted-voter-votes");
        let has_waited = forgets || self.term == 0 || now >= self.begun + VOTE_LEASE_MS;
        has_waited && self.heard.is_none_or(|(_, at)| now >= at + VOTE_LEASE_MS)
    }
}
