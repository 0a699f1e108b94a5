//! A topic with its partitions and configs.

use std::{collections::BTreeMap, sync::Arc};

use walrus_types::{Epoch, PartitionIndex, TopicId};

use crate::{map::Map, partition::Partition};

/// Invariant: partitions are numbered from 0 without gaps, and there is at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub id: TopicId,
    pub name: Arc<str>,
    /// The replication factor.
    pub replicas_target: u8,
    /// The leader epoch of each partition's first segment. It is greater than all epochs of earlier
    /// topics of the same name, because clients remember the greatest epoch of a partition by the
    /// topic's name.
    pub first_epoch: Epoch,
    pub(crate) configs: Arc<BTreeMap<String, String>>,
    pub(crate) partitions: Map<PartitionIndex, Arc<Partition>>,
}

impl Topic {
    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<Partition>> {
        self.partitions.get(&index)
    }

    /// The partitions in the order of their numbers.
    pub fn partitions(&self) -> &Map<PartitionIndex, Arc<Partition>> {
        &self.partitions
    }

    /// The configs that are set for this topic. Defaults are not included.
    pub fn configs(&self) -> &BTreeMap<String, String> {
        &self.configs
    }

    /// The least leader epoch that no partition has used.
    pub(crate) fn epoch_after(&self) -> Epoch {
        let greatest = self.partitions.iter().map(|(_, partition)| partition.open.key.epoch).max();
        greatest.map_or(self.first_epoch, Epoch::next)
    }
}
