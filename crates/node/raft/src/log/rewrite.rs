//! Frees a ring that elections fill while nothing is committed.
//!
//! An entry that is not committed cannot move to a file, so it keeps all later records in the ring,
//! and each vote takes at least a page. Such entries are written again at the end of the ring. They
//! go into one record, because replay drops all entries after the one that it reads: a crash between
//! two records would lose entries that this node has acknowledged.
//!
//! The record follows the markers of a release, and is written only if it fits. So the release needs
//! no room after it. Each vote is a release, so votes cannot outrun the task that frees the ring.

use std::{io, sync::atomic::Ordering};

use walrus_storage::{
    disk::ALIGN_BYTES,
    wal::{self, AppendRefused},
};
use walrus_types::planted;

use super::{Flush, LogStore};

/// The rewritten entries take one of this many parts of the ring at most, which is half a file.
const REWRITES_PER_RING: u64 = 8;
const PAGE_BYTES: u64 = ALIGN_BYTES as u64;
/// A page each for the record's headers, the mark of an idle WAL, and the reserved end of the file.
const SPARE_BYTES: u64 = 3 * PAGE_BYTES;

/// The size of the largest record that is certain to fit into the last of the ring's four files,
/// if no other record is queued.
fn record_bytes_max(ring_bytes: u64, used_bytes: u64) -> u64 {
    // The first page of a file is its header.
    let start = used_bytes.max(ring_bytes / 4 * 3 + PAGE_BYTES);
    ring_bytes.saturating_sub(start + SPARE_BYTES).min(ring_bytes / REWRITES_PER_RING)
}

impl LogStore {
    /// Reports that the feature level permits the record.
    pub(crate) fn allow_rewrites(&self) {
        self.shared.may_rewrite.store(true, Ordering::Relaxed);
    }

    /// Frees a half-full ring that has only a few entries, none of them committed.
    pub(crate) async fn rewrite_uncommitted(&self) -> io::Result<()> {
        let has_committed = self.shared.memory.lock().has_committed_in_ring();
        if has_committed || !self.is_time_to_rewrite() || self.rewritten().is_none() {
            return Ok(());
        }
        self.release(|_unchanged| {}).await
    }

    /// The caller holds `marking` and its markers are durable, so no other record is queued.
    pub(super) async fn rewrite_if_half_full(&self) -> io::Result<()> {
        if !self.is_time_to_rewrite() {
            return Ok(());
        }
        let Some(durable) = self.queue_rewritten()? else { return Ok(()) };
        let at = durable.await.map_err(io::Error::other)??;
        self.shared.memory.lock().set_rewritten(at);
        Ok(())
    }

    fn is_time_to_rewrite(&self) -> bool {
        // A rewrite frees the ring too, and it needs the lock that `append` skips with this bug.
        if planted::is("raft-ring-overfilled") {
            return false;
        }
        let stats = self.wal_stats();
        let is_half_full = stats.ring_used_bytes >= stats.ring_bytes / 2;
        is_half_full && self.shared.may_rewrite.load(Ordering::Relaxed)
    }

    /// The record, if there are entries and it fits.
    fn rewritten(&self) -> Option<wal::Entry> {
        let stats = self.wal_stats();
        let bytes_max = record_bytes_max(stats.ring_bytes, stats.ring_used_bytes);
        self.shared.memory.lock().rewritten(bytes_max)
    }

