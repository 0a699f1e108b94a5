//! Random tests of one group. Clients crash, pause, leave and return; messages are lost, delayed or
//! duplicated; the coordinator moves between nodes with records in flight.
//!
//! Checked for each seed: a partition has one owner in a generation; a commit of an old generation
//! is refused; each acknowledged commit is in the log, and each coordinator that loads the log has
//! the same offsets; when the faults end, every partition has an owner again within a limit.
//!
//! `WALRUS_SIM_SECONDS` is how long to try seeds (10), `WALRUS_SIM_SEED` runs only one seed.

mod clients;
mod reached;
mod world;

use reached::Reached;
use walrus_testing::{planted_bugs, seeds};
use world::World;

const STEPS: usize = 3_000;

fn run(seed: u64) -> Reached {
    let mut world = World::new(seed);
    for _ in 0..STEPS {
        world.step();
    }
    world.heal_and_check();
    world.reached
}

#[test]
fn each_partition_has_one_owner_and_commits_survive_faults() {
    let mut reached = Reached::default();
    seeds::each(200, |seed| reached.add(run(seed)));
    println!("{reached:?}");
    // A test in which an event never happens does not test it.
    if seeds::given().is_none() {
        reached.assert_all();
    }
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    run,
    [
        ("old-generation-commits", 50),
        ("second-assignment", 50),
        ("commit-answered-early", 50),
        ("old-offset-committed", 50)
    ]
);
