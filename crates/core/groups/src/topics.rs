//! What a coordinator has to know of the cluster: topics, and the configs of groups.

use std::{fmt, ops::Range};

use walrus_types::{Epoch, Offset, PartitionIndex, TopicId, TopicPartition};

use crate::GroupLimits;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TopicShape {
    pub id: TopicId,
    pub partitions: i32,
}

/// A topic that has brought a deleted one back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndeletedTopic {
    pub name: String,
    pub shape: TopicShape,
    /// The name that the deleted topic had.
    pub deleted_name: String,
    /// The leader epochs of the deleted topic.
    pub epochs: Range<Epoch>,
}

/// The topics of the cluster at the time of an event.
pub trait Topics: fmt::Debug + Send + Sync {
    fn find(&self, name: &str) -> Option<TopicShape>;

    /// The limits of a group, if they can differ from those with which the coordinator began.
    fn limits(&self, _group: &str) -> Option<GroupLimits> {
        None
    }

    /// The epoch of a partition's open segment, if records may have it.
    fn open_epoch(&self, _topic: &str, _partition: i32) -> Option<Epoch> {
        None
    }

    /// The offset from which new records have replaced those that a client may have read in `epoch`.
    fn lost_from(&self, _topic: &str, _partition: i32, _epoch: Epoch) -> Option<Offset> {
        None
    }

    /// For how long a topic that is deleted now can be brought back, if at all.
    fn undelete_ms(&self) -> Option<u64> {
        None
    }

    fn undeleted(&self) -> Vec<UndeletedTopic> {
        Vec::new()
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
