//! What happens at the source while a mirror is down, and what its own node cannot store.

use anyhow::{Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    Node, batches,
    raw::RawClient,
    reading,
    transactions::{RawProducer, fetch},
};

use crate::tool::{World, done, expect, until_said};

const SETTINGS: &str =
    "groups: {offsets-partitions: 1}\ntransactions: {partitions: 1}\nsegments: {check-ms: 200}\n";

/// A node that mirrors the topic `t` of `source`, and has copied it up to `end`.
fn mirror_of(source: &Node, end: i64) -> Result<World> {
    let site = World::with(SETTINGS)?;
    done(&site.node, &format!("link create l {} --topics t", source.bootstrap()))?;
    until_said(&site.node, "link status -o json", &format!("\"end\": {end},"))?;
    // The end that the status shows may not be durable yet.
    until("the commit of the copy", || {
        fetch(site.node.client_address(), "t", 0, false)
            .is_ok_and(|read| read.high_watermark == end)
    })?;
    Ok(site)
}

fn write(node: &Node, key: &str, value: &[u8]) -> Result<()> {
    let mut client = RawClient::connect(node.client_address())?;
    batches::store(&mut client, &batches::request("t", key, Some(value), 0))
}

fn compact(node: &Node) -> Result<()> {
    done(node, "rollover t --yes --wait")?;
    until("the compaction", || {
        node.metric("walrus_compaction_saved_bytes_total").is_ok_and(|saved| saved > 0)
    })?;
    Ok(())
}

fn until_values(node: &Node, expected: &[&str]) -> Result<()> {
    eventually("the committed records", || {
        let read = reading::committed(&node.cluster(), "t", 1)?;
        let values: Vec<String> = read.into_iter().filter_map(|record| record.value).collect();
        ensure!(values == expected, "t has {values:?}");
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn transactions_that_are_compacted_during_an_outage_end_in_the_mirror_as_at_the_source()
-> Result<()> {
    let source = World::with(SETTINGS)?;
    let address = source.node.client_address();
    done(&source.node, "topic create t --partitions 1 --set cleanup.policy=compact")?;
    let mut commits = RawProducer::init(address, "commits", "t", true, 600_000)?;
    let mut aborts = RawProducer::init(address, "aborts", "t", true, 600_000)?;
    assert_eq!([commits.send("a", "early")?, aborts.send("b", "aborted")?], [0; 2]);
    let mut site = mirror_of(&source.node, 2)?;
    site.node.kill()?;

    assert_eq!([commits.send("c", "late")?, aborts.send("d", "aborted")?], [0; 2]);
    assert_eq!([commits.end(true)?, aborts.end(false)?], [0; 2]);
    until("both markers", || {
        fetch(address, "t", 0, true).is_ok_and(|read| read.last_stable_offset == 6)
    })?;
    write(&source.node, "e", b"plain")?;
    compact(&source.node)?;
    until_values(&source.node, &["early", "late", "plain"])?;

    site.node.restart()?;
    until_values(&site.node, &["early", "late", "plain"])?;
    until_said(&site.node, "link status", "copying")?;
    expect(&site.node, "link verify l", 0, "equal")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_mirror_continues_if_its_source_begins_to_compact_during_an_outage() -> Result<()> {
    let source = World::with(SETTINGS)?;
    done(&source.node, "topic create t --partitions 1")?;
    write(&source.node, "k", b"old")?;
    let mut site = mirror_of(&source.node, 1)?;
    site.node.kill()?;

    write(&source.node, "k", b"new")?;
    done(&source.node, "topic alter t --set cleanup.policy=compact --yes")?;
    compact(&source.node)?;

    site.node.restart()?;
    until_values(&site.node, &["old", "new"])?;
    until_said(&site.node, "link status", "copying")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_batch_that_the_mirror_cannot_store_is_reported_with_the_setting() -> Result<()> {
    let source = World::with(&format!("{SETTINGS}storage: {{wal-ring-bytes: 192MiB}}\n"))?;
    done(&source.node, "topic create t --partitions 1 --set max.message.bytes=10000000")?;
    write(&source.node, "k", &vec![0; 9 << 20])?;
    let site = World::with(SETTINGS)?;
    done(&site.node, &format!("link create l {} --topics t", source.node.bootstrap()))?;
    until_said(&site.node, "link status -o json", "a larger storage.wal-ring-bytes")
}
