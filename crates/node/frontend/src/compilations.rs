//! Limits the work of a node that parses schemas, because a large schema takes much memory for that.
//!
//! Requests to the registry, plans and links share one queue. Validation parses one schema at a
//! time by itself (`validation/cache.rs`), so that no producer waits behind a long import.

use tokio::{sync::Semaphore, task::JoinError};
use walrus_host::{PerProcess, spawn_blocking};

const RUNNING_MAX: usize = 2;
/// The number of jobs that run or wait. Further ones are rejected.
const ADMITTED_MAX: usize = 1_024;

static QUEUE: PerProcess<Queue> = PerProcess::new(|| Queue::new(RUNNING_MAX, ADMITTED_MAX));

/// Why a job has no result.
#[derive(Debug, thiserror::Error)]
pub enum NotCompiled {
    /// The job has not begun, and can be tried again.
    #[error("too many requests about schemas wait at this node; try again, or use another node")]
    Busy,
    #[error("the work on a schema has failed: {0}")]
    Failed(#[from] JoinError),
}

/// Runs `job` on a thread that may block, when it has its turn.
///
/// # Errors
/// The queue is full, or the job has panicked.
pub async fn run<T: Send + 'static>(
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, NotCompiled> {
    QUEUE.run(job).await
}

struct Queue {
    running: Semaphore,
    admitted: Semaphore,
}

impl Queue {
    const fn new(running_max: usize, admitted_max: usize) -> Self {
        Self {
            running: Semaphore::const_new(running_max),
            admitted: Semaphore::const_new(admitted_max),
        }
    }

    async fn run<T: Send + 'static>(
        &'static self,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, NotCompiled> {
        let admission = self.admitted.try_acquire().map_err(|_full| NotCompiled::Busy)?;
        let turn = self.running.acquire().await;
        // The thread has the permits, because it continues if the caller goes away.
        let result = spawn_blocking(move || {
            let _permits = (admission, turn);
            job()
        });
        Ok(result.await?)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use futures::FutureExt as _;

    use super::*;

    #[tokio::test]
    async fn a_job_keeps_its_turn_without_its_caller_and_a_full_queue_rejects() {
        static SMALL: Queue = Queue::new(1, 2);
        let (release, released) = sync_channel::<()>(1);
        assert!(SMALL.run(move || released.recv()).now_or_never().is_none());
        assert_eq!(SMALL.running.available_permits(), 0);

        let mut waiting = Box::pin(SMALL.run(|| 7));
        assert!(waiting.as_mut().now_or_never().is_none());
        assert!(matches!(SMALL.run(|| 8).await, Err(NotCompiled::Busy)));

        release.send(()).unwrap();
        assert_eq!(waiting.await.unwrap(), 7);
        assert_eq!(SMALL.run(|| 9).await.unwrap(), 9);
    }
}
