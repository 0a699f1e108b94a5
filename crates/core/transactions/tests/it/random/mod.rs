//! Random tests of transactions: a coordinator, partition leaders and producers of both protocols.
//! Messages are lost, delayed or repeated; producers crash and go on as zombies; the coordinator and
//! the leaders move with records in flight.
//!
//! Checked for each seed: a `read_committed` consumer gets all records of a committed transaction
//! once, none of an aborted one, and all or none if the result is unknown; the last stable offset
//! never falls; a fenced producer adds nothing; a new leader has the table of its log; when the
//! faults end, no transaction stays open.
//!
//! `WALRUS_SIM_SECONDS` is how long to try seeds (3), `WALRUS_SIM_SEED` runs only one seed.

mod client;
mod coordinator;
mod message;
mod partition;
mod world;

use walrus_testing::seeds::{self, Reached};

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

#[cfg(feature = "planted")]
#[test]
fn every_planted_bug_is_caught() {
    let planted = [
        ("old-coordinator-accepted", 2_000),
        ("open-transaction-served", 20),
        ("old-permit-used", 2_000),
        ("late-marker-appended", 200),
        ("fence-keeps-epoch", 200),
        ("markers-not-resumed", 200),
        ("markers-before-decision", 2_000),
        ("delayed-request-served", 2_000),
        ("move-forgets-connections", 5_000),
    ];
    walrus_types::planted::assert_each_is_caught(&planted, "random::one_planted_bug_is_caught");
}

#[cfg(feature = "planted")]
#[test]
#[ignore = "run by every_planted_bug_is_caught, with a bug"]
fn one_planted_bug_is_caught() {
    seeds::catch(walrus_types::planted::bug_and_seeds(), run);
}
