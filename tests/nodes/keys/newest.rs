//! What the request versions of Kafka 4.4 mean.

use anyhow::{Result, ensure};
use uuid::Uuid;
use walrus_testing::wait::eventually;
use walrus_wire::{
    kafka_protocol::{error::ResponseError, messages::*},
    streams::{DescribeRequest, HeartbeatRequest, Topology},
};

use super::{
    World, ecosystem, exchange,
    requests::{software, text, topic},
    start,
};

fn error(code: i16) -> Option<ResponseError> {
    ResponseError::try_from_code(code)
}

#[test]
fn a_client_that_wants_another_node_or_cluster_has_to_bootstrap_again() -> Result<()> {
    let (_directory, world) = start()?;
    let own_cluster = exchange(&world, 0, &DescribeClusterRequest::default())?.cluster_id;
    let own_node = world.node.id();
    for (cluster, node, expected) in [
        (None, -1, None),
        (Some(own_cluster.clone()), own_node, None),
        (Some(own_cluster.clone()), own_node + 1, Some(ResponseError::RebootstrapRequired)),
        (Some(text("another")), own_node, Some(ResponseError::RebootstrapRequired)),
        (Some(own_cluster), -1, Some(ResponseError::InvalidRequest)),
        (None, own_node, Some(ResponseError::InvalidRequest)),
    ] {
        let request = software().with_cluster_id(cluster).with_node_id(node);
        let response = exchange(&world, 5, &request)?;
        assert_eq!(error(response.error_code), expected, "{request:?}");
        assert_eq!(response.api_keys.is_empty(), expected.is_some(), "{request:?}");
    }
    Ok(())
}

/// A commit of offset 7 in partition 0, by a producer whose transaction has not begun.
fn transactional_commit(world: &World) -> Result<TxnOffsetCommitRequest> {
    let mut commit = ecosystem::offsets(world);
    commit.topics[0].partitions[0].partition_index = 0;
    commit.topics[0].partitions[0].committed_offset = 7;
    let init = InitProducerIdRequest::default()
        .with_transactional_id(Some(commit.transactional_id.clone()))
        .with_transaction_timeout_ms(60_000);
    let producer = eventually("a producer id", || {
        exchange(world, 2, &FindCoordinatorRequest::default().with_key(text("g")))?;
        exchange(
            world,
            2,
            &FindCoordinatorRequest::default().with_key(text("t")).with_key_type(1),
        )?;
        let response = exchange(world, 5, &init)?;
        ensure!(response.error_code == 0, "{response:?}");
        Ok(response)
    })?;
    Ok(commit.with_producer_id(producer.producer_id).with_producer_epoch(producer.producer_epoch))
}

/// The error of each topic, as soon as the coordinators are ready.
fn commit_errors(
    world: &World,
    version: i16,
    request: &TxnOffsetCommitRequest,
) -> Result<Vec<Option<ResponseError>>> {
    eventually("a response of the coordinator", || {
        let response = exchange(world, version, request)?;
        let topics = response.topics.iter();
        let errors: Vec<_> = topics.map(|topic| error(topic.partitions[0].error_code)).collect();
        ensure!(!errors.contains(&Some(ResponseError::CoordinatorLoadInProgress)), "{errors:?}");
        Ok(errors)
    })
}

/// Lets a consumer join the group `g`, and returns its epoch.
fn join(world: &World) -> Result<i32> {
    let request = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(GroupId(text("g")))
        .with_member_id(text("m"))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(vec![topic()]))
        .with_topic_partitions(Some(Vec::new()));
    eventually("a member", || {
        exchange(world, 2, &FindCoordinatorRequest::default().with_key(text("g")))?;
        let response = exchange(world, 1, &request)?;
        ensure!(response.error_code == 0, "{response:?}");
        Ok(response.member_epoch)
    })
}

#[test]
fn a_transaction_commits_the_offsets_of_the_topics_whose_ids_exist() -> Result<()> {
    let (_directory, world) = start()?;
    let mut commit = transactional_commit(&world)?;
    let deleted = commit.topics[0].clone().with_topic_id(Uuid::from_u128(7));
    commit.topics.insert(0, deleted);
    assert_eq!(commit_errors(&world, 6, &commit)?, [Some(ResponseError::UnknownTopicId), None]);
    let response = exchange(&world, 6, &commit)?;
    let ids: Vec<Uuid> = response.topics.iter().map(|topic| topic.topic_id).collect();
    assert_eq!(ids, [Uuid::from_u128(7), world.topic.0]);

    let end = EndTxnRequest::default()
        .with_transactional_id(commit.transactional_id)
        .with_producer_id(commit.producer_id)
        .with_producer_epoch(commit.producer_epoch)
        .with_committed(true);
    assert_eq!(exchange(&world, 5, &end)?.error_code, 0);
    let fetch = OffsetFetchRequest::default().with_group_id(commit.group_id).with_topics(None);
    let committed = eventually("the committed offset", || {
        let response = exchange(&world, 7, &fetch)?;
        ensure!(!response.topics.is_empty(), "{response:?}");
        Ok(response.topics)
    })?;
    assert_eq!(committed.len(), 1);
    assert_eq!((&committed[0].name, committed[0].partitions[0].committed_offset), (&topic(), 7));
    Ok(())
}

