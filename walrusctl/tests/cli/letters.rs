//! Dead letters on real nodes: how they are written, and how `group resend` treats them.

use anyhow::{Result, ensure};
use walrus_testing::wait::eventually;
use walrus_tests::{Cluster, Node, NodeSettings, folder};

use crate::tool::{World, done, expect, run, say, until_said};

const RESEND: &str = "group resend g --since 1h --yes";
const LETTER_TOPIC: &str = "topic create dlq.t --set errors.deadletterqueue.group.enable=true";

/// Topic `t`, and group `g` that copies failed records to `dlq.t`, which has these options.
fn prepare(node: &Node, options: &str) -> Result<()> {
    done(node, "topic create t --partitions 1")?;
    done(node, &format!("{LETTER_TOPIC} {options}"))?;
    configure_group(node)
}

fn configure_group(node: &Node) -> Result<()> {
    let configs = "share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.t \
                   errors.deadletterqueue.copy.record.enable=true";
    done(node, &format!("config set --group g --yes {configs}")).map(drop)
}

/// Writes these lines to `t`, and rejects every record that the group gets.
fn reject(node: &Node, lines: &str) -> Result<()> {
    say(node, "produce t", lines)?.text()?;
    reject_all(node)
}

fn reject_all(node: &Node) -> Result<()> {
    let worker = ["consume", "t", "--queue", "g", "--exec", "cat >/dev/null; exit 65"];
    run(node.admin_address(), &worker, b"")?.text().map(drop)
}

fn until_letters(node: &Node, letters: u32) -> Result<()> {
    until_said(node, "group get g", &format!("dead letters {letters}"))
}

fn accept_all(node: &Node) -> Result<String> {
    done(node, "consume t --queue g")
}

#[test]
fn a_record_that_exceeds_the_limits_of_the_dead_letter_topic_blocks_no_letter() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let limits = "--set max.message.bytes=2000 --set message.timestamp.before.max.ms=0";
    prepare(node, &format!("--partitions 1 {limits}"))?;
    let lines = format!("a\n{}\nb\n", "x".repeat(5_000));
    reject(node, &lines)?;
    until_letters(node, 3)?;
    assert_eq!(done(node, "consume dlq.t --header __dlq.errors.offset=2")?, "b\n");
    expect(node, "consume dlq.t --format json", 0, "the value, which is too large")?;
    expect(node, RESEND, 0, "sent 3 records again")?;
    assert_eq!(accept_all(node)?, lines);
    Ok(())
}

#[test]
fn a_failure_is_resent_once_even_after_a_restart_and_a_reset() -> Result<()> {
    let mut world = World::new()?;
    prepare(&world.node, "--partitions 1")?;
    expect(&world.node, RESEND, 0, "no dead letters of group g in topic dlq.t")?;
    reject(&world.node, "a\n")?;
    until_letters(&world.node, 1)?;
    expect(&world.node, RESEND, 0, "sent 1 record again")?;
    // The record that was sent again fails with the new one.
    reject(&world.node, "b\n")?;
    until_letters(&world.node, 3)?;
    expect(&world.node, RESEND, 0, "sent 2 records again")?;
    assert_eq!(accept_all(&world.node)?, "a\nb\n");

    world.node.kill()?;
    world.node.restart()?;
    let node = &world.node;
    until_letters(node, 3)?;
    done(node, "group reset g --to latest --yes")?;
    expect(node, RESEND, 0, "leaving out 2 records of t/0, from offset 0: already sent")?;
    assert_eq!(accept_all(node)?, "");
    expect(node, &format!("{RESEND} --again"), 0, "sent 2 records again")?;
    assert_eq!(accept_all(node)?, "a\nb\n");
    Ok(())
}

