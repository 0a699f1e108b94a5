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
use walrus_tests::{Cluster, NodeSettings, folder, load::Topics};

const FETCHED: &str = "walrus_fetched_bytes_total";

#[test]
#[ignore = "takes seconds: .ci/run runs it"]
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
