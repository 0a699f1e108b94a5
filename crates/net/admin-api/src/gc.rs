//! Deletion of old segments: what retention deleted, what it deletes next, and what blocks it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
pub use walrus_admin_parts::gc::{
    DUE_MAX, DueSegment, GcView, HELD_MAX, HeldSegment, Holder, LEFTOVERS_MAX, Leftover, NEXT_MAX,
    NextSegment, Purpose, RemovedSegments, RetentionLook, RetentionPause, WalFiles,
};
use walrus_types::{NodeId, TimestampMs};

use crate::kind;

/// Space of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = DiskVitals)]
pub struct DiskView {
    pub total_bytes: u64,
    pub free_bytes: u64,
}

impl DiskView {
    #[must_use]
    pub const fn used_bytes(self) -> u64 {
        self.total_bytes.saturating_sub(self.free_bytes)
    }
}

/// Confirms that the node's clock is right, so that `retention.ms` deletes again.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResumeRequest {}

/// The result of [`ResumeRequest`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Resumed {
    /// The node that deletes again.
    pub node: NodeId,
    /// The pause that ended; missing if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pause: Option<RetentionPause>,
}

kind!(Resumed, "RetentionResumed");

/// `GET /v1/gc`: segment deletion and disk space of every node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GcStatus {
    /// The node that responded.
    pub answered_by: NodeId,
    /// The time of the response, by the clock of that node.
    pub at_ms: TimestampMs,
    /// Ordered by node id.
    pub items: Vec<NodeGc>,
}

kind!(GcStatus, "GcStatus");

/// Segment deletion and disk space of one node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeGc {
    pub node: NodeId,
    /// Missing if the node never reported it, or is too old to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gc: Option<GcView>,
    /// The disk that holds the data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<DiskView>,
    /// The disk is full up to its reserve, so the node rejects produce requests.
    pub disk_full: bool,
    /// The age of this data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub age_ms: Option<u64>,
    /// Why the node does not respond now; missing when it does.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent: Option<String>,
}
