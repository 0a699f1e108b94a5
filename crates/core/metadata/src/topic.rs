//! A topic with its partitions and configs.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, PartitionIndex, TopicId};

use crate::{
    link::{LinkedTopic, Stage},
    map::Map,
    partition::Chain,
};

/// Invariant: partitions are numbered from 0 without gaps, and there is at least one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    pub id: TopicId,
    pub name: Arc<str>,
    /// The replication factor of the partitions that are not pinned: see [`Topic::factor_of`].
    pub replicas_target: u8,
    /// The leader epoch of each partition's first segment. It is greater than all epochs of earlier
    /// topics of the same name, because clients remember the greatest epoch of a partition by the
    /// topic's name. A topic that began as a mirror has 0: the epochs of its source are its own.
    pub first_epoch: Epoch,
    pub(crate) configs: Arc<BTreeMap<String, String>>,
    pub(crate) linked: Option<Arc<LinkedTopic>>,
    pub(crate) undeleted: Option<Arc<Undeleted>>,
    pub(crate) partitions: Map<PartitionIndex, Arc<Chain>>,
}

/// The deleted topic that a topic has brought back, so that its readers get their positions back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undeleted {
    pub id: TopicId,
    pub name: String,
    /// Its leader epochs. Positions with other epochs belong to other topics of that name.
    pub epochs: Range<Epoch>,
}

impl Topic {
    pub fn partition(&self, index: PartitionIndex) -> Option<&Arc<Chain>> {
        self.partitions.get(&index)
    }

    /// The partitions in the order of their numbers.
    pub fn partitions(&self) -> &Map<PartitionIndex, Arc<Chain>> {
        &self.partitions
    }

    /// The replication factor of one of its partitions. Pinned ones may differ from the topic, so
    /// that the factor can change a few partitions at a time.
    pub fn factor_of(&self, partition: &Chain) -> u8 {
        match partition.pin() {
            Some(pin) => u8::try_from(pin.nodes.len()).unwrap_or(u8::MAX),
            None => self.replicas_target,
        }
    }

    /// The configs that are set for this topic. Defaults are not included.
    pub fn configs(&self) -> &BTreeMap<String, String> {
        &self.configs
    }

    pub fn linked(&self) -> Option<&LinkedTopic> {
        self.linked.as_deref()
    }

    /// Set if an undelete has created the topic, at feature level 4 or later.
    pub fn undeleted(&self) -> Option<&Undeleted> {
        self.undeleted.as_deref()
    }

    /// The link that writes the topic, or is about to.
    pub fn mirrored_by(&self) -> Option<&str> {
        let linked = self.linked()?;
        (linked.stage == Stage::Mirror).then_some(&linked.link)
    }

    /// Whether a link writes one of its partitions now.
    pub fn has_mirror(&self) -> bool {
        self.partitions.iter().any(|(_, chain)| chain.is_mirror())
    }

    /// The least leader epoch that no partition has used.
    pub(crate) fn epoch_after(&self) -> Epoch {
        let greatest = self.partitions.iter().map(|(_, partition)| partition.open.key.epoch).max();
        greatest.map_or(self.first_epoch, Epoch::next)
    }
}
