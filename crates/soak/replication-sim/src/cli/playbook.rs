//! `walrus-sim playbook FILE`.

use std::{
    collections::BTreeSet,
    io::{self, Write as _},
    path::PathBuf,
    process::ExitCode,
    thread,
    time::Duration,
};

use walrus_playbook::parse::{self, Variables};
use walrus_replication_sim::playbook::{
    Limit, Parameters, ProgressLine, SimulationPlan, play, search, shrink,
};

/// Time limit for leaving out faults that a failure does not need.
const SHRINK: Duration = Duration::from_secs(60);

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  walrus-sim playbook playbooks/failover.yaml --for 5m
  walrus-sim playbook playbooks/soak.yaml --leave-out --seed 1 --seeds 100
  walrus-sim playbook playbooks/failover.yaml --seed 17 --only 3,7 --trace

Exit status: 0 if all checks passed, 1 if one failed, 2 if the playbook cannot be simulated or no seed
was finished in time.")]
pub(crate) struct Arguments {
    /// The playbook
    file: PathBuf,
    /// Set a variable of the playbook
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse::assignment)]
    set: Vec<(String, String)>,
    /// The first seed; default: the one in the playbook, or a different one each time
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    /// How many seeds to simulate; without --for and --seeds, one
    #[arg(long, value_name = "N")]
    seeds: Option<u64>,
    /// How long to continue with other seeds: 90s, 5m, 1h
    #[arg(long = "for", value_name = "TIME", value_parser = time)]
    lasts: Option<Duration>,
    /// Leave out what the simulator cannot play
    #[arg(long)]
    leave_out: bool,
    /// How many seeds to simulate at the same time; default: one per core
    #[arg(long, value_name = "N")]
    threads: Option<usize>,
    /// Only these faults, by number: 3,7 or none
    #[arg(long, value_name = "NUMBERS", value_parser = numbers)]
    only: Option<Numbers>,
    /// Another seed for everything except the times of the faults
    #[arg(long, value_name = "S")]
    chance: Option<u64>,
    /// Start at this time of the playbook
    #[arg(long, value_name = "TIME", value_parser = time, default_value = "0s")]
    from: Duration,
    /// Stop at this time of the playbook
    #[arg(long, value_name = "TIME", value_parser = time)]
    until: Option<Duration>,
    /// Check only what clients see, not the invariants of the cluster
    #[arg(long)]
    as_clients: bool,
    /// Print every step; for a single seed
    #[arg(long)]
    trace: bool,
}

/// The numbers of faults.
#[derive(Debug, Clone)]
struct Numbers(BTreeSet<usize>);

fn numbers(given: &str) -> Result<Numbers, String> {
    if given == "none" {
        return Ok(Numbers(BTreeSet::new()));
    }
    let each = given.split(',').map(|number| number.trim().parse());
    let all: Result<_, _> = each.collect();
    all.map(Numbers).map_err(|_error| format!("{given:?} is not a list of numbers such as 3,7"))
}

fn time(given: &str) -> Result<Duration, String> {
    walrus_types::units::duration(given)
        .ok_or_else(|| format!("{given:?} is not a time such as 90s, 5m or 1h"))
}

impl Arguments {
    /// The parameters of one simulation.
    fn parameters(&self, seed: u64) -> Parameters {
        let only = self.only.as_ref().map(|Numbers(only)| only.clone());
        Parameters {
            seed,
            chance: self.chance,
            only,
            from: self.from,
            until: self.until,
            as_clients: self.as_clients,
        }
    }

    fn is_one(&self) -> bool {
        self.seeds.is_none() && self.lasts.is_none()
    }
}

pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    // An error means that the reader of the output has closed it.
    prepared(arguments).unwrap_or(ExitCode::FAILURE)
}

fn prepared(arguments: &Arguments) -> io::Result<ExitCode> {
    let mut errors = io::stderr().lock();
    let set: Variables = arguments.set.iter().cloned().collect();
    let playbook = match parse::load(&arguments.file, &set) {
        Ok(playbook) => playbook,
        Err(mistakes) => {
            writeln!(errors, "{mistakes}")?;
            return Ok(ExitCode::from(2));
        }
    };
    let plan = match SimulationPlan::new(&playbook, arguments.leave_out) {
        Ok(plan) => plan,
        Err(refused) => {
            writeln!(errors, "{refused}\n  next: --leave-out simulates the playbook without this")?;
            return Ok(ExitCode::from(2));
        }
    };
    for what in plan.left_out() {
        writeln!(errors, "left out: {what}")?;
    }
    drop(errors);
    let any = || u64::from(std::process::id()) * 1_000_000;
    let seed = arguments.seed.or(playbook.seed).unwrap_or_else(any);
    if arguments.is_one() { once(arguments, &plan, seed) } else { many(arguments, &plan, seed) }
}

/// Simulates one seed and prints all its faults.
fn once(arguments: &Arguments, plan: &SimulationPlan, seed: u64) -> io::Result<ExitCode> {
    let parameters = arguments.parameters(seed);
    let result = play(plan, &parameters, arguments.trace);
    let mut out = io::stdout().lock();
    write!(out, "seed {seed}\n{result}")?;
    if result.broken.is_some() {
        writeln!(
            out,
            "again: walrus-sim playbook {} {}",
            arguments.file.display(),
            parameters.flags()
        )?;
        return Ok(ExitCode::FAILURE);
    }
    writeln!(out, "all checks passed: {} records, {}", result.seen.acked, result.counts)?;
    Ok(ExitCode::SUCCESS)
}

/// Simulates one seed after another.
fn many(arguments: &Arguments, plan: &SimulationPlan, first: u64) -> io::Result<ExitCode> {
    let threads =
        arguments.threads.unwrap_or_else(|| thread::available_parallelism().map_or(1, usize::from));
    let limit = Limit {
        seeds: arguments.seeds.unwrap_or(u64::MAX),
        time: arguments.lasts.unwrap_or(Duration::MAX),
    };
    let mut out = io::stdout();
    writeln!(out, "seeds from {first} on")?;
    let first = arguments.parameters(first);
    let mut line = ProgressLine::stderr();
    let (progress, found) = search(plan, &first, limit, threads, &mut |so_far| line.show(so_far));
    line.end();
    writeln!(out, "{progress}")?;
    if found.is_none() && progress.seeds == 0 {
        writeln!(
            out,
            "no seed was finished in time, so nothing was checked\n  next: allow more time with --for"
        )?;
        return Ok(ExitCode::from(2));
    }
    let Some(found) = found else {
        writeln!(out, "all checks passed")?;
        return Ok(ExitCode::SUCCESS);
    };
    writeln!(out, "seed {} fails; looking for the faults that are needed", found.parameters.seed)?;
    let shrunk = shrink(plan, &found, SHRINK);
    write!(out, "{shrunk}")?;
    writeln!(
        out,
        "again: walrus-sim playbook {} {}",
        arguments.file.display(),
        shrunk.parameters.flags()
    )?;
    Ok(ExitCode::FAILURE)
}
