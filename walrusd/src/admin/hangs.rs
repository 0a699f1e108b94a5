//! Notices that the threads of the clients do not run. The admin port has threads of its own, so its
//! responses alone do not show that the node is alive.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use tokio::{
    runtime::Handle,
    time::{sleep, timeout},
};
use tracing::{error, info};

const LOOK_EVERY: Duration = Duration::from_secs(1);
/// No overload makes a task wait this long for a thread.
const HANGS_AFTER: Duration = Duration::from_secs(30);

/// Clones share the state.
#[derive(Debug, Clone, Default)]
pub(super) struct Hangs(Arc<AtomicBool>);

impl Hangs {
    /// The problem, while it lasts.
    pub(super) fn problem(&self) -> Option<String> {
        let seconds = HANGS_AFTER.as_secs();
        let describe = || format!("no thread has served clients for {seconds} s: restart the node");
        self.0.load(Relaxed).then(describe)
    }

    /// Runs until it is dropped.
    pub(super) async fn watch(self, watched: Handle) {
        loop {
            sleep(LOOK_EVERY).await;
            self.look(&watched, HANGS_AFTER).await;
        }
    }

    /// Ends when the runtime has run a task.
    async fn look(&self, watched: &Handle, patience: Duration) {
        let mut task = watched.spawn(async {});
        if timeout(patience, &mut task).await.is_ok() {
            return;
        }
        self.0.store(true, Relaxed);
        error!(next = "restart the node", "the threads that serve clients hang");
        // An error means that the runtime has ended, and the process ends with it.
        drop(task.await);
        self.0.store(false, Relaxed);
        info!("the threads that serve clients run again");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_runtime_that_runs_no_task_hangs_until_it_runs_again() {
        // This runtime runs its tasks only while a thread drives it.
        let watched = walrus_host::local_runtime().build().unwrap();
        let handle = watched.handle().clone();
        let hangs = Hangs::default();
        let drive_when_noticed = async {
            while hangs.problem().is_none() {
                tokio::task::yield_now().await;
            }
            let drive = move || watched.block_on(async { tokio::spawn(async {}).await });
            std::thread::spawn(drive).join().unwrap().unwrap();
        };
        let both = async { tokio::join!(hangs.look(&handle, Duration::ZERO), drive_when_noticed) };
        timeout(HANGS_AFTER, both).await.expect("the hang is noticed, and its end too");
        assert_eq!(hangs.problem(), None);
    }
}
