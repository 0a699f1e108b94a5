use std::{collections::BTreeSet, time::Instant};

use uuid::Uuid;
use walrus_metadata::{
    Address, Addresses, Command, Coverage, Fence, Leader, NewTopic, Placement, Reason, Register,
    ReplicaId, Roll, SealedAt,
};
use walrus_types::{BrokerEpoch, ClusterId, NodeId, Offset, StorageId, TopicId, TopicPartition};

use super::*;
use crate::operations::census::Latest;

fn uuid(of: i32) -> Uuid {
    Uuid::from_u128(u128::try_from(of).unwrap())
}

fn placement() -> Placement {
    let member = |node| ReplicaId { node: NodeId(node), storage: StorageId(uuid(node)) };
    let leader = Leader { node: NodeId(1), broker_epoch: BrokerEpoch(1) };
    Placement { leader, replicas: (1..=3).map(member).collect(), write_quorum: 2 }
}

fn apply(metadata: &mut Metadata, command: &Command) {
    drop(metadata.apply(metadata.applied() + 1, command));
}

fn create(id: i32, name: &str, partitions: i32) -> Command {
    Command::CreateTopics(vec![NewTopic {
        id: TopicId(uuid(id)),
        name: name.to_owned(),
        replicas_target: 3,
        partitions: (0..partitions).map(|_| placement()).collect(),
        configs: vec![],
        at: TimestampMs(0),
    }])
}

fn roll(metadata: &Metadata, topic: i32, partitions: std::ops::Range<i32>) -> Command {
    let roll = |partition| {
        let topic = TopicId(uuid(topic));
        let id = TopicPartition { topic, partition: PartitionIndex(partition) };
        let open = metadata.partition(id).unwrap().open().key;
        let end = Offset(open.base.0 + 5);
        Roll {
            partition: id,
            expected: open.epoch,
            sealed: SealedAt { end, bytes: 500, max_timestamp: TimestampMs(7) },
            coverage: Coverage::Quorum,
            next: placement(),
            reason: Reason::Operator,
            at: TimestampMs(0),
        }
    };
    Command::Roll(partitions.map(roll).collect())
}

/// A cluster of three nodes. `partitions` is the number per topic, `sealed` the number of sealed
/// segments per partition.
fn cluster(topics: i32, partitions: i32, sealed: i32) -> Metadata {
    let mut metadata = Metadata::default();
    for node in 1..=3 {
        let door = |port| Address { host: "h".into(), port };
        apply(
            &mut metadata,
            &Command::Register(Register {
                node: NodeId(node),
                storage: StorageId(uuid(node)),
                broker_epoch: BrokerEpoch(1),
                cluster: ClusterId(uuid(99)),
                rack: None,
                addresses: Addresses { client: door(9091), peer: door(6001), admin: door(7071) },
                at: TimestampMs(0),
            }),
        );
    }
    for topic in 1..=topics {
        apply(&mut metadata, &create(topic, &format!("topic-{topic}"), partitions));
        for _ in 0..sealed {
            let rolls = roll(&metadata, topic, 0..partitions);
            apply(&mut metadata, &rolls);
        }
    }
    metadata
}

#[test]
fn all_partitions_are_told_by_name_with_what_is_sealed() {
    let metadata = cluster(100, 100, 10);
    let began = Instant::now();
    let census = Latest::default();
    let census = census.of(&metadata, |_| 2);
    let counted = began.elapsed();
    let topics = topics(&metadata, None, |_| retention::Keep::default());
    let listed = began.elapsed();
    let bytes = serde_json::to_vec(&topics).unwrap().len();
    println!(
        "counted {counted:?}, listed {listed:?}, written {:?}: {bytes} bytes",
        began.elapsed()
    );

    assert!(topics.is_sorted_by_key(|topic| topic.topic.clone()));
    let partitions: Vec<_> = topics.iter().flat_map(|topic| &topic.partitions).collect();
    assert_eq!(partitions.len(), 10_000);
    let all = |entry: &&PartitionEntry| {
        (entry.segments, entry.sealed_bytes, entry.oldest_ms) == (11, 5_000, Some(TimestampMs(7)))
    };
    assert!(partitions.iter().all(all));
    assert_eq!((census.segments.total, census.segments.below_target), (110_000, 0));
    assert_eq!(census.holding(NodeId(2)).sealed, 100_000);
}

