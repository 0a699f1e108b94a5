//! Opens and closes the disks of a node. All of this blocks on the disks.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use tracing::{error, info};
use walrus_admin_parts::disk::DISKS_MAX;
use walrus_config::{Config, StorageConfig};
use walrus_host::{
    fs::{self, File, is_same},
    random,
};
use walrus_metadata::{Feature, FeatureLevel};
use walrus_storage::{
    disk::{Backend, Disk, FaultyDisk},
    store::{Member, Store, StoreConfig, StoreOpened, Stores, WAL_FOLDER},
    wal::WalConfig,
};
use walrus_types::StorageId;

use super::{
    DiskError, Disks, Known, Locks, Site,
    delete::{delete, delete_own_files},
    list::{Entry, List, absolute, id_in, with_next_step},
};
use crate::{
    data_dir::{self, file::make_dir, folder_of},
    disk::DISK_FAULTS,
};

/// A further disk counts as failed if it is still open this long after the first disk has closed.
const CLOSE_MAX: Duration = Duration::from_secs(30);
/// The least shares of a disk in `storage.hot-tail-bytes` and `storage.open-files-max`.
const TAIL_BYTES_MIN: u64 = 16 << 20;
const OPEN_FILES_MIN: usize = 64;

/// A store, and the list's entry for it.
struct Opened {
    entry: Entry,
    store: Store,
    backend: &'static str,
    lock: Option<File>,
}

impl Disks {
    /// Opens all disks at once. A further one that fails is left out. `has_run` says that the node
    /// has registered before, so that its listed disks must have their logs.
    ///
    /// # Errors
    /// The first disk has failed.
    pub fn open(
        config: Arc<Config>,
        dir: PathBuf,
        storage: StorageId,
        level: FeatureLevel,
        has_run: bool,
    ) -> Result<Self, DiskError> {
        let saved = List::read(&dir, storage).map_err(|why| DiskError(with_next_step(&why)))?;
        let mut list = saved.clone();
        list.add_forgotten(&dir, storage);
        saved.mend_files(&dir)?;
        let is_allowed = level.knows(Feature::Disks);
        let named = if is_allowed { &config.storage.more_data_dirs[..] } else { &[] };
        let named: Vec<_> = named.iter().map(|path| absolute(path.as_ref())).collect();
        list.removed.retain(|path| named.contains(path));
        for path in &named {
            // A disk that is found here, and not at its listed path, has a new mount point.
            let id = id_in(&folder_of(path, config.node.id)).ok().flatten();
            let is_missing = |entry: &Entry| entry.check(&dir, config.node.id).is_err();
            let moved =
                list.disks.iter_mut().find(|entry| Some(entry.id) == id && is_missing(entry));
            if let Some(moved) = moved {
                moved.path.clone_from(path);
            }
        }
        if let Some(wal_dir) = &config.storage.wal_dir {
            list.find_moved_logs(&dir, config.node.id, wal_dir);
        }
        let is_new = |path: &PathBuf| list.find(path).is_none() && !list.removed.contains(path);
        let new: BTreeSet<_> = named.into_iter().filter(is_new).collect();
        let settings = share(store_settings(&config.storage), list.disks.len() + new.len());
        let site = Site { config, dir, settings, is_allowed, has_run, holes: Mutex::default() };
        let entries = list.disks.clone();
        let list = Mutex::new(list);
        let (first, further) = thread::scope(|threads| {
            let further =
                entries[1..].iter().map(|entry| threads.spawn(|| site.reopen(entry, &list)));
            let further: Vec<_> = further.collect();
            let first = site.reopen(&entries[0], &list);
            let joined = further.into_iter().map(|thread| {
                thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            });
            (first, joined.collect::<Vec<_>>())
        });
        let first = first?;
        let list = list.into_inner();
        let disks = Self {
            stores: Stores::new(first.entry.path.clone(), first.store.clone()),
            backend: first.backend,
            site,
            changing: Mutex::default(),
            known: Mutex::new(Known { list: saved, problems: Default::default() }),
            wants_restart: false.into(),
            maybe_shortened: Mutex::default(),
        };
        disks.update(|saved| saved.clone_from(&list))?;
        if list.disks.len() > 1 || !list.given_up.is_empty() {
            first.store.list_segments().map_err(failed("list", &first.entry.path))?;
        }
        let mut locks = Locks::new();
        disks.take(first, &mut locks)?;
        for (entry, opened) in list.disks[1..].iter().zip(further) {
            disks.note(&entry.path, opened.and_then(|opened| disks.take(opened, &mut locks)));
        }
        for path in new {
            disks.note(&path, disks.create(&path, &mut locks));
        }
        *disks.changing.lock() = Some(locks);
        Ok(disks)
    }

