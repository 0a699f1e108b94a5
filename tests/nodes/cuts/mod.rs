//! Records, transactions and positions survive every way in which a log is cut.

mod copies;
mod damaged_ranges;
mod damaged_replicas;
mod gaps;
mod harm;
mod last_copies;
mod seals;
mod shortened;

use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    Offset, TopicPartitionList,
    consumer::{BaseConsumer, CommitMode, Consumer as _},
    error::KafkaResult,
    producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer},
};
use serde_json::Value;
use walrus_load::topic;
use walrus_testing::wait::{PATIENCE, eventually, until};
use walrus_tests::{Cluster, NodeSettings, load::Topics, reading};

const TOPIC: &str = "t";
const SETTINGS: &str = "transactions: { partitions: 1 }
groups: { offsets-partitions: 1, initial-delay-ms: 0 }
bucket: { tail-ms: 200, snapshot-ms: 300 }
";

/// A cluster with [`TOPIC`], which has one partition.
fn start(folder: &Path, nodes: usize, replicas: i32, settings: &str) -> Result<Cluster> {
    let cluster = Cluster::start(folder, nodes, &NodeSettings::with(SETTINGS).yaml(settings))?;
    cluster.wait_until_all_vote()?;
    topic::create(&cluster.client(), &Topics::one(TOPIC, 1), replicas, &[])?;
    Ok(cluster)
}

fn add_bucket(cluster: &Cluster, folder: &Path) -> Result<()> {
    cluster.ctl(&["bucket", "add", &format!("file://{}/bucket", folder.display()), "--yes"])
}

fn roll(cluster: &Cluster) -> Result<()> {
    cluster.ctl(&["rollover", TOPIC, "--yes", "--wait"])
}

/// The segments of the partition, oldest first.
fn chain(cluster: &Cluster) -> Result<Vec<Value>> {
    let chain = cluster.ctl_json(&["segment", "chain", "t/0"])?;
    chain["items"].as_array().cloned().context("no segments")
}

fn node_of(value: &Value) -> Result<i32> {
    Ok(value.as_i64().context("no node")?.try_into()?)
}

/// Seals the open segment, and waits until the bucket has it.
fn roll_into_bucket(cluster: &Cluster) -> Result<()> {
    roll(cluster)?;
    let is_uploaded = |segment: &Value| segment["open"] == true || segment["in_bucket"] == true;
    until("the upload", || chain(cluster).is_ok_and(|all| all.iter().all(is_uploaded))).map(drop)
}

/// A producer whose records have only keys.
struct Writer(ThreadedProducer<DefaultProducerContext>);

impl Writer {
    fn plain(cluster: &Cluster) -> Result<Self> {
        Ok(Self(cluster.client().admin()?.create()?))
    }

    fn transactional(cluster: &Cluster, id: &str) -> Result<Self> {
        let writer = Self(cluster.client().admin()?.set("transactional.id", id).create()?);
        writer.0.init_transactions(PATIENCE)?;
        Ok(writer)
    }

    fn write(&self, topic: &str, key: &str) -> Result<()> {
        self.0
            .send(BaseRecord::to(topic).partition(0).key(key).payload("v"))
            .map_err(|(why, _)| why)?;
        Ok(self.0.flush(PATIENCE)?)
    }

    /// Begins a transaction with one record.
    fn begin(&self, topic: &str, key: &str) -> Result<()> {
        self.0.begin_transaction()?;
        self.write(topic, key)
    }

    fn commit(&self) -> KafkaResult<()> {
        self.0.commit_transaction(PATIENCE)
    }

    fn abort(&self) -> KafkaResult<()> {
        self.0.abort_transaction(PATIENCE)
    }
}

/// Waits until a `read_committed` consumer gets exactly these keys.
fn expect_keys(cluster: &Cluster, topic: &str, expected: &[&str]) -> Result<()> {
    // Markers follow a commit, so the records may come a moment later. Others never may.
    let keys = eventually("the records", || {
        let read = reading::committed(&cluster.client(), topic, 1)?;
        let keys: Vec<String> = read.into_iter().map(|record| record.key).collect();
        let has_other = keys.iter().any(|key| !expected.contains(&key.as_str()));
        ensure!(keys.len() >= expected.len() || has_other, "{topic} has only {keys:?}");
        Ok(keys)
    })?;
    ensure!(keys == expected, "{topic} has {keys:?} instead of {expected:?}");
    Ok(())
}

/// Waits until all transactions have their markers.
fn until_none_is_open(cluster: &Cluster) -> Result<()> {
    eventually("the markers", || {
        let list = cluster.ctl_json(&["txn", "list"])?;
        ensure!(list["items"].as_array().is_some_and(Vec::is_empty), "{list}");
        Ok(())
    })
}

fn consumer(cluster: &Cluster, group: &str) -> Result<BaseConsumer> {
    Ok(cluster.client().consumer()?.set("group.id", group).create()?)
}

/// Commits without a leader epoch, as tools and older clients do.
fn commit(cluster: &Cluster, group: &str, offset: i64) -> Result<()> {
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(TOPIC, 0, Offset::Offset(offset))?;
    Ok(consumer(cluster, group)?.commit(&offsets, CommitMode::Sync)?)
}

fn expect_committed(cluster: &Cluster, group: &str, topic: &str, expected: i64) -> Result<()> {
    let consumer = consumer(cluster, group)?;
    eventually("the offset", || {
        let mut asked = TopicPartitionList::new();
        asked.add_partition(topic, 0);
        let answer = consumer.committed_offsets(asked, PATIENCE)?;
        let found = answer.elements().first().map(|partition| partition.offset());
        ensure!(
            found == Some(Offset::Offset(expected)),
            "{group} is at {found:?} instead of {expected}"
        );
        Ok(())
    })
}

/// The transactions of a plan's first cut, as `id outcome`, and its groups, as `id position`.
fn affected(plan: &Value) -> Vec<String> {
    let cut = &plan["cuts"][0];
    let mut named = Vec::new();
    for (list, name, fact) in
        [("transactions", "transactional_id", "outcome"), ("groups", "group", "position")]
    {
        for affected in cut[list].as_array().into_iter().flatten() {
            named.push(format!("{} {}", affected[name], affected[fact]).replace('"', ""));
        }
    }
    named.sort();
    named
}
