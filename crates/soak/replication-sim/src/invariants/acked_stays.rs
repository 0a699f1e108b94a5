//! An acknowledgement is true and stays true: the batch is at that offset, exactly once.

use std::collections::BTreeMap;

use walrus_types::{Offset, ProducerId, Sequence};

use super::Truth;
use crate::{
    message::{Key, key},
    raft::Record,
};

impl Truth {
    /// A producer receives the acknowledgement that its batch is at `base`.
    pub(crate) fn acked(&mut self, key_told: Key, base: Offset) {
        let there = self.visible.partition_point(|batch| batch.base_offset < base);
        let there = self.visible.get(there).filter(|batch| batch.base_offset == base).map(key);
        must!(there == Some(key_told), "acknowledged at {base}, where something else is");
        let told = *self.acked.entry(key_told).or_insert(base);
        must!(told == base, "{key_told:?} was acknowledged at two offsets");
    }

    /// No seal ends below a committed offset.
    pub(super) fn check_nothing_lost(&self, record: &Record, end: Offset) {
        let epoch = record.open.epoch;
        let commit = self.commits.get(&epoch).copied().unwrap_or(record.open.base);
        must!(end >= commit, "{commit} is committed in {epoch} and lost: it is sealed at {end}");
    }

    /// Every acknowledged batch is at its offset, and the log has all batches of each producer.
    pub(crate) fn check_end(&self, sent: &BTreeMap<ProducerId, Sequence>) {
        let places: BTreeMap<Key, Offset> =
            self.visible.iter().map(|batch| (key(batch), batch.base_offset)).collect();
        for (told, base) in &self.acked {
            must!(places.get(told) == Some(base), "{told:?} was acknowledged at {base}");
        }
        for (id, next) in sent {
            let reached = self.next.get(id).copied().unwrap_or(Sequence(0));
            must!(reached == *next, "what producer {id} sent is in the log");
        }
    }
}
