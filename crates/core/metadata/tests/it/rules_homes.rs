//! Which rolls make a partition remember the nodes to which it returns.

use walrus_metadata::{Command, Metadata, NodeChange, Reason, Reply, Roll};

use crate::world::{apply, partition, register, roll, set_state, upgraded, world};

/// The partition is on the nodes 1 to 3.
fn five_nodes() -> Metadata {
    let mut state = world(3);
    for node in [4, 5] {
        apply(&mut state, &Command::Register(register(node, 1)));
    }
    state
}

/// Seals ten more records, and continues on these nodes.
fn move_to(state: &mut Metadata, to: &[i32], reason: Reason) {
    let open = state.partition(partition(1, 0)).unwrap().open().key;
    let roll = Roll { reason, ..roll(open.epoch.0, open.base.0 + 10, to) };
    let reply = apply(state, &Command::Roll(vec![roll]));
    assert!(matches!(&reply, Reply::Rolled(each) if each[0].is_ok()), "{reply:?}");
    assert_eq!(Metadata::decode(&state.encode()).as_ref(), Ok(&*state), "a snapshot keeps it");
}

fn home(state: &Metadata) -> Vec<i32> {
    let home = state.home(state.partition(partition(1, 0)).unwrap());
    home.iter().map(|replica| replica.node.0).collect()
}

#[test]
fn a_partition_remembers_its_home_through_further_failures_until_it_is_back() {
    let mut state = upgraded(five_nodes(), 5);
    move_to(&mut state, &[1, 2, 4], Reason::QuorumLost);
    assert_eq!(home(&state), [1, 2, 3]);
    move_to(&mut state, &[1, 5, 4], Reason::QuorumLost);
    assert_eq!(home(&state), [1, 2, 3]);
    move_to(&mut state, &[1, 2, 3], Reason::Config);
    assert_eq!(home(&state), [0; 0]);
}

#[test]
fn a_running_node_that_the_balance_exchanges_is_not_awaited() {
    let mut state = upgraded(five_nodes(), 5);
    move_to(&mut state, &[1, 2, 4], Reason::Balance);
    assert_eq!(home(&state), [0; 0]);
}

#[test]
fn a_stand_in_stays_when_the_absent_node_is_drained() {
    let mut state = upgraded(five_nodes(), 5);
    move_to(&mut state, &[1, 2, 4], Reason::QuorumLost);
    apply(&mut state, &set_state(3, NodeChange::Drain));
    assert_eq!(home(&state), [0; 0]);
}

#[test]
fn no_home_is_recorded_before_the_upgrade_is_finished() {
    let mut state = upgraded(five_nodes(), 4);
    move_to(&mut state, &[1, 2, 4], Reason::QuorumLost);
    assert_eq!(home(&state), [0; 0]);
}