fn whole(
    metadata: &Metadata,
    changed: Option<&Changed>,
    since: Option<u64>,
    gone: BTreeSet<String>,
) -> Snapshot {
    Snapshot {
        cluster: "c".into(),
        name: None,
        answered_by: NodeId(1),
        metadata_version: metadata.applied(),
        since,
        gone: gone.into_iter().collect(),
        operations: None,
        at_ms: TimestampMs(0),
        group: MetadataQuorum {
            leader: None,
            term: 1,
            voters: 3,
            voters_wanted: None,
            quorum: 2,
            silent_ms: None,
        },
        nodes: vec![],
        topics: topics(metadata, changed, |_| retention::Keep::default()),
        every_ms: None,
        observed: None,
        health: None,
    }
}

#[test]
fn what_changed_on_top_of_what_was_known_is_all() {
    let before = cluster(4, 3, 1);
    let mut now = before.clone();
    for command in [
        roll(&now, 2, 1..3),
        create(9, "topic-25", 2),
        Command::DeleteTopics(vec![TopicId(uuid(1)), TopicId(uuid(3))]),
        create(10, "topic-3", 1),
    ] {
        apply(&mut now, &command);
    }
    let changed = changes::since(&now, &before).unwrap();
    let sent = whole(&now, Some(&changed), Some(before.applied()), changed.gone.clone());
    assert_eq!(sent.topics.iter().map(|topic| topic.partitions.len()).sum::<usize>(), 5);
    let known = whole(&before, None, None, BTreeSet::new());
    let all = whole(&now, None, None, BTreeSet::new());
    assert_eq!(all.topics.len(), 4);
    assert_eq!(sent.clone().onto(&known), Some(all.clone()));
    assert_eq!(sent.onto(&all), None, "of another version");
    let unchanged = changes::since(&now, &now).unwrap();
    assert_eq!(unchanged, Changed::default());
}

#[test]
fn segments_are_counted_once_for_all_who_ask_for_a_version() {
    let latest = Latest::default();
    let mut metadata = cluster(1, 1, 1);
    let first = latest.of(&metadata, |_| 2);
    assert!(Arc::ptr_eq(&first, &latest.of(&metadata, |_| unreachable!("it is known"))));
    let rolled = roll(&metadata, 1, 0..1);
    apply(&mut metadata, &rolled);
    let next = latest.of(&metadata, |_| 2);
    assert_eq!((first.segments.total, next.segments.total), (2, 3));
}

#[test]
fn of_a_node_that_changed_what_it_leads_is_told() {
    let mut before = cluster(2, 3, 0);
    let second = Leader { node: NodeId(2), broker_epoch: BrokerEpoch(1) };
    let led = Placement { leader: second, ..placement() };
    let mut command = create(9, "elsewhere", 2);
    if let Command::CreateTopics(topics) = &mut command {
        topics[0].partitions[1] = led;
    }
    apply(&mut before, &command);
    let mut now = before.clone();
    let node = second.node;
    let broker_epoch = second.broker_epoch;
    apply(&mut now, &Command::Fence(Fence { node, broker_epoch, at: TimestampMs(1) }));
    let changed = changes::since(&now, &before).unwrap();
    let sent: Vec<_> = changed.topics.into_iter().collect();
    assert_eq!(sent, [(TopicId(uuid(9)), [PartitionIndex(1)].into())]);
}

/// A reader of one node's stream continues at another, which remembers other versions.
#[test]
fn what_changed_since_an_earlier_version_goes_on_top_of_any_later_one() {
    let versions = {
        let mut metadata = cluster(3, 2, 1);
        let mut versions = vec![metadata.clone()];
        for step in 0..7 {
            let command = match step {
                0 => roll(&metadata, 2, 0..1),
                1 => Command::DeleteTopics(vec![TopicId(uuid(1))]),
                2 => create(10, "topic-1", 1),
                3 => Command::Fence(Fence {
                    node: NodeId(1),
                    broker_epoch: BrokerEpoch(1),
                    at: TimestampMs(1),
                }),
                4 => create(11, "topic-4", 3),
                5 => Command::DeleteTopics(vec![TopicId(uuid(10)), TopicId(uuid(11))]),
                _ => create(12, "topic-1", 2),
            };
            apply(&mut metadata, &command);
            versions.push(metadata.clone());
        }
        versions
    };
    let mut pairs = 0;
    for (at, now) in versions.iter().enumerate() {
        for (known_at, known) in versions[..=at].iter().enumerate() {
            for earlier in &versions[..=known_at] {
                let changed = changes::since(now, earlier).unwrap();
                let since = Some(known.applied());
                let gone = changed.gone.clone();
                let sent = whole(now, Some(&changed), since, gone);
                let all = whole(now, None, None, BTreeSet::new());
                assert_eq!(sent.onto(&whole(known, None, None, BTreeSet::new())), Some(all));
                pairs += 1;
            }
        }
    }
    assert_eq!(pairs, 120);
}
