//! The store's figures for metrics and status.

use super::{DirectStats, pruned::DeletionStats};
use crate::wal::WalStats;

/// The store's current figures.
#[derive(Debug, Clone, Default)]
pub struct StoreStats {
    /// The write-ahead log.
    pub wal: WalStats,
    /// Batches that were written straight to their files.
    pub direct: DirectStats,
    /// The bytes that were read past the page cache for readers that are far behind.
    pub read_ahead_bytes: u64,
    /// The bytes of all batches in memory.
    pub tail_bytes: u64,
    /// The bytes of batches in memory that are not in a segment file yet. Too many of them delay
    /// producers.
    pub unwritten_bytes: u64,
    /// The number of open segment files.
    pub open_files: usize,
    /// The number of segments in use.
    pub handles: usize,
    /// Appends are refused because only the disk's reserve is left.
    pub disk_full: bool,
    /// The bytes that producers may append before that.
    pub room_bytes: u64,
    /// The status of deletions.
    pub deletions: DeletionStats,
}