    /// Logs why a disk could not be opened, and keeps the reason for its status.
    fn note(&self, path: &Path, opened: Result<(), DiskError>) {
        if let Err(why) = opened {
            walrus_types::rare::Branch::StartWithoutDisk.reached();
            error!(disk = %path.display(), %why, "the node continues without a disk; see walrusctl disk list");
            self.set_problem(path, Some(why.0));
        }
    }

    /// Makes an empty directory a disk.
    pub(super) fn create(&self, path: &Path, locks: &mut Locks) -> Result<(), DiskError> {
        let number = self.list().free_number();
        let number =
            number.ok_or_else(|| DiskError(format!("a node has {DISKS_MAX} disks at most")))?;
        let mut entry = Entry::new(number, random::uuid(), path.into());
        let (own, wal) = self.site.folders(&entry);
        let mut logs = self.list().disks.into_iter().filter_map(|listed| listed.wal);
        if logs.any(|log| log.parent().is_some_and(|parent| is_same(parent, &own))) {
            return Err(DiskError(format!(
                "{} has this node's write-ahead logs (storage.wal-dir); to store segments on the \
                 same device, add another directory of it",
                own.display()
            )));
        }
        make_dir(&own)?;
        let lock = data_dir::hold(&own)?;
        // A disk that was never in the list has no log yet.
        let mut inside = fs::read_dir(&own).map_err(failed("list", &own))?;
        if inside.any(|entry| entry.map_or(true, |entry| fs::is_dir(entry.path()))) {
            return Err(DiskError(format!(
                "{} has data of another disk or cluster; move the directory away. If this node \
                 has lost its disks.json, name the disk in storage.more-data-dirs instead",
                own.display()
            )));
        }
        entry.mark(&own)?;
        entry.wal = self.site.wanted_wal(&entry);
        self.site.make_wal(&entry, entry.wal.as_ref().unwrap_or(&wal))?;
        self.update(|list| list.disks.push(entry.clone()))?;
        let opened =
            self.site.open(&entry).inspect_err(|why| self.set_problem(path, Some(why.0.clone())));
        let (store, backend) = opened?;
        self.take(Opened { entry, store, backend, lock: Some(lock) }, locks)
    }

    /// Records where the log of a store is, and then uses the store.
    fn take(&self, opened: Opened, locks: &mut Locks) -> Result<(), DiskError> {
        let Opened { entry, store, lock, .. } = opened;
        self.update(|list| {
            list.removed.retain(|path| *path != entry.path);
            for listed in &mut list.disks {
                if listed.id == entry.id {
                    *listed = Entry { lost: None, ..entry.clone() };
                }
            }
        })?;
        if let Some(lock) = lock {
            self.stores.add(entry.path.clone(), store).map_err(failed("list", &entry.path))?;
            locks.insert(entry.path.clone(), lock);
        }
        self.stores.set_drains(&entry.path, entry.drains);
        self.set_problem(&entry.path, None);
        Ok(())
    }

