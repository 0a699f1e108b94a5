//! One client cannot take the memory that all clients of a node share.

use std::{net::TcpStream, time::Duration};

use anyhow::{Result, ensure};
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::eventually;
use walrus_tests::{
    Node, NodeSettings,
    batches::{request, store},
    folder,
    offsets::{VERSION, commit_request, committed},
    raw::RawClient,
};
use walrus_wire::kafka_protocol::{
    messages::{
        ApiVersionsRequest, FetchRequest, FindCoordinatorRequest, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "shared";
const MIB: i32 = 1 << 20;
const FETCH_VERSION: i16 = 11;
const VALUE_BYTES: usize = 512 << 10;

fn node_with_topic(folder: &tempfile::TempDir, yaml: &str) -> Result<Node> {
    let node = Node::start(&folder.path().join("data"), NodeSettings::with(yaml))?;
    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &[])?;
    Ok(node)
}

fn write(node: &Node, batches: usize) -> Result<()> {
    let mut client = RawClient::connect(node.client_address())?;
    let batch = request(TOPIC, "k", Some(&vec![7; VALUE_BYTES]), 0);
    for _ in 0..batches {
        store(&mut client, &batch)?;
    }
    Ok(())
}

fn fetch(bytes_max: i32) -> FetchRequest {
    let partition = FetchPartition::default().with_partition_max_bytes(bytes_max);
    let name = TopicName(StrBytes::from_static_str(TOPIC));
    let topic = FetchTopic::default().with_topic(name).with_partitions(vec![partition]);
    FetchRequest::default().with_max_bytes(bytes_max).with_topics(vec![topic])
}

fn fetched_bytes(node: &Node, bytes_max: i32) -> Result<usize> {
    let mut client = RawClient::connect(node.client_address())?;
    // On a busy machine the writer counts as a costly client, whose Fetches get at most 1 MiB.
    client.client_id = "reader";
    let response = client.ask(FETCH_VERSION, &fetch(bytes_max))?;
    let partition = &response.responses[0].partitions[0];
    ensure!(partition.error_code == 0, "error {}", partition.error_code);
    Ok(partition.records.as_ref().map_or(0, bytes::Bytes::len))
}

fn check_that_health_names_a_stalled_client(node: &Node) -> Result<()> {
    let health = node.ctl(&["cluster", "health"])?.out;
    ensure!(health.contains("without progress: client"), "{health}");
    Ok(())
}

#[test]
fn a_fetch_returns_as_many_batches_as_fit_its_limit() -> Result<()> {
    let folder = folder()?;
    let node = node_with_topic(&folder, "")?;
    write(&node, 40)?;
    // Each batch is a little larger than its value, so the last one does not fit.
    assert_eq!(fetched_bytes(&node, 16 * MIB)? / VALUE_BYTES, 31);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn consumers_that_read_nothing_are_closed_and_named_when_others_need_their_memory() -> Result<()> {
    let folder = folder()?;
    let node = node_with_topic(&folder, "")?;
    write(&node, 64)?;
    // The pool for responses has 128 MiB.
    let mut frozen = Vec::new();
    for _ in 0..4 {
        let socket = TcpStream::connect(node.client_address())?;
        socket.set_read_timeout(Some(Duration::from_secs(60)))?;
        let mut client = RawClient::over(socket.try_clone()?);
        // With the id of the writer it could count as costly, and would then hold only 1 MiB.
        client.client_id = "frozen";
        client.send(FETCH_VERSION, &fetch(32 * MIB))?;
        // Fetches that run at the same time divide the pool, and would leave room for another one.
        socket.peek(&mut [0])?;
        frozen.push(socket);
    }
    eventually("a full response for another consumer", || {
        let batches = fetched_bytes(&node, 32 * MIB)? / VALUE_BYTES;
        ensure!(batches == 63, "{batches} batches");
        check_that_health_names_a_stalled_client(&node)
    })
}

#[test]
fn requests_that_never_end_are_closed_and_named_when_others_need_their_memory() -> Result<()> {
    let folder = folder()?;
    let small = "{memory: {requests-bytes-max: 8MiB}, client: {request-bytes-max: 4MiB}}";
    let node = node_with_topic(&folder, small)?;
    let mut frozen = Vec::new();
    for _ in 0..3 {
        let mut client = RawClient::connect(node.client_address())?;
        client.ask(0, &ApiVersionsRequest::default())?;
        client.send_bytes(&(4 * MIB).to_be_bytes())?;
        client.send_bytes(&vec![0; 100 << 10])?;
        frozen.push(client);
    }
    eventually("a finding beside a producer", || {
        write(&node, 1)?;
        check_that_health_names_a_stalled_client(&node)
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn groups_that_do_not_fit_the_memory_stay_unloaded_with_a_finding_and_are_not_lost() -> Result<()> {
    let folder = folder()?;
    let mut node = node_with_topic(&folder, "groups: {offsets-partitions: 1}")?;
    let mut client = RawClient::connect(node.client_address())?;
    eventually("a commit", || {
        client.ask(2, &FindCoordinatorRequest::default().with_key("readers".into()))?;
        let response = client.ask(VERSION, &commit_request("readers", TOPIC, 7, -1))?;
        ensure!(response.topics[0].partitions[0].error_code == 0, "{response:?}");
        Ok(())
    })?;
    let stored = |node: &Node| {
        committed(&mut RawClient::connect(node.client_address())?, "readers", TOPIC, false)
    };

    node.terminate()?;
    // The program alone takes more than this.
    node.configure(NodeSettings::with("memory: {limit-bytes: 1MiB}"));
    node.restart()?;
    eventually("a finding that names the memory", || {
        assert_ne!(stored(&node)?.0, 0, "the node has responded without its groups");
        let health = node.ctl(&["cluster", "health"])?.out;
        ensure!(health.contains("next: raise the memory limit"), "{health}");
        Ok(())
    })?;

    node.terminate()?;
    node.configure(NodeSettings::default());
    node.restart()?;
    eventually("the offset", || {
        ensure!(stored(&node)? == (0, 7));
        Ok(())
    })
}
