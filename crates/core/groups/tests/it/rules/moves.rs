//! The coordinator moves to another node: no committed offset is lost, and members keep their
//! generation.

use super::play::rule;

const TWO: &[(&str, &str)] = &[
    ("join a v3", ""),
    ("join b v3", ""),
    ("wait 6000", "a: 1 range leads 2; b: 1 range"),
    ("sync b", ""),
    ("sync a a=x b=y", "a: does x; b: does y"),
];

#[track_caller]
fn two(rest: &[(&str, &str)]) {
    rule(&[TWO, rest].concat());
}

#[test]
fn members_keep_their_generation_when_the_coordinator_moves() {
    two(&[
        ("commit a x/0=5:words", "a: ok"),
        ("wait 9999", ""),
        ("move", ""),
        ("wait 9999", ""),
        ("beat a", "ok"),
        ("beat b", "ok"),
        ("commit b x/1=6", "b: ok"),
        ("fetch", "x/0=5:words; x/1=6"),
        ("sync b", "b: does y"),
        ("state", "Stable 1 a b"),
    ]);
}

#[test]
fn sessions_restart_when_the_coordinator_moves_and_expire() {
    two(&[("move", ""), ("wait 10000", ""), ("state", "Empty 2")]);
}

#[test]
fn static_members_keep_their_instance_ids() {
    rule(&[
        ("join a name=i", ""),
        ("wait 3000", "a: 1 range leads 1"),
        ("sync a a=x", "a: does x"),
        ("move", ""),
        ("join b name=i", "b: 1 range"),
        ("sync b", "b: does x"),
        ("move", ""),
        ("beat a", "FencedInstance"),
        ("beat b", "ok"),
    ]);
}

#[test]
fn an_interrupted_rebalance_restarts_from_the_last_generation() {
    two(&[
        ("join c v3", ""),
        ("join a", ""),
        ("move", "a: NotCoordinator; c: NotCoordinator"),
        ("state", "Stable 1 a b"),
        ("beat b", "ok"),
        ("join c v3 id=", ""),
        ("join a", ""),
        ("join b", "a: 2 range leads 3; b: 2 range; c: 2 range"),
    ]);
}

#[test]
fn a_generation_without_assignments_is_not_loaded() {
    two(&[
        ("join a", ""),
        ("join b", "a: 2 range leads 2; b: 2 range"),
        ("hold", ""),
        ("sync a a=x", ""),
        ("move", "a: NotCoordinator"),
        ("sync a a=x", "a: IllegalGeneration"),
        ("join a", ""),
        ("join b", "a: 2 range leads 2; b: 2 range"),
    ]);
}

#[test]
fn a_commit_in_flight_during_a_move_gets_a_retriable_error() {
    two(&[
        ("commit a x/0=5", "a: ok"),
        ("hold", ""),
        ("commit a x/0=6", ""),
        ("move", "a: NotCoordinator"),
        ("fetch", "x/0=5"),
    ]);
}

#[test]
fn a_log_that_starts_with_a_snapshot_equals_the_full_log() {
    two(&[
        ("commit a x/0=5:words", "a: ok"),
        ("commit b x/1=6", "b: ok"),
        ("snapshot", ""),
        ("commit b x/1=7", "b: ok"),
        ("move", ""),
        ("fetch", "x/0=5:words; x/1=7"),
        ("beat a", "ok"),
        ("sync b", "b: does y"),
        // During a rebalance the snapshot has the last generation with assignments.
        ("join a", ""),
        ("snapshot", ""),
        ("move", "a: NotCoordinator"),
        ("state", "Stable 1 a b"),
    ]);
}

#[test]
fn an_empty_group_keeps_its_generation() {
    two(&[
        ("leave a b", "ok ok"),
        ("move", ""),
        ("state", "Empty 2"),
        ("list", "g \"consumer\" Empty"),
        ("join a id= v3", ""),
        ("wait 3000", "a: 3 range leads 1"),
    ]);
}
