//! A machine: its address, wall clock, drives and power.

use std::{
    fmt,
    net::IpAddr,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use walrus_host::machine::{HeldLock, Lock};

use crate::{
    Drive, Process, World,
    disks::Mounts,
    schedule::{ProcessId, Starvation},
};

/// A simulated machine. Clones share it.
#[derive(Clone)]
pub struct Machine(Arc<Inner>);

struct Inner {
    world: &'static World,
    name: String,
    address: IpAddr,
    clock_ahead_ms: AtomicI64,
    mounts: Arc<Mounts>,
    boot: Mutex<Boot>,
}

/// What a power cut ends.
#[derive(Default)]
struct Boot {
    number: u64,
    at: Duration,
    processes: Vec<Process>,
    locks: Vec<FileLock>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct FileLock {
    path: PathBuf,
    kind: Lock,
    owner: ProcessId,
}

impl Machine {
    pub(crate) fn new(world: &'static World, name: &str, address: IpAddr) -> Self {
        Self(Arc::new(Inner {
            world,
            name: name.to_owned(),
            address,
            clock_ahead_ms: AtomicI64::new(0),
            mounts: Arc::new(Mounts::new(world.timeline)),
            boot: Mutex::default(),
        }))
    }

    pub fn name(&self) -> &str {
        &self.0.name
    }

    pub fn address(&self) -> IpAddr {
        self.0.address
    }

    pub(crate) fn world(&self) -> &'static World {
        self.0.world
    }

    pub(crate) fn mounts(&self) -> &Arc<Mounts> {
        &self.0.mounts
    }

    /// Mounts a new, empty drive. One that was at this path is lost with its files.
    pub fn mount(&self, path: &Path, size_bytes: u64) -> Arc<Drive> {
        self.0.mounts.mount(path, size_bytes, self.world().new_random())
    }

    /// The drive that is mounted at this path.
    pub fn drive(&self, path: &Path) -> Option<Arc<Drive>> {
        self.0.mounts.drive(path)
    }

    /// Starts a process, which ends with the status that `main` returns, or with 101 if it panics. A
    /// machine without power is switched on first.
    pub fn start(&self, main: impl FnOnce() -> i32 + Send + 'static) -> Process {
        self.switch_on();
        let process = Process::new(self.clone());
        self.0.boot.lock().processes.push(process.clone());
        process.run(main);
        process
    }

    /// Ends all processes without closing their connections. The drives lose, keep or tear what was
    /// not flushed. The machine answers no packet until it is switched on.
    pub fn cut_power(&self) {
        let network = &self.world().network;
        network.switch_off(self.address());
        let processes = std::mem::take(&mut self.0.boot.lock().processes);
        for process in processes {
            process.kill();
        }
        self.0.mounts.cut_power();
    }

    /// Boots the machine, unless it runs.
    pub fn switch_on(&self) {
        if self.world().network.switch_on(self.address()) {
            let mut boot = self.0.boot.lock();
            boot.number += 1;
            boot.at = self.world().now();
        }
    }

    /// For the time `lasts`, one thread of each process often loses its processor for up to
    /// `stall_max`, as on a busy machine. `position` counts the threads of a process from 0, in the
    /// order of their starts.
    pub fn starve(&self, position: usize, stall_max: Duration, lasts: Duration) {
        let until = self.world().now().saturating_add(lasts);
        let starvation = Starvation { machine: self.address(), position, stall_max, until };
        self.world().threads.plan(|schedule| schedule.starve(starvation));
    }

    /// Sets the wall clock ahead of the correct time, or with a negative number behind it.
    pub fn set_clock_ahead_ms(&self, ahead_ms: i64) {
        self.0.clock_ahead_ms.store(ahead_ms, Ordering::Relaxed);
    }

    /// The time since 1970 by the wall clock.
    pub(crate) fn wall_clock(&self) -> Duration {
        let correct = self.world().timeline.wall_clock();
        let ahead_ms = self.0.clock_ahead_ms.load(Ordering::Relaxed);
        let error = Duration::from_millis(ahead_ms.unsigned_abs());
        if ahead_ms < 0 { correct.saturating_sub(error) } else { correct + error }
    }

    pub(crate) fn since_boot(&self) -> Duration {
        self.world().now().saturating_sub(self.0.boot.lock().at)
    }

    pub(crate) fn boot_id(&self) -> String {
        format!("{}-boot-{}", self.name(), self.0.boot.lock().number)
    }

    pub(crate) fn try_lock(
        &self,
        path: &Path,
        kind: Lock,
        owner: ProcessId,
    ) -> Option<Box<dyn HeldLock>> {
        let locks = &mut self.0.boot.lock().locks;
        let is_in_the_way = |held: &FileLock| {
            held.path == path && (held.kind == Lock::Exclusive || kind == Lock::Exclusive)
        };
        if locks.iter().any(is_in_the_way) {
            return None;
        }
        let lock = FileLock { path: path.to_owned(), kind, owner };
        locks.push(lock.clone());
        Some(Box::new(Locked { machine: self.clone(), lock }))
    }

    /// Releases the locks of a process that has ended.
    pub(crate) fn forget(&self, ended: ProcessId) {
        let mut boot = self.0.boot.lock();
        boot.locks.retain(|lock| lock.owner != ended);
        boot.processes.retain(|process| process.id() != ended);
    }
}

impl fmt::Debug for Machine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[derive(Debug)]
struct Locked {
    machine: Machine,
    lock: FileLock,
}

impl HeldLock for Locked {}

impl Drop for Locked {
    fn drop(&mut self) {
        let locks = &mut self.machine.0.boot.lock().locks;
        if let Some(at) = locks.iter().position(|held| *held == self.lock) {
            locks.remove(at);
        }
    }
}
