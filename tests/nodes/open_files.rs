//! A node keeps its limit of open files, and waits when clients have taken all descriptors.

use std::net::TcpStream;

use anyhow::{Result, ensure};
use rustix::process::{Pid, Resource, Rlimit, prlimit};
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::until;
use walrus_tests::{Node, NodeSettings, raw::RawClient};
use walrus_types::TimestampMs;
use walrus_wire::{
    kafka_protocol::{
        messages::{
            ProduceRequest, TopicName,
            produce_request::{PartitionProduceData, TopicProduceData},
        },
        protocol::StrBytes,
    },
    records::{NewRecord, build_batch},
};

const FILES_MAX: u64 = 200;
const PARTITIONS: i32 = 600;
const WAITS: &str = "waiting for a free file descriptor";

/// One request with a record for each partition.
fn write_to_all(client: &mut RawClient) -> Result<()> {
    let timestamp = TimestampMs(1_700_000_000_000);
    let batch = build_batch(&[NewRecord { timestamp, key: None, value: None, headers: &[] }]);
    let data = PartitionProduceData::default().with_records(Some(batch.into()));
    let all = (0..PARTITIONS).map(|index| data.clone().with_index(index)).collect();
    let name = TopicName(StrBytes::from_static_str("many"));
    let topic = TopicProduceData::default().with_name(name).with_partition_data(all);
    let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(20_000);
    let answer = client.ask(9, &request.with_topic_data(vec![topic]))?;
    let mut each = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
    let refused = each.find(|partition| partition.error_code != 0);
    ensure!(refused.is_none(), "{refused:?}");
    Ok(())
}

fn set_limit(node: &Node, files: u64) -> Result<()> {
    let limit = Rlimit { current: Some(files), maximum: Some(FILES_MAX) };
    prlimit(Pid::from_raw(node.pid()?.try_into()?), Resource::Nofile, limit)?;
    Ok(())
}

/// The connections come first: a node that has written its files needs no descriptor.
fn write_without_descriptors(node: &Node, client: &mut RawClient, connections: u64) -> Result<()> {
    let connect = |_| TcpStream::connect(node.client_address());
    let held = (0..connections).map(connect).collect::<Result<Vec<_>, _>>()?;
    let open = format!("/proc/{}/fd", node.pid()?);
    let are_taken = || std::fs::read_dir(&open).is_ok_and(|all| all.count() as u64 >= FILES_MAX);
    until("all descriptors taken", are_taken)?;
    // Otherwise the node may get by with a descriptor that it has just closed.
    set_limit(node, 0)?;
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| write_to_all(client));
        until("a wait", || node.log().contains(WAITS))?;
        drop(held);
        set_limit(node, FILES_MAX)?;
        writing.join().expect("the writer does not panic")
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn neither_many_partitions_nor_many_connections_stop_a_node() -> Result<()> {
    for connections in [0, FILES_MAX] {
        let folder = tempfile::tempdir()?;
        let settings = NodeSettings::with("storage: { open-files-max: 16 }");
        let mut node = Node::start(&folder.path().join("data"), settings)?;
        set_limit(&node, FILES_MAX)?;
        topic::create(&node.cluster(), &Topics::one("many", PARTITIONS.try_into()?), 1, &[])?;
        let mut client = RawClient::connect(node.client_address())?;
        if connections > 0 {
            write_without_descriptors(&node, &mut client, connections)?;
        }
        write_to_all(&mut client)?;
        // The stop writes and flushes all files.
        ensure!(node.terminate()?.success(), "{}", node.last_words());
        ensure!(node.log().contains(WAITS) == (connections > 0), "{}", node.last_words());
    }
    Ok(())
}
