//! Reads and writes the files of a data directory, durably and with a checksum.

use std::{
    io::{self, Read as _, Write as _},
    path::Path,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use walrus_host::fs::{self, File, OpenOptions};
use walrus_storage::disk::is_unreadable;
use walrus_types::batch::crc32c;

use super::{DataDirError, FORMAT};

/// Only the list of disks is more than a few lines: it names the segments of a failed one.
const FILE_BYTES_MAX: u64 = 4 << 30;

pub(super) fn failed<'p>(
    what: &'static str,
    path: &'p Path,
) -> impl Fn(io::Error) -> DataDirError + 'p {
    move |error| DataDirError::Io { what, path: path.into(), error }
}

/// Creates a directory and its missing parents, for the owner only and durably.
pub(crate) fn make_dir(path: &Path) -> Result<(), DataDirError> {
    if fs::is_dir(path) {
        return Ok(());
    }
    let parent = path.parent().filter(|parent| *parent != Path::new("")).unwrap_or(Path::new("."));
    make_dir(parent)?;
    match fs::create_dir_with_mode(path, 0o700) {
        Ok(()) => {}
        // Another process created it at the same time. If it is not a directory, later steps fail.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && fs::is_dir(path) => {}
        Err(error) if may_be_hidden(path) => return Err(failed("open", path)(error)),
        Err(error) => return Err(DataDirError::NotCreated { path: path.into(), error }),
    }
    sync_dir(parent)
}

/// Whether this user lacks the permission to see if `path` exists.
fn may_be_hidden(path: &Path) -> bool {
    fs::try_exists(path).is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied)
}

fn sync_dir(path: &Path) -> Result<(), DataDirError> {
    fs::sync_dir(path).map_err(failed("flush the directory", path))
}

/// The contents of a file, with a checksum of their compact JSON.
#[derive(Serialize, Deserialize)]
pub(super) struct Sealed {
    pub(super) crc32c: String,
    pub(super) facts: serde_json::Value,
}

pub(super) fn checksum(facts: &serde_json::Value) -> String {
    format!("{:08x}", crc32c(facts.to_string().as_bytes()))
}

/// Replaces a file. After a crash it has the old or the new contents, never a mixture.
pub(crate) fn replace<T: Serialize>(dir: &Path, name: &str, facts: &T) -> Result<(), DataDirError> {
    let path = dir.join(name);
    let aside = dir.join(format!("{name}.tmp"));
    let facts = serde_json::to_value(facts).expect("plain structs are JSON");
    let sealed = Sealed { crc32c: checksum(&facts), facts };
    let mut text = serde_json::to_vec_pretty(&sealed).expect("JSON is text");
    text.push(b'\n');
    let write = || {
        let mut file =
            OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&aside)?;
        file.write_all(&text)?;
        file.sync_all()?;
        fs::rename(&aside, &path)
    };
    write().map_err(failed("write", &path))?;
    sync_dir(dir)
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

/// Reads a file that [`replace`] wrote, up to format `known`. `None` if there is none.
pub(crate) fn read<T: DeserializeOwned>(
    path: &Path,
    known: u32,
) -> Result<Option<T>, DataDirError> {
    let damaged = |why: String| DataDirError::Damaged { path: path.into(), why };
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if is_absent(&error) => return Ok(None),
        Err(error) => return Err(failed("read", path)(error)),
    };
    let mut text = Vec::new();
    match file.take(FILE_BYTES_MAX).read_to_end(&mut text) {
        Err(error) if is_unreadable(&error) => return Err(damaged(error.to_string())),
        read => read.map_err(failed("read", path))?,
    };
    let sealed: Sealed =
        serde_json::from_slice(&text).map_err(|error| damaged(format!("invalid JSON: {error}")))?;
    if checksum(&sealed.facts) != sealed.crc32c {
        return Err(damaged("the checksum is wrong".into()));
    }
    match sealed.facts.get("format").and_then(serde_json::Value::as_u64) {
        Some(found) if (u64::from(FORMAT)..=u64::from(known)).contains(&found) => {}
        Some(found) => return Err(DataDirError::Format { path: path.into(), found, known }),
        None => return Err(damaged("the format is missing".into())),
    }
    serde_json::from_value(sealed.facts)
        .map(Some)
        .map_err(|error| damaged(format!("a field is missing or invalid: {error}")))
}
