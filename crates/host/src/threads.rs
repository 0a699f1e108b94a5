//! Runtimes, and work that may block.

use tokio::{
    runtime::Builder,
    task::{JoinHandle, JoinSet},
};

use crate::{machine::simulated, process};

/// Prepares a runtime with a thread for each core.
pub fn runtime() -> Builder {
    let mut builder = with_drivers(Builder::new_multi_thread());
    if simulated().is_some() {
        // Otherwise tokio would count the real cores.
        builder.worker_threads(process::cores());
    }
    builder
}

/// Prepares a runtime that runs on the thread that calls `block_on`.
pub fn local_runtime() -> Builder {
    with_drivers(Builder::new_current_thread())
}

fn with_drivers(mut builder: Builder) -> Builder {
    match simulated() {
        None => builder.enable_all(),
        // The driver of sockets and signals would wait in the real kernel.
        Some(_) => builder.enable_time(),
    };
    builder
}

/// Runs `work` on a thread that may block.
#[track_caller]
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    tokio::task::spawn_blocking(|| with_delays(work))
}

/// As [`spawn_blocking`], as a task of `tasks`.
#[track_caller]
pub fn spawn_blocking_in<T: Send + 'static>(
    tasks: &mut JoinSet<T>,
    work: impl FnOnce() -> T + Send + 'static,
) {
    tasks.spawn_blocking(|| with_delays(work));
}

/// On a busy machine, such work can begin late, and its result can arrive late.
fn with_delays<T>(work: impl FnOnce() -> T) -> T {
    let delay = || {
        if let Some(machine) = simulated() {
            machine.delay();
        }
    };
    delay();
    let result = work();
    delay();
    result
}
