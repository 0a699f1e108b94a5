//! The commands that change links and their topics.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, TimestampMs, TopicId, TopicPartition};

use crate::{
    Feature, NewTopic,
    link::{ACCESS, Demotion, REGISTRY, SUBJECTS, SiteRole, Stage, Stop},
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
    /// [`TopicStep::Demote`], together with what must be in place before the first copy.
    Demote(Demotions),
    /// Gives the link a role, if it still has the role `from`.
    Role { from: Option<SiteRole>, to: SiteRole },
}

/// Topics that become mirrors.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Demotions {
    /// By name.
    pub topics: Vec<(String, Demotion)>,
    pub at: TimestampMs,
    /// See [`LinkedTopic::source_drops_markers`](crate::link::LinkedTopic::source_drops_markers).
    pub source_drops_markers: bool,
    /// The new role of the link, if that changes.
    pub role: Option<SiteRole>,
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
    /// The source has been promoted, so the configs of the topic are changed there from now on.
    HandOverConfigs,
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
    pub(crate) fn needs(&self) -> Feature {
        match self {
            Self::Topics(_, TopicStep::TrustMarkers) => Feature::KeptMarkers,
            Self::Topics(_, TopicStep::HandOverConfigs) | Self::Demote(_) | Self::Role { .. } => {
                Feature::SecondSite
            }
            // An older controller would accept these settings, and could not follow them.
            Self::Set { settings, .. }
                if settings.contains_key(ACCESS)
                    || settings.contains_key(SUBJECTS)
                    || settings.get(REGISTRY).is_some_and(|urls| urls.contains(',')) =>
            {
                Feature::SecondSite
            }
            Self::Set { .. }
            | Self::Delete
            | Self::Pin(_)
            | Self::Mirror(_)
            | Self::Configs(..)
            | Self::Topics(..)
            | Self::Partition(..) => Feature::Links,
        }
    }

    /// Whether leaders propose it in their normal work. The journal leaves such changes out.
    pub(crate) const fn is_routine(&self) -> bool {
        matches!(self, Self::Partition(_, _, PartitionStep::Outrank(_) | PartitionStep::Switch(..)))
    }
}
