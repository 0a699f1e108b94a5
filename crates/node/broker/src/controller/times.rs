//! The times of leases and elections, as they follow from the section `failover`.

use std::time::Duration;

use walrus_config::FailoverConfig;
use walrus_controller::liveness::{
    ELECTION_TIMEOUT_MIN_MS, LeaseTimes, PATIENCE_MAX_MS, vote_lease_ms,
};

/// When a majority of voters has answered a message, no other controller exists until this long
/// after it was sent. That is well within the promise of every voter, whatever its settings are.
pub(super) const QUORUM_PROVES_MS: u64 = ELECTION_TIMEOUT_MIN_MS * 2 / 3;

/// The previous controller extended its last lease at least this long before an election. After a
/// transfer the voters did not wait; a broker that hangs at that moment serves reads for that much
/// longer.
pub(super) const SILENT_BEFORE_MS: u64 = vote_lease_ms(ELECTION_TIMEOUT_MIN_MS) - QUORUM_PROVES_MS;

#[derive(Debug, Clone, Copy, Default)]
pub struct Times(pub FailoverConfig);

impl Times {
    pub fn lease(self) -> LeaseTimes {
        let ttl_ms = self.0.lease_ms;
        let ttl_max_ms = if self.0.is_lease_fixed { ttl_ms } else { PATIENCE_MAX_MS };
        LeaseTimes { ttl_ms, ttl_max_ms, margin_ms: ttl_ms / 10, ..LeaseTimes::default() }
    }

    /// Voters reject an election for this long after their last message from the leader; 10 ms
    /// allow for clock differences.
    pub(super) const fn first_election(self) -> Duration {
        Duration::from_millis(vote_lease_ms(self.0.election_timeout_ms) + 10)
    }
}
