//! The data directory of a node: its identity, the lock of the process that uses it, and the broker
//! epoch.
//!
//! ```text
//! <data-dir>/node_<id>/          mode 0700
//!     lock                       locked with flock while the process runs; contains its pid
//!     identity.json              format, node, storage id, cluster; written when they become known
//!     admin                      the address of the admin port, for health checks on this machine
//!     run.json                   broker epoch, boot id, whether the last stop was clean
//!     disks.json, and a copy     further disks and logs, if there are any: `disks/list.rs`
//!     marks                      how far the node has come: `marks.rs`; other directories have copies
//!     witnessed                  how far other nodes have come: `history/keep.rs` of the broker
//!     clock                      the last known time: `clock.rs` of the broker
//!     history/                   the samples of the last day; may be deleted
//!     user_data/                 write-ahead log and segments, managed by the storage crate
//!     raft_meta/                 log, vote and snapshots of the metadata quorum
//! ```
//!
//! Both JSON files are replaced atomically (write a temporary file, fsync, rename, fsync the
//! directory) and have a CRC-32C. If one is damaged, missing or older, the marks restore it. This module creates `user_data` and `raft_meta`, but does not use
//! them.

mod error;
pub(crate) mod file;
pub mod marks;
pub(crate) mod slots;

use std::{
    io::{self, Read as _, Write as _},
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use serde::{Deserialize, Serialize};
use tracing::warn;
use walrus_host::{
    fs::{self, File, Lock, OpenOptions},
    process, random,
};
use walrus_metadata::{Feature, FeatureLevel};
use walrus_types::{BrokerEpoch, ClusterId, NodeId, StorageId};

pub use self::error::DataDirError;
use self::{
    file::{failed, make_dir, read, replace},
    marks::{BROKER_EPOCH_JUMP, Marks},
};

/// The format of `run.json`, and the first one of `identity.json`. The format of the latter is the
/// feature level that walrusd must support to open the data directory.
const FORMAT: u32 = 1;
const IDENTITY: &str = "identity.json";
const RUN: &str = "run.json";
const LOCK: &str = "lock";
const ADMIN: &str = "admin";
/// A node that starts on the same machine holds the lock for a moment to test it, see
/// [`is_in_use`].
const LOCK_RETRY: Duration = Duration::from_millis(10);
const LOCK_RETRIES: u32 = 3;

/// The identity of a data directory. Only [`DataDir::bind_cluster`], [`DataDir::require`] and
/// [`DataDir::mark_registered`] change it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    format: u32,
    /// The node that created the data directory.
    pub node_id: NodeId,
    /// A random id, created with the data directory.
    pub storage_id: StorageId,
    /// `None` until the node has created or joined a cluster.
    pub cluster_id: Option<ClusterId>,
    /// Whether the node has registered in the cluster. From then on it has a metadata log.
    #[serde(default)]
    pub registered: bool,
    /// When the data directory was created, in milliseconds since 1970.
    pub created_ms: u64,
}

/// The contents of `run.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Run {
    format: u32,
    incarnation: BrokerEpoch,
    boot_id: String,
    clean: bool,
}

/// The previous run of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PreviousRun {
    pub incarnation: BrokerEpoch,
    /// Whether it ended with [`DataDir::mark_clean`].
    pub clean: bool,
    /// Whether the machine has not restarted since.
    pub same_boot: bool,
}

/// The data directory, locked by this process until it is dropped.
#[derive(Debug)]
pub struct DataDir {
    dir: PathBuf,
    identity: Identity,
    run: Run,
    previous: Option<PreviousRun>,
    marks: Option<Marks>,
    /// Closing the file releases the lock.
    _lock: File,
}

