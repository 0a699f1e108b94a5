//! Each kind of plan is carried out, and what happens is compared with what it has said.

use std::{io::Write as _, process::Child};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::{process, wait::until};
use walrus_tests::{Cluster, Node, NodeSettings, folder};
use walrus_types::size::Size;

use crate::tool::{World, begin, done, expect, say, until_said};

const QUICK: &str = "segments: {check-ms: 100}\ngroups: {offsets-partitions: 1}\n";

fn count(node: &Node, line: &str) -> Result<u64> {
    Ok(done(node, line)?.lines().count().try_into()?)
}

fn keyed(records: usize) -> String {
    (0..records).map(|key| format!("{key}:v\n")).collect::<Vec<_>>().concat()
}

/// Three segments of 100 records. The group has the name of the topic, and has read 30.
fn filled(node: &Node, topic: &str) -> Result<()> {
    for segment in 0..3 {
        say(node, &format!("produce {topic}"), &keyed(100))?.text()?;
        if segment < 2 {
            done(node, &format!("rollover {topic} --yes --wait"))?;
        }
    }
    done(node, &format!("group reset {topic} --topic {topic} --to 30 --yes")).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn what_is_deleted_is_what_the_plan_has_counted() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::with(QUICK))?;
    let node = cluster.node(2);
    for (topic, change, deleted) in [
        ("a", "topic alter a --set retention.ms=1ms", 300),
        ("b", "topic alter b --set retention.bytes=1", 200),
        ("c", "topic delete-records c/0 --before 100", 100),
        ("d", "topic delete d", 300),
        ("e", "config set topics.retention-generations=1", 100),
    ] {
        filled(node, topic)?;
        let size = |key: &str| {
            node.admin()
                .document(&format!("/v1/topics/{topic}"))
                .ok()
                .and_then(|topic| topic[key].as_u64())
                .unwrap_or(0)
        };
        let bytes = size("bytes");
        let said = say(node, &format!("{change} --dry-run -o json"), "")?.json()?;
        let plan = said.get("plan").unwrap_or(&said);
        ensure!(plan["effects"].to_string().contains(&format!("1 group ({topic})")), "{plan}");
        let loss = &plan["losses"][topic];
        assert_eq!((&loss["records"], size("records")), (&deleted.into(), 300), "{change}: {plan}");
        assert_eq!(loss["unread"][topic], deleted - 30, "{change}");
        done(node, &format!("{change} --yes"))?;
        until(change, || {
            size("records") == 300 - deleted && loss["bytes"] == bytes - size("bytes")
        })?;
    }
    expect(node, "topic alter e --set retention.ms=1h --dry-run", 0, "deletes no records now")?;
    expect(node, "topic delete-records e --before 3000 --yes", 2, "ends at offset 300")
}

#[test]
fn compaction_deletes_the_records_that_the_plan_has_found_without_a_key() -> Result<()> {
    let world = World::with(QUICK)?;
    let node = &world.node;
    say(node, "produce a", &keyed(70))?.text()?;
    say(node, "produce a --key-separator :", &keyed(30))?.text()?;
    done(node, "rollover a --yes --wait")?;
    expect(
        node,
        "topic alter a --set cleanup.policy=compact --yes",
        0,
        "70 of its 100 records have no key",
    )?;
    until("compaction", || count(node, "consume a").is_ok_and(|left| left == 30)).map(drop)
}

#[test]
fn more_partitions_move_the_share_of_keys_that_the_plan_names() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    done(node, "topic create a --partitions 4")?;
    say(node, "produce a --key-separator :", &keyed(1_000))?.text()?;
    expect(node, "topic add-partitions a --to 6 --yes", 0, "about 66 % of the keys")?;
    say(node, "produce a --key-separator :", &keyed(1_000))?.text()?;
    let mut places = std::collections::BTreeSet::new();
    for line in done(node, "consume a --format json")?.lines() {
        let record: Value = serde_json::from_str(line)?;
        places.insert(format!("{} {}", record["key"], record["partition"]));
    }
    ensure!((1_620..1_700).contains(&places.len()), "{} of 1000 keys moved", places.len() - 1_000);
    Ok(())
}

