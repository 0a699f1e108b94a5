//! Copies the kept files that still belong to the write-ahead log into its ring.
//!
//! 0.4.0 wrote a turn to a kept file instead of the ring's file for that turn, and left the ring's
//! file unused. So the copy takes no space, and gives the ring as it would be without kept files.
//! Until a file is renamed, both versions take its turn from it, so a torn copy does no harm.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use super::names::{self, KeptFile, KeptId, Stage, if_found};
use crate::{
    disk::{Disk, DiskFile, OpenMode},
    planted,
    store::{lost_entries, segment::sizes::in_memory},
    wal::{
        WalOpenError,
        find::{self, failed},
        reader::{Next, Reader},
        ring::{GROUPS_START, Shape, make_file, path_of},
    },
};

/// The name of an empty file in the ring's directory is this and the id of a kept file that the log
/// needs. Without its newest kept file, the log would look intact and end a turn too early.
const MARKER: &str = "kept-";
/// The size of one write.
const STEP_BYTES: u64 = 1 << 20;

/// The result of [`take_in`].
#[derive(Debug, Default)]
pub(super) struct InRing {
    /// The id in the headers of the log's groups, if the store has a log and kept files.
    pub(super) ring_id: Option<u64>,
    /// The files that the operator has given up, by putting an empty file in their place.
    pub(super) given_up: Vec<PathBuf>,
}

/// Makes the log in `wal` independent of the `files` of the store in `dir`. Those that belonged to it
/// are [`Stage::Mixed`] afterwards.
pub(super) fn take_in(
    disk: &dyn Disk,
    dir: &Path,
    wal: &Path,
    files: &mut [KeptFile],
) -> Result<InRing, WalOpenError> {
    let marked = marked(disk, wal).map_err(failed("listing", wal))?;
    if files.is_empty() && marked.is_empty() {
        return Ok(InRing::default());
    }
    // The names that the last process has left may not be durable, and this one relies on them.
    let dirs = [names::directory(dir), dir.to_path_buf(), wal.to_path_buf()];
    disk.sync_dirs(&dirs).map_err(failed("syncing", dir))?;
    let has_ring = find::exists(disk, wal).map_err(failed("listing", wal))?;
    let ring = if has_ring { find::find(disk, wal)? } else { None };
    let shape = ring.map(|ring| ring.shape);
    let mut given_up = Vec::new();
    if let Some(shape) = shape {
        given_up = check_marked(disk, dir, &marked, shape.file_bytes)?;
    }
    if !given_up.is_empty() {
        lost_entries::create(disk, dir).map_err(failed("recording lost entries in", dir))?;
    }
    for file in files.iter_mut().filter(|file| file.stage == Stage::InLog) {
        let path = file.path(dir);
        if let Some(shape) = shape {
            copy(disk, &path, wal, shape).map_err(failed("copying into its ring", &path))?;
        }
        file.stage = Stage::Mixed;
        let left = remove_marker(disk, wal, file.id)
            .and_then(|()| disk.rename(&path, &file.path(dir)))
            .and_then(|()| disk.sync_dir(&names::directory(dir)));
        left.map_err(failed("renaming", &path))?;
    }
    Ok(InRing { ring_id: shape.map(|shape| shape.ring_id), given_up })
}

/// The kept files that have a marker.
fn marked(disk: &dyn Disk, wal: &Path) -> io::Result<Vec<KeptId>> {
    let entries = if_found(disk.list(wal))?.unwrap_or_default();
    let ids = entries.iter().filter_map(|entry| entry.name.strip_prefix(MARKER));
    Ok(ids.filter_map(|id| id.parse().ok()).collect())
}

/// Removes a marker durably, if it exists. Only then may its file get another name.
fn remove_marker(disk: &dyn Disk, wal: &Path, id: KeptId) -> io::Result<()> {
    if if_found(disk.remove_file(&wal.join(format!("{MARKER}{id:020}"))))?.is_some() {
        disk.sync_dir(wal)?;
    }
    Ok(())
}

/// Checks that each of the `marked` files is there, with `file_bytes` bytes. Returns the empty ones.
fn check_marked(
    disk: &dyn Disk,
    dir: &Path,
    marked: &[KeptId],
    file_bytes: u64,
) -> Result<Vec<PathBuf>, WalOpenError> {
    let mut given_up = Vec::new();
    for id in marked {
        let path = KeptFile { id: *id, stage: Stage::InLog }.path(dir);
        let found = if_found(disk.open(&path, OpenMode::Read).and_then(|file| file.len_bytes()));
        match found.map_err(failed("measuring", &path))? {
            None => return Err(lost(&path, "it is missing")),
            Some(0) => given_up.push(path),
            Some(bytes) if bytes < file_bytes => {
                return Err(lost(&path, &format!("it has only {bytes} of {file_bytes} bytes")));
            }
            Some(_) => {}
        }
    }
    Ok(given_up)
}

/// The error for a marked file that is lost, wholly or in part.
fn lost(path: &Path, what: &str) -> WalOpenError {
    let why = format!(
        "{what}, and may have acknowledged records. Put it back and start again. If it is lost for \
         good, put an empty file in its place: the log then continues without these records"
    );
    failed("opening the write-ahead log's file", path)(io::Error::other(why))
}

/// Overwrites the ring's file for the turn of a kept file, unless a later turn was written there.
fn copy(disk: &dyn Disk, kept: &Path, wal: &Path, shape: Shape) -> io::Result<()> {
    let source = disk.open_direct(kept)?;
    let Some(turn) = last_turn(Arc::clone(&source), shape)? else { return Ok(()) };
    let index = shape.file_of(turn);
    let path = path_of(wal, index);
    match if_found(disk.open_direct(&path))? {
        Some(there) => {
            if last_turn(there, shape)? > Some(turn) {
                return Ok(());
            }
        }
        None => make_file(disk, wal, &shape, index)?,
    }
    let target = disk.open(&path, OpenMode::ReadWrite)?;
    let mut reader = Reader::new(Some(source), shape);
    for at in (GROUPS_START..shape.file_bytes).step_by(in_memory(STEP_BYTES)) {
        target.write_at(&reader.bytes(at..shape.file_bytes.min(at + STEP_BYTES))?, at)?;
    }
    if planted::is("migration-ring-unflushed") { Ok(()) } else { target.sync() }
}

/// The greatest turn of any group in a file. The first group may be damaged, or may not have reached
/// the disk, so this reads all of the file.
fn last_turn(file: Arc<dyn DiskFile>, shape: Shape) -> io::Result<Option<u64>> {
    let mut last = None;
    Reader::new(Some(file), shape).headers_from(GROUPS_START, &mut |_, header| {
        last = last.max(Some(header.turn));
        Next::Go
    })?;
    Ok(last)
}
