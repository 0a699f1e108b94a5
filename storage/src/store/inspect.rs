//! Reads the files of a store without opening it, for tools.

use std::{io, path::Path, sync::Arc};

use super::kept_migration::{Migration, Unmigrated};
use crate::{
    disk::{Disk, DiskFile, OpenMode},
    wal::{Replayed, Wal, WalConfig, WalOpenError, WalOpened},
};

/// Opens the `.log` or `.pruned` file at `log` for reading. If the store in `dir` is one of 0.4.0, this
/// includes the bytes in its kept files. It changes nothing, so the store may be open in another
/// process. But the batches of a kept file that such a process removes meanwhile may read as zeros.
///
/// # Errors
/// The error of the disk.
pub fn read_log(disk: Arc<dyn Disk>, dir: &Path, log: &Path) -> io::Result<Arc<dyn DiskFile>> {
    Unmigrated::find(disk, dir)?.open(log, OpenMode::Read)
}

/// Recovers the write-ahead log in `wal` of the store in `dir`, and calls `replay`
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
    let migration = Migration::begin(Arc::clone(&disk), dir, wal)?;
    let (_, _, mut opened) = Wal::open_inline(disk, wal, config, replay)?;
    migration.add_losses(&mut opened);
    Ok(opened)
}
