//! The times of leases and elections, as they follow from the section `failover`.

use std::time::Duration;

use walrus_config::FailoverConfig;
use walrus_controller::liveness::LeaseTimes;
use walrus_raft::vote_lease_ms;

#[derive(Debug, Clone, Copy, Default)]
pub struct Times(pub FailoverConfig);

impl Times {
    pub fn lease(self) -> LeaseTimes {
        let ttl_ms = self.0.lease_ms;
        LeaseTimes { ttl_ms, margin_ms: ttl_ms / 10, ..LeaseTimes::default() }
    }

    /// Timeout of a heartbeat, short enough that another one can still extend the lease.
    pub(super) const fn beat_max(self) -> Duration {
        Duration::from_millis(self.0.lease_ms * 3 / 10)
    }

    /// After this time without contact, a controller that others reach has fenced this broker.
    pub(crate) const fn cut_off_ms(self) -> u64 {
        2 * self.0.lease_ms
    }

    /// Voters reject an election for this long after their last message from the leader; 10 ms
    /// allow for clock differences.
    pub(super) const fn first_election(self) -> Duration {
        Duration::from_millis(vote_lease_ms(self.0.election_timeout_ms) + 10)
    }

    /// A controller that no majority of voters has answered for this long extends no leases, well
    /// before there can be another controller.
    pub(super) const fn quorum_age_ms_max(self) -> u64 {
        self.0.election_timeout_ms * 2 / 3
    }

    /// The previous controller extended its last lease at least this long before an election.
    /// After a transfer the voters did not wait; a broker that hangs at that moment serves reads
    /// for that much longer.
    pub(super) const fn silent_before_ms(self) -> u64 {
        vote_lease_ms(self.0.election_timeout_ms) - self.quorum_age_ms_max()
    }
}
