//! The operations of a [`Store`] that concern all disks of a node.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    sync::Arc,
};

use bytes::Bytes;
use parking_lot::Mutex;
use walrus_types::{SegmentId, TimestampMs, TopicId, TopicPartition};

use super::Stores;
use crate::{
    planted,
    store::{ControlError, DirectWrites, RemoveError, RetainedStats, Store, StoreStats},
    wal::{Done, Erasure},
};

/// A control record on its way to all disks.
struct ControlPut {
    disks_left: usize,
    /// The last disk to finish calls this, or the first one that fails.
    done: Option<Done>,
}

#[expect(clippy::missing_errors_doc, reason = "each is as the method of `Store` with its name")]
impl Stores {
    /// The store of each disk.
    pub fn each(&self) -> impl Iterator<Item = Store> + use<> {
        let all: Vec<_> = self.0.read().members.iter().map(|member| member.store.clone()).collect();
        all.into_iter()
    }

    /// `done` is called when the record, and all that was appended to any disk before it, is
    /// durable. After an error the record may have changed.
    pub fn put_control(&self, key: u32, value: &Bytes, done: Done) -> Result<(), ControlError> {
        let count = if planted::is("fence-on-first-disk") { 1 } else { usize::MAX };
        let stores: Vec<_> = self.each().take(count).collect();
        let put = Arc::new(Mutex::new(ControlPut { disks_left: stores.len(), done: Some(done) }));
        for store in stores {
            let put = Arc::clone(&put);
            let on_this_disk: Done = Box::new(move |result| {
                let mut put = put.lock();
                put.disks_left -= 1;
                let is_over = put.disks_left == 0 || result.is_err();
                if is_over && let Some(done) = put.done.take() {
                    done(result);
                }
            });
            store.put_control(key, value.clone(), on_this_disk)?;
        }
        Ok(())
    }

    /// Chooses the direct writes of all disks, also of those that are added later.
    pub fn set_direct_writes(&self, which: DirectWrites) {
        let state = self.0.read();
        for member in &state.members {
            member.store.set_direct_writes(which);
        }
    }

    /// Names the internal topics for all disks, also for those that are added later.
    pub fn set_internal_topics(&self, topics: impl IntoIterator<Item = TopicId> + Clone) {
        let state = self.0.read();
        for member in &state.members {
            member.store.set_internal_topics(topics.clone());
        }
    }

    /// Whether all disks are full.
    #[must_use]
    pub fn disk_full(&self) -> bool {
        self.each().all(|store| store.disk_full())
    }

    /// The sums over all disks. Ages and room are the greatest of any disk, and positions are those
    /// of the first.
    #[must_use]
    pub fn stats(&self) -> StoreStats {
        let state = self.0.read();
        let mut sum = state.members[0].store.stats();
        for member in &state.members[1..] {
            sum.add(member.store.stats());
        }
        sum.add_counters(&state.removed);
        sum
    }

    #[must_use]
    pub fn wal_erasure(&self) -> Erasure {
        let all: Vec<_> = self.each().map(|store| store.wal_erasure()).collect();
        let left_bytes = all.iter().map(|erasure| erasure.left_bytes).sum();
        Erasure { left_bytes, problem: all.into_iter().find_map(|erasure| erasure.problem) }
    }

    pub fn retained(&self) -> io::Result<RetainedStats> {
        self.each().try_fold(RetainedStats::default(), |sum, store| {
            let RetainedStats { segments, bytes, oldest } = store.retained()?;
            let oldest = oldest.into_iter().chain(sum.oldest).min();
            Ok(RetainedStats {
                segments: sum.segments + segments,
                bytes: sum.bytes + bytes,
                oldest,
            })
        })
    }

    pub fn prune(&self, id: SegmentId) -> Result<(), RemoveError> {
        on_each(self.that_may_have(id), |store| store.prune(id))
    }

    pub fn prune_and_retain(&self, id: SegmentId, at: TimestampMs) -> Result<(), RemoveError> {
        on_each(self.that_may_have(id), |store| store.prune_and_retain(id, at))
    }

    pub fn remove_partition(&self, partition: TopicPartition) -> Result<(), RemoveError> {
        on_each(self.each(), |store| store.remove_partition(partition))
    }

    pub fn remove_topic(&self, topic: TopicId) -> Result<(), RemoveError> {
        on_each(self.each(), |store| store.remove_topic(topic))
    }

    pub fn topics_on_disk(&self) -> io::Result<Vec<TopicId>> {
        self.union(Store::topics_on_disk)
    }

    pub fn partitions_on_disk(&self, topic: TopicId) -> io::Result<Vec<TopicPartition>> {
        self.union(|store| store.partitions_on_disk(topic))
    }

    pub fn segments_on_disk(&self, partition: TopicPartition) -> io::Result<Vec<SegmentId>> {
        self.union(|store| store.segments_on_disk(partition))
    }

    pub fn segments_with_state(&self, partition: TopicPartition) -> io::Result<Vec<SegmentId>> {
        self.union(|store| store.segments_with_state(partition))
    }

    pub fn complete_segments(
        &self,
        partition: TopicPartition,
        sizes: &BTreeMap<SegmentId, u64>,
    ) -> io::Result<Vec<SegmentId>> {
        self.union(|store| store.complete_segments(partition, sizes))
    }

    /// The stores that may have a segment. The others are spared a deletion, which would erase their
    /// write-ahead logs.
    pub(super) fn that_may_have(&self, id: SegmentId) -> impl Iterator<Item = Store> {
        let is_alone = self.0.read().members.len() == 1;
        self.each().filter(move |store| {
            is_alone || store.shared().segment_in_use(id).is_some() || store.has(id)
        })
    }

    fn union<T: Ord>(&self, list: impl Fn(&Store) -> io::Result<Vec<T>>) -> io::Result<Vec<T>> {
        let mut all = BTreeSet::new();
        for store in self.each() {
            all.extend(list(&store)?);
        }
        Ok(all.into_iter().collect())
    }
}

/// Calls `remove` for every store, also after a failure, and returns the first error.
fn on_each(
    stores: impl Iterator<Item = Store>,
    remove: impl Fn(Store) -> Result<(), RemoveError>,
) -> Result<(), RemoveError> {
    let results: Vec<_> = stores.map(remove).collect();
    results.into_iter().collect()
}
