//! `walrusd --dev` as a process: its line, its topics and its directory.

use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _},
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command},
};

use serde_json::Value;
use walrus_testing::{http::AdminPort, process};

/// A node on free ports whose temporary directory is in `parent`.
fn command(parent: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_walrusd"));
    command.args(["--dev", "--port", "0"]).env_clear().env("TMPDIR", parent);
    command
}

/// A node with `--dev` that is ready. It is killed when the test ends before it does.
pub(crate) struct Node {
    child: Child,
    out: BufReader<ChildStdout>,
    line: String,
}

impl Node {
    fn start(command: &mut Command) -> Self {
        Self::spawn(command).ready()
    }

    pub(crate) fn spawn(command: &mut Command) -> Self {
        let mut child = process::begin(command).unwrap();
        let out = BufReader::new(child.stdout.take().unwrap());
        Self { child, out, line: String::new() }
    }

    pub(crate) fn ready(mut self) -> Self {
        if self.out.read_line(&mut self.line).unwrap() == 0 {
            let stderr = self.child.stderr.take().unwrap();
            panic!("it did not start: {}", std::io::read_to_string(stderr).unwrap());
        }
        self
    }

    fn field(&self, name: &str) -> &str {
        let mut words = self.line.split_whitespace();
        words.find_map(|word| word.strip_prefix(name)?.strip_prefix('=')).expect(&self.line)
    }

    fn data(&self) -> PathBuf {
        self.field("data").into()
    }

    pub(crate) fn get(&self, port: &str, path: &str) -> Value {
        let port = AdminPort(self.field(port).trim_start_matches("http://").parse().unwrap());
        let response = port.send("GET", path, &["Accept: */*"], "").unwrap();
        assert_eq!(response.status, 200, "{path}");
        response.json().unwrap()
    }

    /// Returns the exit status, and checks that the line was all of the output.
    fn end(mut self, signal: &str) -> Option<i32> {
        process::signal(self.child.id(), signal).unwrap();
        let status = process::ended(&mut self.child).unwrap();
        let mut rest = String::new();
        self.out.read_to_string(&mut rest).unwrap();
        assert_eq!(rest, "");
        status.code()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // It may have ended already.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

fn entries(dir: &Path) -> usize {
    fs::read_dir(dir).unwrap().count()
}

#[test]
fn when_the_line_appears_its_addresses_serve_and_the_topics_exist() {
    let parent = tempfile::tempdir().unwrap();
    let node = Node::start(command(parent.path()).args(["--topic", "a:3,b", "--topic", "c:2"]));
    assert!(node.line.contains("not for production"), "{}", node.line);
    for (topic, partitions) in [("a", 3), ("b", 1), ("c", 2)] {
        let topic = node.get("admin", &format!("/v1/topics/{topic}"));
        assert_eq!(topic["partitions"], partitions, "{topic}");
    }
    assert_eq!(node.get("registry", "/subjects"), Value::Array(Vec::new()));
    TcpStream::connect(node.field("kafka")).unwrap();
}

#[test]
fn nodes_run_side_by_side_and_each_removes_only_its_own_directory() {
    let parent = tempfile::tempdir().unwrap();
    let nodes = ["TERM", "INT"].map(|signal| (signal, Node::start(&mut command(parent.path()))));
    for (signal, node) in nodes {
        let data = node.data();
        assert!(data.starts_with(parent.path()) && data.is_dir(), "{data:?}");
        assert_eq!(node.end(signal), Some(0));
        assert!(!data.is_dir(), "{data:?} is left after {signal}");
    }
}

#[test]
fn a_start_that_fails_leaves_nothing() {
    let parent = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    for (flags, status, expected) in [
        (["--admin-port", port.as_str()], 1, port.as_str()),
        (["--topic", "a b"], 1, "cannot create the topic \"a b\""),
        (["--topic", "a:0"], 2, "NAME:PARTITIONS"),
    ] {
        let outcome = process::run(command(parent.path()).args(flags)).unwrap();
        assert!(outcome.status == status && outcome.err.contains(expected), "{outcome:?}");
        assert_eq!((outcome.out.as_str(), entries(parent.path())), ("", 0), "{flags:?}");
    }
}

#[test]
fn the_next_node_removes_what_a_killed_one_has_left_and_nothing_else() {
    let parent = tempfile::tempdir().unwrap();
    let foreign = parent.path().join("walrus-dev-mine");
    fs::create_dir(&foreign).unwrap();
    fs::write(foreign.join("temporary"), "my notes").unwrap();
    let killed = Node::start(&mut command(parent.path()));
    let left = killed.data();
    assert_eq!(killed.end("KILL"), None);
    assert!(left.is_dir());
    let _next = Node::start(&mut command(parent.path()));
    assert!(!left.is_dir() && foreign.is_dir());
}

#[test]
fn a_directory_that_the_user_has_named_is_never_removed() {
    let parent = tempfile::tempdir().unwrap();
    let killed = Node::start(command(parent.path()).args(["--topic", "kept"]));
    let data = killed.data();
    killed.end("KILL");
    let by_flag = Node::start(command(parent.path()).arg("--data-dir").arg(&data));
    assert_eq!(by_flag.end("TERM"), Some(0));
    let _other = Node::start(&mut command(parent.path()));
    let by_variable = Node::start(command(parent.path()).env("WALRUS_DATA_DIR", &data));
    by_variable.get("admin", "/v1/topics/kept");
    assert_eq!(by_variable.end("TERM"), Some(0));
    assert!(data.join("node_1").is_dir());
}
