//! The command line: `run`, `show`, `search` and `planted`.

use std::{
    io::{self, Write as _},
    num::NonZeroUsize,
    ops::RangeInclusive,
    path::PathBuf,
    process::ExitCode,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context as _, Result};
use clap::{ArgGroup, Args, Parser, Subcommand};
use tracing_subscriber::filter::Targets;
use walrus_types::{chance::Chance, units};

use crate::{
    course, logs,
    outcome::Failure,
    search::{
        Search, Shrinking, Source, Work, Workers, child, file, interrupt, note,
        planted::{self, Bug},
        report,
    },
};

const EXAMPLES: &str = "\
Examples:
  walrus-simulation run --seed 7                    run one seed
  walrus-simulation run --seed 7 --logs debug       the same run, with the logs of all nodes
  walrus-simulation show --seed 7 > seven.yaml      write its scenario, to edit it
  walrus-simulation run seven.yaml                  run a scenario file
  walrus-simulation search --for 10m                try new seeds on all cores
  walrus-simulation search --for 10m --damage       the same with damaged files only
  walrus-simulation search --seeds 1..100 --twice   check that each seed repeats
  walrus-simulation search scenarios/               run every scenario of a directory
  walrus-simulation planted                         check that each planted bug is found

Exit codes:
  0    every run has passed
  1    a rule is broken, or a planted bug is not found
  2    the command line or a file is wrong, or this program has failed
  130  Ctrl-C or SIGTERM has ended `search` before any run failed";

/// Random first seeds are below this, so that they are short enough to type.
const FIRST_SEED_END: u64 = 1_000_000_000_000;

/// Run clusters of real nodes on simulated machines, under faults that a seed decides
#[derive(Debug, Parser)]
#[command(name = "walrus-simulation", version, after_help = EXAMPLES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run one seed or one scenario file
    #[command(after_help = EXAMPLES)]
    Run(RunArgs),
    /// Print the scenario of a seed as YAML
    Show {
        /// The seed that draws the scenario
        #[arg(long)]
        seed: u64,
        /// Let seeds draw only damage to files, of every kind
        #[arg(long)]
        damage: bool,
    },
    /// Run many seeds or scenario files, each in a process of its own
    #[command(after_help = EXAMPLES)]
    Search(SearchArgs),
    /// Search for each planted bug; needs a build with the feature `planted`
    Planted(PlantedArgs),
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("source").required(true).args(["seed", "file"])))]
struct RunArgs {
    /// The seed that draws the scenario
    #[arg(long)]
    seed: Option<u64>,
    /// Let seeds draw only damage to files, of every kind
    #[arg(long, conflicts_with = "file")]
    damage: bool,
    /// A scenario file, as `show` prints it
    file: Option<PathBuf>,
    /// Print the logs of all machines; without a filter: info,openraft=error
    #[arg(long, value_name = "FILTER", num_args = 0..=1)]
    #[arg(default_missing_value = "info,openraft=error", value_parser = logs::filter)]
    logs: Option<Targets>,
    /// Print the outcome as JSON in the last line
    #[arg(long)]
    json: bool,
    /// End when the parent, which has this process id, ends
    #[arg(long, hide = true)]
    parent: Option<i32>,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("work").required(true).args(["time", "seeds", "files"])))]
struct SearchArgs {
    /// Start new seeds for this time, such as 10m
    #[arg(long = "for", value_name = "TIME", value_parser = time)]
    time: Option<Duration>,
    /// Run these seeds, including the last one
    #[arg(long, value_name = "FIRST..LAST", value_parser = seeds)]
    seeds: Option<RangeInclusive<u64>>,
    /// Scenario files, or directories of them
    files: Vec<PathBuf>,
    /// Begin --for with this seed instead of a random one
    #[arg(long, value_name = "SEED", conflicts_with_all = ["seeds", "files"])]
    first: Option<u64>,
    /// Let seeds draw only damage to files, of every kind
    #[arg(long, conflicts_with = "files")]
    damage: bool,
    /// Run everything in two processes, and compare the outcomes
    #[arg(long)]
    twice: bool,
    /// Continue after a failure, and print one line for each
    #[arg(long)]
    keep_going: bool,
    #[command(flatten)]
    common: CommonArgs,
}

