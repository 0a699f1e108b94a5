//! Damage in sealed segments: the scrubber of a running node, and the tools for a stopped one.

use std::{fs, os::unix::fs::FileExt as _, path::Path};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::{
    process::{self, Outcome},
    wait::until,
};
use walrus_tests::{
    Cluster, NodeSettings, command,
    files::{self, Segment},
    folder,
    load::{self, Load},
};
use walrus_types::batch::{self, BatchHeader};

const SMALL_SEGMENTS: &str = "segments: { bytes-max: 65536, check-ms: 50 }";

/// Flips a bit in the middle of a node's copy.
fn flip(cluster: &Cluster, id: i32, segment: &Segment) -> Result<()> {
    let path = files::path(cluster, id, segment);
    let content = files::content(cluster, id, segment)?;
    let at = content.len() / 2;
    let file = fs::File::options().write(true).open(path)?;
    file.write_all_at(&[content[at] ^ 1], u64::try_from(at)?)?;
    Ok(())
}

/// Runs `walrusd storage`.
fn storage(data_dir: &Path, arguments: &[&str]) -> Result<Outcome> {
    process::run(command("walrusd")?.arg("storage").args(arguments).arg("--data-dir").arg(data_dir))
}

/// Checks the exit status and parts of what was printed, and returns all of that.
fn expect(outcome: Outcome, status: i32, parts: &[&str]) -> Result<String> {
    let printed = outcome.printed();
    let has_all = parts.iter().all(|part| printed.contains(part));
    ensure!(outcome.status == status && has_all, "expected {status} and {parts:?}: {outcome:?}");
    Ok(printed)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_flipped_byte_is_found_and_healed_as_soon_as_another_replica_answers() -> Result<()> {
    let folder = folder()?;
    let scrubs = format!("{SMALL_SEGMENTS}\nscrub: {{ period-ms: 1000 }}");
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::with(&scrubs))?;
    let writing = Load::start(&cluster, "orders", 3)?;
    until("sealed segments", || files::sealed(&cluster, 2).len() >= 2)?;
    let (history, topics) = writing.stop()?;
    files::the_same_on_all(&cluster)?;
    // Otherwise the node would heal its files from the batches in its memory.
    cluster.node_mut(2).terminate()?;
    cluster.node_mut(2).restart()?;
    let sealed: Vec<_> = files::sealed(&cluster, 2).into_keys().collect();
    let admin = cluster.node(2).admin();

    // Nobody reads the segment.
    let intact = files::content(&cluster, 2, &sealed[0])?;
    flip(&cluster, 2, &sealed[0])?;
    until("the healing", || {
        cluster.node(2).metric("walrus_scrub_healed_total").is_ok_and(|n| n == 1)
    })?;
    ensure!(files::content(&cluster, 2, &sealed[0])? == intact);
    admin.until_contains("/v1/events", "were healed from n")?;

    // The other replicas are down.
    let intact = files::content(&cluster, 2, &sealed[1])?;
    cluster.kill([1, 3])?;
    flip(&cluster, 2, &sealed[1])?;
    admin.until_contains("/v1/cluster/health", "segment_damaged")?;
    for id in [1, 3] {
        cluster.node_mut(id).spawn()?;
    }
    until("the healing", || {
        files::content(&cluster, 2, &sealed[1]).is_ok_and(|now| now == intact)
    })?;
    for id in [1, 3] {
        cluster.node_mut(id).wait_ready()?;
    }
    admin.until_document("/v1/self", |status| !status.to_string().contains("damaged"))?;

    // A stopped node names the command that heals it.
    cluster.node_mut(2).terminate()?;
    flip(&cluster, 2, &sealed[0])?;
    let data_dir = cluster.node(2).data_dir().to_owned();
    let verify = || storage(&data_dir, &["verify", "--node-id", "2"]);
    expect(verify()?, 3, &["DAMAGED: orders/", "walrusd --scrub"])?;
    let at_start = format!("{SMALL_SEGMENTS}\nscrub: {{ period-ms: 0, at-start: true }}");
    cluster.node_mut(2).configure(NodeSettings::with(&at_start));
    cluster.node_mut(2).restart()?;
    until("the healing", || {
        cluster.node(2).metric("walrus_scrub_healed_total").is_ok_and(|n| n == 1)
    })?;
    load::read(&cluster.client(), &topics, &history)?;
    cluster.node_mut(2).terminate()?;
    expect(verify()?, 0, &["Every batch is intact."]).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_removal_heals_the_last_replica_from_the_one_that_leaves() -> Result<()> {
    let folder = folder()?;
    let no_scrubs = format!("{SMALL_SEGMENTS}\nscrub: {{ period-ms: 0 }}");
    let cluster = Cluster::start(folder.path(), 2, &NodeSettings::with(&no_scrubs))?;
    let writing = Load::start(&cluster, "orders", 2)?;
    until("sealed segments", || !files::sealed(&cluster, 1).is_empty())?;
    writing.stop()?;
    files::the_same_on_all(&cluster)?;
    let (segment, _) = files::sealed(&cluster, 1).pop_first().context("it had one")?;
    let intact = files::content(&cluster, 1, &segment)?;
    flip(&cluster, 1, &segment)?;

    let remove = ["node", "remove", "2", "--confirm=2", "--wait", "--timeout", "1m"];
    expect(cluster.node(1).ctl(&remove)?, 0, &[])?;
    ensure!(files::content(&cluster, 1, &segment)? == intact, "the last replica is damaged");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn batches_with_valid_checksums_are_replaced_only_by_a_copy_that_has_the_digest() -> Result<()> {
    let folder = folder()?;
    let scrubs = format!("{SMALL_SEGMENTS}\nscrub: {{ period-ms: 1000 }}");
    let mut cluster = Cluster::start(folder.path(), 2, &NodeSettings::with(&scrubs))?;
    let writing = Load::start(&cluster, "orders", 2)?;
    until("sealed segments", || !files::sealed(&cluster, 2).is_empty())?;
    writing.stop()?;
    files::the_same_on_all(&cluster)?;
    let (segment, _) = files::sealed(&cluster, 2).pop_first().context("it had one")?;
    let intact = files::content(&cluster, 2, &segment)?;
    // A running node would serve the intact batches from its memory.
    for id in [1, 2] {
        cluster.node_mut(id).terminate()?;
    }
    let forge = |id: i32, bit: u8| -> Result<Vec<u8>> {
        let mut content = intact.clone();
        let length = BatchHeader::parse(&content)?.batch_bytes;
        content[length - 2] ^= bit;
        let crc = batch::crc32c(&content[21..length]);
        content[17..21].copy_from_slice(&crc.to_be_bytes());
        let file = fs::File::options().write(true).open(files::path(&cluster, id, &segment))?;
        file.write_all_at(&content, 0)?;
        Ok(content)
    };
    let forged = [forge(1, 1)?, forge(2, 2)?];
    for id in [1, 2] {
        cluster.node_mut(id).spawn()?;
    }
    for id in [1, 2] {
        cluster.node(id).admin().until_contains("/v1/self", "another digest")?;
    }
    ensure!(forged == [1, 2].map(|id| files::content(&cluster, id, &segment).unwrap_or_default()));
    fs::write(files::path(&cluster, 1, &segment), &intact)?;
    until("the healing", || files::content(&cluster, 2, &segment).is_ok_and(|now| now == intact))?;
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_tools_show_a_killed_node_as_its_next_start_will() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 1, &NodeSettings::with(SMALL_SEGMENTS))?;
    let data_dir = cluster.node(1).data_dir().to_owned();
    let storage = |arguments: &[&str]| storage(&data_dir, arguments);
    let writing = Load::start(&cluster, "orders", 1)?;
    until("sealed segments", || !files::sealed(&cluster, 1).is_empty())?;
    expect(storage(&["inspect"])?, 1, &["while its node runs"])?;
    let (history, topics) = writing.stop()?;
    cluster.node_mut(1).kill()?;

    let report: Value =
        serde_json::from_str(&expect(storage(&["verify", "-o", "JSON"])?, 0, &[])?)?;
    let ends = report["partitions"].as_array().context("partitions")?.iter();
    let ends = ends.filter(|partition| partition["topic"] == "orders");
    let records: u64 = ends
        .filter_map(|partition| partition["segments"].as_array()?.last()?["end"].as_u64())
        .sum();
    expect(storage(&["inspect"])?, 0, &["orders/0", "feature level 5"])?;
    expect(storage(&["dump", "orders/0", "--records"])?, 0, &["offsets 0 to ", "\n  0\t"])?;
    expect(storage(&["dump", "metadata"])?, 0, &["CreateTopics"])?;
    expect(storage(&["dump", "wal"])?, 0, &[])?;
    expect(storage(&["dump", "nothing/0"])?, 1, &["there is no topic"])?;
    cluster.node_mut(1).restart()?;
    ensure!(load::read(&cluster.client(), &topics, &history)?.records_read == records);

    cluster.node_mut(1).terminate()?;
    let (segment, _) = files::sealed(&cluster, 1).pop_first().context("it had one")?;
    flip(&cluster, 1, &segment)?;
    expect(storage(&["verify"])?, 3, &["are damaged", "no other node has a replica"])?;
    let name = format!("orders/{}", segment.0.file_name().context("a partition")?.display());
    expect(storage(&["dump", &name])?, 3, &["DAMAGED"]).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_selftest_reports_each_measurement_and_leaves_no_file() -> Result<()> {
    let folder = folder()?;
    let selftest = ["selftest", "--seconds", "1", "--mib", "16", "-o", "json"];
    let text = expect(storage(folder.path(), &selftest)?, 0, &["6 of 6"])?;
    let report: Value = serde_json::from_str(text.lines().next().unwrap_or_default())?;
    for row in ["/appends/0", "/appends/1", "/appends/2", "/cold_read", "/bare_loop"] {
        ensure!(
            report.pointer(&format!("{row}/megabytes_per_second")).is_some_and(Value::is_f64),
            "{text}"
        );
    }
    ensure!(fs::read_dir(folder.path())?.next().is_none());
    Ok(())
}
