//! Opens a WAL: finds or creates its files, recovers the log, and creates its parts.
//!
//! `handle.rs` calls this for a WAL with threads and for one without.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use super::{
    Lsn, WalConfig, WalOpenError, WalOpened,
    core::{Core, Limits, Start},
    driver::Driver,
    erase::Eraser,
    fill::first_bytes,
    find::{self, Ring, failed},
    recover::{self, Recovered, Replay, Unconfirmed},
    ring::{GROUPS_START, Shape, begin_file, finish_file, make_file, path_of, write_header},
    shared::Shared,
};
use crate::{
    disk::{ALIGN_BYTES, AlignedBuffer, Disk, OpenMode},
    planted,
};

/// An open WAL that nothing drives yet.
pub(crate) struct Opened {
    pub(crate) shared: Arc<Shared>,
    pub(crate) driver: Driver,
    pub(crate) shape: Shape,
    pub(crate) report: WalOpened,
}

pub(crate) fn open(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    config: &WalConfig,
    replay: &mut Replay<'_>,
) -> Result<Opened, WalOpenError> {
    let begun = Instant::now();
    config.check()?;
    disk.create_dir_all(dir).map_err(failed("creating", dir))?;
    let recovered = recover_or_begin(&**disk, dir, config, replay)?;
    let Recovered { start, unconfirmed, leftovers: _, groups, entries, bytes, from, cut, damage } =
        recovered;
    if !planted::is("unsure-trusted") {
        for group in unconfirmed {
            write_again(&**disk, &group)?;
        }
    }
    let paths: Vec<_> = (0..start.files_ready).map(|index| path_of(dir, index)).collect();
    let writer = disk.group_writer(&paths, config.groups_in_flight);
    let writer = writer.map_err(failed("opening for writing", dir))?;
    let report = WalOpened {
        groups,
        entries,
        bytes,
        from,
        next: start.next,
        cut,
        damage,
        backend: writer.name(),
        took: Duration::ZERO,
    };
    let shape = start.shape;
    let files_ready = start.files_ready;
    let first_ready = start.first_ready;
    let eraser = Eraser::new(Arc::clone(disk), dir, &start);
    let shared = Arc::new(Shared::new(dir, config, &shape, writer.waker(), eraser));
    shared.release(start.released);
    shared.first_was_made(first_ready);
    shared.files_were_made(files_ready);
    let limits = Limits {
        group_bytes_max: config.group_bytes_max,
        groups_in_flight: config.groups_in_flight,
    };
    let core = Core::new(start, limits);
    let buffer_bytes = config.group_bytes_max.next_multiple_of(ALIGN_BYTES);
    let driver = Driver::new(Arc::clone(&shared), core, writer, dir.to_path_buf(), buffer_bytes);
    driver.show();
    let report = WalOpened { took: begun.elapsed(), ..report };
    Ok(Opened { shared, driver, shape, report })
}

/// Recovers the log in `dir`, or creates one.
fn recover_or_begin(
    disk: &dyn Disk,
    dir: &Path,
    config: &WalConfig,
    replay: &mut Replay<'_>,
) -> Result<Recovered, WalOpenError> {
    let Some(ring) = find::find(disk, dir)? else { return begin(disk, dir, config) };
    warn_of_sizes(dir, &ring.shape, config);
    let mut recovered = recover::recover(&ring, dir, replay)?;
    recovered.start.files_ready = mend(disk, dir, &ring)?;
    blank(disk, &recovered.leftovers)?;
    // The names of the found files may not be durable either.
    disk.sync_dir(dir).map_err(failed("syncing", dir))?;
    Ok(recovered)
}

/// Creates a new ring, with only the start of its first file.
fn begin(disk: &dyn Disk, dir: &Path, config: &WalConfig) -> Result<Recovered, WalOpenError> {
    let (ring_id, _) = uuid::Uuid::new_v4().as_u64_pair();
    let shape = Shape { ring_id, file_bytes: config.file_bytes, files: config.files };
    let path = path_of(dir, 0);
    let making = failed("making", &path);
    let first_ready = begin_file(disk, dir, &shape, 0, first_bytes(&shape))
        .and_then(|(_, written)| finish_file(disk, dir, &shape, 0).map(|()| written))
        .map_err(making)?;
    if let Some(parent) = dir.parent() {
        disk.sync_dir(parent).map_err(failed("syncing", parent))?;
    }
    let start = Start {
        shape,
        run: 1,
        next: Lsn(1),
        turn: 0,
        at: GROUPS_START,
        marked: Lsn::ZERO,
        last_full: Lsn::ZERO,
        released: Lsn::ZERO,
        released_durable: Lsn::ZERO,
        turns: [(0, Lsn(1))].into(),
        files_ready: 1,
        first_ready,
    };
    Ok(Recovered {
        start,
        unconfirmed: Vec::new(),
        leftovers: Vec::new(),
        groups: 0,
        entries: 0,
        bytes: 0,
        from: Lsn(1),
        cut: None,
        damage: Vec::new(),
    })
}

