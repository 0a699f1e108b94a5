//! The group writes of a WAL. Each takes its own time, so they complete in any order.

use std::{io, path::Path, sync::Arc, time::Duration};

use parking_lot::{Condvar, Mutex};
use walrus_storage::disk::{AlignedBuffer, GroupWriter, GroupWritten, OpenMode, Waker};

use super::{drive::Access, file::OpenFile};

/// All files of a writer are on one drive.
#[derive(Debug)]
pub(super) struct Writer {
    access: Access,
    files: Vec<OpenFile>,
    depth: usize,
    /// In the order of their `due`.
    in_flight: Vec<Group>,
    wake_flag: Arc<WakeFlag>,
}

#[derive(Debug)]
struct Group {
    ticket: u64,
    file: usize,
    buffer: AlignedBuffer,
    bytes: u64,
    at: u64,
    /// When a healthy drive completes it.
    due: Duration,
}

impl Writer {
    pub(super) fn new(access: Access, depth: usize) -> Self {
        Self { access, files: Vec::new(), depth, in_flight: Vec::new(), wake_flag: Arc::default() }
    }

    /// How long to wait for the next group. `None` means that none is in flight.
    fn next_wait(&self) -> Option<Duration> {
        let group = self.in_flight.first()?;
        if self.access.check().is_err() {
            return Some(Duration::ZERO);
        }
        Some(self.access.next_wait(group.due))
    }

    /// Completes the groups that are due, and returns whether there were any.
    fn complete(&mut self, finished: &mut Vec<GroupWritten>) -> bool {
        let before = finished.len();
        while self.next_wait() == Some(Duration::ZERO) {
            let Group { ticket, file, buffer, bytes, at, .. } = self.in_flight.remove(0);
            let result = self.files[file].end_group(at, bytes);
            finished.push(GroupWritten { ticket, buffer, result });
        }
        finished.len() > before
    }
}

impl GroupWriter for Writer {
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        self.files.push(OpenFile::open(self.access.clone(), path, OpenMode::ReadWrite)?);
        Ok(())
    }

    fn replace_file(&mut self, file: usize, path: &Path) -> io::Result<()> {
        let is_idle = self.in_flight.iter().all(|group| group.file != file);
        assert!(is_idle, "file {file} is replaced while a group is written to it");
        self.files[file] = OpenFile::open(self.access.clone(), path, OpenMode::ReadWrite)?;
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
        assert!(self.in_flight.len() < self.depth, "more than {} writes at once", self.depth);
        self.files[file].begin_group(&buffer[..bytes], at)?;
        let due = self.access.timeline().now() + self.access.latency();
        let place = self.in_flight.partition_point(|group| group.due <= due);
        self.in_flight.insert(place, Group { ticket, file, buffer, bytes: bytes as u64, at, due });
        Ok(())
    }

    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()> {
        let timeline = self.access.timeline();
        let deadline = at_most.map(|time| timeline.now().saturating_add(time));
        loop {
            let left = deadline.map(|deadline| deadline.saturating_sub(timeline.now()));
            let is_woken = self.wake_flag.wait(left.into_iter().chain(self.next_wait()).min());
            let has_completed = self.complete(finished);
            let is_over = deadline.is_some_and(|deadline| timeline.now() >= deadline);
            if is_woken || has_completed || is_over {
                return Ok(());
            }
        }
    }

    fn can_overlap(&self) -> bool {
        true
    }

    fn waker(&self) -> Arc<dyn Waker> {
        Arc::<WakeFlag>::clone(&self.wake_flag)
    }

    fn name(&self) -> &'static str {
        "simulated"
    }
}

/// Ends one wait for any number of wake-ups.
#[derive(Debug, Default)]
struct WakeFlag {
    pending: Mutex<bool>,
    changed: Condvar,
}

impl WakeFlag {
    /// Waits for a wake-up, and returns whether there was one.
    fn wait(&self, at_most: Option<Duration>) -> bool {
        let mut pending = self.pending.lock();
        match at_most {
            Some(Duration::ZERO) => {}
            Some(at_most) => {
                self.changed.wait_while_for(&mut pending, |pending| !*pending, at_most);
            }
            None => self.changed.wait_while(&mut pending, |pending| !*pending),
        }
        std::mem::take(&mut *pending)
    }
}

impl Waker for WakeFlag {
    fn wake(&self) {
        *self.pending.lock() = true;
        self.changed.notify_one();
    }
}
