//! Seeds as tests: the same first worlds each time, then others for a while, and every planted bug.
//!
//! `WALRUS_SIM_SECONDS` is how long to continue with other seeds, on two threads.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    thread,
    time::{Duration, Instant},
};

use walrus_sim::{Counts, run};

/// The same worlds each time, and a check that every kind of event happened in them.
#[test]
fn the_first_seeds_hold_and_cover_every_event() {
    let mut counts = Counts::default();
    for seed in 1..=60 {
        counts.add(&run(seed, false).unwrap_or_else(|failure| panic!("{failure}")));
    }
    println!("seeds 1 to 60: {counts}");
    assert_eq!(counts.missing(), Vec::<&str>::new(), "not reached");
}

#[test]
fn every_invariant_holds_for_random_seeds() {
    let seconds = std::env::var("WALRUS_SIM_SECONDS").ok().and_then(|text| text.parse().ok());
    let (begun, limit) = (Instant::now(), Duration::from_secs(seconds.unwrap_or(10)));
    let first = 1000 + u64::from(std::process::id()) * 1_000_000;
    let next = AtomicU64::new(first);
    let search = || {
        let mut counts = Counts::default();
        while begun.elapsed() < limit {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            counts.add(&run(seed, false).unwrap_or_else(|failure| panic!("{failure}")));
        }
        counts
    };
    let counts = thread::scope(|scope| {
        let other = scope.spawn(search);
        let mut counts = search();
        counts.add(&other.join().expect("its failure is printed above"));
        counts
    });
    let end = next.into_inner();
    println!("seeds {first} to {}: {} worlds, {counts}", end - 1, end - first);
}

const ONCE_FAILED: [u64; 7] =
    [10_006_359, 10_011_022, 900_049_084, 900_062_013, 900_116_746, 900_159_640, 900_165_009];

/// In these worlds a replica reported the greatest end and then lost its disk: before the second
/// request; after it, while copies from it failed; or another replica had more and lost its vote. In
/// the last one the disk was lost while the seal was proposed, which cannot be prevented.
#[test]
fn seeds_that_once_failed_hold() {
    for seed in ONCE_FAILED {
        run(seed, false).unwrap_or_else(|failure| panic!("{failure}"));
    }
}

/// A world depends on its seed and nothing else.
#[test]
fn a_seed_replays_identically() {
    let once = |seed| run(seed, false).unwrap_or_else(|failure| panic!("{failure}"));
    assert_eq!(once(7), once(7));
}

/// Planted bugs, and the number of worlds within which each must be found.
#[cfg(feature = "planted")]
const PLANTED: &[(&str, u64)] = &[
    ("fence-one-too-few", 100),
    ("first-end", 100),
    ("shortest-end", 100),
    ("seal-without-copies", 100),
    ("append-after-proposal", 100),
    ("lost-disk-votes", 200),
    ("answer-before-flush", 100),
    ("ack-before-flush", 100),
    ("table-forgotten", 100),
    ("tail-sequences-kept", 100),
    ("lease-after-proposal", 100),
    ("late-roll-accepted", 100),
    ("gap-accepted", 100),
    ("uncommitted-served", 100),
    ("unknown-called-not-stored", 400),
    ("gap-judged", 400),
    ("failed-log-goes-on", 400),
];

/// Each bug runs in a process of its own, with the test below.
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
    let failure = (1..=seeds_max).find_map(|seed| run(seed, false).err()).expect("caught");
    let what = failure.what.lines().nth(1).unwrap_or(&failure.what);
    println!("{bug} caught by seed {}: {what}", failure.seed);
}
