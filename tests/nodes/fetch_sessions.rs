//! A fetch session does not read its idle partitions, and still reports all that happens to them.

use anyhow::{Result, ensure};
use walrus_tests::{Node, NodeSettings, raw::RawClient};
use walrus_types::TimestampMs;
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            BrokerId, CreateTopicsRequest, DeleteRecordsRequest, DeleteTopicsRequest, FetchRequest,
            ProduceRequest, TopicName,
            create_topics_request::CreatableTopic,
            delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
            fetch_request::{FetchPartition, FetchTopic},
            fetch_response::PartitionData,
            produce_request::{PartitionProduceData, TopicProduceData},
        },
        protocol::StrBytes,
    },
    records::{NewRecord, build_batch},
};

const PARTITIONS: i32 = 20;
const VERSION: i16 = 11;
/// Longer than the client waits for a response, so a Fetch that is not woken fails its test.
const LONG_WAIT_MS: i32 = 300_000;

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str("sparse"))
}

struct Consumer {
    client: RawClient,
    session: i32,
    epoch: i32,
}

impl Consumer {
    /// `offsets` has the partitions whose fetch offset is new.
    fn send(&mut self, offsets: &[(i32, i64)], wait_ms: i32) -> Result<()> {
        let mut topic = FetchTopic::default().with_topic(name());
        for (index, offset) in offsets {
            let partition = FetchPartition::default().with_partition(*index);
            topic.partitions.push(partition.with_fetch_offset(*offset).with_partition_max_bytes(1));
        }
        let request = FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_min_bytes(1)
            .with_max_wait_ms(wait_ms)
            .with_session_id(self.session)
            .with_session_epoch(self.epoch)
            .with_topics(vec![topic]);
        self.epoch += 1;
        self.client.send(VERSION, &request)
    }

    fn receive(&mut self) -> Result<Vec<PartitionData>> {
        let response = self.client.answer::<FetchRequest>(VERSION)?;
        ensure!(response.error_code == 0 && response.session_id != 0, "{response:?}");
        self.session = response.session_id;
        Ok(response.responses.into_iter().flat_map(|topic| topic.partitions).collect())
    }

    fn fetch(&mut self, offsets: &[(i32, i64)]) -> Result<Vec<PartitionData>> {
        self.send(offsets, 0)?;
        self.receive()
    }
}

fn produce(client: &mut RawClient, index: i32) -> Result<()> {
    let timestamp = TimestampMs(std::time::UNIX_EPOCH.elapsed()?.as_millis().try_into()?);
    let batch = build_batch(&[NewRecord { timestamp, key: None, value: Some(b"v"), headers: &[] }]);
    let data = PartitionProduceData::default().with_index(index).with_records(Some(batch.into()));
    let topic = TopicProduceData::default().with_name(name()).with_partition_data(vec![data]);
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(10_000);
    let response = client.ask(9, &request.with_topic_data(vec![topic]))?;
    ensure!(response.responses[0].partition_responses[0].error_code == 0, "{response:?}");
    Ok(())
}

/// Creates the topic. Returns a client for other requests, and a consumer at the end of all partitions.
fn idle_session(node: &Node) -> Result<(RawClient, Consumer)> {
    let mut client = RawClient::connect(node.client_address())?;
    let topic = CreatableTopic::default()
        .with_name(name())
        .with_num_partitions(PARTITIONS)
        .with_replication_factor(-1);
    let created = client.ask(7, &CreateTopicsRequest::default().with_topics(vec![topic]))?;
    ensure!(created.topics[0].error_code == 0, "{created:?}");
    let mut consumer =
        Consumer { client: RawClient::connect(node.client_address())?, session: 0, epoch: 0 };
    let all: Vec<(i32, i64)> = (0..PARTITIONS).map(|index| (index, 0)).collect();
    assert_eq!(consumer.fetch(&all)?.len(), all.len());
    assert_eq!(consumer.fetch(&[])?, []);
    Ok((client, consumer))
}

#[test]
fn a_fetch_reads_only_the_partitions_of_its_session_that_have_something() -> Result<()> {
    const FETCHES: u64 = 100;
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let (mut client, mut consumer) = idle_session(&node)?;
    produce(&mut client, 7)?;
    let before = node.metric("walrus_fetch_partition_reads_total")?;
    for _ in 0..FETCHES {
        assert_eq!(consumer.fetch(&[])?.len(), 1);
    }
    let reads = node.metric("walrus_fetch_partition_reads_total")? - before;
    // New metadata, and every five seconds, make one Fetch read all partitions.
    assert!((FETCHES..3 * FETCHES).contains(&reads), "{reads} reads");
    Ok(())
}

#[test]
fn an_idle_partition_reports_new_records_a_new_log_start_and_its_deletion() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let (mut client, mut consumer) = idle_session(&node)?;

    for index in 0..PARTITIONS {
        // The record comes during the wait of a Fetch, or between two.
        if index % 2 == 0 {
            consumer.send(&[], LONG_WAIT_MS)?;
            produce(&mut client, index)?;
        } else {
            produce(&mut client, index)?;
            consumer.send(&[], 0)?;
        }
        let found = consumer.receive()?;
        let [one] = &found[..] else { panic!("partition {index}: {found:?}") };
        assert_eq!((one.partition_index, one.high_watermark), (index, 1));
        assert!(one.records.as_ref().is_some_and(|records| !records.is_empty()));
        assert_eq!(consumer.fetch(&[(index, 1)])?, []);
    }

    let partition = DeleteRecordsPartition::default().with_partition_index(3).with_offset(1);
    let topic = DeleteRecordsTopic::default().with_name(name()).with_partitions(vec![partition]);
    let request = DeleteRecordsRequest::default().with_timeout_ms(10_000);
    client.ask(2, &request.with_topics(vec![topic]))?;
    let found = consumer.fetch(&[])?;
    let starts: Vec<_> =
        found.iter().map(|one| (one.partition_index, one.log_start_offset)).collect();
    assert_eq!(starts, [(3, 1)]);

    let request = DeleteTopicsRequest::default().with_timeout_ms(10_000);
    client.ask(5, &request.with_topic_names(vec![name()]))?;
    let codes: Vec<i16> = consumer.fetch(&[])?.iter().map(|one| one.error_code).collect();
    assert_eq!(
        codes,
        vec![ResponseError::UnknownTopicOrPartition.code(); usize::try_from(PARTITIONS)?]
    );
    Ok(())
}
