//! `link assess` with a node as the source. `tests/interop/links` has older versions of Kafka.

use std::fs;

use anyhow::{Result, ensure};
use walrus_tests::{offsets, raw::RawClient};

use crate::tool::{World, done, expect, say};

#[test]
fn only_a_group_with_an_offset_beyond_the_end_is_named() -> Result<()> {
    let source = World::with("groups: {offsets-partitions: 1}\n")?;
    let node = &source.node;
    done(node, "topic create t --partitions 1")?;
    say(node, "produce t/0", "a\nb\n")?.text()?;
    // This command also waits for the coordinator.
    done(node, "group reset finished --topic t --to 2 --yes")?;
    let request = offsets::commit_request("astray", "t", 5000, -1);
    let response = RawClient::connect(node.client_address())?.ask(offsets::VERSION, &request)?;
    assert_eq!(response.topics[0].partitions[0].error_code, 0);

    let report = done(node, &format!("link assess {}", node.bootstrap()))?;
    ensure!(report.contains("group astray: its offset 5000 in t/0"), "{report}");
    ensure!(!report.contains("finished") && !report.contains("way back"), "{report}");
    Ok(())
}

#[test]
fn a_property_without_effect_is_a_finding() -> Result<()> {
    let source = World::with("groups: {offsets-partitions: 1}\n")?;
    let node = &source.node;
    done(node, "topic create t --partitions 1")?;
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("client.properties");
    fs::write(&file, "sasl.mechanism PLAIN\n")?;
    let line = format!("link assess {} --source-config {}", node.bootstrap(), file.display());
    expect(node, &line, 0, "sasl.mechanism has no effect")
}
