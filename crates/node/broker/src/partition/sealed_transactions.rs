//! Keeps the transactions of sealed segments in memory, for `read_committed` fetches.

use std::{
    collections::{HashMap, VecDeque},
    sync::Arc,
};

use parking_lot::Mutex;
use walrus_replication::Transactions;
use walrus_types::SegmentId;

/// Entries of all cached states together, at about 50 bytes each.
const CACHED_MAX: usize = 500_000;
/// A state without entries counts as this many.
const STATE_WEIGHT: usize = 8;

/// The transactions of sealed segments. At the limit the oldest are dropped.
#[derive(Debug, Default)]
pub(crate) struct SealedTransactions(Mutex<Cache>);

#[derive(Debug, Default)]
struct Cache {
    states: HashMap<SegmentId, Arc<Transactions>>,
    order: VecDeque<(SegmentId, usize)>,
    weight: usize,
}

impl SealedTransactions {
    pub(super) fn get(&self, id: SegmentId) -> Option<Arc<Transactions>> {
        self.0.lock().states.get(&id).cloned()
    }

    pub(super) fn keep(&self, id: SegmentId, state: &Arc<Transactions>) {
        let weight = STATE_WEIGHT + state.aborted_count() + state.open().len();
        let mut cache = self.0.lock();
        if cache.states.insert(id, Arc::clone(state)).is_none() {
            cache.order.push_back((id, weight));
            cache.weight += weight;
        }
        while cache.weight > CACHED_MAX
            && let Some((oldest, weight)) = cache.order.pop_front()
        {
            cache.states.remove(&oldest);
            cache.weight -= weight;
        }
    }
}
