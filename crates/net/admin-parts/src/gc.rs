//! Deletion of old segments on one node: what retention deleted, what it deletes next, and what
//! blocks it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{Epoch, Offset, PartitionIndex, TimestampMs};

use crate::compaction::CompactionView;

/// Segments in [`GcView::held`], at most. `held_more` counts the others.
pub const HELD_MAX: usize = 64;

/// Entries in [`GcView::leftovers`], at most. `leftovers_more` counts the others.
pub const LEFTOVERS_MAX: usize = 16;

/// Segments in [`RetentionLook::due`], at most.
pub const DUE_MAX: usize = 32;

/// Segments in [`RetentionLook::next`], at most.
pub const NEXT_MAX: usize = 8;

/// The state of segment deletion on one node.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = GcVitals)]
pub struct GcView {
    /// Segments whose files were deleted since the node started.
    pub freed_segments: u64,
    /// Bytes of these files.
    pub freed_bytes: u64,
    /// Bytes deleted per second, on average over the last minutes; missing until the node can tell.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub freed_bytes_per_s: Option<u64>,
    /// Deleted segments that something still uses, longest first; 64 at most.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<HeldSegment>,
    /// Segments that `held` leaves out.
    #[serde(default)]
    pub held_more: u64,
    /// Bytes of held segments whose files are still open, so the disk space is not free yet.
    #[serde(default)]
    pub held_bytes: u64,
    /// Files that could not be deleted. The node tries again. 16 at most.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub leftovers: Vec<Leftover>,
    /// Entries that `leftovers` leaves out.
    #[serde(default)]
    pub leftovers_more: u64,
    /// The last retention check of the partitions that the node leads; missing before the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub look: Option<RetentionLook>,
    /// Why `retention.ms` deletes nothing at present; missing if it works.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause: Option<RetentionPause>,
    /// Deleted segments whose files are kept for a while, so that a mistake can be undone. Missing
    /// if the node is too old to report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<RemovedSegments>,
    /// Deprecated. Only a node of version 0.4.0 that has kept files reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub wal_files: Option<WalFiles>,
    /// Missing if the node is too old to compact.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compaction: Option<CompactionView>,
}

/// The node's clock jumped ahead, so `retention.ms` deletes nothing until the clock is back or an
/// operator confirms the new time with `walrusctl gc resume`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RetentionPause {
    /// The time that the clock shows.
    pub clock_ms: TimestampMs,
    /// The time that the clock should show: the last trusted time plus the time that passed since.
    pub expected_ms: TimestampMs,
    /// Milliseconds since the pause began.
    pub for_ms: u64,
}

/// Segments that retention removed from their partitions and whose files are kept for a while, so
/// that a mistake can be undone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Kept)]
pub struct RemovedSegments {
    pub segments: u64,
    /// Bytes of their files.
    pub bytes: u64,
    /// Milliseconds since the oldest of them was removed from its partition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub oldest_ms: Option<u64>,
    /// How long files are kept, in milliseconds, unless the disk runs out of space.
    pub keep_ms: u64,
}

/// Files of the write-ahead log that version 0.4.0 keeps as the home of their batches.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct WalFiles {
    pub files: u64,
    /// Size of those that have left the log. After a start it is 0 until they are measured.
    pub bytes: u64,
    /// The part of `bytes` that no segment needs. It is free when its file is deleted.
    pub dead_bytes: u64,
}

/// A segment that was removed from its partition and that something still uses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct HeldSegment {
    /// The topic's name; its id if the topic was deleted.
    pub topic: String,
    pub partition: PartitionIndex,
    /// The segment's leader epoch.
    pub epoch: Epoch,
    pub base: Offset,
    /// Bytes of its file, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
    /// Milliseconds since the segment was removed from its partition.
    pub since_ms: u64,
    /// The file is still open, so its disk space is not free yet.
    pub on_disk: bool,
    /// The users of the segment that gave their purpose.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub holders: Vec<Holder>,
    /// The number of users that gave none.
    #[serde(default)]
    pub unnamed: u64,
}

/// Something that uses a segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Holder {
    pub purpose: Purpose,
    /// The client or node, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub whose: Option<String>,
    /// Milliseconds since the use began, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub for_ms: Option<u64>,
}

/// Why a segment is in use.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Purpose {
    /// A client reads its records.
    Read,
    /// An offset or a timestamp is looked up in it.
    Lookup,
    /// It is sent to another node, which lacks a copy.
    Copy,
    /// This node copies it from another one.
    Repair,
    /// The background writer has not yet written it to its file.
    Write,
    /// A purpose that this version does not know.
    #[serde(other)]
    Other,
}

impl Purpose {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Lookup => "lookup",
            Self::Copy => "copy",
            Self::Repair => "repair",
            Self::Write => "write",
            Self::Other => "other",
        }
    }
}

/// Files that could not be deleted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Leftover {
    /// The segment, partition or topic.
    pub what: String,
    /// Milliseconds since the first attempt.
    pub since_ms: u64,
    /// The error of the last attempt.
    pub why: String,
}

/// The result of a node's last retention check.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct RetentionLook {
    /// Milliseconds since that check.
    pub ago_ms: u64,
    /// The interval between checks.
    pub every_ms: u64,
    /// Partitions that were checked.
    pub partitions: u64,
    /// Segments that the check removed from their partitions, counted once and not per replica.
    pub taken_segments: u64,
    /// Bytes of these segments.
    pub taken_bytes: u64,
    /// Segments that exceed a retention limit but cannot be deleted yet.
    pub due_segments: u64,
    /// Bytes of these segments.
    pub due_bytes: u64,
    /// The largest of them; 32 at most.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub due: Vec<DueSegment>,
    /// The segments that retention deletes next, soonest first; 8 at most.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<NextSegment>,
}

/// A segment that exceeds a retention limit but cannot be deleted yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct DueSegment {
    pub topic: String,
    pub partition: PartitionIndex,
    /// The segment's leader epoch.
    pub epoch: Epoch,
    /// Bytes of one replica.
    pub bytes: u64,
    /// The limit that it exceeds.
    pub why: String,
    /// Why it cannot be deleted yet.
    pub waits_for: String,
}

/// The next segment that retention deletes from a partition, and when. One of the last three fields
/// is set for each limit of the topic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NextSegment {
    pub topic: String,
    pub partition: PartitionIndex,
    /// The segment's leader epoch.
    pub epoch: Epoch,
    /// Bytes of one replica.
    pub bytes: u64,
    /// When `retention.ms` deletes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_ms: Option<TimestampMs>,
    /// Bytes to append until `retention.bytes` deletes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lacking_bytes: Option<u64>,
    /// Segments to seal until `walrus.retention.generations` deletes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lacking_segments: Option<u64>,
}
