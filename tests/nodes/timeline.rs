//! What the nodes remember of real clients, all with their default client id.

use std::{
    thread,
    time::{Duration, SystemTime},
};

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    ClientConfig,
    consumer::{BaseConsumer, CommitMode, Consumer as _},
    message::{Header, OwnedHeaders},
    producer::{BaseProducer, BaseRecord, Producer as _},
};
use walrus_testing::wait::{PATIENCE, eventually};
use walrus_tests::{Cluster, Node, NodeSettings, folder, raw::RawClient};
use walrus_types::{TimestampMs, time::Utc};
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

const POLL: Duration = Duration::from_millis(100);

fn ctl(node: &Node, line: &str) -> Result<String> {
    node.ctl(&line.split(' ').collect::<Vec<_>>())?.text()
}

/// Waits until the output of a command has all these parts, and returns it.
fn says(node: &Node, line: &str, parts: &[&str]) -> Result<String> {
    eventually(line, || {
        let said = ctl(node, line)?;
        ensure!(parts.iter().all(|part| said.contains(part)), "{parts:?} in {said}");
        Ok(said)
    })
}

fn config(node: &Node) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", node.bootstrap());
    config
}

fn write(producer: &BaseProducer, keys: &[&str]) -> Result<()> {
    for key in keys {
        let header = Header { key: "card", value: Some("secret-header") };
        let record = BaseRecord::to("orders").key(*key).payload("secret-value");
        producer
            .send(record.headers(OwnedHeaders::new().insert(header)))
            .map_err(|(why, _)| why)?;
    }
    Ok(producer.flush(PATIENCE)?)
}

fn consumer(node: &Node, group: &str, reset: &str) -> Result<BaseConsumer> {
    let mut config = config(node);
    config
        .set("group.id", group)
        .set("auto.offset.reset", reset)
        .set("enable.auto.commit", "false");
    let consumer: BaseConsumer = config.create()?;
    consumer.subscribe(&["orders"])?;
    Ok(consumer)
}

fn read(consumer: &BaseConsumer, count: usize) -> Result<()> {
    let mut got = 0;
    eventually("the records", || {
        got += usize::from(consumer.poll(POLL).is_some_and(|polled| polled.is_ok()));
        ensure!(got >= count, "{got} of {count}");
        Ok(())
    })
}

fn without_delay() -> NodeSettings {
    NodeSettings::default().yaml("groups: {initial-delay-ms: 0}")
}

/// `billing` has read and committed three records, and `audit` has begun after them.
fn two_groups(node: &Node) -> Result<[BaseConsumer; 2]> {
    write(&config(node).create()?, &["order-1", "order-2", "order-3"])?;
    let billing = consumer(node, "billing", "earliest")?;
    read(&billing, 3)?;
    billing.commit_consumer_state(CommitMode::Sync)?;
    // Of two equal clients that begin within two seconds, the nodes say only "probably".
    thread::sleep(Duration::from_secs(3));
    let audit = consumer(node, "audit", "latest")?;
    eventually("audit begins", || {
        drop(audit.poll(POLL));
        let said = ctl(node, "timeline audit")?;
        ensure!(said.contains("it skips 3 records"), "{said}");
        Ok(())
    })?;
    Ok([billing, audit])
}

const FOLLOWED: [&str; 4] = [
    "written by rdkafka@127.0.0.1",
    "group audit: NEVER SENT",
    "group billing: sent to",
    "committed past it",
];

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn follow_tells_two_groups_apart_that_have_the_same_client_id_and_address() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), without_delay())?;
    ctl(&node, "topic create orders -p 1")?;
    let _consumers = two_groups(&node)?;

    let said = says(&node, "follow orders --key order-2", &FOLLOWED)?;
    ensure!(
        said.starts_with("orders/0 @1 ") && said.contains("not that an application has processed"),
        "{said}"
    );
    says(&node, "why audit", &["audit has skipped 3 records", "auto.offset.reset=latest"])?;
    let of_billing = ctl(&node, "why billing")?;
    ensure!(of_billing.starts_with("billing is up to date"), "{of_billing}");
    says(
        &node,
        "client get billing",
        &["auto.offset.reset", "inferred", "fetch.min.bytes", "exact"],
    )?;

    ctl(&node, "topic delete-records orders/0 --before 2 --yes")?;
    says(&node, "follow orders --offset 1", &["DELETED", "group billing: sent to"])?;
    ensure!(node.ctl(&["timeline", "biling"])?.status == 3);
    Ok(())
}

