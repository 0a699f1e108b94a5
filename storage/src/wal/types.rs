//! The types of a WAL's interface: entries, group numbers, errors and reports.
//!
//! `handle.rs` has the operations.

use std::{fmt, io, path::PathBuf, sync::Arc, time::Duration};

use bytes::Bytes;

/// The log sequence number: the number of a group. Groups are numbered from 1 on, without a
/// restart.
///
/// An entry has the number of its group. [`Lsn::ZERO`] is before all groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Lsn(pub u64);

impl Lsn {
    /// Before the first group.
    pub const ZERO: Self = Self(0);

    /// The group after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for Lsn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The longest head an entry can have.
pub const HEAD_BYTES_MAX: usize = 80;

/// The lowest kind for users. Lower ones are reserved.
pub const KIND_FIRST: u8 = 16;

/// A short description of an entry. It has its own checksum, so it identifies the entry even if the
/// body is damaged.
#[derive(Clone, Copy)]
pub struct EntryHead {
    bytes: [u8; HEAD_BYTES_MAX],
    used: u8,
}

impl EntryHead {
    /// A head that holds `bytes`.
    ///
    /// # Panics
    /// When `bytes` is longer than [`HEAD_BYTES_MAX`].
    #[must_use]
    pub fn new(bytes: &[u8]) -> Self {
        let used =
            u8::try_from(bytes.len()).ok().filter(|used| usize::from(*used) <= HEAD_BYTES_MAX);
        let used = used.unwrap_or_else(|| {
            panic!("a head of {} bytes, and at most {HEAD_BYTES_MAX} fit", bytes.len())
        });
        let mut head = Self { bytes: [0; HEAD_BYTES_MAX], used };
        head.bytes[..bytes.len()].copy_from_slice(bytes);
        head
    }

    /// Adds `bytes` at the end.
    ///
    /// # Panics
    /// When the head would be longer than [`HEAD_BYTES_MAX`].
    pub(crate) fn extend_from_slice(&mut self, bytes: &[u8]) {
        let used = usize::from(self.used);
        let end = used + bytes.len();
        self.bytes[used..end].copy_from_slice(bytes);
        self.used = u8::try_from(end).expect("the bytes have fitted");
    }

    /// The bytes of the head.
    #[must_use]
    pub fn as_slice(&self) -> &[u8] {
        &self.bytes[..usize::from(self.used)]
    }
}

impl fmt::Debug for EntryHead {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EntryHead({:02x?})", self.as_slice())
    }
}

/// One entry to be made durable.
#[derive(Debug, Clone)]
pub struct Entry {
    /// The user's number for the type of entry, at least [`KIND_FIRST`].
    pub kind: u8,
    /// The description of the entry.
    pub head: EntryHead,
    /// The content.
    pub body: Bytes,
}

impl Entry {
    /// The bytes that the entry adds to its group.
    pub(crate) fn bytes(&self) -> usize {
        super::format::entry_bytes(self)
    }
}

/// Called once for each entry: with its group when it is durable, or with the reason why it may not
/// be.
///
/// The calls come in the order of appends on the WAL's thread, so they must be short and must not
/// wait.
pub type Done = Box<dyn FnOnce(Result<Lsn, WalFailed>) + Send>;

/// Why a WAL has stopped for good: a write or flush failed, or it was closed.
///
/// An entry that failed with this may or may not be on disk. Opening the WAL again recovers it.
#[derive(Debug, Clone, thiserror::Error)]
#[error(
    "the write-ahead log in {} has stopped: {what}; restart the process to recover it",
    dir.display()
)]
pub struct WalFailed {
    /// The directory of the WAL.
    pub dir: Arc<PathBuf>,
    #[source]
    pub what: Arc<WalFault>,
}

/// The cause why a WAL has stopped.
#[derive(Debug, thiserror::Error)]
pub enum WalFault {
    /// A group could not be written or flushed. Its bytes may or may not be on disk.
    #[error("group {lsn} could not be made durable in {} at {at}: {source}", file.display())]
    Write {
        /// The group.
        lsn: Lsn,
        /// The file of that group.
        file: PathBuf,
        /// The position in the file.
        at: u64,
        /// The error of the system.
        source: io::Error,
    },
    /// The kernel no longer reports completed writes.
    #[error("waiting for writes failed: {0}")]
    Wait(#[source] io::Error),
    /// A new file could not be opened.
    #[error("the new file {} could not be opened: {source}", file.display())]
    Fill {
        file: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// The WAL was closed.
    #[error("it was closed")]
    Closed,
    /// The WAL's thread panicked, perhaps in a caller's [`Done`].
    #[error("its thread panicked")]
    Panicked,
}

/// Why an entry was not queued. Nothing was written, and its [`Done`] is not called.
#[derive(Debug, Clone, thiserror::Error)]
pub enum AppendRefused {
    /// The queue is full; try again when an entry has completed.
    #[error("the write-ahead log's queue is full; try again")]
    Full,
    /// The WAL has stopped for good.
    #[error(transparent)]
    Failed(WalFailed),
    /// The entry is larger than a file.
    #[error(
        "an entry of {bytes} bytes is too large: the files of this write-ahead log hold {bytes_max}"
    )]
    TooLarge {
        /// The size of the entry.
        bytes: usize,
        /// The greatest size that fits.
        bytes_max: usize,
    },
}

