//! The commands that change links and their topics.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, TimestampMs, TopicId, TopicPartition};

use crate::{
    NewTopic,
    link::{Stage, Stop},
};

/// A change of a link. It happens completely or not at all. Add new variants at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LinkChange {
    /// Creates the link, or replaces its settings.
    Set {
        settings: BTreeMap<String, String>,
        /// With the first link of a cluster, this number chooses its range of producer ids.
        random: u32,
    },
    /// Deletes a link that has no mirror any more.
    Delete,
    /// Records the cluster id of the source.
    Pin(String),
    /// Makes a topic of the source a mirror, or adds partitions to one.
    Mirror(NewMirror),
    /// Changes configs of a topic while it is a mirror. `None` deletes a config.
    Configs(TopicId, Vec<(String, Option<String>)>),
    /// Takes one step for each of the topics with these names.
    Topics(Vec<String>, TopicStep),
    /// Takes a step for a partition, if its open segment still has this epoch.
    Partition(TopicPartition, Epoch, PartitionStep),
}

/// A topic of the source, or its new partitions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewMirror {
    /// The topic, with only the partitions that are to be added.
    pub topic: NewTopic,
    /// The number of partitions that the mirror has already. It is 0 for a new topic.
    pub has: u32,
    /// The first offset of each new partition, and its leader epoch at the source.
    pub starts: Vec<(Offset, Epoch)>,
    /// See [`LinkedTopic::source_drops_markers`](crate::link::LinkedTopic::source_drops_markers).
    pub source_drops_markers: bool,
}

/// A change of a whole topic of a link. Add new variants at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicStep {
    /// Takes a mirror to [`Stage::Promoted`]. In any other stage it changes nothing.
    Promote { at: TimestampMs },
    /// Takes the topic to [`Stage::FailedOver`], also from a promotion that cannot finish.
    Failover,
    /// Sends what clients write from here on back to the source.
    Reverse,
    /// Makes a topic that clients write a mirror. It need not belong to the link yet.
    Demote { at: TimestampMs, source_drops_markers: bool },
    /// Forgets why the partitions of the topic have stopped, or that the topic was deleted.
    Retry,
    /// Records the result of a comparison with the source.
    Verified { at: TimestampMs, is_equal: bool },
    /// The source keeps markers, and the mirror has all that it wrote before it began to.
    TrustMarkers,
}

/// A change of one partition of a link. Add new variants at the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionStep {
    /// The source has this leader epoch, so the next segment gets one that is far above it.
    Outrank(Epoch),
    /// The old writer has finished at this offset, so a roll there takes the partition to the stage.
    /// It is rejected if the topic has another stage.
    Switch(Stage, Offset),
    /// The link cannot continue until an operator acts.
    Stop(Stop),
    /// See [`LinkedPartition::is_stale`](crate::link::LinkedPartition::is_stale).
    Stale,
    /// The log of the source begins at this offset, past the mirror's end. The mirror drops its
    /// records and continues there.
    Skip(Offset),
    /// The records from `diverged` on are not the source's. Copying begins again with the segment
    /// that has `from`.
    Rewind { diverged: Offset, from: Offset, at: TimestampMs },
}

impl LinkChange {
    /// The feature that a cluster needs for this change.
    pub(crate) const fn needs(&self) -> crate::Feature {
        if matches!(self, Self::Topics(_, TopicStep::TrustMarkers)) {
            crate::Feature::KeptMarkers
        } else {
            crate::Feature::Links
        }
    }

    /// Whether leaders propose it in their normal work. The journal leaves such changes out.
    pub(crate) const fn is_routine(&self) -> bool {
        matches!(self, Self::Partition(_, _, PartitionStep::Outrank(_) | PartitionStep::Switch(..)))
    }
}
