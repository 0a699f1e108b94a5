//! Frees a ring that elections fill while nothing is committed.
//!
//! An entry that is not committed cannot move to a file, so it keeps all later records in the ring,
//! and each vote takes at least a page. Such entries are written again at the end of the ring. They
//! go into one record, because replay drops all entries after the one that it reads: a crash between
//! two records would lose entries that this node has acknowledged.

use std::{io, sync::Arc};

use tokio::sync::oneshot;
use walrus_storage::wal::{AppendRefused, Done, Lsn};

use super::LogStore;

/// The rewritten entries take one of this many parts of the ring at most, which is half a file.
const REWRITES_PER_RING: u64 = 8;

impl LogStore {
    /// Frees a half-full ring that has only a few entries, none of them committed.
    pub(crate) async fn rewrite_uncommitted(&self) -> io::Result<()> {
        if !self.is_time_to_rewrite() {
            return Ok(());
        }
        // Votes and the leader's entries wait, so that they do not take the room of the markers.
        let _alone = self.shared.marking.lock().await;
        let Some(durable) = self.queue_rewritten()? else { return Ok(()) };
        let at = durable.await.map_err(io::Error::other)??;
        self.shared.memory.lock().set_rewritten(at);
        self.mark_and_release().await
    }

    /// In the last quarter of the ring the record could take the room that a commit needs.
    fn is_time_to_rewrite(&self) -> bool {
        let stats = self.wal_stats();
        (stats.ring_bytes / 2..=stats.ring_bytes / 4 * 3).contains(&stats.ring_used_bytes)
    }

    /// Queues the record, if there is one and the WAL's queue has room for it.
    fn queue_rewritten(&self) -> io::Result<Option<oneshot::Receiver<io::Result<Lsn>>>> {
        let bytes_max = self.wal_stats().ring_bytes / REWRITES_PER_RING;
        let (sender, receiver) = oneshot::channel();
        let shared = Arc::clone(&self.shared);
        let done: Done = Box::new(move |result| {
            shared.progress.notify_waiters();
            // The receiver is gone if the node has stopped.
            let _unreceived = sender.send(result.map_err(io::Error::other));
        });
        // The lock is held until the record is queued. Otherwise the record could follow a later
        // entry or truncation in the WAL, and replay would undo that.
        let memory = self.shared.memory.lock();
        let Some(record) = memory.rewritten(bytes_max) else { return Ok(None) };
        match self.shared.wal.append(record, done) {
            Ok(()) => Ok(Some(receiver)),
            Err(AppendRefused::Full) => Ok(None),
            Err(refused) => Err(io::Error::other(refused)),
        }
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime")]

    use std::{path::Path, time::Duration};

    use openraft::{entry::RaftEntry as _, storage::RaftLogStorage as _};
    use uuid::Uuid;
    use walrus_storage::disk::{Disk, SimDisk};

    use super::*;
    use crate::{
        config::RaftConfig,
        log::records,
        types::{Entry, LeaderId, LogId, Payload, Proposal, RaftId, Vote},
    };

    const MEMBER: RaftId = RaftId(Uuid::from_u128(1));

    /// Opens a ring that has room for 24 votes.
    fn open(disk: &SimDisk) -> LogStore {
        let disk: Arc<dyn Disk> = Arc::new(disk.clone());
        disk.create_dir_all(Path::new("/raft_meta")).unwrap();
        let config = RaftConfig::with_ring(128 << 10);
        LogStore::open(disk, Path::new("/raft_meta/wal"), &config).unwrap().0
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
