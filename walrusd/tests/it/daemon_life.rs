//! Starts and stops the real binary: its output, health checks, the lock of the data directory,
//! signals.

use std::{
    fs,
    io::{BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::Path,
    process::{Child, Command},
    sync::mpsc,
    thread,
};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use walrus_testing::{
    http::{AdminPort, Response},
    process,
    wait::PATIENCE,
};

const SMALL_LOG: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/small.yaml");

/// A running node; killed when the test ends before it does.
struct Node {
    child: Child,
    admin: AdminPort,
    banner: String,
}

/// A node on free ports, without a settings file.
fn plain_command(root: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_walrusd"));
    command
        .args(["--client-port", "0", "--raft-port", "0", "--admin-port", "0", "--data-dir"])
        .arg(root);
    command
}

fn command(root: &Path, args: &[&str]) -> Command {
    let mut command = plain_command(root);
    command.args(["--config", SMALL_LOG]).args(args);
    command
}

/// What a node prints that must end with status 1 instead of starting.
#[track_caller]
fn refusal(command: &mut Command) -> String {
    let outcome = process::run(command).unwrap();
    assert_eq!(outcome.status, 1, "{outcome:?}");
    outcome.err
}

impl Node {
    /// Starts the node and waits until it is ready.
    #[track_caller]
    fn start(root: &Path, args: &[&str]) -> Self {
        Self::start_as(&mut command(root, args))
    }

    #[track_caller]
    fn start_as(command: &mut Command) -> Self {
        let mut child = process::begin(command).unwrap();
        let (tell, told) = mpsc::channel();
        let mut out = BufReader::new(child.stdout.take().unwrap());
        thread::spawn(move || {
            let mut banner = String::new();
            while !banner.contains("\n  memory ") && out.read_line(&mut banner).unwrap() > 0 {}
            tell.send(banner).unwrap();
            // Reads the rest too, so that the process can write.
            std::io::copy(&mut out, &mut std::io::sink()).unwrap();
        });
        let banner = told.recv_timeout(PATIENCE).unwrap();
        let admin = banner.lines().find_map(|line| line.trim().strip_prefix("admin     http://"));
        let Some(admin) = admin else {
            let mut err = String::new();
            child.stderr.take().unwrap().read_to_string(&mut err).unwrap();
            panic!("it did not start: {banner}{err}");
        };
        let admin = AdminPort(admin.split(' ').next().unwrap().parse().unwrap());
        Self { child, admin, banner }
    }

    fn ask(&self, method: &str, path: &str) -> Response {
        self.admin.send(method, path, &["Accept: */*"], "").unwrap()
    }

    fn post_json(&self, path: &str, body: &Value) -> (u16, Value) {
        let response = self.admin.post(path, &body.to_string()).unwrap();
        (response.status, response.json().unwrap())
    }

    fn get_json(&self, path: &str) -> (u16, Value) {
        let response = self.ask("GET", path);
        (response.status, response.json().unwrap())
    }

    fn signal(&self, signal: Signal) {
        let pid = Pid::from_child(&self.child);
        kill_process(pid, signal).unwrap();
    }

    /// Waits for the end and returns the exit status and standard error.
    fn end(mut self) -> (i32, String) {
        let stderr = self.child.stderr.take().unwrap();
        let err = thread::spawn(move || std::io::read_to_string(stderr).unwrap());
        if process::ended(&mut self.child).is_err() {
            self.child.kill().unwrap();
        }
        let code = self.child.wait().unwrap().code();
        let err = err.join().unwrap();
        (code.unwrap_or_else(|| panic!("the node did not end by itself:\n{err}")), err)
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // It may have ended already.
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

#[test]
fn a_node_that_is_not_optimised_says_so_once_and_names_the_other_build() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::start(root.path(), &[]);
    node.signal(Signal::TERM);
    let (_, log) = node.end();
    let said =
        log.lines().filter(|line| line.contains("not optimised") && line.contains("--release"));
    assert_eq!(said.count(), usize::from(cfg!(debug_assertions)), "{log}");
}

#[test]
fn a_node_without_settings_says_what_it_is_and_stops_when_asked() {
    let root = tempfile::tempdir().unwrap();
    for (signal, start) in [(Signal::TERM, 1), (Signal::INT, 2)] {
        let node = Node::start_as(&mut plain_command(root.path()));
        for part in [
            concat!("walrusd ", env!("CARGO_PKG_VERSION"), ": "),
            "node n1 of ",
            &format!("start {start}, "),
            "node_1",
            "fsync: a record is on disk before it is acknowledged",
        ] {
            assert!(node.banner.contains(part), "no {part:?} in {}", node.banner);
        }
        node.signal(signal);
        let (code, err) = node.end();
        assert_eq!(code, 0, "{err}");
        assert!(err.contains("stop signal received"), "{err}");
    }
    let run = fs::read_to_string(root.path().join("node_1/run.json")).unwrap();
    assert!(run.contains("\"clean\": true") && run.contains("\"incarnation\": 2"), "{run}");
}

#[test]
fn a_node_tells_how_it_stands() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::start(root.path(), &["--log-format", "json"]);
    for path in ["/healthz", "/readyz"] {
        let (code, body) = node.get_json(path);
        assert_eq!((code, &body["state"]), (200, &Value::from("ready")), "{path}");
    }
    let Response { status, head, body } = node.ask("GET", "/metrics");
    assert_eq!(status, 200);
    assert!(head.contains("content-type: text/plain; version=0.0.4"), "{head}");
    for line in ["walrus_state{state=\"ready\"} 1", "walrus_connections 0"] {
        assert!(body.lines().any(|printed| printed == line), "no {line} in {body}");
    }
    let openmetrics = "application/openmetrics-text; version=1.0.0";
    let accept = format!("Accept: {openmetrics}");
    let Response { head, body, .. } = node.admin.send("GET", "/metrics", &[&accept], "").unwrap();
    assert!(head.contains(&format!("content-type: {openmetrics}")), "{head}");
    assert!(body.ends_with("\n# EOF\n"), "{body}");
    for name in ["process_resident_memory_bytes", "process_cpu_seconds_total", "process_open_fds"] {
        assert!(body.contains(&format!("\n{name} ")), "no {name} in {body}");
    }
    let (code, body) = node.get_json("/v1/nothing");
    assert_eq!((code, &body["error"]["code"]), (404, &Value::from("not_found")));
    assert!(body["routes"].as_array().unwrap().contains(&"GET /metrics".into()), "{body}");
    assert_eq!(node.ask("POST", "/metrics").status, 405);
    assert_eq!(node.ask("POST", "/test/fail").status, 404, "hooks are closed unless asked for");
    node.signal(Signal::TERM);
    let (code, err) = node.end();
    assert_eq!(code, 0);
    for line in err.lines() {
        let line: Value = serde_json::from_str(line).unwrap();
        assert!(line["level"].is_string() && line["message"].is_string(), "{line}");
    }
}

#[test]
fn a_second_process_on_the_folder_is_refused_with_the_pid_of_the_first() {
    let root = tempfile::tempdir().unwrap();
    let first = Node::start(root.path(), &[]);
    let err = refusal(&mut command(root.path(), &[]));
    assert!(err.contains(&format!("(pid {})", first.child.id())), "{err}");
    assert!(err.contains("\n  next: stop that process"), "{err}");
    assert_eq!(first.get_json("/readyz").0, 200, "the first goes on");
    // Another node has another directory in the same data directory.
    let other = Node::start(root.path(), &["--node-id", "2"]);
    assert!(other.banner.contains("node n2 of "), "{}", other.banner);
}

#[test]
fn a_folder_that_is_not_this_node_s_is_refused() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::start(root.path(), &["--node-id", "7"]);
    node.signal(Signal::TERM);
    assert_eq!(node.end().0, 0);
    fs::rename(root.path().join("node_7"), root.path().join("node_1")).unwrap();
    fs::create_dir_all(root.path().join("node_2/user_data/data_plane")).unwrap();
    fs::write(root.path().join("not-a-folder"), "x").unwrap();
    for (below, args, expected) in [
        ("", &[][..], "belongs to n7, but this node is n1"),
        ("", &["--node-id", "2"], "has \"user_data\" but no identity.json"),
        ("not-a-folder", &[], "cannot create the directory"),
    ] {
        let root = root.path().join(below);
        let err = refusal(&mut command(&root, args));
        assert!(err.contains(expected) && err.contains("\n  next: "), "{expected}: {err}");
    }
}

