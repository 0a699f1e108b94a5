//! `min.insync.replicas` as large as the cluster: what a producer with `acks=all` is told when a
//! member goes, before and after the append.

use anyhow::{Context as _, Result, ensure};
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::eventually;
use walrus_tests::{Cluster, NodeSettings, raw::RawClient};
use walrus_types::TimestampMs;
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            BrokerId, FetchRequest, ProduceRequest, TopicName,
            fetch_request::{FetchPartition, FetchTopic},
            produce_request::{PartitionProduceData, TopicProduceData},
        },
        protocol::StrBytes,
    },
    records::{NewRecord, Records, build_batch},
};

const TOPIC: &str = "strict";
/// Their rolls are applied side by side.
const PARTITIONS: usize = 24;

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}

/// Sends a record to each of the partitions, and returns their errors; `None` where it was taken.
fn produce(
    client: &mut RawClient,
    partitions: &[i32],
    value: &str,
) -> Result<Vec<Option<ResponseError>>> {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?;
    let timestamp = TimestampMs(i64::try_from(now.as_millis())?);
    let record = NewRecord { timestamp, key: None, value: Some(value.as_bytes()), headers: &[] };
    let data = PartitionProduceData::default().with_records(Some(build_batch(&[record]).into()));
    let data = partitions.iter().map(|index| data.clone().with_index(*index)).collect();
    let topic = TopicProduceData::default().with_name(name()).with_partition_data(data);
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(20_000);
    let answer = client.ask(9, &request.with_topic_data(vec![topic]))?;
    let told = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
    Ok(told.map(|partition| ResponseError::try_from_code(partition.error_code)).collect())
}

/// All values that a consumer sees.
fn values(client: &mut RawClient, index: i32) -> Result<Vec<String>> {
    let mut from = 0;
    let mut values = Vec::new();
    loop {
        let partition = FetchPartition::default()
            .with_partition(index)
            .with_fetch_offset(from)
            .with_current_leader_epoch(-1)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default().with_topic(name()).with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_bytes(1 << 20)
            .with_session_epoch(-1)
            .with_topics(vec![topic]);
        let mut answer = client.ask(11, &request)?;
        let mut topic = answer.responses.pop().context("no topic in the answer")?;
        let found = topic.partitions.pop().context("no partition in the answer")?;
        ensure!(found.error_code == 0, "{found:?}");
        let bytes = found.records.unwrap_or_default();
        if bytes.is_empty() {
            return Ok(values);
        }
        for batch in walrus_types::batch::batches(&bytes) {
            let (header, batch) = batch?;
            from = header.end().0;
            for record in &Records::decode(batch, 1 << 20)? {
                let value = record?.value.unwrap_or_default();
                values.push(String::from_utf8(value.to_vec())?);
            }
        }
    }
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_batch_that_is_stored_on_too_few_copies_is_told_apart_from_one_that_is_not_stored() -> Result<()>
{
    let folder = tempfile::tempdir()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    let topics = Topics::one(TOPIC, PARTITIONS);
    let strict = [("min.insync.replicas".to_owned(), "3".to_owned())];
    topic::create(&cluster.client(), &topics, 3, &strict)?;
    let leader = cluster.leader(1, TOPIC, 0)?;
    let controller = cluster.controller()?;
    let victim = (1..=3).find(|id| ![leader, controller].contains(id)).context("nobody is left")?;
    let mut client = RawClient::connect(cluster.node(leader).client_address())?;

    let is_led = |index: &i32| cluster.leader(leader, TOPIC, *index).is_ok_and(|id| id == leader);
    let led: Vec<i32> = (0..).take(PARTITIONS).filter(is_led).collect();
    // The segments of the others are sealed empty, and their files are deleted.
    let written = &led[..led.len() / 2];
    let taken = produce(&mut client, written, "on three")?;
    ensure!(!taken.is_empty() && taken.iter().all(Option::is_none), "with three: {taken:?}");

    // The third copy cannot be made: the leader waits until that node is fenced, and continues in
    // segments of two.
    cluster.node(victim).freeze()?;
    for (value, expected) in [
        ("on two", ResponseError::NotEnoughReplicasAfterAppend),
        ("refused", ResponseError::NotEnoughReplicas),
    ] {
        let told = produce(&mut client, &led, value)?;
        ensure!(told == vec![Some(expected); led.len()], "{value:?} is answered {told:?}");
    }

    cluster.node(victim).thaw()?;
    for index in &led {
        let mut client = eventually("a write with three replicas", || {
            let leader = cluster.leader(controller, TOPIC, *index)?;
            let mut client = RawClient::connect(cluster.node(leader).client_address())?;
            let told = produce(&mut client, &[*index], "on three again")?;
            ensure!(told == [None], "it is answered {told:?}");
            Ok(client)
        })?;
        let seen = values(&mut client, *index)?;
        let expected =
            &["on three", "on two", "on three again"][usize::from(!written.contains(index))..];
        ensure!(seen == expected, "a consumer of partition {index} sees {seen:?}");
    }
    Ok(())
}
