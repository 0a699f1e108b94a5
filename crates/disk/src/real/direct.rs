//! Group writes without io_uring: pwrite past the page cache, then one fdatasync for all.
//!
//! Where the file system refuses O_DIRECT, writes go through the page cache and are as durable
//! after the flush.

use std::{
    fs::{File, OpenOptions},
    io,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rustix::{fs::fdatasync, io::Errno};

use super::{descriptors::when_free, open_direct};
use crate::{ALIGN_BYTES, AlignedBuffer, GroupWriter, GroupWritten, WakeFlag, Waker};

/// Opens for direct writes, or for ordinary ones where the file system refuses O_DIRECT.
pub(super) fn open(path: &Path) -> io::Result<File> {
    let refusal = Some(Errno::INVAL.raw_os_error());
    let direct = open_direct(path).and_then(|file| {
        // Some file systems accept the flag and fail at the first read.
        file.read_at(&mut AlignedBuffer::zeroed(ALIGN_BYTES), 0)?;
        Ok(file)
    });
    match direct {
        Err(refused) if refused.raw_os_error() == refusal => {
            when_free(|| OpenOptions::new().read(true).write(true).open(path))
        }
        opened => opened,
    }
}

/// Writes groups with pwrite and flushes them with fdatasync.
#[derive(Debug)]
pub(super) struct DirectWriter {
    files: Vec<File>,
    written: Vec<Written>,
    wake_flag: Arc<WakeFlag>,
}

/// A group that is written and not yet flushed.
#[derive(Debug)]
struct Written {
    ticket: u64,
    file: usize,
    buffer: AlignedBuffer,
}

impl DirectWriter {
    pub(super) fn open(files: &[PathBuf]) -> io::Result<Self> {
        let mut writer = Self { files: Vec::new(), written: Vec::new(), wake_flag: Arc::default() };
        files.iter().try_for_each(|path| writer.add_file(path))?;
        Ok(writer)
    }
}

impl GroupWriter for DirectWriter {
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        self.files.push(open(path)?);
        Ok(())
    }

    fn submit(
        &mut self,
        ticket: u64,
        file: usize,
        buffer: AlignedBuffer,
        bytes: usize,
        at: u64,
    ) -> io::Result<()> {
        self.files[file].write_all_at(&buffer[..bytes], at)?;
        self.written.push(Written { ticket, file, buffer });
        Ok(())
    }

    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()> {
        if self.written.is_empty() {
            self.wake_flag.wait(at_most);
            return Ok(());
        }
        // Groups fill one file after the other, so those of one file are next to each other.
        let mut flushed: Option<(usize, Result<(), Errno>)> = None;
        for Written { ticket, file, buffer } in self.written.drain(..) {
            let result = match flushed {
                Some((of, result)) if of == file => result,
                _ => fdatasync(&self.files[file]),
            };
            flushed = Some((file, result));
            finished.push(GroupWritten { ticket, buffer, result: result.map_err(Into::into) });
        }
        Ok(())
    }

    fn waker(&self) -> Arc<dyn Waker> {
        Arc::<WakeFlag>::clone(&self.wake_flag)
    }

    fn name(&self) -> &'static str {
        "pwrite+fdatasync"
    }
}
