//! Simulates a playbook with one seed after another until a check fails.

use std::{
    ops::ControlFlow,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use super::{Parameters, SimulationPlan, SimulationResult, play_until};

/// When a search without a failure ends, whichever comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limit {
    /// The number of seeds.
    pub seeds: u64,
    /// Real time.
    pub time: Duration,
}

/// The progress of a search.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Seeds that were simulated to the end.
    pub seeds: u64,
    /// Simulated time of all seeds.
    pub simulated: Duration,
    pub faults: u64,
    /// Acknowledged records.
    pub acked: u64,
    /// Real time.
    pub took: Duration,
}

/// The failure with the lowest seed.
#[derive(Debug, Clone)]
pub struct Found {
    /// The parameters that repeat it.
    pub parameters: Parameters,
    pub result: SimulationResult,
}

/// Simulates `first` and the seeds after it, on `threads` threads. Calls `report` after each seed and
/// at least once a second; `report` can end the search.
///
/// # Panics
/// If a thread cannot be started.
pub fn search(
    plan: &SimulationPlan,
    first: &Parameters,
    limit: Limit,
    threads: usize,
    report: &mut dyn FnMut(&Progress) -> ControlFlow<()>,
) -> (Progress, Option<Found>) {
    let began = Instant::now();
    let next = AtomicU64::new(0);
    let stop = Arc::new(AtomicBool::new(false));
    let (send, results) = mpsc::channel();
    let work = |send: mpsc::Sender<Found>| {
        while !stop.load(Ordering::Relaxed) {
            let at = next.fetch_add(1, Ordering::Relaxed);
            if at >= limit.seeds {
                return;
            }
            let parameters = Parameters { seed: first.seed.wrapping_add(at), ..first.clone() };
            let result = play_until(plan, &parameters, &stop);
            if let Some(result) = result
                && send.send(Found { parameters, result }).is_err()
            {
                return;
            }
        }
    };
    let mut progress = Progress::default();
    let mut found = None::<Found>;
    thread::scope(|scope| {
        for _ in 0..threads.max(1) {
            let send = send.clone();
            let work = &work;
            scope.spawn(move || work(send));
        }
        drop(send);
        loop {
            let result = results.recv_timeout(Duration::from_millis(500));
            progress.took = began.elapsed();
            match result {
                Ok(trial) => {
                    progress.count(&trial.result);
                    let is_lower = found
                        .as_ref()
                        .is_none_or(|found| trial.parameters.seed < found.parameters.seed);
                    if trial.result.broken.is_some() && is_lower {
                        found = Some(trial);
                    }
                }
                Err(mpsc::RecvTimeoutError::Timeout) => {}
                Err(mpsc::RecvTimeoutError::Disconnected) => break,
            }
            let is_over = found.is_some() || progress.took >= limit.time;
            if report(&progress).is_break() || is_over {
                stop.store(true, Ordering::Relaxed);
            }
        }
    });
    (progress, found)
}

impl Progress {
    fn count(&mut self, result: &SimulationResult) {
        self.seeds += 1;
        self.simulated += result.simulated;
        self.faults += u64::try_from(result.happened.len()).unwrap_or(u64::MAX);
        self.acked += result.seen.acked;
    }
}