#[test]
fn a_group_reads_what_the_plan_of_a_reset_or_a_copy_says() -> Result<()> {
    let world = World::with(QUICK)?;
    let node = &world.node;
    filled(node, "a")?;
    done(node, "group copy a b --yes")?;
    assert_eq!(count(node, "consume a --group b")?, 270);
    for (change, again) in [("group copy a b --yes", 270), ("group reset b --to -5 --yes", 5)] {
        expect(node, change, 0, &format!("will read {again} records again"))?;
        assert_eq!(count(node, "consume a --group b")?, again);
    }
    expect(node, "group copy nobody b --yes", 3, "no committed offsets")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn replicas_are_copied_as_planned_and_a_drain_names_the_only_copy() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::with(QUICK))?;
    cluster.wait_until_all_vote()?;
    done(cluster.node(1), "topic create a -r 1 --set walrus.rollover.leader=keep")?;
    let only = cluster.leader(1, "a", 0)?;
    let other = only % 3 + 1;
    let node = cluster.node(other);
    say(node, "produce a", &keyed(300))?.text()?;
    expect(
        node,
        &format!("node drain {only} --dry-run"),
        0,
        &format!("only copy of records of a/0 is on n{only}"),
    )?;
    expect(node, &format!("impact {only}"), 7, "a/0")?;
    expect(node, &format!("impact {only} --accept-unreplicated"), 0, "a/0")?;
    expect(node, "topic replication-factor a --to 4 --yes", 6, "only 3 nodes")?;
    let bytes = node.admin().document("/v1/topics/a")?["bytes"].as_u64().context("a size")?;
    let stored = || -> Option<u64> {
        let chain = node.admin().document("/v1/topics/a/partitions/0/segments").ok()?;
        let mut stored = 0;
        for segment in chain["items"].as_array()? {
            let replicas = segment["members"].as_array()?.len() as u64;
            stored += segment["bytes"].as_u64().unwrap_or(0) * replicas;
        }
        Some(stored)
    };
    for (to, said) in
        [(3, format!("copies {} ", Size(2 * bytes))), (2, format!("frees {}", Size(bytes)))]
    {
        expect(node, &format!("topic replication-factor a --to {to} --yes"), 0, &said)?;
        until("the copies", || stored() == Some(to * bytes))?;
    }
    expect(node, "event list", 0, "undo: walrusctl topic replication-factor a --to 3")?;
    done(node, &format!("node drain {only} --yes --wait"))?;
    let chain = done(node, "segment chain a/0")?;
    ensure!(chain.contains("drain") && !chain.contains("config"), "{chain}");
    done(node, &format!("impact {only} --wait --timeout 1m"))?;
    cluster.node_mut(only).kill()?;
    assert_eq!(count(cluster.node(other), "consume a")?, 300);
    Ok(())
}

fn feed(producer: &mut Child) -> Result<()> {
    Ok(producer.stdin.as_mut().context("an input")?.write_all(keyed(5_000).as_bytes())?)
}

#[test]
fn the_client_that_a_plan_names_is_throttled_or_denied() -> Result<()> {
    let world = World::with("security: {rules: applied}")?;
    let node = &world.node;
    done(node, "acl allow ANONYMOUS all topic:*")?;
    let mut producer = begin(node.admin_address(), &["produce", "a"])?;
    feed(&mut producer)?;
    let quota = |rate| format!("quota set producer_byte_rate={rate} --user ANONYMOUS");
    until_said(node, &(quota("1KiB") + " --dry-run"), "throttles user=ANONYMOUS")?;
    ensure!(!done(node, &(quota("1GiB") + " --dry-run"))?.contains("throttles"));
    expect(node, "topic delete a --dry-run", 0, "in use by 1 producer")?;
    expect(node, "acl deny ANONYMOUS write topic:b", 0, "no connected client loses")?;
    done(node, &(quota("1KiB") + " --yes"))?;
    feed(&mut producer)?;
    until_said(node, "client list", "producer_byte_rate")?;
    done(node, "quota unset producer_byte_rate --user ANONYMOUS --yes")?;
    until("all records", || count(node, "consume a").is_ok_and(|all| all == 10_000))?;
    expect(node, "acl deny ANONYMOUS write topic:a", 0, "denies 1 connected client")?;
    feed(&mut producer)?;
    let ended = process::finish(producer)?;
    ensure!(ended.err.contains("TOPIC_AUTHORIZATION_FAILED"), "{ended:?}");
    Ok(())
}
