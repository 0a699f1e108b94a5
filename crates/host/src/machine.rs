//! What a simulation provides in place of the real machine.
//!
//! Several nodes run in one process then. Each method answers for the node whose thread calls it.

use std::{
    fmt,
    io::{self, IoSlice},
    net::SocketAddr,
    path::Path,
    sync::{Arc, OnceLock},
    task::{Context, Poll},
    time::Duration,
};

use futures::future::BoxFuture;
use tokio::io::ReadBuf;
use walrus_disk::Disk;

/// Empty in every program but the simulation.
static SIMULATED: OnceLock<&'static dyn Machine> = OnceLock::new();

/// Replaces the real machine for the rest of the process.
///
/// # Panics
/// It was replaced before.
pub fn simulate(machine: &'static dyn Machine) {
    assert!(SIMULATED.set(machine).is_ok(), "a process has one simulation");
}

#[inline]
pub fn simulated() -> Option<&'static dyn Machine> {
    SIMULATED.get().copied()
}

/// A socket, file or signal of either kind of machine.
#[derive(Debug)]
pub(crate) enum Either<Real, Simulated> {
    Real(Real),
    Simulated(Simulated),
}

/// A simulated machine.
pub trait Machine: Send + Sync {
    /// No two processes of a simulation have the same id.
    fn process_id(&self) -> u32;

    /// Ends the calling process at once.
    fn exit(&self, status: i32) -> !;

    /// The number of SIGTERM signals that the process has received.
    fn stop_signals(&self) -> tokio::sync::watch::Receiver<u64>;

    /// The time since the machine was switched on, including its pauses.
    fn since_boot(&self) -> Duration;

    /// Another one after each power cut.
    fn boot_id(&self) -> String;

    /// Blocks the calling thread as a busy machine would, so that other work overtakes it.
    fn delay(&self);

    /// The cores that the process may use, if it has a quota.
    fn cpu_quota(&self) -> Option<f64>;

    /// The CPU time that the process has used.
    fn cpu_time(&self) -> Duration;

    /// Opens a port. Port 0 stands for any free one.
    ///
    /// # Errors
    /// The port is in use, or the address is that of another machine.
    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn Listener>>;

    /// Connects to a port. As on a real network, there may never be a response.
    fn connect(&self, to: SocketAddr) -> BoxFuture<'static, io::Result<Arc<dyn Connection>>>;

    /// The files of all disks of the machine.
    fn disk(&self) -> Arc<dyn Disk>;

    /// The file system that holds `path`.
    ///
    /// # Errors
    /// The path does not exist, or its disk has failed.
    fn file_system(&self, path: &Path) -> io::Result<FileSystem>;

    /// Locks a file until the result is dropped or the process ends. `None` means that another lock
    /// is in the way.
    fn try_lock(&self, path: &Path, lock: Lock) -> Option<Box<dyn HeldLock>>;

    /// The `Arc<dyn ObjectStore>` with the bucket of this name, for `walrus-host-bucket`.
    fn bucket(&self, name: &str) -> Box<dyn std::any::Any>;
}

/// A port that is open until this is dropped.
pub trait Listener: fmt::Debug + Send + Sync {
    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<Arc<dyn Connection>>;

    fn local_addr(&self) -> SocketAddr;
}

/// One end of a TCP connection, which is open until this is dropped.
pub trait Connection: fmt::Debug + Send + Sync {
    fn poll_read(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>>;

    /// As `poll_read`, but the bytes stay for the next read.
    fn poll_peek(
        &self,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>>;

    fn poll_write(
        &self,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>>;

    /// Closes the direction from this end to the other.
    fn shut_down(&self);

    /// Ends the connection when the other machine has been out of reach for this time.
    fn give_up_after(&self, silence: Duration);

    /// Whether the other end has closed or reset the connection, even if bytes wait to be read.
    fn is_closed(&self) -> bool;

    fn local_addr(&self) -> SocketAddr;

    fn peer_addr(&self) -> SocketAddr;
}

/// The size of a file system, and its number on the machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileSystem {
    pub device: u64,
    pub size_bytes: u64,
    /// Including the part that is reserved for root.
    pub unused_bytes: u64,
    /// What this process may use.
    pub free_bytes: u64,
}

/// The kinds of locks on a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lock {
    Shared,
    Exclusive,
}

/// A lock of [`Machine::try_lock`].
pub trait HeldLock: fmt::Debug + Send + Sync {}
