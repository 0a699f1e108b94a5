//! A disk whose flushes are slow or fail, or that has no room, while a test runs.
//!
//! A group of the write-ahead log is written only when its slow flush ends. A process that is
//! killed before loses it, as in a power cut.
//!
//! Only a node that was started with test hooks uses it; others have no cost.

use std::{
    collections::VecDeque,
    io,
    num::NonZeroU64,
    os::fd::BorrowedFd,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;

use super::{AlignedBuffer, DirEntry, Disk, DiskFile, GroupWriter, GroupWritten, OpenMode, Waker};

/// The faults of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct DiskFault {
    /// Every flush takes this much longer.
    pub flush_delay: Duration,
    /// The next flush of a write-ahead log fails, later ones do not. Other flushes are spared: the
    /// node survives the failure of some, such as that of a file which it is still creating.
    pub fail_next_flush: bool,
    /// The disk reports at most this much free space.
    pub free_bytes_max: Option<u64>,
}

/// The current fault of a disk. [`FaultyDisk`] reads it at each flush.
#[derive(Debug)]
pub struct DiskFaults {
    fault: Mutex<Option<(DiskFault, Instant)>>,
    /// The greatest rate of writes, and when the writes so far are done at it.
    rate: Mutex<Option<(NonZeroU64, Instant)>>,
}

impl DiskFaults {
    /// A disk without a fault.
    #[must_use]
    pub const fn none() -> Self {
        Self { fault: Mutex::new(None), rate: Mutex::new(None) }
    }

    /// Replaces the fault; the new one ends at `until`.
    pub fn set(&self, fault: DiskFault, until: Instant) {
        *self.fault.lock() = Some((fault, until));
    }

    /// Limits the rate of all writes together, until the fault ends. 0 means no limit.
    pub fn set_write_rate(&self, bytes_per_s: u64) {
        *self.rate.lock() = NonZeroU64::new(bytes_per_s).map(|rate| (rate, Instant::now()));
    }

    /// The limit of [`DiskFaults::set_write_rate`].
    pub fn write_rate(&self) -> u64 {
        self.now().and(*self.rate.lock()).map_or(0, |(rate, _)| rate.get())
    }

    /// Sleeps until a disk with that limit has written `bytes`.
    fn write(&self, bytes: usize) {
        let mut limit = self.rate.lock();
        let Some((rate, done)) = limit.as_mut() else { return };
        // The limit ends with the fault.
        if self.now().is_none() {
            return;
        }
        let now = Instant::now();
        *done = now.max(*done) + Duration::from_micros(bytes as u64 * 1_000_000 / *rate);
        let wait = *done - now;
        drop(limit);
        thread::sleep(wait);
    }

    /// The current fault.
    pub fn get(&self) -> DiskFault {
        self.now().map_or_else(DiskFault::default, |(fault, _)| fault)
    }

    /// The current fault and its remaining time; `None` when there is none.
    pub fn now(&self) -> Option<(DiskFault, Duration)> {
        let (fault, until) = (*self.fault.lock())?;
        let left = until.saturating_duration_since(Instant::now());
        (!left.is_zero()).then_some((fault, left))
    }

    /// Limits `free_bytes` to what the fault allows.
    pub fn free(&self, free_bytes: u64) -> u64 {
        self.get().free_bytes_max.map_or(free_bytes, |max| free_bytes.min(max))
    }

    /// Sleeps for the additional time of a flush.
    fn delay(&self) {
        let delay = self.get().flush_delay;
        if !delay.is_zero() {
            thread::sleep(delay);
        }
    }

    /// Returns true once after [`DiskFault::fail_next_flush`] was set.
    fn take_failure(&self) -> bool {
        let mut held = self.fault.lock();
        let now = Instant::now();
        let fault = held.as_mut().filter(|(_, until)| now < *until);
        fault.is_some_and(|(fault, _)| std::mem::take(&mut fault.fail_next_flush))
    }
}

fn failed() -> io::Error {
    io::Error::other("a test made this flush fail")
}

/// A disk with [`DiskFaults`].
#[derive(Debug)]
pub struct FaultyDisk {
    disk: Arc<dyn Disk>,
    faults: &'static DiskFaults,
}

impl FaultyDisk {
    /// Wraps `disk`. The faults can change at any time.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, faults: &'static DiskFaults) -> Self {
        Self { disk, faults }
    }
}

impl Disk for FaultyDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.disk.list(dir)
    }

    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.disk.open(path, mode)?;
        Ok(Arc::new(FaultyFile { file, faults: self.faults }))
    }

    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open_direct(path)
    }

    fn open_past_cache(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(FaultyFile { file: self.disk.open_past_cache(path)?, faults: self.faults }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.faults.delay();
        self.disk.sync_dir(dir)
    }

    fn sync_dirs(&self, dirs: &[PathBuf]) -> io::Result<()> {
        self.faults.delay();
        self.disk.sync_dirs(dirs)
    }

    /// Each file applies the faults itself.
    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        self.disk.sync_files(files)
    }

    fn sync_side_by_side(&self, files: &[Arc<dyn DiskFile>]) -> Vec<io::Result<()>> {
        walrus_disk::sync_side_by_side(files)
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<u64> {
        Ok(self.faults.free(self.disk.free_bytes(dir)?))
    }

    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64> {
        self.disk.fill(path, bytes, zeroed)
    }

    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()> {
        self.disk.zero(path, from, to)
    }

    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>> {
        let writer = self.disk.group_writer(files, depth)?;
        Ok(Box::new(FaultyWriter {
            writer,
            faults: self.faults,
            held: VecDeque::new(),
            overlaps: false,
        }))
    }
}

