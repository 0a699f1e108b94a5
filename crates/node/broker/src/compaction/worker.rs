//! The thread that reads and computes for a run.

use std::{
    io,
    sync::mpsc::{SyncSender, sync_channel},
    thread,
};

use tokio::sync::oneshot;
use walrus_compaction::CompactionError;
use walrus_host::process;

use super::run::RunError;

const NICE: i32 = 10;
/// A run waits for each result before it sends the next job.
const JOBS_MAX: usize = 1;

type Job = Box<dyn FnOnce() + Send>;

/// A thread that gives way to those that serve clients. A thread of the runtime could not get its
/// priority back. It ends when this is dropped and its job is done.
pub(super) struct Worker {
    jobs: SyncSender<Job>,
}

impl Worker {
    pub(super) fn start() -> io::Result<Self> {
        let (jobs, queue) = sync_channel::<Job>(JOBS_MAX);
        thread::Builder::new().name("compaction".into()).spawn(move || {
            // If the process is nicer already, this fails and nothing is lost.
            let _lowered = process::set_niceness(NICE);
            for job in queue {
                job();
            }
        })?;
        Ok(Self { jobs })
    }

    pub(super) async fn compute<T: Send + 'static>(
        &mut self,
        work: impl FnOnce() -> Result<T, CompactionError> + Send + 'static,
    ) -> Result<T, RunError> {
        let (done, result) = oneshot::channel();
        let job: Job = Box::new(move || drop(done.send(work())));
        self.jobs.try_send(job).map_err(|_ended| RunError::Stopped)?;
        Ok(result.await.map_err(|_panicked| RunError::Stopped)??)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn all_jobs_run_on_one_thread_outside_the_runtime() {
        let mut worker = Worker::start().unwrap();
        let first = worker.compute(|| Ok(thread::current().id())).await.unwrap();
        let second = worker.compute(|| Ok(thread::current().id())).await.unwrap();
        assert_eq!(first, second);
        assert_ne!(first, thread::current().id());
    }

    #[tokio::test]
    async fn a_job_that_panics_fails_the_run_instead_of_hanging_it() {
        let mut worker = Worker::start().unwrap();
        let panicked = worker.compute::<()>(|| panic!("a job has a bug")).await;
        assert!(matches!(panicked, Err(RunError::Stopped)));
    }
}
