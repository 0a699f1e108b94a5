//! The seeds of all random tests. They are the same in every run, unless a variable asks for others:
//! `WALRUS_SIM_SEED` for that one, `WALRUS_SIM_SECONDS` for random ones.

#![expect(clippy::print_stdout, reason = "seeds and the counts of events are printed")]

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, RandomState},
    panic::{AssertUnwindSafe, catch_unwind},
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

fn number(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    Some(text.trim().parse().unwrap_or_else(|_| panic!("{name}={text} is not a number")))
}

fn random() -> u64 {
    RandomState::new().hash_one(()) >> 16
}

/// The seed that is to be repeated.
pub fn given() -> Option<u64> {
    number("WALRUS_SIM_SEED")
}

/// The seed of a test that needs only one.
pub fn one() -> u64 {
    let seed = given().or_else(|| number("WALRUS_SIM_SECONDS").map(|_| random())).unwrap_or(1);
    println!("WALRUS_SIM_SEED={seed}");
    seed
}

/// Plays the seeds 1 to `count`, then random ones for `WALRUS_SIM_SECONDS`; or only the given one.
pub fn each(count: u64, mut simulate: impl FnMut(u64)) {
    let mut play = |seed| {
        let played = catch_unwind(AssertUnwindSafe(|| simulate(seed)));
        assert!(played.is_ok(), "failed: WALRUS_SIM_SEED={seed}");
    };
    if let Some(seed) = given() {
        return play(seed);
    }
    (1..=count).for_each(&mut play);
    let until = Instant::now() + Duration::from_secs(number("WALRUS_SIM_SECONDS").unwrap_or(0));
    let mut more = 0_u64;
    while Instant::now() < until {
        play(random());
        more += 1;
    }
    println!("{count} fixed and {more} random seeds");
}

/// As [`each`]. Each of the `events` has to happen: otherwise the simulation does not test it.
pub fn run(count: u64, simulate: fn(u64) -> Reached, events: &[&str]) {
    let mut all = Reached::default();
    each(count, |seed| {
        for (event, count) in simulate(seed).0 {
            *all.0.entry(event).or_default() += count;
        }
    });
    println!("{:?}", all.0);
    for event in events {
        assert!(given().is_some() || all.0.contains_key(event), "never happened: {event}");
    }
}

/// Tries seeds until one finds the planted bug.
pub fn catch<T>((bug, seeds_max): (String, u64), simulate: fn(u64) -> T) {
    let caught =
        (1..=seeds_max).find_map(|seed| Some((seed, catch_unwind(|| simulate(seed)).err()?)));
    let (seed, failure) = caught.expect("no seed has caught the bug");
    let what =
        failure.downcast_ref::<String>().map_or("", |what| what.lines().next().unwrap_or(""));
    println!("{bug} caught by seed {seed}: {what}");
}
