//! A coordinator serves a group whatever its records say.

use bytes::Bytes;
use walrus_groups::{
    Answer, Heartbeat, Leaver, State,
    records::{
        GroupValue, MemberValue, Record, Role, Seat, Sharer, StoredQueue, Task, Thread, TypedRecord,
    },
};
use walrus_queues::{Saved, Stored};
use walrus_types::{PartitionIndex, TimestampMs, TopicId, TopicPartition};

use super::shard::{Shard, join};

fn loaded(log: Vec<Record>) -> Shard {
    let mut shard = Shard::new();
    shard.log = log;
    shard.fail_over(false);
    shard
}

fn typed(record: TypedRecord) -> Record {
    Record::Typed { group: "g".into(), record }
}

#[test]
fn a_share_group_with_impossible_epochs_and_partitions_takes_members() {
    let partition = |index| TopicPartition {
        topic: TopicId::from_bytes([b't'; 16]),
        partition: PartitionIndex(index),
    };
    let own = Sharer { topics: ["t3".into()].into(), assigned: [partition(i32::MAX)].into() };
    let seat = Seat { epoch: -9, own, ..Seat::default() };
    let queue = StoredQueue { topic: "t3".into(), stored: Stored::unclaimed(Saved::default()) };
    let mut shard = loaded(vec![
        typed(TypedRecord::ShareEpoch(-7)),
        typed(TypedRecord::Sharer("old".into(), Some(Box::new(seat)))),
        typed(TypedRecord::Queue(partition(0), Some(queue))),
    ]);
    let request = Heartbeat {
        group: "g".into(),
        member: "new".into(),
        topics: Some(["t3".into()].into()),
        ..Heartbeat::default()
    };
    let answer = shard
        .ask(|coordinator, waiter, at, out| coordinator.share_heartbeat(&request, waiter, at, out));
    let Some(Answer::Heartbeat(Ok(response))) = answer else { panic!("{answer:?}") };
    assert!(response.epoch > 0, "{response:?}");
    assert!(!response.assignment.unwrap().is_empty());
}

#[test]
fn a_streams_group_whose_threads_have_impossible_tasks_takes_members() {
    let active = |partition, subtopology| (Task { partition, subtopology }, (Role::Active, 5));
    let own = Thread { assigned: [active(0, 0), active(-1, 99)].into(), ..Thread::default() };
    let seat = Some(Box::new(Seat { epoch: i32::MAX, own, ..Seat::default() }));
    let mut shard = loaded(vec![
        typed(TypedRecord::Topology(join("p", "a2").topology.unwrap())),
        typed(TypedRecord::Thread("p".into(), seat.clone())),
        typed(TypedRecord::Thread("q".into(), seat)),
    ]);
    for member in ["r", "s", "p"] {
        shard.beat(&join(member, "a2")).unwrap();
    }
    assert_eq!(shard.coordinator.describe_streams("g").unwrap().members.len(), 4);
}

#[test]
fn a_member_that_is_listed_twice_leaves_no_instance_id_behind() {
    let member = |instance: &str| MemberValue {
        member: "m".into(),
        instance: Some(instance.into()),
        client_id: String::new(),
        client_host: String::new(),
        rebalance_timeout_ms: 10_000,
        session_timeout_ms: 10_000,
        subscription: Bytes::new(),
        assignment: Bytes::new(),
    };
    let value = GroupValue {
        protocol_type: "connect".into(),
        generation: 1,
        protocol: Some("any".into()),
        leader: None,
        since: TimestampMs(0),
        members: vec![member("a"), member("b")],
    };
    let mut shard = loaded(vec![Record::Group { group: "g".into(), value: Some(value) }]);
    let leavers = [Leaver { member: "m".into(), instance: None }];
    shard.ask(|coordinator, _, at, out| {
        assert_eq!(coordinator.leave("g", &leavers, at, out), Ok(vec![Ok(())]));
    });
    assert_eq!(shard.coordinator.state("g"), Some(State::Empty));
}
