//! Makes producers wait before they append, so that no queue behind them has to refuse a batch.

use std::sync::Arc;

use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};

use super::{Partition, append::Core};

/// Producers wait while batches of this size wait for the end of a roll.
const PARKED_BYTES_MAX: usize = 32 << 20;

impl Core {
    fn is_crowded(&self) -> bool {
        let holds_much = !self.parked.is_empty() && self.parked_bytes >= PARKED_BYTES_MAX;
        self.closed.is_none() && (holds_much || self.leader.is_crowded())
    }
}

impl Partition {
    /// Waits while many batches wait for their commit or for a roll, until `deadline` at most.
    pub async fn room(&self, deadline: Instant) {
        while let Some(changed) = self.watch_if_crowded() {
            if timeout_at(deadline, changed.notified()).await.is_err() {
                return;
            }
        }
    }

    fn watch_if_crowded(&self) -> Option<Arc<Notify>> {
        let mut core = self.core.lock();
        // Without a lease the producer is refused, and looks for the leader.
        let waits = core.is_crowded() && self.may_append(&core, self.context.clock.uptime());
        let changed = waits.then(Arc::default)?;
        core.watchers.push(&changed);
        Some(changed)
    }
}
