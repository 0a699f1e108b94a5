//! What the metadata records about the compaction of a partition, and the steps that change it.
//!
//! A run has a number, which is the revision of the segments that it writes. Only the newest run can
//! put them into the chain. So a file whose revision is lower and not in the chain is never needed.

use serde::{Deserialize, Serialize};
use walrus_types::{Offset, TimestampMs, TopicPartition};

use crate::{
    node::{Leader, ReplicaId},
    segment::{Digest, SegmentKey},
};

/// How far a partition is compacted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cleaned {
    /// Every key occurs at most once below this offset.
    pub to: Offset,
    /// Ends of ranges that have tombstones, each with the time of the run that first kept them.
    pub tombstones: Vec<(Offset, TimestampMs)>,
}

/// The state of a partition that was compacted at least once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Compaction {
    /// The number of the newest run. It also rises when a run ends.
    pub(crate) run: u32,
    /// Who carries it out, until it ends.
    pub(crate) by: Option<Leader>,
    pub(crate) cleaned: Cleaned,
}

/// One step of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Compact {
    pub partition: TopicPartition,
    /// The current number of the partition's runs. If it differs, the command is refused.
    pub run: u32,
    pub step: CompactStep,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum CompactStep {
    /// Begins the run with the next number, and ends every earlier one.
    Begin(Leader),
    Replace(Replace),
    /// Ends the run.
    Finish(Cleaned),
}

/// Replaces successive sealed segments by one that has the same offsets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replace {
    /// The new segment has base and epoch of the first one, and the run as its revision.
    pub inputs: Vec<SegmentKey>,
    pub bytes: u64,
    pub max_timestamp: TimestampMs,
    pub digest: Digest,
    /// Each of them has the whole segment on disk.
    pub replicas: Vec<ReplicaId>,
}