#[test]
fn a_trace_has_each_request_and_response_and_no_key_value_or_header() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), without_delay())?;
    ctl(&node, "topic create orders -p 1")?;
    let producer: BaseProducer = config(&node).create()?;
    let reader = consumer(&node, "billing", "earliest")?;
    let traced = thread::scope(|scope| {
        let tracing = scope.spawn(|| ctl(&node, "trace rdkafka --for 2s"));
        while !tracing.is_finished() {
            write(&producer, &["secret-key"])?;
            read(&reader, 1)?;
        }
        tracing.join().ok().context("the trace has panicked")?
    })?;
    for part in ["> Produce", "orders/0: 1 record in", "< Produce", "> Fetch", "orders/0: offsets"]
    {
        ensure!(traced.contains(part), "{part} in {traced}");
    }
    ensure!(!traced.contains("secret"), "{traced}");
    Ok(())
}

#[test]
fn a_batch_is_called_sent_again_only_if_it_is_equal_and_comes_on_a_new_connection() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    ctl(&node, "topic create orders -p 1")?;
    let request = |timestamp: TimestampMs, value: &[u8]| {
        let batch =
            build_batch(&[NewRecord { timestamp, value: Some(value), ..NewRecord::default() }]);
        let partition = PartitionProduceData::default().with_records(Some(batch.into()));
        let name = TopicName(StrBytes::from_static_str("orders"));
        let topic =
            TopicProduceData::default().with_name(name).with_partition_data(vec![partition]);
        ProduceRequest::default().with_acks(-1).with_timeout_ms(30_000).with_topic_data(vec![topic])
    };
    let mut first = RawClient::connect(node.client_address())?;
    first.ask(9, &request(SystemTime::now().into(), b"ordered"))?;
    // These records are younger than their connection, so they cannot be left from an earlier one.
    let made_at = TimestampMs::from(SystemTime::now());
    first.ask(9, &request(made_at, b"paid"))?;
    first.ask(9, &request(made_at, b"paid"))?;
    RawClient::connect(node.client_address())?.ask(9, &request(made_at, b"sent"))?;
    let calm = ctl(&node, "timeline orders")?;
    ensure!(!calm.contains("again"), "{calm}");

    RawClient::connect(node.client_address())?.ask(9, &request(made_at, b"paid"))?;
    says(&node, "why orders", &["1 record to orders again", "stored twice", "--offset 4"]).map(drop)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_timeline_of_a_group_survives_the_stop_and_the_crash_of_all_nodes() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &without_delay())?;
    cluster.ctl(&["topic", "create", "orders", "-p", "1", "-r", "3"])?;
    drop(two_groups(cluster.node(1))?);
    let lines = ["joins billing", "it began at the beginning", "leaves billing"];
    says(cluster.node(2), "timeline billing", &lines)?;

    // Each stop moves the coordinator and the leader to another node.
    for id in 1..=3 {
        cluster.node_mut(id).terminate()?;
        cluster.restart([id])?;
    }
    says(cluster.node(3), "timeline billing", &lines)?;
    cluster.kill(1..=3)?;
    cluster.restart(1..=3)?;
    says(cluster.node(1), "timeline billing", &lines)?;
    says(cluster.node(1), "follow orders --key order-2", &FOLLOWED)?;
    says(cluster.node(1), "timeline", &["n2 stops", "n2 starts after a crash"])?;

    cluster.kill([3])?;
    let without_one = cluster.node(1).ctl(&["timeline", "billing"])?;
    ensure!(without_one.err.contains("what n3 remembers is missing"), "{without_one:?}");
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn why_explains_a_trouble_that_has_ended_at_its_time_and_at_no_other() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.kill([3])?;
    says(cluster.node(1), "timeline", &["the cluster becomes DEGRADED", "trouble until now: n3"])?;
    let during = TimestampMs::from(SystemTime::now());
    cluster.restart([3])?;
    says(cluster.node(1), "why", &["Walrus sees nothing wrong now", "earlier: from"])?;

    let at = |time: TimestampMs| {
        let Utc { year, month, day, hour, minute, .. } = time.into();
        format!("why --at {year}-{month:02}-{day:02}T{hour:02}:{minute:02}:00Z")
    };
    let past = ctl(cluster.node(2), &at(during))?;
    ensure!(past.starts_with("n3 ") && past.contains("since: from"), "{past}");
    let before = ctl(cluster.node(2), &at(during.minus(3_600_000)))?;
    ensure!(before.contains("its memory begins later"), "{before}");
    Ok(())
}
