//! Transactions and quotas as an operator sees and changes them.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    raw::RawClient,
    transactions::{RawProducer, fetch},
};
use walrus_wire::kafka_protocol::{
    messages::{
        AlterClientQuotasRequest, ProducerId, TopicName, WriteTxnMarkersRequest,
        alter_client_quotas_request::{EntityData, EntryData, OpData},
        write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic},
    },
    protocol::StrBytes,
};

use crate::tool::World;

const PRODUCER_FENCED: i16 = 90;

fn producer(world: &World, has_v2: bool) -> Result<RawProducer> {
    world.ctl(&["topic", "create", "t", "--partitions", "1"])?.text()?;
    RawProducer::init(world.node.client_address(), "pay/1", "t", has_v2, 600_000)
}

fn until_stable(world: &World, offset: i64) -> Result<()> {
    eventually(&format!("the last stable offset {offset}"), || {
        let found = fetch(world.node.client_address(), "t", 0, true)?.last_stable_offset;
        ensure!(found == offset, "it is {found}");
        Ok(())
    })
}

#[test]
fn an_open_transaction_is_listed_measured_and_aborted() -> Result<()> {
    let world = World::new()?;
    assert_eq!(world.ctl(&["txn", "list", "-o", "json"])?.json()?["items"][0].as_str(), None);
    let mut producer = producer(&world, false)?;
    ensure!([producer.add()?, producer.send("k", "v")?] == [0; 2]);
    let listed = world.ctl(&["txn", "list"])?.text()?;
    ensure!(["pay/1", "Ongoing", "t/0"].iter().all(|word| listed.contains(word)), "{listed}");
    assert_eq!(world.node.metric("walrus_transactions_open")?, 1);
    let age = || {
        world
            .node
            .admin()
            .get("/v1/self/vitals")
            .is_ok_and(|vitals| !vitals.body.contains(r#""stable_age_ms":0"#))
    };
    until("the age of the last stable offset", age)?;

    world.ctl(&["txn", "abort", "pay/1", "--dry-run"])?.text()?;
    assert_eq!(world.ctl(&["txn", "abort", "pay/1"])?.status, 2, "nobody has confirmed it");
    let aborted =
        world.node.admin().post("/v1/transactions/pay%2F1/abort", r#"{"started_ms":1}"#)?;
    assert_eq!(aborted.status, 409, "another transaction was meant");
    assert_eq!(world.ctl(&["txn", "describe", "pay/1", "-o", "json"])?.json()?["state"], "Ongoing");
    world.ctl(&["txn", "abort", "pay/1", "--yes"])?.text()?;
    until_stable(&world, 2)?;
    assert_eq!(producer.end(true)?, PRODUCER_FENCED);
    ensure!(world.ctl(&["txn", "list", "--all"])?.text()?.contains("Abort"));
    ensure!(world.ctl(&["txn", "describe", "other"])?.err.contains("no transactional id"));
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_hanging_transaction_is_a_finding_until_an_operator_aborts_it() -> Result<()> {
    let world = World::new()?;
    let mut producer = producer(&world, false)?;
    // After a marker with this coordinator epoch, the partition refuses those of the coordinator.
    let topic =
        WritableTxnMarkerTopic::default().with_name(TopicName(StrBytes::from_static_str("t")));
    let marker = WritableTxnMarker::default()
        .with_producer_id(ProducerId(producer.producer.id.0))
        .with_coordinator_epoch(1_000)
        .with_topics(vec![topic.with_partition_indexes(vec![0])]);
    producer.client.ask(1, &WriteTxnMarkersRequest::default().with_markers(vec![marker]))?;
    ensure!([producer.add()?, producer.send("k", "v")?] == [0; 2]);
    let refused = world.ctl(&["txn", "abort", "--hanging", "t", "--yes"])?;
    ensure!(refused.err.contains("no transaction hangs"), "{refused:?}");
    ensure!(producer.end(true)? == 0);

    until("the finding", || {
        world.node.metric("walrus_transactions_hanging").is_ok_and(|count| count == 1)
    })?;
    let health = world.ctl(&["cluster", "health"])?.out;
    ensure!(health.contains("FAILED") && health.contains("hangs in t/0"), "{health}");
    ensure!(world.ctl(&["txn", "list"])?.text()?.contains("txn abort --hanging t/0"));
    world.ctl(&["txn", "abort", "--hanging", "t/0", "--yes"])?.text()?;
    until_stable(&world, 3)?;
    world.ctl(&["cluster", "health"])?.text().map(drop)
}

#[test]
fn a_client_over_its_quota_waits_and_is_shown_as_throttled() -> Result<()> {
    let world = World::new()?;
    let mut producer = producer(&world, true)?;
    let text = StrBytes::from_static_str;
    let every_client =
        EntityData::default().with_entity_type(text("client-id")).with_entity_name(None);
    let rate = OpData::default().with_key(text("producer_byte_rate")).with_value(10_000.0);
    let entry = EntryData::default().with_entity(vec![every_client]).with_ops(vec![rate]);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let answer = RawClient::connect(world.node.client_address())?.ask(1, &request)?;
    ensure!(answer.entries[0].error_code == 0, "{answer:?}");

    // One second is saved up, and the client ignores the throttle time of the response.
    let began = Instant::now();
    ensure!([producer.send("k", &"v".repeat(25_000))?, producer.send("k", "v")?] == [0; 2]);
    ensure!(began.elapsed() >= Duration::from_millis(1_400), "{:?}", began.elapsed());
    let clients = world.ctl(&["client", "list", "-o", "json"])?.json()?;
    assert_eq!(clients["items"][0]["throttled"]["quota"], "producer_byte_rate");
    ensure!(world.node.metric(r#"walrus_throttled_total{quota="producer_byte_rate"}"#)? > 0);
    Ok(())
}
