//! The queries of the controller.

use walrus_metadata::{AddPartitions, Command, Leader, Metadata, Roll};
use walrus_types::{BrokerEpoch, NodeId};

use crate::world::{NOW, apply, new_topic, on, partition, register, roll, topic, world};

fn leases(state: &Metadata) -> Vec<(i32, u64, u32)> {
    state.leases().map(|(leader, n)| (leader.node.0, leader.broker_epoch.0, n)).collect()
}

#[test]
fn leaderships_are_counted_by_broker_epoch_through_every_command() {
    let mut state = world(3);
    assert_eq!(leases(&state), [(1, 1, 1)]);
    let create = Command::CreateTopics(vec![new_topic(2, "u", 3, &[2, 1, 3])]);
    apply(&mut state, &create);
    assert_eq!(leases(&state), [(1, 1, 1), (2, 1, 3)]);
    let partitions = vec![on(&[1, 2, 3]), on(&[3, 2, 1])];
    let add = AddPartitions { topic: topic(2), expected: 3, partitions, at: NOW };
    apply(&mut state, &Command::AddPartitions(add.clone()));
    apply(&mut state, &Command::AddPartitions(add));
    assert_eq!(leases(&state), [(1, 1, 2), (2, 1, 3), (3, 1, 1)]);
    apply(&mut state, &Command::Register(register(1, 2)));
    let mut moves = roll(1, 5, &[1, 2, 3]);
    moves.next.leader.broker_epoch = BrokerEpoch(2);
    apply(&mut state, &Command::Roll(vec![moves]));
    assert_eq!(leases(&state), [(1, 1, 1), (1, 2, 1), (2, 1, 3), (3, 1, 1)]);
    assert_eq!(state.leases_of(NodeId(1)), 2);
    assert_eq!([1, 2, 3, 4].map(|node| state.open_on(NodeId(node))), [6, 6, 6, 0]);
    let of_two = |leader: Leader| leader.node == NodeId(2);
    let places: Vec<_> = state.led_by(of_two).map(|(place, _)| place).collect();
    assert_eq!(places, [0, 1, 2].map(|index| partition(2, index)));
    let left: Vec<_> = state.left_open().map(|(place, _)| place).collect();
    assert_eq!(left, [partition(2, 3)], "led by the first life of node 1");
    assert_eq!(
        Metadata::decode(&state.encode()).map(|decoded| leases(&decoded)),
        Ok(leases(&state))
    );
    apply(&mut state, &Command::DeleteTopics(vec![topic(2)]));
    assert_eq!(leases(&state), [(1, 2, 1)]);
    assert_eq!(state.left_open().count(), 0);
    assert_eq!(state.open_on(NodeId(3)), 1);
}

#[test]
fn all_segments_with_a_replica_on_a_node_are_listed() {
    let mut state = world(3);
    apply(&mut state, &Command::Register(register(4, 1)));
    let rolls =
        vec![roll(1, 5, &[2, 3, 4]), roll(2, 9, &[1, 2, 3]), Roll { ..roll(3, 12, &[4, 2, 3]) }];
    apply(&mut state, &Command::Roll(rolls));
    let held = |node| {
        let held = state.held_by(NodeId(node));
        held.map(|(_, segment)| segment.key().epoch.0).collect::<Vec<_>>()
    };
    let cases = [(1, vec![1, 3]), (2, vec![1, 2, 3, 4]), (4, vec![2, 4]), (9, vec![])];
    for (node, epochs) in cases {
        assert_eq!(held(node), epochs, "node {node}");
    }
}
