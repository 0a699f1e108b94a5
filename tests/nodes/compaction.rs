//! Compaction on real nodes, read with librdkafka, while nodes are killed.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer as _, ThreadedProducer};
use walrus_load::{client, topic};
use walrus_testing::wait::{PATIENCE, eventually, until};
use walrus_tests::{
    Cluster, Node, NodeSettings, folder,
    load::Topics,
    reading::{self, Read},
    transactions::RawProducer,
};

const TOPIC: &str = "table";
const KEYS: usize = 40;
const SETTINGS: &str = "segments: { check-ms: 100 }\ntransactions: { partitions: 1 }";

type Table = BTreeMap<String, String>;

fn create(client: &client::Cluster, copies: i32, entries: u32) -> Result<()> {
    let configs = [
        ("cleanup.policy", "compact"),
        ("min.cleanable.dirty.ratio", "0"),
        ("delete.retention.ms", "1000"),
        ("segment.ms", "1000"),
        ("walrus.segment.entries", &entries.to_string()),
    ];
    let configs = configs.map(|(name, value)| (name.to_owned(), value.to_owned()));
    topic::create(client, &Topics::one(TOPIC, 1), copies, &configs)
}

/// Gives every key a new value or deletes it, five times, and returns the table after that.
fn write(client: &client::Cluster, round: usize) -> Result<Table> {
    let mut config = client.admin()?;
    let codec = ["none", "gzip", "snappy", "lz4"][round % 4];
    config.set("enable.idempotence", "true").set("batch.num.messages", "15");
    let producer: ThreadedProducer<DefaultProducerContext> =
        config.set("compression.type", codec).create()?;
    let mut table = Table::new();
    for number in 0..5 * KEYS {
        let key = format!("k{}", number % KEYS);
        let value = format!("{round}-{number}").repeat(9);
        let mut record = BaseRecord::<str, str>::to(TOPIC).key(&key);
        if (number + round).is_multiple_of(7) {
            table.remove(&key);
        } else {
            record = record.payload(&value);
            table.insert(key.clone(), value.clone());
        }
        producer.send(record).map_err(|(why, _)| why)?;
    }
    producer.flush(PATIENCE)?;
    Ok(table)
}

fn table_of(read: &[Read]) -> Table {
    let newest: BTreeMap<_, _> =
        read.iter().map(|record| (record.key.clone(), record.value.clone())).collect();
    newest.into_iter().filter_map(|(key, value)| Some((key, value?))).collect()
}

