//! Files that are always written and replaced as a whole.
//!
//! ```text
//!  0  [u8; 8]  kind of file
//!  8  u32      format version
//! 12  u64      bytes of the body
//! 20  u32      CRC-32C of bytes 0..20 and of the body's own CRC-32C
//! 24  …        body
//! ```
//!
//! Numbers are little-endian. A new file is written under another name, flushed and renamed, so a
//! crash leaves either the old or the new one.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use walrus_host::spawn_blocking;
use walrus_storage::disk::{Disk, OpenMode};
use walrus_types::batch::crc32c;

const HEAD_BYTES: usize = 24;
const CRC_AT: usize = 20;

/// The magic bytes and the format version that this program writes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Kind {
    pub(crate) magic: [u8; 8],
    pub(crate) version: u32,
}

#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
    /// The magic bytes belong to another kind of file.
    #[error("{} is not a {expected} file", path.display())]
    Kind { path: PathBuf, expected: String },
    #[error("{} has format version {found}, but this program supports version {known}", path.display())]
    Version { path: PathBuf, found: u32, known: u32 },
    #[error("{} is damaged: {what}", path.display())]
    Damaged { path: PathBuf, what: String },
}

impl FileError {
    /// Whether the contents of the file are lost. The data directory has the feature level, which
    /// keeps older programs out, so another version of a format is damage too.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Io { source, .. } => is_damage(source),
            Self::Kind { .. } | Self::Version { .. } | Self::Damaged { .. } => true,
        }
    }
}

/// Whether an error of a read means that the bytes are lost, as with an unreadable sector.
pub(crate) fn is_damage(error: &io::Error) -> bool {
    walrus_storage::disk::is_unreadable(error)
        || matches!(error.kind(), io::ErrorKind::InvalidData | io::ErrorKind::UnexpectedEof)
}

impl From<FileError> for io::Error {
    fn from(error: FileError) -> Self {
        match error {
            FileError::Io { ref source, .. } => Self::new(source.kind(), error),
            FileError::Kind { .. } | FileError::Version { .. } | FileError::Damaged { .. } => {
                Self::new(io::ErrorKind::InvalidData, error)
            }
        }
    }
}

/// Writes a file and replaces the old one durably.
pub(crate) fn replace(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    name: &str,
    kind: Kind,
    body: &[&[u8]],
) -> io::Result<()> {
    let length: usize = body.iter().map(|part| part.len()).sum();
    let mut bytes = Vec::with_capacity(HEAD_BYTES + length);
    bytes.extend(kind.magic);
    bytes.extend(kind.version.to_le_bytes());
    bytes.extend((length as u64).to_le_bytes());
    bytes.extend([0; 4]);
    for part in body {
        bytes.extend_from_slice(part);
    }
    let crc = checksum(&bytes);
    bytes[CRC_AT..HEAD_BYTES].copy_from_slice(&crc.to_le_bytes());

    let beside = dir.join(format!("{name}.new"));
    let file = disk.open(&beside, OpenMode::Create)?;
    file.set_len_bytes(0)?;
    file.write_at(&bytes, 0)?;
    file.sync()?;
    drop(file);
    disk.rename(&beside, &dir.join(name))?;
    disk.sync_dir(dir)
}

/// The body of a file, or `None` if it does not exist.
pub(crate) fn read(
    disk: &Arc<dyn Disk>,
    path: &Path,
    kind: Kind,
) -> Result<Option<Bytes>, FileError> {
    let at = |source| FileError::Io { path: path.into(), source };
    let file = match disk.open(path, OpenMode::Read) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(at(error)),
    };
    let damaged = |what: String| FileError::Damaged { path: path.into(), what };
    let length = file.len_bytes().map_err(at)?;
    let Ok(length) = usize::try_from(length) else {
        return Err(damaged(format!("its size is {length} bytes")));
    };
    let mut bytes = vec![0; length];
    let found = file.read_at(&mut bytes, 0).map_err(at)?;
    bytes.truncate(found);
    check(&bytes, kind, path)?;
    Ok(Some(Bytes::from(bytes).slice(HEAD_BYTES..)))
}

fn check(bytes: &[u8], kind: Kind, path: &Path) -> Result<(), FileError> {
    let damaged = |what: String| FileError::Damaged { path: path.into(), what };
    if bytes.len() < HEAD_BYTES {
        return Err(damaged(format!("its size is {} bytes", bytes.len())));
    }
    let (head, body) = bytes.split_at(HEAD_BYTES);
    if head[..8] != kind.magic {
        let expected = String::from_utf8_lossy(&kind.magic).trim_end().to_owned();
        return Err(FileError::Kind { path: path.into(), expected });
    }
    let version = u32_at(head, 8);
    if version != kind.version {
        let known = kind.version;
        return Err(FileError::Version { path: path.into(), found: version, known });
    }
    let length = u64::from(u32_at(head, 12)) | u64::from(u32_at(head, 16)) << 32;
    if length != body.len() as u64 {
        return Err(damaged(format!("it has {} of {length} bytes", body.len())));
    }
    let stored = u32_at(head, CRC_AT);
    let computed = checksum(bytes);
    if stored != computed {
        return Err(damaged(format!(
            "its CRC is {computed:#010x}, the header says {stored:#010x}"
        )));
    }
    Ok(())
}

/// Covers everything except the checksum field.
fn checksum(bytes: &[u8]) -> u32 {
    let mut covered = bytes[..CRC_AT].to_vec();
    covered.extend(crc32c(&bytes[HEAD_BYTES..]).to_le_bytes());
    crc32c(&covered)
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    let four = bytes[at..at + 4].try_into().expect("four bytes are four bytes");
    u32::from_le_bytes(four)
}

/// The name of a file of a series. Names sort as their numbers do.
pub(crate) fn numbered(prefix: &str, number: u64) -> String {
    format!("{prefix}{number:020}")
}

/// The files of a series with their numbers, in order.
pub(crate) fn series(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    prefix: &str,
) -> io::Result<BTreeMap<u64, PathBuf>> {
    let of = |name: String| Some((name.strip_prefix(prefix)?.parse().ok()?, dir.join(name)));
    Ok(disk.list(dir)?.into_iter().filter_map(|entry| of(entry.name)).collect())
}

/// Runs disk access on a thread for blocking work.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match spawn_blocking(work).await {
        Ok(result) => result,
        Err(error) => Err(io::Error::other(error)),
    }
}
