//! The commands that change links and their topics.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, TimestampMs, TopicId, TopicPartition};

use crate::link::{Stage, Stop};

/// A change of a link. It happens completely or not at all. Add new variants at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkChange {
    /// Creates the link, or replaces its settings. `random` chooses the range of producer ids.
    Set {
        settings: BTreeMap<String, String>,
        random: u32,
    },
    Delete,
    /// Records the id of the source.
    Pin(String),
    /// Makes a topic of the source a mirror, or adds partitions to one.
    Mirror(NewMirror),
    /// Changes configs of a topic while it is a mirror.
    Configs(TopicId, Vec<(String, Option<String>)>),
    /// For topics by their names.
    Topics(Vec<String>, TopicStep),
    /// For a partition whose open segment has this epoch.
    Partition(TopicPartition, Epoch, PartitionStep),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewMirror {
    /// With the new partitions only.
    pub topic: crate::NewTopic,
    /// The number of partitions that it has already.
    pub has: u32,
    /// For each new partition: its first offset, and the leader epoch at the source.
    pub starts: Vec<(Offset, Epoch)>,
    pub source_drops_markers: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicStep {
    Promote {
        at: TimestampMs,
    },
    Failover,
    Reverse,
    /// Makes a topic that clients write a mirror.
    Demote {
        at: TimestampMs,
        source_drops_markers: bool,
    },
    /// Forgets why its partitions have stopped, or that it was deleted.
    Retry,
    Verified {
        at: TimestampMs,
        is_equal: bool,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionStep {
    /// The source has this leader epoch.
    Outrank(Epoch),
    /// The partition is ready for the stage of its topic at this offset.
    Switch(Stage, Offset),
    Stop(Stop),
    Stale,
    /// The log of the source begins at this offset, past the mirror's end.
    Skip(Offset),
    /// The records from `diverged` on are not the source's. Copying begins again with the segment
    /// that has `from`.
    Rewind {
        diverged: Offset,
        from: Offset,
        at: TimestampMs,
    },
}

impl LinkChange {
    /// Whether the journal leaves it out.
    pub(crate) const fn is_routine(&self) -> bool {
        matches!(self, Self::Partition(_, _, PartitionStep::Outrank(_) | PartitionStep::Switch(..)))
    }
}
