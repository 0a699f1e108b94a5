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
    /// Always 0: the kernel reads ahead for readers that lag, and the store does not.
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

impl StoreStats {
    /// Adds the figures of another disk.
    pub(super) fn add(&mut self, other: Self) {
        self.add_counters(&other);
        self.wal.queued_bytes += other.wal.queued_bytes;
        self.wal.ring_used_bytes += other.wal.ring_used_bytes;
        self.wal.ring_bytes += other.wal.ring_bytes;
        self.wal.ring_full |= other.wal.ring_full;
        self.wal.oldest_flush_age = self.wal.oldest_flush_age.max(other.wal.oldest_flush_age);
        self.tail_bytes += other.tail_bytes;
        self.unwritten_bytes += other.unwritten_bytes;
        self.open_files += other.open_files;
        self.handles += other.handles;
        self.disk_full &= other.disk_full;
        self.room_bytes = self.room_bytes.max(other.room_bytes);
        self.deletions.held.extend(other.deletions.held);
        self.deletions.leftovers.extend(other.deletions.leftovers);
    }

    /// Adds only those that never decrease.
    pub(super) fn add_counters(&mut self, other: &Self) {
        self.wal.groups += other.wal.groups;
        self.wal.entries += other.wal.entries;
        self.wal.bytes += other.wal.bytes;
        self.wal.refused_full += other.wal.refused_full;
        let flush = &mut self.wal.flush;
        let more = &other.wal.flush;
        flush.buckets.iter_mut().zip(more.buckets).for_each(|(sum, count)| *sum += count);
        flush.count += more.count;
        flush.sum_us += more.sum_us;
        flush.max_us = flush.max_us.max(more.max_us);
        self.direct.bytes += other.direct.bytes;
        self.direct.flushes += other.direct.flushes;
        self.read_ahead_bytes += other.read_ahead_bytes;
        self.deletions.freed_segments += other.deletions.freed_segments;
        self.deletions.freed_bytes += other.deletions.freed_bytes;
    }
}
