//! The committed offsets of a group.

use std::collections::BTreeMap;

use walrus_types::TimestampMs;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the record before it, or [`NO_LEADER_EPOCH`].
    pub leader_epoch: i32,
    /// Free text of the client.
    pub metadata: String,
    pub committed_at: TimestampMs,
    /// Set only if the client sent a retention time.
    pub expires_at: Option<TimestampMs>,
}

/// The client did not send a leader epoch.
pub const NO_LEADER_EPOCH: i32 = -1;

/// Whether the topic for which an offset was committed with this leader epoch was deleted.
pub type IsGone<'a> = &'a dyn Fn(&str, i32) -> bool;

/// A partition by the name of its topic: clients commit offsets by name.
pub(crate) type NamedPartition = (String, i32);

/// Invariant: `count` is the number of offsets; each topic in the map has at least one.
#[derive(Debug, Default)]
pub(crate) struct Offsets {
    topics: BTreeMap<String, BTreeMap<i32, CommittedOffset>>,
    count: usize,
}

impl Offsets {
    pub(crate) fn len(&self) -> usize {
        self.count
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0
    }

    pub(crate) fn get(&self, topic: &str, partition: i32) -> Option<&CommittedOffset> {
        self.topics.get(topic)?.get(&partition)
    }

    pub(crate) fn set(&mut self, (topic, partition): NamedPartition, offset: CommittedOffset) {
        if self.topics.entry(topic).or_default().insert(partition, offset).is_none() {
            self.count += 1;
        }
    }

    pub(crate) fn forget(&mut self, topic: &str, partition: i32) {
        let Some(partitions) = self.topics.get_mut(topic) else { return };
        if partitions.remove(&partition).is_some() {
            self.count -= 1;
        }
        if partitions.is_empty() {
            self.topics.remove(topic);
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, i32, &CommittedOffset)> {
        self.topics.iter().flat_map(|(topic, partitions)| {
            partitions.iter().map(move |(partition, offset)| (topic.as_str(), *partition, offset))
        })
    }
}
