//! The leader after a cut of its log.
//!
//! A transaction that is open at a cut may have lost its marker. If its producer continued, the next
//! marker would end both transactions, and aborted records could become committed. So the partition
//! takes no record until each such transaction has a marker that is committed.

use walrus_types::{Offset, ProducerId, batch::BatchHeader};

use super::{AppendRefusal, PartitionLeader};
use crate::producers::DividedTransaction;

impl PartitionLeader {
    /// A cut divides the open transactions that began before `offset`. Call this before the first
    /// append, and when the chain gets another cut.
    pub const fn set_divided_before(&mut self, offset: Offset) {
        self.divided_before = offset;
    }

    /// The transactions that have to be ended before the partition takes another record.
    #[must_use]
    pub fn divided(&self) -> Vec<DividedTransaction> {
        self.producers.transactions().open_before(self.divided_before)
    }

    /// The first offset of the producer's open transaction, if a cut divides it. A marker of its
    /// coordinator may belong to a later transaction, whose records were lost.
    #[must_use]
    pub fn divided_at(&self, producer: ProducerId) -> Option<Offset> {
        let open = self.producers.transactions().open().get(&producer)?;
        (open.first < self.divided_before).then_some(open.first)
    }

    pub(super) fn check_cut(&self, batch: &BatchHeader) -> Result<(), AppendRefusal> {
        let stable = self.producers.transactions().last_stable(self.divided_before);
        let must_wait = !batch.is_control() && stable < self.divided_before;
        if must_wait {
            return Err(AppendRefusal::NotReady);
        }
        Ok(())
    }
}
