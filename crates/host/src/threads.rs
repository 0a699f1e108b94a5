//! Runtimes, and work that may block.

use std::time::Duration;

use tokio::{
    runtime::Builder,
    task::{JoinHandle, JoinSet},
};

use crate::{machine::simulated, process};

/// The threads of one runtime for work that may block. A failover gives each partition such work, and
/// every thread takes memory.
const BLOCKING_THREADS_MAX: usize = 128;
/// An idle one ends after this time. The threads get work in turn, so with a longer time a little
/// steady work would keep all those of a burst alive. Each of them would then keep the freed memory of
/// its largest job, because the allocator has a heap for each thread.
const BLOCKING_IDLE_MAX: Duration = Duration::from_millis(100);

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
    builder.max_blocking_threads(BLOCKING_THREADS_MAX);
    match simulated() {
        None => builder.enable_all().thread_keep_alive(BLOCKING_IDLE_MAX),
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

#[cfg(test)]
mod tests {
    use std::{
        sync::{
            Arc,
            atomic::{AtomicUsize, Ordering::SeqCst},
        },
        thread,
    };

    use super::*;

    #[test]
    fn a_burst_gets_a_limited_number_of_threads_and_steady_work_does_not_keep_them() {
        let started = Arc::new(AtomicUsize::new(0));
        let stopped = Arc::new(AtomicUsize::new(0));
        let count_in = |counter: &Arc<AtomicUsize>| {
            let counter = Arc::clone(counter);
            move || {
                counter.fetch_add(1, SeqCst);
            }
        };
        let mut builder = local_runtime();
        builder.on_thread_start(count_in(&started)).on_thread_stop(count_in(&stopped));
        let alive = || started.load(SeqCst).saturating_sub(stopped.load(SeqCst));
        builder.build().unwrap().block_on(async {
            let mut burst = JoinSet::new();
            for _ in 0..4 * BLOCKING_THREADS_MAX {
                spawn_blocking_in(&mut burst, || thread::sleep(Duration::from_millis(50)));
            }
            burst.join_all().await;
            assert!(alive() <= BLOCKING_THREADS_MAX, "{} threads", alive());
            for _ in 0..1_000 {
                if alive() <= 10 {
                    return;
                }
                spawn_blocking(|| {}).await.unwrap();
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            panic!("{} threads are left", alive());
        });
    }
}
