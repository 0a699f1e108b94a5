//! Opens a store: recovers the WAL, replays it, and creates the store's parts.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use super::{
    Damage, StoreConfig, StoreConfigError,
    control::{self, Controls},
    direct::DirectQueue,
    files::OpenFiles,
    kept_migration::Migration,
    lost_entries,
    progress::Progress,
    reached::{self, Ends},
    recovery::{Finished, Recovered, Replay},
    schedule::TAIL_PARTS,
    segment::{ReadError, Segment},
    shared::{Parts, Shared},
    thread::refresh_reserve,
    writer::Writer,
};
use crate::{
    disk::Disk,
    wal::{self, Replayed, Wal, WalDriver, WalOpenError, WalOpened},
};

/// What [`Store::open`](super::Store::open) found.
#[derive(Debug)]
pub struct StoreOpened {
    /// What the WAL's recovery found.
    pub wal: WalOpened,
    /// The number of segments that had entries in the WAL.
    pub segments: usize,
    /// The bytes that were written to segment files again.
    pub bytes: u64,
    /// Offsets that were durable and are damaged on this disk; other replicas have them. When
    /// `wal.damage` has entries whose segment is not known, any segment may have lost its last
    /// batches: see [`Store::has_lost_entries`](super::Store::has_lost_entries).
    pub damage: Vec<Damage>,
    /// The duration of the start.
    pub took: Duration,
}

/// Why a store could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum StoreOpenError {
    /// A setting is out of its bounds.
    #[error(transparent)]
    Config(#[from] StoreConfigError),
    /// The WAL could not be opened or replayed.
    #[error(transparent)]
    Wal(#[from] WalOpenError),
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
}

type Replayer<'a> = dyn FnMut(Replayed<'_>) -> io::Result<()> + 'a;

pub(super) fn open(
    disk: Arc<dyn Disk>,
    dir: &Path,
    wal: &Path,
    config: StoreConfig,
) -> Result<(Writer, StoreOpened), StoreOpenError> {
    let (writer, (), opened) = open_with(disk, dir, wal, config, false, |disk, replay| {
        let (wal, opened) = Wal::open(disk, wal, config.wal, replay)?;
        Ok((wal, (), opened))
    })?;
    Ok((writer, opened))
}

pub(super) fn open_inline(
    disk: Arc<dyn Disk>,
    dir: &Path,
    wal: &Path,
    config: StoreConfig,
) -> Result<(Writer, WalDriver, StoreOpened), StoreOpenError> {
    open_with(disk, dir, wal, config, true, |disk, replay| {
        Wal::open_inline(disk, wal, config.wal, replay)
    })
}

