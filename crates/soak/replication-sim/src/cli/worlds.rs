//! Simulates worlds from their seeds alone.

use std::{
    process::ExitCode,
    sync::atomic::{AtomicU64, Ordering},
    thread,
};

use walrus_replication_sim::{Counts, run as run_world};

#[derive(Debug, clap::Args)]
#[group(id = "worlds")]
pub(crate) struct Arguments {
    /// How many seeds to simulate
    #[arg(long, default_value_t = 1, value_name = "N")]
    seeds: u64,
    /// The first seed; default: a different one each time
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    /// Print every step; for a single seed
    #[arg(long)]
    trace: bool,
}

#[expect(clippy::print_stdout, reason = "this is the program's output")]
pub(crate) fn run(arguments: &Arguments) -> ExitCode {
    let Arguments { seeds, seed, trace } = *arguments;
    let first = seed.unwrap_or_else(|| u64::from(std::process::id()) * 1_000_000);
    println!("seeds {first} to {}", first + seeds.saturating_sub(1));
    let threads = if trace { 1 } else { thread::available_parallelism().map_or(1, usize::from) };
    let next = AtomicU64::new(0);
    let work = || {
        let mut passed = 0_u64;
        let mut failed = 0_u64;
        let mut counts = Counts::default();
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            if at >= seeds {
                return (passed, failed, counts);
            }
            match run_world(first + at, trace) {
                Ok(reached) => {
                    passed += 1;
                    counts.add(&reached);
                }
                Err(failure) => {
                    failed += 1;
                    println!("{failure}again: walrus-sim --seed {} --trace\n", failure.seed);
                }
            }
        }
    };
    let mut passed = 0;
    let mut failed = 0;
    let mut counts = Counts::default();
    thread::scope(|scope| {
        let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
        for worker in workers {
            let (well, ill, reached) = worker.join().expect("a failure is returned, not a panic");
            passed += well;
            failed += ill;
            counts.add(&reached);
        }
    });
    println!("{counts}");
    println!("{passed} passed, {failed} failed");
    if failed == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}