    /// Writes the last bytes of each log. A further disk that cannot is marked as failed.
    ///
    /// # Errors
    /// The first disk has failed.
    pub fn close(&self) -> Result<(), DiskError> {
        let mut locks = self.changing.lock().take().unwrap_or_default();
        let begin = |Member { path, store, .. }: Member| {
            let (sender, receiver) = mpsc::channel();
            let lock = locks.remove(&path);
            let failed = store.failed();
            // The thread keeps the lock for as long as the disk hangs.
            thread::spawn(move || {
                let closed = store.close();
                drop(lock);
                sender.send(closed)
            });
            (path, failed, receiver)
        };
        let closing: Vec<_> = self.stores.members().into_iter().skip(1).map(begin).collect();
        self.stores.first().close().map_err(|why| DiskError(why.to_string()))?;
        let until = Instant::now() + CLOSE_MAX;
        for (path, failed, receiver) in closing {
            let closed = match failed {
                Some(why) => Ok(Err(why)),
                None => receiver.recv_timeout(until.saturating_duration_since(Instant::now())),
            };
            let why = match closed {
                Ok(Ok(())) => continue,
                Ok(Err(why)) => why.to_string(),
                Err(_late) => format!("it has not finished its writes within {CLOSE_MAX:?}"),
            };
            // The rest of the message advises a restart of the process, which does not help here.
            let why = why.split("; ").next().map(str::to_owned);
            self.update(|list| {
                if let Some(at) = list.find(&path) {
                    list.disks[at].failed = why;
                }
            })?;
        }
        Ok(())
    }
}

impl Site {
    /// The directory of the segments of a disk, and that of its write-ahead log.
    pub(super) fn folders(&self, entry: &Entry) -> (PathBuf, PathBuf) {
        entry.folders(&self.dir, self.config.node.id)
    }

    /// Where `storage.wal-dir` puts the log of a disk. `None` means on the disk itself.
    fn wanted_wal(&self, entry: &Entry) -> Option<PathBuf> {
        if !self.is_allowed {
            return None;
        }
        let root = self.config.storage.wal_dir.as_ref()?;
        Some(entry.wal_in(root, self.config.node.id))
    }

    /// Prepares the place of a new log. What is there is from a move that a crash has ended.
    fn make_wal(&self, entry: &Entry, wal: &Path) -> Result<(), DiskError> {
        delete_own_files(wal).map_err(failed("delete", wal))?;
        let (own, _) = self.folders(entry);
        if wal == own.join(WAL_FOLDER) {
            // The list is about to name this place, and a crash must not bring an old log back.
            return fs::sync_dir(&own).map_err(failed("flush", &own));
        }
        make_dir(wal)?;
        Ok(entry.mark(wal)?)
    }

    /// Opens a disk of the list. If its log belongs elsewhere now, the old one is emptied first.
    fn reopen(&self, entry: &Entry, list: &Mutex<List>) -> Result<Opened, DiskError> {
        if let Some(why) = &entry.failed {
            return Err(DiskError(why.clone()));
        }
        entry.restore_ids(&self.dir, self.config.node.id)?;
        entry.check(&self.dir, self.config.node.id).map_err(DiskError)?;
        let (own, old) = self.folders(entry);
        let lock = if entry.number > 0 { Some(data_dir::hold(&own)?) } else { None };
        let device = device(&self.config, entry.number);
        if self.has_run
            && Store::note_missing_wal(&*device, &own, &old).map_err(failed("check", &old))?
        {
            error!(directory = %old.display(), "all files of the write-ahead log are missing");
        }
        let (store, backend) = self.open(entry)?;
        let entry = Entry { wal: self.wanted_wal(entry), ..entry.clone() };
        let new = self.folders(&entry).1;
        if is_same(&old, &new) {
            return Ok(Opened { entry, store, backend, lock });
        }
        info!(from = %old.display(), to = %new.display(), "moving a write-ahead log");
        store.close().map_err(|why| DiskError(why.to_string()))?;
        self.make_wal(&entry, &new)?;
        // Opening the new log takes the kept files from the old one, so no start may read that again.
        self.record_wal(&entry, &mut list.lock())?;
        delete(&old);
        let (store, backend) = self.open(&entry)?;
        Ok(Opened { entry, store, backend, lock })
    }

    /// Saves the place of a disk's log in the list.
    fn record_wal(&self, entry: &Entry, list: &mut List) -> Result<(), DiskError> {
        if let Some(at) = list.find(&entry.path) {
            list.disks[at].wal.clone_from(&entry.wal);
        }
        Ok(list.write(&self.dir)?)
    }

