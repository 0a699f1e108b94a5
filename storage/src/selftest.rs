//! Measures a disk through the store's own paths, and with a bare loop to compare.

use std::{
    io,
    path::{Path, PathBuf},
    sync::{Arc, mpsc},
    time::{Duration, Instant},
};

use bytes::BytesMut;
use walrus_types::{Epoch, Offset, PartitionIndex, SegmentId, TopicPartition, batch};

use crate::{
    disk::{AlignedBuffer, Disk, OpenMode},
    segment::{AppendError, CHUNK_BYTES_MAX, Segment, sizes::in_file},
    store::{DirectWrites, Store, StoreConfig},
    wal::WalConfig,
};

/// The free space that a test needs beside [`Limits::bytes`]: for its write-ahead log.
pub const WAL_BYTES: u64 = 256 << 20;
/// The size of one write of the bare loop, which flushes after each.
const BARE_BYTES: usize = 4 << 20;
/// Latencies are those of the first appends.
const LATENCIES_MAX: usize = 1 << 20;
/// The time in which the write-ahead log must be ready, and an append durable.
const PATIENCE: Duration = Duration::from_secs(300);

/// A measurement ends at the first of these.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub time: Duration,
    pub bytes: u64,
}

/// The appends of one measurement.
#[derive(Debug, Clone, Copy)]
pub struct Load {
    /// The size of a batch without its header.
    pub batch_bytes: usize,
    /// The number of appends that are not durable yet, at most.
    pub in_flight: usize,
    /// The batches go to this many partitions in turn.
    pub partitions: i32,
}

/// The result of one measurement.
#[derive(Debug, Clone, Copy, Default)]
pub struct Measured {
    /// Appends, writes or reads.
    pub operations: u64,
    pub bytes: u64,
    pub took: Duration,
    /// The median and the 99th percentile of an append, until it is durable.
    pub latency: Option<(Duration, Duration)>,
    /// What the kernel counted as written by this process meanwhile.
    pub written_bytes: Option<u64>,
}

/// A store in a directory of its own, which is deleted on drop.
#[derive(Debug)]
pub struct Selftest {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    store: Option<Store>,
    /// The segments of the last appends.
    segments: Vec<Arc<Segment>>,
    epoch: Epoch,
    /// How the write-ahead log is written.
    pub backend: &'static str,
}

impl Selftest {
    /// Creates a store in `dir`, and waits until its write-ahead log is ready.
    ///
    /// # Errors
    /// `AlreadyExists` when `dir` exists, else the error of the disk.
    pub fn begin(disk: Arc<dyn Disk>, dir: &Path, direct: DirectWrites) -> io::Result<Self> {
        if disk.list(dir).is_ok() {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let dir = dir.to_path_buf();
        let segments = Vec::new();
        let mut test = Self { disk, dir, store: None, segments, epoch: Epoch(0), backend: "" };
        let wal = WalConfig { file_bytes: WAL_BYTES / 8, files: 8, ..WalConfig::default() };
        let config = StoreConfig {
            wal,
            tail_bytes_max: 64 << 20,
            past_cache_bytes_per_s: 0,
            reserve_bytes: 0,
            ..StoreConfig::default()
        };
        let opened = Store::open(Arc::clone(&test.disk), &test.dir, config);
        let (store, opened) = opened.map_err(io::Error::other)?;
        store.set_direct_writes(direct);
        store.make_all_files();
        test.backend = opened.wal.backend;
        let store = test.store.insert(store);
        wait_until(store, "its write-ahead log", || store.stats().wal.files_ready == wal.files)?;
        Ok(test)
    }

    fn store(&self) -> &Store {
        self.store.as_ref().expect("it is there from `begin` until the drop")
    }

    /// From how many waiting bytes of a segment on the store writes directly now.
    #[must_use]
    pub fn direct_from_bytes(&self) -> Option<u64> {
        self.store().stats().direct.from_bytes
    }

    /// Appends to new segments, after it has deleted those of the last call.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn append(&mut self, load: Load, limits: Limits) -> io::Result<Measured> {
        self.delete_segments()?;
        self.epoch = self.epoch.next();
        let id = |partition| {
            let partition = PartitionIndex(partition);
            let partition = TopicPartition { partition, ..TopicPartition::default() };
            SegmentId::original(partition, Offset(0), self.epoch)
        };
        self.segments =
            (0..load.partitions).map(|partition| self.store().segment(id(partition))).collect();
        let header = batch::BatchHeader { epoch: self.epoch, ..batch::plain_header(1) };
        let batch = batch::build(&header, &noise(load.batch_bytes)[..load.batch_bytes]);
        let (durable, outcomes) = mpsc::channel();
        let mut measured = Measured::default();
        let mut in_flight = 0;
        let mut latencies = Vec::new();
        let before = written_bytes();
        let began = Instant::now();
        let mut turns = self.segments.iter().cycle().peekable();
        loop {
            let goes_on = began.elapsed() < limits.time && measured.bytes < limits.bytes;
            if goes_on
                && in_flight < load.in_flight
                && let Some(segment) = turns.peek()
            {
                let mut next = BytesMut::from(&batch[..]);
                next[..8]
                    .copy_from_slice(&segment.end().map_err(io::Error::other)?.0.to_be_bytes());
                let durable = durable.clone();
                let sent = Instant::now();
                let done =
                    move |result: Result<_, _>| drop(durable.send(result.map(|_| sent.elapsed())));
                match segment.append(next.freeze(), Box::new(done)) {
                    Ok(_) => {
                        in_flight += 1;
                        measured.operations += 1;
                        measured.bytes += in_file(batch.len());
                        turns.next();
                    }
                    Err(AppendError::Busy) => std::thread::sleep(Duration::from_micros(200)),
                    Err(error) => return Err(io::Error::other(error)),
                }
            } else if in_flight > 0 {
                let outcome = outcomes.recv_timeout(PATIENCE).map_err(io::Error::other)?;
                let took = outcome.map_err(io::Error::other)?;
                if latencies.len() < LATENCIES_MAX {
                    latencies.push(took);
                }
                in_flight -= 1;
            } else {
                break;
            }
        }
        measured.took = began.elapsed();
        let store = self.store();
        wait_until(store, "the segment files", || store.stats().unwritten_bytes == 0)?;
        measured.written_bytes = written_bytes().zip(before).map(|(now, before)| now - before);
        latencies.sort_unstable();
        let percentile = |percent| latencies.get(latencies.len() * percent / 100).copied();
        Ok(Measured { latency: percentile(50).zip(percentile(99)), ..measured })
    }