#[derive(Debug)]
struct FaultyFile {
    file: Arc<dyn DiskFile>,
    faults: &'static DiskFaults,
}

impl DiskFile for FaultyFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        self.file.read_at(buf, at)
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        self.file.read_at_cached(buf, at)
    }

    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.faults.write(buf.len());
        self.file.write_at(buf, at)
    }

    fn write_past_cache_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.faults.write(buf.len());
        self.file.write_past_cache_at(buf, at)
    }

    fn begin_flush(&self, at: u64, bytes: u64) {
        self.file.begin_flush(at, bytes);
    }

    fn sync(&self) -> io::Result<()> {
        self.faults.delay();
        self.file.sync()
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.file.len_bytes()
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        self.file.set_len_bytes(bytes)
    }

    fn is_at(&self, path: &Path) -> io::Result<bool> {
        self.file.is_at(path)
    }

    fn fd(&self) -> Option<BorrowedFd<'_>> {
        self.file.fd()
    }
}

#[derive(Debug)]
struct FaultyWriter {
    writer: Box<dyn GroupWriter>,
    faults: &'static DiskFaults,
    /// Groups that are written when the slow flush ends.
    held: VecDeque<Held>,
    /// Whether each group has a delay of its own. Otherwise the thread sleeps for all together.
    overlaps: bool,
}

/// The arguments of a delayed [`GroupWriter::submit`].
#[derive(Debug)]
struct Held {
    ticket: u64,
    file: usize,
    buffer: AlignedBuffer,
    bytes: usize,
    at: u64,
    due: Instant,
}

impl FaultyWriter {
    /// Passes on the groups whose delay is over, and returns the time until the next one is due.
    fn pass_on(&mut self) -> io::Result<Option<Duration>> {
        if !self.overlaps && !self.held.is_empty() {
            self.faults.delay();
        }
        let now = Instant::now();
        while let Some(held) = self.held.pop_front_if(|held| !self.overlaps || held.due <= now) {
            self.writer.submit(held.ticket, held.file, held.buffer, held.bytes, held.at)?;
        }
        Ok(self.held.front().map(|held| held.due - now))
    }
}

impl GroupWriter for FaultyWriter {
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        self.writer.add_file(path)
    }

    fn submit(
        &mut self,
        ticket: u64,
        file: usize,
        buffer: AlignedBuffer,
        bytes: usize,
        at: u64,
    ) -> io::Result<()> {
        self.faults.write(bytes);
        let delay = self.faults.get().flush_delay;
        if delay.is_zero() && self.held.is_empty() {
            return self.writer.submit(ticket, file, buffer, bytes, at);
        }
        self.held.push_back(Held { ticket, file, buffer, bytes, at, due: Instant::now() + delay });
        Ok(())
    }

    /// Groups that finish together share a flush, so they fail together.
    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()> {
        let next_due = self.pass_on()?;
        let before = finished.len();
        self.writer.wait(finished, at_most.into_iter().chain(next_due).min())?;
        if finished.len() > before && self.faults.take_failure() {
            for group in &mut finished[before..] {
                group.result = Err(failed());
            }
        }
        Ok(())
    }

    fn can_overlap(&self) -> bool {
        self.writer.can_overlap()
    }

    fn set_overlap(&mut self, overlaps: bool) {
        self.overlaps = overlaps;
        self.writer.set_overlap(overlaps);
    }

    fn waker(&self) -> Arc<dyn Waker> {
        self.writer.waker()
    }

    fn name(&self) -> &'static str {
        self.writer.name()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{ALIGN_BYTES, SimDisk};

    #[test]
    fn every_flush_is_slow_and_one_of_the_log_fails_until_the_fault_ends() {
        static FAULTS: DiskFaults = DiskFaults::none();
        let disk = FaultyDisk::new(Arc::new(SimDisk::new(1)), &FAULTS);
        let dir = Path::new("/d");
        disk.create_dir_all(dir).unwrap();
        let file = disk.open(&dir.join("file"), OpenMode::Create).unwrap();
        disk.fill(&dir.join("ring"), 1 << 20, 0).unwrap();
        let mut writer = disk.group_writer(&[dir.join("ring")], 1).unwrap();
        let mut group = || {
            let mut finished = Vec::new();
            writer.submit(1, 0, AlignedBuffer::zeroed(ALIGN_BYTES), ALIGN_BYTES, 0).unwrap();
            while finished.is_empty() {
                writer.wait(&mut finished, None).unwrap();
            }
            finished.remove(0).result
        };
        let flushes: [&mut dyn FnMut() -> io::Result<()>; 4] =
            [&mut group, &mut || file.sync(), &mut || disk.sync_dir(dir), &mut || {
                disk.sync_files(&[Arc::clone(&file)])
            }];
        let delay = Duration::from_millis(20);
        for (at, flush) in flushes.into_iter().enumerate() {
            let until = Instant::now() + Duration::from_secs(600);
            let fault =
                DiskFault { flush_delay: delay, fail_next_flush: true, free_bytes_max: Some(7) };
            FAULTS.set(fault, until);
            assert_eq!(disk.free_bytes(dir).unwrap(), 7);
            assert_eq!(flush().is_err(), at == 0, "flush {at}");
            let began = Instant::now();
            assert!(flush().is_ok(), "only one fails: flush {at}");
            assert!(began.elapsed() >= delay, "flush {at}");
            FAULTS.set(fault, Instant::now());
            assert!(flush().is_ok(), "the fault is over: flush {at}");
            assert!(disk.free_bytes(dir).unwrap() > 7);
        }
    }
}
