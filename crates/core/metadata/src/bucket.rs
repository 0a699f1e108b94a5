//! What the metadata records about the cluster's bucket, and the changes of that.
//!
//! The metadata is the only list of objects: a sealed segment names the folder of the bucket that has
//! it. Every cluster writes to a folder of its own, and a restored one also reads those of the
//! clusters before it. `docs/internals/bucket.md` has the rules.

use std::{collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_quotas::Quotas;
use walrus_security::{ResourceType, Security};
use walrus_types::{
    ClusterId, Epoch, NodeId, Offset, ProducerId, SegmentId, TimestampMs, TopicId, TopicPartition,
};

use crate::{
    command::NewTopic,
    features::Feature,
    manifest::Refold,
    segment::{Digest, Reason, SegmentKey},
};

/// The bucket of a cluster. It never has credentials.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    pub url: String,
    /// The clusters whose folders have segments, oldest first. The last one is this cluster.
    pub folders: Vec<ClusterId>,
    /// Set if the cluster was restored: retention deletes nothing before this time.
    pub hold_until: Option<TimestampMs>,
    /// Set if the cluster only reads what another one has uploaded.
    pub read_only: Option<ReadOnly>,
}

/// A cluster that serves the topics of another one from its bucket, and writes nothing there.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadOnly {
    pub source: ClusterId,
    /// Whether it also takes what the source uploads later.
    pub follows: bool,
}

impl Bucket {
    /// The folder with the number that a sealed segment has; `None` for 0.
    pub fn folder(&self, number: u8) -> Option<ClusterId> {
        self.folders.get(usize::from(number).checked_sub(1)?).copied()
    }

    /// The number of the folder to which this cluster writes.
    pub fn own_number(&self) -> u8 {
        u8::try_from(self.folders.len()).unwrap_or(u8::MAX)
    }
}

/// The records that a partition got from the bucket: by a restore, a fork or an undelete. Or those
/// that a recovery has kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inherited {
    /// The offset after the inherited records. The source partition may have had more.
    pub end: Offset,
    /// The topic id in the names of their objects.
    pub topic: TopicId,
    /// Segments from this offset on, or with a greater revision, have names of a later owner.
    pub named_end: Offset,
    pub revision_max: u32,
    /// After a restore or a recovery: a number that no earlier one has. Otherwise 0.
    pub restore: u8,
}

/// A sealed segment that only the bucket has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Archived {
    pub key: SegmentKey,
    pub end: Offset,
    pub bytes: u64,
    pub max_timestamp: TimestampMs,
    pub leader: NodeId,
    pub reason: Reason,
    pub digest: Digest,
    pub folder: u8,
}

/// The chain of a partition that comes from the bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptedChain {
    pub log_start: Offset,
    pub sealed: Vec<Archived>,
    /// The base and the least epoch of its open segment.
    pub open: (Offset, Epoch),
    pub inherited: Vec<Inherited>,
}

/// A new topic with records from the bucket.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdoptedTopic {
    pub topic: NewTopic,
    pub first_epoch: Epoch,
    /// One for each partition.
    pub chains: Vec<AdoptedChain>,
}

/// What the source of a read-only cluster has changed in a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Followed {
    pub partition: TopicPartition,
    /// The sealed segments before this offset stay.
    pub kept_end: Offset,
    /// It has only the sealed segments from `kept_end` on.
    pub chain: AdoptedChain,
}

/// All that a restore gives to a cluster without topics.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    pub bucket: Bucket,
    pub topics: Vec<AdoptedTopic>,
    pub configs: BTreeMap<String, String>,
    /// Without its revocations, which come first in commands of their own.
    pub security: Security,
    pub quotas: Quotas,
    pub next_producer: ProducerId,
    /// The first leader epoch of topics that are created later.
    pub epoch_floor: Epoch,
}

impl Restore {
    fn has_subject_acls(&self) -> bool {
        self.security.rules().iter().any(|rule| rule.resource == ResourceType::Subject)
    }
}