fn open_with<D>(
    device: Arc<dyn Disk>,
    dir: &Path,
    wal_dir: &Path,
    config: StoreConfig,
    inline: bool,
    open_wal: impl FnOnce(Arc<dyn Disk>, &mut Replayer<'_>) -> Result<(Wal, D, WalOpened), WalOpenError>,
) -> Result<(Writer, D, StoreOpened), StoreOpenError> {
    let started = Instant::now();
    config.check()?;
    let io_error = failed("recovering the segments in", dir);
    device.create_dir_all(dir).map_err(&io_error)?;
    let migration = Migration::begin(Arc::clone(&device), dir, wal_dir)?;
    let disk = migration.disk_of_store();
    let files = OpenFiles::new(Arc::clone(&disk), dir.to_path_buf(), config.open_files_max);
    let controls =
        load_controls(&*disk, dir).map_err(failed("reading the control records in", dir))?;
    let ends = load_ends(&*disk, dir, wal_dir).map_err(&io_error)?;
    let durable_below = ends.below;
    let mut replay = Replay::new(&disk, dir, &config, &files, controls, ends);
    let (wal, driver, mut wal_opened) = open_wal(device, &mut |entry| replay.take(&entry))?;
    migration.add_losses(&mut wal_opened);
    let lost = lost_entries::note(&*disk, dir, &wal_opened, durable_below).map_err(&io_error)?;
    let mut finished = replay.finish(lost).map_err(&io_error)?;
    if wal_opened.next < durable_below {
        finished.ends.forget_wal(&*disk, dir).map_err(&io_error)?;
    }
    let ends = Ends::new(std::mem::take(&mut finished.ends));
    let migrated = migration
        .finish(&finished.recovered)
        .map_err(failed("migrating the kept files in", dir))?;
    let (controls, must_save) =
        Controls::recovered(std::mem::take(&mut finished.controls), wal_opened.next);
    let wake_bytes = config.flush_bytes.min(config.tail_bytes_max / TAIL_PARTS);
    let progress = Progress::new(wake_bytes, finished.last);
    let direct = Arc::new(DirectQueue::new(wal.clone(), finished.last_removal));
    let shared = Arc::new(Shared::new(Parts {
        disk,
        dir: dir.to_path_buf(),
        config,
        wal,
        direct,
        files,
        progress,
        controls,
        ends,
        inline,
    }));
    if must_save {
        let saved = shared.save_controls().map_err(io::Error::other);
        saved.map_err(failed("saving the control records in", dir))?;
    }
    let segments = finished.recovered.len();
    let bytes = finished.written;
    let (writer, mut damage) =
        build(&shared, finished).map_err(io::Error::other).map_err(&io_error)?;
    damage.extend(migrated.hand_over(&shared));
    refresh_reserve(&shared);
    let opened = StoreOpened { wal: wal_opened, segments, bytes, damage, took: started.elapsed() };
    Ok((writer, driver, opened))
}

/// Lost control records count as lost entries, because the owner has promised something with them.
fn load_controls(disk: &dyn Disk, dir: &Path) -> io::Result<control::Saved> {
    let controls = control::load(disk, dir)?;
    if controls.is_lost {
        tracing::error!(dir = %dir.display(), "both files of control records are damaged");
        lost_entries::create(disk, dir)?;
    }
    Ok(controls)
}

/// Without the record of ends, nothing shows whether a segment has lost its last batches.
fn load_ends(disk: &dyn Disk, dir: &Path, wal_dir: &Path) -> io::Result<reached::Saved> {
    let mut ends = reached::Saved::load(disk, dir)?;
    if ends.is_lost {
        tracing::error!(dir = %dir.display(), "both records of where open segments end are lost");
        lost_entries::create(disk, dir)?;
        // The next start must not report the same loss again.
        ends.write_again(disk, dir)?;
    }
    // The owner may remove the WAL of a closed store: see `Store::note_missing_wal`.
    if !wal::exists(disk, wal_dir)? {
        ends.forget_wal(disk, dir)?;
    }
    Ok(ends)
}

fn failed(doing: &'static str, dir: &Path) -> impl Fn(io::Error) -> StoreOpenError {
    move |source| StoreOpenError::Io { doing, path: dir.to_path_buf(), source }
}

/// Creates the handles of the recovered segments, and the writer that makes them durable.
fn build(shared: &Arc<Shared>, finished: Finished) -> Result<(Writer, Vec<Damage>), ReadError> {
    let Finished { recovered, states, unsynced, .. } = finished;
    let mut handles: Vec<Arc<Segment>> = Vec::with_capacity(recovered.len());
    let mut damage = Vec::new();
    for Recovered { id, state, damage: found, .. } in recovered {
        if !found.is_empty() {
            shared.note_damage(id);
        }
        damage.extend(found);
        handles.push(shared.segment_with(id, || state));
    }
    for (id, bytes) in states {
        let segment = shared.segment(id);
        segment.keep_recovered_state(bytes)?;
        handles.push(segment);
    }
    for segment in &handles {
        segment.list_recovered();
    }
    Ok((Writer::new(Arc::clone(shared), unsynced, handles), damage))
}
