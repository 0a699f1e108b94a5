//! The log has the batches of each producer in order, without gaps and exactly once.

use walrus_types::{ProducerId, Sequence, batch::BatchHeader};

use super::Truth;
use crate::message::{Key, number};

impl Truth {
    pub(super) fn check_sequence(&mut self, batch: &BatchHeader) {
        if batch.producer_id == ProducerId::NONE {
            return;
        }
        let next = self.next.entry(batch.producer_id).or_insert(Sequence(0));
        must!(number(batch) >= *next, "{batch:?} is in the log twice");
        must!(number(batch) == *next, "a gap before {batch:?}");
        *next = next.plus(batch.record_count);
    }

    /// Whether the batch is committed.
    pub(crate) fn is_visible(&self, (producer, number): Key) -> bool {
        self.next.get(&producer).is_some_and(|next| number < *next)
    }
}
