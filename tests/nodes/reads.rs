//! A consumer gets what the partition has, without waiting. If it cannot, everybody learns why.

use std::{fs, path::Path, time::Instant};

use anyhow::{Context as _, Result, ensure};
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer};
use walrus_load::topic;
use walrus_testing::wait::{PATIENCE, eventually, until};
use walrus_tests::{
    Cluster, NodeSettings, files, folder, load::Topics, raw::RawClient, reading,
    transactions::fetch,
};
use walrus_types::batch::{self, crc32c};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        FetchRequest, FindCoordinatorRequest, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "t";

/// A cluster whose partition has a sealed segment with an aborted and a committed record, and an
/// empty open segment.
fn after_two_transactions(folder: &Path, nodes: usize) -> Result<Cluster> {
    let settings = NodeSettings::with("transactions: { partitions: 1 }");
    let cluster = Cluster::start(folder, nodes, &settings)?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, 1), i32::try_from(nodes)?, &[])?;
    let producer: ThreadedProducer<DefaultProducerContext> =
        cluster.client().admin()?.set("transactional.id", "writer").create()?;
    producer.init_transactions(PATIENCE)?;
    for key in ["aborted", "committed"] {
        producer.begin_transaction()?;
        producer.send(BaseRecord::to(TOPIC).key(key).payload("v")).map_err(|(why, _)| why)?;
        producer.flush(PATIENCE)?;
        match key {
            "aborted" => producer.abort_transaction(PATIENCE)?,
            _ => producer.commit_transaction(PATIENCE)?,
        }
    }
    // A read in the sealed segment would keep its transactions in memory.
    eventually("the last marker", || has_only_the_committed_record(&cluster))?;
    cluster.ctl(&["rollover", TOPIC, "--yes", "--wait"])?;
    Ok(cluster)
}

fn has_only_the_committed_record(cluster: &Cluster) -> Result<()> {
    let read = reading::committed(&cluster.client(), TOPIC, 1)?;
    ensure!(read.iter().map(|record| &record.key).eq(["committed"]), "{read:?}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn read_committed_goes_on_with_a_new_leader_of_an_empty_segment() -> Result<()> {
    for is_killed in [true, false] {
        let folder = folder()?;
        let mut cluster = after_two_transactions(folder.path(), 3)?;
        let leader = cluster.leader(1, TOPIC, 0)?;
        if is_killed {
            cluster.node_mut(leader).kill()?;
        } else {
            cluster.ctl(&["node", "drain", &leader.to_string(), "--yes", "--wait"])?;
        }
        has_only_the_committed_record(&cluster).context(format!("killed: {is_killed}"))?;
    }
    Ok(())
}

#[test]
fn a_stored_state_without_its_aborted_transactions_is_made_again() -> Result<()> {
    const HEADER_BYTES: usize = 24;
    /// The offset since which they are listed, their number, and one of them.
    const ABORTED_BYTES: usize = 8 + 4 + 32;
    let folder = folder()?;
    let mut cluster = after_two_transactions(folder.path(), 1)?;
    let segment = files::files(&cluster, 1).into_keys().find(|segment| {
        let content = files::content(&cluster, 1, segment);
        content.is_ok_and(|content| content.windows(7).any(|bytes| bytes == b"aborted"))
    });
    let path = files::path(&cluster, 1, &segment.context("no segment")?).with_extension("state");
    until("the state file", || path.is_file())?;
    ensure!(cluster.node_mut(1).terminate()?.success());

    // As version 0.2.0 could store it: the list begins at the segment's end.
    let stored = fs::read(&path)?;
    let kept = &stored[HEADER_BYTES..stored.len() - ABORTED_BYTES];
    let payload = [kept, &4_i64.to_be_bytes(), &[0; 4]].concat();
    let length = u64::try_from(payload.len())?.to_le_bytes();
    let header = [&stored[..8], &length, &crc32c(&payload).to_le_bytes()].concat();
    fs::write(&path, [&header[..], &crc32c(&header).to_le_bytes(), &payload].concat())?;

    cluster.node_mut(1).restart()?;
    has_only_the_committed_record(&cluster)?;
    ensure!(cluster.node(1).log().contains("rebuilt the producer state"));
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_partition_that_cannot_be_read_says_so_to_client_log_metric_and_health() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, 1), 1, &[])?;
    let producer: ThreadedProducer<DefaultProducerContext> = cluster.client().admin()?.create()?;
    producer.send(BaseRecord::<(), _>::to(TOPIC).payload("v")).map_err(|(why, _)| why)?;
    producer.flush(PATIENCE)?;
    cluster.ctl(&["rollover", TOPIC, "--yes", "--wait"])?;
    let leader = cluster.leader(1, TOPIC, 0)?;
    ensure!(cluster.node_mut(leader).terminate()?.success());
    let (segment, _) = files::files(&cluster, leader).pop_first().context("no segment")?;
    let path = files::path(&cluster, leader, &segment);
    let intact = files::content(&cluster, leader, &segment)?;
    let mut damaged = intact.clone();
    damaged[batch::HEADER_BYTES] ^= 1;
    fs::write(&path, damaged)?;
    cluster.node_mut(leader).restart()?;

    let node = cluster.node(leader);
    let code = || fetch(node.client_address(), TOPIC, 0, false).map(|answer| answer.error_code);
    let health = || node.admin().get("/v1/cluster/health").map(|response| response.body);
    let is_reported = || health().is_ok_and(|body| body.contains("partition_failing"));
    until("the finding", || code().is_ok() && is_reported())?;
    ensure!(code()? == ResponseError::CorruptMessage.code(), "{:?}", code());
    ensure!(health()?.contains("t/0 cannot be read at offset 0"), "{:?}", health());
    ensure!(node.metric("walrus_partitions_failing")? == 1);
    ensure!(node.log().matches("clients cannot continue").count() == 1, "{}", node.log());

    fs::write(&path, intact)?;
    until("the records", || code().is_ok_and(|code| code == 0))?;
    ensure!(!is_reported() && node.metric("walrus_partitions_failing")? == 0, "{:?}", health());
    Ok(())
}

