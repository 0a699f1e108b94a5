//! Groups with the consumer protocol (KIP-848).

use walrus_groups::GroupLimits;

use super::play::{Play, rule};

/// `a` reads both partitions of `t`, and `b` has just joined.
const TWO: [(&str, &str); 3] =
    [("topic t 2", ""), ("hb a to=t", "a: 1 [t0+t1]"), ("hb b to=t", "b: 2 []")];

fn after_two(rest: &[(&str, &str)]) {
    rule(&[&TWO, rest].concat());
}

#[test]
fn a_partition_is_given_only_after_its_owner_has_given_it_up() {
    after_two(&[
        ("hb a", "a: 1 [t0]"),
        ("hb b", "b: 2"),
        ("hb a has=t0+t1", "a: 1"),
        ("hb b", "b: 2"),
        ("state", "Reconciling 2 a b"),
        ("hb a has=t0", "a: 2 [t0]"),
        ("hb b", "b: 2 [t1]"),
        ("state", "Stable 2 a b"),
    ]);
}

#[test]
fn the_next_coordinator_knows_who_has_what_and_moves_nothing() {
    for rewrite in ["wait 0", "snapshot"] {
        after_two(&[
            ("hb a", "a: 1 [t0]"),
            (rewrite, ""),
            ("move", ""),
            ("hb b", "b: 3 []"),
            ("hb a has=t0", "a: 3 [t0]"),
            ("hb b", "b: 3 [t1]"),
            ("move", ""),
            ("hb a", "a: 4 [t0]"),
            ("hb b", "b: 4 [t1]"),
        ]);
    }
}

#[test]
fn no_response_leaves_before_its_records_are_committed() {
    after_two(&[
        ("hb a", "a: 1 [t0]"),
        ("hold", ""),
        ("hb a has=t0", ""),
        ("hb b", ""),
        ("refuse", "a: NotAvailable; b: NotAvailable"),
        ("hb b", "b: 2"),
        ("move", ""),
        ("hb a has=t0", "a: 3 [t0]"),
    ]);
}

#[test]
fn a_member_that_is_silent_or_keeps_a_partition_too_long_is_removed() {
    after_two(&[
        ("hb a", "a: 1 [t0]"),
        ("wait 19999", ""),
        ("hb a", "a: 1"),
        ("wait 1", ""),
        ("hb a", "a: UnknownMember"),
        ("hb b", "b: 3 [t0+t1]"),
    ]);
    after_two(&[("wait 44999", ""), ("hb b", "b: 2"), ("wait 1", ""), ("hb b", "b: 3 [t0+t1]")]);
}

#[test]
fn only_the_current_epoch_a_missed_response_or_a_join_is_accepted() {
    after_two(&[
        ("hb a", "a: 1 [t0]"),
        ("hb a has=t0", "a: 2 [t0]"),
        ("hb a epoch=3", "a: FencedEpoch"),
        ("hb a epoch=1", "a: FencedEpoch"),
        ("hb a epoch=1 has=t0+t1", "a: FencedEpoch"),
        ("hb a epoch=1 has=t0", "a: 2 [t0]"),
        ("hb a epoch=0 to=t", "a: 2 [t0]"),
        ("hb a epoch=0", "a: InvalidHeartbeat"),
        ("hb a epoch=-2", "a: InvalidHeartbeat"),
        ("hb a epoch=-1", "a: -1"),
        ("hb b", "b: 3 [t0+t1]"),
    ]);
}

#[test]
fn an_older_epoch_commits_only_partitions_that_the_member_has_had_since() {
    after_two(&[
        ("hb a", "a: 1 [t0]"),
        ("hb a has=t0", "a: 2 [t0]"),
        ("commit a t/0=5 gen=1", "a: ok"),
        ("commit a t/1=5 gen=1", "a: StaleEpoch"),
        ("commit a t/1=5 gen=1 in=7", "a: StaleEpoch"),
        ("commit a t/0=5 gen=3", "a: StaleEpoch"),
        ("commit - t/0=5", "-: UnknownMember"),
        ("forget t/0", "-: Subscribed"),
        ("delete", "-: NonEmpty"),
    ]);
}

