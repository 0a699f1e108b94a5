//! Runs a simulation with one seed after the other.

#![expect(clippy::print_stdout, reason = "seeds and the counts of events are printed")]

use std::{
    collections::BTreeMap,
    panic::catch_unwind,
    time::{Duration, Instant},
};

/// How often each event of a simulation has happened.
#[derive(Debug, Default)]
pub struct Reached(BTreeMap<&'static str, u64>);

impl Reached {
    pub fn count(&mut self, event: &'static str) {
        *self.0.entry(event).or_default() += 1;
    }
}

/// Seeds that run however slow the machine is.
const SEEDS_MIN: u64 = 20;

fn number(name: &str) -> Option<u64> {
    std::env::var(name).ok().and_then(|text| text.parse().ok())
}

/// Tries seeds for `WALRUS_SIM_SECONDS`, or else `seconds`; or only `WALRUS_SIM_SEED`. Each of the
/// `events` has to happen: otherwise the simulation does not test it.
pub fn run(seconds: u64, simulate: fn(u64) -> Reached, events: &[&str]) {
    if let Some(seed) = number("WALRUS_SIM_SEED") {
        return println!("{:?}", simulate(seed));
    }
    let until =
        Instant::now() + Duration::from_secs(number("WALRUS_SIM_SECONDS").unwrap_or(seconds));
    let (mut all, mut seed) = (Reached::default(), 0);
    while seed < SEEDS_MIN || Instant::now() < until {
        seed += 1;
        let Ok(reached) = catch_unwind(|| simulate(seed)) else {
            panic!("failed: WALRUS_SIM_SEED={seed}");
        };
        for (event, count) in reached.0 {
            *all.0.entry(event).or_default() += count;
        }
    }
    println!("seeds 1 to {seed}: {:?}", all.0);
    for event in events {
        assert!(all.0.contains_key(event), "never happened: {event}");
    }
}

/// Tries seeds until one finds the planted bug.
pub fn catch((bug, seeds_max): (String, u64), simulate: fn(u64) -> Reached) {
    let caught =
        (1..=seeds_max).find_map(|seed| Some((seed, catch_unwind(|| simulate(seed)).err()?)));
    let (seed, failure) = caught.expect("no seed has caught the bug");
    let what =
        failure.downcast_ref::<String>().map_or("", |what| what.lines().next().unwrap_or(""));
    println!("{bug} caught by seed {seed}: {what}");
}
