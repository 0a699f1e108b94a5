//! Background tasks of the replicas. None outlives the broker, and panics are logged.

use std::sync::Arc;

use futures::FutureExt as _;
use parking_lot::Mutex;
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore},
    task::JoinSet,
};
use tracing::error;
use walrus_host::spawn_blocking;

use crate::{peer::PeerError, retries::Retries};

/// Concurrent tasks that use this disk.
const TURNS: usize = 8;
/// Segments that are copied from other brokers at the same time.
const PULLS: usize = 4;
/// The same for forced seals. They have their own permits, because a pull may wait for a fenced
/// broker, and a partition has no leader until its seal ends.
const SEAL_COPIES: usize = 4;
/// Compacted segments that are read back at the same time. Each holds a turn for a whole segment,
/// and every leader may send several, so they must leave turns for seals.
const READ_BACKS: usize = TURNS / 2;

/// Tasks can be started from any thread, including the WAL thread.
#[derive(Debug)]
pub(super) struct Jobs {
    runtime: Handle,
    pub(super) retries: Retries,
    turns: Arc<Semaphore>,
    pulls: Arc<Semaphore>,
    seal_copies: Arc<Semaphore>,
    read_backs: Arc<Semaphore>,
    /// `None` after [`Jobs::stop`].
    tasks: Mutex<Option<JoinSet<()>>>,
}

impl Jobs {
    /// Tasks run in the current runtime.
    pub(super) fn start() -> Self {
        Self {
            runtime: Handle::current(),
            retries: Retries::default(),
            turns: Arc::new(Semaphore::new(TURNS)),
            pulls: Arc::new(Semaphore::new(PULLS)),
            seal_copies: Arc::new(Semaphore::new(SEAL_COPIES)),
            read_backs: Arc::new(Semaphore::new(READ_BACKS)),
            tasks: Mutex::new(Some(JoinSet::new())),
        }
    }

    /// Starts a task without blocking.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let mut tasks = self.tasks.lock();
        let Some(tasks) = tasks.as_mut() else { return };
        while let Some(ended) = tasks.try_join_next() {
            if let Err(why) = ended {
                error!(%why, "a replication task failed");
            }
        }
        tasks.spawn_on(task.boxed(), &self.runtime);
    }

    /// Waits for permission to use the disk, returned on drop.
    pub(super) async fn turn(&self) -> OwnedSemaphorePermit {
        let turn = Arc::clone(&self.turns).acquire_owned().await;
        turn.expect("nobody closes the semaphore")
    }

    /// Waits for permission to copy from other brokers, returned on drop.
    pub(super) async fn pull_turn(&self) -> OwnedSemaphorePermit {
        let turn = Arc::clone(&self.pulls).acquire_owned().await;
        turn.expect("nobody closes the semaphore")
    }

    /// Waits for permission to copy for a forced seal, returned on drop.
    pub(super) async fn seal_turn(&self) -> OwnedSemaphorePermit {
        let turn = Arc::clone(&self.seal_copies).acquire_owned().await;
        turn.expect("nobody closes the semaphore")
    }

    /// Waits for permission to read a compacted segment back, returned on drop.
    pub(super) async fn read_back_turn(&self) -> OwnedSemaphorePermit {
        let turn = Arc::clone(&self.read_backs).acquire_owned().await;
        turn.expect("nobody closes the semaphore")
    }

    /// Aborts all tasks; later ones are not started.
    pub(super) async fn stop(&self) {
        let tasks = self.tasks.lock().take();
        if let Some(mut tasks) = tasks {
            tasks.shutdown().await;
        }
    }
}

/// Runs `work` on a blocking thread.
///
/// # Errors
/// The runtime is shutting down, or `work` panicked.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PeerError> {
    spawn_blocking(work).await.map_err(PeerError::failed)
}
