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
use walrus_types::{Epoch, Offset, PartitionIndex, ProducerId, TimestampMs};

/// How far the epochs of a mirror begin above those of its source. Clients that move over from the
/// source ignore an epoch below one that they know.
pub const EPOCH_LEAD: i32 = 100_000;
/// A cluster that has had a link gives out no lower producer id. Kafka counts from 0, so its
/// producers never reach this one.
pub const PRODUCER_ID_MIN: ProducerId = ProducerId(1 << 40);
/// A link has this setting if retention here decides what its mirrors keep.
pub const KEEP: &str = "keep";
/// The setting with the URL of the schema registry of the source.
pub const REGISTRY: &str = "registry";
/// The setting with the subjects that are copied from that registry.
pub const SUBJECTS: &str = "subjects";
/// The setting that says which of ACLs, quotas and users follow the source.
pub const ACCESS: &str = "access";
/// The topic config by which the links of other clusters learn who writes a topic here. Its value
/// is [`CLIENTS`], or for a mirror the cluster id of its source.
pub const WRITER_CONFIG: &str = "walrus.writer";
/// The value of [`WRITER_CONFIG`] for a topic that is not a mirror.
pub const CLIENTS: &str = "clients";

/// All links of a cluster.
///
/// Invariants: one link at most has a registry; a cluster with a link gives out no producer id
/// below [`PRODUCER_ID_MIN`], and `shared_ids` is below that. `link_check.rs` checks these and the
/// invariants of topics and partitions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Links {
    pub by_name: BTreeMap<String, Arc<Link>>,
    /// The producer ids below this one were given out before the first link. A source may have given
    /// the same ids to other producers.
    pub shared_ids: i64,
}

/// A link to one other cluster, its source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The crate `walrus-link` knows what these mean. They never contain a secret.
    pub settings: BTreeMap<String, String>,
    /// The cluster id of the source, from the first contact on. The link rejects any other cluster
    /// that responds at the same address.
    pub cluster: Option<String>,
    /// The names of the topics that were deleted here. The link does not copy them again.
    pub deleted: BTreeSet<String>,
    /// `None` until the link has seen enough of its source, and before feature level 5. The format
    /// of level 3 has no place for it, so snapshots have it at their end.
    #[serde(skip)]
    pub role: Option<SiteRole>,
}

/// Which of two linked clusters changes what belongs to no single topic: schemas, ACLs, quotas and
/// users. The role moves with the last topic of a switch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteRole {
    /// The link copies them from the source.
    Standby,
    /// This cluster was demoted, and the source is not promoted yet. The source may still lack the
    /// last changes, so the link copies nothing from it.
    HandingOver,
    /// They are changed here.
    Active,
}

/// Who is to write a topic. Each partition follows with a switch of its own, so for a while it can
/// have the other writer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// The link writes the topic.
    Mirror,
    /// Clients write it, after the link has copied all that the source has.
    Promoted,
    /// Clients write it, whatever the source has that was not copied.
    FailedOver,
}

/// The state of a topic that belongs to a link.
///
/// Invariants: the link exists; a reversed topic has no mirror partition, unless it was demoted
/// since.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedTopic {
    /// The name of the link.
    pub link: String,
    pub stage: Stage,
    /// Whether the records and commits of clients here go back to the source. A demotion leaves this
    /// as it is.
    pub is_reversed: bool,
    /// Whether compaction at the source may have removed markers at once, as that of Walrus does
    /// before feature level 4.
    pub source_drops_markers: bool,
    /// Whether clients wrote the topic here before it became a mirror.
    pub was_demoted: bool,
    /// When the topic last became a mirror, was promoted, or was rewound.
    pub since: TimestampMs,
    /// When the topic was last compared with the source, and whether they were equal.
    pub verified: Option<(TimestampMs, bool)>,
    /// Snapshots have it at their end, like [`Link::role`].
    #[serde(skip)]
    pub demotion: Demotion,
}

/// What a topic has kept at its last demotion, so that the change of role deletes nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Demotion {
    /// Whether the topic deletes records by its own retention and cleanup policy, and not when the
    /// source does.
    pub keeps_retention: bool,
    /// Whether the configs here are the newest, because the source has not been promoted since.
    pub owns_configs: bool,
    /// The log start offsets that the source had, where they were ahead of ours. The mirror follows
    /// only deletions that go beyond them.
    pub source_starts: BTreeMap<PartitionIndex, Offset>,
}

/// The state of a partition that is or was a mirror. It outlives the link, because consumers with
/// old positions still need its cuts.
///
/// Invariants: the topic of a mirror has a link; a mirror has no `cut`; `switch_at` is set only
/// while the writer is not the one of the topic's stage; the `cut` is not after the base of the open
/// segment; `reopened` and the ends of the epochs of both cuts are not above the open epoch.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LinkedPartition {
    /// Whether the link writes the open segment. Otherwise clients do.
    pub is_mirror: bool,
    /// If the open segment is sealed at this offset, the next one has the other writer.
    pub switch_at: Option<Offset>,
    /// The next segment has at least this epoch, so that it stays above that of the source.
    pub epoch_min: Option<Epoch>,
    /// Where the records of clients begin, after a promotion or a failover.
    pub cut: Option<Cut>,
    /// Where an operator has last removed records, by a rewind.
    pub rewound: Option<Cut>,
    /// The epoch that the last skip or rewind has opened. Its segment did not begin at the end of the
    /// one before it.
    pub reopened: Option<Epoch>,
    /// Why the link has stopped for this partition.
    pub stop: Option<Stop>,
    /// Whether the source may have removed tombstones before they were copied. The mirror then has
    /// records that the source has deleted.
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

impl Links {
    /// The names of the links with a schema registry. There is one at most.
    pub(crate) fn with_registry(&self) -> impl Iterator<Item = &str> {
        let links = self.by_name.iter().filter(|(_, link)| link.settings.contains_key(REGISTRY));
        links.map(|(name, _)| name.as_str())
    }
}

impl SiteRole {
    /// Its name in the tools.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Standby => "standby",
            Self::HandingOver => "handing_over",
            Self::Active => "active",
        }
    }
}

impl LinkedTopic {
    /// The word for its stage in the journal and in the tools.
    pub const fn word(&self) -> &'static str {
        match self.stage {
            Stage::Mirror => "mirror",
            Stage::Promoted | Stage::FailedOver if self.is_reversed => "reversed",
            Stage::Promoted => "promoted",
            Stage::FailedOver => "failed_over",
        }
    }
}