/// A change that concerns the bucket. Each one happens completely or not at all. Add new variants at
/// the end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum BucketChange {
    /// Names the bucket of a cluster that has none.
    Add {
        url: String,
    },
    /// The cluster's own folder has the whole segment.
    Uploaded {
        segment: SegmentId,
        digest: Digest,
    },
    /// The object of a segment that still has replicas is damaged or missing.
    Lost(SegmentId),
    /// Removes all replicas of these segments, as far as the bucket has them.
    DropReplicas(Vec<SegmentId>),
    Adopt(AdoptedTopic),
    Restore(Box<Restore>),
    /// A part of a change that is too large for one command. The part at position 0 discards those
    /// of other changes, and the last one applies the change.
    Part {
        change: u64,
        position: u64,
        bytes: Vec<u8>,
        is_last: bool,
    },
    /// Only for a read-only cluster.
    Follow(Vec<Followed>),
    /// Steps that a chain has overtaken are left out.
    Refold(Vec<Refold>),
    /// Names another bucket, or none. Segments with replicas count as not uploaded; all others must
    /// be in the new bucket.
    Replace {
        url: Option<String>,
    },
    /// An encoded change that names new objects. It holds only while their bucket is the cluster's.
    WrittenTo {
        url: String,
        change: Vec<u8>,
    },
    /// See [`Chain::inherited_state`](crate::Chain::inherited_state).
    InheritedStates(Vec<(TopicPartition, Vec<u8>)>),
    /// As [`BucketChange::Adopt`], for the records of the deleted topic with this id and name.
    Undelete(AdoptedTopic, TopicId, String),
}

impl BucketChange {
    /// What a node must know to decode it. Ask before it is cut into parts.
    pub fn needs(&self) -> Feature {
        let is_folded =
            |chain: &AdoptedChain| chain.sealed.iter().any(|entry| entry.reason.depth() > 0);
        let has_manifests = match self {
            Self::Replace { .. } | Self::WrittenTo { .. } => return Feature::OtherBucket,
            Self::Restore(restore) if restore.has_subject_acls() => return Feature::Schemas,
            Self::InheritedStates(_) => return Feature::InheritedState,
            Self::Undelete(..) => return Feature::Cuts,
            Self::Refold(_) => true,
            Self::Adopt(topic) => topic.chains.iter().any(is_folded),
            Self::Restore(restore) => {
                restore.topics.iter().flat_map(|topic| &topic.chains).any(is_folded)
            }
            Self::Follow(partitions) => {
                partitions.iter().map(|followed| &followed.chain).any(is_folded)
            }
            Self::Add { .. }
            | Self::Uploaded { .. }
            | Self::Lost(_)
            | Self::DropReplicas(_)
            | Self::Part { .. } => false,
        };
        if has_manifests { Feature::Manifests } else { Feature::Bucket }
    }

    /// See [`BucketChange::WrittenTo`].
    #[must_use]
    pub fn written_to(&self, url: String) -> Self {
        Self::WrittenTo {
            url,
            change: postcard::to_vec(self).expect("plain data can always be encoded"),
        }
    }

    /// This change as commands of at most `part_bytes`. `id` is a random number.
    pub fn in_parts(self, id: u64, part_bytes: usize) -> Vec<Self> {
        let all = postcard::to_vec(&self).expect("plain data can always be encoded");
        if all.len() <= part_bytes {
            return vec![self];
        }
        let part = |(index, bytes): (usize, &[u8])| Self::Part {
            change: id,
            position: (index * part_bytes) as u64,
            bytes: bytes.to_vec(),
            is_last: (index + 1) * part_bytes >= all.len(),
        };
        all.chunks(part_bytes).enumerate().map(part).collect()
    }
}

/// The first parts of a large change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Staged {
    pub(crate) change: u64,
    pub(crate) parts: Vec<Arc<Vec<u8>>>,
}
