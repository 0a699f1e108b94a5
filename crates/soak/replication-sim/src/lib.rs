//! Simulates a cluster from a seed. The decisions are the real ones: leaders, followers
//! (`walrus-replication`), the controller (`walrus-controller`) and the metadata
//! (`walrus-metadata`) run unchanged. Everything around them is simulated and fails.
//!
//! Messages are late, lost, repeated and reordered, and links are cut in one direction or both.
//! Nodes are paused, crash and lose what was not flushed, or lose their disk. Clocks drift.
//! Proposals are applied late, twice or never, and nodes apply metadata at different times. After
//! each step the invariants are checked (`invariants/`, one per file). At the end all faults stop,
//! and everything that was sent must become readable.
//!
//! A seed alone gives a world with one partition and random faults. [`playbook`] simulates the load
//! and the faults of a playbook, with the real storage engine under each node.
//!
//! Where to read next: `world.rs` for the events; `main.rs` is the program.

#![expect(clippy::unwrap_used, reason = "an impossible state is a finding, and a panic reports it")]

mod begin;
mod client;
mod clients;
mod controller;
mod counts;
mod disk;
mod election;
mod engine;
mod faults;
mod first;
mod follower;
mod heal;
mod invariants;
mod leader;
mod message;
mod network;
mod node;
mod pipelined;
pub mod playbook;
mod raft;
mod rules;
mod trace;
mod world;

use std::{
    cell::RefCell,
    fmt,
    panic::{self, AssertUnwindSafe},
    sync::Once,
};

pub use counts::Counts;
use trace::Steps;
use world::World;

/// A world in which an invariant did not hold.
#[derive(Debug, Clone)]
pub struct Failure {
    pub seed: u64,
    /// The invariant, and where in the code it was checked.
    pub what: String,
    /// The last steps.
    pub trace: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.trace {
            writeln!(f, "{line}")?;
        }
        writeln!(f, "seed {}: {}", self.seed, self.what)
    }
}

thread_local! {
    static SAID: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs the world of this seed to its end. `print` prints every step.
///
/// # Errors
/// [`Failure`] if an invariant did not hold.
pub fn run(seed: u64, print: bool) -> Result<Counts, Box<Failure>> {
    let steps = if print { Steps::Printed } else { Steps::Ignored };
    run_with(seed, steps).or_else(|failure| match steps {
        Steps::Ignored => run_with(seed, Steps::Kept),
        Steps::Kept | Steps::Printed => Err(failure),
    })
}

fn run_with(seed: u64, steps: Steps) -> Result<Counts, Box<Failure>> {
    let mut world = World::new(seed, steps);
    match caught(|| world.play()) {
        Ok(()) => Ok(world.counts),
        Err(what) => Err(Box::new(Failure { seed, what, trace: world.trace.lines() })),
    }
}

/// Returns the message of a panic, which is not printed then.
fn caught(act: impl FnOnce()) -> Result<(), String> {
    static QUIET: Once = Once::new();
    QUIET.call_once(|| {
        let before = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if SAID.with_borrow(Option::is_some) {
                SAID.set(Some(info.to_string()));
            } else {
                before(info);
            }
        }));
    });
    SAID.set(Some(String::new()));
    let ended = panic::catch_unwind(AssertUnwindSafe(act));
    let what = SAID.take().unwrap_or_default();
    ended.map_err(|_panic| what)
}
