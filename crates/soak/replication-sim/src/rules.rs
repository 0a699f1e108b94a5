//! What may happen in a world.

/// The conditions of a world.
///
/// Some conditions are set for certain seeds only, so that seeds which are used as tests keep their
/// worlds.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rules {
    /// One of this many messages is lost.
    pub(crate) loss: u64,
    /// Operators reassign the partition.
    pub(crate) assigns: bool,
    /// Producers behave like librdkafka, and logs fail.
    pub(crate) pipelines: bool,
    /// Raft leaders are elected by votes, see `election.rs`.
    pub(crate) votes: bool,
    /// Leaders write without a lease. No other rule may depend on the lease.
    pub(crate) ignores_leases: bool,
    /// The mean time between two faults.
    pub(crate) fault_ms: u64,
    /// Each client sends this many times more slowly than in a world with few clients.
    pub(crate) slower: u64,
}
