//! The disks of this node. The metadata knows only the node.
//!
//! `list.rs` is their list on the first disk, `open.rs` opens and closes them, and `change.rs` has an
//! operator's changes. `keeper.rs` takes segments from those that drain or fill.
//!
//! A leader cannot seal what it can no longer read, and the controller seals only for a fenced broker
//! epoch. So when a further disk fails, the node restarts within its process, without that disk, and
//! `lost.rs` gives up its replicas.

mod change;
mod cordon;
mod delete;
pub mod keeper;
pub mod list;
mod lost;
mod open;
mod places;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;
use walrus_admin_parts::disk::{DiskState, NodeDisk};
use walrus_config::Config;
use walrus_host::fs::File;
use walrus_storage::{
    segment::StoreFailed,
    store::{Damage, Member, Store, StoreConfig, Stores},
};
use walrus_types::TopicId;

use self::list::List;
pub use self::{
    cordon::{CORDON_CONFIG, cordoned},
    lost::{only_here, only_replicas},
    open::{device, store_settings},
};
use crate::{data_dir::DataDirError, disk};

/// A flush that takes this long is a problem of its disk before it ends.
pub const FLUSH_HANGS: std::time::Duration = std::time::Duration::from_secs(3);

/// The disks of this node.
#[derive(Debug)]
pub struct Disks {
    pub stores: Stores,
    /// How the logs are written.
    pub backend: &'static str,
    site: Site,
    /// Held during a change. `None` after the disks were closed.
    changing: Mutex<Option<Locks>>,
    known: Mutex<Known>,
    wants_restart: AtomicBool,
    /// The topics whose only replica may have lost its last records before this start.
    maybe_shortened: Mutex<BTreeSet<String>>,
}

/// The locks of the further disks.
type Locks = BTreeMap<PathBuf, File>;

/// What opening a disk needs.
#[derive(Debug)]
struct Site {
    config: Arc<Config>,
    /// The directory of the node.
    dir: PathBuf,
    /// Those of each store.
    settings: StoreConfig,
    /// Whether the feature level allowed more than the usual directories at the start.
    is_allowed: bool,
    /// Whether the node has registered before, so that its listed disks must have their logs.
    has_run: bool,
    /// What files have lacked before their batches in the write-ahead log, when a disk was opened.
    holes: Mutex<Vec<Damage>>,
}

#[derive(Debug)]
struct Known {
    list: List,
    /// Why a disk is not in use, or why its drain does not continue.
    problems: BTreeMap<PathBuf, String>,
}

/// Why a disk cannot be opened or changed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DiskError(String);

impl From<DataDirError> for DiskError {
    fn from(why: DataDirError) -> Self {
        Self(list::first_line(&why))
    }
}

impl Disks {
    /// Why the node has to restart within its process, if it has to.
    pub fn restart_reason(&self) -> Option<String> {
        let further = self.stores.members().into_iter().skip(1);
        let mut failed = further.filter_map(|disk| {
            Some(format!("the disk {} has failed: {}", disk.path.display(), disk.store.failed()?))
        });
        let is_wanted = self.wants_restart.load(Ordering::Relaxed);
        failed.next().or_else(|| is_wanted.then(|| "a failed disk is back".to_owned()))
    }

    /// Whether the settings name directories that the feature level did not allow at the start.
    pub fn waits_for_level(&self) -> bool {
        let storage = &self.site.config.storage;
        !self.site.is_allowed && (storage.wal_dir.is_some() || !storage.more_data_dirs.is_empty())
    }

    /// Whether this directory of a store is a write-ahead log. Both are named by an id, and
    /// `storage.wal-dir` may be the path of a disk.
    pub(crate) fn is_log(&self, topic: TopicId) -> bool {
        self.known.lock().list.disks.iter().any(|entry| entry.id == topic.0)
    }

    /// The memory for batches, of all disks together.
    pub fn hot_tail_bytes_max(&self) -> u64 {
        self.site.settings.tail_bytes_max * self.stores.each().count() as u64
    }

    /// Each disk. Asks the file systems for their space.
    pub fn view(&self) -> Vec<NodeDisk> {
        let mut all = self.states();
        let members = self.stores.members();
        for disk in &mut all {
            let member = members.iter().find(|member| member.path == Path::new(&disk.path));
            if let Some(space) = member.and_then(disk::space_of) {
                (disk.total_bytes, disk.free_bytes) =
                    (Some(space.total_bytes), Some(space.free_bytes));
            }
        }
        all
    }

    /// The same without the space.
    pub fn states(&self) -> Vec<NodeDisk> {
        let members = self.stores.members();
        let known = self.known.lock();
        let listed = known.list.disks.iter().map(|entry| {
            let member = members.iter().find(|member| member.path == entry.path);
            NodeDisk {
                number: Some(entry.number),
                wal: entry.wal.as_ref().map(|wal| wal.display().to_string()),
                ..view(&entry.path, member, known.problems.get(&entry.path))
            }
        });
        // Folders of the settings that could never be used.
        let others = known.problems.iter().filter(|(path, _)| known.list.find(path).is_none());
        listed.chain(others.map(|(path, why)| view(path, None, Some(why)))).collect()
    }

    fn list(&self) -> List {
        self.known.lock().list.clone()
    }

    /// Changes the list, on the disk first. Only the start and holders of `changing` do that.
    fn update(&self, change: impl FnOnce(&mut List)) -> Result<(), DiskError> {
        let mut list = self.list();
        change(&mut list);
        if list != self.known.lock().list {
            list.write(&self.site.dir)?;
        }
        self.stores.set_lost(lost::of(&list));
        self.stores.set_maybe_short(list.maybe_short.clone());
        self.known.lock().list = list;
        Ok(())
    }

    fn set_problem(&self, path: &Path, problem: Option<String>) {
        let problems = &mut self.known.lock().problems;
        problems.remove(path);
        problems.extend(problem.map(|why| (path.to_owned(), why)));
    }
}

/// Kept files of version 0.4.0 that are left count too: a drain moves them to the quarantine.
fn has_empty_quarantine(store: &Store) -> bool {
    store.left_files().is_empty() && store.quarantined().is_ok_and(|entries| entries.is_empty())
}

fn view(path: &Path, member: Option<&Member>, problem: Option<&String>) -> NodeDisk {
    let disk = NodeDisk {
        path: path.display().to_string(),
        problem: problem.cloned(),
        ..NodeDisk::default()
    };
    let Some(Member { store, drains, .. }) = member else { return disk };
    let stats = store.stats();
    let segments = store.segment_count();
    // A node closes all its disks when it stops, and that says nothing against them.
    let failed = store.failed().filter(|why| !matches!(why, StoreFailed::Closed));
    let flush_age = stats.wal.oldest_flush_age.unwrap_or_default();
    let hangs = (flush_age >= FLUSH_HANGS)
        .then(|| format!("a flush has been hanging for {} s", flush_age.as_secs()));
    NodeDisk {
        state: match (drains, segments) {
            _ if failed.is_some() => DiskState::Failed,
            (true, Some(0)) if stats.handles == 0 && has_empty_quarantine(store) => {
                DiskState::Drained
            }
            (true, _) => DiskState::Draining,
            (false, _) if stats.disk_full => DiskState::Full,
            (false, _) => DiskState::Online,
        },
        segments: segments.map(|count| count as u64),
        written_bytes: stats.wal.bytes + stats.direct.bytes,
        background_paused_ms: store.background_paused().as_millis().try_into().unwrap_or(u64::MAX),
        problem: failed.map(|why| why.to_string()).or(disk.problem).or(hangs),
        ..disk
    }
}
