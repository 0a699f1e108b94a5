//! The state of a partition's idempotent producers, so that a retried batch is never stored twice.
//!
//! Contains the last batches of each producer id with their offsets. The table is a function of the
//! log: leader and followers add the batches they store, remove what a truncation cuts off, and
//! write the table next to the segment when it is sealed. So a retry is recognised whichever
//! replica is the leader (M10).
//!
//! The rules for sequence numbers and epochs are Kafka's (KIP-98, KIP-360). Where to read next:
//! `producers/window.rs` has the rules for one producer, `producers/transactions.rs` those for
//! transactions, `producers/format.rs` the encoding; `leader.rs` checks each batch here before it
//! appends.

mod format;
mod transactions;
mod window;

use std::collections::BTreeMap;

pub use format::DecodeError;
pub use transactions::{Aborted, DividedTransaction, LastMarker, OpenTransaction, Transactions};
use walrus_types::{
    Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs, batch::BatchHeader,
    limits::PRODUCERS_PER_PARTITION_MAX, planted,
};
pub use window::Remembered;
use window::Window;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SequenceCheck {
    /// The batch is new and the next one in order.
    Fresh,
    /// The batch is in the log already, here.
    Duplicate(Remembered),
}

/// Why a batch may not be appended. Nothing was changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SequenceError {
    /// A newer instance of the producer has written. `INVALID_PRODUCER_EPOCH`.
    #[error("producer epoch {given} is fenced by epoch {current}")]
    InvalidEpoch { given: ProducerEpoch, current: ProducerEpoch },
    /// A previous batch is missing. `OUT_OF_ORDER_SEQUENCE_NUMBER`.
    #[error("out of order sequence number {given}, expected {expected}")]
    OutOfOrder { expected: Sequence, given: Sequence },
    /// The batch was committed so long ago that its offset is no longer known.
    /// `DUPLICATE_SEQUENCE_NUMBER`, which clients treat as success.
    #[error("duplicate of an old batch with sequence number {given}")]
    DuplicateOld { given: Sequence },
    /// A producer id without an epoch, a sequence number or records. `INVALID_RECORD`.
    #[error(
        "invalid batch of producer {producer}: epoch {epoch}, sequence number {sequence}, {records} records"
    )]
    Malformed { producer: ProducerId, epoch: ProducerEpoch, sequence: Sequence, records: i64 },
    /// A batch without the transactional flag. `INVALID_TXN_STATE`.
    #[error("producer {producer} has an open transaction, and the batch does not belong to it")]
    OutsideTransaction { producer: ProducerId },
    /// A marker of a former coordinator. `TRANSACTION_COORDINATOR_FENCED`.
    #[error("coordinator epoch {given} is fenced by epoch {current}")]
    CoordinatorFenced { given: i32, current: i32 },
}

/// The producers of one partition.
///
/// Invariants: `high_watermark <= end`; every window is below `end`; at most
/// [`PRODUCERS_PER_PARTITION_MAX`] producers. Without producers it uses no heap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerTable {
    producers: BTreeMap<ProducerId, Window>,
    transactions: Transactions,
    /// The log end: all batches below it were added.
    end: Offset,
    /// Batches below it are never truncated.
    high_watermark: Offset,
    /// The greatest timestamp of all batches: the table's time.
    clock: TimestampMs,
}

impl Default for ProducerTable {
    fn default() -> Self {
        Self::starting_at(Offset::ZERO)
    }
}

impl ProducerTable {
    /// An empty table for a log of which everything before `end` is committed.
    #[must_use]
    pub const fn starting_at(end: Offset) -> Self {
        let producers = BTreeMap::new();
        let transactions = Transactions::none();
        Self { producers, transactions, end, high_watermark: end, clock: TimestampMs::NONE }
    }

    /// An empty table for a log whose batches before `end` are lost. Which transactions were aborted
    /// in them is not known.
    #[must_use]
    pub const fn after_gap(end: Offset) -> Self {
        let mut table = Self::starting_at(end);
        table.transactions.aborted_since = end;
        table
    }

