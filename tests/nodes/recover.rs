//! `walrusd recover`: a cluster continues after the loss of most voters, with what its plan has shown.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::{
    process,
    wait::{eventually, until},
};
use walrus_tests::{
    Cluster, Node, NodeSettings, command, folder,
    load::{self, Load, PARTITIONS},
    offsets,
    raw::RawClient,
    reading,
    transactions::RawProducer,
};

/// Its plan, if it succeeds.
fn recover(node: &Node, flags: &[&str]) -> Result<Value> {
    let mut command = command("walrusd")?;
    command.args(["recover", "-o", "json", "--data-dir"]).arg(node.data_dir());
    let plan = process::run(command.args(flags))?.text()?;
    Ok(serde_json::from_str(&plan).unwrap_or_default())
}

fn refused(node: &Node, flags: &[&str], because: &str) -> Result<()> {
    let why = recover(node, flags).err().context("it was not refused")?.to_string();
    ensure!(why.contains(because) && why.contains("next: "), "{why}");
    Ok(())
}

/// A consumer gets exactly the offsets of the plan.
fn check_plan(node: &Node, plan: &Value, topic: &str) -> Result<()> {
    let read = reading::committed(&node.cluster(), topic, PARTITIONS.try_into()?)?;
    for (partition, kept) in (0..).zip(plan["topics"][topic].as_array().context("a topic")?) {
        let found =
            read.iter().filter(|record| record.partition == partition).map(|record| record.offset);
        let end = kept["end"].as_i64().filter(|end| *end > 0).context("no record is kept")?;
        ensure!(kept["start"] == 0 && found.eq(0..end), "partition {partition}: {kept}");
    }
    Ok(())
}

fn is_locked_out(node: &mut Node) -> Result<()> {
    let has_failed = !node.ended()?.success();
    ensure!(has_failed && node.log().contains("or by walrusd recover"), "{}", node.last_words());
    ensure!(!node.log().contains("the node failed"), "a removal is no failure: {}", node.log());
    Ok(())
}

