//! Files of the store that are read and replaced as a whole.

use std::{io, path::Path};

use super::segment::sizes::in_memory;
use crate::disk::{Disk, OpenMode};

const FILE_BYTES_MAX: u64 = 128 << 20;

/// Replaces a file's content atomically. The rename is durable when the directory is flushed.
pub(super) fn replace(disk: &dyn Disk, path: &Path, bytes: &[u8]) -> io::Result<()> {
    let fresh = path.with_added_extension("new");
    let file = disk.open(&fresh, OpenMode::Create)?;
    file.set_len_bytes(0)?;
    file.write_at(bytes, 0)?;
    file.sync()?;
    disk.rename(&fresh, path)
}

/// The content of a file; `None` if it does not exist.
pub(super) fn read(disk: &dyn Disk, path: &Path) -> io::Result<Option<Vec<u8>>> {
    let file = match disk.open(path, OpenMode::Read) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened?,
    };
    let mut bytes = vec![0; in_memory(file.len_bytes()?.min(FILE_BYTES_MAX))];
    let read = file.read_at(&mut bytes, 0)?;
    bytes.truncate(read);
    Ok(Some(bytes))
}
