//! A partition under random events, against what must hold whatever happens.
//!
//! Five nodes, three idempotent producers that retry, and a Raft that applies proposals late,
//! twice or never. Leaders are deposed and continue as if they were not, quorums are lost, planned
//! and forced seals race. Everything is played by naive code here, but for the leader and
//! the producer table, which are the real ones.
//!
//! Checked: a batch that was acknowledged is in the log once, at the offset of its response; no
//! batch is there twice; each producer's batches are in order without a gap; the high watermark is
//! what sorting gives; a proposal counts what the segment holds.
//!
//! `WALRUS_SIM_SEED=17 cargo test -p walrus-replication --test it` plays one seed.

#![expect(clippy::unwrap_used, reason = "in a test a panic is the answer")]

mod parts;
mod world;

use walrus_testing::seeds;
use world::World;

fn run(seed: u64) -> (usize, usize) {
    let mut world = World::new(seed);
    for _ in 0..600 {
        world.step();
    }
    world.finish();
    (world.acked.len(), world.seals.len())
}

#[test]
fn acknowledged_batches_are_in_the_log_once_whatever_happens() {
    let mut acked = 0;
    let mut seals = 0;
    seeds::each(600, |seed| {
        let (more_acked, more_seals) = run(seed);
        acked += more_acked;
        seals += more_seals;
    });
    println!("{acked} batches acknowledged, {seals} seals");
    // A test that does nothing finds nothing.
    assert!(
        seeds::given().is_some() || (acked > seeds::sample(20_000) && seals > seeds::sample(2_000)),
        "{acked} acked, {seals} seals"
    );
}