    /// Reads the segments of the last appends from their start, as a consumer that lags.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn read(&self, limits: Limits) -> io::Result<Measured> {
        let mut measured = Measured::default();
        let began = Instant::now();
        for segment in &self.segments {
            let mut next = Offset(0);
            let end = segment.end().map_err(io::Error::other)?;
            while next < end && began.elapsed() < limits.time {
                let chunk = segment.read(next, end, CHUNK_BYTES_MAX).map_err(io::Error::other)?;
                measured.operations += 1;
                measured.bytes += in_file(chunk.total);
                next = chunk.next;
            }
        }
        Ok(Measured { took: began.elapsed(), ..measured })
    }

    /// Writes one new file past the page cache without the store: the limit of the disk.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn bare_loop(&mut self, limits: Limits) -> io::Result<Measured> {
        self.delete_segments()?;
        let path = self.dir.join("bare");
        self.disk.open(&path, OpenMode::Create)?;
        let file = self.disk.open_past_cache(&path)?;
        let pages = noise(BARE_BYTES);
        let mut measured = Measured::default();
        let before = written_bytes();
        let began = Instant::now();
        while began.elapsed() < limits.time && measured.bytes < limits.bytes {
            file.write_at(&pages, measured.bytes)?;
            file.sync()?;
            measured.operations += 1;
            measured.bytes += in_file(pages.len());
        }
        measured.took = began.elapsed();
        measured.written_bytes = written_bytes().zip(before).map(|(now, before)| now - before);
        self.disk.remove_file(&path)?;
        Ok(measured)
    }

    fn delete_segments(&mut self) -> io::Result<()> {
        let segments = std::mem::take(&mut self.segments);
        segments
            .iter()
            .try_for_each(|segment| self.store().prune(segment.id()).map_err(io::Error::other))
    }
}

impl Drop for Selftest {
    fn drop(&mut self) {
        self.segments.clear();
        drop(self.store.take());
        if let Err(error) = self.disk.remove_dir_all(&self.dir) {
            tracing::warn!(%error, dir = %self.dir.display(), "cannot delete the files of the test");
        }
    }
}

fn wait_until(store: &Store, what: &str, is_done: impl Fn() -> bool) -> io::Result<()> {
    let began = Instant::now();
    while !is_done() {
        if let Some(failed) = store.failed() {
            return Err(io::Error::other(failed));
        }
        if began.elapsed() > PATIENCE {
            return Err(io::Error::other(format!(
                "the store did not write {what} in {PATIENCE:?}"
            )));
        }
        std::thread::sleep(Duration::from_millis(5));
    }
    Ok(())
}

/// At least `bytes` that no file system or disk can compress.
fn noise(bytes: usize) -> AlignedBuffer {
    let mut pages = AlignedBuffer::huge(bytes);
    let mut random = walrus_types::chance::Chance::seeded(1);
    let (words, _rest) = pages.as_chunks_mut();
    for word in words {
        *word = random.draw().to_le_bytes();
    }
    pages
}

/// The bytes that this process has sent to disks, where the kernel counts them.
fn written_bytes() -> Option<u64> {
    let counters = std::fs::read_to_string("/proc/self/io").ok()?;
    counters.lines().find_map(|line| line.strip_prefix("write_bytes: ")?.parse().ok())
}
