//! A seeded simulation of the store on a disk that fails, compared with a model.
//!
//! The WAL is one log. So after a crash the store must have the state after some prefix of all
//! operations in their order, and the prefix must have every operation whose `done` was called.
//! `model.rs` is that state, `world.rs` takes the steps and compares.
//!
//! `WALRUS_SIM_SECONDS` (8) sets how long to run, `WALRUS_SIM_SEED` runs one seed,
//! `WALRUS_SIM_TRACE` prints every step.

#![expect(clippy::print_stdout, reason = "prints the failing seed")]

mod model;
mod world;

use std::time::{Duration, Instant};

use world::World;

/// The number of steps of one seed.
const STEPS: u32 = 600;

#[test]
fn confirmed_operations_survive_and_nothing_else_is_read() {
    if let Some(seed) = env_number("WALRUS_SIM_SEED") {
        run(seed);
        return;
    }
    let seconds = env_number("WALRUS_SIM_SECONDS").unwrap_or(8);
    let begun = Instant::now();
    let first = 1 + u64::from(std::process::id()) * 1_000_000;
    let mut seeds = 0;
    let mut crashes = 0;
    while begun.elapsed() < Duration::from_secs(seconds) {
        crashes += run(first + seeds);
        seeds += 1;
    }
    println!("seeds {first} to {}: {seeds} worlds, {crashes} restarts", first + seeds - 1);
}

/// These seeds run every time.
#[test]
fn the_first_seeds_pass() {
    for seed in 1..=20 {
        run(seed);
    }
}

/// Seeds that have found a bug.
const ONCE_FAILED: [u64; 2] = [25_209_127_624, 11_092_001_971];

#[test]
fn seeds_that_have_found_a_bug_pass() {
    for seed in ONCE_FAILED {
        run(seed);
    }
}

/// Planted bugs, and the number of seeds within which each must be caught.
#[cfg(feature = "planted")]
const PLANTED: &[(&str, u64)] = &[
    ("control-record-lost", 100),
    ("released-before-flush", 300),
    ("direct-unannounced", 1000),
    ("direct-unflushed", 1000),
    ("direct-name-unflushed", 1000),
    ("announcement-released", 5000),
    ("direct-after-truncation", 1000),
];

/// Each bug runs in its own process, with the test below.
#[cfg(feature = "planted")]
#[test]
fn every_planted_bug_is_caught() {
    walrus_types::planted::assert_each_is_caught(PLANTED, "one_planted_bug_is_caught");
}

#[cfg(feature = "planted")]
#[test]
#[ignore = "run by every_planted_bug_is_caught, with a bug"]
fn one_planted_bug_is_caught() {
    let (bug, seeds_max) = walrus_types::planted::bug_and_seeds();
    let caught = (1..=seeds_max).find(|seed| std::panic::catch_unwind(|| run(*seed)).is_err());
    println!("{bug} caught by seed {}", caught.expect("caught"));
}

/// Runs one seed, and prints it if it fails.
fn run(seed: u64) -> u64 {
    struct Named(u64);
    impl Drop for Named {
        fn drop(&mut self) {
            if std::thread::panicking() {
                println!("failed: WALRUS_SIM_SEED={}", self.0);
            }
        }
    }
    let named = Named(seed);
    if std::env::var_os("WALRUS_SIM_TRACE").is_some() {
        println!("seed {seed}");
    }
    let mut world = World::new(named.0);
    for _ in 0..STEPS {
        if !world.step() {
            break;
        }
    }
    world.end()
}

fn env_number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}
