//! Streams groups and share groups at their coordinator.

mod damage;
mod random;
mod rules;
mod shard;

use random::run;
use walrus_testing::{planted_bugs, seeds};

#[test]
fn a_task_is_active_once_and_in_a_process_once_and_a_failover_moves_none() {
    seeds::run(60, run, &["left", "moved", "refused", "lost", "standby"]);
}

// Planted bugs, and the number of seeds within which each must be caught.
planted_bugs!(run, [("task-active-twice", 40), ("task-twice-in-a-process", 40)]);
