//! Clients do not notice that a segment ends while its leader stays. They notice another leader.

use std::{thread, time::Duration};

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    ClientConfig, Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer as _},
};
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::{PATIENCE, eventually, until};
use walrus_tests::{Cluster, Node, NodeSettings, raw::RawClient};
use walrus_types::{TimestampMs, batch::batches};
use walrus_wire::{
    kafka_protocol::{
        error::ResponseError,
        messages::{
            BrokerId, FetchRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest,
            ProduceRequest, TopicName,
            fetch_request::{FetchPartition, FetchTopic},
            list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
            offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
            produce_request::{PartitionProduceData, TopicProduceData},
        },
        protocol::StrBytes,
    },
    records::{NewRecord, build_batch},
};

const TOPIC: &str = "rolls";
/// Records of a segment.
const SEGMENT: u32 = 10;

fn name() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}

fn produce(acks: i16) -> ProduceRequest {
    let timestamp = TimestampMs(1_700_000_000_000);
    let record = NewRecord { timestamp, key: None, value: Some(b"value"), headers: &[] };
    let batch = build_batch(&[record; 5]).into();
    let data = PartitionProduceData::default().with_records(Some(batch));
    let topic = TopicProduceData::default().with_name(name()).with_partition_data(vec![data]);
    let request = ProduceRequest::default().with_acks(acks).with_timeout_ms(20_000);
    request.with_topic_data(vec![topic])
}

/// A client that knows an epoch and never looks at the metadata.
struct Asker(RawClient);

impl Asker {
    fn of(node: &Node) -> Result<Self> {
        Ok(Self(RawClient::connect(node.client_address())?))
    }

    /// Fills `segments` segments; returns the leader epoch after them.
    fn fill(&mut self, segments: i32) -> Result<i32> {
        // A batch more, which waits for the last roll.
        for _ in 0..=2 * segments {
            let answer = self.0.ask(9, &produce(-1))?;
            let part = &answer.responses[0].partition_responses[0];
            ensure!(part.error_code == 0, "{part:?}");
        }
        let (code, _, epoch) = self.offsets(-1)?;
        ensure!(code == 0, "error {code}: another node leads");
        Ok(epoch)
    }

    /// Error code, and the newest epoch of all batches.
    fn fetch(&mut self, epoch: i32, from: i64) -> Result<(i16, i32)> {
        let partition = FetchPartition::default()
            .with_fetch_offset(from)
            .with_current_leader_epoch(epoch)
            .with_partition_max_bytes(1 << 20);
        let topic = FetchTopic::default().with_topic(name()).with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_replica_id(BrokerId(-1))
            .with_max_bytes(1 << 20)
            .with_session_epoch(-1)
            .with_topics(vec![topic]);
        let answer = self.0.ask(11, &request)?;
        let part = &answer.responses[0].partitions[0];
        let mut newest = -1;
        for batch in batches(part.records.as_deref().unwrap_or_default()) {
            newest = newest.max(batch?.0.epoch.0);
        }
        Ok((part.error_code, newest))
    }

    /// Error code, end and epoch.
    fn offsets(&mut self, epoch: i32) -> Result<(i16, i64, i32)> {
        let partition =
            ListOffsetsPartition::default().with_timestamp(-1).with_current_leader_epoch(epoch);
        let topic = ListOffsetsTopic::default().with_name(name()).with_partitions(vec![partition]);
        let request = ListOffsetsRequest::default().with_replica_id(BrokerId(-1));
        let answer = self.0.ask(4, &request.with_topics(vec![topic]))?;
        let part = &answer.topics[0].partitions[0];
        Ok((part.error_code, part.offset, part.leader_epoch))
    }

    /// Code, and where `asked` ends.
    fn end_of(&mut self, asked: i32, epoch: i32) -> Result<(i16, i64)> {
        let partition = OffsetForLeaderPartition::default()
            .with_leader_epoch(asked)
            .with_current_leader_epoch(epoch);
        let topic =
            OffsetForLeaderTopic::default().with_topic(name()).with_partitions(vec![partition]);
        let request = OffsetForLeaderEpochRequest::default().with_topics(vec![topic]);
        let answer = self.0.ask(3, &request)?;
        let part = &answer.topics[0].partitions[0];
        Ok((part.error_code, part.end_offset))
    }

    /// The errors of the three requests that carry an epoch.
    fn codes(&mut self, epoch: i32) -> Result<[Option<ResponseError>; 3]> {
        let all = [self.fetch(epoch, 0)?.0, self.offsets(epoch)?.0, self.end_of(1, epoch)?.0];
        Ok(all.map(ResponseError::try_from_code))
    }
}

fn settings() -> NodeSettings {
    NodeSettings::default().env("WALRUS_MAX_SEGMENT_ENTRIES", SEGMENT)
}