#[test]
fn a_static_member_returns_to_its_partitions_without_a_new_epoch() {
    rule(&[
        ("topic t 2", ""),
        ("hb a to=t name=i", "a: 1 [t0+t1]"),
        ("hb b to=t name=i", "b: UnreleasedInstance"),
        ("hb a epoch=-2", "a: -2"),
        ("move", ""),
        ("hb b to=t name=i", "b: 2 [t0+t1]"),
        ("hb b epoch=-2", "b: -2"),
        ("hb c to=t name=i", "c: 2 [t0+t1]"),
        ("hb b epoch=2", "b: FencedInstance"),
    ]);
}

#[test]
fn new_topics_and_partitions_are_assigned_by_name_and_by_expression() {
    rule(&[
        ("topic t 1", ""),
        ("hb a to=t like=uv", "a: 1 [t0]"),
        ("topic t 2", ""),
        ("wait 1000", ""),
        ("hb a", "a: 2 [t0+t1]"),
        ("topic u 1", ""),
        ("topic w 1", ""),
        ("wait 4000", ""),
        ("hb a", "a: 3 [t0+t1+u0]"),
        ("hb a like=", "a: 3 [t0+t1]"),
    ]);
}

#[test]
fn a_group_changes_its_protocol_member_by_member_in_both_directions() {
    rule(&[
        ("topic x 2", ""),
        ("join a v3", ""),
        ("wait 3000", "a: 1 range leads 1"),
        ("sync a", "a: does"),
        ("hb b to=x", "b: 2 [x1]"),
        ("move", ""),
        ("beat a", "Rebalancing"),
        ("join a", "a: 3 range"),
        ("sync a", "a: does x0"),
        ("beat a", "ok"),
        ("commit a x/0=5", "a: ok"),
        ("hb b epoch=-1", "b: -1"),
        ("move", ""),
        ("state", "Stable 3 a"),
        ("join a", "a: 4 range leads 1"),
        ("fetch", "x/0=5"),
    ]);
}

#[test]
fn an_empty_group_becomes_what_joins_and_other_protocols_are_not_converted() {
    rule(&[
        ("topic x 1", ""),
        ("hb a to=x", "a: 1 [x0]"),
        ("hb a epoch=-1", "a: -1"),
        ("join b v3 type=connect", ""),
        ("wait 3000", "b: 3 range leads 1"),
        ("hb a epoch=0 to=x", "a: NotConsumers"),
    ]);
}

#[test]
fn a_node_without_memory_keeps_what_a_group_has_and_gives_it_no_more() {
    rule(&[
        ("topic t 2", ""),
        ("hb a to=t", "a: 1 [t0+t1]"),
        ("memory exhausted", ""),
        ("hb b to=t", "b: NoMemory"),
        ("topic t 3", ""),
        ("wait 5000", ""),
        ("hb a has=t0+t1", "a: 1"),
        ("memory short", ""),
        ("hb a", "a: 2 [t0+t1+t2]"),
        ("hb b to=t", "b: 3 []"),
    ]);
}

#[test]
fn members_of_a_large_group_return_sooner_while_it_changes() {
    for (members, expected) in [(32, "5000"), (33, "1000")] {
        let mut play = Play::new(GroupLimits::default());
        play.run("topic t 1");
        for member in 0..members {
            play.run(&format!("hb m{member} to=t"));
        }
        for (wait, expected) in [("wait 1000", expected), ("wait 5000", "5000")] {
            play.run(wait);
            play.run("hb m1");
            assert_eq!(play.run("interval"), expected, "{members} members, {wait}");
        }
    }
}
