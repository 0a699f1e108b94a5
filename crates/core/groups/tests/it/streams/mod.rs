//! Streams groups and share groups at their coordinator.

mod damage;
mod random;
mod rules;
mod shard;

use random::run;
use walrus_testing::seeds;

#[test]
fn a_task_is_active_once_and_in_a_process_once_and_a_failover_moves_none() {
    seeds::run(60, run, &["left", "moved", "refused", "lost", "standby"]);
}

#[cfg(feature = "planted")]
#[test]
fn every_planted_bug_is_caught() {
    let bugs = ["task-active-twice", "task-twice-in-a-process"];
    walrus_types::planted::assert_each_is_caught(
        &bugs.map(|bug| (bug, 40)),
        "streams::one_planted_bug_is_caught",
    );
}

#[cfg(feature = "planted")]
#[test]
#[ignore = "run by every_planted_bug_is_caught, with a bug"]
fn one_planted_bug_is_caught() {
    seeds::catch(walrus_types::planted::bug_and_seeds(), run);
}
