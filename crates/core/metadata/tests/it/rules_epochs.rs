//! Which leader epochs clients see, which of theirs are valid, and when they learn of a truncation.

use walrus_metadata::{
    Chain, ClientEpoch, Command, Compact, CompactStep, ConfigResource, Coverage, Metadata,
    Reason::{self, Balance, Bytes, Entries, Failover, QuorumLost, Restart, Unsafe},
    Replace, Reply, Roll, SetConfigs,
    features::CONFIG,
};
use walrus_types::{Epoch, Offset};

use crate::world::{NOW, apply, fence, partition, prune, register, replica, roll, sealed, world};

/// Why epoch 1, 2, 3 … ended and where, and which node leads the next one. Ends that repeat are
/// segments without records.
type Rolls = &'static [(Reason, i64, i32)];

/// Each with the first epoch of its last leadership.
const CHAINS: [(Rolls, i32); 11] = [
    (&[], 1),
    (&[(Entries, 5, 1), (Bytes, 9, 1)], 1),
    (&[(Entries, 0, 1), (Bytes, 9, 1)], 1),
    (&[(Entries, 5, 1), (Restart, 5, 1), (QuorumLost, 9, 1)], 1),
    // Another node leads.
    (&[(Entries, 5, 1), (Balance, 9, 2)], 3),
    (&[(Entries, 5, 1), (Balance, 9, 2), (Entries, 12, 2), (Entries, 15, 2)], 3),
    // It comes back.
    (&[(Balance, 5, 2), (Balance, 9, 1), (Entries, 12, 1)], 3),
    // It was fenced and leads again.
    (&[(Entries, 5, 1), (Failover, 9, 1), (Entries, 12, 1)], 3),
    (&[(Entries, 5, 1), (Unsafe, 9, 1), (Entries, 12, 1)], 3),
    (&[(Balance, 5, 2), (Unsafe, 9, 3), (Balance, 12, 1), (Entries, 15, 1)], 4),
    (&[(Unsafe, 5, 2), (Entries, 9, 2), (Unsafe, 12, 1), (Entries, 15, 1)], 4),
];

fn finalise(state: &mut Metadata, level: u16) {
    let changes = vec![(CONFIG.to_owned(), Some(level.to_string()))];
    let set = SetConfigs { resource: ConfigResource::Cluster, changes };
    assert_eq!(apply(state, &Command::SetConfigs(vec![set])), Reply::ConfigsSet(vec![Ok(())]));
}

/// The states of three nodes before and after each roll. Node 1 leads first. The cluster has
/// feature level 2 until `upgraded_at` rolls are done, and level 3 from then on.
fn states(rolls: Rolls, upgraded_at: usize) -> Vec<Metadata> {
    let mut state = world(3);
    finalise(&mut state, 2);
    let mut states = vec![state.clone()];
    let mut base = 0;
    let mut led = 1;
    let mut broker_epochs = [1; 4];
    for (epoch, (reason, end, next)) in (1..).zip(rolls) {
        if states.len() > upgraded_at {
            finalise(&mut state, 3);
        }
        let nodes: Vec<i32> = (1..=3).map(|at| (next + at + 1) % 3 + 1).collect();
        let mut roll = Roll {
            sealed: sealed(*end, (end - base).unsigned_abs() * 10),
            reason: *reason,
            ..roll(epoch, *end, &nodes)
        };
        if matches!(reason, Failover | Unsafe) {
            // Its leader is fenced, and registers with a new broker epoch.
            let epoch = &mut broker_epochs[usize::try_from(led).unwrap()];
            apply(&mut state, &fence(led, *epoch));
            *epoch += 1;
            apply(&mut state, &Command::Register(register(led, *epoch)));
        }
        if *reason == Unsafe {
            let holders = vec![replica(1), replica(2), replica(3)];
            roll.coverage = Coverage::Lossy { holders, seen: Offset(end + 1) };
        }
        roll.next.leader.broker_epoch.0 = broker_epochs[usize::try_from(*next).unwrap()];
        match apply(&mut state, &Command::Roll(vec![roll])) {
            Reply::Rolled(each) if each[0].is_ok() => {}
            reply => panic!("{reply:?}"),
        }
        base = *end;
        led = *next;
        states.push(state.clone());
    }
    states
}

fn made(rolls: Rolls, upgraded_at: usize) -> Metadata {
    states(rolls, upgraded_at).pop().unwrap()
}

fn chain(state: &Metadata) -> &Chain {
    state.partition(partition(1, 0)).unwrap()
}

/// The state after a compaction has joined all sealed segments that it may join.
fn compacted(state: &Metadata) -> Metadata {
    let before = chain(state);
    let mut state = state.clone();
    let mut step = |run, step| {
        let compact = Compact { partition: partition(1, 0), run, step };
        let reply = apply(&mut state, &Command::Compact(Box::new(compact)));
        assert_eq!(reply, Reply::Compacted(Ok(())));
    };
    step(0, CompactStep::Begin(before.open().leader));
    let keys: Vec<_> = before.sealed().iter().map(|(key, _)| *key).collect();
    for inputs in keys.chunk_by(|a, b| !before.is_lost_between(*a, *b)) {
        let inputs = inputs.to_vec();
        let replicas = before.open().replicas.to_vec();
        let replace = Replace { inputs, bytes: 1, max_timestamp: NOW, digest: 7.into(), replicas };
        step(1, CompactStep::Replace(replace));
    }
    state
}

