//! Settings of an embedded log, and opening it.

use std::{
    fs::{File, TryLockError},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use walrus_types::hash::hash_64;

use super::{Walrus, WalrusError};
use crate::{
    disk::{Backend, Disk, RealDisk},
    store::{DirectWrites, Store, StoreConfig, StoreOpenError},
};

/// When a read with `checkpoint` survives a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadConsistency {
    /// The cursor is durable before the read returns. No entry is read twice; one is lost if the
    /// process dies between reading and processing it.
    StrictlyAtOnce,
    /// The cursor is saved every `persist_every` entries and by [`Walrus::close`]. After a crash
    /// up to that many entries are read again.
    AtLeastOnce {
        /// Entries between two saves; 0 counts as 1.
        persist_every: u32,
    },
}

/// When an append returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FsyncSchedule {
    /// When the entry is flushed to disk. Appends of several threads share a flush.
    SyncEach,
    /// At once, unless an entry that was appended this many milliseconds ago is still not
    /// flushed. A crash loses at most the entries of that time.
    Milliseconds(u64),
    /// At once. Entries are flushed in the background; a crash loses those that are not.
    NoFsync,
}

/// Settings of a [`Walrus`], from [`Walrus::builder`].
#[derive(Debug, Clone)]
pub struct WalrusBuilder {
    data_dir: PathBuf,
    key: Option<String>,
    options: Options,
    config: StoreConfig,
    disk: Option<Arc<dyn Disk>>,
}

/// The settings that each topic uses.
#[derive(Debug, Clone, Copy)]
pub(super) struct Options {
    pub(super) consistency: ReadConsistency,
    pub(super) schedule: FsyncSchedule,
    pub(super) segment_bytes: u64,
}

impl Default for WalrusBuilder {
    fn default() -> Self {
        Self {
            data_dir: PathBuf::from("wal_files"),
            key: None,
            options: Options {
                consistency: ReadConsistency::StrictlyAtOnce,
                schedule: FsyncSchedule::SyncEach,
                segment_bytes: 64 << 20,
            },
            config: StoreConfig { reserve_bytes: 256 << 20, ..StoreConfig::default() },
            disk: None,
        }
    }
}

impl WalrusBuilder {
    /// The directory for all files. Default: `wal_files` in the current directory.
    #[must_use]
    pub fn data_dir(mut self, dir: impl Into<PathBuf>) -> Self {
        self.data_dir = dir.into();
        self
    }

    /// A namespace. Logs with different keys share the directory and nothing else.
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.key = Some(key.into());
        self
    }

    /// When reads survive a restart. Default: [`ReadConsistency::StrictlyAtOnce`].
    #[must_use]
    pub const fn consistency(mut self, consistency: ReadConsistency) -> Self {
        self.options.consistency = consistency;
        self
    }

    /// When appends return. Default: [`FsyncSchedule::SyncEach`].
    #[must_use]
    pub const fn fsync_schedule(mut self, schedule: FsyncSchedule) -> Self {
        self.options.schedule = schedule;
        self
    }

    /// The size at which a topic begins a new file. [`Walrus::prune_read`] deletes whole files.
    /// Default: 64 MiB.
    #[must_use]
    pub const fn segment_bytes(mut self, bytes: u64) -> Self {
        self.options.segment_bytes = bytes;
        self
    }

    /// Memory, disk reserve and size of the write-ahead log. Default: [`StoreConfig::default`]
    /// with a reserve of 256 MiB.
    #[must_use]
    pub const fn store(mut self, config: StoreConfig) -> Self {
        self.config = config;
        self
    }

    /// Another disk than the file system, such as [`SimDisk`](crate::disk::SimDisk) in tests. Its
    /// directory is not locked.
    #[must_use]
    pub fn disk(mut self, disk: Arc<dyn Disk>) -> Self {
        self.disk = Some(disk);
        self
    }

    /// Opens the log, and creates it when the directory has none.
    ///
    /// # Errors
    /// [`WalrusError::InUse`] when the log is open already, in this process or another;
    /// [`WalrusError::Open`] when a setting or the disk prevents it.
    pub fn open(self) -> Result<Walrus, WalrusError> {
        let Self { data_dir, key, options, config, disk } = self;
        let dir = key.map_or_else(|| data_dir.join("default"), |key| key_dir(&data_dir, &key));
        let lock = if disk.is_none() { Some(lock(&dir)?) } else { None };
        let disk = disk.unwrap_or_else(|| Arc::new(RealDisk::new(Backend::Auto)));
        let (store, opened) = Store::open(disk, &dir, config)?;
        store.set_direct_writes(DirectWrites::WhenCheaper);
        for damage in &opened.damage {
            tracing::error!(
                segment = %damage.segment, from = %damage.from, to = %damage.to, why = damage.why,
                "entries are damaged on disk and cannot be read"
            );
        }
        Ok(Walrus { store, options, topics: Mutex::default(), _lock: lock })
    }
}

/// Locks a log's directory until the returned file is closed.
fn lock(dir: &Path) -> Result<File, WalrusError> {
    let path = dir.join("lock");
    let opened = std::fs::create_dir_all(dir)
        .and_then(|()| File::options().create(true).append(true).open(&path));
    let failed = |source| StoreOpenError::Io { doing: "locking", path: path.clone(), source };
    let file = opened.map_err(failed)?;
    match file.try_lock() {
        Ok(()) => Ok(file),
        Err(TryLockError::WouldBlock) => Err(WalrusError::InUse(dir.to_path_buf())),
        Err(TryLockError::Error(source)) => Err(failed(source).into()),
    }
}

/// The directory of a key. Its name is short, readable and different for every key.
fn key_dir(data_dir: &Path, key: &str) -> PathBuf {
    let plain = key.chars().filter(char::is_ascii_alphanumeric).take(32).collect::<String>();
    data_dir.join(format!("{plain}-{:016x}", hash_64(key.as_bytes())))
}
