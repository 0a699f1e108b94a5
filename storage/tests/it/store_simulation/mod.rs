//! A seeded simulation of the store on a disk that fails, compared with a model.
//!
//! The WAL is one log. So after a crash the store must have the state after some prefix of all
//! operations in their order, and the prefix must have every operation whose `done` was called.
//! `model.rs` is that state, `world.rs` takes the steps and compares.
//!
//! `WALRUS_SIM_SECONDS` adds random seeds, `WALRUS_SIM_SEED` runs one seed,
//! `WALRUS_SIM_TRACE` prints every step.

mod model;
mod world;

use walrus_testing::{planted_bugs, seeds};

use world::World;

/// The number of steps of one seed.
const STEPS: u32 = 600;

#[test]
fn confirmed_operations_survive_and_nothing_else_is_read() {
    let mut restarts = 0;
    seeds::each(100, |seed| restarts += run(seed));
    println!("{restarts} restarts");
}

/// Seeds that have found a bug.
const ONCE_FAILED: [u64; 2] = [25_209_127_624, 11_092_001_971];

#[test]
fn seeds_that_have_found_a_bug_pass() {
    for seed in ONCE_FAILED {
        println!("seed {seed}");
        run(seed);
    }
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    run,
    [
        ("control-record-lost", 100),
        ("released-before-flush", 300),
        ("direct-unannounced", 1000),
        ("direct-unflushed", 1000),
        ("direct-name-unflushed", 1000),
        ("announcement-released", 5000),
        ("direct-after-truncation", 1000),
    ]
);

/// Returns the number of restarts.
fn run(seed: u64) -> u64 {
    if std::env::var_os("WALRUS_SIM_TRACE").is_some() {
        println!("seed {seed}");
    }
    let mut world = World::new(seed);
    for _ in 0..STEPS {
        if !world.step() {
            break;
        }
    }
    world.end()
}
