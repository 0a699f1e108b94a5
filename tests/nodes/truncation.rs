//! While no record is lost, no consumer is sent back or ahead: leaders move and compaction joins
//! segments while librdkafka has fetched far more than its application has taken.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    Message as _, Offset, TopicPartitionList,
    consumer::{BaseConsumer, Consumer as _},
    producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer},
};
use walrus_load::topic;
use walrus_testing::wait::{PATIENCE, until};
use walrus_tests::{Cluster, NodeSettings, folder, load::Topics, raw::RawClient};
use walrus_types::batch::BatchHeader;
use walrus_wire::kafka_protocol::{
    messages::{
        FetchRequest, TopicName,
        fetch_request::{FetchPartition, FetchTopic},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "t";
const FETCHED: &str = "walrus_fetched_bytes_total";
const CHECKS: &str = r#"walrus_requests_total{api="OffsetForLeaderEpoch"}"#;
const BATCH: i64 = 20;

/// Three nodes in three racks, and one partition whose leader moves only when the test says so.
struct World {
    cluster: Cluster,
    producer: ThreadedProducer<DefaultProducerContext>,
    written: i64,
    _folder: tempfile::TempDir,
}

impl World {
    fn start() -> Result<Self> {
        let folder = folder()?;
        let settings = NodeSettings::with("segments: { check-ms: 100 }");
        let in_rack = |id| settings.clone().flag("--rack", format!("zone-{id}"));
        let cluster = Cluster::start_each(folder.path(), 3, in_rack)?;
        let keep = [("walrus.rollover.leader".to_owned(), "keep".to_owned())];
        topic::create(&cluster.client(), &Topics::one(TOPIC, 1), 3, &keep)?;
        let producer = cluster.client().admin()?.set("enable.idempotence", "true").create()?;
        Ok(Self { cluster, producer, written: 0, _folder: folder })
    }

    /// Writes records whose keys never repeat, so that compaction keeps them all.
    fn write(&mut self) -> Result<()> {
        for number in self.written..self.written + BATCH {
            let key = number.to_string();
            self.producer
                .send(BaseRecord::to(TOPIC).key(&key).payload("v"))
                .map_err(|(why, _)| why)?;
        }
        self.written += BATCH;
        Ok(self.producer.flush(PATIENCE)?)
    }

    fn leader(&self) -> Result<i32> {
        self.cluster.leader(1, TOPIC, 0)
    }

    fn move_leader(&self) -> Result<()> {
        let leader = self.leader()?.to_string();
        let node = |verb| self.cluster.ctl(&["node", verb, &leader, "--yes", "--wait"]);
        node("drain")?;
        node("undrain")
    }

    fn roll(&self) -> Result<()> {
        self.cluster.ctl(&["rollover", TOPIC, "--yes", "--wait"])
    }

    fn consumer(&self, rack: &str) -> Result<BaseConsumer> {
        let mut config = self.cluster.client().consumer()?;
        let consumer: BaseConsumer =
            config.set("client.rack", rack).set("auto.offset.reset", "earliest").create()?;
        let mut assigned = TopicPartitionList::new();
        assigned.add_partition_offset(TOPIC, 0, Offset::Beginning)?;
        consumer.assign(&assigned)?;
        Ok(consumer)
    }

    /// The epoch of the last record, for a client in the rack of node `id` that knows `epoch`.
    fn last_epoch(&self, id: i32, epoch: i32) -> Result<i32> {
        let partition = FetchPartition::default()
            .with_current_leader_epoch(epoch)
            .with_fetch_offset(self.written - 1);
        let topic = FetchTopic::default()
            .with_topic(TopicName(StrBytes::from_static_str(TOPIC)))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_rack_id(StrBytes::from_string(format!("zone-{id}")))
            .with_topics(vec![topic]);
        let mut client = RawClient::connect(self.cluster.node(id).client_address())?;
        let records = client.ask(12, &request)?.responses[0].partitions[0].records.clone();
        Ok(BatchHeader::parse(&records.unwrap_or_default())?.epoch.0)
    }

    /// Waits until this number of consumers have fetched all records, which none of them has taken.
    fn until_fetched(&self, consumers: u64) -> Result<()> {
        let sum = |name| (1..=3).map(|id| self.cluster.node(id).metric(name)).sum::<Result<u64>>();
        let written = sum("walrus_produced_bytes_total")?;
        let is_fetched = || sum(FETCHED).is_ok_and(|bytes| bytes >= consumers * written);
        until("the consumers' fetches", is_fetched).map(drop)
    }

    /// Takes everything, after the consumer has seen the newest leader epoch.
    fn gets_all_once(&mut self, consumer: &BaseConsumer) -> Result<()> {
        consumer.fetch_metadata(Some(TOPIC), PATIENCE)?;
        let checks = |id| self.cluster.node(id).metric(CHECKS).is_ok_and(|count| count > 0);
        until("the check of its position", || (1..=3).any(checks))?;
        self.write()?;
        let mut got = Vec::new();
        until("the last record", || {
            while let Some(polled) = consumer.poll(Duration::from_millis(20)) {
                got.extend(polled.map(|message| message.offset()));
            }
            got.last() == Some(&(self.written - 1))
        })?;
        ensure!(got.iter().copied().eq(0..self.written), "it got {got:?}");
        Ok(())
    }
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_lagging_consumer_gets_every_record_once_when_compaction_joins_two_leaders() -> Result<()> {
    let mut world = World::start()?;
    world.write()?;
    world.move_leader()?;
    world.write()?;
    let consumer = world.consumer("")?;
    world.until_fetched(1)?;
    world.roll()?;
    world.write()?;
    world.until_fetched(1)?;
    world.cluster.ctl(&["topic", "alter", TOPIC, "--set", "cleanup.policy=compact", "--yes"])?;
    let has_run = |id| world.cluster.node(id).metric("walrus_compaction_runs_total");
    until("the compaction", || (1..=3).any(|id| has_run(id).is_ok_and(|runs| runs > 0)))?;
    // A new leader makes every client check its position.
    world.move_leader()?;
    world.gets_all_once(&consumer)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_lagging_consumer_of_a_follower_gets_every_record_once_when_the_leader_moves() -> Result<()> {
    let mut world = World::start()?;
    let leader = world.leader()?;
    // One of the followers leads later, and the other one stays a follower.
    let followers = [leader % 3 + 1, (leader + 1) % 3 + 1];
    let consumers = followers.map(|id| world.consumer(&format!("zone-{id}")));
    let consumers = consumers.into_iter().collect::<Result<Vec<_>>>()?;
    let serves =
        |world: &World, id| world.cluster.node(id).metric(FETCHED).is_ok_and(|bytes| bytes > 0);
    until("records from the followers", || {
        world.write().is_ok() && followers.iter().all(|id| serves(&world, *id))
    })?;
    let known = world.cluster.partition_shown_by(leader, TOPIC, 0)?.leader_epoch;
    world.move_leader()?;
    world.write()?;
    world.until_fetched(2)?;
    // With the old epoch on new records, a client would have one that ended before its position.
    let is_newer = |id| world.last_epoch(id, known).is_ok_and(|epoch| epoch > known);
    let stays = |id: &i32| world.leader().is_ok_and(|leader| leader != *id);
    until("the new epoch at a follower", || followers.into_iter().filter(stays).any(is_newer))?;
    consumers.iter().try_for_each(|consumer| world.gets_all_once(consumer))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_consumer_that_reads_on_during_its_check_gets_every_record_once() -> Result<()> {
    const QUIET: &str = "quiet";
    let mut world = World::start()?;
    topic::create(&world.cluster.client(), &Topics::one(QUIET, 3), 1, &[])?;
    let leader = world.leader()?;
    let follower = leader % 3 + 1;
    let mut config = world.cluster.client().consumer()?;
    config.set("client.rack", format!("zone-{follower}")).set("fetch.wait.max.ms", "10000");
    let consumer: BaseConsumer = config.set("auto.offset.reset", "earliest").create()?;
    let mut assigned = TopicPartitionList::new();
    assigned.add_partition_offset(TOPIC, 0, Offset::Beginning)?;
    // A Fetch waits at the leader, so the response to the check is sent seconds after it was made.
    let is_there = |p: &i32| world.cluster.leader(1, QUIET, *p).is_ok_and(|id| id == leader);
    let quiet = (0..3).find(is_there).context("the leader has no quiet partition")?;
    assigned.add_partition_offset(QUIET, quiet, Offset::Beginning)?;
    consumer.assign(&assigned)?;
    until("records from the follower", || {
        world.write().is_ok() && world.cluster.node(follower).metric(FETCHED).is_ok_and(|n| n > 0)
    })?;

    // With a new epoch and the same leader, librdkafka stays with the follower during its check.
    let rotate = ["topic", "alter", TOPIC, "--set", "walrus.rollover.leader=rotate", "--yes"];
    world.cluster.ctl(&rotate)?;
    for is_back in [false, true] {
        let is_moved = || world.leader().is_ok_and(|now| (now == leader) == is_back);
        until("the next leader", || is_moved() || world.roll().is_ok() && is_moved())?;
    }
    // Each Metadata response renews the position that is compared. One that is behind a Fetch is
    // not waited for.
    for _ in 0..30 {
        drop(consumer.fetch_metadata(Some(TOPIC), Duration::from_millis(100)));
        world.write()?;
    }
    world.gets_all_once(&consumer)
}
