//! What changed between two versions of the metadata. Nodes use it to react to new commands.

use std::sync::Arc;

use walrus_types::{Epoch, NodeId, OperationId, TopicId, TopicPartition};

use crate::{
    map::{Change, Map},
    metadata::Metadata,
    partition::Chain,
    segment::{Sealed, SegmentKey},
    topic::Topic,
};

/// One change. A new topic comes before its partitions; the partitions of a deleted topic are not
/// listed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Difference {
    /// The node registered or was fenced, or its state or configs changed.
    Node(NodeId),
    ClusterConfigs,
    /// Users, rules or tokens changed.
    Security,
    TopicAdded(TopicId),
    /// The topic as it was before it was deleted.
    TopicRemoved(Arc<Topic>),
    /// The configs of the topic changed.
    TopicConfigs(TopicId),
    /// An operation started or ended.
    Operation(OperationId),
    /// The partition is new, or its segments, their replicas or the log start offset changed.
    Partition(TopicPartition),
}

impl Metadata {
    /// Lists the changes since `old`. The cost depends on the number of changes, not on the size of
    /// the metadata.
    pub fn diff(&self, old: &Self) -> Vec<Difference> {
        let mut found = Vec::new();
        self.nodes.diff(&old.nodes, Arc::ptr_eq, &mut |id, _| found.push(Difference::Node(*id)));
        if !Arc::ptr_eq(&self.cluster_configs, &old.cluster_configs) {
            found.push(Difference::ClusterConfigs);
        }
        if !Arc::ptr_eq(&self.security, &old.security) {
            found.push(Difference::Security);
        }
        self.operations.diff(&old.operations, Arc::ptr_eq, &mut |id, change| match change {
            Change::Added(_) | Change::Changed { .. } => found.push(Difference::Operation(*id)),
            // Ended operations are deleted after a while.
            Change::Removed(_) => {}
        });
        self.topics.diff(&old.topics, Arc::ptr_eq, &mut |id, change| match change {
            Change::Added(topic) => {
                found.push(Difference::TopicAdded(*id));
                partitions(topic, &Map::default(), &mut found);
            }
            Change::Removed(topic) => found.push(Difference::TopicRemoved(Arc::clone(topic))),
            Change::Changed { old, new } => {
                if !Arc::ptr_eq(&old.configs, &new.configs) {
                    found.push(Difference::TopicConfigs(*id));
                }
                partitions(new, &old.partitions, &mut found);
            }
        });
        found
    }

    /// The names of topics that were deleted since `old` and do not exist now. Includes topics that
    /// were created after `old`. `None` if the limit of remembered deletions was exceeded since.
    pub fn names_freed(&self, old: &Self) -> Option<Vec<Arc<str>>> {
        if self.epoch_floor != old.epoch_floor {
            return None;
        }
        let mut freed = Vec::new();
        self.tombstones.diff(&old.tombstones, Epoch::eq, &mut |name, change| match change {
            Change::Added(_) | Change::Changed { .. } => freed.push(Arc::clone(name)),
            // A topic with this name exists again.
            Change::Removed(_) => {}
        });
        Some(freed)
    }
}

fn partitions(
    topic: &Topic,
    old: &Map<walrus_types::PartitionIndex, Arc<Chain>>,
    found: &mut Vec<Difference>,
) {
    topic.partitions.diff(old, Arc::ptr_eq, &mut |index, _| {
        let place = TopicPartition { topic: topic.id, partition: *index };
        found.push(Difference::Partition(place));
    });
}

impl Chain {
    /// The segments of `old` that are not in the chain any more: their files can be deleted.
    /// Includes a segment that was open in `old` and was sealed without records.
    pub fn dropped_since(&self, old: &Self) -> Vec<SegmentKey> {
        let mut dropped = Vec::new();
        self.sealed.diff(&old.sealed, Sealed::eq, &mut |key, change| {
            if let Change::Removed(_) = change {
                dropped.push(*key);
            }
        });
        if !self.contains(old.open.key) {
            dropped.push(old.open.key);
        }
        dropped
    }
    /// The sealed segments that were in the chain of `old` and have other replicas now. Includes a
    /// segment that was open in `old` and got fewer replicas with a narrow seal.
    pub fn regrouped_since(&self, old: &Self) -> Vec<SegmentKey> {
        let mut regrouped = Vec::new();
        self.sealed.diff(
            &old.sealed,
            |new, old| new.replicas == old.replicas,
            &mut |key, change| {
                let other = match change {
                    Change::Added(new) => *key == old.open.key && new.replicas != old.open.replicas,
                    Change::Changed { .. } => true,
                    Change::Removed(_) => false,
                };
                if other {
                    regrouped.push(*key);
                }
            },
        );
        regrouped
    }
}