impl DataDir {
    /// Locks `<root>/node_<id>`, creates it if it does not exist, and increases the broker epoch.
    ///
    /// # Errors
    /// The data directory is in use, belongs to another node, or cannot be written.
    pub fn open(
        root: &Path,
        node: NodeId,
        expected: Option<ClusterId>,
    ) -> Result<Self, DataDirError> {
        let dir = folder_of(root, node);
        make_dir(root)?;
        make_dir(&dir)?;
        let lock = hold(&dir)?;
        let marks = Marks::for_start(&dir)?;
        let identity = match (identity_in(&dir), &marks) {
            (Ok(Some(identity)), None) => identity,
            (Ok(Some(identity)), Some(marks))
                if identity.registered || identity.storage_id != marks.owner.storage =>
            {
                identity
            }
            (Ok(_) | Err(DataDirError::Damaged { .. }), Some(marks)) => {
                restore_identity(&dir, marks)?
            }
            (Ok(None), None) => found(&dir, node, expected)?,
            (Err(why), _) => return Err(why),
        };
        let marks = marks.filter(|marks| marks.owner.storage == identity.storage_id);
        if identity.node_id != node {
            return Err(DataDirError::OtherNode { dir, found: identity.node_id, given: node });
        }
        if let (Some(found), Some(expected)) = (identity.cluster_id, expected)
            && found != expected
        {
            return Err(DataDirError::OtherCluster { dir, found, expected });
        }
        let (run, previous) = count_start(&dir, marks.as_ref())?;
        restrict(&dir)?;
        for part in ["user_data", "raft_meta"] {
            make_dir(&dir.join(part))?;
        }
        Ok(Self { dir, identity, run, previous, marks, _lock: lock })
    }

    pub fn path(&self) -> &Path {
        &self.dir
    }