#[test]
fn a_node_that_lost_its_metadata_log_founds_no_second_one_under_the_same_name() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::start(root.path(), &[]);
    node.signal(Signal::TERM);
    assert_eq!(node.end().0, 0);
    for lost in ["node_1/raft_meta/wal", "node_1/raft_meta"] {
        fs::remove_dir_all(root.path().join(lost)).unwrap();
        let err = refusal(&mut command(root.path(), &[]));
        assert!(err.contains("has no metadata log") && err.contains("\n  next: "), "{err}");
    }
}

#[test]
fn a_port_that_is_taken_is_named() {
    let root = tempfile::tempdir().unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let mut command = Command::new(env!("CARGO_BIN_EXE_walrusd"));
    command.args(["--admin-port", &port, "--client-port", "0", "--raft-port", "0", "--data-dir"]);
    let err = refusal(command.arg(root.path()));
    assert!(err.contains(&format!("cannot open the admin port on 127.0.0.1:{port}")), "{err}");
}

#[test]
fn a_log_file_is_appended_to_and_one_that_cannot_be_opened_is_named() {
    let root = tempfile::tempdir().unwrap();
    let log = root.path().join("w.log");
    fs::write(&log, "before\n").unwrap();
    let node = Node::start(root.path(), &["--log-file", log.to_str().unwrap()]);
    node.signal(Signal::TERM);
    assert_eq!(node.end(), (0, String::new()));
    let text = fs::read_to_string(&log).unwrap();
    assert!(text.starts_with("before\n") && text.contains("stopped"), "{text}");

    let err = refusal(&mut command(root.path(), &["--log-file", "/nowhere/w.log"]));
    assert!(err.contains("cannot open the log file \"/nowhere/w.log\""), "{err}");
}

