//! Offsets that are committed with a transaction.

use super::play::rule;

#[test]
fn an_offset_takes_effect_with_its_commit_marker_and_not_before() {
    rule(&[
        ("commit - t/0=1", "-: ok"),
        ("hold", ""),
        ("commit - t/0=5 in=7", ""),
        ("fetch", "t/0 unstable; t/0=1"),
        ("go", "-: ok"),
        ("hold", ""),
        ("end 7 commit", ""),
        ("fetch", "t/0 unstable; t/0=1"),
        ("go", "-: ok"),
        ("fetch", "t/0=5"),
        ("move", ""),
        ("fetch", "t/0=5"),
    ]);
}

#[test]
fn an_aborted_offset_does_not_leak_into_the_next_transaction() {
    rule(&[
        ("commit - t/0=5 in=7", "-: ok"),
        ("end 7 abort", "-: ok"),
        ("state", "none"),
        ("commit - t/1=6 in=7", "-: ok"),
        ("end 7 commit", "-: ok"),
        ("fetch", "t/1=6"),
        ("move", ""),
        ("fetch", "t/1=6"),
    ]);
}

#[test]
fn the_later_offset_in_the_log_wins_whichever_transaction_ends_first() {
    rule(&[
        ("commit - t/0=5 t/1=5 in=7", "-: ok ok"),
        ("commit - t/0=6 in=8", "-: ok"),
        ("commit - t/1=9", "-: ok"),
        ("end 8 commit", "-: ok"),
        ("end 7 commit", "-: ok"),
        ("fetch", "t/0=6; t/1=9"),
        ("move", ""),
        ("fetch", "t/0=6; t/1=9"),
    ]);
}

#[test]
fn a_pending_offset_survives_a_rewrite_of_the_log_and_half_of_one() {
    for rewrite in ["snapshot", "half-snapshot"] {
        rule(&[
            ("commit - t/0=1", "-: ok"),
            ("commit - t/0=5 in=7", "-: ok"),
            (rewrite, ""),
            ("move", ""),
            ("fetch", "t/0 unstable; t/0=1"),
            ("end 7 commit", "-: ok"),
            ("fetch", "t/0=5"),
        ]);
    }
}

#[test]
fn a_marker_that_was_refused_changes_nothing() {
    rule(&[
        ("commit - t/0=5 in=7", "-: ok"),
        ("hold", ""),
        ("end 7 commit", ""),
        ("refuse", "-: NotAvailable"),
        ("fetch", "t/0 unstable"),
        ("end 7 commit", "-: ok"),
        ("fetch", "t/0=5"),
    ]);
}

#[test]
fn a_transaction_that_names_a_member_needs_its_generation() {
    rule(&[
        ("join a v3", ""),
        ("wait 3000", "a: 1 range leads 1"),
        ("commit a t/0=5 gen=0 in=7", "a: IllegalGeneration"),
        ("commit a t/0=5 in=7", "a: ok"),
        ("commit - t/0=6 in=7", "-: ok"),
        ("commit - t/0=6", "-: UnknownMember"),
    ]);
}

#[test]
fn deleted_offsets_do_not_return_with_a_transaction() {
    for delete in ["forget t/0", "delete"] {
        rule(&[
            ("commit - t/0=5 in=7", "-: ok"),
            (delete, "-: ok"),
            ("end 7 commit", "-: ok"),
            ("fetch", ""),
            ("move", ""),
            ("fetch", ""),
        ]);
    }
}
