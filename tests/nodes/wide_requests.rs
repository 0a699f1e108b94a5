//! Requests that name many partitions, as those of clients with keys do.

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_tests::{Cluster, Node, NodeSettings, folder, raw::RawClient};
use walrus_types::TimestampMs;
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            BrokerId, CreateTopicsRequest, FetchRequest, ProduceRequest, TopicName,
            create_topics_request::CreatableTopic,
            fetch_request::{FetchPartition, FetchTopic},
            produce_request::{PartitionProduceData, TopicProduceData},
        },
        protocol::StrBytes,
    },
    records::{NewRecord, build_batch},
};

const VALUE_BYTES: usize = 300;

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str("wide"))
}

fn create(node: &Node, partitions: i32) -> Result<RawClient> {
    let mut client = RawClient::connect(node.client_address())?;
    let topic = CreatableTopic::default()
        .with_name(name())
        .with_num_partitions(partitions)
        .with_replication_factor(-1);
    let request = CreateTopicsRequest::default().with_timeout_ms(30_000).with_topics(vec![topic]);
    let created = client.ask(7, &request)?;
    ensure!(created.topics[0].error_code == 0, "{created:?}");
    Ok(client)
}

/// A batch whose value names its partition.
fn batch_for(index: i32) -> Result<Vec<u8>> {
    let timestamp = TimestampMs(std::time::UNIX_EPOCH.elapsed()?.as_millis().try_into()?);
    let value = vec![u8::try_from(index)?; VALUE_BYTES];
    Ok(build_batch(&[NewRecord { timestamp, key: None, value: Some(&value), headers: &[] }]))
}

/// Returns the error code and the offset of each batch.
fn produce(client: &mut RawClient, batches: Vec<(i32, Vec<u8>)>) -> Result<Vec<(i16, i64)>> {
    let mut topic = TopicProduceData::default().with_name(name());
    for (index, batch) in batches {
        let data = PartitionProduceData::default().with_index(index);
        topic.partition_data.push(data.with_records(Some(batch.into())));
    }
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(30_000);
    let response = client.ask(9, &request.with_topic_data(vec![topic]))?;
    let partitions = &response.responses[0].partition_responses;
    Ok(partitions.iter().map(|answer| (answer.error_code, answer.base_offset)).collect())
}

fn produce_to(client: &mut RawClient, indexes: impl IntoIterator<Item = i32>) -> Result<()> {
    let batches = indexes.into_iter().map(|index| Ok((index, batch_for(index)?)));
    let answers = produce(client, batches.collect::<Result<_>>()?)?;
    ensure!(answers.iter().all(|(code, _)| *code == 0), "{answers:?}");
    Ok(())
}

#[test]
fn each_batch_of_a_request_has_its_own_outcome() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let mut client = create(&node, 3)?;
    produce_to(&mut client, [2])?;
    let mut damaged = batch_for(1)?;
    damaged[100] ^= 1;
    let answers = produce(&mut client, vec![(0, batch_for(0)?), (1, damaged), (2, batch_for(2)?)])?;
    assert_eq!(answers, [(0, 0), (ResponseError::CorruptMessage.code(), -1), (0, 1)]);
    Ok(())
}

#[test]
fn the_messages_between_nodes_follow_requests_and_not_batches() -> Result<()> {
    const PARTITIONS: i32 = 150;
    const REQUESTS: usize = 20;
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_are_shown()?;
    let leader = cluster.node(1);
    let mut client = create(leader, PARTITIONS)?;
    let mut led = Vec::new();
    for index in 0..PARTITIONS {
        if cluster.leader(1, "wide", index)? == 1 {
            led.push(index);
        }
    }
    eventually("the followers have opened their segments", || {
        produce_to(&mut client, led.iter().copied())
    })?;
    let before = leader.metric("walrus_replication_messages_total")?;
    for _ in 0..REQUESTS {
        produce_to(&mut client, led.iter().copied())?;
    }
    let messages = usize::try_from(leader.metric("walrus_replication_messages_total")? - before)?;
    // A message for each batch and follower would be twice the upper limit, without any answer.
    assert!((REQUESTS..REQUESTS * led.len()).contains(&messages), "{messages} messages");
    Ok(())
}

#[test]
fn a_fetch_from_the_disk_fills_its_limit_with_the_partitions_in_their_order() -> Result<()> {
    let batch_bytes = i32::try_from(batch_for(0)?.len())?;
    check_cold_fetch(2 * batch_bytes)
}

#[test]
fn a_fetch_from_the_disk_fills_its_limit_also_with_batches_beyond_the_limit_of_a_partition()
-> Result<()> {
    check_cold_fetch(10)
}

fn check_cold_fetch(partition_bytes_max: i32) -> Result<()> {
    const PARTITIONS: i32 = 40;
    const FITTING: usize = 27;
    let folder = folder()?;
    let mut node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    produce_to(&mut create(&node, PARTITIONS)?, 0..PARTITIONS)?;
    node.terminate()?;
    node.restart()?;

    let batch_bytes = i32::try_from(batch_for(0)?.len())?;
    let mut topic = FetchTopic::default().with_topic(name());
    for index in 0..PARTITIONS {
        let partition = FetchPartition::default().with_partition(index);
        topic.partitions.push(partition.with_partition_max_bytes(partition_bytes_max));
    }
    let request = FetchRequest::default()
        .with_replica_id(BrokerId(-1))
        .with_session_epoch(-1)
        .with_max_bytes(i32::try_from(FITTING)? * batch_bytes + 1)
        .with_topics(vec![topic]);
    let response = RawClient::connect(node.client_address())?.ask(11, &request)?;
    let partitions = &response.responses[0].partitions;
    assert!(partitions.iter().map(|partition| partition.partition_index).eq(0..PARTITIONS));
    for (index, partition) in partitions.iter().enumerate() {
        let records = partition.records.as_deref().unwrap_or_default();
        let value = [u8::try_from(index)?; VALUE_BYTES];
        let has_value = records.windows(VALUE_BYTES).any(|bytes| bytes == value);
        assert_eq!((partition.error_code, has_value), (0, index < FITTING), "partition {index}");
    }
    Ok(())
}
