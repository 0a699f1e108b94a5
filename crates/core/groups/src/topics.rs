//! What a coordinator has to know of the cluster: topics, and the configs of groups.

use std::fmt;

use walrus_types::{PartitionIndex, TopicId, TopicPartition};

use crate::limits::GroupLimits;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicShape {
    pub id: TopicId,
    pub partitions: i32,
}

/// The topics of the cluster at the time of an event.
pub trait Topics: fmt::Debug + Send + Sync {
    fn find(&self, name: &str) -> Option<TopicShape>;

    /// The limits of a group, if they can differ from those with which the coordinator began.
    fn limits(&self, _group: &str) -> Option<GroupLimits> {
        None
    }
}

/// No topics, until the caller has given some.
impl Topics for () {
    fn find(&self, _name: &str) -> Option<TopicShape> {
        None
    }
}

pub(crate) fn partitions(topic: TopicShape) -> impl Iterator<Item = TopicPartition> {
    (0..topic.partitions)
        .map(move |index| TopicPartition { topic: topic.id, partition: PartitionIndex(index) })
}