#[derive(Debug, Args)]
struct PlantedArgs {
    /// The names of the bugs [default: all]
    #[arg(value_name = "BUG", value_parser = Bug::named)]
    bugs: Vec<Bug>,
    /// Start new seeds for this time for each bug
    #[arg(long = "for", value_name = "TIME", value_parser = time, default_value = "10m")]
    time: Duration,
    /// Only print the bugs with their effects
    #[arg(long)]
    list: bool,
    /// The number of runs at a time [default: one for each core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
}

#[derive(Debug, Args)]
struct CommonArgs {
    /// The number of runs at a time [default: one for each core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Do not look for a smaller scenario with the same failure
    #[arg(long)]
    no_shrink: bool,
    /// The most runs that shrinking may take
    #[arg(long, value_name = "N", default_value_t = 60)]
    shrink_runs: usize,
    /// The directory for shrunken scenarios
    #[arg(long, value_name = "DIR", default_value = "target/simulation-failures")]
    keep: PathBuf,
}

#[derive(Debug, Clone, Copy)]
enum CommandOutcome {
    Passed,
    Failed,
    Interrupted,
}

pub(crate) fn main() -> ExitCode {
    let verdict = match Cli::parse().command {
        Command::Run(args) => run(args),
        Command::Show { seed, damage } => show(&Source::of_seed(seed, damage)),
        Command::Search(args) => search(&args),
        Command::Planted(args) => find_planted(args),
    };
    match verdict {
        Ok(CommandOutcome::Passed) => ExitCode::SUCCESS,
        Ok(CommandOutcome::Failed) => ExitCode::from(1),
        Ok(CommandOutcome::Interrupted) => ExitCode::from(130),
        Err(error) => {
            // A reader such as `head` closes the pipe on purpose.
            let kind = error.downcast_ref::<io::Error>().map(io::Error::kind);
            if kind != Some(io::ErrorKind::BrokenPipe) {
                note(&format!("error: {error:#}"));
            }
            ExitCode::from(2)
        }
    }
}

fn run(args: RunArgs) -> Result<CommandOutcome> {
    planted::check_variable()?;
    if let Some(parent) = args.parent {
        child::end_with(parent)?;
    }
    let source = args.seed.map(|seed| Source::of_seed(seed, args.damage));
    let source = source.or(args.file.map(Source::File));
    let source = source.context("give --seed or a scenario file")?;
    let scenario = source.scenario()?;
    if let Source::File(path) = &source {
        file::check_configs(path, &scenario)?;
    }
    print(&report::scenario(&scenario))?;
    if let Some(filter) = args.logs {
        logs::print(filter);
    }
    let seed = scenario.seed;
    let outcome = course::play(scenario).with_rare_branches();
    print(&report::outcome(&outcome))?;
    if let Some(failure) = &outcome.failure {
        print(&report::failure(&source, failure))?;
        shrink(&source, failure, &args.common)?;
    }
    if args.json {
        print(&serde_json::to_string(&outcome)?)?;
    } else {
        print(&report::verdict(seed, &outcome))?;
    }
    Ok(if outcome.failure.is_some() { CommandOutcome::Failed } else { CommandOutcome::Passed })
}

fn show(source: &Source) -> Result<CommandOutcome> {
    print(file::to_yaml(&source.scenario()?)?.trim_end())?;
    Ok(CommandOutcome::Passed)
}

