//! The end of a partition's log, as nodes report it to each other.

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, TimestampMs};

/// The state of a partition's log, from its leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct End {
    /// The leader epoch of the open segment, which the following fields describe.
    pub(super) epoch: Epoch,
    pub(super) log_start: Offset,
    pub(super) high_watermark: Offset,
    pub(super) bytes: u64,
    pub(super) max_timestamp: TimestampMs,
    /// The age of its first batch.
    pub(super) age_ms: u64,
}
