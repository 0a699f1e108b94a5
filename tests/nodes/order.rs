//! Batches of a producer without idempotence keep their order: a healthy node refuses none, and a
//! node that has refused one also refuses those behind it.

use std::{thread, time::Duration};

use anyhow::{Result, ensure};
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::PATIENCE;
use walrus_tests::{
    Node, NodeSettings,
    batches::{VERSION, outcome, request, store},
    folder,
    raw::RawClient,
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        FetchRequest, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
    },
    protocol::StrBytes,
};

fn create(node: &Node, name: &str, config: &str, value: &str) -> Result<()> {
    topic::create(&node.cluster(), &Topics::one(name, 1), 1, &[(config.into(), value.into())])
}

/// Sends 36 MB before it reads any response.
fn burst(node: &Node, topic: &str) -> Result<()> {
    const BATCHES: usize = 40;
    let stream = std::net::TcpStream::connect(node.client_address())?;
    stream.set_read_timeout(Some(PATIENCE))?;
    let mut client = RawClient::over(stream);
    let value = vec![7; 900_000];
    let batch = request(topic, "k", Some(&value), 0);
    (0..BATCHES).try_for_each(|_| client.send(VERSION, &batch))?;
    let mut last = 0;
    for number in 0..BATCHES {
        let found = outcome(&mut client)?;
        ensure!(found.error_code == 0 && found.base_offset > last, "batch {number}: {found:?}");
        last = found.base_offset;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_slow_disk_slows_producers_and_refuses_nothing() -> Result<()> {
    // In the second case the batches wait for a roll, and reach the log all at once.
    for (topic, entries) in [("plain", "1000"), ("rolling", "2")] {
        let folder = folder()?;
        // The bursts below are sized for this log.
        let log = "storage: { wal-ring-bytes: 128MiB, hot-tail-bytes: 64MiB }";
        let settings = NodeSettings::with("node: { test-hooks: true }").yaml(log);
        let node = Node::start(&folder.path().join("n"), settings)?;
        create(&node, topic, "walrus.segment.entries", entries)?;
        store(&mut RawClient::connect(node.client_address())?, &request(topic, "k", None, 0))?;
        let slow = r#"{"disk": {"flush_delay_ms": 3000}, "expires_ms": 3000}"#;
        ensure!(node.admin().post("/test/fault", slow)?.status == 200);
        thread::scope(|scope| {
            // Together they send more than the queue of the write-ahead log holds.
            let producers = [(); 3].map(|()| scope.spawn(|| burst(&node, topic)));
            producers
                .into_iter()
                .try_for_each(|producer| producer.join().expect("it does not panic"))
        })?;
    }
    Ok(())
}

#[test]
fn batches_that_were_sent_behind_a_refused_one_are_refused_too() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    create(&node, "strict", "min.insync.replicas", "2")?;
    create(&node, "other", "min.insync.replicas", "1")?;
    let mut client = RawClient::connect(node.client_address())?;
    // Only `acks=all` needs the second replica, so the node could accept these.
    let acceptable = |topic, key| request(topic, key, None, 0).with_acks(1);
    store(&mut client, &acceptable("strict", "before"))?;
    store(&mut client, &acceptable("other", "before"))?;

    // The responses wait behind this fetch, which waits for the last batch.
    let partition =
        FetchPartition::default().with_fetch_offset(1).with_partition_max_bytes(1 << 20);
    let other = TopicName(StrBytes::from_static_str("other"));
    let topic = FetchTopic::default().with_topic(other).with_partitions(vec![partition]);
    let fetch = FetchRequest::default().with_max_wait_ms(15_000).with_min_bytes(1);
    client.send(12, &fetch.with_topics(vec![topic]))?;
    client.send(VERSION, &request("strict", "first", None, 0))?;
    thread::sleep(Duration::from_millis(300));
    client.send(VERSION, &acceptable("strict", "second"))?;
    client.send(VERSION, &acceptable("other", "third"))?;
    client.answer::<FetchRequest>(12)?;
    let refused = ResponseError::NotEnoughReplicas.code();
    for (batch, expected) in [("first", refused), ("second", refused), ("third", 0)] {
        let found = outcome(&mut client)?;
        ensure!(found.error_code == expected, "{batch}: {found:?}");
    }

    client.send(VERSION, &acceptable("strict", "first"))?;
    client.send(VERSION, &acceptable("strict", "second"))?;
    ensure!([outcome(&mut client)?.base_offset, outcome(&mut client)?.base_offset] == [1, 2]);
    Ok(())
}
