//! Section `failover`: how long nodes wait for each other.

use super::setting::{Section, Setting, millis};

/// `failover`: how long nodes wait for each other. The other times follow from these.
#[derive(Debug, Clone, Copy)]
pub struct FailoverConfig {
    /// How long a heartbeat lets a node lead.
    pub lease_ms: u64,
    /// The shortest election timeout of the metadata quorum.
    pub election_timeout_ms: u64,
}

impl Default for FailoverConfig {
    fn default() -> Self {
        Self { lease_ms: 1_000, election_timeout_ms: 300 }
    }
}

impl Section for FailoverConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { lease_ms, election_timeout_ms } = self;
        vec![
            Setting::new(
                "failover.lease-ms",
                "Time without a heartbeat after which other nodes take over the partitions of a \
                 node, in milliseconds",
                "Raise it if nodes pause or are far apart. A killed process is noticed at once. \
                 Give all nodes the same value: while they differ, a node that is cut off can \
                 answer fetches without the newest records for as long as its own lease lasts.",
                millis(lease_ms, 1_000..=10_000),
            ),
            Setting::new(
                "failover.election-timeout-ms",
                "Shortest election timeout of the metadata quorum, in milliseconds",
                "Use at least ten times the round trip between voters, and at most 30 % of \
                 failover.lease-ms. Give all nodes the same value.",
                millis(election_timeout_ms, 300..=3_000),
            ),
        ]
    }
}
