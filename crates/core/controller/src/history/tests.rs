use uuid::Uuid;
use walrus_types::{NodeId, StorageId};

use super::*;

type Ids = &'static [i32];

fn mark(broker_epoch: u64, count: u64) -> Mark {
    Mark { broker_epoch: BrokerEpoch(broker_epoch), count }
}

fn past(ends: &[(u64, u64)]) -> Past {
    Past(ends.iter().map(|(broker_epoch, count)| mark(*broker_epoch, *count)).collect())
}

#[test]
fn a_disk_is_set_back_if_its_past_lacks_a_mark_that_a_witness_remembers() {
    let ours = past(&[(3, 10), (5, 7)]);
    for (what, remembered, expected) in [
        ("the newest mark", mark(5, 7), MarkComparison::Passed),
        ("a witness that is behind, or was set back itself", mark(3, 2), MarkComparison::Passed),
        ("a broker epoch that is forgotten", mark(2, 99), MarkComparison::Passed),
        ("a snapshot of the same broker epoch", mark(5, 8), MarkComparison::SetBack),
        ("a snapshot from before a restart", mark(6, 0), MarkComparison::SetBack),
        ("a snapshot that has run since", mark(3, 11), MarkComparison::SetBackEarlier),
        ("a broker epoch of a clone", mark(4, 0), MarkComparison::SetBackEarlier),
    ] {
        assert_eq!(ours.judge(remembered), expected, "{what}");
    }
    assert_eq!(
        Past::default().judge(mark(1, 0)),
        MarkComparison::SetBack,
        "a disk from before the marks"
    );
}

#[test]
fn no_number_of_restarts_makes_a_node_fail_a_mark_that_it_has_shown() {
    let mut ours = Past::default();
    let mut shown = Vec::new();
    for start in 1..100 {
        // Starts that end before their registration leave gaps.
        ours.begin(BrokerEpoch(start * 2));
        for _ in 0..start % 3 {
            shown.extend(ours.mark());
            ours.advance();
        }
        assert!(shown.iter().all(|earlier| ours.judge(*earlier) == MarkComparison::Passed));
    }
    assert_eq!(ours.0.len(), EPOCHS_MAX);
}

#[test]
fn a_witness_keeps_its_evidence_until_the_node_has_started_over() {
    let evidence = Some(mark(3, 11));
    assert_eq!(past(&[(3, 10)]).witnessed(evidence), evidence);
    assert_eq!(past(&[(3, 10), (4, 50)]).witnessed(evidence), evidence);
    assert_eq!(past(&[(3, 12)]).witnessed(evidence), Some(mark(3, 12)));
    assert_eq!(Past::starting_with(BrokerEpoch(4)).witnessed(evidence), Some(mark(4, 0)));
    assert_eq!(Past::default().witnessed(None), None);
}

#[test]
fn an_unproven_node_catches_up_only_with_nodes_that_meet_every_majority() {
    let member = |id: &i32| ReplicaId { node: NodeId(*id), storage: StorageId(Uuid::nil()) };
    let cases: [(&[Ids], Ids, bool); 10] = [
        (&[], &[1], false),
        (&[&[1]], &[2], false),
        (&[&[1]], &[1], true),
        (&[&[1, 2]], &[1], true),
        (&[&[1, 2, 3]], &[1, 4], false),
        (&[&[1, 2, 3]], &[1, 3], true),
        (&[&[1, 2, 3, 4, 5]], &[1, 2], false),
        (&[&[1, 2, 3, 4, 5]], &[1, 2, 5], true),
        (&[&[1, 2, 3], &[1, 4, 5]], &[1, 2], false),
        (&[&[1, 2, 3], &[1, 4, 5]], &[1, 2, 4], true),
    ];
    for (sets, proven, expected) in cases {
        let voters: Vec<Vec<ReplicaId>> =
            sets.iter().map(|set| set.iter().map(member).collect()).collect();
        let met = meets_every_majority(&voters, &proven.iter().map(member).collect());
        assert_eq!(met, expected, "{proven:?} of {sets:?}");
    }
}
