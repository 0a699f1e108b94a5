//! The traits of a disk, of its files and of the writer of the WAL, and on Linux the real disk.
//!
//! `walrus_storage::disk` exports them, and has the simulated disks. They have a crate of their own
//! because `walrus-host` needs them, and the programs of operators must not compile the engine.

mod buffer;
#[cfg(target_os = "linux")]
mod real;
mod wake_flag;

use std::{
    fmt, io,
    os::fd::BorrowedFd,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

pub use buffer::AlignedBuffer;
#[cfg(target_os = "linux")]
pub use real::{Backend, RealDisk, side_by_side as sync_side_by_side, sync_dir};
pub use wake_flag::WakeFlag;

/// Up to this size, a group is written with a plain write, which any thread may do. It holds the
/// five requests that a producer has in flight. Larger groups go through io_uring, so that the next
/// one is packed meanwhile.
pub const SMALL_GROUP_BYTES: usize = 512 << 10;

/// How a file is opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OpenMode {
    /// The file must exist. Reads only.
    Read,
    /// The file must exist. Reads and writes.
    ReadWrite,
    /// The file is created if it does not exist. Reads and writes.
    Create,
}

/// A directory's entry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirEntry {
    /// The last part of its path.
    pub name: String,
    /// Whether it is a directory itself.
    pub is_dir: bool,
}

/// A tree of files.
///
/// Creations, renames and removals are durable after [`Disk::sync_dir`] of their directory, bytes
/// after [`DiskFile::sync`] of their file. Before that a power cut may keep, lose or tear them.
pub trait Disk: fmt::Debug + Send + Sync + 'static {
    /// Creates a directory and its missing parents.
    ///
    /// # Errors
    /// The error of the file system.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// The entries of a directory, sorted by name. Names that are not UTF-8 are left out.
    ///
    /// # Errors
    /// `NotFound` when there is no such directory, else the error of the file system.
    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>>;

    /// Opens a file for access through the page cache.
    ///
    /// # Errors
    /// `NotFound` when the file must exist and does not, else the error of the file system.
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens a large file that is read once, for reads that bypass the page cache where the file
    /// system can. Reads must cover whole pages and fill whole [`AlignedBuffer`]s.
    ///
    /// # Errors
    /// `NotFound` when there is no such file, else the error of the file system.
    fn open_direct(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open(path, OpenMode::Read)
    }

    /// Opens a file for writes that bypass the page cache where the file system can. They must be
    /// whole pages from an [`AlignedBuffer`], and are durable after a flush of the file.
    ///
    /// # Errors
    /// `NotFound` when there is no such file, else the error of the file system.
    fn open_past_cache(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.open(path, OpenMode::ReadWrite)
    }

    /// Renames `from` to `to`, and replaces `to` if it exists.
    ///
    /// # Errors
    /// The error of the file system.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Unlinks a file.
    ///
    /// # Errors
    /// The error of the file system.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes a directory with its content.
    ///
    /// # Errors
    /// The error of the file system.
    fn remove_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// Makes creations, renames and removals in a directory durable.
    ///
    /// # Errors
    /// The error of the file system; the names may or may not be durable then.
    fn sync_dir(&self, dir: &Path) -> io::Result<()>;

    /// As [`Disk::sync_dir`] for many directories, in order, with as few flushes as the system
    /// allows. Directories that no longer exist are skipped.
    ///
    /// # Errors
    /// The error of the file system; any of the names may or may not be durable then.
    fn sync_dirs(&self, dirs: &[PathBuf]) -> io::Result<()> {
        for dir in dirs {
            match self.sync_dir(dir) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                synced => synced?,
            }
        }
        Ok(())
    }

    /// Makes the bytes of many files durable with as few flushes as the system allows.
    ///
    /// # Errors
    /// The error of the file system; any of the files may or may not be durable then.
    fn sync_files(&self, files: &[Arc<dyn DiskFile>]) -> io::Result<()>;

    /// Flushes each of `files` by itself, and returns the results in their order. Where the system
    /// allows it, the flushes overlap.
    fn sync_side_by_side(&self, files: &[Arc<dyn DiskFile>]) -> Vec<io::Result<()>> {
        files.iter().map(|file| file.sync()).collect()
    }

    /// The free space of the file system that holds `dir`.
    ///
    /// # Errors
    /// The error of the file system.
    fn free_bytes(&self, dir: &Path) -> io::Result<u64>;

    /// Creates a file of `bytes` zeros, or overwrites the old one, and makes its content durable
    /// but not its name. All of it is allocated. Zeros are written to at least the first `zeroed`
    /// bytes; returns to how many. On Btrfs the file is set to be updated in place.
    ///
    /// # Errors
    /// The error of the file system; a part of the file may exist then.
    fn fill(&self, path: &Path, bytes: u64, zeroed: u64) -> io::Result<u64>;

    /// Writes zeros from `from` to `to` of a file that [`Disk::fill`] created, and makes them
    /// durable. No other write may touch this range. Both are multiples of [`ALIGN_BYTES`], or `to`
    /// is the file's end.
    ///
    /// # Errors
    /// The error of the file system.
    fn zero(&self, path: &Path, from: u64, to: u64) -> io::Result<()>;

    /// Returns a writer for the WAL's groups in `files`, which [`Disk::fill`] created. At most
    /// `depth` writes are in flight at once.
    ///
    /// # Errors
    /// When the files cannot be opened for durable writes.
    fn group_writer(&self, files: &[PathBuf], depth: usize) -> io::Result<Box<dyn GroupWriter>>;

    /// Whether changes stay in memory, as those of an `UntouchedDisk` do. A store on such a disk
    /// reads the files of an older version where they are, because their copies would not fit.
    fn is_untouched(&self) -> bool {
        false
    }
}