    /// Opens the store of a disk. Also returns the name of its I/O backend.
    fn open(&self, entry: &Entry) -> Result<(Store, &'static str), DiskError> {
        let (own, wal) = self.folders(entry);
        let opened =
            Store::open_apart(device(&self.config, entry.number), &own, &wal, self.settings);
        let (store, opened) = opened.map_err(|why| DiskError(why.to_string()))?;
        log_opened(&entry.path, &opened);
        let holes = opened.damage.iter().filter(|damage| damage.is_missing_in_file());
        self.holes.lock().extend(holes.cloned());
        store.erase_wal();
        Ok((store, opened.wal.backend))
    }
}

pub(super) fn failed<'a>(what: &'a str, path: &'a Path) -> impl Fn(io::Error) -> DiskError + 'a {
    move |why| DiskError(format!("cannot {what} {}: {why}", path.display()))
}

/// The file system of the disk with this number, with the faults that tests inject.
pub fn device(config: &Config, number: usize) -> Arc<dyn Disk> {
    let backend = if config.storage.disable_io_uring { Backend::Blocking } else { Backend::Auto };
    let disk = fs::disk(backend);
    if config.node.test_hooks
        && let Some(faults) = DISK_FAULTS.get(number)
    {
        return Arc::new(FaultyDisk::new(disk, faults));
    }
    disk
}

/// The settings of one of `disks` stores.
fn share(all: StoreConfig, disks: usize) -> StoreConfig {
    let StoreConfig { tail_bytes_max: tail, open_files_max: files, .. } = all;
    StoreConfig {
        tail_bytes_max: (tail / disks as u64).max(TAIL_BYTES_MIN).min(tail),
        open_files_max: (files / disks).max(OPEN_FILES_MIN).min(files),
        ..all
    }
}

/// The settings of a node's only store.
pub fn store_settings(config: &StorageConfig) -> StoreConfig {
    let ring = config.wal_ring();
    let wal = WalConfig { file_bytes: ring.file_bytes, files: ring.files, ..WalConfig::default() };
    let others = StoreConfig::default();
    // A checkpoint writes all that waits, so earlier ones would leave a large hot tail unused. A small
    // write-ahead log must be released sooner.
    let ring_bytes = ring.file_bytes * u64::from(ring.files);
    let checkpoint_bytes = others.checkpoint_bytes.max(config.hot_tail_bytes).min(ring_bytes / 4);
    StoreConfig {
        wal,
        tail_bytes_max: config.hot_tail_bytes,
        open_files_max: usize::try_from(config.open_files_max).unwrap_or(usize::MAX),
        past_cache_bytes_per_s: config.past_cache_bytes_per_s,
        reserve_bytes: config.disk_reserve_bytes,
        checkpoint_bytes,
        ..others
    }
}

fn log_opened(disk: &Path, opened: &StoreOpened) {
    info!(
        disk = %disk.display(),
        backend = opened.wal.backend,
        entries = opened.wal.entries,
        bytes = opened.wal.bytes,
        segments = opened.segments,
        took = ?opened.took,
        "log opened"
    );
    for damage in &opened.wal.damage {
        error!(disk = %disk.display(), %damage, "the write-ahead log is damaged; check the disk");
    }
    for damage in &opened.damage {
        error!(
            segment = %damage.segment, from = %damage.from, to = %damage.to, why = damage.why,
            "the log has damaged records, which clients cannot read"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_ring_that_the_settings_allow_can_be_opened() {
        for ring in [64_u64 << 20, 100 << 20, 256 << 20, 512 << 20, 64 << 30] {
            let config = StorageConfig {
                wal_ring_bytes: ring,
                hot_tail_bytes: (ring / 2).min(64 << 20),
                ..StorageConfig::default()
            };
            let settings = store_settings(&config);
            settings.check().unwrap_or_else(|why| panic!("{ring}: {why}"));
            settings.wal.check().unwrap_or_else(|why| panic!("{ring}: {why}"));
        }
    }
}