    /// Saves the address of the admin port. Health checks on this machine read it, so they need no
    /// configuration.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn note_admin(&self, at: SocketAddr) -> Result<(), DataDirError> {
        let path = self.dir.join(ADMIN);
        fs::write(&path, format!("{at}\n")).map_err(failed("write", &path))
    }

    /// The directory of the write-ahead log and the segments.
    pub fn user_data(&self) -> PathBuf {
        self.dir.join("user_data")
    }

    /// The directory of the metadata quorum's log.
    pub fn raft_meta(&self) -> PathBuf {
        self.dir.join("raft_meta")
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// How far the node had come at this start; `None` before feature level 5.
    pub fn marks(&self) -> Option<&Marks> {
        self.marks.as_ref()
    }

    /// Whether other nodes may remember marks of this one.
    pub fn may_have_had_marks(&self) -> bool {
        self.identity.registered && self.level().knows(Feature::DiskHistory)
    }

    /// Whether the marks show that the last run has registered and compared its files with the metadata.
    pub fn continues_last_run(&self) -> bool {
        let last = self.marks.as_ref().map(Marks::last_broker_epoch);
        // A run whose broker epoch was made up from the marks is one jump ahead of them.
        self.previous.is_some_and(|previous| Some(previous.incarnation) == last)
    }

    /// The broker epoch of this run: 1 for the first. It is durable before `open` returns.
    pub fn broker_epoch(&self) -> BrokerEpoch {
        self.run.incarnation
    }

    /// `None` in the first run.
    pub fn previous_run(&self) -> Option<PreviousRun> {
        self.previous
    }

    /// Saves the cluster and its feature level. A repetition has no effect.
    ///
    /// # Errors
    /// The data directory belongs to another cluster, or cannot be written.
    pub fn bind_cluster(
        &mut self,
        cluster: ClusterId,
        level: FeatureLevel,
    ) -> Result<(), DataDirError> {
        match self.identity.cluster_id {
            Some(found) if found == cluster => Ok(()),
            Some(found) => {
                let dir = self.dir.clone();
                Err(DataDirError::OtherCluster { dir, found, expected: cluster })
            }
            None => {
                let format = level.0.into();
                let identity =
                    Identity { cluster_id: Some(cluster), format, ..self.identity.clone() };
                replace(&self.dir, IDENTITY, &identity)?;
                self.identity = identity;
                Ok(())
            }
        }
    }

    /// The feature level that walrusd must support to open the data directory.
    pub fn level(&self) -> FeatureLevel {
        FeatureLevel(u16::try_from(self.identity.format).unwrap_or(u16::MAX))
    }

    /// Raises the feature level that walrusd must support to open the data directory, so that older
    /// versions reject it before they misread data. The level never decreases.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn require(&mut self, level: FeatureLevel) -> Result<(), DataDirError> {
        if level <= self.level() {
            return Ok(());
        }
        let identity = Identity { format: level.0.into(), ..self.identity.clone() };
        replace(&self.dir, IDENTITY, &identity)?;
        self.identity = identity;
        Ok(())
    }

    /// Saves that the node has registered. A repetition has no effect.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn mark_registered(&mut self) -> Result<(), DataDirError> {
        if self.identity.registered {
            return Ok(());
        }
        let identity = Identity { registered: true, ..self.identity.clone() };
        replace(&self.dir, IDENTITY, &identity)?;
        self.identity = identity;
        Ok(())
    }

    /// Checks that a registered node has a metadata log.
    ///
    /// # Errors
    /// [`DataDirError::MetadataLost`].
    pub fn expect_metadata(&self, has_log: bool) -> Result<(), DataDirError> {
        match self.identity.cluster_id {
            Some(cluster) if self.identity.registered && !has_log => {
                Err(DataDirError::MetadataLost { dir: self.dir.clone(), cluster })
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Lets the next start continue after the broker epochs of another data directory, which this
    /// one replaces.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn count_on_from(&mut self, last: BrokerEpoch) -> Result<(), DataDirError> {
        let run = Run { incarnation: last.max(self.run.incarnation), ..self.run.clone() };
        replace(&self.dir, RUN, &run)?;
        self.run = run;
        Ok(())
    }

    /// Saves that the process stopped after it flushed everything. This is its last step.
    ///
    /// # Errors
    /// The file cannot be written. The next start then assumes an unclean stop.
    pub fn mark_clean(&mut self) -> Result<(), DataDirError> {
        let run = Run { clean: true, ..self.run.clone() };
        replace(&self.dir, RUN, &run)?;
        self.run = run;
        Ok(())
    }
}

/// `<data-dir>/node_<id>`.
pub fn folder_of(root: &Path, node: NodeId) -> PathBuf {
    root.join(format!("node_{}", node.0))
}

/// The identity of a directory; `None` if it is not a node's data directory.
///
/// # Errors
/// The identity cannot be read.
pub fn identity_in(dir: &Path) -> Result<Option<Identity>, DataDirError> {
    read(&dir.join(IDENTITY), FeatureLevel::NEWEST.0.into())
}

/// Whether a process uses a data directory. Holds the lock for a moment, which [`hold`] allows for.
pub fn is_in_use(dir: &Path) -> bool {
    let locked = File::open(dir.join(LOCK)).map(|lock| lock.try_lock(Lock::Shared));
    locked.is_ok_and(|locked| is_held_by_another(&locked))
}

fn is_held_by_another(locked: &io::Result<()>) -> bool {
    locked.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
}

/// Keeps a node from starting in a data directory until the file is dropped. `None` for a copy
/// without a lock file.
///
/// # Errors
/// A process uses the data directory.
pub fn lock_for_reading(dir: &Path) -> io::Result<Option<File>> {
    let Ok(lock) = File::open(dir.join(LOCK)) else { return Ok(None) };
    lock.try_lock(Lock::Shared)?;
    Ok(Some(lock))
}

/// Removes permissions for other users, which a copied data directory may have.
fn restrict(dir: &Path) -> Result<(), DataDirError> {
    if fs::metadata(dir).map_err(failed("look at", dir))?.mode == 0o700 {
        return Ok(());
    }
    fs::set_mode(dir, 0o700).map_err(failed("restrict", dir))
}

/// Creates the identity of a new data directory.
fn found(dir: &Path, node: NodeId, cluster: Option<ClusterId>) -> Result<Identity, DataDirError> {
    for part in ["user_data", "raft_meta"] {
        let path = dir.join(part);
        let mut entries = match fs::read_dir(&path) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(failed("list", &path)(error)),
        };
        if entries.next().is_some() {
            return Err(DataDirError::Foreign { dir: dir.into(), found: part.into() });
        }
    }
    // The broker epoch is saved first. So a data directory with an identity always has one, and its
    // loss is detected.
    let none = Run {
        format: FORMAT,
        incarnation: BrokerEpoch(0),
        boot_id: process::boot_id(),
        clean: true,
    };
    replace(dir, RUN, &none)?;
    let identity = Identity {
        format: FORMAT,
        node_id: node,
        storage_id: StorageId(random::uuid()),
        cluster_id: cluster,
        registered: false,
        created_ms: now_ms(),
    };
    replace(dir, IDENTITY, &identity)?;
    Ok(identity)
}

