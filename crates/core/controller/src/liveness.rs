//! Which nodes are alive: leases, as a leader computes them, and heartbeats, as the controller
//! monitors them.
//!
//! ```text
//!   leader    sends a heartbeat ........... lease ends
//!                |<------- ttl - margin ------>|
//!   controller        receives it ............................... fences the node
//!                       |<-------- ttl + margin --------------------->|
//! ```
//!
//! The rules (`docs/internals/rules.md`):
//!
//! - The response to a heartbeat extends all leases of a node, counted from when the heartbeat was
//!   sent ([`NodeLease`]). A lease ends a margin early.
//! - While no controller responds, the acknowledgements of `w` replicas extend the lease of a
//!   partition ([`PartitionLease`]): that many had not fenced the leader when the appends were
//!   sent, so no seal had finished then. A replica fences a whole broker epoch, so its answer for
//!   one partition counts for all. Writes continue during an election this way (M6). A fence ends
//!   all leases at once.
//! - Delays stretch the lease of a leader and the patience of the controller ([`Delays`]). Each
//!   measures its own, so the two may differ. A leader therefore relies on heartbeats alone only for
//!   [`TTL_MIN_MS`], which every controller waits ([`NodeLease::holds_by_heartbeats`]). During the
//!   rest of its lease it confirms each response.
//! - After a leader has proposed a roll, another node may lead before this one knows. So nothing
//!   extends the reads of that segment after the proposal; they end one lease later unless the
//!   metadata shows who leads ([`PartitionLease::proposed`]).
//! - A lease can outlast a failover. So a response that names the end of a log waits until the
//!   controller or `w` replicas have answered a later message ([`NodeLease::is_confirmed`]).
//! - The controller ([`Watch`]) fences a broker epoch that was silent for the TTL and a margin, or
//!   whose process is gone. It also fences a node whose flush hangs (L15), if the disks of others
//!   work and every partition keeps its quorum without it (`disks.rs`). A new controller waits a
//!   whole TTL first (M6). For the previous controller, the silence that caused the election counts
//!   as well ([`Watch::after`]).
//! - A node that is fenced repeatedly waits longer each time before it gets leases (L1).
//! - A node to which most others cannot open a connection gives up its roles (L26, `reach.rs`).
//!
//! Safety does not depend on this: replicas refuse appends of a fenced broker epoch. Leases permit
//! local reads and stop old leaders early.
//!
//! All times come from a clock that includes the time in which a machine is suspended
//! (`CLOCK_BOOTTIME`). With another clock, a lease would survive a suspension. Wall clocks are not
//! used.

mod delays;
mod disks;
mod elections;
mod lease;
mod reach;
mod room;
mod watch;

use walrus_types::UptimeMs;

pub use delays::{DELAY_MAX_MS, Delays, PATIENCE_MAX_MS};
pub use disks::{Stuck, continues_without};
pub use elections::{Chance, ELECTION_TIMEOUT_MIN_MS, ElectionTimer, vote_lease_ms};
pub use lease::{NodeLease, PartitionLease};
pub use reach::{DIAL_FAILURES_MIN, Dial, Dialer, Reach, ResignReason, Resignation, Voter};
pub use room::DiskRoom;
pub use watch::{Answer, Fence, FenceReason, Heartbeat, Watch};

/// The times that leaders and controller use alike.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaseTimes {
    /// Duration of a lease while answers come quickly.
    pub ttl_ms: u64,
    /// Delays stretch a lease up to this.
    pub ttl_max_ms: u64,
    /// The largest drift between the clocks of two nodes in that time, with some reserve. A
    /// leader's lease ends this much early, and the controller fences this much late.
    pub margin_ms: u64,
    /// A flush that takes longer counts as hanging.
    pub flush_max_ms: u64,
}

impl Default for LeaseTimes {
    fn default() -> Self {
        Self { ttl_ms: TTL_MIN_MS, ttl_max_ms: TTL_MIN_MS, margin_ms: 100, flush_max_ms: 2_000 }
    }
}

impl LeaseTimes {
    /// The duration of a lease after these delays.
    fn ttl_after(self, delays: &Delays, now: UptimeMs) -> u64 {
        delays.patience_ms(0, now).min(self.ttl_max_ms).max(self.ttl_ms)
    }
}

/// The smallest value of `failover.lease-ms`. No controller fences a node for a shorter silence.
pub const TTL_MIN_MS: u64 = 1_000;

/// The first wait for leases of a node that is fenced repeatedly. It doubles each time.
pub const LEASE_WAIT_MS: u64 = 5_000;

pub const LEASE_WAIT_MAX_MS: u64 = 300_000;

/// Earlier fences of a node do not count after this time without one.
pub const FORGIVEN_AFTER_MS: u64 = 600_000;

/// A fence that the metadata does not show after this time is requested again.
pub const FENCE_AGAIN_MS: u64 = 500;