#[test]
fn a_node_that_failed_says_why_and_ends_with_1() {
    let root = tempfile::tempdir().unwrap();
    for (hook, why) in
        [("/test/fail", "a test asked for it"), ("/test/panic", "\"test-panic\" panicked")]
    {
        let node = Node::start(root.path(), &["--enable-test-hooks"]);
        assert_eq!(node.ask("POST", hook).status, 202);
        let (code, err) = node.end();
        assert_eq!(code, 1, "{err}");
        assert!(err.contains(why), "{why}: {err}");
    }
    let run = fs::read_to_string(root.path().join("node_1/run.json")).unwrap();
    assert!(run.contains("\"clean\": false"), "{run}");
}

#[test]
fn a_second_signal_ends_a_node_that_still_drains() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::start(root.path(), &["--enable-test-hooks"]);
    assert_eq!(node.ask("POST", "/test/hang").status, 202);
    node.signal(Signal::TERM);
    node.admin.until_contains("/readyz", "draining").unwrap();
    let (code, body) = node.get_json("/readyz");
    assert_eq!(body["state"], "draining");
    assert_eq!((code, &body["reason"]), (503, &Value::from("draining: the node is stopping")));
    assert_eq!(node.get_json("/healthz").0, 200, "a node that drains is healthy");
    node.signal(Signal::TERM);
    let (code, err) = node.end();
    assert_eq!(code, 130, "{err}");
}

#[test]
fn a_test_makes_the_disk_full_and_its_next_flush_fail() {
    let root = tempfile::tempdir().unwrap();
    let node = Node::start(root.path(), &["--enable-test-hooks"]);
    let (code, body) = node.post_json("/test/fault", &json!({"disk": {"full": 1}}));
    assert_eq!((code, &body["error"]["code"]), (400, &Value::from("bad_request")), "{body}");
    let sent = json!({"disk": {"full": true}, "clock": {"ahead_s": 7}, "expires_ms": 60_000});
    let (code, body) = node.post_json("/test/fault", &sent);
    assert_eq!((code, &body["disk"]["full"]), (200, &Value::from(true)), "{body}");
    node.admin.until_contains("/metrics", "\nwalrus_disk_full 1\n").unwrap();
    assert_eq!(node.get_json("/test/fault").1["clock"]["ahead_s"], 7);
    let (_, body) = node.post_json("/test/fault", &json!({"disk": {"fail_next_flush": true}}));
    assert_eq!(body["disk"]["full"], false, "each request replaces all faults: {body}");
    let clients = node.banner.lines().find_map(|line| line.trim().strip_prefix("clients   "));
    let clients: SocketAddr = clients.unwrap().parse().unwrap();
    let mut client = TcpStream::connect(("127.0.0.1", clients.port())).unwrap();
    // Creates a topic with the text protocol, which flushes the metadata log.
    client.write_all(b"\x0a\0\0\0REGISTER t").unwrap();
    let (code, err) = node.end();
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("a test made this flush fail"), "{err}");
}