/// One open file. Offsets and lengths are in bytes.
pub trait DiskFile: fmt::Debug + Send + Sync + 'static {
    /// Reads at `at` until `buf` is full or the file ends; returns the number of bytes.
    ///
    /// # Errors
    /// The error of the file system. A failed read never looks like an empty one.
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize>;

    /// As [`DiskFile::read_at`], but returns `None` instead of waiting for the disk.
    ///
    /// # Errors
    /// The error of the file system.
    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>>;

    /// Writes all of `buf` at `at`; durable after [`DiskFile::sync`].
    ///
    /// # Errors
    /// The error of the file system; any part of `buf` may have been written then.
    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()>;

    /// As [`DiskFile::write_at`], for bytes that are unlikely to be read soon: where the file
    /// system can, they do not stay in the page cache.
    ///
    /// # Errors
    /// As [`DiskFile::write_at`].
    fn write_past_cache_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.write_at(buf, at)
    }

    /// Starts to write cached bytes back to the disk, so that the next flush has less to do. This
    /// is a hint; errors are reported by the flush.
    fn begin_flush(&self, _at: u64, _bytes: u64) {}

    /// Never called.
    #[deprecated(since = "0.5.0", note = "only kept files needed this hint")]
    fn begin_read(&self, _at: u64, _bytes: u64) {}

    /// Never called.
    #[deprecated(since = "0.5.0", note = "only kept files needed this hint")]
    fn never_read_ahead(&self) {}

    /// Makes the file's bytes and length durable.
    ///
    /// # Errors
    /// Final: unflushed bytes may be lost, and a second call that succeeds does not prove that they
    /// are durable.
    fn sync(&self) -> io::Result<()>;

    /// The file's current length.
    ///
    /// # Errors
    /// The error of the file system.
    fn len_bytes(&self) -> io::Result<u64>;

    /// Truncates the file, or extends it with zeros, to `bytes`.
    ///
    /// # Errors
    /// The error of the file system.
    fn set_len_bytes(&self, bytes: u64) -> io::Result<()>;

    /// Whether `path` still names this file. It does not after a deletion or a rename.
    ///
    /// # Errors
    /// The error of the file system.
    fn is_at(&self, _path: &Path) -> io::Result<bool> {
        Ok(true)
    }

    /// The file descriptor, for flushes of many files. `None` for a simulated file.
    fn fd(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}

/// A finished group write, with its buffer.
#[derive(Debug)]
pub struct GroupWritten {
    /// The number from [`GroupWriter::submit`].
    pub ticket: u64,
    /// The buffer, for the next group.
    pub buffer: AlignedBuffer,
    /// `Ok` when every byte is durable. An error is final.
    pub result: io::Result<()>,
}

/// Writes groups of the WAL durably, several at a time. They complete in any order.
///
/// One thread owns it; while it is idle, another may write one group of 512 KiB at most.
/// The real ones bypass the page cache, through io_uring or with pwrite, and
/// flush with fdatasync. The simulated one completes in a seeded order.
pub trait GroupWriter: fmt::Debug + Send {
    /// Opens one more file that [`Disk::fill`] created; it gets the next number.
    ///
    /// # Errors
    /// When the file cannot be opened for durable writes.
    fn add_file(&mut self, path: &Path) -> io::Result<()>;

    /// Never called.
    ///
    /// # Errors
    /// `Unsupported`.
    #[deprecated(since = "0.5.0", note = "the log writes only to the files of its ring")]
    fn replace_file(&mut self, _file: usize, _path: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Starts writing `bytes` (a multiple of [`ALIGN_BYTES`]) from the start of `buffer` at `at` of
    /// file number `file`. At most `depth` writes may be in flight.
    ///
    /// # Errors
    /// When the write could not be started; final for the log.
    fn submit(
        &mut self,
        ticket: u64,
        file: usize,
        buffer: AlignedBuffer,
        bytes: usize,
        at: u64,
    ) -> io::Result<()>;

    /// Waits until a write has finished, until [`Waker::wake`] is called, or for `at_most`, and
    /// pushes the finished writes. Returns at once when a wake-up is pending.
    ///
    /// # Errors
    /// When completions can no longer be received; final for the log.
    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()>;

    /// Whether [`GroupWriter::set_overlap`] has an effect.
    fn can_overlap(&self) -> bool {
        false
    }

    /// Lets each following write become durable by itself, so that no call waits for a flush. Only
    /// the thread that owns the writer may submit them.
    fn set_overlap(&mut self, _overlaps: bool) {}

    /// Lets another thread end a [`GroupWriter::wait`].
    fn waker(&self) -> Arc<dyn Waker>;

    /// The method for logs and stats: `io_uring` or `pwrite+fdatasync`.
    fn name(&self) -> &'static str;
}

/// Ends the wait of the thread that owns a [`GroupWriter`].
pub trait Waker: fmt::Debug + Send + Sync {
    /// Ends the current wait, or the next one when the thread is not waiting.
    fn wake(&self);
}

/// Direct writes must be aligned to this in memory address, length and offset.
pub const ALIGN_BYTES: usize = 4096;
