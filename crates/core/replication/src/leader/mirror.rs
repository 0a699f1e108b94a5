//! The leader of a mirror appends the batches of another cluster at their own offsets.

use walrus_types::{Offset, UptimeMs, batch::BatchHeader, limits::OPEN_TRANSACTIONS_MAX, planted};

use super::{AppendRefusal, PartitionLeader, Phase, UNCOMMITTED_BATCHES_MAX};

/// Who writes a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WrittenBy {
    Clients,
    Link,
    /// Clients, after a link has written up to `cut`. A producer id below `shared_ids` may have
    /// belonged to another producer there.
    ClientsAfter {
        cut: Offset,
        shared_ids: i64,
    },
}

impl PartitionLeader {
    pub const fn written_by(&self) -> WrittenBy {
        self.written_by
    }

    /// Call this before the first append to a segment.
    pub const fn set_written_by(&mut self, by: WrittenBy) {
        self.written_by = by;
    }

    /// Appends a batch of the source, whatever its producer and its sequence number are.
    ///
    /// # Errors
    /// Nothing was changed. Copies are not parked during a roll.
    pub fn copy(&mut self, batch: &BatchHeader, now: UptimeMs) -> Result<(), AppendRefusal> {
        let is_open = self.written_by == WrittenBy::Link || planted::is("late-copy-appended");
        if !is_open || batch.base_offset != self.cursors.log_end() {
            return Err(AppendRefusal::Fenced(self.epoch));
        }
        match self.phase {
            Phase::Open => {}
            Phase::Draining(_) | Phase::Proposed(_) => return Err(AppendRefusal::NotReady),
            Phase::Fenced | Phase::Sealed => return Err(AppendRefusal::Fenced(self.epoch)),
        }
        self.check_replicas()?;
        if self.tally.uncommitted() >= UNCOMMITTED_BATCHES_MAX {
            return Err(AppendRefusal::TooFarAhead);
        }
        let open = self.producers.transactions().open();
        let opens = batch.is_transactional()
            && !batch.is_control()
            && !open.contains_key(&batch.producer_id);
        if opens && open.len() >= OPEN_TRANSACTIONS_MAX {
            return Err(AppendRefusal::TooManyTransactions);
        }
        self.push(batch, now);
        Ok(())
    }

    /// Whether a client or a coordinator may append this batch.
    pub(super) fn check_writer(&mut self, batch: &BatchHeader) -> Result<(), AppendRefusal> {
        match self.written_by {
            WrittenBy::Link => return Err(AppendRefusal::Mirror),
            WrittenBy::ClientsAfter { cut, shared_ids } => {
                if batch.producer_id.0 < shared_ids && !planted::is("copied-producer-kept") {
                    self.producers.forget_before(batch.producer_id, cut);
                }
            }
            WrittenBy::Clients => {}
        }
        Ok(())
    }
}
