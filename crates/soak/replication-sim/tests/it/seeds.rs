//! Seeds as tests: the same first worlds each time, and every planted bug.
//!
//! `WALRUS_SIM_SECONDS` is how long to continue with other seeds.

use walrus_replication_sim::{Counts, run};
use walrus_testing::{planted_bugs, seeds};

/// The same worlds each time, and a check that every kind of event happened in them.
#[test]
fn the_first_seeds_hold_and_cover_every_event() {
    let mut counts = Counts::default();
    seeds::each_until(60, |seed| {
        counts.add(&run(seed, false).unwrap_or_else(|failure| panic!("{failure}")));
        counts.missing().is_empty()
    });
    println!("{counts}");
    let missing = counts.missing();
    assert!(seeds::given().is_some() || missing.is_empty(), "not reached: {missing:?}");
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

// Planted bugs, and the number of worlds within which each must be found.
planted_bugs!(
    search = catch,
    [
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
    ]
);

#[cfg(feature = "planted")]
fn catch(bug: String, seeds_max: u64) {
    let failure = (1..=seeds_max).find_map(|seed| run(seed, false).err()).expect("caught");
    let what = failure.what.lines().nth(1).unwrap_or(&failure.what);
    println!("{bug} caught by seed {}: {what}", failure.seed);
}
