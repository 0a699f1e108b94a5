//! The log and the vote of Raft, in a WAL of their own.
//!
//! All records go through one WAL, so they become durable in the order in which openraft writes
//! them. Entries are readable at once, and a callback reports their flush; saving a vote waits for
//! the flush. Entries are also kept in memory until they are purged. After a vote, a purge, or a move
//! of entries to a file, markers of all three are written, and the WAL releases all that is older.
//!
//! Where to read next: `records.rs` has the format, `memory.rs` the effect of each record.
//! `rewrite.rs` frees a ring whose entries are not committed.

mod files;
mod lost;
mod memory;
mod progress;
mod records;
mod rewrite;
mod salvage;

use std::{
    fmt::Debug,
    io,
    ops::RangeBounds,
    path::{Path, PathBuf},
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

pub use memory::LogInconsistency;
use openraft::{
    OptionalSend, RaftLogReader,
    entry::RaftEntry as _,
    storage::{IOFlushed, LogState, RaftLogStorage},
};
use parking_lot::Mutex;
use tokio::sync::{Mutex as AsyncMutex, Notify, oneshot, watch};
use walrus_storage::{
    disk::Disk,
    wal::{self, AppendRefused, Done, Lsn, Wal, WalFailed, WalOpenError, WalOpened},
};
use walrus_types::planted;

pub(crate) use self::salvage::salvage;
use self::{
    files::EntryFiles,
    memory::{Memory, command_bytes},
};
use crate::{
    config::RaftConfig,
    file::{FileError, blocking},
    network::REQUEST_BYTES_MAX,
    types::{Entry, LogId, TypeConfig, Vote},
};

/// Interval at which the ring is checked while it is to be freed.
pub(crate) const PRESSURE_POLL: Duration = Duration::from_millis(5);
/// The entries of one request take one of this many parts of the ring at most.
const REQUESTS_PER_RING: u64 = 16;

/// Why the metadata log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum LogOpenError {
    #[error(transparent)]
    Wal(#[from] WalOpenError),
    #[error("{0}")]
    File(FileError),
    /// Durable records are lost, and one of them may have been a vote.
    #[error("the metadata log in {} is damaged: {what}", dir.display())]
    Damaged { dir: PathBuf, what: String },
    #[error("the metadata log in {} is incomplete: {what}", dir.display())]
    Inconsistent { dir: PathBuf, what: LogInconsistency },
}

/// How full the WAL ring is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Pressure {
    Room,
    /// It is to be freed.
    Trim,
    /// Proposals wait for that.
    Stop,
}

#[derive(Debug, Clone)]
pub(crate) struct LogStore {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    wal: Wal,
    files: EntryFiles,
    memory: Mutex<Memory>,
    /// Held from a change of the markers to the release, and while any other record is queued. So
    /// no older vote is written last, and no record takes the room of a rewrite.
    marking: AsyncMutex<()>,
    /// Whether the feature level permits the record of `rewrite.rs`.
    may_rewrite: AtomicBool,
    /// Notified when records become durable, because the WAL's queue may have room then.
    progress: Notify,
    pressure: watch::Sender<Pressure>,
}