/// Reads the topic again and again until `is_done`. Every read has to end with `expected`.
fn read_until(
    client: &client::Cluster,
    expected: &Table,
    is_done: impl Fn(&[Read]) -> bool,
) -> Result<()> {
    // A failed read or a wrong table ends the wait at once.
    let last = eventually("the compaction", || {
        let read = reading::committed(client, TOPIC, 1);
        if let Ok(read) = &read
            && table_of(read) == *expected
        {
            ensure!(is_done(read), "{} records are left for {} keys", read.len(), expected.len());
        }
        Ok(read)
    })??;
    ensure!(table_of(&last) == *expected, "read {last:?}, written {expected:?}");
    ensure!(last.is_sorted_by(|one, next| one.offset < next.offset));
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_newest_value_of_every_key_stays_and_nothing_else_while_nodes_are_killed() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::with(SETTINGS))?;
    let client = cluster.client();
    create(&client, 3, 50)?;
    let mut table = Table::new();
    for (round, id) in cluster.ids().into_iter().enumerate() {
        write(&client, 2 * round)?;
        cluster.node_mut(id).kill()?;
        table = write(&client, 2 * round + 1)?;
        read_until(&client, &table, |read| read.len() < 4 * KEYS)?;
        cluster.node_mut(id).restart()?;
        cluster.wait_until_all_are_shown()?;
    }
    read_until(&client, &table, |read| read.len() == table.len())?;

    // A node that was away has older revisions, and has to get the newest ones.
    cluster.node(1).admin().until_contains("/v1/cluster/health", r#""findings":[]"#)?;
    cluster.kill(cluster.ids())?;
    cluster.restart([2, 3])?;
    read_until(&client, &table, |read| read.len() == table.len())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn an_open_or_aborted_transaction_replaces_no_value() -> Result<()> {
    let folder = folder()?;
    let mut node = Node::start(&folder.path().join("data"), NodeSettings::with(SETTINGS))?;
    let client = node.cluster();
    create(&client, 1, 1)?;
    let mut producer = RawProducer::init(node.client_address(), "one", TOPIC, true, 600_000)?;
    ensure!(
        [producer.send("k", "old")?, producer.send("k", "kept")?, producer.end(true)?] == [0; 3]
    );
    ensure!([producer.send("k", "aborted")?, producer.send("other", "aborted")?] == [0; 2]);
    let table = Table::from([("k".to_owned(), "kept".to_owned())]);
    until("the commit", || {
        reading::committed(&client, TOPIC, 1).is_ok_and(|read| !read.is_empty())
    })?;
    node.admin().until_contains("/v1/gc", "a transaction is open since offset 3")?;
    read_until(&client, &table, |_| true)?;

    ensure!(producer.end(false)? == 0);
    let saved = node.metric("walrus_compaction_saved_bytes_total")?;
    until("savings", || {
        node.metric("walrus_compaction_saved_bytes_total").is_ok_and(|now| now > saved)
    })?;
    read_until(&client, &table, |read| read.len() == 1)?;
    node.kill()?;
    node.restart()?;
    read_until(&client, &table, |read| read.len() == 1 && read[0].offset == 1)
}

/// The keys of each partition below. They fit into 1 MiB, but half of that needs scratch files.
const MANY_KEYS: usize = 15_000;

/// Writes every key twice to each of two partitions, of a topic that is not compacted yet.
fn write_two_partitions(client: &client::Cluster) -> Result<()> {
    let configs = [
        ("min.cleanable.dirty.ratio", "0"),
        ("segment.ms", "1000"),
        ("walrus.segment.entries", "5000"),
    ];
    let configs = configs.map(|(name, value)| (name.to_owned(), value.to_owned()));
    topic::create(client, &Topics::one(TOPIC, 2), 1, &configs)?;
    let mut config = client.admin()?;
    config.set("enable.idempotence", "true").set("batch.num.messages", "1000");
    let producer: ThreadedProducer<DefaultProducerContext> = config.create()?;
    for number in 0..2 * MANY_KEYS {
        for partition in 0..2 {
            let key = format!("k{}", number % MANY_KEYS);
            let value = format!("{partition}-{number:020}");
            let record = BaseRecord::<str, str>::to(TOPIC).partition(partition);
            producer.send(record.key(&key).payload(&value)).map_err(|(why, _)| why)?;
        }
    }
    Ok(producer.flush(PATIENCE)?)
}

/// What a node has made of two partitions.
struct Compacted {
    records: Vec<Read>,
    /// The most runs that its status has shown at the same moment.
    runs_at_once: usize,
}

fn compact_two_partitions(threads: usize) -> Result<Compacted> {
    let folder = folder()?;
    // At this rate the runs take seconds, so the status shows them.
    let limits = format!("compaction: {{ threads: {threads}, mib-per-second: 1, memory-mib: 1 }}");
    let settings = NodeSettings::with(SETTINGS).yaml(&limits);
    let node = Node::start(&folder.path().join("data"), settings)?;
    let client = node.cluster();
    write_two_partitions(&client)?;
    // Both partitions become due in the same moment.
    node.ctl(&["topic", "alter", TOPIC, "--set", "cleanup.policy=compact", "--yes"])?.text()?;
    let mut runs_at_once = 0;
    let mut records = eventually("the compaction", || {
        let status = node.admin().document("/v1/gc")?;
        let compaction = &status["items"][0]["gc"]["compaction"];
        let pending = compaction["pending"].as_array().into_iter().flatten();
        let running = pending.filter(|partition| partition["percent"].is_number()).count();
        runs_at_once = runs_at_once.max(running);
        ensure!(compaction["runs"] != 0 && compaction["due"] == 0, "{compaction}");
        let read = reading::committed(&client, TOPIC, 2)?;
        ensure!(read.len() <= 2 * MANY_KEYS, "{} records are left", read.len());
        Ok(read)
    })?;
    records.sort_by_key(|record| (record.partition, record.offset));
    Ok(Compacted { records, runs_at_once })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn two_threads_compact_two_partitions_at_once_with_the_result_of_one() -> Result<()> {
    let alone = compact_two_partitions(1)?;
    let together = compact_two_partitions(2)?;
    ensure!(alone.runs_at_once == 1, "one thread had {} runs", alone.runs_at_once);
    ensure!(together.runs_at_once == 2, "two threads had {} runs", together.runs_at_once);
    ensure!(alone.records.len() == 2 * MANY_KEYS, "{} records are left", alone.records.len());
    ensure!(together.records == alone.records, "the results differ");
    Ok(())
}