fn search(args: &SearchArgs) -> Result<CommandOutcome> {
    planted::check_variable()?;
    let work = if let Some(time) = args.time {
        Work::NewSeeds { first: args.first.unwrap_or_else(random_seed), time }
    } else if let Some(seeds) = &args.seeds {
        Work::Seeds(seeds.clone())
    } else {
        Work::Files(file::find(&args.files)?)
    };
    let workers = Workers::new(args.common.jobs)?;
    interrupt::catch()?;
    print(&format!("running {work}, {} at a time", workers.count()))?;
    let search =
        Search { work, only_damage: args.damage, twice: args.twice, keep_going: args.keep_going };
    let totals = search.run(&workers, |source, failure| {
        let describe = if args.keep_going { report::failure_line } else { report::failure };
        print(&describe(source, failure))
    })?;
    print(&totals.report())?;
    if let Some(first) = &totals.first_failed {
        shrink(&first.source, &first.failure, &args.common)?;
    }
    print(&totals.verdict())?;
    if totals.first_failed.is_some() {
        return Ok(CommandOutcome::Failed);
    }
    Ok(if totals.is_interrupted { CommandOutcome::Interrupted } else { CommandOutcome::Passed })
}

fn find_planted(args: PlantedArgs) -> Result<CommandOutcome> {
    let bugs = if args.bugs.is_empty() { Bug::all().collect() } else { args.bugs };
    if args.list {
        for Bug { name, effect } in bugs {
            print(&format!("{name}: {effect}"))?;
        }
        return Ok(CommandOutcome::Passed);
    }
    planted::check_search()?;
    let workers = Workers::new(args.jobs)?;
    let mut missed = Vec::new();
    for bug in &bugs {
        let hunt = bug.hunt(&workers, args.time)?;
        print(&format!("{}: {hunt}", bug.name))?;
        if !hunt.is_found() {
            missed.push(bug.name);
        }
    }
    let found = format!("{} of {} planted bugs are found", bugs.len() - missed.len(), bugs.len());
    if missed.is_empty() {
        print(&format!("passed: {found}"))?;
        return Ok(CommandOutcome::Passed);
    }
    print(&format!("FAILED: {found}; not found: {}", missed.join(", ")))?;
    Ok(CommandOutcome::Failed)
}

/// Shrinks a failed scenario and prints the result. The failure stands even if shrinking fails.
fn shrink(source: &Source, failure: &Failure, args: &CommonArgs) -> Result<()> {
    if args.no_shrink {
        return Ok(());
    }
    let shrinking = Shrinking { source, failure, runs_max: args.shrink_runs, keep: &args.keep };
    match Workers::new(args.jobs).and_then(|workers| shrinking.run(&workers)) {
        Ok(text) => print(&text)?,
        Err(error) => note(&format!("cannot shrink {source}: {error:#}")),
    }
    Ok(())
}

/// Locks standard output only for one text, because the simulated threads write their logs to it.
fn print(text: &str) -> Result<()> {
    writeln!(io::stdout(), "{text}").context("cannot write to standard output")
}

fn random_seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Chance::seeded((now.as_secs() << 30) | u64::from(now.subsec_nanos())).below(FIRST_SEED_END)
}

fn time(given: &str) -> Result<Duration, String> {
    let time = units::duration(given).filter(|time| !time.is_zero());
    time.ok_or_else(|| "give a time above zero with a unit, such as 90s, 10m or 2h".to_owned())
}

fn seeds(given: &str) -> Result<RangeInclusive<u64>, String> {
    let (first, last) = given.split_once("..").unwrap_or((given, given));
    match (units::whole(first), units::whole(last.strip_prefix('=').unwrap_or(last))) {
        (Some(first), Some(last)) if first <= last => Ok(first..=last),
        _ => Err("give the lowest and the highest seed, such as 1..100".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_flags_do_not_contradict_each_other() {
        Cli::command().debug_assert();
    }

    #[test]
    fn a_range_of_seeds_includes_its_last_and_is_never_empty() {
        assert_eq!(seeds("1..100"), Ok(1..=100));
        assert_eq!(seeds("1..=100"), Ok(1..=100));
        assert_eq!(seeds("7"), Ok(7..=7));
        for wrong in ["", "..", "5..", "9..1", "-1..3", "a..b"] {
            assert!(seeds(wrong).is_err(), "{wrong}");
        }
    }
}
