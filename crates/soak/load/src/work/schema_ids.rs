//! The schema ids that pass between the Kafka clients of a workload and its client of the registry.
//!
//! A consumer does not wait for a lookup. It would otherwise take records long after it has fetched
//! them, and after a restore the history could not tell which log they came from.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Mutex, MutexGuard};

/// The most ids that a workload registers, or looks up.
pub(super) const IDS_MAX: usize = 30_000;

/// A schema id, and the partition of the first record that had it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct UsedId {
    pub(super) id: i32,
    pub(super) partition: i32,
}

#[derive(Debug, Default)]
pub(super) struct SchemaIds {
    /// The id that was acknowledged last. No schema has the id 0.
    newest: AtomicI32,
    received: Mutex<Received>,
}

#[derive(Debug, Default)]
struct Received {
    all: BTreeMap<i32, UsedId>,
    /// Those that were not looked up yet.
    new: VecDeque<UsedId>,
    /// The id that was repeated last.
    repeated: i32,
}

impl SchemaIds {
    /// The id that producers put in their values.
    pub(super) fn newest(&self) -> Option<i32> {
        Some(self.newest.load(Ordering::Relaxed)).filter(|id| *id > 0)
    }

    pub(super) fn registered(&self, id: i32) {
        self.newest.store(id, Ordering::Relaxed);
    }

    /// Reports the id of a record that a consumer has received.
    pub(super) fn received(&self, used: UsedId) {
        let mut received = self.lock();
        if received.all.len() < IDS_MAX && !received.all.contains_key(&used.id) {
            received.all.insert(used.id, used);
            received.new.push_back(used);
        }
    }

    /// The next id that was received and not looked up.
    pub(super) fn take_new(&self) -> Option<UsedId> {
        self.lock().new.pop_front()
    }

    /// All received ids in turn, without an end.
    pub(super) fn next_to_repeat(&self) -> Option<UsedId> {
        let mut received = self.lock();
        let later = received.all.range((Bound::Excluded(received.repeated), Bound::Unbounded));
        let (_, &next) = later.chain(&received.all).next()?;
        received.repeated = next.id;
        Some(next)
    }

    fn lock(&self) -> MutexGuard<'_, Received> {
        self.received.lock().expect("nothing panics with the ids in hand")
    }
}

#[cfg(test)]
mod tests {
    use std::iter::from_fn;

    use super::*;

    #[test]
    fn each_received_id_is_new_once_and_is_then_repeated_in_turn() {
        let ids = SchemaIds::default();
        assert_eq!(ids.next_to_repeat(), None);
        for id in [5, 3, 5] {
            ids.received(UsedId { id, partition: 0 });
        }
        let new: Vec<i32> = from_fn(|| ids.take_new()).map(|used| used.id).collect();
        assert_eq!(new, [5, 3]);
        let repeated = from_fn(|| ids.next_to_repeat()).map(|used| used.id);
        assert_eq!(repeated.take(3).collect::<Vec<_>>(), [3, 5, 3]);
    }
}
