//! Remembers on which nodes the sealed segments of each partition are, so that a Metadata request
//! reads only the chains that have changed.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use walrus_metadata::{Alike, Chain, Metadata};
use walrus_types::TopicPartition;

/// The sums of a chain, valid while the metadata has that very chain.
type Known = (Weak<Chain>, Arc<[Alike]>);

/// The sums of the partitions that clients have asked for. It has at most one entry more than the
/// metadata has partitions.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sums(Arc<Mutex<BTreeMap<TopicPartition, Known>>>);

impl Sums {
    pub(super) fn of(
        &self,
        metadata: &Metadata,
        id: TopicPartition,
        chain: &Arc<Chain>,
    ) -> Arc<[Alike]> {
        if chain.sealed().is_empty() {
            return Arc::default();
        }
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((known, sums)) = lock().get(&id)
            && std::ptr::eq(known.as_ptr(), Arc::as_ptr(chain))
        {
            return Arc::clone(sums);
        }
        let sums: Arc<[Alike]> = chain.sum_by_replicas().into();
        let mut all = lock();
        if all.len() > metadata.partitions_total() {
            all.retain(|id, _| metadata.partition(*id).is_some());
        }
        all.insert(id, (Arc::downgrade(chain), Arc::clone(&sums)));
        sums
    }
}