    /// Queues the record, if there is one and the WAL's queue has room for it. Without `marking` it
    /// could follow a later entry or truncation in the WAL, and replay would undo that.
    fn queue_rewritten(&self) -> io::Result<Option<Flush>> {
        let Some(record) = self.rewritten() else { return Ok(None) };
        let (done, flush) = self.flush_callback();
        match self.shared.wal.append(record, done) {
            Ok(()) => Ok(Some(flush)),
            Err(AppendRefused::Full) => Ok(None),
            Err(refused) => Err(io::Error::other(refused)),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime")]

    use std::{path::Path, sync::Arc, time::Duration};

    use openraft::{entry::RaftEntry as _, storage::RaftLogStorage as _};
    use uuid::Uuid;
    use walrus_storage::disk::{Disk, SimDisk};

    use super::*;
    use crate::{
        config::RaftConfig,
        log::{PRESSURE_POLL, records},
        types::{Entry, LeaderId, LogId, Payload, Proposal, RaftId, Vote},
    };

    const MEMBER: RaftId = RaftId(Uuid::from_u128(1));

    /// Opens a ring that has room for 24 votes.
    fn open(disk: &SimDisk) -> LogStore {
        let disk: Arc<dyn Disk> = Arc::new(disk.clone());
        disk.create_dir_all(Path::new("/raft_meta")).unwrap();
        let config = RaftConfig::with_ring(128 << 10);
        let (log, _) = LogStore::open(disk, Path::new("/raft_meta/wal"), &config).unwrap();
        log.allow_rewrites();
        log
    }

    fn log_id(term: u64, index: u64) -> LogId {
        LogId::new(LeaderId { term, node_id: MEMBER }, index)
    }

    async fn append(log: &LogStore, id: LogId, bytes: usize) {
        let entry = Entry::new(id, Payload::Normal(Proposal(vec![7; bytes].into())));
        let record = records::log(&entry, None);
        log.shared.memory.lock().append(entry);
        let at = log.write_durably(record).await.unwrap();
        log.shared.memory.lock().entry_durable(id.index, at);
    }

    fn log_ids(log: &LogStore) -> Vec<LogId> {
        let entries = log.shared.memory.lock().range(&(..));
        entries.iter().map(Entry::log_id).collect()
    }

    #[tokio::test]
    async fn votes_do_not_fill_a_ring_whose_entries_are_not_committed() {
        let disk = SimDisk::new(7);
        let mut log = open(&disk);
        let ids = [log_id(1, 0), log_id(1, 1), log_id(1, 2)];
        for id in ids {
            append(&log, id, 100).await;
        }
        let elections = async {
            for term in 2..=200 {
                log.save_vote(&Vote::new(term, MEMBER)).await.unwrap();
                log.rewrite_uncommitted().await.unwrap();
            }
        };
        tokio::time::timeout(Duration::from_secs(30), elections).await.expect("the ring is full");
        log.close();

        let log = open(&disk);
        assert_eq!(log_ids(&log), ids);
        assert_eq!(log.vote(), Some(Vote::new(200, MEMBER)));
        assert_eq!(log.shared.memory.lock().committed_index(), None);
    }

    #[tokio::test]
    async fn votes_and_markers_free_the_ring_without_the_task_that_trims_it() {
        let disk = SimDisk::new(7);
        let mut log = open(&disk);
        for index in 0..4 {
            append(&log, log_id(1, index), 100).await;
        }
        log.shared.memory.lock().set_committed(Some(2));
        log.move_to_file(1).await.unwrap();
        let elections = async {
            for term in 2..=100 {
                log.save_vote(&Vote::new(term, MEMBER)).await.unwrap();
                log.purge(log_id(1, 0)).await.unwrap();
            }
        };
        tokio::time::timeout(Duration::from_secs(30), elections).await.expect("the ring is full");
        log.close();

        let log = open(&disk);
        assert_eq!(log_ids(&log), [log_id(1, 1), log_id(1, 2), log_id(1, 3)]);
        assert_eq!(log.vote(), Some(Vote::new(100, MEMBER)));
    }

    #[tokio::test]
    async fn a_release_that_a_restart_has_lost_is_repeated_without_new_markers() {
        let disk = SimDisk::new(7);
        let log = open(&disk);
        append(&log, log_id(1, 0), 100).await;
        let markers = log.write_durably(records::vote(&Vote::new(2, MEMBER))).await.unwrap();
        log.queue_rewritten().unwrap().unwrap().await.unwrap().unwrap();
        log.close();

        let log = open(&disk);
        let released = async {
            while log.wal_stats().released != markers {
                tokio::time::sleep(PRESSURE_POLL).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), released).await.expect("nothing is released");
        log.close();
        assert_eq!(log.wal_stats().entries, 0);
        assert_eq!(log_ids(&open(&disk)), [log_id(1, 0)]);
    }

    #[test]
    fn a_rewrite_is_no_larger_than_the_rest_of_the_last_file() {
        for (ring_kib, used_kib, record_kib) in [
            (128, 64, 16),
            (128, 96, 16),
            (128, 104, 12),
            (128, 116, 0),
            (128, 128, 0),
            (16_384, 8_192, 2_048),
            (16_384, 16_000, 372),
        ] {
            assert_eq!(record_bytes_max(ring_kib << 10, used_kib << 10), record_kib << 10);
        }
    }

    #[tokio::test]
    async fn a_rewrite_that_stops_before_its_release_keeps_entries_and_later_changes() {
        let disk = SimDisk::new(7);
        let mut log = open(&disk);
        for index in 0..3 {
            append(&log, log_id(1, index), 100).await;
        }
        let durable = log.queue_rewritten().unwrap().unwrap();
        log.truncate_after(Some(log_id(1, 1))).await.unwrap();
        append(&log, log_id(2, 2), 100).await;
        durable.await.unwrap().unwrap();
        log.close();

        assert_eq!(log_ids(&open(&disk)), [log_id(1, 0), log_id(1, 1), log_id(2, 2)]);
    }

    #[tokio::test]
    async fn entries_of_more_than_an_eighth_of_the_ring_are_not_rewritten() {
        let log = open(&SimDisk::new(7));
        for index in 0..2 {
            append(&log, log_id(1, index), 9_000).await;
        }
        assert!(log.queue_rewritten().unwrap().is_none());
    }
}
