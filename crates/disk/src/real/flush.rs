//! Makes many files or directories durable with as few flushes as the file system allows.
//!
//! One `syncfs` replaces a flush of each file, but it reports fewer errors: before Linux 5.8 it
//! hides that a file could not be written back, before 5.17 that the journal failed, and on
//! overlayfs both. So the error of each file is read afterwards, which costs no flush, and one file
//! is flushed by itself, which fails if the journal did.

use std::{
    fs::File,
    io,
    os::{
        fd::{AsFd as _, BorrowedFd},
        unix::fs::MetadataExt as _,
    },
    panic::resume_unwind,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use rustix::{
    fs::{fstat, fstatfs, syncfs},
    io::Errno,
};

use super::{descriptors::when_free, writeback};
use crate::DiskFile;

/// From this number of files on, one flush of the file system is cheaper than one for each.
const AT_ONCE_MIN: usize = 4;
/// The most threads that flush files side by side.
const SIDE_BY_SIDE_MAX: usize = 16;

/// The file systems (ext2 to ext4, XFS, Btrfs, F2FS, ZFS, tmpfs) where `syncfs` makes durable what
/// a flush of each file would. On others it may leave bytes in a server or a lower layer.
const WHOLE: [u64; 6] = [0xEF53, 0x5846_5342, 0x9123_683E, 0xF2F5_2010, 0x2FC1_2FC1, 0x0102_1994];

/// Makes the bytes of files durable.
pub(super) fn files(files: &[Arc<dyn DiskFile>]) -> io::Result<()> {
    if files.len() >= AT_ONCE_MIN
        && let Some(fds) = on_one_file_system(files)?
        && flushes_whole(fds[0])
        // If it fails, the cause may be another program's file: then each file is flushed.
        && syncfs(fds[0]).is_ok()
    {
        for fd in &fds {
            writeback::failure(*fd)?;
        }
        return files[0].sync();
    }
    for file in files {
        file.sync()?;
    }
    Ok(())
}

/// Flushes each file in a thread of its own. This is for slow disks, where starting a thread costs
/// little beside a flush.
pub fn side_by_side(files: &[Arc<dyn DiskFile>]) -> Vec<io::Result<()>> {
    let mut results = Vec::with_capacity(files.len());
    for together in files.chunks(SIDE_BY_SIDE_MAX) {
        thread::scope(|scope| {
            let mut threads = Vec::with_capacity(together.len());
            for file in together {
                let builder = thread::Builder::new().name("walrus-flush".into());
                threads.push(builder.spawn_scoped(scope, || file.sync()));
            }
            for (file, spawned) in together.iter().zip(threads) {
                results.push(match spawned {
                    Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
                    Err(_no_thread) => file.sync(),
                });
            }
        });
    }
    results
}

/// A directory that is open. It can be flushed even if it is removed in the meantime.
struct OpenDir<'a> {
    file: File,
    path: &'a Path,
    device: u64,
}

/// Makes the names in directories durable. Folders that no longer exist are skipped.
pub(super) fn dirs(dirs: &[PathBuf]) -> io::Result<()> {
    let mut first: Option<OpenDir<'_>> = None;
    let mut existing = 0;
    let mut is_one_device = true;
    for path in dirs {
        let Some(file) = open_if_there(path)? else { continue };
        existing += 1;
        let device = file.metadata()?.dev();
        match &first {
            Some(first) => is_one_device &= first.device == device,
            None => first = Some(OpenDir { file, path, device }),
        }
    }
    if let Some(OpenDir { file, path, .. }) = first
        && existing >= AT_ONCE_MIN
        && is_one_device
        && flushes_whole(file.as_fd())
        && syncfs(&file).is_ok()
    {
        return flush_dir(&file, path);
    }
    for path in dirs {
        if let Some(file) = open_if_there(path)? {
            flush_dir(&file, path)?;
        }
    }
    Ok(())
}

/// Makes the names in a directory durable. Shared directories of virtual machines cannot do this
/// (EINVAL): that is logged once and is not an error.
///
/// # Errors
/// The error of the file system; the names may or may not be durable then.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    flush_dir(&when_free(|| File::open(dir))?, dir)
}

fn flush_dir(opened: &File, dir: &Path) -> io::Result<()> {
    static WARNED: AtomicBool = AtomicBool::new(false);
    match opened.sync_all() {
        Err(refused) if refused.raw_os_error() == Some(Errno::INVAL.raw_os_error()) => {
            if !WARNED.swap(true, Ordering::Relaxed) {
                tracing::warn!(
                    dir = %dir.display(),
                    "this file system cannot flush directories: a power cut may lose files that \
                     were made shortly before; keep the data directory on a local disk"
                );
            }
            Ok(())
        }
        flushed => flushed,
    }
}

/// Opens a directory; `None` if it was removed.
fn open_if_there(dir: &Path) -> io::Result<Option<File>> {
    match when_free(|| File::open(dir)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        opened => opened.map(Some),
    }
}

fn flushes_whole(fd: BorrowedFd<'_>) -> bool {
    let Ok(file_system) = fstatfs(fd) else { return false };
    u64::try_from(file_system.f_type).is_ok_and(|kind| WHOLE.contains(&kind))
}

/// The descriptors of all files if they are on one file system, else `None`.
fn on_one_file_system(files: &[Arc<dyn DiskFile>]) -> io::Result<Option<Vec<BorrowedFd<'_>>>> {
    let mut fds = Vec::with_capacity(files.len());
    let mut first_device = None;
    for file in files {
        let Some(fd) = file.fd() else { return Ok(None) };
        let device = fstat(fd)?.st_dev;
        if *first_device.get_or_insert(device) != device {
            return Ok(None);
        }
        fds.push(fd);
    }
    Ok(Some(fds))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Folders of `/proc` cannot be flushed and return the same error as shared directories.
    #[test]
    fn a_folder_that_cannot_be_flushed_is_no_error() {
        let refused = File::open("/proc").unwrap().sync_all().unwrap_err();
        assert_eq!(refused.raw_os_error(), Some(Errno::INVAL.raw_os_error()));
        let proc: Vec<PathBuf> = ["/proc", "/proc/self", "/proc/sys", "/proc/self/fd", "/proc/1"]
            .map(PathBuf::from)
            .to_vec();
        sync_dir(&proc[0]).unwrap();
        dirs(&proc[..1]).unwrap();
        dirs(&proc).unwrap();
        assert_eq!(sync_dir(Path::new("/no/such")).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
