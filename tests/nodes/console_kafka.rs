//! The console looks at a real node through its client port alone, as at a Kafka cluster.

use std::{
    path::Path,
    process::{Command, Output},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_tests::{Node, NodeSettings, folder, program, terminal::Terminal};

const LARGE: (u16, u16) = (200, 60);

/// A node with three records in the topic `notes`, of which the group `readers` has read one.
fn node_with_lag(folder: &Path) -> Result<Node> {
    let node = Node::start(&folder.join("data"), NodeSettings::default())?;
    let lines = folder.join("lines");
    std::fs::write(&lines, "first-note\nsecond-note\nthird-note\n")?;
    node.ctl(&["topic", "create", "notes", "--partitions", "1"])?.text()?;
    node.ctl(&["produce", "notes", "--file", lines.to_str().context("a path of text")?])?.text()?;
    node.ctl(&["group", "reset", "readers", "--topic", "notes", "--to", "1", "--yes"])?.text()?;
    Ok(node)
}

fn run(node: &Node, more: &[&str]) -> Result<Output> {
    let mut command = Command::new(program("walrus-tui")?);
    Ok(command.args(["--bootstrap", &node.bootstrap()]).args(more).output()?)
}

fn once(node: &Node, more: &[&str]) -> Result<String> {
    let output = run(node, &[&["--once"], more].concat())?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

#[test]
fn one_screen_has_the_first_complete_round_or_says_that_only_walrus_has_it() -> Result<()> {
    let folder = folder()?;
    let node = node_with_lag(folder.path())?;
    let overview = once(&node, &[])?;
    for expected in ["KAFKA", "1/1 brokers", "notes", "readers"] {
        ensure!(overview.contains(expected), "{expected} is missing:\n{overview}");
    }
    ensure!(!overview.contains("UNKNOWN") && !overview.contains("Loading"), "{overview}");

    let group: Value = serde_json::from_str(&once(&node, &["--group", "readers", "-o", "json"])?)?;
    assert_eq!(group["items"][0]["lag_records"], 2, "{group:#}");

    let refusals: [(&[&str], i32, &str); 2] = [
        (&["--once", "--screen", "leases"], 1, "only a Walrus cluster has the screen Leases"),
        (&["--web", "0.0.0.0:0"], 2, "visitors cannot log in to a Kafka cluster"),
    ];
    for (flags, status, why) in refusals {
        let output = run(&node, flags)?;
        let said = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.code() == Some(status) && said.contains(why), "{flags:?}: {said}");
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_console_reads_records_and_switches_between_kafka_and_walrus() -> Result<()> {
    let folder = folder()?;
    let node = node_with_lag(folder.path())?;
    let config = folder.path().join("config.toml");
    let old = format!("[contexts.old]\nbootstrap = \"{}\"\n", node.bootstrap());
    let new = format!("[contexts.new]\nendpoints = \"{}\"\n", node.admin_address());
    std::fs::write(&config, old + &new)?;
    let config = config.to_str().context("a path of text")?;
    let flags = ["--config", config, "--context", "new"].map(str::to_owned);
    let mut terminal = Terminal::start(&program("walrus-tui")?, &flags, LARGE)?;
    terminal.until("a node", |shows| shows.contains("1/1 nodes"))?;

    terminal.types(":context old\r")?;
    terminal.until("a locked Kafka cluster", |shows| {
        shows.contains("1/1 brokers") && shows.contains("read-only") && !shows.contains("Internals")
    })?;
    terminal.types(":notes\r")?;
    terminal.until("its records", |shows| shows.contains("third-note"))?;

    terminal.types(":context new\r")?;
    terminal.until("Walrus again", |shows| {
        shows.contains("1/1 nodes") && shows.contains("Internals") && !shows.contains("KAFKA")
    })?;
    Ok(())
}