/// An entry during a replay.
#[derive(Debug)]
pub struct Replayed<'a> {
    /// The entry's group.
    pub lsn: Lsn,
    /// The user's number for the type of entry.
    pub kind: u8,
    /// The description of the entry; its checksum is correct.
    pub head: &'a [u8],
    /// The content, or its length if it is damaged.
    pub body: ReplayedBody<'a>,
}

/// The body of an entry during a replay.
#[derive(Debug)]
pub enum ReplayedBody<'a> {
    /// The checksum is correct. A clone keeps the whole group in memory.
    Intact(&'a Bytes),
    /// The body was durable and is damaged; only the head is intact.
    Damaged {
        /// The length of the body.
        bytes: u32,
    },
}

/// Groups that were durable and are damaged. The log continues after them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damage {
    /// The first damaged group.
    pub first: Lsn,
    /// The last damaged group.
    pub last: Lsn,
    /// The file in which the damage begins.
    pub file: PathBuf,
    /// The position where the damage begins, or 0 if the whole file is lost.
    pub at: u64,
    /// The length of the damaged groups, if it is known.
    pub bytes: Option<u64>,
    /// Entries with an intact body; they were replayed.
    pub entries_intact: u32,
    /// Entries with a damaged body and an intact head; they were replayed as
    /// [`ReplayedBody::Damaged`].
    pub entries_named: u32,
    /// Entries with a damaged head, if their number is known.
    pub entries_lost: Option<u32>,
}

impl Damage {
    /// A file is lost, and the log continues with group `next`. Nothing says what the file had.
    pub(crate) const fn of_lost_file(file: PathBuf, next: Lsn) -> Self {
        Self {
            first: next,
            last: next,
            file,
            at: 0,
            bytes: None,
            entries_intact: 0,
            entries_named: 0,
            entries_lost: None,
        }
    }
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { first, last, file, at, bytes: _, entries_intact, entries_named, entries_lost } =
            self;
        if *at == 0 {
            return write!(
                f,
                "{} is lost, too short or unreadable, and may have had the newest entries",
                file.display()
            );
        }
        write!(f, "groups {first} to {last} in {} at {at} are damaged: ", file.display())?;
        write!(
            f,
            "{entries_intact} entries are intact, {entries_named} have lost their content, "
        )?;
        match entries_lost {
            Some(lost) => write!(f, "{lost} lost"),
            None => write!(f, "others may be lost"),
        }
    }
}

/// Where recovery ended the log before groups that were not durable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cut {
    /// The first group that was not intact. No group records it as durable.
    pub lsn: Lsn,
    /// The file of that group.
    pub file: PathBuf,
    /// The position in the file.
    pub at: u64,
}

/// What opening a WAL has found.
#[derive(Debug, Clone)]
pub struct WalOpened {
    /// Groups that were replayed, marks included.
    pub groups: u64,
    /// Entries that were replayed.
    pub entries: u64,
    /// Bytes of the groups that were replayed.
    pub bytes: u64,
    /// The first group that was replayed. Those below were released.
    pub from: Lsn,
    /// The group that comes next.
    pub next: Lsn,
    /// The position where groups that were in flight at the crash were cut.
    pub cut: Option<Cut>,
    /// Groups that were durable and are damaged.
    pub damage: Vec<Damage>,
    /// `io_uring` or `pwrite+fdatasync`.
    pub backend: &'static str,
    /// The duration of opening.
    pub took: Duration,
}

/// Why a WAL could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum WalOpenError {
    /// A setting is out of its bounds.
    #[error("write-ahead log setting {key} = {value} {why}")]
    Config {
        /// The setting.
        key: &'static str,
        value: u64,
        /// The bounds.
        why: &'static str,
    },
    /// The disk failed.
    #[error("{doing} {}: {source}", path.display())]
    Io {
        /// The operation that failed.
        doing: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// A later version of this program wrote the file.
    #[error(
        "{} has format version {found}, and this program reads versions up to {supported}; \
         start the version that wrote it",
        path.display()
    )]
    Version {
        /// The file.
        path: PathBuf,
        /// Its version.
        found: u16,
        /// The newest one this program reads.
        supported: u16,
    },
    /// The file does not belong to a WAL, or the headers of all files are damaged.
    #[error(
        "{} is not a usable file of a write-ahead log: {why}; move it away, or restore it, \
         and start again",
        path.display()
    )]
    NotOurs {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        why: String,
    },
    /// A file has another length than the WAL's files.
    #[error(
        "{} has {found} bytes instead of {expected}, as all files of this write-ahead log; \
         restore it, or move the directory away, which loses the entries that are only there on \
         this node",
        path.display()
    )]
    FileBytes {
        /// The file.
        path: PathBuf,
        /// Its length.
        found: u64,
        /// What it should be.
        expected: u64,
    },
    /// The caller's replay has failed.
    #[error("replaying group {lsn} of {}: {source}", dir.display())]
    Replay {
        /// The WAL.
        dir: PathBuf,
        /// The entry's group.
        lsn: Lsn,
        /// The caller's error.
        source: io::Error,
    },
}
