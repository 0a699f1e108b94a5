//! Static members (KIP-345) keep their assignment across a restart.

use super::play::rule;

/// A group of the leader `a` and of `b` with the instance ids i and j, in generation 1.
const NAMED: &[(&str, &str)] = &[
    ("join a name=i", ""),
    ("join b name=j", ""),
    ("wait 6000", "a: 1 range leads 2; b: 1 range"),
    ("sync b", ""),
    ("sync a a=x b=y", "a: does x; b: does y"),
];

#[track_caller]
fn named(rest: &[(&str, &str)]) {
    rule(&[NAMED, rest].concat());
}

#[test]
fn a_restarted_static_member_keeps_its_assignment_without_a_rebalance() {
    named(&[
        ("join c name=j", "c: 1 range"),
        ("sync c", "c: does y"),
        ("beat a", "ok"),
        ("beat c", "ok"),
        ("state", "Stable 1 a c"),
    ]);
}

#[test]
fn the_replaced_member_is_fenced() {
    named(&[
        ("join c name=j", "c: 1 range"),
        ("beat b", "FencedInstance"),
        ("sync b", "b: FencedInstance"),
        ("commit b t/0=1", "b: FencedInstance"),
        ("join b", "b: FencedInstance"),
        ("commit c t/0=1", "c: ok"),
    ]);
}

#[test]
fn a_restarted_static_leader_skips_the_assignment() {
    named(&[
        ("join c name=i skip", "c: 1 range leads 2 and assigned before"),
        ("sync c", "c: does x"),
    ]);
    // An older client, which cannot skip the assignment, gets the response of a follower.
    named(&[("join c name=i", "c: 1 range"), ("sync c", "c: does x"), ("beat b", "ok")]);
}

#[test]
fn a_restart_with_other_topics_or_protocols_starts_a_rebalance() {
    named(&[("join c name=j can=range:z", ""), ("join a", "a: 2 range leads 2; c: 2 range")]);
    named(&[("join c name=j can=range:x+sticky:x", "c: 1 range")]);
}

#[test]
fn a_restart_before_the_assignment_starts_a_rebalance() {
    rule(&[
        ("join a name=i", ""),
        ("join b name=j", ""),
        ("wait 6000", "a: 1 range leads 2; b: 1 range"),
        ("sync b", ""),
        ("join c name=j", "b: FencedInstance"),
        ("join a", "a: 2 range leads 2; c: 2 range"),
    ]);
}

#[test]
fn the_new_member_id_is_visible_when_its_record_is_committed() {
    named(&[
        ("hold", ""),
        ("join c name=j", ""),
        ("go", "c: 1 range"),
        ("move", ""),
        ("beat c", "ok"),
    ]);
    named(&[
        ("hold", ""),
        ("join c name=j", ""),
        ("refuse", "c: NotAvailable"),
        ("beat b", "ok"),
        ("state", "Stable 1 a b"),
    ]);
}

#[test]
fn a_restart_during_a_rebalance_joins_the_next_generation() {
    named(&[
        ("join c v3", ""),
        ("join d name=j", ""),
        ("join a", "a: 2 range leads 3; c: 2 range; d: 2 range"),
    ]);
    // Another member starts a rebalance while the record of the replacement is in flight.
    named(&[
        ("hold", ""),
        ("join d name=j", ""),
        ("join c v3", ""),
        ("go", ""),
        ("join a", "a: 2 range leads 3; c: 2 range; d: 2 range"),
    ]);
}

#[test]
fn a_silent_static_member_stays_until_its_session_timeout() {
    named(&[
        ("join c v3 rebalance=4000", ""),
        ("join a session=1800000 rebalance=4000", ""),
        // b does not join, and its session ends before the rebalance timeout of the others.
        ("wait 10000", "a: 2 range leads 2; c: 2 range"),
        ("beat b", "UnknownMember"),
    ]);
}

#[test]
fn an_operator_removes_a_static_member_by_its_instance_id() {
    named(&[
        ("leave name=j", "ok"),
        ("state", "PreparingRebalance 1 a"),
        ("leave name=j", "UnknownMember"),
    ]);
}

#[test]
fn an_unknown_instance_id_is_refused() {
    named(&[("beat a name=z", "UnknownMember"), ("beat a name=j", "FencedInstance")]);
}
