//! Random tests of compaction: a partition with transactions, tombstones and all codecs is compacted
//! by runs that stop at any step, beside a twin that is never compacted.
//!
//! Checked after each step: a reader from the start ends with the twin's map, so no newest value is
//! missing and no deleted key is back; records keep offset, time and headers; segments have no gaps.
//! Markers stay unchanged for as long as tombstones. At the end each key occurs once, no tombstone
//! and no marker is left, and no further run is due.
//!
//! `WALRUS_SIM_SECONDS` is how long to try seeds (3), `WALRUS_SIM_SEED` runs only one seed.

#![expect(clippy::unwrap_used, reason = "in a test a panic is the answer")]

mod log;
mod world;

use walrus_testing::{
    planted_bugs,
    seeds::{self, Reached},
};

fn run(seed: u64) -> Reached {
    let mut world = world::World::new(seed);
    for _ in 0..120 {
        world.step();
    }
    world.finish_and_check()
}

#[test]
fn a_compacted_partition_always_has_the_newest_value_of_every_key() {
    seeds::run(
        200,
        run,
        &[
            "replaced",
            "joined",
            "stopped",
            "spilled",
            "tombstone removed",
            "marker removed",
            "stale run refused",
        ],
    );
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    run,
    [
        ("aborted-record-kept", 20),
        ("undecided-compacted", 200),
        ("tombstone-removed-early", 200),
        ("marker-removed-early", 20)
    ]
);
