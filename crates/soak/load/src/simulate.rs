//! Simulates a playbook for `walrusctl playbook run --against sim`.
//!
//! The simulator contains the storage engine and the rules of replication. It is in this program,
//! which every run of a playbook needs, so that `walrusctl` does not have to compile it.

use std::{io, ops::ControlFlow, process, thread, time::Duration};

use anyhow::{Context as _, Result};
use walrus_playbook::simulation::{FailedSeed, Request, Response, Searched};
use walrus_replication_sim::playbook::{
    Limit, Parameters, ProgressLine, Shrunk, SimulationPlan, search, shrink,
};

/// Time limit for finding the faults that a failure needs.
const SHRINK_MAX: Duration = Duration::from_secs(60);

/// Reads a request from standard input, and simulates it. The process exits if that input ends
/// first, because nobody waits for the response then.
///
/// # Errors
/// The first line is not a request.
pub fn run() -> Result<Response> {
    let mut line = String::new();
    io::stdin().read_line(&mut line)?;
    let request = serde_json::from_str(&line).context(
        "standard input has no request of this version; next: use walrusctl playbook run \
         --against sim, with a walrusctl of the same version",
    )?;
    thread::spawn(|| {
        drop(io::copy(&mut io::stdin(), &mut io::sink()));
        process::exit(1)
    });
    Ok(simulate(&request))
}

fn simulate(request: &Request) -> Response {
    let plan = match SimulationPlan::new(&request.playbook, request.leave_out) {
        Ok(plan) => plan,
        Err(refused) => return Response::Unsupported(refused.what),
    };
    let limit = Limit { seeds: request.seeds_max, time: request.time_max };
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let mut line = request.shows_progress.then(ProgressLine::stderr);
    let first = Parameters { seed: request.seed, ..Parameters::default() };
    let (progress, found) = search(&plan, &first, limit, threads, &mut |so_far| {
        line.as_mut().map_or(ControlFlow::Continue(()), |line| line.show(so_far))
    });
    if let Some(line) = line {
        line.end();
    }
    Response::Searched(Searched {
        seeds: progress.seeds,
        took: progress.took,
        simulated: progress.simulated,
        faults: progress.faults,
        records: progress.acked,
        summary: progress.to_string(),
        left_out: plan.left_out().to_vec(),
        failure: found.map(|found| failed_seed(&shrink(&plan, &found, SHRINK_MAX))),
    })
}

fn failed_seed(shrunk: &Shrunk) -> FailedSeed {
    let happened = shrunk.result.happened.iter().map(|event| event.what.clone());
    let broken = shrunk.result.broken.as_ref().map(ToString::to_string).unwrap_or_default();
    FailedSeed {
        seed: shrunk.parameters.seed,
        faults: happened.collect(),
        what: broken.lines().next().unwrap_or_default().to_owned(),
        words: shrunk.to_string(),
    }
}