#[test]
fn only_version_6_tells_a_producer_why_its_consumer_cannot_commit() -> Result<()> {
    let (_directory, world) = start()?;
    let commit = transactional_commit(&world)?.with_member_id(text("m"));
    let without_group = commit.clone().with_generation_id_or_member_epoch(1);
    assert_eq!(commit_errors(&world, 5, &without_group)?, [Some(ResponseError::IllegalGeneration)]);
    assert_eq!(commit_errors(&world, 6, &without_group)?, [Some(ResponseError::GroupIdNotFound)]);

    let other_epoch = commit.with_generation_id_or_member_epoch(join(&world)? + 1);
    assert_eq!(commit_errors(&world, 5, &other_epoch)?, [Some(ResponseError::IllegalGeneration)]);
    assert_eq!(commit_errors(&world, 6, &other_epoch)?, [Some(ResponseError::StaleMemberEpoch)]);
    Ok(())
}

#[test]
fn a_group_that_is_not_deleted_comes_with_the_reason() -> Result<()> {
    let (_directory, world) = start()?;
    join(&world)?;
    let request = DeleteGroupsRequest::default().with_groups_names(vec![GroupId(text("g"))]);
    let result = exchange(&world, 3, &request)?.results.remove(0);
    assert_eq!(error(result.error_code), Some(ResponseError::NonEmptyGroup));
    assert_eq!(result.error_message.as_deref(), Some("the group has members: stop them first"));
    Ok(())
}

#[test]
fn a_streams_group_neither_asks_for_a_description_of_its_topology_nor_has_one() -> Result<()> {
    let (_directory, world) = start()?;
    let heartbeat = HeartbeatRequest {
        group: "g".into(),
        member: "m".into(),
        topology: Some(Topology::default()),
        active: Some(Vec::new()),
        standby: Some(Vec::new()),
        warmup: Some(Vec::new()),
        ..HeartbeatRequest::default()
    };
    let joined = eventually("a member", || {
        exchange(&world, 2, &FindCoordinatorRequest::default().with_key(text("g")))?;
        let response = exchange(&world, 1, &heartbeat)?;
        ensure!(response.error_code == 0, "{response:?}");
        Ok(response)
    })?;
    assert_eq!((joined.wants_description, joined.acceptable_recovery_lag), (false, -1));
    // Status 0 is NOT_REQUESTED, and 1 is NOT_STORED.
    for (include_description, status) in [(false, 0), (true, 1)] {
        let groups = vec!["g".into()];
        let request = DescribeRequest { groups, include_description, ..DescribeRequest::default() };
        let group = exchange(&world, 1, &request)?.groups.remove(0);
        assert_eq!((group.description, group.description_status), (None, status));
        assert_eq!(group.assignor.as_deref(), Some("sticky"));
    }
    Ok(())
}

#[test]
fn a_broker_can_verify_a_partition_only_after_it_was_added_to_the_transaction() -> Result<()> {
    use add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
    let (_directory, world) = start()?;
    let producer = transactional_commit(&world)?;
    for (version, partition, verify_only, expected) in [
        (5, 0, false, None),
        (5, 0, true, None),
        (5, 1, true, Some(ResponseError::TransactionAbortable)),
        (4, 1, true, Some(ResponseError::InvalidTxnState)),
    ] {
        let asked = AddPartitionsToTxnTopic::default().with_name(topic());
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(producer.transactional_id.clone())
            .with_producer_id(producer.producer_id)
            .with_producer_epoch(producer.producer_epoch)
            .with_verify_only(verify_only)
            .with_topics(vec![asked.with_partitions(vec![partition])]);
        let request = AddPartitionsToTxnRequest::default().with_transactions(vec![transaction]);
        let response = exchange(&world, version, &request)?;
        let result = &response.results_by_transaction[0].topic_results[0].results_by_partition[0];
        assert_eq!(error(result.partition_error_code), expected, "{request:?}");
    }
    Ok(())
}