fn rolling() -> NodeSettings {
    NodeSettings::default().env("WALRUS_MAX_SEGMENT_ENTRIES", 100)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn one_of_three_goes_on_as_planned_and_the_others_return_only_empty() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &rolling())?;
    cluster.wait_until_all_vote()?;
    let load = Load::with_rate(&cluster.client(), "t", 3, 1_000)?;
    load.until_more(2_000)?;
    refused(cluster.node(3), &["--confirm=3"], "while its node runs")?;
    cluster.node_mut(3).kill()?;
    refused(cluster.node(3), &["--confirm=3"], "other nodes still run")?;
    // The survivor lacks these records, and their segments.
    load.until_more(1_000)?;
    load.stop()?;
    cluster.kill([1, 2])?;

    let plan = recover(cluster.node(3), &["--dry-run"])?;
    refused(cluster.node(3), &[], "not confirmed")?;
    refused(cluster.node(3), &["--confirm=1"], "not confirmed")?;
    assert_eq!(recover(cluster.node(3), &["--confirm=3"])?, plan);
    refused(cluster.node(3), &["--confirm=3"], "recovered already")?;

    // The old majority runs when the survivor starts, and then starts beside it.
    cluster.restart([1, 2])?;
    cluster.node_mut(3).restart()?;
    for id in [1, 2] {
        is_locked_out(cluster.node_mut(id))?;
    }
    for id in [1, 2] {
        cluster.node_mut(id).spawn()?;
    }
    for id in [1, 2] {
        is_locked_out(cluster.node_mut(id))?;
    }
    check_plan(cluster.node(3), &plan, "t")?;

    for id in [1, 2] {
        std::fs::remove_dir_all(cluster.node(id).data_dir())?;
        cluster.node_mut(id).restart()?;
    }
    cluster.wait_until_all_vote()?;
    cluster.ctl(&["cluster", "health", "--wait", "--timeout", "1m"])?;
    cluster.node_mut(3).kill()?;
    check_plan(cluster.node(1), &plan, "t")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_replicas_of_all_survivors_count_and_the_newest_metadata_is_used() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 5, &rolling())?;
    cluster.wait_until_all_vote()?;
    // Each segment is on all of four nodes, so on one of any two.
    cluster.ctl(&[
        "topic",
        "create",
        "t",
        "--partitions",
        &PARTITIONS.to_string(),
        "-r",
        "4",
        "--set",
        "min.insync.replicas=4",
    ])?;
    let load = Load::with_rate(&cluster.client(), "t", 4, 1_000)?;
    load.until_more(2_000)?;
    let (history, topics) = load.stop()?;
    cluster.node_mut(5).kill()?;
    cluster.ctl(&["topic", "create", "later"])?;
    until("the topic on n4", || cluster.leader(4, "later", 0).is_ok())?;
    cluster.kill(1..=4)?;

    let [four, five] = [4, 5].map(|id| format!("{}/n{id}.json", folder.path().display()));
    recover(cluster.node(4), &["--export", &four])?;
    recover(cluster.node(5), &["--export", &five])?;
    refused(cluster.node(5), &["--with", &four, "--confirm=5"], "n4 has the newest metadata")?;
    let plan = recover(cluster.node(4), &["--with", &five, "--confirm=4"])?;
    for id in [4, 5] {
        cluster.node_mut(id).restart()?;
    }
    check_plan(cluster.node(5), &plan, "t")?;
    load::read(&cluster.node(5).cluster(), &topics, &history).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn at_the_cut_groups_skip_nothing_and_open_transactions_are_aborted() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::default();
    let mut cluster = Cluster::start(folder.path(), 1, &settings)?;
    let address = cluster.node(1).client_address();
    cluster.ctl(&["topic", "create", "t", "--partitions", "1"])?;
    let write = |value: &str, commits: bool| {
        let mut producer = RawProducer::init(address, "writer", "t", false, 600_000)?;
        ensure!(producer.add()? == 0 && producer.send("key", value)? == 0);
        ensure!(!commits || producer.end(true)? == 0);
        Ok(())
    };
    write("before", true)?;
    write("open", false)?;
    cluster.ctl(&["consume", "t", "--group", "creates-the-offsets-topic"])?;
    let mut client = RawClient::connect(address)?;
    let ahead = offsets::commit_request("g", "t", 50, -1);
    eventually("a commit", || {
        let answer = client.ask(offsets::VERSION, &ahead)?;
        ensure!(answer.topics[0].partitions[0].error_code == 0, "{answer:?}");
        Ok(())
    })?;
    cluster.join(folder.path(), 1, &settings)?;
    cluster.kill([2, 1])?;

    recover(cluster.node(1), &["--confirm=1"])?;
    cluster.node_mut(1).restart()?;
    // The partition refuses records until the open transaction has its marker.
    eventually("a write", || write("after", true))?;
    eventually("the two committed records", || {
        let read = reading::committed(&cluster.node(1).cluster(), "t", 1)?;
        let values = read.iter().filter_map(|record| record.value.as_deref());
        ensure!(values.eq(["before", "after"]), "{read:?}");
        Ok(())
    })?;
    let mut client = RawClient::connect(address)?;
    eventually("the commit at the cut", || {
        let committed = offsets::committed(&mut client, "g", "t", false)?;
        ensure!(committed == (0, 3), "code and offset are {committed:?}");
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_plan_says_what_only_a_restore_would_keep_or_that_it_does_not_know() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &rolling())?;
    let bucket = folder.path().join("bucket");
    cluster.wait_until_all_vote()?;
    cluster.ctl(&["bucket", "add", &format!("file://{}", bucket.display())])?;
    let load = Load::with_rate(&cluster.client(), "t", 3, 1_000)?;
    load.until_more(1_000)?;
    cluster.node_mut(3).kill()?;
    // The plan is printed although the others run.
    eventually("later uploads", || {
        let mut command = command("walrusd")?;
        command.args(["recover", "-n", "--data-dir"]).arg(cluster.node(3).data_dir());
        let outcome = process::run(&mut command)?;
        ensure!(outcome.out.contains("offsets of t that this"), "{outcome:?}");
        Ok(())
    })?;
    load.stop()?;
    cluster.kill([1, 2])?;
    let plan = recover(cluster.node(3), &["--dry-run"])?;
    ensure!(plan["only_by_restore"]["t"].as_u64() > Some(0), "{plan}");

    let skipped = recover(cluster.node(3), &["--dry-run", "--skip-bucket"])?;
    std::fs::remove_dir_all(&bucket)?;
    for plan in [skipped, recover(cluster.node(3), &["--dry-run"])?] {
        let is_said = plan["warnings"].to_string().contains("was not read");
        ensure!(is_said && plan["only_by_restore"].is_null(), "{plan}");
    }
    Ok(())
}
