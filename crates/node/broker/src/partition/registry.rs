//! Loaded partitions. Partitions without requests are not loaded and cost nothing.

use std::{collections::HashMap, sync::Arc};

use parking_lot::RwLock;
use tokio::sync::OnceCell;
use walrus_types::{TopicId, TopicPartition};

use super::Partition;

pub use super::unavailable::Unavailable;

/// Loaded once, by the first request.
type Slot = Arc<OnceCell<Arc<Partition>>>;

/// All partitions that are loaded or being loaded.
#[derive(Debug, Default)]
pub struct Partitions {
    slots: RwLock<HashMap<TopicPartition, Slot>>,
}

impl Partitions {
    pub fn loaded(&self, id: TopicPartition) -> Option<Arc<Partition>> {
        self.slots.read().get(&id)?.get().cloned()
    }

    /// Returns the partition, and loads it with `load` if necessary. Concurrent calls load it once.
    ///
    /// # Errors
    /// Those of `load`; the next call tries again.
    pub async fn get_or_load(
        &self,
        id: TopicPartition,
        load: impl Future<Output = Result<Arc<Partition>, Unavailable>>,
    ) -> Result<Arc<Partition>, Unavailable> {
        let slot = Arc::clone(self.slots.write().entry(id).or_default());
        slot.get_or_try_init(|| load).await.cloned()
    }

    pub fn all(&self) -> Vec<Arc<Partition>> {
        self.slots.read().values().filter_map(|slot| slot.get().cloned()).collect()
    }

    /// Removes a partition that another broker leads now.
    pub fn remove(&self, partition: &Arc<Partition>) {
        let mut slots = self.slots.write();
        let known = slots.get(&partition.id()).and_then(|slot| slot.get());
        if known.is_some_and(|known| Arc::ptr_eq(known, partition)) {
            slots.remove(&partition.id());
        }
    }

    /// Removes the partitions of a topic and returns the loaded ones.
    pub fn remove_topic(&self, topic: TopicId) -> Vec<Arc<Partition>> {
        let mut slots = self.slots.write();
        let gone: Vec<_> = slots.keys().filter(|id| id.topic == topic).copied().collect();
        gone.iter().filter_map(|id| slots.remove(id)?.get().cloned()).collect()
    }
}
