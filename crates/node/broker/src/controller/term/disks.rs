//! Reacts to full, slow and hanging disks. `walrus-controller` decides, in `liveness/disks.rs` and
//! `placement`.

use tracing::{info, warn};
use walrus_replication::UptimeMs;

use super::{Cluster, ControllerTerm};

impl<C: Cluster> ControllerTerm<C> {
    /// Moves leaders away from full and slow disks, and fences a broker with a hanging flush if its
    /// partitions can continue without it.
    pub(super) fn look_at_disks(&mut self, now: UptimeMs) {
        if let Some(fence) = self.state.stuck_disk(&self.metadata(), now) {
            self.fence(fence);
        }
        let troubled = self.state.troubled_disks(now);
        if troubled != self.troubled {
            let nodes = troubled.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            if nodes.is_empty() {
                info!("all disks are healthy again: balancing partition leaders");
            } else {
                warn!(
                    nodes,
                    "disks are full or slow: moving partition leaders away from these brokers"
                );
            }
            self.troubled = troubled;
            self.balance.look_again();
            self.balance_at = self.balance_at.and(Some(now));
        }
    }
}
