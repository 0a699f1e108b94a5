//! Ends a workload at the end of standard input, or at a signal. Lines of the input make it quiet.

use std::io::BufRead as _;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tokio::signal::unix::{SignalKind, signal};

/// Whether the workload has to end, and whether it is quiet. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct Ending(Arc<(Mutex<bool>, Condvar, AtomicBool)>);

impl Ending {
    /// Set at the end of standard input, at SIGTERM and at SIGINT.
    pub(super) fn of_this_process() -> Result<Self> {
        let ending = Self::default();
        // Both threads end with the process at the latest.
        let of_input = ending.clone();
        thread::Builder::new()
            .name("end of input".to_owned())
            .spawn(move || {
                for line in std::io::stdin().lock().split(b'\n').map_while(Result::ok) {
                    of_input.0.2.store(line == b"quiet", Ordering::Relaxed);
                }
                of_input.begin();
            })
            .context("cannot start a thread for standard input")?;
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
        let guard = runtime.enter();
        let mut terminate = signal(SignalKind::terminate())?;
        let mut interrupt = signal(SignalKind::interrupt())?;
        drop(guard);
        let of_signals = ending.clone();
        thread::Builder::new()
            .name("signals".to_owned())
            .spawn(move || {
                runtime.block_on(async {
                    tokio::select! {
                        _ = terminate.recv() => {}
                        _ = interrupt.recv() => {}
                    }
                });
                of_signals.begin();
            })
            .context("cannot start a thread for signals")?;
        Ok(ending)
    }

    fn flag(&self) -> MutexGuard<'_, bool> {
        self.0.0.lock().expect("nothing panics with the flag in hand")
    }

    pub(super) fn begin(&self) {
        *self.flag() = true;
        self.0.1.notify_all();
    }

    pub(super) fn has_begun(&self) -> bool {
        *self.flag()
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.0.2.load(Ordering::Relaxed)
    }

    /// Sleeps for `time`, or until the workload has to end.
    pub(super) fn wait(&self, time: Duration) {
        let slept = self.0.1.wait_timeout_while(self.flag(), time, |has_begun| !*has_begun);
        drop(slept.expect("nothing panics with the flag in hand"));
    }
}