    /// Checks a client's batch. Changes nothing: [`ProducerTable::appended`] adds the batch.
    ///
    /// An unknown producer may start with any sequence number: its state may have expired, and an
    /// error would stop it for ever (KIP-360).
    ///
    /// # Errors
    /// [`SequenceError`]: the batch must not be appended.
    pub fn check(&self, header: &BatchHeader) -> Result<SequenceCheck, SequenceError> {
        let producer = header.producer_id;
        let epoch = header.producer_epoch;
        if !producer.is_some() {
            return Ok(SequenceCheck::Fresh);
        }
        let sequence = header.base_sequence;
        let records = i64::from(header.last_offset_delta) + 1;
        // Markers and the offsets of groups are written by brokers, without sequence numbers.
        let is_unnumbered = header.is_transactional() && sequence == Sequence(-1);
        if epoch.0 < 0 || (sequence.0 < 0 && !is_unnumbered) || records < 1 {
            return Err(SequenceError::Malformed { producer, epoch, sequence, records });
        }
        self.transactions.check(header)?;
        match self.producers.get(&producer) {
            Some(window) if !is_unnumbered => window.check(epoch, sequence, records),
            Some(_) | None => Ok(SequenceCheck::Fresh),
        }
    }

    /// Adds a batch that is in the log at its base offset. Followers add every batch they store, in
    /// order, without checking it again.
    ///
    /// # Panics
    /// When the batch is not past the previous one.
    pub fn appended(&mut self, header: &BatchHeader) {
        let base = header.base_offset;
        let end = header.end();
        assert!(base >= self.end && end > base, "added [{base}, {end}) after {}", self.end);
        self.end = end;
        self.clock = self.clock.max(header.max_timestamp);
        if header.is_transactional() {
            self.transactions.appended(header);
        }
        if !header.producer_id.is_some() || header.base_sequence.0 < 0 {
            return;
        }
        let batch = Remembered {
            base,
            end,
            timestamp: header.max_timestamp,
            sequence: header.base_sequence,
            epoch: header.producer_epoch,
        };
        match self.producers.get_mut(&header.producer_id) {
            Some(window) => window.push(batch, self.high_watermark, self.clock),
            None => {
                self.make_room();
                self.producers.insert(header.producer_id, Window::new(batch, self.clock));
            }
        }
    }

    /// Updates the high watermark. Cheap: a window drops old batches when the next one is added.
    ///
    /// # Panics
    /// When `high_watermark` is past the log end.
    pub fn committed(&mut self, high_watermark: Offset) {
        assert!(
            high_watermark <= self.end,
            "committed {high_watermark}, the log ends at {}",
            self.end
        );
        self.high_watermark = self.high_watermark.max(high_watermark);
        self.transactions.committed(high_watermark);
    }

    /// Everything is committed, as at the end of a sealed segment: each producer keeps only its last
    /// batches. A follower that has restarted or copied without a high watermark has all of them.
    pub fn all_committed(&mut self) {
        self.committed(self.end);
        for window in self.producers.values_mut() {
            window.trim(self.end);
        }
    }

    /// Removes the batches past `end`, where the log was truncated.
    ///
    /// # Panics
    /// When `end` is below the high watermark: committed records are never truncated.
    pub fn undo_from(&mut self, end: Offset) {
        assert!(
            end >= self.high_watermark,
            "cut at {end}, but {} is committed",
            self.high_watermark
        );
        if end < self.end {
            self.end = end;
            self.transactions.undo_from(end);
            if !planted::is("tail-sequences-kept") {
                self.producers.retain(|_, window| window.undo_from(end));
            }
        }
    }

