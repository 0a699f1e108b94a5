//! What the metadata records about links, which copy topics of another cluster into mirrors.
//!
//! A segment has one kind of writer for its whole life: the link, or clients. An operator sets the
//! [`Stage`] of a topic. The leader of each partition then finishes the old writer's work, names the
//! offset at which it ends, and rolls there. `docs/internals/links.md` has the rules.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, ProducerId, TimestampMs};

/// How far the epochs of a mirror begin above those of its source. Clients ignore lower ones.
pub const EPOCH_LEAD: i32 = 100_000;
/// A cluster that has had a link gives out no lower producer id. Kafka counts from 0.
pub const PRODUCER_ID_MIN: ProducerId = ProducerId(1 << 40);
/// A link has this setting if retention here decides what its mirrors keep.
pub const KEEP: &str = "keep";
/// The setting with the URL of the schema registry of the source.
pub const REGISTRY: &str = "registry";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Links {
    pub by_name: BTreeMap<String, Arc<Link>>,
    /// The producer ids below this one were given out before the first link. A source has them too.
    pub shared_ids: i64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// `walrus-link` knows what they mean. Never a secret.
    pub settings: BTreeMap<String, String>,
    /// The id of the source, from the first contact on.
    pub cluster: Option<String>,
    /// Topics that were deleted here, and are not copied again.
    pub deleted: BTreeSet<String>,
}

/// Who is to write a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The link.
    Mirror,
    /// Clients, after all that the source has.
    Promoted,
    /// Clients, whatever the source has.
    FailedOver,
}

/// A topic that belongs to a link.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedTopic {
    pub link: String,
    pub stage: Stage,
    /// Whether the records and commits of clients here go back to the source.
    pub is_reversed: bool,
    /// Whether compaction at the source removes markers at once, as that of Walrus does.
    pub source_drops_markers: bool,
    /// Whether clients wrote it here before it became a mirror.
    pub was_demoted: bool,
    /// When it became a mirror, was promoted or rewound.
    pub since: TimestampMs,
    /// When it was last compared with the source, and whether they were equal.
    pub verified: Option<(TimestampMs, bool)>,
}

/// A partition that is or was a mirror.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedPartition {
    /// Whether the link writes the open segment.
    pub is_mirror: bool,
    /// If the open segment is sealed at this offset, the next one has the other writer.
    pub switch_at: Option<Offset>,
    /// The next segment has at least this epoch.
    pub epoch_min: Option<Epoch>,
    /// Where the records of clients begin.
    pub cut: Option<Cut>,
    /// Where an operator has last removed records.
    pub rewound: Option<Cut>,
    /// The last segment that did not begin at the end of the one before it.
    pub reopened: Option<Epoch>,
    pub stop: Option<Stop>,
    /// The source may have removed tombstones before they were copied.
    pub is_stale: bool,
}

/// What a consumer has read from `offset` on in one of `epochs` is not in the log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cut {
    pub offset: Offset,
    pub epochs: Range<Epoch>,
}

/// Why the link leaves a partition alone until an operator acts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Stop {
    #[error("the source has another record at offset {0}, or none")]
    Diverged(Offset),
    #[error("the source has deleted offsets {} to {} before they were copied", .0.start, .0.end.plus(-1))]
    Missed(Range<Offset>),
    #[error(
        "compaction at the source may have removed the marker of a transaction, from offset {0} on"
    )]
    MarkerLost(Offset),
    #[error("the batch at offset {0} cannot be read: {1}")]
    Unreadable(Offset, String),
    #[error("the source does not end at offset {0}: it has another writer, or has lost records")]
    OtherWriter(Offset),
}

impl LinkedTopic {
    /// Its stage for people.
    pub const fn word(&self) -> &'static str {
        match self.stage {
            Stage::Mirror => "mirror",
            Stage::Promoted | Stage::FailedOver if self.is_reversed => "reversed",
            Stage::Promoted => "promoted",
            Stage::FailedOver => "failed_over",
        }
    }
}
