//! Group writes of the simulated disk. They complete in a seeded order.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use super::{SimDisk, SimOpenFile};
use crate::disk::{AlignedBuffer, GroupWriter, GroupWritten, OpenMode, WakeFlag, Waker};

/// Completes group writes in a seeded order.
#[derive(Debug)]
pub(super) struct SimWriter {
    disk: SimDisk,
    files: Vec<SimOpenFile>,
    depth: usize,
    in_flight: Vec<InFlight>,
    wake_flag: Arc<WakeFlag>,
}

#[derive(Debug)]
struct InFlight {
    ticket: u64,
    file: usize,
    buffer: AlignedBuffer,
    bytes: usize,
    at: u64,
    waits: u64,
}

impl SimWriter {
    pub(super) fn open(disk: SimDisk, files: &[PathBuf], depth: usize) -> io::Result<Self> {
        let files_open = Vec::new();
        let in_flight = Vec::new();
        let mut writer =
            Self { disk, files: files_open, depth, in_flight, wake_flag: Arc::default() };
        files.iter().try_for_each(|path| writer.add_file(path))?;
        Ok(writer)
    }
}

impl GroupWriter for SimWriter {
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        self.files.push(self.disk.open_file(path, OpenMode::ReadWrite)?);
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
        self.files[file].begin_group(&buffer[..bytes], at);
        let mut state = self.disk.state.lock();
        let waits_max = u64::from(state.faults.waits_max);
        let waits = state.random.below(waits_max + 1);
        self.in_flight.push(InFlight { ticket, file, buffer, bytes, at, waits });
        Ok(())
    }

    fn wait(
        &mut self,
        finished: &mut Vec<GroupWritten>,
        at_most: Option<Duration>,
    ) -> io::Result<()> {
        if self.in_flight.is_empty() {
            self.wake_flag.wait(at_most);
            return Ok(());
        }
        let mut state = self.disk.state.lock();
        for group in &mut self.in_flight {
            group.waits = group.waits.saturating_sub(1);
        }
        let ready: Vec<_> =
            (0..self.in_flight.len()).filter(|place| self.in_flight[*place].waits == 0).collect();
        if ready.is_empty() {
            return Ok(());
        }
        let place = usize::try_from(state.random.below(ready.len() as u64)).expect("it is small");
        let InFlight { ticket, file, buffer, bytes, at, .. } =
            self.in_flight.swap_remove(ready[place]);
        drop(state);
        let result = self.files[file].end_group(at, bytes as u64);
        finished.push(GroupWritten { ticket, buffer, result });
        Ok(())
    }

    fn waker(&self) -> Arc<dyn Waker> {
        Arc::<WakeFlag>::clone(&self.wake_flag)
    }

    fn name(&self) -> &'static str {
        "simulated"
    }
}
