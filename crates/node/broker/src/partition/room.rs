//! Makes producers wait before they append, so that no queue behind them has to refuse a batch.

use std::sync::Arc;

use tokio::{
    sync::Notify,
    time::{Instant, timeout_at},
};
use walrus_storage::segment::Segment;

use super::{Partition, append::Core};

/// Producers wait while batches of this size wait for the end of a roll.
const PARKED_BYTES_MAX: usize = 32 << 20;

impl Core {
    fn is_crowded(&self) -> bool {
        let holds_much = !self.parked.is_empty() && self.parked_bytes >= PARKED_BYTES_MAX;
        self.closed.is_none() && (holds_much || self.leader.is_crowded())
    }
}

/// What a producer has to wait for.
enum Wait {
    /// Many batches of the partition wait for their commit or for a roll.
    Partition(Arc<Notify>),
    /// Only the disk of this segment may be too slow.
    Disk(Arc<Segment>),
}

impl Partition {
    /// Waits while the partition is crowded, until `deadline` at most, and then for room in the hot
    /// tail.
    pub async fn room(&self, deadline: Instant) {
        loop {
            match self.next_wait() {
                Wait::Disk(segment) => return segment.room().await,
                Wait::Partition(changed) => {
                    if timeout_at(deadline, changed.notified()).await.is_err() {
                        return self.open_segment().room().await;
                    }
                }
            }
        }
    }

    fn next_wait(&self) -> Wait {
        let mut core = self.core.lock();
        // Without a lease the producer is refused, and looks for the leader.
        if core.is_crowded() && self.may_append(&core, self.context.clock.uptime()) {
            let changed = Arc::default();
            core.watchers.push(&changed);
            return Wait::Partition(changed);
        }
        Wait::Disk(Arc::clone(&core.open))
    }
}
