//! What a deletion covers.

use std::fmt;

use walrus_types::{SegmentId, TopicId, TopicPartition};

use super::entry;
use crate::wal::Entry;

/// What one deletion covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Removal {
    /// One segment.
    Segment(SegmentId),
    /// All segments of a partition.
    Partition(TopicPartition),
    /// All segments of a topic.
    Topic(TopicId),
}

impl Removal {
    pub(super) fn covers(self, id: SegmentId) -> bool {
        match self {
            Self::Segment(own) => own == id,
            Self::Partition(own) => own == id.partition,
            Self::Topic(own) => own == id.partition.topic,
        }
    }

    pub(super) fn entry(self) -> Entry {
        match self {
            Self::Segment(id) => entry::prune(id),
            Self::Partition(partition) => entry::remove_partition(partition),
            Self::Topic(topic) => entry::remove_topic(topic),
        }
    }
}

impl fmt::Display for Removal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Segment(id) => id.fmt(f),
            Self::Partition(partition) => partition.fmt(f),
            Self::Topic(topic) => topic.fmt(f),
        }
    }
}