/// Gives a file that was truncated its length again, with zeros.
fn extend(disk: &dyn Disk, path: &Path, from: u64, to: u64) -> std::io::Result<()> {
    let file = disk.open(path, OpenMode::ReadWrite)?;
    file.set_len_bytes(to)?;
    file.sync()?;
    disk.zero(path, from.next_multiple_of(ALIGN_BYTES as u64), to)
}

/// Creates files that are missing between others, extends short ones, and repairs damaged headers.
/// Returns the number of files.
fn mend(disk: &dyn Disk, dir: &Path, ring: &Ring) -> Result<u32, WalOpenError> {
    for (index, bytes) in &ring.shortened {
        let path = path_of(dir, *index);
        let file = path.display();
        tracing::warn!(%file, bytes, "a write-ahead log file was too short: filled it with zeros");
        extend(disk, &path, *bytes, ring.shape.file_bytes).map_err(failed("extending", &path))?;
    }
    for index in &ring.headers_damaged {
        let path = path_of(dir, *index);
        let file = path.display();
        walrus_types::rare::Branch::WalHeaderRepaired.reached();
        tracing::warn!(%file, "repaired the damaged header of a write-ahead log file");
        write_header(disk, &path, &ring.shape, *index).map_err(failed("mending", &path))?;
    }
    let made = (0u32..).zip(&ring.files).filter(|(_, file)| file.is_some());
    let files = made.map(|(index, _)| index + 1).fold(0, u32::max);
    for (index, file) in (0..files).zip(&ring.files) {
        if file.is_none() {
            let path = path_of(dir, index);
            let file = path.display();
            walrus_types::rare::Branch::WalFileMissing.reached();
            tracing::warn!(%file, "a write-ahead log file was missing: created it again, empty");
            make_file(disk, dir, &ring.shape, index).map_err(failed("making", &path))?;
        }
    }
    Ok(files)
}

/// Overwrites these pages with zeros, so that no group begins there.
fn blank(disk: &dyn Disk, places: &[(PathBuf, u64)]) -> Result<(), WalOpenError> {
    for (path, at) in places {
        let blanked = disk.open(path, OpenMode::ReadWrite).and_then(|file| {
            file.write_at(&[0; ALIGN_BYTES], *at)?;
            file.sync()
        });
        blanked.map_err(failed("cutting leftovers in", path))?;
    }
    Ok(())
}

/// Writes a group again at its position, and flushes it.
fn write_again(disk: &dyn Disk, group: &Unconfirmed) -> Result<(), WalOpenError> {
    let write = || {
        // A writer belongs to the thread that first uses it, so the log's thread gets another one.
        let mut writer = disk.group_writer(std::slice::from_ref(&group.file), 1)?;
        let mut buffer = AlignedBuffer::zeroed(group.bytes.len());
        buffer[..group.bytes.len()].copy_from_slice(&group.bytes);
        writer.submit(group.lsn.0, 0, buffer, group.bytes.len(), group.at)?;
        let mut finished = Vec::new();
        while finished.is_empty() {
            writer.wait(&mut finished, None)?;
        }
        finished.into_iter().try_for_each(|group| group.result)
    };
    write().map_err(failed("writing again", &group.file))
}

fn warn_of_sizes(dir: &Path, shape: &Shape, config: &WalConfig) {
    if shape.file_bytes != config.file_bytes || shape.files != config.files {
        tracing::warn!(
            dir = %dir.display(), files = shape.files, file_bytes = shape.file_bytes,
            files_asked = config.files, file_bytes_asked = config.file_bytes,
            "the size settings do not apply: an existing write-ahead log keeps its size",
        );
    }
}
