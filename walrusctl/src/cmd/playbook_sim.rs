//! `walrusctl playbook run --against sim`: simulates a playbook with one seed after another.

use std::{
    io::{self, Write as _},
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use serde::Serialize;
use walrus_admin_api::Kind;
use walrus_playbook::{
    simulation::{FailedSeed, Request, Response},
    spec::Playbook,
};
use walrus_runner::programs;

use crate::{
    cli::PlaybookRun,
    failure::{Exit, Failure},
    out::Console,
};

/// Default of `--for`.
const SEARCH: Duration = Duration::from_secs(60);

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
    playbook: Playbook,
    given: &PlaybookRun,
    seed: u64,
    again: impl FnOnce(u64) -> String,
    console: &Console,
) -> Result<(), Failure> {
    let unlimited = if given.seeds.is_some() { Duration::MAX } else { SEARCH };
    let request = Request {
        playbook,
        leave_out: given.leave_out,
        seed,
        seeds_max: given.seeds.unwrap_or(u64::MAX),
        time_max: given.duration.unwrap_or(unlimited),
        shows_progress: !console.is_quiet(),
    };
    let program = programs::find("walrus-load")?;
    let response = ask(&program, &request).map_err(|why| {
        let what = format!("{} has not simulated the playbook", program.display());
        Failure::new(Exit::Failed, what, why)
            .next("use the walrus-load of this walrusctl's version")
    })?;
    let searched = match response {
        Response::Searched(searched) => searched,
        Response::Unsupported(steps) => {
            let what = "the simulator does not support this playbook";
            let next = "skip these steps with --leave-out, or use --against local";
            return Err(Failure::new(Exit::Refused, what, steps.join("; ")).next(next));
        }
    };
    if searched.failure.is_none() && searched.seeds == 0 {
        let why = format!("no simulation finished within {} s", searched.took.as_secs());
        let next = "allow more time with --for, or set a count with --seeds";
        return Err(Failure::new(Exit::NotProven, "not proven", why).next(next));
    }
    let failure = searched.failure.map(|FailedSeed { seed, faults, what, words }| {
        SimulatedFailure { seed, faults, what, again: again(seed), words }
    });
    let summary = searched.summary;
    let result = PlaybookSimulation {
        first_seed: seed,
        seeds: searched.seeds,
        simulated_ms: u64::try_from(searched.simulated.as_millis()).unwrap_or(u64::MAX),
        faults: searched.faults,
        records: searched.records,
        left_out: searched.left_out,
        failure,
    };
    console.show(&result, |result| {
        let left_out = result.left_out.iter().map(|what| format!("left out: {what}\n"));
        let text = left_out.collect::<String>() + &format!("{summary}, from seed {seed} on\n");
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

/// Runs the simulator in `program`, whose progress and errors go to this standard error.
fn ask(program: &Path, request: &Request) -> io::Result<Response> {
    let mut command = Command::new(program);
    let mut child = command.arg("simulate").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    // The simulator stops when this pipe is closed, so it does not outlive this process.
    let mut input = child.stdin.take().expect("it is piped");
    let sent = writeln!(input, "{}", serde_json::to_string(request)?);
    let output = child.wait_with_output()?;
    if !output.status.success() {
        return Err(io::Error::other(format!("it has ended with {}", output.status)));
    }
    sent?;
    Ok(serde_json::from_slice(&output.stdout)?)
}
