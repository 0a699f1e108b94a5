//! Threads that start runs, each on a processor of its own.
//!
//! A simulation pins itself to the processor on which it starts. Two of them could so share one
//! while another is idle. A child inherits the processor of the thread that starts it.

use std::{num::NonZeroUsize, sync::mpsc, thread};

use anyhow::{Context as _, Result, ensure};
use parking_lot::Mutex;
use rustix::thread::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};

#[derive(Debug)]
pub(crate) struct Workers {
    /// The processor of each worker.
    processors: Vec<usize>,
}

impl Workers {
    /// Without a count there is one worker for each core.
    pub(crate) fn new(count: Option<NonZeroUsize>) -> Result<Self> {
        let count = count.map_or_else(thread::available_parallelism, Ok);
        let count = count.context("cannot count the cores; give --jobs")?.get();
        ensure!(count <= CpuSet::MAX_CPU, "--jobs must be at most {}", CpuSet::MAX_CPU);
        let set = sched_getaffinity(None).context("cannot list the allowed processors")?;
        let mut allowed: Vec<usize> =
            (0..CpuSet::MAX_CPU).filter(|processor| set.is_set(*processor)).collect();
        // Searches that use only some processors should not all begin with the first one.
        let current = sched_getcpu();
        let first = allowed.iter().position(|processor| *processor == current).unwrap_or(0);
        allowed.rotate_left(first);
        Ok(Self { processors: allowed.into_iter().cycle().take(count).collect() })
    }

    pub(crate) fn count(&self) -> usize {
        self.processors.len()
    }

    /// Does all jobs, and passes each result to `take` on the calling thread as soon as it exists.
    /// An error ends the work.
    pub(crate) fn run<Job, Done: Send>(
        &self,
        jobs: impl Iterator<Item = Job> + Send,
        work: impl Fn(Job) -> Result<Done> + Sync,
        mut take: impl FnMut(Done) -> Result<()>,
    ) -> Result<()> {
        let jobs = Mutex::new(jobs.fuse());
        let next = &|| jobs.lock().next();
        let work = &work;
        thread::scope(|scope| {
            let (sender, results) = mpsc::sync_channel(0);
            for processor in &self.processors {
                let sender = sender.clone();
                let worker = move || {
                    stay_on(*processor);
                    while let Some(job) = next() {
                        if sender.send(work(job)).is_err() {
                            return;
                        }
                    }
                };
                thread::Builder::new()
                    .spawn_scoped(scope, worker)
                    .context("cannot start a worker")?;
            }
            drop(sender);
            for done in results {
                take(done?)?;
            }
            Ok(())
        })
    }
}

fn stay_on(processor: usize) {
    let mut only = CpuSet::new();
    only.set(processor);
    // If the system refuses, the runs are only slower.
    let _pinned = sched_setaffinity(None, &only);
}
