//! Sequence gaps that the broker itself causes by refusing a batch.
//!
//! An idempotent producer has several batches in flight. When the broker refuses the first of them
//! for a temporary reason, the others arrive with sequence numbers that are too high. Judging them
//! by their sequence number would do harm:
//!
//! - OUT_OF_ORDER_SEQUENCE_NUMBER makes librdkafka and franz-go start a new producer epoch and
//!   renumber all unacknowledged batches. Some of those may be in the log already and would be
//!   stored twice.
//! - If the producer is unknown here, the broker accepts any sequence number as its first
//!   (KIP-360), and then takes the refused batch for an old duplicate.
//!
//! So the broker refuses the following batches for the same reason until the producer sends the
//! refused one again.

use std::collections::{BTreeMap, btree_map::Entry};

use walrus_types::{ProducerEpoch, ProducerId, Sequence, UptimeMs, batch::BatchHeader, planted};

use crate::{AppendFailure, Stored};

/// Batches that the producer sent before it received the refusal arrive within this time.
pub(crate) const FOLLOWS_MS: u64 = 1_000;
/// Producers with a remembered refusal. Batches of further ones are judged by their sequence
/// number.
const REFUSED_MAX: usize = 10_000;

/// Per partition and producer, the first refused batch that was not sent again yet.
#[derive(Debug)]
pub struct Gaps<K> {
    refused: BTreeMap<(K, ProducerId), Refused>,
}

#[derive(Debug)]
struct Refused {
    epoch: ProducerEpoch,
    sequence: Sequence,
    at: UptimeMs,
    why: AppendFailure,
}

impl<K> Default for Gaps<K> {
    fn default() -> Self {
        Self { refused: BTreeMap::new() }
    }
}

impl<K: Ord> Gaps<K> {
    /// Whether there are no refused batches, so that every batch is judged normally.
    pub fn is_empty(&self) -> bool {
        self.refused.is_empty()
    }

    /// The reason to refuse a batch without judging it, if it follows a refused one. Call this
    /// before each append.
    pub fn follows_refused(
        &mut self,
        of: K,
        batch: &BatchHeader,
        now: UptimeMs,
    ) -> Option<AppendFailure> {
        let Entry::Occupied(refused) = self.refused.entry((of, batch.producer_id)) else {
            return None;
        };
        if refused.get().is_before(batch, now) && !planted::is("gap-judged") {
            return Some(refused.get().why.clone());
        }
        if refused.get().outranks(batch, now) {
            return None;
        }
        // The producer sends the refused batch again, or has given it up.
        refused.remove();
        None
    }

    /// Records that a batch was refused.
    pub fn refused(&mut self, of: K, batch: &BatchHeader, why: &AppendFailure, now: UptimeMs) {
        let is_idempotent = batch.producer_id != ProducerId::NONE && batch.base_sequence.0 >= 0;
        if !is_idempotent || !why.is_retriable() || why.stored() != Stored::No {
            return;
        }
        let key = (of, batch.producer_id);
        if self.refused.get(&key).is_some_and(|refused| refused.outranks(batch, now)) {
            return;
        }
        if self.refused.len() >= REFUSED_MAX {
            self.refused.retain(|_, refused| refused.is_fresh(now));
        }
        if self.refused.len() < REFUSED_MAX {
            let epoch = batch.producer_epoch;
            let sequence = batch.base_sequence;
            let refused = Refused { epoch, sequence, at: now, why: why.clone() };
            self.refused.insert(key, refused);
        }
    }
}

impl Refused {
    fn is_fresh(&self, now: UptimeMs) -> bool {
        now.since(self.at) <= FOLLOWS_MS
    }

    /// Whether `batch` has an older producer epoch. Such a batch comes from a zombie or was delayed,
    /// so it says nothing about what the current producer has in flight.
    fn outranks(&self, batch: &BatchHeader, now: UptimeMs) -> bool {
        self.is_fresh(now) && batch.producer_epoch < self.epoch
    }

    /// Whether `batch` was sent after this one, in the same producer epoch.
    fn is_before(&self, batch: &BatchHeader, now: UptimeMs) -> bool {
        // Sequence numbers wrap to 0.
        let distance = batch.base_sequence.0.wrapping_sub(self.sequence.0) & i32::MAX;
        let is_later = (1..=i32::MAX / 2).contains(&distance);
        self.is_fresh(now) && self.epoch == batch.producer_epoch && is_later
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::batch::plain_header;

    use super::*;

    const BUSY: AppendFailure = AppendFailure::Busy;

    fn batch(epoch: i16, sequence: i32) -> BatchHeader {
        BatchHeader {
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(epoch),
            base_sequence: Sequence(sequence),
            ..plain_header(1)
        }
    }

    #[test]
    fn what_follows_a_refused_batch_is_refused_until_that_comes_again() {
        for (refused, of, epoch, sequence, now, is_refused) in [
            (10, "a", 0, 11, 1_001, true),
            (10, "a", 0, 12, 2_000, true),
            // It is the refused one, or was sent before it.
            (10, "a", 0, 10, 1_001, false),
            (10, "a", 0, 9, 1_001, false),
            // The producer began another epoch.
            (10, "a", 1, 11, 1_001, false),
            // It does not send the refused one again.
            (10, "a", 0, 11, 2_001, false),
            (10, "b", 0, 11, 1_001, false),
            (i32::MAX, "a", 0, 0, 1_001, true),
        ] {
            let mut gaps = Gaps::default();
            gaps.refused("a", &batch(0, refused), &BUSY, UptimeMs(1_000));
            let found = gaps.follows_refused(of, &batch(epoch, sequence), UptimeMs(now));
            let case = format!("{of}, {epoch}, {sequence} at {now}");
            assert_eq!(found, is_refused.then_some(BUSY), "{case}");
            // What was judged ends it.
            let next = gaps.follows_refused("a", &batch(0, 20), UptimeMs(now));
            assert_eq!(next.is_some(), is_refused || of == "b", "{case}");
        }
    }

    #[test]
    fn a_batch_of_an_older_epoch_neither_ends_nor_replaces_a_refusal() {
        let now = UptimeMs(1_000);
        let mut gaps = Gaps::default();
        gaps.refused((), &batch(1, 10), &BUSY, now);
        assert_eq!(gaps.follows_refused((), &batch(0, 50), now), None);
        gaps.refused((), &batch(0, 50), &BUSY, now);
        assert_eq!(gaps.follows_refused((), &batch(1, 11), now), Some(BUSY));
    }

    #[test]
    fn only_what_is_not_stored_and_may_be_taken_later_makes_a_gap() {
        let mut gaps = Gaps::default();
        for why in [AppendFailure::Unknown, AppendFailure::Deleted, AppendFailure::Overtaken] {
            gaps.refused((), &batch(0, 1), &why, UptimeMs(1));
        }
        let plain = BatchHeader { producer_id: ProducerId::NONE, ..batch(0, 1) };
        gaps.refused((), &plain, &BUSY, UptimeMs(1));
        assert!(gaps.is_empty());
    }

    #[test]
    fn refusals_are_remembered_up_to_a_limit_and_old_ones_go_first() {
        let mut gaps = Gaps::default();
        for of in 0..REFUSED_MAX + 10 {
            gaps.refused(of, &batch(0, 1), &BUSY, UptimeMs(1_000));
        }
        assert_eq!(gaps.refused.len(), REFUSED_MAX);
        gaps.refused(REFUSED_MAX + 20, &batch(0, 1), &BUSY, UptimeMs(9_000));
        assert_eq!(gaps.refused.len(), 1);
    }
}
