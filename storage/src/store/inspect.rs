//! Reads the files of a store without opening it, for tools.

use std::{io, path::Path, sync::Arc};

use super::kept::Logs;
use crate::{
    disk::{Disk, DiskFile, OpenMode},
    wal::{Replayed, Wal, WalConfig, WalOpenError, WalOpened},
};

/// Opens the `.log` or `.pruned` file at `log` for reading, with the bytes that it has in kept files
/// of the store in `dir`. This changes nothing, so the store may be open in another process. But the
/// batches of a kept file that such a process renames afterwards read as zeros.
///
/// # Errors
/// The error of the disk.
pub fn read_log(disk: Arc<dyn Disk>, dir: &Path, log: &Path) -> io::Result<Arc<dyn DiskFile>> {
    Logs::find(disk, dir)?.open(log, OpenMode::Read)
}

/// Recovers the write-ahead log in `wal`, with the kept files of its store in `dir`, and calls `replay`
/// with every entry that is not released. Recovery writes, so tools give it an
/// [`UntouchedDisk`](crate::disk::UntouchedDisk).
///
/// # Errors
/// As [`Wal::open`].
pub fn replay_wal(
    disk: Arc<dyn Disk>,
    dir: &Path,
    wal: &Path,
    config: WalConfig,
    replay: &mut dyn FnMut(Replayed<'_>) -> io::Result<()>,
) -> Result<WalOpened, WalOpenError> {
    let kept = Logs::find(Arc::clone(&disk), dir).and_then(|logs| logs.before_recovery());
    let kept = kept.map_err(|source| WalOpenError::Io {
        doing: "listing the kept files of",
        path: dir.to_path_buf(),
        source,
    })?;
    let (_, _, opened) = Wal::open_inline_with_kept(disk, wal, &kept, config, replay)?;
    Ok(opened)
}
