//! A consumer reads from the follower in its rack (KIP-392), and from the leader when that is lost.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    Message as _, Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer as _},
    producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer},
};
use walrus_load::topic;
use walrus_testing::wait::{PATIENCE, eventually};
use walrus_tests::{Cluster, NodeSettings, folder, load::Topics, raw::RawClient};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        ApiVersionsRequest, FetchRequest, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
        fetch_response::PartitionData,
    },
    protocol::StrBytes,
};

const FETCHED: &str = "walrus_fetched_bytes_total";

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_consumer_gets_every_record_once_from_its_rack_and_then_from_the_leader() -> Result<()> {
    let folder = folder()?;
    let in_rack = |id| NodeSettings::default().flag("--rack", format!("zone-{id}"));
    let mut cluster = Cluster::start_each(folder.path(), 3, in_rack)?;
    let client = cluster.client();
    topic::create(&client, &Topics::one("t", 1), 3, &[])?;
    let leader = cluster.leader(1, "t", 0)?;
    let near = leader % 3 + 1;
    let producer: ThreadedProducer<DefaultProducerContext> =
        client.admin()?.set("enable.idempotence", "true").create()?;
    let mut config = client.consumer()?;
    let consumer: BaseConsumer = config.set("client.rack", format!("zone-{near}")).create()?;
    let mut assigned = TopicPartitionList::new();
    assigned.add_partition_offset("t", 0, Offset::Beginning)?;
    consumer.assign(&assigned)?;

    let mut next = 0;
    let mut pass_one = || -> Result<()> {
        let value = next.to_string();
        producer.send(BaseRecord::<(), _>::to("t").payload(&value)).map_err(|(why, _)| why)?;
        producer.flush(PATIENCE)?;
        let read = eventually("the record", || {
            let record = consumer.poll(Duration::from_millis(50)).context("nothing has come")??;
            Ok((record.offset(), record.payload().map(<[u8]>::to_vec)))
        })?;
        ensure!(read == (next, Some(value.into_bytes())), "read {read:?} as record {next}");
        next += 1;
        Ok(())
    };
    let began = Instant::now();
    while !cluster.node(near).metric(FETCHED).is_ok_and(|bytes| bytes > 1_000) {
        ensure!(began.elapsed() < PATIENCE, "no records come from the follower");
        pass_one()?;
    }
    cluster.node_mut(near).kill()?;
    (0..5).try_for_each(|_| pass_one())
}

/// The response of a node to a client of `library` that knows the leader epoch `epoch`.
fn fetch(cluster: &Cluster, node: i32, library: &'static str, epoch: i32) -> Result<PartitionData> {
    let mut client = RawClient::connect(cluster.node(node).client_address())?;
    let software = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str(library))
        .with_client_software_version(StrBytes::from_static_str("2.12.1"));
    client.ask(3, &software)?;
    let partition = FetchPartition::default().with_current_leader_epoch(epoch);
    let topic = FetchTopic::default()
        .with_topic(TopicName(StrBytes::from_static_str("t")))
        .with_partitions(vec![partition]);
    let response = client.ask(12, &FetchRequest::default().with_topics(vec![topic]))?;
    Ok(response.responses[0].partitions[0].clone())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn librdkafka_is_sent_to_the_leader_if_it_knows_the_leader_and_asks_another_node() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start_each(folder.path(), 3, |_| NodeSettings::default())?;
    topic::create(&cluster.client(), &Topics::one("t", 1), 3, &[])?;
    let leader = cluster.leader(1, "t", 0)?;
    let other = leader % 3 + 1;
    let epoch = eventually("the leader hint", || {
        let hint = fetch(&cluster, other, "librdkafka", -1)?.current_leader;
        ensure!(hint.leader_id.0 == leader, "{hint:?}");
        Ok(hint.leader_epoch)
    })?;
    for (library, known, expected) in [
        ("librdkafka", epoch, leader),
        // The client has to refresh its metadata, which a redirect would prevent.
        ("librdkafka", epoch - 1, -1),
        // The client may know a newer leader than this node.
        ("librdkafka", epoch + 1, -1),
        ("apache-kafka-java", epoch, -1),
    ] {
        let refused = fetch(&cluster, other, library, known)?;
        ensure!(refused.error_code == ResponseError::NotLeaderOrFollower.code(), "{refused:?}");
        ensure!(refused.preferred_read_replica.0 == expected, "{library}, {known}: {refused:?}");
    }
    Ok(())
}
