//! `walrusctl event` against real nodes.

use std::{
    io::{BufRead as _, BufReader},
    net::SocketAddr,
    process::{Child, ChildStdout, Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::{process, wait::eventually};
use walrus_tests::{Cluster, Node, NodeSettings, text::TextClient};

use crate::tool::{document, done, run, walrusctl};

fn listed(node: &Node, args: &[&str]) -> Result<Value> {
    document(node, &[&["event", "list"], args].concat())
}

fn subjects(list: &Value) -> Vec<&str> {
    let items = list["items"].as_array().map(Vec::as_slice).unwrap_or_default();
    items.iter().filter_map(|event| event["subject"].as_str()).collect()
}

fn register(node: &Node, topic: &str) -> Result<()> {
    let mut client = TextClient::connect(node.client_address())?;
    let answer = client.ask(format!("REGISTER {topic}").as_bytes())?;
    ensure!(answer == b"OK", "{topic}: {}", String::from_utf8_lossy(&answer));
    Ok(())
}

/// One that follows.
struct Watch {
    child: Child,
    lines: BufReader<ChildStdout>,
}

impl Watch {
    fn start(endpoints: &[SocketAddr], args: &[&str]) -> Result<Self> {
        let mut command = walrusctl();
        for endpoint in endpoints {
            command.args(["--endpoint", &endpoint.to_string()]);
        }
        command.args(["event", "watch"]).args(args);
        let mut child = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
        let lines = BufReader::new(child.stdout.take().context("its output")?);
        Ok(Self { child, lines })
    }

    fn line(&mut self) -> Result<String> {
        let mut line = String::new();
        ensure!(self.lines.read_line(&mut line)? > 0, "it ended");
        Ok(line)
    }

    /// The events up to the one about `subject`.
    fn until(&mut self, subject: &str) -> Result<Vec<Value>> {
        let mut seen = Vec::new();
        loop {
            let line: Value = serde_json::from_str(&self.line()?)?;
            ensure!(line["kind"] == "Event", "{line}");
            let event = line["event"].clone();
            let is_last = event["subject"] == subject;
            seen.push(event);
            if is_last {
                return Ok(seen);
            }
        }
    }

    fn ended(mut self) -> Result<Option<i32>> {
        Ok(process::ended(&mut self.child)?.code())
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        // It may have ended by itself.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

#[test]
fn events_are_listed_by_version_kind_and_node() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    for topic in ["a", "b", "c"] {
        register(&node, topic)?;
    }
    let all = listed(&node, &[])?;
    ensure!(all["kind"] == "EventList" && all["truncated"] == false, "{all}");
    let found = subjects(&all);
    // Each is created with one config.
    assert_eq!(found[found.len() - 6..], ["a", "a", "b", "b", "c", "c"], "{all}");
    assert_eq!(subjects(&listed(&node, &["--kind", "topic"])?), ["a", "b", "c"]);
    assert_eq!(subjects(&listed(&node, &["--kind", "topic", "--limit", "2"])?), ["b", "c"]);
    assert_eq!(subjects(&listed(&node, &["--kind", "topic", "--node", "1"])?), [""; 0]);
    let version = all["items"][found.len() - 6]["version"].as_u64().context("a version")?;
    let after = listed(&node, &["--after", &version.to_string()])?;
    assert_eq!(subjects(&after), ["b", "b", "c", "c"]);
    let old = listed(&node, &["--after", "0"])?;
    ensure!(old["truncated"] == true, "of before the node began nothing is known: {old}");

    let table = done(&node, "event list")?;
    ensure!(table.starts_with("TIME") && table.contains("created with 1 partition, by"), "{table}");
    for wrong in [&["--kind", "weather"][..], &["--limit", "0"], &["--after", "x"]] {
        let args = [&["event", "list"], wrong].concat();
        assert_eq!(run(node.admin_address(), &args, b"")?.status, 2);
    }
    Ok(())
}

#[test]
fn a_watch_ends_by_who_interrupts_it_and_by_who_reads_no_more() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::default())?;
    let at = [node.admin_address()];
    let mut watch = Watch::start(&at, &["-q", "-o", "json", "--after", "0", "--kind", "topic"])?;
    register(&node, "a")?;
    let seen = watch.until("a")?;
    ensure!(seen.len() == 1 && seen[0]["kind"] == "topic", "{seen:?}");
    process::signal(watch.child.id(), "INT")?;
    assert_eq!(watch.ended()?, Some(130));

    let mut watch = Watch::start(&at, &["-q", "--after", "0"])?;
    while !watch.line()?.contains("created with 1 partition") {}
    // Nobody reads, and it notices when it has something to say.
    watch.lines = BufReader::new(closed()?);
    register(&node, "b")?;
    assert_eq!(watch.ended()?, Some(141));

    let nobody = std::net::TcpListener::bind("127.0.0.1:0")?.local_addr()?;
    assert_eq!(Watch::start(&[nobody], &["-q"])?.ended()?, Some(5));
    Ok(())
}

/// The output of a program that has ended, in the place of one that continues.
fn closed() -> Result<ChildStdout> {
    let mut child = Command::new("true").stdout(Stdio::piped()).spawn()?;
    let out = child.stdout.take().context("its output")?;
    child.wait()?;
    Ok(out)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_watch_goes_on_at_another_node_and_tells_each_thing_once() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    let at = [1, 2, 3].map(|id| cluster.node(id).admin_address());
    let mut watch = Watch::start(&at, &["-o", "json", "--after", "0"])?;
    register(cluster.node(2), "before")?;
    let mut seen = watch.until("before")?;
    cluster.node_mut(1).kill()?;
    eventually("a new topic", || register(cluster.node(2), "after"))?;
    // Others may be quicker than the fence: what comes after both is looked at.
    cluster
        .node(2)
        .admin()
        .until_document("/v1/nodes", |list| list["items"][0]["state"] == "fenced")?;
    register(cluster.node(2), "last")?;
    seen.extend(watch.until("last")?);
    ensure!(
        seen.iter().any(|event| event["subject"] == "n1" && event["severity"] == "error"),
        "the fence is told: {seen:?}"
    );
    let mut ids: Vec<&str> = seen.iter().filter_map(|event| event["id"].as_str()).collect();
    let told = ids.len();
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), told, "{seen:?}");
    Ok(())
}
