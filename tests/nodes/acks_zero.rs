//! A producer with acks=0 may close its connection right behind its last batch.

use std::{sync::mpsc, thread, time::Duration};

use anyhow::{Result, ensure};
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Node, NodeSettings, raw::RawClient};
use walrus_types::TimestampMs;
use walrus_wire::{
    kafka_protocol::{
        messages::{
            GetTelemetrySubscriptionsRequest, ListOffsetsRequest, MetadataRequest, ProduceRequest,
            TopicName,
            list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
            produce_request::{PartitionProduceData, TopicProduceData},
        },
        protocol::StrBytes,
    },
    records::{NewRecord, build_batch},
};

const TOPIC: &str = "unanswered";

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}

/// One record of `bytes`, with acks=0.
fn produce(bytes: usize) -> ProduceRequest {
    let timestamp = TimestampMs(1_700_000_000_000);
    let value = vec![7; bytes];
    let record = NewRecord { timestamp, key: None, value: Some(&value), headers: &[] };
    let data = PartitionProduceData::default().with_records(Some(build_batch(&[record]).into()));
    let topic = TopicProduceData::default().with_name(name()).with_partition_data(vec![data]);
    ProduceRequest::default().with_acks(0).with_topic_data(vec![topic])
}

/// The end of the partition, or `None` while it has no leader.
fn end(node: &Node) -> Option<i64> {
    let partition = ListOffsetsPartition::default().with_timestamp(-1);
    let topic = ListOffsetsTopic::default().with_name(name()).with_partitions(vec![partition]);
    let request = ListOffsetsRequest::default().with_topics(vec![topic]);
    let answer = RawClient::connect(node.client_address()).ok()?.ask(5, &request).ok()?;
    let partition = answer.topics.first()?.partitions.first()?;
    (partition.error_code == 0).then_some(partition.offset)
}

fn node_with_topic(folder: &tempfile::TempDir) -> Result<Node> {
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &[])?;
    until("a leader", || end(&node).is_some())?;
    Ok(node)
}

/// A client sends `records` and closes its connection before the node reads anything.
fn all_arrive(records: i64, send: fn(&mut RawClient) -> Result<()>) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = node_with_topic(&folder)?;
    let mut client = RawClient::connect(node.client_address())?;
    node.freeze()?;
    let (closed, has_closed) = mpsc::channel::<()>();
    let sending = thread::spawn(move || {
        let sent = send(&mut client);
        drop((client, closed));
        sent
    });
    // With small socket buffers the client ends only after the node runs again.
    let _closed = has_closed.recv_timeout(Duration::from_secs(5));
    node.thaw()?;
    sending.join().expect("the client does not panic")?;
    eventually("all records", || {
        let end = end(&node);
        ensure!(end == Some(records), "the partition ends at {end:?}");
        Ok(())
    })
}

#[test]
fn a_telemetry_response_does_not_discard_what_a_closed_producer_has_still_to_send() -> Result<()> {
    all_arrive(3, |client| {
        client.send(0, &GetTelemetrySubscriptionsRequest::default())?;
        (0..3).try_for_each(|_| client.send(9, &produce(400_000)))
    })
}

#[test]
fn batches_that_have_arrived_are_appended_although_responses_cannot_be_sent() -> Result<()> {
    all_arrive(150, |client| {
        (0..150).try_for_each(|_| {
            client.send(9, &MetadataRequest::default())?;
            client.send(9, &produce(1))
        })
    })
}

#[test]
fn a_producer_that_stays_gets_its_telemetry_response_and_gets_it_in_order() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = node_with_topic(&folder)?;
    let mut client = RawClient::connect(node.client_address())?;
    client.send(9, &produce(1))?;
    let subscription = client.ask(0, &GetTelemetrySubscriptionsRequest::default())?;
    ensure!(!subscription.client_instance_id.is_nil(), "{subscription:?}");

    client.send(0, &GetTelemetrySubscriptionsRequest::default())?;
    client.send(9, &produce(1))?;
    client.send(9, &MetadataRequest::default())?;
    // The requests of this connection were numbered from 1.
    for correlation_id in [3_i32, 5] {
        let frame = client.answer_frame()?;
        ensure!(frame.starts_with(&correlation_id.to_be_bytes()), "{correlation_id}: {frame:?}");
    }
    Ok(())
}