#[test]
fn resend_leaves_out_records_that_are_gone_or_replaced() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    prepare(node, "--partitions 1")?;
    reject(node, "a\nb\n")?;
    until_letters(node, 2)?;
    done(node, "topic delete-records t/0 --before 1 --yes")?;
    until_said(node, "group resend g --since 1h --dry-run", "from offset 0: deleted or compacted")?;
    done(node, "topic delete t --yes")?;
    expect(node, RESEND, 0, "leaving out 2 records of t/0, from offset 0: deleted")?;

    done(node, "topic create t --partitions 1")?;
    say(node, "produce t", "a\nc\n")?.text()?;
    assert_eq!(accept_all(node)?, "a\nc\n");
    let forced = format!("{RESEND} --again --unverified");
    expect(node, &forced, 0, "leaving out 2 records of t/0, from offset 0: other records")?;
    assert_eq!(accept_all(node)?, "");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn resend_leaves_out_a_record_that_compaction_has_removed() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let compacted = "--set cleanup.policy=compact --set min.cleanable.dirty.ratio=0";
    done(node, &format!("topic create t --partitions 1 {compacted}"))?;
    done(node, &format!("{LETTER_TOPIC} --partitions 1"))?;
    configure_group(node)?;
    say(node, "produce t --key-separator :", "a:old\nb:kept\n")?.text()?;
    reject_all(node)?;
    until_letters(node, 2)?;
    say(node, "produce t --key-separator :", "a:new\n")?.text()?;
    assert_eq!(accept_all(node)?, "new\n");

    done(node, "rollover t --yes --wait")?;
    eventually("the compaction", || {
        let values = done(node, "consume t")?;
        ensure!(values == "kept\nnew\n", "the topic has {values:?}");
        Ok(())
    })?;
    // Compaction has rewritten the batch of the other record, which keeps its fingerprint.
    expect(node, RESEND, 0, "leaving out 1 record of t/0, from offset 0: deleted or compacted")?;
    assert_eq!(accept_all(node)?, "kept\n");
    Ok(())
}

#[test]
fn a_letter_without_a_fingerprint_is_compared_by_its_copy() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    prepare(node, "--partitions 1")?;
    say(node, "produce t", "a\nb\n")?.text()?;
    accept_all(node)?;
    for (offset, copy) in [(0, "a\n"), (1, "other\n")] {
        let fields = ["group=g", "topic=t", "partition=0", &format!("offset={offset}")];
        let headers = fields.map(|field| format!("--header __dlq.errors.{field}")).join(" ");
        say(node, &format!("produce dlq.t {headers}"), copy)?.text()?;
    }
    expect(node, RESEND, 0, "leaving out 1 record of t/0, from offset 1: other records")?;
    assert_eq!(accept_all(node)?, "a\n");
    Ok(())
}

#[test]
fn records_that_are_given_up_without_a_letter_are_shown() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    done(node, "topic create t --partitions 1")?;
    done(node, "config set --group g --yes share.auto.offset.reset=earliest")?;
    reject(node, "a\nb\n")?;
    until_said(node, "group get g", "dropped 2")?;
    until_said(node, "why group g", "has given up 2 records without a dead letter")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_second_site_resends_mirrored_letters_and_says_what_it_cannot_know() -> Result<()> {
    let first = World::new()?;
    let second = World::new()?;
    let site = &second.node;
    prepare(&first.node, "--partitions 1")?;
    reject(&first.node, "a\n")?;
    until_letters(&first.node, 1)?;
    done(site, &format!("link create l {} --topics * --yes", first.node.bootstrap()))?;
    until_said(site, "consume t", "a\n")?;
    until_said(site, "consume dlq.t --format json", "fingerprint")?;
    until_said(site, "group get g", "up to date")?;
    done(site, "link failover * --yes")?;
    configure_group(site)?;
    expect(site, RESEND, 0, "may be from another site")?;
    assert_eq!(accept_all(site)?, "a\n");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn letters_go_to_another_partition_while_theirs_is_unavailable() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    prepare(cluster.node(1), "--partitions 3 --replication-factor 1")?;
    reject(cluster.node(1), "a\n")?;
    until_letters(cluster.node(1), 1)?;
    let stopped = cluster.leader(1, "dlq.t", 0)?;
    cluster.node_mut(stopped).kill()?;
    let node = cluster.node(stopped % 3 + 1);
    reject(node, "b\n")?;
    until_letters(node, 2)
}
