//! Values that are loaded once and kept up to a size. Readers of one value share its download, which
//! continues when they give up: otherwise nothing would ever arrive from a slow store.

use std::{
    collections::{BTreeMap, HashMap},
    fmt,
    hash::Hash,
};

use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared},
};
use parking_lot::Mutex;
use tokio::{task::AbortHandle, time::Instant};

use super::BucketFailure;

/// The least size of a value, which limits their number.
pub(super) const BYTES_MIN: u64 = 64 << 10;

type Load<V> = BoxFuture<'static, Result<V, BucketFailure>>;

/// Stops a download that is neither in the cache nor awaited.
struct Stop(AbortHandle);

impl Drop for Stop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

struct Slot<V> {
    value: Shared<Load<V>>,
    is_loaded: AbortHandle,
    bytes: u64,
    used: u64,
}

/// Invariants: `by_use` has the `used` of each slot; `bytes` is their sum.
struct Slots<K, V> {
    all: HashMap<K, Slot<V>>,
    by_use: BTreeMap<u64, K>,
    bytes: u64,
    uses: u64,
}

impl<K: Copy + Eq + Hash, V> Slots<K, V> {
    fn remove(&mut self, key: &K) -> Option<Slot<V>> {
        let slot = self.all.remove(key)?;
        self.by_use.remove(&slot.used);
        self.bytes -= slot.bytes;
        Some(slot)
    }
}

/// The values that were used last.
pub(super) struct Cache<K, V> {
    slots: Mutex<Slots<K, V>>,
    bytes_max: u64,
}

/// A value, loaded or not.
pub(super) struct Wanted<V> {
    value: Shared<Load<V>>,
    pub(super) is_loaded: bool,
}

impl<K: Copy + Eq + Hash, V: Clone + Send + Sync + 'static> Cache<K, V> {
    pub(super) fn new(bytes_max: u64) -> Self {
        let slots = Slots { all: HashMap::new(), by_use: BTreeMap::new(), bytes: 0, uses: 0 };
        Self { slots: Mutex::new(slots), bytes_max }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.slots.lock().bytes
    }

    /// Begins to load a value of about `bytes`, unless that has begun.
    pub(super) fn want(&self, key: K, bytes: u64, load: impl FnOnce() -> Load<V>) -> Wanted<V> {
        let mut slots = self.slots.lock();
        slots.uses += 1;
        let used = slots.uses;
        let slot = slots.remove(&key).unwrap_or_else(|| {
            let task = tokio::spawn(load());
            let stop = Stop(task.abort_handle());
            let is_loaded = task.abort_handle();
            let value = async move {
                let _stop = stop;
                task.await.map_err(BucketFailure::local)?
            };
            Slot { value: value.boxed().shared(), is_loaded, bytes: bytes.max(BYTES_MIN), used }
        });
        let mut evicted = Vec::new();
        while slots.bytes + slot.bytes > self.bytes_max
            && let Some((_, oldest)) = slots.by_use.pop_first()
        {
            evicted.push(slots.remove(&oldest));
        }
        let wanted = Wanted { value: slot.value.clone(), is_loaded: slot.is_loaded.is_finished() };
        slots.bytes += slot.bytes;
        slots.by_use.insert(used, key);
        slots.all.insert(key, Slot { used, ..slot });
        // Dropping a value deletes its file, so that happens outside the lock.
        drop((slots, evicted));
        wanted
    }

    /// Waits for a value; `None` if it is not there at `until`. A failed load is reported once.
    pub(super) async fn wait(
        &self,
        key: K,
        wanted: Wanted<V>,
        until: Option<Instant>,
    ) -> Result<Option<V>, BucketFailure> {
        let loaded = match until {
            Some(until) if !wanted.is_loaded => {
                tokio::time::timeout_at(until, wanted.value).await.ok()
            }
            _ => Some(wanted.value.await),
        };
        loaded.transpose().inspect_err(|_| self.forget(key))
    }

    pub(super) fn forget(&self, key: K) {
        let slot = self.slots.lock().remove(&key);
        drop(slot);
    }

    pub(super) fn forget_where(&self, is_unwanted: impl Fn(&K) -> bool) {
        let mut slots = self.slots.lock();
        let keys: Vec<K> = slots.by_use.values().copied().filter(is_unwanted).collect();
        let removed: Vec<_> = keys.iter().map(|key| slots.remove(key)).collect();
        drop((slots, removed));
    }

    pub(super) fn clear(&self) {
        let mut slots = self.slots.lock();
        (slots.bytes, slots.by_use) = (0, BTreeMap::new());
        let all = std::mem::take(&mut slots.all);
        drop((slots, all));
    }
}

impl<K, V> fmt::Debug for Cache<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cache").field("bytes_max", &self.bytes_max).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    async fn get(cache: &Cache<u8, u8>, key: u8, loads: Result<u8, BucketFailure>) -> Option<u8> {
        let wanted = cache.want(key, BYTES_MIN, || async { loads }.boxed());
        cache.wait(key, wanted, None).await.ok().flatten()
    }

    #[tokio::test]
    async fn a_download_goes_on_after_its_reader_has_given_up() {
        let cache = Cache::new(BYTES_MIN);
        let (arrives, arrived) = oneshot::channel();
        let wanted = cache.want(1, 1, || async { Ok(arrived.await.unwrap()) }.boxed());
        assert_eq!(cache.wait(1, wanted, Some(Instant::now())).await.unwrap(), None);
        arrives.send(7).unwrap();
        assert_eq!(get(&cache, 1, Ok(8)).await, Some(7));
    }

    #[tokio::test]
    async fn a_failure_is_not_kept_and_the_value_that_was_used_longest_ago_goes_first() {
        let cache = Cache::new(2 * BYTES_MIN);
        assert_eq!(get(&cache, 1, Err(BucketFailure::NoBucket)).await, None);
        for (key, loads, expected) in
            [(1, 10, 10), (2, 20, 20), (1, 11, 10), (3, 30, 30), (1, 12, 10), (2, 21, 21)]
        {
            assert_eq!(get(&cache, key, Ok(loads)).await, Some(expected));
        }
    }
}