#[test]
fn a_fetch_does_not_wait_for_min_bytes_while_the_partition_has_more() -> Result<()> {
    let folder = folder()?;
    let cluster = after_two_transactions(folder.path(), 1)?;
    let producer: ThreadedProducer<DefaultProducerContext> = cluster.client().admin()?.create()?;
    producer.send(BaseRecord::<(), _>::to(TOPIC).payload("v")).map_err(|(why, _)| why)?;
    producer.flush(PATIENCE)?;
    // Cut short by the segment's end, the limit of the partition, and that of the response.
    for (partition_bytes, response_bytes, batches) in
        [(1 << 20, 1 << 20, 4), (1, 1 << 20, 1), (1 << 20, 1, 1)]
    {
        let partition = FetchPartition::default().with_partition_max_bytes(partition_bytes);
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_static_str(TOPIC)))
            .with_partitions(vec![partition]);
        // The client gives up long before this wait is over.
        let request = FetchRequest::default()
            .with_min_bytes(1 << 20)
            .with_max_wait_ms(300_000)
            .with_max_bytes(response_bytes)
            .with_topics(vec![topic]);
        let answer = RawClient::connect(cluster.node(1).client_address())?.ask(12, &request)?;
        let records = answer.responses[0].partitions[0].records.clone().unwrap_or_default();
        ensure!(batch::batches(&records).count() == batches, "{answer:?}");
    }
    Ok(())
}

#[test]
fn a_waiting_fetch_does_not_hold_back_the_search_for_a_coordinator() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 1, &NodeSettings::default())?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, 1), 1, &[])?;
    let topic = FetchTopic::default()
        .with_topic(TopicName(StrBytes::from_static_str(TOPIC)))
        .with_partitions(vec![FetchPartition::default()]);
    let idle = FetchRequest::default().with_min_bytes(1).with_topics(vec![topic]);
    let mut client = RawClient::connect(cluster.node(1).client_address())?;
    // The client gives up long before this wait is over.
    client.send(12, &idle.clone().with_max_wait_ms(300_000))?;
    client.send(2, &FindCoordinatorRequest::default().with_key("readers".into()))?;
    let fetched = client.answer::<FetchRequest>(12)?;
    ensure!(fetched.responses[0].partitions[0].error_code == 0, "{fetched:?}");
    client.answer::<FindCoordinatorRequest>(2)?;
    let began = Instant::now();
    client.ask(12, &idle.with_max_wait_ms(200))?;
    ensure!(began.elapsed().as_millis() >= 200, "a later Fetch does not wait");
    Ok(())
}
