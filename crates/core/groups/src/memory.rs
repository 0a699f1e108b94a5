//! What groups may still add when their node runs out of memory.

use std::collections::BTreeMap;

use crate::{errors::GroupError, topics::TopicShape};

/// How much memory the node has left for groups. Each level also rejects what the one before does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Memory {
    Enough,
    /// New groups are rejected, and so are new offsets that no member commits.
    Short,
    /// Existing groups get no further members and no further partitions.
    Exhausted,
}

impl Memory {
    pub(crate) fn admit_member(self) -> Result<(), GroupError> {
        if self == Self::Exhausted { Err(GroupError::NoMemory) } else { Ok(()) }
    }

    /// Whether a group may change from the `known` topics to the `found` ones. A group that was just
    /// loaded knows no topics, so the number of partitions that its members are `assigned` counts too.
    pub(crate) fn admits_topics(
        self,
        found: &BTreeMap<String, TopicShape>,
        known: &BTreeMap<String, TopicShape>,
        assigned: usize,
    ) -> bool {
        self != Self::Exhausted || partition_count(found) <= partition_count(known).max(assigned)
    }
}

fn partition_count(topics: &BTreeMap<String, TopicShape>) -> usize {
    topics.values().map(|topic| usize::try_from(topic.partitions).unwrap_or(0)).sum()
}
