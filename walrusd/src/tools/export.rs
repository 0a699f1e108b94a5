//! `walrusd storage export`: the batches of one `.log` or `.pruned` file, with those that version
//! 0.4.0 has in kept files. It takes no lock, so the node may rename or delete any of these files meanwhile.

use std::{
    ffi::OsStr,
    fmt,
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::{Context as _, Result, bail, ensure};
use serde::Serialize;
use walrus_admin_api::printable;
use walrus_host::{fs, process};
use walrus_storage::{
    disk::{Backend, DiskFile},
    store::read_log,
};
use walrus_types::{
    Offset,
    batch::{self, BatchError, HEADER_BYTES},
    limits::BATCH_BYTES_MAX,
};

use super::{Integrity, Out, size};

/// The size of one read, unless a batch is larger.
const WINDOW_BYTES: usize = 1 << 20;
const WINDOW_BYTES_MAX: usize = BATCH_BYTES_MAX + HEADER_BYTES;
/// A batch that is not intact is read again so often, with these pauses. That outlasts the next
/// checkpoint, until which the file of an open segment may end inside a batch.
const RETRIES_MAX: u32 = 25;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Opens the file as it is now.
type Open<'a> = &'a dyn Fn() -> io::Result<Arc<dyn DiskFile>>;

/// What was written.
#[derive(Debug, Default, Serialize)]
#[serde(tag = "kind", rename = "StorageExport")]
struct Exported {
    batches: u64,
    bytes: u64,
    /// The offset after the last batch.
    end: Option<Offset>,
    /// Why the rest of the file is missing.
    damage: Option<String>,
}

/// Why bytes are not the next batch.
#[derive(Debug, thiserror::Error)]
enum Flaw {
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// The checksum of a batch does not cover its offset.
    #[error("record batch begins at offset {found} instead of {expected}")]
    Offset { found: Offset, expected: Offset },
}

pub(super) fn run(file: &Path, to: Option<&Path>, out: &mut Out<'_>) -> Result<Integrity> {
    let store = store_of(file)?;
    let open = || read_log(fs::disk(Backend::Blocking), &store, file);
    let failed = || format!("cannot export {}", file.display());
    let exported = if let Some(to) = to {
        let exported = copy_to_file(&open, to).with_context(failed)?;
        out.show(&exported)?;
        exported
    } else {
        ensure!(
            !process::is_terminal(&io::stdout()),
            "record batches are not text\n  next: name a new file with --to, or use a pipe"
        );
        copy(&open, RETRY_PAUSE, &mut *out.out).with_context(failed)?
    };
    let Some(why) = &exported.damage else { return Ok(Integrity::Intact) };
    let name = file.display().to_string();
    // If standard error is closed, the exit status remains.
    drop(writeln!(
        process::stderr(),
        "DAMAGED: only the first {} bytes of {} were exported: {why}\n  next: export another \
         replica; a file of version 0.4.0 must be in its place in the node's directory",
        exported.bytes,
        printable(&name)
    ));
    Ok(Integrity::Damaged)
}

/// The directory of the store that has the file.
fn store_of(file: &Path) -> Result<PathBuf> {
    let up = match file.extension().and_then(OsStr::to_str) {
        // `<store>/<topic>/<partition>/<name>.log`
        Some("log") => "../..",
        // `<store>/pruned/<name>.pruned`
        Some("pruned") => "..",
        _ => bail!(
            "{} is not the file of a segment\n  next: name a file that ends in .log or .pruned",
            file.display()
        ),
    };
    Ok(file.with_file_name(up))
}

/// Leaves no file after an error.
fn copy_to_file(open: Open<'_>, to: &Path) -> Result<Exported> {
    ensure!(!fs::try_exists(to)?, "{} exists already\n  next: name a new file", to.display());
    let created = fs::File::options().write(true).create(true).mode(0o600).open(to);
    let mut new = created.with_context(|| format!("cannot create {}", to.display()))?;
    let copied =
        copy(open, RETRY_PAUSE, &mut new).and_then(|exported| new.sync_all().map(|()| exported));
    if copied.is_err() {
        // The first error says more than a second one would.
        drop(fs::remove_file(to));
    }
    Ok(copied?)
}

/// Writes the batches that the file has begun so far, up to the first one that stays damaged.
fn copy(open: Open<'_>, pause: Duration, to: &mut dyn io::Write) -> io::Result<Exported> {
    let mut log = open()?;
    let length = log.len_bytes()?;
    let mut exported = Exported::default();
    let mut window = vec![0; WINDOW_BYTES];
    let mut retries = 0;
    while exported.bytes < length {
        let read = log.read_at(&mut window, exported.bytes)?;
        match exported.take_batches(&window[..read]) {
            Ok(bytes) => {
                to.write_all(&window[..bytes])?;
                retries = 0;
            }
            Err(Flaw::Batch(BatchError::Truncated { needed, .. }))
                if needed > window.len() && needed <= WINDOW_BYTES_MAX =>
            {
                window.resize(needed, 0);
            }
            // The batches of a kept file that was removed since the last `open` read as zeros.
            Err(_) if retries < RETRIES_MAX => {
                retries += 1;
                std::thread::sleep(pause);
                log = open()?;
            }
            Err(flaw) => {
                exported.damage = Some(flaw.to_string());
                break;
            }
        }
    }
    Ok(exported)
}

impl Exported {
    /// Counts the intact batches at the start of `bytes`, and returns their size. Fails if there is
    /// none.
    fn take_batches(&mut self, bytes: &[u8]) -> Result<usize, Flaw> {
        let mut taken = self.take_batch(bytes)?;
        // The next read begins with the batch that ends this loop.
        while let Ok(more) = self.take_batch(&bytes[taken..]) {
            taken += more;
        }
        Ok(taken)
    }

    fn take_batch(&mut self, bytes: &[u8]) -> Result<usize, Flaw> {
        let header = batch::check_crc(bytes)?;
        if let Some(expected) = self.end
            && header.base_offset != expected
        {
            return Err(Flaw::Offset { found: header.base_offset, expected });
        }
        self.batches += 1;
        self.bytes += header.batch_bytes as u64;
        self.end = Some(header.end());
        Ok(header.batch_bytes)
    }
}

impl fmt::Display for Exported {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "batches {}, {}", self.batches, size(self.bytes))?;
        match self.end {
            Some(end) => write!(f, ", last offset {}", end.plus(-1)),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use walrus_storage::disk::OpenMode;
    use walrus_types::Epoch;

    use super::*;

    /// The size of the first batch of [`intact`].
    const FIRST_BYTES: usize = HEADER_BYTES + 100;

    /// Three batches. The second is larger than one read.
    fn intact() -> Vec<u8> {
        let mut log = Vec::new();
        for (offset, bytes) in (7..).zip([100, 2 * WINDOW_BYTES, 100]) {
            let mut batch = batch::build(&batch::plain_header(1), &vec![1; bytes]);
            batch::set_place(&mut batch, Offset(offset), Epoch(1));
            log.extend(batch);
        }
        log
    }

    /// Exports a file that reads as `first`, and as `later` when it is opened again.
    fn export(first: &[u8], later: &[u8]) -> (Exported, Vec<u8>) {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("first"), first).unwrap();
        fs::write(folder.path().join("later"), later).unwrap();
        let name = Cell::new("first");
        let disk = fs::disk(Backend::Blocking);
        let open = || disk.open(&folder.path().join(name.replace("later")), OpenMode::Read);
        let mut written = Vec::new();
        let exported = copy(&open, Duration::ZERO, &mut written).unwrap();
        (exported, written)
    }

    /// Each has a flaw in its second batch.
    fn flawed() -> [(&'static str, Vec<u8>); 4] {
        let changed = |change: fn(&mut [u8])| {
            let mut log = intact();
            change(&mut log[FIRST_BYTES..]);
            log
        };
        [
            ("a hole up to the end", changed(|rest| rest.fill(0))),
            ("a hole inside a batch", changed(|rest| rest[4096..8192].fill(0))),
            ("another offset", changed(|rest| rest[7] ^= 1)),
            ("an end inside a batch", intact()[..FIRST_BYTES + 4096].to_vec()),
        ]
    }

    #[test]
    fn a_batch_that_is_not_intact_is_read_again_from_the_file_as_it_is_now() {
        let whole = intact();
        for (what, first) in flawed() {
            let (exported, written) = export(&first, &whole);
            assert_eq!(exported.damage, None, "{what}");
            assert!(exported.batches >= 2 && written.len() >= first.len(), "{what}");
            assert!(whole.starts_with(&written), "{what}");
        }
    }

    #[test]
    fn a_flaw_that_stays_is_reported_and_ends_the_copy() {
        for (what, log) in flawed() {
            let (exported, written) = export(&log, &log);
            assert!(exported.damage.is_some(), "{what}");
            assert_eq!(written, log[..FIRST_BYTES], "{what}");
        }
    }
}
