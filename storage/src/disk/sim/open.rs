//! An open file of the simulated disk.

use std::{fmt, io, path::Path, sync::Arc};

use parking_lot::Mutex;

use super::state::{Content, FileId, State, full};
use crate::{
    disk::{DiskFile, sim_file::SimFile},
    planted,
};

/// An open file of a [`SimDisk`](super::SimDisk). It stays readable after it was removed.
///
/// A simulation with a clock passes a `wait` to the methods that flush. That runs without a lock,
/// between the start of the flush and its end. Its error ends the call.
#[derive(Clone)]
pub struct SimOpenFile {
    pub(super) state: Arc<Mutex<State>>,
    pub(super) id: FileId,
}

impl SimOpenFile {
    /// As [`DiskFile::sync`]. Sectors that are first written during `wait` stay unflushed.
    ///
    /// # Errors
    /// That of `wait`, or a simulated one.
    pub fn sync_after(&self, wait: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let due = self.state.lock().file(&self.id).unflushed();
        wait()?;
        let mut state = self.state.lock();
        let fine = state.sync_is_fine();
        match &fine {
            Ok(()) => state.edit(&self.id, |file| file.flush_all(&due)),
            Err(_) => state.edit(&self.id, SimFile::forget_all),
        }
        fine
    }

    /// As [`Disk::fill`](crate::disk::Disk::fill).
    ///
    /// # Errors
    /// That of `wait`, or a simulated one.
    pub fn fill_after(
        &self,
        bytes: u64,
        zeroed: u64,
        wait: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<u64> {
        self.set_len_bytes(0)?;
        if bytes > self.state.lock().bytes_left() {
            return Err(full());
        }
        self.state.lock().edit(&self.id, |file| file.set_len(bytes));
        self.state.lock().write(&self.id, Content::Zeros(zeroed), 0)?;
        self.sync_after(wait)?;
        Ok(zeroed)
    }

    /// As [`Disk::zero`](crate::disk::Disk::zero).
    ///
    /// # Errors
    /// That of `wait`, or a simulated one.
    pub fn zero_after(
        &self,
        from: u64,
        to: u64,
        wait: impl FnOnce() -> io::Result<()>,
    ) -> io::Result<()> {
        self.state.lock().write(&self.id, Content::Zeros(to - from), from)?;
        wait()?;
        let mut state = self.state.lock();
        let fine = state.sync_is_fine();
        match &fine {
            Ok(()) => state.edit(&self.id, |file| file.flush(from, to - from)),
            Err(_) => state.edit(&self.id, |file| file.forget(from, to - from)),
        }
        fine
    }

    /// Starts a group write. From then on a power cut may keep any of its sectors.
    pub fn begin_group(&self, bytes: &[u8], at: u64) {
        let mut state = self.state.lock();
        state.edit(&self.id, |file| file.write(bytes, at));
        state.bytes_written += bytes.len() as u64;
    }

    /// Completes a group write, which makes it durable.
    ///
    /// # Errors
    /// A simulated one.
    pub fn end_group(&self, at: u64, bytes: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        let result = state.write_is_fine().and_then(|()| state.sync_is_fine());
        match &result {
            Ok(()) if planted::is("flush-skipped") => {}
            Ok(()) => state.edit(&self.id, |file| file.flush(at, bytes)),
            Err(_) => state.edit(&self.id, |file| file.forget(at, bytes)),
        }
        result
    }
}

impl DiskFile for SimOpenFile {
    fn read_at(&self, buf: &mut [u8], at: u64) -> io::Result<usize> {
        Ok(self.state.lock().file(&self.id).read(buf, at))
    }

    fn read_at_cached(&self, buf: &mut [u8], at: u64) -> io::Result<Option<usize>> {
        let mut state = self.state.lock();
        let cold = state.faults.cold_reads;
        if state.random.share(cold) {
            return Ok(None);
        }
        Ok(Some(state.file(&self.id).read(buf, at)))
    }

    fn write_at(&self, buf: &[u8], at: u64) -> io::Result<()> {
        self.state.lock().write(&self.id, Content::Bytes(buf), at)
    }

    fn sync(&self) -> io::Result<()> {
        self.sync_after(|| Ok(()))
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.state.lock().file(&self.id).len_bytes())
    }

    fn set_len_bytes(&self, bytes: u64) -> io::Result<()> {
        self.state.lock().edit(&self.id, |file| file.set_len_sparse(bytes));
        Ok(())
    }

    fn is_at(&self, path: &Path) -> io::Result<bool> {
        Ok(self.state.lock().names().get(path) == Some(&self.id))
    }
}

impl fmt::Debug for SimOpenFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimOpenFile").field("id", &self.id).finish_non_exhaustive()
    }
}
