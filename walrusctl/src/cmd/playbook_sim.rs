//! `walrusctl playbook run --against sim`: simulates a playbook with one seed after another.

use std::{ops::ControlFlow, thread, time::Duration};

use serde::Serialize;
use walrus_admin_api::Kind;
use walrus_playbook::spec::Playbook;
use walrus_replication_sim::playbook::{
    Limit, Parameters, ProgressLine, Shrunk, SimulationPlan, search, shrink,
};

use crate::{
    cli::PlaybookRun,
    failure::{Exit, Failure},
    out::Console,
};

/// Default of `--for`.
const SEARCH: Duration = Duration::from_secs(60);
/// Time limit for finding the faults that a failure needs.
const SHRINK: Duration = Duration::from_secs(60);

/// Result of a simulation.
#[derive(Debug, Serialize)]
struct PlaybookSimulation {
    /// The first of the `seeds` that were simulated to the end.
    first_seed: u64,
    seeds: u64,
    simulated_ms: u64,
    faults: u64,
    records: u64,
    /// Steps that the simulator does not support.
    left_out: Vec<String>,
    /// The first seed that failed.
    failure: Option<SimulatedFailure>,
}

#[derive(Debug, Serialize)]
struct SimulatedFailure {
    seed: u64,
    /// Descriptions of the faults that the failure needs.
    faults: Vec<String>,
    /// The check that failed.
    what: String,
    /// Command line that repeats the failure.
    again: String,
    #[serde(skip)]
    words: String,
}

impl Kind for PlaybookSimulation {
    const KIND: &'static str = "PlaybookSimulation";
}

/// Simulates seeds from `seed` on until a check fails or the time is up. `again` returns the
/// command line for a seed.
///
/// # Errors
/// The simulator does not support a step of the playbook, or a check failed.
pub(super) fn run(
    playbook: &Playbook,
    given: &PlaybookRun,
    seed: u64,
    again: impl FnOnce(u64) -> String,
    console: &Console,
) -> Result<(), Failure> {
    let plan = SimulationPlan::new(playbook, given.leave_out).map_err(|refused| {
        let next = "skip these steps with --leave-out, or use --against local";
        Failure::new(
            Exit::Refused,
            "the simulator does not support this playbook",
            refused.what.join("; "),
        )
        .next(next)
    })?;
    let limit = match (given.seeds, given.duration) {
        (None, None) => Limit { seeds: u64::MAX, time: SEARCH },
        (seeds, time) => {
            Limit { seeds: seeds.unwrap_or(u64::MAX), time: time.unwrap_or(Duration::MAX) }
        }
    };
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let mut line = (!console.is_quiet()).then(ProgressLine::stderr);
    let first = Parameters { seed, ..Parameters::default() };
    let (progress, found) = search(&plan, &first, limit, threads, &mut |so_far| {
        line.as_mut().map_or(ControlFlow::Continue(()), |line| line.show(so_far))
    });
    if let Some(line) = line {
        line.end();
    }
    if found.is_none() && progress.seeds == 0 {
        let why = format!("no simulation finished within {} s", progress.took.as_secs());
        let next = "allow more time with --for, or set a count with --seeds";
        return Err(Failure::new(Exit::NotProven, "not proven", why).next(next));
    }
    let failure = found.map(|found| {
        let shrunk = shrink(&plan, &found, SHRINK);
        SimulatedFailure::new(&shrunk, again(found.parameters.seed))
    });
    let result = PlaybookSimulation {
        first_seed: seed,
        seeds: progress.seeds,
        simulated_ms: u64::try_from(progress.simulated.as_millis()).unwrap_or(u64::MAX),
        faults: progress.faults,
        records: progress.acked,
        left_out: plan.left_out().to_vec(),
        failure,
    };
    console.show(&result, |result| {
        let left_out = result.left_out.iter().map(|what| format!("left out: {what}\n"));
        let text = left_out.collect::<String>() + &format!("{progress}, from seed {seed} on\n");
        match &result.failure {
            None => text + "all checks passed\n",
            Some(failure) => format!("{text}{}again  {}\n", failure.words, failure.again),
        }
    })?;
    match result.failure {
        None => Ok(()),
        Some(failure) => {
            let what = format!("seed {} fails", failure.seed);
            Err(Failure::new(Exit::Failed, what, failure.what))
        }
    }
}

impl SimulatedFailure {
    fn new(shrunk: &Shrunk, again: String) -> Self {
        let happened = shrunk.result.happened.iter().map(|event| event.what.clone());
        let broken = shrunk.result.broken.as_ref().map(ToString::to_string).unwrap_or_default();
        Self {
            seed: shrunk.parameters.seed,
            faults: happened.collect(),
            what: broken.lines().next().unwrap_or_default().to_owned(),
            again,
            words: shrunk.to_string(),
        }
    }
}
