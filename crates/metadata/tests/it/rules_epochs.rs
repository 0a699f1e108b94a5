//! Which leader epochs of clients are valid, and where an epoch ends.

use walrus_metadata::{ClientEpoch, Command, Coverage, EpochEnd, Metadata, Reason, Reply, Roll};
use walrus_types::{Epoch, Offset};

use crate::world::{apply, fence, partition, prune, register, replica, roll, sealed, world};

/// Why epoch 1, 2, 3 … ended and where, and which node leads the next one. Ends that repeat are
/// segments without records.
type Chain = &'static [(Reason, i64, i32)];

/// The chain of three nodes that this makes; node 1 leads first.
fn made(rolls: Chain) -> Metadata {
    let mut state = world(3);
    let (mut base, mut led, mut broker_epochs) = (0, 1, [1; 4]);
    for (epoch, (reason, end, next)) in (1..).zip(rolls) {
        let forced = matches!(reason, Reason::Failover | Reason::Unsafe);
        let nodes: Vec<i32> = (1..=3).map(|at| (next + at + 1) % 3 + 1).collect();
        let mut roll = Roll {
            sealed: sealed(*end, (end - base).unsigned_abs() * 10),
            reason: *reason,
            ..roll(epoch, *end, &nodes)
        };
        if forced {
            // Its leader is fenced, and registers with a new broker epoch.
            let epoch = &mut broker_epochs[usize::try_from(led).unwrap()];
            apply(&mut state, &fence(led, *epoch));
            *epoch += 1;
            apply(&mut state, &Command::Register(register(led, *epoch)));
        }
        if *reason == Reason::Unsafe {
            let holders = vec![replica(1), replica(2), replica(3)];
            roll.coverage = Coverage::Lossy { holders, seen: Offset(end + 1) };
        }
        roll.next.leader.broker_epoch.0 = broker_epochs[usize::try_from(*next).unwrap()];
        match apply(&mut state, &Command::Roll(vec![roll])) {
            Reply::Rolled(each) if each[0].is_ok() => {}
            reply => panic!("{reply:?}"),
        }
        (base, led) = (*end, *next);
    }
    state
}

#[test]
fn a_leader_epoch_lasts_while_its_node_leads_and_nothing_is_lost() {
    use Reason::{Balance, Bytes, Entries, Failover, QuorumLost, Restart, Unsafe};
    let cases: [(Chain, i32); 10] = [
        (&[], 1),
        (&[(Entries, 5, 1), (Bytes, 9, 1)], 1),
        (&[(Entries, 5, 1), (Restart, 5, 1), (QuorumLost, 9, 1)], 1),
        // Another node leads.
        (&[(Entries, 5, 1), (Balance, 9, 2)], 3),
        (&[(Entries, 5, 1), (Balance, 9, 2), (Entries, 12, 2)], 3),
        // It comes back, and the other one wrote something, or nothing.
        (&[(Balance, 5, 2), (Balance, 9, 1), (Entries, 12, 1)], 3),
        (&[(Balance, 5, 2), (Balance, 5, 1), (Entries, 12, 1)], 1),
        // It was fenced and leads again.
        (&[(Entries, 5, 1), (Failover, 9, 1), (Entries, 12, 1)], 3),
        (&[(Entries, 5, 1), (Unsafe, 9, 1), (Entries, 12, 1)], 3),
        // The segment that was opened after the loss has no records.
        (&[(Entries, 5, 1), (Unsafe, 9, 1), (Entries, 9, 1), (Entries, 12, 1)], 4),
    ];
    for (rolls, since) in cases {
        let state = made(rolls);
        let leadership = state.partition(partition(1, 0)).unwrap().leadership();
        let current = i32::try_from(rolls.len()).unwrap() + 1;
        assert_eq!((leadership.since.0, leadership.current.0), (since, current), "{rolls:?}");
        for given in -2..=current + 1 {
            let expected = match given {
                given if given < 0 => ClientEpoch::Holds,
                given if given < since => ClientEpoch::Fenced,
                given if given <= current => ClientEpoch::Holds,
                _ => ClientEpoch::Ahead,
            };
            assert_eq!(leadership.judge(given), expected, "{given} after {rolls:?}");
        }
    }
}

#[test]
fn a_leader_epoch_ends_where_its_leadership_ends() {
    use Reason::{Balance, Entries, Unsafe};
    let ask = |state: &Metadata, asked| {
        let partition = state.partition(partition(1, 0)).unwrap();
        let EpochEnd { epoch, end } = partition.epoch_end(Epoch(asked));
        (epoch.0, end.map(|end| end.0))
    };
    // Node 1 wrote [0,5) and [5,9), node 2 [9,12); 4 has no records; node 3 wrote [12,15), of
    // which some may be lost, and goes on.
    let mut state = made(&[
        (Entries, 5, 1),
        (Balance, 9, 2),
        (Entries, 12, 2),
        (Balance, 12, 3),
        (Unsafe, 15, 3),
    ]);
    let whole = [
        (0, (0, Some(0))),
        (1, (1, Some(9))),
        (2, (2, Some(9))),
        (3, (3, Some(12))),
        (4, (3, Some(12))),
        (5, (5, Some(15))),
        (6, (6, None)),
        (7, (6, None)),
    ];
    for (asked, expected) in whole {
        assert_eq!(ask(&state, asked), expected, "epoch {asked}");
    }
    // Epoch 1 was deleted and may have belonged to the same leadership as 2. An epoch before a loss
    // did not.
    apply(&mut state, &Command::Prune(vec![prune(6, 7)]));
    for (asked, expected) in [(0, (0, Some(9))), (1, (1, Some(9))), (2, (2, Some(9)))] {
        assert_eq!(ask(&state, asked), expected, "epoch {asked}");
    }
    apply(&mut state, &Command::Prune(vec![prune(6, 16)]));
    for (asked, expected) in [(5, (5, Some(16))), (6, (6, None))] {
        assert_eq!(ask(&state, asked), expected, "epoch {asked}");
    }
}