impl LogStore {
    /// Opens the log in `dir`. Blocks on the disk.
    pub(crate) fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        config: &RaftConfig,
    ) -> Result<(Self, WalOpened), LogOpenError> {
        let mut memory = Memory::default();
        let mut broken = None;
        let files = EntryFiles { disk: Arc::clone(&disk), dir: dir.into() };
        if let Some(what) = lost::noted(&disk, dir).map_err(LogOpenError::File)? {
            return Err(LogOpenError::Damaged { dir: dir.into(), what });
        }
        let (wal, opened) = Wal::open(Arc::clone(&disk), dir, config.wal, &mut |replayed| {
            let record = records::read(&replayed)?;
            if let Err(what) = memory.replay(replayed.lsn, record) {
                broken.get_or_insert(what);
            }
            Ok(())
        })?;
        let dir = dir.to_path_buf();
        let lost = opened.damage.iter().find(|damage| damage.entries_lost != Some(0));
        if let Some(damage) = lost {
            lost::note(&disk, &dir, damage).map_err(LogOpenError::File)?;
            return Err(LogOpenError::Damaged { dir, what: damage.to_string() });
        }
        let added = memory.add_filed(files.read().map_err(LogOpenError::File)?);
        if let Some(what) = broken.or(added.err()).or(memory.finish().err()) {
            return Err(LogOpenError::Inconsistent { dir, what });
        }
        // A crash can lose a release. It is repeated without new markers, which may have no room.
        if let Some(markers) = memory.replayed_markers() {
            wal.release(memory.needed_from(markers));
        }
        let shared = Shared {
            wal,
            files,
            memory: Mutex::new(memory),
            marking: AsyncMutex::default(),
            may_rewrite: AtomicBool::new(false),
            progress: Notify::new(),
            pressure: watch::Sender::new(Pressure::Room),
        };
        let store = Self { shared: Arc::new(shared) };
        store.gauge();
        Ok((store, opened))
    }

    pub(crate) fn pressure(&self) -> watch::Receiver<Pressure> {
        self.shared.pressure.subscribe()
    }

    pub(crate) fn state(&self) -> LogState<TypeConfig> {
        self.shared.memory.lock().log_state()
    }

    pub(crate) fn entries_after(&self, index: u64) -> Vec<Entry> {
        self.shared.memory.lock().range(&(index + 1..))
    }

    /// See [`Memory::index_before`].
    pub(crate) fn index_before(&self, last: u64, bytes: u64) -> Option<u64> {
        self.shared.memory.lock().index_before(last, bytes)
    }

    /// Frees the ring of the entries up to `committed`.
    pub(crate) async fn move_to_file(&self, committed: u64) -> io::Result<()> {
        let entries = self.shared.memory.lock().to_file(committed);
        let Some(last) = entries.last().map(Entry::index) else { return Ok(()) };
        let files = self.shared.files.clone();
        blocking(move || files.write(last, &entries)).await?;
        self.release(|memory| memory.set_filed(last)).await
    }

    /// Frees a ring that has only votes, markers and entries that were removed. With other entries
    /// it writes nothing, because markers that free nothing would fill the ring.
    pub(crate) async fn free_if_without_entries(&self) -> io::Result<()> {
        if self.shared.memory.lock().has_entries_in_ring() {
            return Ok(());
        }
        self.release(|_unchanged| {}).await
    }

    /// Waits until the entry is durable, and so part of the WAL's statistics, or has left the log.
    pub(crate) async fn flushed(&self, index: u64) {
        loop {
            // Registered before the check, so that no notification between the two is missed.
            let mut progress = std::pin::pin!(self.shared.progress.notified());
            progress.as_mut().enable();
            if !self.shared.memory.lock().awaits_flush(index) {
                return;
            }
            progress.await;
        }
    }

    /// Waits while the ring is half full and can be freed. That takes room for the markers, which a
    /// member that catches up would otherwise fill with entries. Entries that are not committed
    /// hold nothing up, because their commit may need further ones.
    pub(crate) async fn room_for_entries(&self) {
        while !self.has_room_for_entries() && !planted::is("raft-ring-overfilled") {
            tokio::time::sleep(PRESSURE_POLL).await;
        }
    }

    fn has_room_for_entries(&self) -> bool {
        // The last update may be from before the WAL placed the entries of the previous request.
        self.gauge();
        if *self.shared.pressure.borrow() != Pressure::Stop {
            return true;
        }
        let has_committed = self.shared.memory.lock().has_committed_in_ring();
        // Entries leave the ring in memory first, and take its room until the markers are durable.
        !has_committed && self.shared.marking.try_lock().is_ok()
    }

    /// Makes a change durable after which less of the ring is needed, and releases the rest.
    async fn release(&self, change: impl FnOnce(&mut Memory)) -> io::Result<()> {
        let _alone = self.shared.marking.lock().await;
        change(&mut self.shared.memory.lock());
        if let Some(markers) = self.write_markers().await? {
            self.rewrite_if_half_full().await?;
            let needed_from = self.shared.memory.lock().needed_from(markers);
            self.shared.wal.release(needed_from);
        }
        self.gauge();
        Ok(())
    }

    /// Returns where the markers begin, when they are durable. They are queued in one step, because
    /// each group takes a page of the ring.
    async fn write_markers(&self) -> io::Result<Option<Lsn>> {
        let markers = self.shared.memory.lock().markers();
        let mut records = Vec::new();
        let mut flushes = Vec::new();
        for marker in markers {
            let (done, flush) = self.flush_callback();
            records.push((marker, done));
            flushes.push(flush);
        }
        self.shared.wal.append_together(records).map_err(io::Error::other)?;
        let mut first = None;
        for flush in flushes {
            let at = flush.await.map_err(io::Error::other)??;
            first = first.or(Some(at));
        }
        Ok(first)
    }

    /// The callback for a record, and the receiver of the record's position when it is durable.
    fn flush_callback(&self) -> (Done, Flush) {
        let (sender, receiver) = oneshot::channel();
        let shared = Arc::clone(&self.shared);
        let done: Done = Box::new(move |result| {
            shared.progress.notify_waiters();
            // The receiver is gone if the node has stopped.
            let _unreceived = sender.send(result.map_err(io::Error::other));
        });
        (done, receiver)
    }

    /// The last vote, durable or not.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.shared.memory.lock().vote()
    }

    /// The last entry that this node knows to be committed, while `vote` is its vote. After another
    /// vote the log may have entries that the leader of `vote` never had.
    pub(crate) fn committed_under(&self, vote: &Vote) -> Option<LogId> {
        let memory = self.shared.memory.lock();
        if memory.vote() == Some(*vote) { memory.committed() } else { None }
    }

    /// Why the WAL cannot be written any more, if it has failed.
    pub(crate) fn failed(&self) -> Option<WalFailed> {
        self.shared.wal.failed()
    }

    pub(crate) fn wal_stats(&self) -> wal::WalStats {
        self.shared.wal.stats()
    }

    /// Writes the queued records and closes the WAL. Blocks on the disk.
    pub(crate) fn close(&self) {
        self.shared.wal.clone().close();
    }

    /// Updates the pressure from the WAL's statistics.
    pub(crate) fn gauge(&self) {
        let stats = self.shared.wal.stats();
        let pressure = match stats.ring_used_bytes.saturating_mul(4) / stats.ring_bytes.max(1) {
            0 => Pressure::Room,
            1 => Pressure::Trim,
            _ => Pressure::Stop,
        };
        self.shared.pressure.send_if_modified(|now| std::mem::replace(now, pressure) != pressure);
    }

    /// Queues a record, and waits while the WAL's queue is full. `done` creates the callback for
    /// each attempt.
    async fn write(&self, record: wal::Entry, done: impl Fn() -> Done) -> io::Result<()> {
        loop {
            // Registered before the attempt, so that no notification between the two is missed.
            let mut progress = std::pin::pin!(self.shared.progress.notified());
            progress.as_mut().enable();
            match self.shared.wal.append(record.clone(), done()) {
                Ok(()) => return Ok(()),
                Err(AppendRefused::Full) => progress.await,
                Err(refused) => return Err(io::Error::other(refused)),
            }
        }
    }

    /// Queues a record and waits until it is durable.
    #[cfg(test)]
    async fn write_durably(&self, record: wal::Entry) -> io::Result<Lsn> {
        let (done, flush) = self.flush_callback();
        self.shared.wal.append(record, done).map_err(io::Error::other)?;
        flush.await.map_err(io::Error::other)?
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        Ok(self.shared.memory.lock().range(&range))
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let mut entries = self.shared.memory.lock().range(&(start..end));
        let sums = entries.iter().scan(0, |sum, entry| {
            *sum += command_bytes(entry);
            Some(*sum)
        });
        let part = self.wal_stats().ring_bytes / REQUESTS_PER_RING;
        let part = if planted::is("raft-ring-overfilled") { u64::MAX } else { part };
        let fit = sums.take_while(|sum| *sum <= REQUEST_BYTES_MAX && *sum as u64 <= part).count();
        entries.truncate(fit.max(1));
        Ok(entries)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.shared.memory.lock().vote())
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        Ok(self.state())
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.release(|memory| memory.set_vote(*vote)).await
    }

    /// The committed index only saves work after a restart, so it is written with the next entry.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.shared.memory.lock().set_committed(committed.map(|log_id| log_id.index));
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.shared.memory.lock().committed())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let _alone = if planted::is("raft-ring-overfilled") {
            None
        } else {
            Some(self.shared.marking.lock().await)
        };
        let mut entries = entries.into_iter().peekable();
        let nothing = entries.peek().is_none();
        // The WAL completes in order, so the last entry's flush covers all of them.
        let callback = Arc::new(Mutex::new(Some(callback)));
        while let Some(entry) = entries.next() {
            let index = entry.index();
            let record = {
                let mut memory = self.shared.memory.lock();
                let record = records::log(&entry, memory.committed_index());
                memory.append(entry);
                record
            };
            let callback = entries.peek().is_none().then(|| Arc::clone(&callback));
            self.write(record, || entry_callback(&self.shared, index, callback.clone())).await?;
        }
        self.gauge();
        if nothing && let Some(callback) = callback.lock().take() {
            callback.io_completed(Ok(()));
        }
        Ok(())
    }

    /// Does not wait for the flush: later records become durable after this one.
    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let _alone = self.shared.marking.lock().await;
        let from = last.map_or(0, |last| last.index + 1);
        self.shared.memory.lock().truncate_from(from);
        let shared = Arc::clone(&self.shared);
        self.write(records::truncate_from(from), || progress_callback(&shared)).await
    }

    async fn purge(&mut self, to: LogId) -> io::Result<()> {
        self.release(|memory| memory.purge(to)).await?;
        let files = self.shared.files.clone();
        blocking(move || files.remove_to(to.index)).await
    }
}

