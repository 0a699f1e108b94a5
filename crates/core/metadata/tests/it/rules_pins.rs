//! Pins: how long they last, the replication factor that they give, and the nodes that they empty.

use walrus_metadata::{Assign, Assignment, Chain, Command, Metadata, NodeChange, Reply, Roll};
use walrus_types::NodeId;

use crate::world::{apply, new_topic, partition, roll, sealed, set_state, topic, upgraded_world};

/// Four nodes, and a second topic with two partitions on the nodes 1 and 2. The first one is deleted.
fn world() -> Metadata {
    let mut state = upgraded_world(4);
    let mut two = new_topic(2, "two", 2, &[1, 2]);
    two.replicas_target = 2;
    apply(&mut state, &Command::CreateTopics(vec![two]));
    apply(&mut state, &Command::DeleteTopics(vec![topic(1)]));
    state
}

fn nodes(ids: &[i32]) -> Vec<NodeId> {
    ids.iter().copied().map(NodeId).collect()
}

fn chain(state: &Metadata, index: i32) -> &Chain {
    state.partition(partition(2, index)).unwrap()
}

/// Applies a command that assigns a partition to these nodes, or to none.
fn change(state: &mut Metadata, command: fn(Vec<Assign>) -> Command, index: i32, to: &[i32]) {
    let known = chain(state, index);
    let from = known.open().replicas.iter().map(|replica| replica.node).collect();
    let assign = Assign {
        partition: partition(2, index),
        expected: known.assignment().map(|known| Assignment::clone(known)),
        assignment: (!to.is_empty()).then(|| Assignment { to: nodes(to), from }),
    };
    assert_eq!(apply(state, &command(vec![assign])), Reply::Assigned(vec![Ok(())]));
    assert_eq!(Metadata::decode(&state.encode()).as_ref(), Ok(&*state), "a snapshot keeps it");
}

fn move_to(state: &mut Metadata, index: i32, to: &[i32]) {
    let epoch = chain(state, index).open().key.epoch.0;
    let roll = Roll { partition: partition(2, index), sealed: sealed(0, 0), ..roll(epoch, 0, to) };
    let reply = apply(state, &Command::Roll(vec![roll]));
    assert!(matches!(&reply, Reply::Rolled(each) if each[0].is_ok()), "{reply:?}");
}

/// The replication factor of the topic, and those of its partitions.
fn factors(state: &Metadata) -> (u8, [u8; 2]) {
    let topic = state.topic(topic(2)).unwrap();
    (topic.replicas_target, [0, 1].map(|index| topic.factor_of(chain(state, index))))
}

#[test]
fn a_pin_outlasts_its_reassignment_until_it_is_released() {
    let mut state = world();
    change(&mut state, Command::Pin, 0, &[3, 4]);
    change(&mut state, Command::Assign, 0, &[]);
    assert!(chain(&state, 0).assignment().is_none());
    assert_eq!(chain(&state, 0).wanted_nodes(), nodes(&[3, 4]));
    change(&mut state, Command::Pin, 0, &[]);
    assert_eq!(chain(&state, 0).wanted_nodes(), []);
}

#[test]
fn the_topic_takes_the_replication_factor_when_all_partitions_have_it() {
    let mut state = world();
    change(&mut state, Command::Pin, 0, &[1]);
    assert_eq!(factors(&state), (2, [1, 2]));
    move_to(&mut state, 0, &[1]);
    change(&mut state, Command::Pin, 1, &[2]);
    assert_eq!(factors(&state), (1, [1, 1]));
    change(&mut state, Command::Pin, 0, &[]);
    assert_eq!(factors(&state), (1, [1, 1]));
}

#[test]
fn a_new_replication_factor_of_the_topic_changes_its_pins_and_makes_none() {
    let mut state = world();
    change(&mut state, Command::Pin, 0, &[3, 4]);
    change(&mut state, Command::Assign, 0, &[3, 4, 1]);
    change(&mut state, Command::Assign, 1, &[1, 2, 3]);
    assert_eq!(chain(&state, 0).pin().unwrap().nodes, nodes(&[3, 4, 1]));
    assert!(chain(&state, 1).pin().is_none());
    assert_eq!(factors(&state), (3, [3, 3]));
}

#[test]
fn a_removal_releases_the_pins_that_name_its_node() {
    let mut state = world();
    change(&mut state, Command::Pin, 0, &[1, 4]);
    change(&mut state, Command::Pin, 1, &[1, 3]);
    apply(&mut state, &set_state(4, NodeChange::Drain));
    assert!(chain(&state, 0).pin().is_some(), "a drain can be taken back");
    apply(&mut state, &set_state(4, NodeChange::Remove));
    assert_eq!(chain(&state, 0).wanted_nodes(), []);
    assert_eq!(chain(&state, 1).wanted_nodes(), nodes(&[1, 3]));
}

#[test]
fn a_node_is_emptied_by_the_reassignment_of_its_last_partition_until_one_returns() {
    let mut state = world();
    let emptied = |state: &Metadata| state.emptied_nodes().into_iter().collect::<Vec<_>>();
    change(&mut state, Command::Pin, 0, &[3, 2]);
    move_to(&mut state, 0, &[3, 2]);
    move_to(&mut state, 1, &[3, 2]);
    assert_eq!(emptied(&state), [], "the cluster itself has moved the last one");
    move_to(&mut state, 1, &[1, 2]);
    change(&mut state, Command::Pin, 1, &[3, 2]);
    assert_eq!(emptied(&state), [], "it has not moved yet");
    move_to(&mut state, 1, &[3, 2]);
    assert_eq!(emptied(&state), nodes(&[1]));
    change(&mut state, Command::Pin, 1, &[2, 3]);
    assert_eq!(emptied(&state), nodes(&[1]));
    change(&mut state, Command::Pin, 1, &[]);
    assert_eq!(emptied(&state), nodes(&[1]), "another pin has helped to empty it");
    move_to(&mut state, 1, &[2, 1]);
    assert_eq!(emptied(&state), []);
}
