//! `walrusctl --bootstrap`, which asks the client port of a node as it would ask Kafka.

use std::{fs, net::TcpListener};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use walrus_testing::process::{self, Outcome};
use walrus_tests::Node;

use crate::tool::{World, done, say, walrusctl};

/// Runs a command whose words have no blanks, without an admin port.
fn alone(line: &str, input: &str) -> Result<Outcome> {
    process::feed(walrusctl().args(line.split(' ')), input.as_bytes())
}

fn observe(node: &Node, line: &str) -> Result<Outcome> {
    alone(&format!("--bootstrap {} {line}", node.bootstrap()), "")
}

/// A node whose group `billing` has read two of the five records of `orders`.
fn world() -> Result<World> {
    let world = World::with("groups: {offsets-partitions: 1}")?;
    done(&world.node, "topic create orders --partitions 1")?;
    say(&world.node, "produce orders", "a\nb\nc\nd\ne\n")?.text()?;
    done(&world.node, "group reset billing --topic orders --to 2 --yes")?;
    Ok(world)
}

#[test]
fn the_observer_reports_the_same_figures_as_the_node() -> Result<()> {
    let world = world()?;
    let node = &world.node;
    for (line, pointer, expected) in [
        ("group list", "/items/0/group", json!("billing")),
        ("group list", "/items/0/lag_records", json!(3)),
        ("group get billing", "/items/0/committed", json!(2)),
        ("topic list", "/items/0/status/records", json!(5)),
        ("topic get orders", "/status/groups/billing/lag_records", json!(3)),
        ("cluster health", "/verdict", json!("ok")),
        ("node list", "/items/0/node", json!(1)),
    ] {
        let line = format!("{line} -o json");
        let own: Value = serde_json::from_str(&done(node, &line)?)?;
        let observed = observe(node, &line)?.json()?;
        assert_eq!(own.pointer(pointer), Some(&expected), "{line}: {own}");
        assert_eq!(observed.pointer(pointer), Some(&expected), "{line}: {observed}");
    }
    Ok(())
}

#[test]
fn a_list_hides_what_kafka_cannot_report_and_says_whose_view_it_is() -> Result<()> {
    let world = world()?;
    for (line, shown, hidden) in [("group list", "LAG", "BYTES"), ("topic list", "SIZE", "WRITERS")]
    {
        ensure!(done(&world.node, line)?.contains(hidden), "{line}");
        let ran = observe(&world.node, line)?;
        ensure!(ran.out.contains(shown) && !ran.out.contains(hidden), "{ran:?}");
        ensure!(ran.err.contains("the view of a client without a login"), "{ran:?}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn each_command_has_its_exit_status_and_a_next_step_for_the_same_cluster() -> Result<()> {
    let world = world()?;
    let node = &world.node;
    let flag = format!("walrusctl --bootstrap {}", node.bootstrap());
    for (line, status, part) in [
        ("health", 0, format!("{flag} link assess")),
        ("cluster health --nodes 2", 7, "DEGRADED".to_owned()),
        ("cluster status", 0, node.bootstrap()),
        ("impact 1", 7, "NOT SAFE".to_owned()),
        ("impact --rack a", 3, format!("{flag} node list")),
        ("why billing --watch-for 1s", 0, "watching the cluster".to_owned()),
        ("why nobody", 3, "nobody".to_owned()),
        ("why billing --since 1h", 2, "no history".to_owned()),
        ("topic get order", 3, "did you mean orders?".to_owned()),
        ("consume orders --from 4", 0, "e".to_owned()),
        ("schema list", 2, "no schema registry".to_owned()),
        ("link assess", 0, "1 topic and 1 group".to_owned()),
    ] {
        let ran = observe(node, line)?;
        ensure!(ran.status == status && ran.printed().contains(&part), "{line}: {ran:?}");
    }
    Ok(())
}

#[test]
fn a_plan_says_that_there_is_no_undo_and_the_change_is_made() -> Result<()> {
    let world = world()?;
    let node = &world.node;
    let ran = observe(node, "group reset billing --to 4 --yes --reason late")?;
    ensure!(ran.status == 0 && ran.err.contains("no journal and no undo"), "{ran:?}");
    ensure!(ran.err.contains("the reason is not in the journal"), "{ran:?}");
    let group: Value = serde_json::from_str(&done(node, "group get billing -o json")?)?;
    assert_eq!(group["items"][0]["committed"], 4);
    ensure!(!done(node, "group reset billing --to 0 --dry-run")?.contains("no undo"));
    Ok(())
}

#[test]
fn the_admin_port_of_another_cluster_decides_nothing() -> Result<()> {
    let [theirs, other] = [world()?, World::new()?];
    let bootstrap = theirs.node.bootstrap();
    let purge =
        say(&other.node, &format!("topic delete orders --purge -y --bootstrap {bootstrap}"), "")?;
    ensure!(purge.status == 2 && purge.err.contains("two clusters"), "{purge:?}");
    // The other cluster has no such group.
    done(&other.node, &format!("group delete billing --yes --bootstrap {bootstrap}"))?;
    ensure!(!done(&theirs.node, "group list")?.contains("billing"));
    Ok(())
}

#[test]
fn a_command_that_only_walrus_has_fails_before_it_connects() -> Result<()> {
    let broker = TcpListener::bind("127.0.0.1:0")?;
    broker.set_nonblocking(true)?;
    for line in ["node drain 1 --yes", "undo", "timeline", "shell", "acl allow a read topic:t"] {
        let ran = alone(&format!("{line} --bootstrap {}", broker.local_addr()?), "")?;
        ensure!(ran.status == 6 && ran.err.contains("only a Walrus cluster"), "{line}: {ran:?}");
    }
    ensure!(broker.accept().is_err(), "a command has connected");
    Ok(())
}

#[test]
fn a_context_for_kafka_is_checked_at_once_and_works_in_any_directory() -> Result<()> {
    let world = world()?;
    let folder = tempfile::tempdir()?;
    let file = folder.path().join("config.toml");
    fs::write(folder.path().join("wrong"), "security.protocol=CARRIER_PIGEON\n")?;
    fs::write(folder.path().join("client"), "sasl.mechanism=PLAIN\n")?;
    let create = |flags: &str| {
        let line = format!("context create old --bootstrap {} {flags}", world.node.bootstrap());
        let mut command = walrusctl();
        process::run(
            command.current_dir(folder.path()).arg("--config").arg(&file).args(line.split(' ')),
        )
    };
    for flags in ["--client-config wrong", "--token-command true", "--endpoint a:1", "--registry a"]
    {
        let ran = create(flags)?;
        ensure!(ran.status == 2 && !file.try_exists()?, "{flags}: {ran:?}");
    }
    create("--client-config client")?.text()?;

    let run = |line: &str| alone(&format!("--config {} {line}", file.display()), "");
    assert_eq!(run("context get -o json")?.json()?["bootstrap"][0], world.node.bootstrap());
    let groups = run("group list")?;
    ensure!(groups.out.contains("billing"), "{groups:?}");
    assert_eq!(groups.err.matches("sasl.mechanism has no effect").count(), 1, "{groups:?}");
    assert_eq!(run("raft status")?.status, 6);
    run(&format!("--endpoint {} raft status", world.node.admin_address()))?.text()?;
    Ok(())
}
