//! The data directory of a stopped node, opened so that nothing in it can change.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

use anyhow::{Context as _, Result, bail};
use walrus_broker::disks::{
    list::{Entry, List},
    store_settings,
};
use walrus_config::Config;
use walrus_host::fs::{self, File, Lock};
use walrus_raft::{OpenError, Stored};
use walrus_storage::{
    disk::{Backend, UntouchedDisk},
    store::{Store, StoreConfig, StoreDriver, StoreOpened, Stores},
};
use walrus_types::SegmentId;

use crate::data_dir::{self, Identity};

pub(super) struct Folder {
    pub(super) dir: PathBuf,
    pub(super) identity: Identity,
    pub(super) disk: UntouchedDisk,
    pub(super) settings: StoreConfig,
    /// Keeps the node from starting.
    lock: Option<File>,
}

impl Folder {
    /// Finds the node's directory: `--data-dir` itself, its subdirectory for `--node-id`, or its
    /// only one.
    pub(super) fn lock(config: &Config) -> Result<Self> {
        let root = &config.node.data_dir;
        let mut dirs = vec![root.clone(), data_dir::folder_of(root, config.node.id)];
        let entries = fs::read_dir(root).into_iter().flatten().flatten();
        let nodes =
            entries.filter(|entry| entry.file_name().to_string_lossy().starts_with("node_"));
        let nodes: Vec<_> = nodes.map(|entry| entry.path()).collect();
        if nodes.len() == 1 && config.node.id == Config::default().node.id {
            dirs.extend(nodes);
        }
        for dir in dirs {
            let Some(identity) = data_dir::identity_in(&dir)? else { continue };
            let lock = data_dir::lock_for_reading(&dir).ok().with_context(|| {
                format!(
                    "cannot read {} while its node runs\n  next: stop that walrusd; the scrubber \
                     checks the segments of a running node",
                    dir.display()
                )
            })?;
            let disk = UntouchedDisk::new(fs::disk(Backend::Blocking));
            let settings = store_settings(&config.storage);
            return Ok(Self { dir, identity, disk, settings, lock });
        }
        bail!(
            "{} has no data of {}\n  next: name the directory with --data-dir, and the node with \
             --node-id",
            root.display(),
            config.node.id
        )
    }

    /// Keeps other tools out as well, before something is written.
    pub(super) fn lock_alone(&self) -> Result<()> {
        let alone = |lock: &File| lock.try_lock(Lock::Exclusive);
        self.lock.as_ref().map_or(Ok(()), alone).context("another command reads this directory")
    }

    /// The directories of segments and log of each disk, the first one first, or why a disk is missing.
    pub(super) fn disks(&self) -> Result<Vec<Result<(PathBuf, PathBuf), String>>> {
        let node = self.identity.node_id;
        let folders =
            |entry: &Entry| entry.check(&self.dir, node).map(|()| entry.folders(&self.dir, node));
        Ok(List::read(&self.dir, self.identity.storage_id)?.disks.iter().map(folders).collect())
    }

    pub(super) fn metadata(&self) -> Result<Option<Stored>, OpenError> {
        Stored::read(&self.disk, &self.dir.join("raft_meta"))
    }

    /// Opens the stores, with the recovery of their write-ahead logs in memory.
    pub(super) fn store(&self) -> Result<Opened> {
        let mut drivers = Vec::new();
        let mut logs = Vec::new();
        let mut open = |folders: Result<(PathBuf, PathBuf), String>| -> Result<(PathBuf, Store)> {
            let (own, wal) = folders.map_err(anyhow::Error::msg)?;
            let (store, driver, opened) =
                Store::open_inline_apart(Arc::new(self.disk.clone()), &own, &wal, self.settings)?;
            drivers.push(driver);
            logs.push(opened);
            Ok((own, store))
        };
        let mut disks = self.disks()?.into_iter();
        let (own, first) = open(disks.next().context("the node has no disk")?)?;
        let store = Stores::new(own, first);
        let failed = disks.filter_map(|entry| {
            open(entry).and_then(|(own, disk)| Ok(store.add(own, disk)?)).err()
        });
        let missing = failed.map(|why| why.to_string()).collect();
        Ok(Opened { store, logs, missing, _drivers: drivers })
    }
}

pub(super) struct Opened {
    pub(super) store: Stores,
    pub(super) logs: Vec<StoreOpened>,
    /// Why further disks cannot be read.
    pub(super) missing: Vec<String>,
    _drivers: Vec<StoreDriver>,
}

pub(super) fn segments_on_disk(store: &Stores) -> Result<BTreeSet<SegmentId>> {
    let mut ids = BTreeSet::new();
    for topic in store.topics_on_disk()? {
        for partition in store.partitions_on_disk(topic)? {
            ids.extend(store.segments_on_disk(partition)?);
        }
    }
    Ok(ids)
}
