//! Random tests of transactions: a coordinator, partition leaders and producers of both protocols.
//! Messages are lost, delayed or repeated; producers crash and continue as zombies; the coordinator and
//! the leaders move with records in flight.
//!
//! Checked for each seed: a `read_committed` consumer gets all records of a committed transaction
//! once, none of an aborted one, and all or none if the result is unknown; the last stable offset
//! never falls; a fenced producer adds nothing; a new leader has the table of its log; when the
//! faults end, no transaction stays open.
//!
//! `WALRUS_SIM_SECONDS` is how long to try random seeds, `WALRUS_SIM_SEED` runs only one seed.

mod client;
mod coordinator;
mod message;
mod partition;
mod world;

use walrus_testing::{
    planted_bugs,
    seeds::{self, Reached},
};

fn run(seed: u64) -> Reached {
    let mut world = world::World::new(seed);
    for _ in 0..4_000 {
        world.step();
    }
    world.heal_and_check()
}

#[test]
fn a_transaction_is_read_whole_or_not_at_all_and_none_stays_open() {
    let events = ["committed", "aborted", "unknown", "fenced", "timed out", "new producer id"];
    seeds::run(200, run, &events);
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(
    run,
    [
        ("old-coordinator-accepted", 2_000),
        ("open-transaction-served", 20),
        ("old-permit-used", 2_000),
        ("late-marker-appended", 200),
        ("fence-keeps-epoch", 200),
        ("markers-not-resumed", 200),
        ("markers-before-decision", 2_000),
        ("delayed-request-served", 2_000),
        ("move-forgets-connections", 5_000),
    ]
);
