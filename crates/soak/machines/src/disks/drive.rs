//! One drive: its faults, and the time that its writes and flushes take.
//!
//! A thread can be killed in any wait, so no lock is held across one.

use std::{
    cell::Cell,
    fmt, io,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use parking_lot::Mutex;
use walrus_storage::disk::{Disk as _, DiskFile as _, OpenMode, SimDisk, SimFaults, SimOpenFile};
use walrus_types::chance::Chance;

use super::unreadable::{SECTOR_BYTES, Unreadable};
use crate::timeline::Timeline;

/// Each drive has one of these as the usual time of a flush, in microseconds.
const FLUSH_MICROS: [u64; 3] = [200, 1_000, 5_000];
/// One in this many flushes takes a time in the range of [`OUTLIER_MICROS`].
const OUTLIER_ONE_IN: u64 = 500;
const OUTLIER_MICROS: (u64, u64) = (10_000, 60_000);
/// The share of reads that find their bytes missing from the page cache.
const COLD_READS: f64 = 0.02;
/// A thread that waits for a drive reads its faults this often, so that a hang can end.
const WAIT_MAX: Duration = Duration::from_millis(100);

thread_local! {
    /// When the flushes of [`flush_together`] have begun.
    static FLUSHES_BEGAN: Cell<Option<Duration>> = const { Cell::new(None) };
}

/// The faults of a drive. They survive a power cut. Shares are between 0.0 and 1.0.
#[derive(Debug, Default, Clone, Copy, PartialEq)]
pub struct DriveFaults {
    /// This is added to each write and flush, also to those that wait already.
    pub delay: Duration,
    /// Other programs have filled the drive, so that this much is free when the value changes.
    /// Removing files frees more.
    pub free_bytes_max: Option<u64>,
    /// The share of writes that fail after any part was written.
    pub write_fails: f64,
    /// The share of flushes that fail.
    pub sync_fails: f64,
    /// Every call fails with EIO, and so does every read.
    pub is_broken: bool,
}

/// A simulated drive. Its public methods take no time, never fail by a fault, and are not traced.
pub struct Drive {
    timeline: &'static Timeline,
    device: u64,
    size_bytes: u64,
    flush_micros: u64,
    state: Mutex<State>,
}

/// A drive as a snapshot of its volume has it: as after a power cut at that moment.
#[derive(Debug)]
pub struct Snapshot(SimDisk);

struct State {
    disk: SimDisk,
    unreadable: Unreadable,
    random: Chance,
    faults: DriveFaults,
    /// The size without the space that other programs take.
    bytes_max: u64,
    power_cuts: u64,
    is_unplugged: bool,
}

impl Drive {
    pub(super) fn new(
        timeline: &'static Timeline,
        device: u64,
        size_bytes: u64,
        mut random: Chance,
    ) -> Self {
        let flush_micros = FLUSH_MICROS[random.index(FLUSH_MICROS.len())];
        let state = State {
            disk: SimDisk::new(random.draw()),
            unreadable: Unreadable::default(),
            random,
            faults: DriveFaults::default(),
            bytes_max: size_bytes,
            power_cuts: 0,
            is_unplugged: false,
        };
        state.pass_on_faults();
        Self { timeline, device, size_bytes, flush_micros, state: Mutex::new(state) }
    }

    pub fn set_faults(&self, faults: DriveFaults) {
        let mut state = self.state.lock();
        if faults.free_bytes_max != state.faults.free_bytes_max {
            let free_bytes = faults.free_bytes_max.unwrap_or(u64::MAX);
            state.bytes_max =
                self.size_bytes.min(state.disk.bytes_used().saturating_add(free_bytes));
        }
        state.faults = faults;
        state.pass_on_faults();
    }

    pub fn faults(&self) -> DriveFaults {
        self.state.lock().faults
    }

    /// The paths of all files in their order, each with its length.
    pub fn files(&self) -> Vec<(PathBuf, u64)> {
        self.disk().files()
    }

    /// The bytes that a program would read from a file.
    ///
    /// # Errors
    /// The file does not exist.
    pub fn content(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.disk().content(path)
    }

    /// Flips the bits `mask` of a byte, on the drive and in the page cache.
    ///
    /// # Errors
    /// The file does not exist, or is shorter.
    pub fn flip(&self, path: &Path, at: u64, mask: u8) -> io::Result<()> {
        self.disk().flip(path, at, mask)
    }

    /// Removes a file, or a directory with its content. No power cut brings it back.
    ///
    /// # Errors
    /// The path does not exist.
    pub fn remove(&self, path: &Path) -> io::Result<()> {
        let disk = self.disk();
        disk.remove_file(path).or_else(|_no_file| disk.remove_dir_all(path))?;
        disk.sync_names_below(path.parent().unwrap_or(path));
        self.unreadable(|sectors| sectors.removed(path));
        Ok(())
    }

    /// Overwrites bytes, on the drive and in the page cache. This creates a file that is missing.
    ///
    /// # Errors
    /// None: the drive has no faults meanwhile.
    pub fn overwrite(&self, path: &Path, at: u64, bytes: &[u8]) -> io::Result<()> {
        self.unreadable(|sectors| sectors.written(path, &(at..at + bytes.len() as u64)));
        self.edit(path, |file| file.write_at(bytes, at))
    }

    /// Gives a file another length, on the drive and in the page cache.
    ///
    /// # Errors
    /// None: the drive has no faults meanwhile.
    pub fn set_len_bytes(&self, path: &Path, bytes: u64) -> io::Result<()> {
        self.unreadable(|sectors| sectors.written(path, &(bytes..u64::MAX)));
        self.edit(path, |file| file.set_len_bytes(bytes))
    }

    /// Destroys the sector with this byte. Reads of it fail with EIO, also those that the page cache
    /// could have served. After a write to it they succeed, and its other bytes are zeros.
    ///
    /// # Errors
    /// The file does not exist, or is shorter.
    pub fn make_unreadable(&self, path: &Path, at: u64) -> io::Result<()> {
        let file_bytes = self.disk().open_file(path, OpenMode::ReadWrite)?.len_bytes()?;
        if at >= file_bytes {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let start = at - at % SECTOR_BYTES;
        let bytes =
            usize::try_from(SECTOR_BYTES.min(file_bytes - start)).map_err(io::Error::other)?;
        self.overwrite(path, start, &vec![0; bytes])?;
        self.unreadable(|sectors| sectors.insert(path, at / SECTOR_BYTES));
        Ok(())
    }

    pub fn snapshot(&self) -> Snapshot {
        Snapshot(self.disk().power_cut())
    }

    /// Replaces all files with those of a snapshot. Programs that have used the drive get errors.
    pub fn set_back(&self, snapshot: &Snapshot) {
        let mut state = self.state.lock();
        state.disk = snapshot.0.power_cut();
        state.unreadable = Unreadable::default();
        state.power_cuts += 1;
        state.pass_on_faults();
    }

    fn edit(
        &self,
        path: &Path,
        edit: impl FnOnce(&SimOpenFile) -> io::Result<()>,
    ) -> io::Result<()> {
        let state = self.state.lock();
        let disk = &state.disk;
        let dir = path.parent().unwrap_or(path);
        let is_new = !disk.contains(path);
        disk.create_dir_all(dir)?;
        let file = disk.open_file(path, OpenMode::Create)?;
        if is_new {
            disk.sync_names_below(path);
        }
        disk.set_faults(SimFaults::default());
        let edited = edit(&file).and_then(|()| file.sync());
        state.pass_on_faults();
        edited
    }

    pub(super) fn unreadable<T>(&self, work: impl FnOnce(&mut Unreadable) -> T) -> T {
        work(&mut self.state.lock().unreadable)
    }

    pub(super) const fn device(&self) -> u64 {
        self.device
    }

    pub(super) const fn size_bytes(&self) -> u64 {
        self.size_bytes
    }

    pub(super) fn disk(&self) -> SimDisk {
        self.state.lock().disk.clone()
    }

    pub(super) fn cut_power(&self) {
        let mut state = self.state.lock();
        state.disk = state.disk.power_cut();
        state.power_cuts += 1;
        state.pass_on_faults();
    }

    pub(super) fn unplug(&self) {
        self.state.lock().is_unplugged = true;
    }

    pub(super) fn access(self: &Arc<Self>) -> io::Result<Access> {
        let power_cuts = self.state.lock().power_cuts;
        let access = Access { drive: Arc::clone(self), disk: self.disk(), power_cuts };
        access.check()?;
        Ok(access)
    }
}

impl Snapshot {
    /// As [`Drive::files`].
    #[must_use]
    pub fn files(&self) -> Vec<(PathBuf, u64)> {
        self.0.files()
    }

    /// As [`Drive::content`].
    ///
    /// # Errors
    /// The file did not exist.
    pub fn content(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.0.content(path)
    }
}

impl State {
    fn pass_on_faults(&self) {
        self.disk.set_faults(SimFaults {
            write_fails: self.faults.write_fails,
            sync_fails: self.faults.sync_fails,
            bytes_max: Some(self.bytes_max),
            cold_reads: COLD_READS,
            ..SimFaults::default()
        });
    }
}

impl fmt::Debug for Drive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Drive").field("device", &self.device).finish_non_exhaustive()
    }
}

