//! What has to go does go: by retention from compacted topics, from every file, and from a full
//! disk, where transactions end too.

use std::{
    fs,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, Result, ensure};
use walrus_load::topic::{self, Topics};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    Node, NodeSettings,
    batches::{request, store},
    files::files_with,
    folder,
    raw::RawClient,
    reading,
    transactions::RawProducer,
};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DeleteRecordsRequest, FindCoordinatorRequest, TopicName,
        delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "customers";
const SETTINGS: &str = "segments: { check-ms: 100 }\ntransactions: { partitions: 1 }\n\
                        node: { test-hooks: true }";

fn start(folder: &Path, configs: &[(&str, &str)]) -> Result<(Node, RawClient)> {
    let node = Node::start(&folder.join("n"), NodeSettings::with(SETTINGS))?;
    let configs: Vec<_> =
        configs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
    topic::create(&node.cluster(), &Topics::one(TOPIC, 1), 1, &configs)?;
    let client = RawClient::connect(node.client_address())?;
    Ok((node, client))
}

fn alter(node: &Node, config: &str) -> Result<()> {
    node.ctl(&["topic", "alter", TOPIC, "--set", config, "--yes"])?.text().map(drop)
}

/// Waits until a `read_committed` consumer gets exactly these keys.
fn until_keys(node: &Node, expected: &[&str]) -> Result<()> {
    eventually(&format!("the keys {expected:?}"), || {
        let read = reading::committed(&node.cluster(), TOPIC, 1)?;
        let keys: Vec<String> = read.into_iter().map(|record| record.key).collect();
        ensure!(keys == expected, "read {keys:?}");
        Ok(())
    })
}

