//! Replicas whose nodes are fenced after their votes.

use super::check;

#[test]
fn a_fenced_target_keeps_its_vote_and_gets_no_further_copy() {
    check(
        3,
        2,
        &[
            ("2 has 5", ""),
            ("3 has 3", "copy 2>3 3..5"),
            ("fence 3", ""),
            ("copy 3 fails", ""),
            ("at 100", ""),
            ("at 500", "ask 1, ask 2"),
            ("2 has 5", "end 5 on 2, short"),
        ],
    );
}

#[test]
fn a_fenced_source_is_left_out_at_once_if_the_other_votes_suffice() {
    // Only replica 2 has offset 4, so it was not committed.
    check(
        3,
        2,
        &[
            ("2 has 5", ""),
            ("3 has 4", "copy 2>3 4..5"),
            ("1 has 4", ""),
            ("fence 2", ""),
            ("copy 3 fails", ""),
            ("at 100", ""),
            ("at 500", "ask 2"),
            ("at 550", "end 4 on 1+3"),
        ],
    );
}

#[test]
fn a_seal_waits_for_a_fenced_source_whose_records_may_be_acknowledged() {
    // Replicas 1 and 2 may have acknowledged all five records.
    let blocked = "ask 1, ask 2, 1 of 2 required votes; n1: no response; \
                   n2: it stopped responding; it had all records below offset 105";
    check(
        3,
        2,
        &[
            ("2 has 5", ""),
            ("3 has 3", "copy 2>3 3..5"),
            ("fence 2", ""),
            ("copy 3 fails", ""),
            ("at 500", "ask 1, ask 2"),
            ("at 60000", blocked),
            ("2 has 5", "copy 2>3 3..5"),
            ("copied 3 5", "end 5 on 2+3"),
        ],
    );
}

#[test]
fn a_copy_that_is_under_way_still_counts_when_its_source_is_fenced() {
    check(
        3,
        2,
        &[
            ("2 has 5", ""),
            ("3 has 3", "copy 2>3 3..5"),
            ("fence 2", ""),
            ("at 500", "ask 1"),
            ("copied 3 5", "end 5 on 2+3"),
        ],
    );
}

#[test]
fn copies_come_from_a_source_that_is_not_fenced() {
    let script = [("2 has 5", ""), ("3 has 5", ""), ("fence 2", ""), ("1 has 3", "copy 3>1 3..5")];
    check(3, 3, &script);
}

#[test]
fn a_fenced_node_that_has_restarted_takes_part_in_copies_again() {
    check(
        3,
        2,
        &[
            ("2 has 5", ""),
            ("fence 2", ""),
            ("3 has 3", ""),
            ("reach 2", ""),
            ("at 50", "copy 2>3 3..5"),
        ],
    );
}
