//! Reassignments: requests and their responses.

use walrus_metadata::{NodeChange, Placement, Reason, Reply, Roll, SealedAt, SetNodeState};
use walrus_types::{Offset, TimestampMs};
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
            list_partition_reassignments_request::ListPartitionReassignmentsTopics,
        },
    },
    response,
};

use super::*;
use walrus_testing::metadata as fake;

fn name() -> TopicName {
    let metadata = fake::cluster(1, 1);
    let topic = metadata.topic(fake::partition(0).topic).expect("the fake created it");
    TopicName(StrBytes::from_string(topic.name.to_string()))
}

type Wish<'a> = (i32, Option<&'a [i32]>);

fn request(partitions: &[Wish<'_>]) -> AlterPartitionReassignmentsRequest {
    let partitions = partitions.iter().map(|(index, nodes)| {
        let nodes = nodes.map(|nodes| nodes.iter().map(|node| BrokerId(*node)).collect());
        ReassignablePartition::default().with_partition_index(*index).with_replicas(nodes)
    });
    let topic = ReassignableTopic::default().with_name(name());
    let topic = topic.with_partitions(partitions.collect());
    AlterPartitionReassignmentsRequest::default().with_topics(vec![topic])
}

/// Applies a request and returns an error code per partition.
fn assign(metadata: &mut Metadata, partitions: &[Wish<'_>], may_change: bool) -> Vec<i16> {
    let mut planned = plan(metadata, &request(partitions), may_change);
    for assignment in &mut planned {
        let Ok(Some(change)) = &assignment.outcome else { continue };
        let command = command(metadata, vec![change.clone()]);
        match fake::apply(metadata, &command) {
            Reply::Assigned(each) => assert_eq!(each, [Ok(())]),
            other => panic!("{other:?}"),
        }
    }
    let response = altered(planned);
    for version in 0..=1 {
        response::encode(1, version, &response).unwrap();
    }
    let topics = response.responses.iter();
    topics.flat_map(|topic| &topic.partitions).map(|partition| partition.error_code).collect()
}

/// Running reassignments as `index: replicas +adding -removing`.
fn under_way(metadata: &Metadata, asked: Option<&[i32]>) -> Vec<String> {
    let topics = asked.map(|indexes| {
        let topic = ListPartitionReassignmentsTopics::default().with_name(name());
        let other = ListPartitionReassignmentsTopics::default();
        vec![topic.with_partition_indexes(indexes.to_vec()), other]
    });
    let request = ListPartitionReassignmentsRequest::default().with_topics(topics);
    let response = listed(metadata, &request);
    response::encode(1, 0, &response).unwrap();
    let ids = |nodes: &[BrokerId]| -> String {
        nodes.iter().map(|node| node.0.to_string()).collect::<Vec<_>>().join(",")
    };
    let topics = response.topics.iter().flat_map(|topic| &topic.partitions);
    topics
        .map(|partition| {
            let adding = ids(&partition.adding_replicas);
            let removing = ids(&partition.removing_replicas);
            format!(
                "{}: {} +{adding} -{removing}",
                partition.partition_index,
                ids(&partition.replicas)
            )
        })
        .collect()
}

/// Seals the open segment of partition 0 at `end`; the next one has these replicas.
fn roll(metadata: &mut Metadata, end: i64, members: &[i32]) {
    let partition = fake::partition(0);
    let open = metadata.partition(partition).unwrap().open().clone();
    let members: Vec<_> = members.iter().map(|node| fake::member(*node)).collect();
    let leader = walrus_metadata::Leader { node: members[0].node, ..open.leader };
    let write_quorum = u8::try_from(members.len() / 2 + 1).unwrap();
    let is_empty = end == open.key.base.0;
    let reply = fake::apply(
        metadata,
        &Command::Roll(vec![Roll {
            partition,
            expected: open.key.epoch,
            sealed: SealedAt {
                end: Offset(end),
                bytes: u64::from(!is_empty),
                max_timestamp: if is_empty { TimestampMs::NONE } else { fake::NOW },
            },
            coverage: walrus_metadata::Coverage::Quorum,
            next: Placement { leader, replicas: members, write_quorum },
            reason: Reason::Operator,
            at: fake::NOW,
        }]),
    );
    assert!(matches!(&reply, Reply::Rolled(all) if all[0].is_ok()), "{reply:?}");
}

#[test]
fn nodes_that_cannot_store_a_partition_are_refused_and_nothing_changes() {
    let code = |code: ResponseError| code.code();
    let invalid = code(ResponseError::InvalidReplicaAssignment);
    let mut metadata = fake::cluster(4, 2);
    let drain = SetNodeState { node: NodeId(4), expected: None, change: NodeChange::Drain };
    fake::apply(&mut metadata, &Command::SetNodeState(drain));
    let cases: [(&[Wish<'_>], Vec<i16>); 11] = [
        (&[(0, Some(&[]))], vec![invalid]),
        (&[(0, Some(&[1, 2, 9]))], vec![invalid]),
        (&[(0, Some(&[1, 2, -1]))], vec![invalid]),
        (&[(0, Some(&[1, 2, 2]))], vec![invalid]),
        (&[(0, Some(&[1, 2, 4]))], vec![invalid]),
        (&[(0, Some(&[1; 40]))], vec![invalid]),
        (&[(7, Some(&[1, 2, 3]))], vec![code(ResponseError::UnknownTopicOrPartition)]),
        (&[(-1, None)], vec![code(ResponseError::UnknownTopicOrPartition)]),
        (&[(0, None)], vec![code(ResponseError::NoReassignmentInProgress)]),
        (&[(0, Some(&[1, 2, 3])), (0, None)], vec![code(ResponseError::InvalidRequest); 2]),
        (&[], vec![]),
    ];
    for (partitions, expected) in cases {
        assert_eq!(assign(&mut metadata, partitions, true), expected, "{partitions:?}");
        assert_eq!(under_way(&metadata, None), [] as [String; 0]);
    }
}

#[test]
fn before_the_upgrade_the_number_of_replicas_changes_for_all_partitions_or_for_none() {
    let refused = ResponseError::InvalidReplicationFactor.code();
    let one: &[i32] = &[2];
    let two: &[i32] = &[2, 3];
    let cases: [(&[Wish<'_>], bool, Vec<i16>, u8); 5] = [
        (&[(0, Some(two))], true, vec![refused], 3),
        (&[(0, Some(two)), (1, Some(one))], true, vec![refused; 2], 3),
        (&[(0, Some(two)), (1, Some(two))], false, vec![refused; 2], 3),
        (&[(0, Some(two)), (1, Some(two))], true, vec![0, 0], 2),
        (&[(0, Some(&[3, 2, 1])), (1, Some(two))], true, vec![0, refused], 3),
    ];
    for (partitions, may_change, expected, target) in cases {
        let mut metadata = fake::cluster(3, 2);
        assert_eq!(assign(&mut metadata, partitions, may_change), expected, "{partitions:?}");
        let topic = metadata.topic(fake::partition(0).topic).unwrap();
        assert_eq!(topic.replicas_target, target, "{partitions:?}");
    }
}

#[test]
fn progress_follows_from_the_segments() {
    let mut metadata = fake::cluster(4, 2);
    roll(&mut metadata, 10, &[1, 2, 3]);
    assert_eq!(assign(&mut metadata, &[(0, Some(&[4, 1, 2]))], false), [0]);
    let all = ["0: 4,1,2,3 +4 -3"];
    assert_eq!(under_way(&metadata, None), all);
    assert_eq!(under_way(&metadata, Some(&[0, 0, 1, 9])), all);
    assert_eq!(under_way(&metadata, Some(&[1])), [] as [String; 0]);
    // The next segment was copied, the older ones were not.
    roll(&mut metadata, 20, &[4, 1, 2]);
    assert_eq!(under_way(&metadata, None), all);
    for (at, (key, sealed)) in
        metadata.clone().partition(fake::partition(0)).unwrap().sealed().iter().enumerate()
    {
        let members = [4, 1, 2].map(fake::member);
        let set = walrus_metadata::SetReplicas {
            partition: fake::partition(0),
            segment: *key,
            expected: sealed.replicas.to_vec(),
            replicas: members.to_vec(),
            digest: None,
        };
        fake::apply(&mut metadata, &Command::SetReplicas(vec![set]));
        let left = if at == 0 { &all[..] } else { &[] };
        assert_eq!(under_way(&metadata, None), left);
    }
    let arrived = walrus_broker::controller::repair::arrived(&metadata);
    assert_eq!(arrived.len(), 1, "the controller removes it");
    fake::apply(&mut metadata, &Command::Assign(arrived));
    let none = ResponseError::NoReassignmentInProgress.code();
    assert_eq!(assign(&mut metadata, &[(0, None)], false), [none]);
}

#[test]
fn a_cancelled_reassignment_returns_to_the_old_replicas() {
    let mut metadata = fake::cluster(4, 1);
    roll(&mut metadata, 10, &[1, 2, 3]);
    assert_eq!(assign(&mut metadata, &[(0, Some(&[4, 1, 2]))], false), [0]);
    assert_eq!(assign(&mut metadata, &[(0, Some(&[4, 3, 2]))], false), [0], "it is turned");
    roll(&mut metadata, 20, &[4, 3, 2]);
    assert_eq!(assign(&mut metadata, &[(0, None)], false), [0]);
    assert_eq!(under_way(&metadata, None), ["0: 1,2,3,4 +1 -4"]);
    roll(&mut metadata, 30, &[1, 2, 3]);
    assert_eq!(under_way(&metadata, None), ["0: 1,2,3,4 +1 -4"], "node 4 still has its segment");
}

#[test]
fn a_reassignment_that_is_cancelled_before_its_start_ends_at_once() {
    let mut metadata = fake::cluster(4, 1);
    assert_eq!(assign(&mut metadata, &[(0, Some(&[4, 1, 2]))], false), [0]);
    assert_eq!(assign(&mut metadata, &[(0, None)], false), [0]);
    assert_eq!(under_way(&metadata, None), [] as [String; 0]);
    let chain = metadata.partition(fake::partition(0)).unwrap();
    assert!(chain.assignment().is_none());
}

#[test]
fn the_number_of_replicas_changes_in_steps_if_the_request_allows_it() {
    let mut metadata = fake::cluster(4, 2);
    fake::upgrade(&mut metadata);
    let factor = |metadata: &Metadata| metadata.topics().next().unwrap().replicas_target;
    let four: &[i32] = &[1, 2, 3, 4];
    let refused = ResponseError::InvalidReplicationFactor.code();
    assert_eq!(assign(&mut metadata, &[(0, Some(four))], false), [refused]);
    assert_eq!(assign(&mut metadata, &[(0, Some(four))], true), [0]);
    assert_eq!(factor(&metadata), 3);
    assert_eq!(assign(&mut metadata, &[(1, Some(four))], true), [0]);
    assert_eq!(factor(&metadata), 4);
    assert_eq!(assign(&mut metadata, &[(0, Some(&[2, 3, 4]))], false), [refused]);
    assert_eq!(assign(&mut metadata, &[(0, None), (1, None)], false), [0, 0]);
    assert_eq!(factor(&metadata), 3, "a cancellation takes it back");
}

#[test]
fn a_cancellation_while_a_node_is_away_ends_at_once_and_keeps_the_number_of_replicas() {
    let mut metadata = fake::cluster(4, 1);
    fake::upgrade(&mut metadata);
    for node in [3, 4] {
        fake::apply(&mut metadata, &fake::fence(node, 1));
    }
    roll(&mut metadata, 10, &[1, 2]);
    assert_eq!(assign(&mut metadata, &[(0, Some(&[4, 1, 3]))], false), [0]);
    assert_eq!(under_way(&metadata, None), ["0: 4,1,3,2 +4 -2"], "only the new node is waited for");
    assert_eq!(assign(&mut metadata, &[(0, None)], false), [0]);
    assert_eq!(under_way(&metadata, None), [] as [String; 0]);
    let none = ResponseError::NoReassignmentInProgress.code();
    assert_eq!(assign(&mut metadata, &[(0, None)], false), [none]);
    let chain = metadata.partition(fake::partition(0)).unwrap();
    assert_eq!(chain.wanted_nodes(), [1, 2, 3].map(NodeId));
}

#[test]
fn a_cancellation_takes_back_a_new_replication_factor_of_the_whole_topic() {
    let mut metadata = fake::cluster(3, 1);
    fake::upgrade(&mut metadata);
    let assignment = Some(Assignment { to: vec![NodeId(1)], from: [1, 2, 3].map(NodeId).to_vec() });
    let lower = Assign { partition: fake::partition(0), expected: None, assignment };
    fake::apply(&mut metadata, &Command::Assign(vec![lower]));
    assert_eq!(assign(&mut metadata, &[(0, None)], false), [0]);
    assert_eq!(metadata.topics().next().unwrap().replicas_target, 3);
}