fn fill_disk(node: &Node) -> Result<()> {
    // The eight files of the write-ahead log count as used until they exist.
    until("the whole write-ahead log", || {
        node.data_dir()
            .join("node_1/user_data/wal/0007.wal")
            .try_exists()
            .is_ok_and(|is_there| is_there)
    })?;
    ensure!(node.admin().post("/test/fault", r#"{"disk": {"full": true}}"#)?.status == 200);
    until("a full disk", || node.metric("walrus_disk_full").is_ok_and(|full| full == 1)).map(drop)
}

#[test]
fn retention_deletes_old_records_after_compaction_has_joined_segments() -> Result<()> {
    const MINUTE: i64 = 60_000;
    let folder = folder()?;
    let configs = [
        ("cleanup.policy", "compact,delete"),
        ("retention.ms", "3600000"),
        ("min.cleanable.dirty.ratio", "0"),
        ("walrus.segment.entries", "1"),
        ("segment.ms", "1000"),
    ];
    let (node, mut client) = start(folder.path(), &configs)?;
    for (key, age_ms) in [("old", 50 * MINUTE), ("new", 0), ("twice", 0), ("twice", 0)] {
        store(&mut client, &request(TOPIC, key, Some(b"v"), age_ms))?;
    }
    until_keys(&node, &["old", "new", "twice"])?;
    alter(&node, "retention.ms=1800000")?;
    until_keys(&node, &["new", "twice"])
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_value_that_compaction_has_removed_leaves_every_file() -> Result<()> {
    let folder = folder()?;
    let configs = [("cleanup.policy", "compact"), ("max.compaction.lag.ms", "1000")];
    let (mut node, mut client) = start(folder.path(), &configs)?;
    for (secret, is_killed) in [("born-in-Springfield", false), ("born-in-Shelbyville", true)] {
        store(&mut client, &request(TOPIC, "k", Some(secret.as_bytes()), 0))?;
        ensure!(!files_with(node.data_dir(), secret)?.is_empty());
        store(&mut client, &request(TOPIC, "k", Some(b"erased"), 0))?;
        until_keys(&node, &["k"])?;
        if is_killed {
            node.kill()?;
            node.restart()?;
        }
        eventually("the erasure", || {
            let files = files_with(node.data_dir(), secret)?;
            ensure!(files.is_empty(), "it is still in {files:?}");
            Ok(())
        })?;
    }
    node.kill()?;
    node.restart()?;
    until_keys(&node, &["k"])
}

/// Health gets the finding, and is OK again after `mend`.
fn is_reported(node: &Node, code: &str, mend: impl FnOnce() -> std::io::Result<()>) -> Result<()> {
    node.admin().until_contains("/v1/cluster/health", code)?;
    mend()?;
    node.admin().until_contains("/v1/cluster/health", r#""verdict":"ok""#)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn health_says_when_deleted_records_cannot_be_erased() -> Result<()> {
    let folder = folder()?;
    let (node, mut client) = start(folder.path(), &[("segment.ms", "1000")])?;
    store(&mut client, &request(TOPIC, "k", Some(b"born-in-Springfield"), 0))?;
    // The log continues with the file that it has open; the erasure opens it by its name.
    let file = node.data_dir().join("node_1/user_data/wal/0000.wal");
    let moved = folder.path().join("moved");
    fs::rename(&file, &moved)?;
    alter(&node, "retention.ms=1")?;
    is_reported(&node, "erasure_failing", || fs::rename(&moved, &file))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn health_says_when_compaction_keeps_failing() -> Result<()> {
    let folder = folder()?;
    let (mut node, mut client) = start(folder.path(), &[])?;
    for value in ["born-in-Springfield", "erased"] {
        store(&mut client, &request(TOPIC, "k", Some(value.as_bytes()), 0))?;
    }
    node.ctl(&["rollover", TOPIC, "--yes", "--wait"])?.text()?;
    ensure!(node.terminate()?.success());
    let files = files_with(node.data_dir(), "born-in-Springfield")?;
    let is_segment = |file: &&PathBuf| file.extension().is_some_and(|kind| kind == "log");
    let file = files.iter().find(is_segment).context("no segment")?;
    let intact = fs::read(file)?;
    let mut damaged = intact.clone();
    damaged[walrus_types::batch::HEADER_BYTES] ^= 1;
    fs::write(file, damaged)?;
    node.restart()?;
    alter(&node, "cleanup.policy=compact")?;
    is_reported(&node, "compaction_failing", || fs::write(file, intact))?;
    until_keys(&node, &["k"])
}

#[test]
fn compaction_goes_on_when_the_disk_is_full() -> Result<()> {
    let folder = folder()?;
    let (node, mut client) = start(folder.path(), &[("segment.ms", "1000")])?;
    for key in ["a", "b", "a", "b"] {
        store(&mut client, &request(TOPIC, key, Some(b"v"), 0))?;
    }
    fill_disk(&node)?;
    alter(&node, "cleanup.policy=compact")?;
    until_keys(&node, &["a", "b"])?;
    ensure!(node.metric("walrus_disk_full")? == 1, "the fault has ended before");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_transaction_ends_on_a_full_disk_and_an_abort_succeeds_only_with_its_markers() -> Result<()> {
    let folder = folder()?;
    let (node, mut client) = start(folder.path(), &[])?;
    let mut job = RawProducer::init(node.client_address(), "job", TOPIC, true, 600_000)?;
    ensure!(job.send("open", "v")? == 0);
    store(&mut client, &request(TOPIC, "backlog", Some(b"v"), 0))?;
    fill_disk(&node)?;

    // The marker needs a replica that does not exist.
    alter(&node, "min.insync.replicas=2")?;
    let refused = node.ctl(&["txn", "abort", "job", "--yes"])?;
    ensure!(refused.status != 0 && refused.err.contains("markers"), "{refused:?}");
    until_keys(&node, &[])?;

    alter(&node, "min.insync.replicas=1")?;
    until_keys(&node, &["backlog"])?;
    ensure!(node.metric("walrus_disk_full")? == 1, "the fault has ended before");
    node.ctl(&["txn", "abort", "job", "--yes"])?.text()?;
    Ok(())
}

#[test]
fn no_client_deletes_the_records_of_an_internal_topic() -> Result<()> {
    let directory = folder()?;
    let (_node, mut client) = start(directory.path(), &[])?;
    for (key_type, name) in [(0, "__consumer_offsets"), (1, "__transaction_state")] {
        // The search for a coordinator creates its topic.
        let key = StrBytes::from_static_str("any");
        let search = FindCoordinatorRequest::default().with_key(key).with_key_type(key_type);
        eventually("a coordinator", || {
            let code = client.ask(3, &search)?.error_code;
            ensure!(code == 0, "error {code}");
            Ok(())
        })?;
        let topic = DeleteRecordsTopic::default()
            .with_name(TopicName(StrBytes::from_static_str(name)))
            .with_partitions(vec![DeleteRecordsPartition::default().with_offset(-1)]);
        let response = client.ask(2, &DeleteRecordsRequest::default().with_topics(vec![topic]))?;
        let code = response.topics[0].partitions[0].error_code;
        ensure!(code == ResponseError::InvalidTopicException.code(), "{name}: error {code}");
    }
    Ok(())
}