fn now_ms() -> u64 {
    let since = walrus_host::clock::wall().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}

/// Only a registered node at feature level 5 has marks, so they have all that its identity needs.
fn restore_identity(dir: &Path, marks: &Marks) -> Result<Identity, DataDirError> {
    warn!(
        "{IDENTITY} is damaged, missing or old, and is written again from the marks of this node"
    );
    let identity = Identity {
        format: Feature::DiskHistory.since().0.into(),
        node_id: marks.owner.node,
        storage_id: marks.owner.storage,
        cluster_id: Some(marks.cluster),
        registered: true,
        created_ms: now_ms(),
    };
    replace(dir, IDENTITY, &identity)?;
    Ok(identity)
}

/// The last run. If the marks know better, its broker epoch lies beyond all that the node has used.
fn last_run(dir: &Path, marks: Option<&Marks>) -> Result<Run, DataDirError> {
    let path = dir.join(RUN);
    let known = marks.map(Marks::last_broker_epoch);
    match (read::<Run>(&path, FORMAT), known) {
        (Ok(Some(run)), _) if Some(run.incarnation) >= known => Ok(run),
        (Ok(_) | Err(DataDirError::Damaged { .. }), Some(known)) => {
            warn!(%known, "{RUN} is damaged, missing or old: continuing after the last known broker epoch");
            let incarnation = BrokerEpoch(known.0.saturating_add(BROKER_EPOCH_JUMP));
            Ok(Run { format: FORMAT, incarnation, boot_id: String::new(), clean: false })
        }
        (Ok(_), None) => {
            let why = "it is missing, but has the broker epoch of this node".into();
            Err(DataDirError::Damaged { path, why })
        }
        (Err(why), _) => Err(why),
    }
}

/// Increases the broker epoch, durably.
fn count_start(
    dir: &Path,
    marks: Option<&Marks>,
) -> Result<(Run, Option<PreviousRun>), DataDirError> {
    let last = last_run(dir, marks)?;
    let boot_id = process::boot_id();
    let previous = (last.incarnation.0 > 0).then(|| PreviousRun {
        incarnation: last.incarnation,
        clean: last.clean,
        same_boot: last.boot_id == boot_id && !boot_id.is_empty(),
    });
    let incarnation = BrokerEpoch(last.incarnation.0 + 1);
    let run = Run { format: FORMAT, incarnation, boot_id, clean: false };
    replace(dir, RUN, &run)?;
    Ok((run, previous))
}

/// Takes the lock, or returns the process that has it.
pub(crate) fn hold(dir: &Path) -> Result<File, DataDirError> {
    let path = dir.join(LOCK);
    let mut lock = OpenOptions::new()
        .read(true)
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(&path)
        .map_err(failed("open", &path))?;
    let take = || lock.try_lock(Lock::Exclusive);
    let mut taken = take();
    for _ in 0..LOCK_RETRIES {
        if !is_held_by_another(&taken) {
            break;
        }
        std::thread::sleep(LOCK_RETRY);
        taken = take();
    }
    match taken {
        Ok(()) => {}
        Err(_) if is_held_by_another(&taken) => {
            let mut text = String::new();
            let read = lock.take(32).read_to_string(&mut text);
            let pid = read.ok().and_then(|_| text.trim().parse().ok());
            return Err(DataDirError::InUse { dir: dir.into(), pid });
        }
        Err(error) => return Err(failed("lock", &path)(error)),
    }
    lock.set_len(0)
        .and_then(|()| writeln!(lock, "{}", process::id()))
        .map_err(failed("write", &path))?;
    Ok(lock)
}

#[cfg(test)]
mod tests;
