//! The queue from partitions to [`RollWorker`](super::roll::RollWorker).

use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use tracing::debug;
use walrus_metadata::{Roll, RollRefusal, Rolled};
use walrus_replication::Proposal;
use walrus_types::limits;

use super::Partition;

pub(super) type Decided = Result<Rolled, RollRefusal>;

/// A roll to propose until its outcome is known.
#[derive(Debug)]
pub(super) enum Order {
    /// All batches of the partition are flushed.
    Drained { partition: Arc<Partition>, proposal: Proposal },
    /// A segment from before a restart; loading its partition waits for the outcome.
    Restart { roll: Box<Roll>, decided: oneshot::Sender<Decided> },
}

#[derive(Debug, Clone)]
pub struct RollQueue(mpsc::Sender<Order>);

/// A partition has at most one roll in progress, so the queue never fills.
pub(super) fn queue() -> (RollQueue, mpsc::Receiver<Order>) {
    let (sender, receiver) = mpsc::channel(limits::PARTITIONS_MAX);
    (RollQueue(sender), receiver)
}

impl RollQueue {
    pub(super) fn propose(&self, partition: &Arc<Partition>, proposal: Proposal) {
        let order = Order::Drained { partition: Arc::clone(partition), proposal };
        if self.0.try_send(order).is_err() {
            // Only during shutdown: the segment stays open and is sealed after the restart.
            debug!(partition = %partition.id(), "roll requested during shutdown; it follows after the restart");
        }
    }

    /// Seals a segment from before a restart. Returns the outcome, or `None` when the broker stops
    /// before.
    pub(super) async fn restart(&self, roll: Roll) -> Option<Decided> {
        let (decided, decision) = oneshot::channel();
        let order = Order::Restart { roll: Box::new(roll), decided };
        self.0.send(order).await.ok()?;
        decision.await.ok()
    }
}