    /// Removes producers that have been idle for `expiration_ms` (`producer.id.expiration.ms`) and
    /// have no uncommitted batch and no open transaction. Returns their number. Checks all
    /// producers, so call it rarely.
    ///
    /// Idle time is measured with the timestamps of the log, so that all replicas agree and a
    /// producer of old data does not expire (L25). `now` limits that time, so that one batch from
    /// the future cannot empty the table.
    pub fn expire(&mut self, expiration_ms: u64, now: TimestampMs) -> usize {
        let time = self.clock.min(now);
        let quiet_since = time.0.saturating_sub_unsigned(expiration_ms);
        let before = self.producers.len();
        let high_watermark = self.high_watermark;
        let open = self.transactions.open();
        self.producers.retain(|producer, window| {
            window.seen().0 > quiet_since
                || window.end() > high_watermark
                || open.contains_key(producer)
        });
        self.transactions.expire(TimestampMs(quiet_since), high_watermark);
        before - self.producers.len()
    }

    /// The segment that the table describes begins at `base`: aborted transactions that ended
    /// before it are forgotten.
    pub fn begin_segment(&mut self, base: Offset) {
        self.transactions.forget_aborted_before(base);
    }

    /// Whether the table has every aborted transaction that ended at `from` or later. The table at
    /// the end of a segment has those of that segment; one that an empty segment has passed on does
    /// not.
    #[must_use]
    pub fn has_aborted_from(&self, from: Offset) -> bool {
        self.transactions.aborted_since <= from || planted::is("state-without-aborts-used")
    }

    #[must_use]
    pub const fn transactions(&self) -> &Transactions {
        &self.transactions
    }

    /// Forgets all sequence numbers, for a log that has lost its newest batches: their producers
    /// continue with any number.
    pub fn forget_sequences(&mut self) {
        self.producers.clear();
    }

    /// Forgets a producer that has written nothing from `offset` on.
    pub(crate) fn forget_before(&mut self, producer: ProducerId, offset: Offset) {
        if self.producers.get(&producer).is_some_and(|window| window.end() <= offset) {
            self.producers.remove(&producer);
        }
        if self.transactions.markers.get(&producer).is_some_and(|last| last.offset < offset) {
            self.transactions.markers.remove(&producer);
        }
    }

    /// Only what a partition needs that continues from these records after a restore or a fork: the
    /// transactions that are still open.
    #[must_use]
    pub fn into_inherited(mut self) -> Self {
        self.forget_sequences();
        self.begin_segment(self.end);
        self.transactions.markers.clear();
        self
    }

    /// Only what is needed to find aborted transactions.
    #[must_use]
    pub fn into_aborted(mut self) -> Transactions {
        self.transactions.markers.clear();
        self.transactions
    }

    /// `read_committed` consumers may read everything below it.
    #[must_use]
    pub fn last_stable(&self) -> Offset {
        self.transactions.last_stable(self.high_watermark)
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.producers.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.producers.is_empty()
    }

    /// The log end: the next batch starts here or later.
    #[must_use]
    pub const fn end(&self) -> Offset {
        self.end
    }

    /// The newest batch of each producer.
    pub fn newest(&self) -> impl Iterator<Item = (ProducerId, &Remembered)> {
        self.producers.iter().map(|(producer, window)| (*producer, window.last()))
    }

    /// The known batches of one producer, oldest first.
    pub fn remembered(&self, producer: ProducerId) -> impl Iterator<Item = &Remembered> {
        self.producers.get(&producer).into_iter().flat_map(Window::iter)
    }

    /// At the limit, removes the sixteenth of the producers that wrote longest ago, so that a flood
    /// of new producers does not search the table for each one. Those with an open transaction stay.
    fn make_room(&mut self) {
        if self.producers.len() < PRODUCERS_PER_PARTITION_MAX {
            return;
        }
        let open = self.transactions.open();
        // Open ones sort last. Leaders keep their number far below the limit.
        let age =
            |producer: &ProducerId, window: &Window| (open.contains_key(producer), window.end());
        let mut ages: Vec<_> = self.producers.iter().map(|(id, window)| age(id, window)).collect();
        let threshold = *ages.select_nth_unstable(PRODUCERS_PER_PARTITION_MAX / 16).1;
        self.producers.retain(|producer, window| age(producer, window) > threshold);
        assert!(self.producers.len() < PRODUCERS_PER_PARTITION_MAX, "no room was made");
    }
}

#[cfg(test)]
mod tests;
