//! Lets the leader of a partition obey the cuts in its chain.

use walrus_metadata::{Chain, Metadata};
use walrus_replication::DividedTransaction;
use walrus_types::Offset;

use super::Partition;
use crate::Broker;

/// The offset before which the leader has to end all open transactions.
pub(super) fn divided_before(metadata: &Metadata, chain: &Chain) -> Offset {
    // A mirror and a read-only cluster get the markers from their source.
    if chain.is_mirror() || metadata.is_read_only() { Offset::ZERO } else { chain.divided_before() }
}

impl Partition {
    /// The transactions that have to be ended before the partition takes another record.
    pub fn divided(&self) -> Vec<DividedTransaction> {
        self.core.lock().leader.divided()
    }
}

impl Broker {
    /// Has the transactions ended that a cut divides. Called when a partition is loaded, and when
    /// its chain changes.
    pub(crate) fn obey_cuts(&self, partition: &Partition) {
        let is_waiting = {
            // The metadata is read under the lock, so an older version never replaces a newer one.
            let mut core = partition.core.lock();
            let metadata = self.metadata();
            let Some(chain) = metadata.partition(partition.id()) else { return };
            core.leader.set_divided_before(divided_before(&metadata, chain));
            !core.leader.divided().is_empty()
        };
        if is_waiting && let Some(clients) = self.clients() {
            clients.transactions_were_divided();
        }
    }
}
