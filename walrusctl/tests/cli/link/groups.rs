//! Groups on both sides of a link. `crates/core/link/tests/seeds/commits.rs` has the rule's cases.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use rdkafka::{
    ClientConfig, Message as _,
    consumer::{BaseConsumer, Consumer as _},
};
use walrus_testing::wait::eventually;
use walrus_tests::Node;

use super::{PROMOTE, linked, until_end, write};
use crate::tool::{done, expect, say, until_said};

/// A member that commits nothing.
fn join(node: &Node, group: &str) -> Result<BaseConsumer> {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", node.bootstrap()).set("group.id", group);
    config.set("enable.auto.commit", "false").set("auto.offset.reset", "earliest");
    let member: BaseConsumer = config.create()?;
    member.subscribe(&["t"])?;
    Ok(member)
}

fn poll(member: &BaseConsumer) -> Option<i64> {
    let record = member.poll(Duration::from_millis(50))?.ok()?;
    Some(record.offset())
}

fn first_offset(member: &BaseConsumer) -> Result<i64> {
    eventually("a record", || poll(member).context("none has come"))
}

/// Waits until `why` gives this reason, and checks that the member gets nothing meanwhile.
fn until_waiting(node: &Node, member: &BaseConsumer, reason: &str) -> Result<()> {
    eventually(reason, || {
        assert_eq!(poll(member), None, "the member was let in");
        expect(node, "why group g", 0, &format!("group g waits for link l: {reason}"))
    })
}

fn reset(node: &Node, offset: i64) -> Result<()> {
    done(node, &format!("group reset g --topic t --to {offset} --yes")).map(drop)
}

fn until_committed(node: &Node, offset: i64) -> Result<()> {
    until_said(node, "group get g -o json", &format!("\"committed\": {offset}"))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_group_that_moves_last_in_a_planned_switch_continues_where_it_has_stopped() -> Result<()> {
    let (source, site) = linked("")?;
    let a = &source.node;
    let b = &site.node;
    reset(a, 1)?;
    done(a, &format!("link create back {} --topics t", b.bootstrap()))?;
    done(a, "link demote t --yes")?;
    done(b, PROMOTE)?;
    write(b, "c\nd\n")?;
    until_end(a, 4)?;
    reset(a, 3)?;
    assert_eq!(first_offset(&join(b, "g")?)?, 3);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn work_at_the_source_replaces_a_trial_and_a_reset_takes_the_way_back() -> Result<()> {
    let (source, site) = linked("")?;
    let a = &source.node;
    let b = &site.node;
    reset(a, 0)?;
    until_committed(b, 0)?;
    reset(b, 1)?;
    until_said(b, "link status", "a start at the source repeats 1 offset")?;
    expect(b, &format!("{PROMOTE} --dry-run"), 0, "t/0 has offset 1 here and offset 0 at the")?;
    reset(a, 2)?;
    until_committed(b, 2)?;

    done(b, PROMOTE)?;
    done(b, "link reverse t --yes")?;
    reset(b, 0)?;
    until_committed(a, 0)?;
    until_said(b, "link status -o json", "\"is_current\": true")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_group_whose_offsets_are_in_doubt_waits_with_a_reason_until_it_is_released() -> Result<()> {
    let (mut source, site) = linked("")?;
    let b = &site.node;
    reset(&source.node, 1)?;
    until_committed(b, 1)?;
    done(&source.node, "group delete g --yes")?;
    let member = join(b, "g")?;
    until_waiting(b, &member, "its offsets at the source were deleted or have expired")?;
    source.node.kill()?;
    until_waiting(b, &member, "its last offsets at the source cannot be copied")?;
    let metrics = b.admin().get("/metrics")?.body;
    ensure!(metrics.contains("walrus_link_groups_waiting{link=\"l\"} 1"), "{metrics}");

    expect(b, "link release l other --yes", 3, "has no group")?;
    expect(b, "link release l --yes --reason maintenance", 0, "may process records twice")?;
    assert_eq!(first_offset(&member)?, 1);
    until_said(b, "event list --kind operation", "maintenance")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_queue_keeps_its_configs_and_a_failover_names_its_missing_dead_letter_topic() -> Result<()> {
    let (mut source, site) = linked("")?;
    let b = &site.node;
    done(&source.node, "topic create dlq.t --partitions 1")?;
    let configs = "share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.t";
    done(&source.node, &format!("config set --group g --yes {configs}"))?;
    say(&source.node, "consume t --queue g -n 1", "")?.text()?;
    until_said(b, "link status -o json", "\"is_current\": true")?;
    source.node.kill()?;
    expect(b, "export", 0, "dlq.t")?;
    expect(b, "link failover t --yes", 0, "dlq.t of group g does not exist here")
}