/// The epoch of the record at `offset`, for a client with current metadata.
fn epoch_at(state: &Metadata, offset: i64) -> Epoch {
    let chain = chain(state);
    chain.epoch_at(Offset(offset), chain.leader_epoch().0, state.features()).unwrap()
}

#[test]
fn a_leader_epoch_lasts_while_its_node_leads_and_nothing_is_lost() {
    for (rolls, since) in CHAINS {
        let current = i32::try_from(rolls.len()).unwrap() + 1;
        for (upgraded_at, shown) in [(0, since), (usize::MAX, current)] {
            let state = made(rolls, upgraded_at);
            assert_eq!(chain(&state).leader_epoch(), Epoch(shown), "{rolls:?}");
            // No client has seen epoch 0.
            for given in (-2..=current + 1).filter(|given| *given != 0) {
                let expected = match given {
                    given if given < 0 => ClientEpoch::Holds,
                    given if given < since => ClientEpoch::Fenced,
                    given if given <= current => ClientEpoch::Holds,
                    _ => ClientEpoch::Ahead,
                };
                assert_eq!(chain(&state).judge(given), expected, "{given} after {rolls:?}");
            }
        }
    }
}

#[test]
fn with_a_rack_an_old_epoch_is_refused_only_after_a_loss_or_before_the_upgrade() {
    let moved: Rolls = &[(Balance, 5, 2)];
    let lost: Rolls = &[(Unsafe, 5, 2)];
    for (rolls, upgraded_at, expected) in [
        (moved, 0, ClientEpoch::Holds),
        (moved, usize::MAX, ClientEpoch::Fenced),
        (lost, 0, ClientEpoch::Fenced),
    ] {
        assert_eq!(chain(&made(rolls, upgraded_at)).judge_with_rack(1), expected, "{rolls:?}");
    }
}

#[test]
fn the_leader_epoch_never_falls_and_survives_snapshots_and_compaction() {
    for (rolls, _) in CHAINS {
        for upgraded_at in 0..=rolls.len() {
            let states = states(rolls, upgraded_at);
            let shown = states.iter().map(|state| chain(state).leader_epoch());
            assert!(shown.is_sorted(), "{rolls:?}, upgraded at {upgraded_at}");
            for state in &states {
                assert_eq!(Metadata::decode(&state.encode()).as_ref(), Ok(state));
                assert_eq!(chain(&compacted(state)).leader_epoch(), chain(state).leader_epoch());
            }
        }
    }
}

#[test]
fn a_later_read_of_a_later_record_never_has_an_older_epoch() {
    for (rolls, _) in CHAINS {
        for upgraded_at in 0..=rolls.len() {
            let mut states = states(rolls, upgraded_at);
            states.push(compacted(states.last().unwrap()));
            for pair in states.windows(2) {
                for offset in 0..chain(&pair[0]).open().key.base.0 {
                    let before = epoch_at(&pair[0], offset);
                    let after = epoch_at(&pair[1], offset);
                    let next = epoch_at(&pair[1], offset + 1);
                    let all = [before, after, next, chain(&pair[1]).leader_epoch()];
                    assert!(all.is_sorted(), "{all:?} at {offset}, {rolls:?}, {upgraded_at}");
                }
            }
        }
    }
}

#[test]
fn no_epoch_shows_a_truncation_unless_records_were_lost() {
    for (rolls, _) in CHAINS {
        for upgraded_at in 0..=rolls.len() {
            let plain = made(rolls, upgraded_at);
            for state in [compacted(&plain), plain] {
                for asked in 1..=rolls.len() + 1 {
                    let lost = rolls[asked - 1..].iter().find(|(reason, ..)| *reason == Unsafe);
                    let found = chain(&state).lost_from(Epoch(i32::try_from(asked).unwrap()));
                    assert_eq!(found, lost.map(|(_, end, _)| Offset(*end)), "{asked}, {rolls:?}");
                }
            }
        }
    }
}

#[test]
fn a_client_that_has_read_lost_records_learns_it_and_no_other_does() {
    for (rolls, _) in CHAINS {
        for upgraded_at in 0..=rolls.len() {
            let states = states(rolls, upgraded_at);
            let last = compacted(states.last().unwrap());
            for (state, (reason, end, _)) in states.iter().zip(rolls) {
                // The last record that stays, and the first one that a lossy seal gives up.
                let lost_from = |offset| chain(&last).lost_from(epoch_at(state, offset));
                if *end > 0 {
                    assert!(lost_from(end - 1).is_none_or(|from| from.0 >= *end), "{rolls:?}");
                }
                if *reason == Unsafe {
                    assert_eq!(lost_from(*end), Some(Offset(*end)), "{rolls:?}, {upgraded_at}");
                }
            }
        }
    }
}

#[test]
fn a_loss_is_known_until_retention_deletes_the_segment_after_it() {
    let mut state = made(&[(Entries, 5, 1), (Unsafe, 9, 1), (Entries, 12, 1)], 0);
    for (log_start, expected) in [(9, Some(9)), (10, Some(10)), (12, None)] {
        apply(&mut state, &Command::Prune(vec![prune(4, log_start)]));
        assert_eq!(chain(&state).lost_from(Epoch(1)), expected.map(Offset), "from {log_start}");
        assert_eq!(chain(&state).lost_from(Epoch(3)), None);
    }
}
