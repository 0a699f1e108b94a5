//! Random tests of one group. Clients crash, pause, leave and return; messages are lost, delayed or
//! duplicated; the coordinator moves between nodes with records in flight.
//!
//! Checked for each seed: a partition has one owner in a generation; a commit of an old generation
//! is refused; each acknowledged commit is in the log, and each coordinator that loads the log has
//! the same offsets; when the faults end, every partition has an owner again within a limit.
//!
//! `WALRUS_SIM_SECONDS` is how long to try seeds (10), `WALRUS_SIM_SEED` runs only one seed.

#![expect(clippy::unwrap_used, reason = "in a test a panic is the answer")]
#![expect(clippy::print_stdout, reason = "seeds and the counts of events are printed")]
#![expect(clippy::disallowed_methods, reason = "the time limit uses the real clock")]

mod clients;
mod reached;
mod world;

use std::time::{Duration, Instant};

use reached::Reached;
use world::World;

const STEPS: usize = 3_000;

fn run(seed: u64) -> Reached {
    struct Named(u64);
    impl Drop for Named {
        fn drop(&mut self) {
            if std::thread::panicking() {
                println!("failed: WALRUS_SIM_SEED={}", self.0);
            }
        }
    }
    let named = Named(seed);
    let mut world = World::new(named.0);
    for _ in 0..STEPS {
        world.step();
    }
    world.heal_and_check();
    world.reached
}

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}

#[test]
fn each_partition_has_one_owner_and_commits_survive_faults() {
    let seconds = number("WALRUS_SIM_SECONDS").unwrap_or(10);
    let until = Instant::now() + Duration::from_secs(seconds);
    let only = number("WALRUS_SIM_SEED");
    let mut seed = only.unwrap_or(1);
    let mut reached = Reached::default();
    println!("seeds from {seed} on, for {seconds} s");
    loop {
        reached.add(run(seed));
        seed += 1;
        if only.is_some() || Instant::now() >= until {
            break;
        }
    }
    println!("up to seed {}: {reached:?}", seed - 1);
    // A test in which an event never happens does not test it.
    if only.is_none() {
        reached.assert_all();
    }
}

/// Each planted bug, and the number of seeds that must find it.
#[cfg(feature = "planted")]
const PLANTED: &[(&str, u64)] = &[
    ("old-generation-commits", 50),
    ("second-assignment", 50),
    ("commit-answered-early", 50),
    ("old-offset-committed", 50),
];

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
    let caught = (1..=seeds_max).find_map(|seed| {
        let failed = std::panic::catch_unwind(|| run(seed)).err()?;
        let what = failed.downcast_ref::<String>().cloned().unwrap_or_default();
        Some((seed, what))
    });
    let (seed, what) = caught.expect("caught");
    println!("{bug} caught by seed {seed}: {what}");
}
