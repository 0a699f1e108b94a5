//! Habits from other tools, old spellings and misspelt names work, or get the right hint.

use anyhow::{Context as _, Result, ensure};
use clap::Parser as _;
use walrus_testing::process;
use walrusctl::{cli::Args, invocation::with_tip};

use crate::tool::{World, command, done, expect, run, say, until_said};

fn parse(line: &str) -> Result<Args, String> {
    let words: Vec<String> = format!("walrusctl {line}").split(' ').map(str::to_owned).collect();
    Args::try_parse_from(&words).map_err(|error| with_tip(error, &words).to_string())
}

#[test]
fn other_spellings_mean_the_same() {
    for (other, ours) in [
        ("topic describe t", "topic get t"),
        ("topic ls", "topic list"),
        ("txn describe a", "txn get a"),
        ("quarantine inspect a", "quarantine get a"),
        ("context add a", "context create a"),
        ("context show", "context get"),
        ("acl remove a read cluster", "acl delete a read cluster"),
        ("segment list t/0", "segment chain t/0"),
        ("node delete 1", "node remove 1"),
        ("disk create 1 /d", "disk add 1 /d"),
        ("config alter a=b", "config set a=b"),
        ("topic list --bootstrap-server a:1", "topic list --bootstrap a:1"),
        ("consume t --from-beginning --max-messages 3", "consume t --count 3"),
        ("why --bootstrap-server a:1 --command-config f", "why --bootstrap a:1 --client-config f"),
        ("consume t --offset 5", "consume t --from 5"),
    ] {
        let [other, ours] = [other, ours].map(|line| format!("{:?}", parse(line).unwrap()));
        assert_eq!(other, ours);
    }
}

#[test]
fn a_habit_that_does_not_work_gets_the_command_that_does() {
    for (line, tip) in [
        ("get topics", "use walrusctl topic list"),
        ("-o json describe group billing", "use walrusctl group get billing"),
        ("topics", "use walrusctl topic list"),
        ("groups delete g", "use walrusctl group delete g"),
        ("logs 2", "walrusctl node logs"),
        ("topic consume orders", "use walrusctl consume orders"),
        ("topic --describe --topic t", "walrusctl topic get"),
        ("topic get --topic t", "without a flag: walrusctl topic get TOPIC"),
        ("--endpoint a:1 topic alter t --partitions 9", "topic add-partitions TOPIC --to N"),
        ("topic alter t --partitions=9", "topic add-partitions TOPIC --to N"),
        ("group reset g --to-earliest", "use --to earliest"),
        ("group list --zookeeper a:1", "--endpoint HOST:7071"),
        ("group create g", "first consumer"),
        ("history list", "walrusctl timeline"),
    ] {
        let error = parse(line).unwrap_err();
        assert!(error.contains(tip) && !error.contains("'-- "), "{line}: {error}");
    }
}

#[test]
fn a_misspelt_name_gets_a_suggestion() -> Result<()> {
    let world = World::with("groups: {offsets-partitions: 1}")?;
    let node = &world.node;
    done(node, "topic create orders --partitions 1")?;
    done(node, "group reset billing --topic orders --to 0 --yes")?;
    done(node, "token create grafana")?;
    for (line, name) in [
        ("topic get order", "orders"),
        ("segment list odrers/0", "orders"),
        ("group get biling", "billing"),
        ("token delete grafna --yes", "grafana"),
    ] {
        expect(node, line, 3, &format!("did you mean {name}?"))?;
    }
    for line in ["topic get payments", "segment list orders/7"] {
        let ran = say(node, line, "")?;
        ensure!(ran.status == 3 && !ran.err.contains("did you mean"), "{line}: {ran:?}");
    }
    expect(node, "topic alter orders --set retension.ms=1", 2, "did you mean retention.ms?")
}

#[test]
fn the_kafka_port_as_an_endpoint_gets_the_address_of_the_admin_port() -> Result<()> {
    let world = World::new()?;
    let ran = run(world.node.client_address(), &["node", "list"], b"")?;
    let next = format!("next: use --endpoint {}", world.node.admin_address());
    ensure!(ran.err.contains("for Kafka clients") && ran.err.contains(&next), "{ran:?}");
    Ok(())
}

#[test]
fn version_and_logs_come_from_the_node() -> Result<()> {
    let mut world = World::new()?;
    let node = &world.node;
    until_said(node, "version", "\nn1         0.")?;
    assert_eq!(done(node, "node logs 1 --tail 2")?.lines().count(), 2);
    expect(node, "node logs 9", 3, "no such node")?;
    world.node.kill()?;
    expect(&world.node, "version", 0, "not known")
}

#[test]
fn an_edit_changes_the_lines_that_the_editor_has_changed() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    done(node, "topic create t --set retention.ms=2d --set segment.bytes=8MiB")?;
    let edit = |editor: &str| {
        let mut edit = command(node.admin_address(), &["topic", "edit", "t", "--yes"]);
        process::run(edit.env("VISUAL", editor))
    };
    ensure!(edit("true")?.out.contains("nothing to do"));
    assert_eq!(edit("false")?.status, 1);
    let done = edit("sed -i -e s/=2d/=1d/ -e /^segment.bytes/d")?.text()?;
    assert_eq!(
        done,
        "topic t altered: segment.bytes: 8MiB -> the default, retention.ms: 2d -> 1d\n"
    );
    let refused = edit("sed -i s/=1d/=soon/")?;
    let kept = refused.err.split("kept in ").nth(1).and_then(|rest| rest.lines().next());
    let kept = kept.context("the path of the text")?;
    ensure!(std::fs::read_to_string(kept)?.contains("retention.ms=soon"));
    Ok(std::fs::remove_file(kept)?)
}
