//! The seeds of all random tests. They are the same in every run, unless a variable asks for others:
//! `WALRUS_SIM_SEED` for that one, `WALRUS_SIM_SECONDS` for random ones.
//!
//! Unoptimised code needs a quarter of an hour for all of them, so `cargo test` plays a sample.
//! `WALRUS_ALL_SEEDS=1` plays all, as `.ci/full` does.

#![expect(clippy::print_stdout, reason = "seeds and the counts of events are printed")]

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, RandomState},
    iter::StepBy,
    ops::{Add, Div},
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

/// Whether this run plays every fixed seed and case, and not only a sample.
pub fn plays_all() -> bool {
    number("WALRUS_ALL_SEEDS") == Some(1) || number("WALRUS_SIM_SECONDS").is_some()
}

/// How many of `all` random cases this run tries: a sample has a tenth.
pub fn sample<N: From<u8> + Add<Output = N> + Div<Output = N>>(all: N) -> N {
    if plays_all() { all } else { (all + N::from(9)) / N::from(10) }
}

/// The cases of a long list that this run tries. A sample has every seventh, because most lists
/// combine two to six values of several things.
pub fn some_of<Cases: Iterator>(all: Cases) -> StepBy<Cases> {
    all.step_by(if plays_all() { 1 } else { 7 })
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

/// Plays a [`sample`] of the seeds 1 to `count`, then random ones for `WALRUS_SIM_SECONDS`; or only
/// the given one.
pub fn each(count: u64, mut simulate: impl FnMut(u64)) {
    each_until(count, |seed| {
        simulate(seed);
        true
    });
}

/// As [`each`]. `simulate` returns whether the seeds so far have reached all that the test is about,
/// and a sample grows until they have.
pub fn each_until(count: u64, mut simulate: impl FnMut(u64) -> bool) {
    let mut play = |seed| {
        let played = catch_unwind(AssertUnwindSafe(|| simulate(seed)));
        played.unwrap_or_else(|_printed| panic!("failed: WALRUS_SIM_SEED={seed}"))
    };
    if let Some(seed) = given() {
        play(seed);
        return;
    }
    let least = sample(count);
    let fixed = (1..=count).find(|seed| play(*seed) && *seed >= least).unwrap_or(count);
    let until = Instant::now() + Duration::from_secs(number("WALRUS_SIM_SECONDS").unwrap_or(0));
    let mut more = 0_u64;
    while Instant::now() < until {
        play(random());
        more += 1;
    }
    println!("{fixed} fixed and {more} random seeds");
}

/// As [`each`]. Each of the `events` has to happen: otherwise the simulation does not test it.
pub fn run(count: u64, simulate: fn(u64) -> Reached, events: &[&str]) {
    let mut all = Reached::default();
    each_until(count, |seed| {
        for (event, count) in simulate(seed).0 {
            *all.0.entry(event).or_default() += count;
        }
        events.iter().all(|event| all.0.contains_key(event))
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
