//! Nodes count the bytes that cross racks, each under its cause and only once.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer as _},
    producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer},
};
use walrus_load::topic;
use walrus_testing::wait::{PATIENCE, eventually};
use walrus_tests::{Cluster, NodeSettings, folder, load::Topics};

const RECORDS: u64 = 20;
const RECORD_BYTES: usize = 50_000;
/// The bytes that the tests produce at once.
const PAYLOAD_BYTES: u64 = RECORDS * RECORD_BYTES as u64;
/// What the headers of batches, requests and frames may add to a count.
const HEADERS_BYTES_MAX: u64 = 20_000;

type Producer = ThreadedProducer<DefaultProducerContext>;

fn in_rack(rack: impl std::fmt::Display) -> NodeSettings {
    NodeSettings::default().flag("--rack", format!("zone-{rack}"))
}

fn produce(producer: &Producer) -> Result<()> {
    let value = vec![7; RECORD_BYTES];
    for _ in 0..RECORDS {
        producer.send(BaseRecord::<(), _>::to("t").payload(&value)).map_err(|(why, _)| why)?;
    }
    Ok(producer.flush(PATIENCE)?)
}

/// Reads the first payload. An empty `rack` is none.
fn consume(cluster: &Cluster, rack: &str) -> Result<()> {
    let consumer: BaseConsumer = cluster.client().consumer()?.set("client.rack", rack).create()?;
    let mut assigned = TopicPartitionList::new();
    assigned.add_partition_offset("t", 0, Offset::Beginning)?;
    consumer.assign(&assigned)?;
    let mut bytes = 0;
    while bytes < PAYLOAD_BYTES {
        bytes += eventually("a record", || {
            let record = consumer.poll(Duration::from_millis(50)).context("nothing has come")??;
            Ok(record.payload_len() as u64)
        })?;
    }
    Ok(())
}

/// Waits until the three nodes together have counted so many payloads for the same rack, another
/// and an unknown one.
fn check(cluster: &Cluster, cause: &str, payloads: [u64; 3]) -> Result<()> {
    eventually(cause, || {
        for (locality, payloads) in ["same", "other", "unknown"].into_iter().zip(payloads) {
            let name = format!(
                "walrus_rack_traffic_bytes_total{{cause=\"{cause}\",locality=\"{locality}\"}}"
            );
            let mut bytes = 0;
            for id in cluster.ids() {
                bytes += cluster.node(id).metric(&name)?;
            }
            let least = payloads * PAYLOAD_BYTES;
            ensure!(
                (least..=least + HEADERS_BYTES_MAX).contains(&bytes),
                "{name} is {bytes}, not {least}"
            );
        }
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_bytes_of_clients_and_followers_count_by_the_rack_of_the_other_end() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start_each(folder.path(), 3, in_rack)?;
    let on_all_replicas = ("min.insync.replicas".to_owned(), "3".to_owned());
    topic::create(&cluster.client(), &Topics::one("t", 1), 3, &[on_all_replicas])?;
    let leader = cluster.leader(1, "t", 0)?;
    let producer: Producer = cluster.client().admin()?.create()?;
    // What a leader sends before its followers are ready is sent twice.
    producer.send(BaseRecord::<(), _>::to("t").payload("first")).map_err(|(why, _)| why)?;
    producer.flush(PATIENCE)?;
    produce(&producer)?;
    check(&cluster, "produce", [0, 0, 1])?;
    check(&cluster, "replication", [0, 2, 0])?;

    for (rack, payloads) in [
        (String::new(), [0, 0, 1]),
        (format!("zone-{leader}"), [1, 0, 1]),
        ("elsewhere".to_owned(), [1, 1, 1]),
    ] {
        consume(&cluster, &rack)?;
        check(&cluster, "fetch", payloads)?;
    }

    // The producer keeps its connection.
    for (zone, payloads) in [(leader, [1, 0, 1]), (leader % 3 + 1, [1, 1, 1])] {
        let setting = format!("client.racks=127.0.0.0/8=zone-{zone}");
        cluster.ctl(&["config", "set", &setting, "--yes"])?;
        eventually("the setting at the leader", || {
            let settings = cluster.ctl_json(&[
                "config",
                "get",
                "client.racks",
                "--node",
                &leader.to_string(),
            ])?;
            ensure!(settings.to_string().contains(&format!("zone-{zone}")), "{settings}");
            Ok(())
        })?;
        produce(&producer)?;
        check(&cluster, "produce", payloads)?;
    }
    let stats = cluster.node(leader).admin().document("/v1/self/vitals")?;
    ensure!(stats["racks"]["replication"]["other"].as_u64() >= Some(6 * PAYLOAD_BYTES), "{stats}");
    ensure!(stats["racks"]["control"]["other"].as_u64() > Some(0), "{stats}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_read_through_another_node_and_a_copy_have_causes_of_their_own() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start_each(folder.path(), 4, in_rack)?;
    topic::create(&cluster.client(), &Topics::one("t", 1), 3, &[])?;
    let first = cluster.leader(1, "t", 0)?;
    produce(&cluster.client().admin()?.create()?)?;
    let chain = cluster.node(first).admin().document("/v1/topics/t/partitions/0/segments")?;
    let replicas = chain["items"][0]["members"].as_array().context("no replicas")?;
    let fourth =
        (1..=4).find(|id: &i32| !replicas.contains(&(*id).into())).context("no fourth node")?;

    // As the new leader, the fourth node gets a replica of the open segment only.
    let racks = format!("walrus.leader.racks=zone-{fourth}");
    cluster.ctl(&["topic", "alter", "t", "--set", &racks, "--yes"])?;
    eventually("a leader without the sealed segment", || {
        let leader = cluster.leader(fourth, "t", 0)?;
        ensure!(leader == fourth, "n{leader} leads");
        Ok(())
    })?;
    consume(&cluster, "")?;
    check(&cluster, "relay", [0, 1, 0])?;
    check(&cluster, "repair", [0, 0, 0])?;

    cluster.ctl(&["topic", "replication-factor", "t", "--to", "4", "--yes"])?;
    check(&cluster, "repair", [0, 1, 0])
}
