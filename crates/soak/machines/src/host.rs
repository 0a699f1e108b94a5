//! Answers the calls of `walrus-host` for the machine of the calling thread.

use std::{any::Any, io, net::SocketAddr, path::Path, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use object_store::ObjectStore;
use tokio::sync::watch;
use walrus_host::machine::{Connection, FileSystem, HeldLock, Listener, Lock, Machine};
use walrus_storage::disk::Disk;

use crate::{Process, cpu::time_of, network, schedule::Schedule, threads::Thread};

pub(crate) struct CallersMachine;

fn thread() -> &'static Thread {
    Thread::current().expect("only threads of the simulation use its machines")
}

fn process() -> &'static Process {
    &thread().process
}

impl Machine for CallersMachine {
    fn process_id(&self) -> u32 {
        u32::try_from(process().id().0).expect("each process has a thread, so there are few")
    }

    fn exit(&self, status: i32) -> ! {
        process().exit(status)
    }

    fn stop_signals(&self) -> watch::Receiver<u64> {
        process().stop_signals()
    }

    fn since_boot(&self) -> Duration {
        process().machine().since_boot()
    }

    fn boot_id(&self) -> String {
        process().machine().boot_id()
    }

    fn delay(&self) {
        thread().sleep(process().world().threads.plan(Schedule::busy_time));
    }

    fn cpu_quota(&self) -> Option<f64> {
        process().quota_cores()
    }

    fn cpu_time(&self) -> Duration {
        time_of(process().work())
    }

    fn listen(&self, address: SocketAddr) -> io::Result<Box<dyn Listener>> {
        network::listen(process(), address)
    }

    fn connect(&self, to: SocketAddr) -> BoxFuture<'static, io::Result<Arc<dyn Connection>>> {
        Box::pin(network::connect(process(), to))
    }

    fn disk(&self) -> Arc<dyn Disk> {
        Arc::clone(process().machine().mounts()) as Arc<dyn Disk>
    }

    fn file_system(&self, path: &Path) -> io::Result<FileSystem> {
        process().machine().mounts().file_system(path)
    }

    fn try_lock(&self, path: &Path, lock: Lock) -> Option<Box<dyn HeldLock>> {
        process().machine().try_lock(path, lock, process().id())
    }

    fn bucket(&self, name: &str) -> Box<dyn Any> {
        let store: Arc<dyn ObjectStore> = process().world().bucket(name).store();
        Box::new(store)
    }
}