/// A program's way to a drive. It ends with the next power cut.
#[derive(Debug, Clone)]
pub(super) struct Access {
    pub(super) drive: Arc<Drive>,
    pub(super) disk: SimDisk,
    power_cuts: u64,
}

impl Access {
    pub(super) fn timeline(&self) -> &'static Timeline {
        self.drive.timeline
    }

    /// Fails if the drive does not work for this program.
    pub(super) fn check(&self) -> io::Result<()> {
        let state = self.drive.state.lock();
        if state.faults.is_broken || state.is_unplugged || state.power_cuts != self.power_cuts {
            return Err(io::Error::from_raw_os_error(libc::EIO));
        }
        Ok(())
    }

    /// Draws the time of one flush or cold read of the healthy drive.
    pub(super) fn latency(&self) -> Duration {
        let usual = self.drive.flush_micros;
        let mut state = self.drive.state.lock();
        let is_outlier = state.random.one_in(OUTLIER_ONE_IN);
        let (least, most) = if is_outlier { OUTLIER_MICROS } else { (usual / 2, usual * 3 / 2) };
        Duration::from_micros(state.random.between(least, most))
    }

    /// How long to wait before asking again about a request that a healthy drive would finish at
    /// `due`. Zero means that it is finished.
    pub(super) fn next_wait(&self, due: Duration) -> Duration {
        let end = due.saturating_add(self.drive.faults().delay);
        end.saturating_sub(self.timeline().now()).min(WAIT_MAX)
    }

    pub(super) fn wait_for_write(&self) -> io::Result<()> {
        self.wait_until(self.timeline().now())
    }

    pub(super) fn wait_for_flush(&self) -> io::Result<()> {
        let began = FLUSHES_BEGAN.get().unwrap_or_else(|| self.timeline().now());
        self.wait_until(began + self.latency())
    }

    fn wait_until(&self, due: Duration) -> io::Result<()> {
        loop {
            self.check()?;
            let wait = self.next_wait(due);
            if wait.is_zero() {
                return Ok(());
            }
            thread::sleep(wait);
        }
    }
}

/// Counts the time of each flush in `flushes` from `now`. So together they take as long as the
/// slowest one, as with the `syncfs` that the real disk uses for many files.
pub(super) fn flush_together<T>(now: Duration, flushes: impl FnOnce() -> T) -> T {
    FLUSHES_BEGAN.set(Some(now));
    let result = flushes();
    FLUSHES_BEGAN.set(None);
    result
}