#[test]
fn a_client_needs_no_new_epoch_while_the_leader_stays() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), settings())?;
    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &[])?;
    let mut client = Asker::of(&node)?;
    let first = client.offsets(-1)?.2;
    let last = client.fill(5)?;
    ensure!(last == first, "epoch {first}, and {last} after some rolls");
    // Clients of older versions have seen the epochs of segments.
    for epoch in [-1, first, first + 2] {
        ensure!(client.codes(epoch)? == [None; 3], "epoch {epoch}: {:?}", client.codes(epoch)?);
        let seen = (client.fetch(epoch, 50)?.1, client.offsets(epoch)?.2);
        ensure!(seen == (first, first), "{seen:?} and it knows {epoch}");
    }
    // What was read in the first epoch is all there.
    ensure!(client.end_of(first, last)? == (0, 55), "{:?}", client.end_of(first, last)?);
    let fenced = [Some(ResponseError::FencedLeaderEpoch); 3];
    ensure!(client.codes(first - 1)? == fenced, "{:?}", client.codes(first - 1)?);
    let unknown = [Some(ResponseError::UnknownLeaderEpoch); 3];
    ensure!(client.codes(last + 100)? == unknown, "{:?}", client.codes(last + 100)?);
    Ok(())
}

/// Fills three segments; returns the leader, its epoch and the end.
fn write_to_leader(cluster: &Cluster) -> Result<(i32, i32, i64)> {
    let leader = cluster.leader(1, TOPIC, 0)?;
    let mut client = Asker::of(cluster.node(leader))?;
    let known = client.fill(3)?;
    Ok((leader, known, client.offsets(known)?.1))
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_client_is_fenced_when_another_node_leads() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), 3, &settings())?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, 1), 3, &[])?;
    // The balance may move the partition once after it is made.
    let (old, known, end) = eventually("a leader that stays", || write_to_leader(&cluster))?;
    cluster.node_mut(old).kill()?;
    let other = cluster.ids().into_iter().find(|id| *id != old).context("three nodes")?;
    let leads = |cluster: &Cluster| cluster.leader(other, TOPIC, 0).is_ok_and(|id| id != old);
    until("another leader", || leads(&cluster))?;
    let new = cluster.leader(other, TOPIC, 0)?;
    let mut client = Asker::of(cluster.node(new))?;
    until("its answers", || client.codes(-1).is_ok_and(|codes| codes == [None; 3]))?;
    let fenced = [Some(ResponseError::FencedLeaderEpoch); 3];
    ensure!(client.codes(known)? == fenced, "{:?}", client.codes(known)?);
    // Its consumers learn that what they have read is there.
    let current = client.fill(2)?;
    let found = client.end_of(known, current)?;
    ensure!(current > known && found.0 == 0 && found.1 >= end, "{found:?}; it has read to {end}");
    Ok(())
}

/// Reads from the beginning.
fn read(at: &str, records: u64, mut watched: impl FnMut(u64) -> Result<()>) -> Result<()> {
    let consumer: BaseConsumer = ClientConfig::new()
        .set("bootstrap.servers", at)
        .set("group.id", "reader")
        .set("enable.auto.commit", "false")
        .create()?;
    let mut all = TopicPartitionList::new();
    all.add_partition_offset(TOPIC, 0, Offset::Beginning)?;
    consumer.assign(&all)?;
    for read in 1..=records {
        consumer.poll(PATIENCE).context("no record comes")??;
        watched(read)?;
    }
    Ok(())
}

#[test]
fn librdkafka_reads_over_rolls_without_an_error_or_a_look_at_the_metadata() -> Result<()> {
    const BATCHES: u64 = 200;
    let folder = tempfile::tempdir()?;
    let settings = NodeSettings::default().env("WALRUS_MAX_SEGMENT_ENTRIES", 50);
    let node = Node::start(&folder.path().join("data"), settings)?;
    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &[])?;
    let asked = || node.metric("walrus_requests_total{api=\"Metadata\"}");
    let mut writer = Asker::of(&node)?;
    let writing = thread::spawn(move || -> Result<()> {
        for _ in 0..BATCHES {
            thread::sleep(Duration::from_millis(5));
            let answer = writer.0.ask(9, &produce(-1))?;
            ensure!(answer.responses[0].partition_responses[0].error_code == 0, "{answer:?}");
        }
        Ok(())
    });
    let mut before = 0;
    read(&node.bootstrap(), BATCHES * 5, |read| {
        if read == BATCHES {
            before = asked()?;
        }
        Ok(())
    })?;
    writing.join().expect("the writer does not panic")?;
    let rolls = node.metric("walrus_segments_rolled_total")?;
    let more = asked()? - before;
    ensure!(rolls >= 15, "{rolls} rolls");
    // It looks now and then by itself.
    ensure!(more <= 1, "{more} looks at the metadata in {rolls} rolls");
    let page = node.admin().get("/metrics")?.body;
    let refused = page.lines().find(|line| line.starts_with("walrus_request_errors_total"));
    ensure!(refused.is_none(), "{refused:?}");
    Ok(())
}

#[test]
fn a_producer_that_waits_for_no_answer_is_disconnected_when_it_is_refused() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let closed = || node.metric("walrus_produce_unanswered_closed_total");
    let mut client = RawClient::connect(node.client_address())?;
    client.send(9, &produce(0))?;
    ensure!(client.is_closed(), "there is no such topic");
    ensure!(closed()? == 1, "{}", closed()?);
    let log = node.log();
    ensure!(
        log.contains("acks=0 was rejected") && log.contains("the topic does not exist"),
        "{log}"
    );

    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &[])?;
    let mut client = Asker::of(&node)?;
    client.0.send(9, &produce(0))?;
    until("its records", || client.offsets(-1).is_ok_and(|(_, end, _)| end == 5))?;
    ensure!(closed()? == 1, "what is taken ends no connection");
    Ok(())
}
