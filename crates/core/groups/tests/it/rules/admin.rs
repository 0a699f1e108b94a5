//! The requests of operators: list, describe and delete groups.

use super::play::rule;

#[test]
fn a_group_is_listed_in_every_state() {
    rule(&[
        ("list", ""),
        ("commit - t/0=5", "-: ok"),
        ("list", "g \"\" Empty"),
        ("join a v3", ""),
        ("list", "g \"consumer\" PreparingRebalance"),
        ("wait 3000", "a: 1 range leads 1"),
        ("list", "g \"consumer\" CompletingRebalance"),
        ("sync a", "a: does"),
        ("list", "g \"consumer\" Stable"),
        ("leave a", "ok"),
        ("list", "g \"consumer\" Empty"),
    ]);
}

#[test]
fn only_a_group_without_members_can_be_deleted() {
    rule(&[
        ("delete", "-: NotFound"),
        ("join a v3", ""),
        ("delete", "-: NonEmpty"),
        ("wait 3000", "a: 1 range leads 1"),
        ("delete", "-: NonEmpty"),
        ("sync a", "a: does"),
        ("delete", "-: NonEmpty"),
        ("commit a x/0=5", "a: ok"),
        ("leave a", "ok"),
        ("delete", "-: ok"),
        ("fetch", ""),
        ("list", ""),
        ("move", ""),
        ("list", ""),
    ]);
}

#[test]
fn a_group_is_dead_during_its_deletion_and_restored_if_that_fails() {
    rule(&[
        ("commit - t/0=5", "-: ok"),
        ("hold", ""),
        ("delete", ""),
        ("state", "Dead 0"),
        ("fetch", "t/0=5"),
        ("join a v3", "a: NotAvailable"),
        ("commit - t/0=6", "-: NotAvailable"),
        ("forget t/0", "-: NotFound"),
        ("delete", "-: NotFound"),
        ("refuse", "-: NotAvailable"),
        ("state", "Empty 0"),
        ("commit - t/0=6", "-: ok"),
    ]);
}

#[test]
fn a_group_deletion_includes_earlier_pending_commits() {
    rule(&[
        ("hold", ""),
        ("commit - t/0=5", ""),
        ("delete", ""),
        ("go", "-: ok; -: ok"),
        ("list", ""),
        ("move", ""),
        ("list", ""),
    ]);
}