type Flush = oneshot::Receiver<io::Result<Lsn>>;
type Callback = Arc<Mutex<Option<IOFlushed<TypeConfig>>>>;

fn entry_callback(shared: &Arc<Shared>, index: u64, callback: Option<Callback>) -> Done {
    let shared = Arc::clone(shared);
    Box::new(move |result| {
        if let Ok(at) = &result {
            shared.memory.lock().entry_durable(index, *at);
        }
        shared.progress.notify_waiters();
        if let Some(callback) = callback.and_then(|callback| callback.lock().take()) {
            callback.io_completed(result.map(|_| ()).map_err(io::Error::other));
        }
    })
}

fn progress_callback(shared: &Arc<Shared>) -> Done {
    let shared = Arc::clone(shared);
    Box::new(move |_| shared.progress.notify_waiters())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime")]

    use futures::FutureExt as _;
    use uuid::Uuid;
    use walrus_storage::disk::SimDisk;

    use super::*;
    use crate::types::{LeaderId, Payload, Proposal, RaftId};

    fn large_entry(index: u64) -> Entry {
        let leader = LeaderId { term: 1, node_id: RaftId(Uuid::from_u128(1)) };
        Entry::new(LogId::new(leader, index), Payload::Normal(Proposal(vec![7; 13_000].into())))
    }

    /// Entries 0 to 2 are committed, and each takes one of the four files of the ring.
    async fn half_full() -> LogStore {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(7));
        disk.create_dir_all(Path::new("/raft_meta")).unwrap();
        let config = RaftConfig::with_ring(128 << 10);
        let (log, _) = LogStore::open(disk, Path::new("/raft_meta/wal"), &config).unwrap();
        for index in 0..3 {
            let entry = large_entry(index);
            let at = log.write_durably(records::log(&entry, None)).await.unwrap();
            let mut memory = log.shared.memory.lock();
            memory.append(entry);
            memory.entry_durable(index, at);
            memory.set_committed(Some(index));
        }
        log
    }

    #[tokio::test]
    async fn entries_wait_from_the_write_that_half_fills_the_ring_until_it_is_released() {
        let log = half_full().await;
        assert!(!log.has_room_for_entries());
        let marking = log.shared.marking.lock().await;
        log.shared.memory.lock().set_filed(2);
        assert!(!log.has_room_for_entries());
        drop(marking);
        log.release(|memory| memory.set_filed(2)).await.unwrap();
        assert!(log.has_room_for_entries());
    }

    #[tokio::test]
    async fn a_log_without_its_newest_file_is_rejected_at_every_start() {
        let log = half_full().await;
        let EntryFiles { disk, dir } = log.shared.files.clone();
        let newest = dir.join("0002.wal");
        log.close();
        assert!(disk.list(&dir).unwrap().iter().any(|entry| entry.name == "0003.wal"));
        disk.remove_file(&newest).unwrap();
        for _start in 0..2 {
            let opened = LogStore::open(Arc::clone(&disk), &dir, &RaftConfig::with_ring(128 << 10));
            let why = opened.unwrap_err().to_string();
            assert!(why.contains("0002.wal is lost"), "{why}");
        }
    }

    #[tokio::test]
    async fn a_committed_entry_is_waited_for_until_it_is_durable_here() {
        let log = half_full().await;
        log.shared.memory.lock().append(large_entry(3));
        log.shared.memory.lock().set_committed(Some(3));
        let mut flushed = std::pin::pin!(log.flushed(3));
        assert!(flushed.as_mut().now_or_never().is_none());
        entry_callback(&log.shared, 3, None)(Ok(Lsn(9)));
        assert!(flushed.now_or_never().is_some());
    }

    #[test]
    fn an_entry_that_is_not_durable_does_not_keep_the_ring_before_the_markers() {
        let mut memory = Memory::default();
        memory.append(large_entry(0));
        assert_eq!(memory.needed_from(Lsn(9)), Lsn(9));
        memory.entry_durable(0, Lsn(5));
        assert_eq!(memory.needed_from(Lsn(9)), Lsn(5));
    }
}
