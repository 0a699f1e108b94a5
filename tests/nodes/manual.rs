//! Runs the commands of the README and the manual as a newcomer would, against nodes of its own.
//!
//! The word behind `sh` says how a block is run, or why it is not:
//!
//! | word | the block |
//! |---|---|
//! | `tour` | runs against a node of its page |
//! | `cluster` | starts a node with each line; a `cluster tour` runs against them |
//! | `runbook` | runs in its incident: `manual/runbooks.rs` |
//! | `run`, `test` | is one of the two commands of the project |
//! | one of [`NOT_RUN`] | is not run |
//!
//! `walrusctl/tests/cli/reference.rs` checks the flags of every `walrusctl` command, also of those that
//! are not run.

mod runbooks;

use std::{
    collections::BTreeMap,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{process, wait::eventually};
use walrus_tests::{Addresses, Node, NodeSettings, folder, left_out, program};

/// Why a block is not run.
const NOT_RUN: [(&str, &str); 12] = [
    ("build", "compiles the workspace, which whoever runs this test has done"),
    ("dev", "starts its own node; tests/interop/dev/run runs it"),
    ("docker", "needs Docker; the tests `compose` and `kubernetes` check the files"),
    ("endless", "goes on until it is interrupted"),
    ("kafka-tools", "needs Kafka's scripts; tests/interop/tools/run runs the same tools"),
    ("kubernetes", "needs a Kubernetes cluster; tests/interop/kubernetes/run runs it"),
    ("long", "takes minutes; .ci/run and .ci/long run playbooks"),
    ("root", "installs programs and services on the machine"),
    (
        "secured",
        "starts nodes with TLS and clients; `tests/interop/clients/run --only secured` runs it",
    ),
    ("start", "starts a node that other machines reach"),
    ("terminal", "needs a terminal; the test `console` has one"),
    ("yours", "names files or a situation of the reader"),
];

/// What pages take for granted: a topic with a record, and a group that has read it.
const GIVEN: &str = "walrusctl topic create orders
echo 42:paid | walrusctl produce orders --key-separator :
walrusctl consume orders --group readers";

/// A fenced block: what its info string says, and its text.
struct Block {
    info: String,
    text: String,
}

fn blocks(markdown: &str) -> Vec<Block> {
    let mut found: Vec<Block> = Vec::new();
    let mut inside = false;
    for line in markdown.lines() {
        match (line.trim_start().strip_prefix("```"), inside) {
            (Some(_), true) => inside = false,
            (Some(info), false) => {
                found.push(Block { info: info.trim().to_owned(), text: String::new() });
                inside = true;
            }
            (None, true) => {
                let block = found.last_mut().expect("a line inside has its block");
                block.text.push_str(line);
                block.text.push('\n');
            }
            (None, false) => {}
        }
    }
    found
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn readme() -> Result<Vec<Block>> {
    Ok(blocks(&fs::read_to_string(root().join("README.md"))?))
}

/// The README and the pages under `docs/`, by name.
fn pages() -> Result<BTreeMap<String, Vec<Block>>> {
    let mut pages = BTreeMap::from([("README.md".to_owned(), readme()?)]);
    for folder in ["docs", "docs/internals"] {
        for entry in fs::read_dir(root().join(folder))? {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            if name.ends_with(".md") {
                pages.insert(format!("{folder}/{name}"), blocks(&fs::read_to_string(&path)?));
            }
        }
    }
    Ok(pages)
}

/// The text with other ports, so that tests can run beside each other.
fn with_ports(text: &str, ports: &BTreeMap<&str, SocketAddr>) -> String {
    let is_digit = |c: char| c.is_ascii_digit();
    let mut out = String::new();
    let mut rest = text;
    while let Some(at) = rest.find(is_digit) {
        let (before, number) = rest.split_at(at);
        let end = number.find(|c| !is_digit(c)).unwrap_or(number.len());
        let (number, after) = number.split_at(end);
        let port = ports.get(number).map(|address| address.port().to_string());
        out += before;
        out += port.as_deref().unwrap_or(number);
        rest = after;
    }
    out + rest
}

/// Runs a script with the programs of this checkout on the path, and returns what it printed.
fn run(script: &str, admin: SocketAddr) -> Result<String> {
    let walrusctl = program("walrusctl")?;
    let programs = walrusctl.parent().context("a program is in a folder")?;
    let path = std::env::var("PATH").unwrap_or_default();
    let folder = folder()?;
    let mut shell = Command::new("sh");
    shell.current_dir(folder.path()).args(["-e", "-c", script]);
    shell.env("PATH", format!("{}:{path}", programs.display()));
    let outcome = process::run(shell.env("WALRUS_ENDPOINTS", admin.to_string()))?;
    ensure!(outcome.status == 0, "{script}\n{outcome:?}");
    Ok(outcome.out)
}

/// A program that a script needs and this machine lacks.
fn missing(script: &str) -> Option<&'static str> {
    let is_there = |tool: &str| process::run(Command::new(tool).arg("-h")).is_ok();
    ["kcat", "curl", "jq"].into_iter().find(|tool| script.contains(tool) && !is_there(tool))
}

#[test]
fn the_two_commands_are_the_documented_ones() -> Result<()> {
    let blocks = readme()?;
    let text = |info: &str| {
        let block = blocks.iter().find(|block| block.info == info);
        block.map(|block| block.text.trim()).with_context(|| format!("the README has no {info}"))
    };
    assert_eq!(text("sh run")?, "cargo run --release -p walrusd");
    assert_eq!(text("sh test")?, "cargo test --workspace");
    Ok(())
}

#[test]
fn every_block_of_commands_is_run_or_says_why_not() -> Result<()> {
    let runs = ["tour", "cluster", "cluster tour", "runbook", "run", "test"];
    for (page, blocks) in pages()? {
        for Block { info, text } in blocks {
            let Some(word) = info.strip_prefix("sh").map(str::trim) else { continue };
            let is_known = runs.contains(&word) || NOT_RUN.iter().any(|(known, _)| *known == word);
            ensure!(
                is_known,
                "{page}: \"```{info}\" needs a word of tests/nodes/manual.rs:\n{text}"
            );
        }
    }
    Ok(())
}

#[test]
#[ignore = "needs further programs: .ci/run runs it"]
fn the_tour_of_each_page_works_as_it_is_written() -> Result<()> {
    let mut ran = Vec::new();
    for (page, blocks) in pages()? {
        let tour: Vec<Block> = blocks.into_iter().filter(|block| block.info == "sh tour").collect();
        if tour.is_empty() {
            continue;
        }
        let folder = folder()?;
        let node = Node::start(&folder.path().join("data"), NodeSettings::default().real_lease())?;
        let admin = node.admin_address();
        let ports = BTreeMap::from([("9091", node.client_address()), ("7071", admin)]);
        run(GIVEN, admin).with_context(|| format!("before {page}"))?;
        for block in tour {
            let text = with_ports(&block.text, &ports);
            if let Some(missing) = missing(&text) {
                left_out::cannot_run(&format!("a block of {page} needs {missing}"))?;
                continue;
            }
            let printed = run(&text, admin).with_context(|| page.clone())?;
            println!("{page}:\n{printed}");
            for (written, expected) in [("hello, log", "hello, log"), ("PUT jobs", "first")] {
                let is_back = !text.contains(written) || printed.contains(expected);
                ensure!(is_back, "{page}: the record did not come back: {printed}");
            }
            ran.push(text);
        }
    }
    ensure!(
        ran.iter().any(|text| text.contains("walrusctl group reset")),
        "walrusctl alone does the tour, on every machine"
    );
    Ok(())
}

/// Nodes that end with the test.
struct Running(Vec<Child>);

impl Drop for Running {
    fn drop(&mut self) {
        for node in &mut self.0 {
            node.kill().expect("the node is a child of this process");
            node.wait().expect("the node was killed");
        }
    }
}

/// These nodes have the real lease.
mod timing {
    use super::*;

    #[test]
    #[ignore = "needs further programs: .ci/run runs it"]
    fn three_nodes_start_and_one_is_drained_as_the_readme_says() -> Result<()> {
        let folder = folder()?;
        let free = Addresses::free(3)?;
        let names = [["9091", "6001", "7071"], ["9092", "6002", "7072"], ["9093", "6003", "7073"]];
        let ports = names.iter().zip(&free).flat_map(|([client, peer, admin], at)| {
            [(*client, at.client), (*peer, at.peer), (*admin, at.admin)]
        });
        let ports: BTreeMap<&str, SocketAddr> = ports.collect();
        let blocks = readme()?;
        let text_of = |info: &str| {
            let block = blocks.iter().find(|block| block.info == info);
            block.map(|block| &block.text).with_context(|| format!("the README has no {info}"))
        };
        let mut nodes = Running(Vec::new());
        for line in text_of("sh cluster")?.lines() {
            let flags =
                line.strip_prefix("cargo run --release -p walrusd -- ").context("a node")?;
            let mut flags = flags.to_owned();
            for (flag, port) in
                [("--client-port", "9091"), ("--raft-port", "6001"), ("--admin-port", "7071")]
            {
                if !flags.contains(flag) {
                    flags += &format!(" {flag} {port}");
                }
            }
            let log = fs::File::create(folder.path().join(format!("log{}", nodes.0.len())))?;
            let node = Command::new(program("walrusd")?)
                .args(with_ports(&flags, &ports).split_whitespace())
                .current_dir(folder.path())
                .stdout(Stdio::null())
                .stderr(log)
                .spawn()?;
            nodes.0.push(node);
        }
        ensure!(nodes.0.len() == 3, "{} nodes", nodes.0.len());
        let admin = free[0].admin;
        eventually("three voters", || {
            let status = run("walrusctl raft status -o json", admin)?;
            ensure!(status.contains("\"voters\": 3"), "{status}");
            Ok(())
        })?;
        let given = "walrusctl cluster health --wait --timeout 1m
walrusctl topic create greetings
echo 'hello, log' | walrusctl produce greetings";
        run(given, admin)?;
        println!("{}", run(text_of("sh cluster tour")?, admin)?);
        Ok(())
    }
}
