//! Settings of the real binary: help, man page, `config print`, and every kind of error. No test
//! starts a broker.

use std::{fs, path::Path, process::Command};

use serde_json::Value;
use walrus_testing::process::{self, Outcome};

/// A run of the binary in an empty directory, with its own environment.
struct Run<'a> {
    args: &'a [&'a str],
    env: &'a [(&'a str, &'a str)],
    /// `w.yaml` in that directory.
    file: Option<&'a [u8]>,
}

impl Run<'_> {
    #[track_caller]
    fn go(&self) -> Outcome {
        let folder = tempfile::tempdir().unwrap();
        if let Some(saved) = self.file {
            fs::write(folder.path().join("w.yaml"), saved).unwrap();
        }
        let mut command = Command::new(env!("CARGO_BIN_EXE_walrusd"));
        command.args(self.args).current_dir(folder.path());
        command.env_clear().envs(self.env.iter().copied());
        let outcome = process::run(&mut command).unwrap();
        let left: Vec<_> =
            fs::read_dir(folder.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
        assert!(left.iter().all(|name| Path::new(name) == Path::new("w.yaml")), "left {left:?}");
        outcome
    }
}

#[track_caller]
fn print(args: &[&str], env: &[(&str, &str)], file: Option<&str>) -> Vec<Value> {
    print_saved(args, env, file.map(str::as_bytes))
}

#[track_caller]
fn print_saved(args: &[&str], env: &[(&str, &str)], file: Option<&[u8]>) -> Vec<Value> {
    let args: Vec<&str> =
        ["config", "print", "-o", "json"].into_iter().chain(args.iter().copied()).collect();
    let Outcome { status, out, err, .. } = Run { args: &args, env, file }.go();
    assert_eq!(status, 0, "{err}");
    let document: Value = serde_json::from_str(&out).unwrap();
    document["items"].as_array().unwrap().clone()
}

/// Value and source of a setting, like `9091 default`.
#[track_caller]
fn one(items: &[Value], key: &str) -> String {
    let item = items.iter().find(|item| item["key"] == key).unwrap();
    let source = &item["source"];
    let name = source["name"].as_str().map(|name| format!(" {name}")).unwrap_or_default();
    let line = source["line"].as_u64().map(|line| format!(" line {line}")).unwrap_or_default();
    format!("{} {}{name}{line}", item["value"], source["kind"].as_str().unwrap())
}

#[test]
fn help_shows_examples_variables_and_exit_codes() {
    for flag in ["-h", "--help"] {
        let Outcome { status, out, .. } = Run { args: &[flag], env: &[], file: None }.go();
        assert_eq!(status, 0);
        for part in [
            "Examples:\n  walrusd\n",
            "kcat -P -b 127.0.0.1:9091",
            "WALRUS_DISABLE_IO_URING",
            "Exit status:",
            "--client-advertise",
            "[alias: --port]",
        ] {
            assert!(out.contains(part), "{flag} shows no {part:?}:\n{out}");
        }
    }
    let Outcome { status, out, .. } = Run { args: &["--version"], env: &[], file: None }.go();
    assert_eq!((status, out), (0, format!("walrusd {}\n", env!("CARGO_PKG_VERSION"))));
}

#[test]
fn every_setting_is_in_the_man_page_and_in_the_keys() {
    let Outcome { out: man, .. } = Run { args: &["man"], env: &[], file: None }.go();
    let Outcome { out: keys, .. } = Run { args: &["config", "keys"], env: &[], file: None }.go();
    assert!(man.starts_with(".ie"), "{man}");
    for item in print(&[], &[], None) {
        let key = item["key"].as_str().unwrap();
        assert!(keys.contains(&format!("{key}\n    ")), "{key}");
        assert!(man.contains(&key.replace('-', "\\-")), "{key} is not in {man}");
    }
}

#[test]
fn a_flag_stands_above_the_environment_that_above_the_file_that_above_the_default() {
    let file =
        "# mine\nsegments:\n  check-ms: 20\n  entries-max: 30\nclient:\n  port: 1\n  host: '::1'\n";
    let env = [("WALRUS_MONITOR_CHECK_MS", "40"), ("WALRUS_RETENTION_BYTES", "")];
    let items = print(&["--config", "w.yaml", "--port", "2"], &env, Some(file));
    for (key, expected) in [
        ("segments.check-ms", "40 env WALRUS_MONITOR_CHECK_MS"),
        ("segments.entries-max", "30 file line 4"),
        ("client.port", "2 flag --client-port"),
        ("client.host", "\"::1\" file line 7"),
        ("raft.port", "6001 default"),
        ("topics.retention-bytes", "-1 default"),
        ("node.id", "1 default"),
    ] {
        assert_eq!(one(&items, key), expected, "{key}");
    }
}

#[test]
fn what_is_printed_as_yaml_is_read_back_as_the_same() {
    let args = &["--node-id", "n7", "--rack", "a b: #c"];
    let env = [("RUST_LOG", "info,walrusd=trace"), ("WALRUS_RETENTION_BYTES", "1GiB")];
    let print_args: Vec<&str> =
        ["config", "print", "-o", "yaml"].into_iter().chain(args.iter().copied()).collect();
    let Outcome { out: yaml, .. } = Run { args: &print_args, env: &env, file: None }.go();
    let first = print(args, &env, None);
    let again = print(&["--config", "w.yaml"], &[], Some(&yaml));
    for (one, other) in first.iter().zip(&again) {
        assert_eq!((&one["key"], &one["value"]), (&other["key"], &other["value"]));
        assert_eq!(other["source"]["kind"], "file");
    }
    assert_eq!(one(&first, "topics.retention-bytes"), "1073741824 env WALRUS_RETENTION_BYTES");
}

#[test]
fn a_file_that_windows_or_a_web_page_left_its_marks_in_is_read_as_the_same() {
    let file =
        "client:\n  idle-ms: 5m\n  port: 9191\nlog:\n  format: json\nnode:\n  rack: \"a b\"\n";
    let bom = format!("\u{feff}{file}");
    let utf16: Vec<u8> = bom.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let args = ["--config", "w.yaml"];
    let expected = print(&args, &[], Some(file));
    assert_eq!(one(&expected, "client.idle-ms"), "300000 file line 2");
    for saved in [
        bom.into_bytes(),
        utf16,
        file.replace('\n', "\r\n").into_bytes(),
        file.replace(": ", ":\u{a0}").replace("a b", "a\u{a0}b").into_bytes(),
        file.replace("json", "JSON").replace("5m", "5M").into_bytes(),
        file.replace('\n', " \t\n").into_bytes(),
    ] {
        assert_eq!(print_saved(&args, &[], Some(&saved)), expected, "{}", saved.escape_ascii());
    }
    let env = [("WALRUS_DATA_DIR", "/data\r"), ("RUST_LOG", "Info\r"), ("WALRUS_JOIN", "\r")];
    let items = print(&["--log-format", "Text "], &env, None);
    assert_eq!(one(&items, "node.data-dir"), "\"/data\" env WALRUS_DATA_DIR");
    assert_eq!(one(&items, "cluster.join"), "null default");
}

#[test]
fn a_file_that_cannot_be_read_is_refused_with_the_cause_and_the_line() {
    for (saved, expected) in [
        (&b"client:\n\tport: 1\n"[..], "w.yaml:2: the line is indented with a tab"),
        (b"```yaml\nclient:\n  port: 1\n```\n", "w.yaml:1: the line marks a block of code"),
        (b"node:\n  rack: M\xfcnchen\n", "line 2 is not UTF-8: save the file as UTF-8"),
        (b"n\0o\0d\0e\0:\0", "or UTF-16 without a byte-order mark"),
    ] {
        let Outcome { status, err, .. } =
            Run { args: &["--config", "w.yaml"], env: &[], file: Some(saved) }.go();
        assert_eq!(status, 2, "{err}");
        assert!(err.contains(expected), "{expected}: {err}");
    }
}

/// Flags, variables, file.
type Given<'a> = (&'a [&'a str], &'a [(&'a str, &'a str)], &'a str);

/// Flags, variables, file, and lines of the expected error.
type Case<'a> = (&'a [&'a str], &'a [(&'a str, &'a str)], &'a str, &'a [&'a str]);

const REFUSED: &[Case<'_>] = &[
    (&["--node-id", "x"], &[], "", &["--node-id=x: node.id must be a number from 0"]),
    (&["--node-id=-1"], &[], "", &["--node-id=-1: node.id must be a number from 0"]),
    (
        &["--port", "65536"],
        &[],
        "",
        &["--client-port=65536: client.port must be a whole number, 0 to 65535"],
    ),
    (&["--raft-port", "6001x"], &[], "", &["--raft-port=6001x: raft.port must be"]),
    (&["--admin-port", ""], &[], "", &["--admin-port=: admin.port must be"]),
    (&["--client-host", "a b"], &[], "", &["--client-host=a b: client.host must be a host name"]),
    (
        &["--raft-host", "1.2.3.4:6001"],
        &[],
        "",
        &["--raft-host=1.2.3.4:6001: raft.host must be a host name or an IP address without a \
             port"],
    ),
    (
        &["--client-advertise", "here"],
        &[],
        "",
        &["--client-advertise=here: client.advertise must be host:port"],
    ),
    (
        &["--client-advertise", "0.0.0.0:1"],
        &[],
        "",
        &["--client-advertise: client.advertise must be an address that clients can connect to"],
    ),
    (&["--log-format", "xml"], &[], "", &["--log-format=xml: log.format must be text or json"]),
    (&["--data-dir", ""], &[], "", &["--data-dir=: node.data-dir must be a path"]),
    (
        &["--join", "node1"],
        &[],
        "",
        &["--join=node1: cluster.join must be host:peerport, like node1:6001"],
    ),
    (
        &["--peers", "a:1,b"],
        &[],
        "",
        &["--peers=a:1,b: cluster.peers must be a list of host:peerport, separated by commas"],
    ),
    (
        &["--join", "a:1"],
        &[("WALRUS_PEERS", "a:1,b:2")],
        "",
        &["WALRUS_PEERS: cluster.peers and cluster.join (a:1) are both set"],
    ),
    (
        &[],
        &[],
        "cluster:\n  peers: [a:1, b:2, a:1]\n",
        &["w.yaml:2: cluster.peers contains a:1 twice: list every node once"],
    ),
    (
        &["--join", "a:1", "--raft-host", "0.0.0.0", "--raft-port", "0"],
        &[],
        "",
        &[
            "raft.advertise-host must be an address that other nodes can connect to, because \
             cluster.join is set, and 0.0.0.0 is a wildcard",
            "--raft-port: raft.port is 0, but cluster.join is set: use a fixed port",
        ],
    ),
    (
        &["--await-bootstrap", "--join", "a:1"],
        &[],
        "",
        &["--await-bootstrap: cluster.await-bootstrap contradicts cluster.join"],
    ),
    (&["--port", "6001"], &[], "", &["raft.port is 6001, and client.port uses the same port"]),
    (
        &[],
        &[("WALRUS_MAX_SEGMENT_ENTRIES", "0")],
        "",
        &["WALRUS_MAX_SEGMENT_ENTRIES=0: segments.entries-max must be"],
    ),
    (
        &[],
        &[("WALRUS_MAX_SEGMENT_BYTES", "1e9")],
        "",
        &["WALRUS_MAX_SEGMENT_BYTES=1e9: segments.bytes-max must be a number of bytes, 1024 to"],
    ),
    (
        &[],
        &[("WALRUS_RETENTION_BYTES", "lots")],
        "",
        &["WALRUS_RETENTION_BYTES=lots: topics.retention-bytes must be"],
    ),
    (
        &[],
        &[("WALRUS_RETENTION_GENERATIONS", "-2")],
        "",
        &["WALRUS_RETENTION_GENERATIONS=-2: topics.retention-generations must be"],
    ),
    (
        &[],
        &[("WALRUS_MONITOR_CHECK_MS", "9")],
        "",
        &["WALRUS_MONITOR_CHECK_MS=9: segments.check-ms must be a number of milliseconds, 10 to"],
    ),
    (
        &[],
        &[("WALRUS_DISABLE_IO_URING", "maybe")],
        "",
        &["WALRUS_DISABLE_IO_URING=maybe: storage.disable-io-uring must be true or false"],
    ),
    (
        &[],
        &[("RUST_LOG", "walrusd=loud")],
        "",
        &["RUST_LOG=walrusd=loud: log.filter must be a filter"],
    ),
    (
        &[],
        &[],
        "storage:\n  wal-ring-bytes: 1MiB\n",
        &["w.yaml:2: storage.wal-ring-bytes: 1MiB: must be a number of bytes, 67108864 to"],
    ),
    (
        &[],
        &[],
        "\nclient:\n  prot: 1\n",
        &["w.yaml:3: client.prot is not a setting; did you mean client.port?"],
    ),
    (
        &[],
        &[],
        "topics:\n  zzz: 1\n",
        &["w.yaml:2: topics.zzz is not a setting; topics has topics.auto-create, "],
    ),
    (
        &[],
        &[],
        "num.partitions: 3\n",
        &["w.yaml:1: num.partitions is not a setting; did you mean topics.partitions?"],
    ),
    (
        &[],
        &[],
        "zoo:\n  lion: 1\n",
        &["w.yaml:2: zoo.lion is not a setting; the sections are node, cluster, client"],
    ),
    (
        &[],
        &[],
        "topics:\n  partitions: {a: 1}\n",
        &["w.yaml:2: topics.partitions must be one value"],
    ),
    (&[], &[], "topics:\n  partitions: 1\n  partitions: 2\n", &["w.yaml:", "duplicate"]),
    (&[], &[], "topics: [\n", &["w.yaml:"]),
    (&[], &[], "- 1\n", &["w.yaml:1: the file must be a mapping of sections"]),
    (
        &[],
        &[],
        "storage:\n  wal-ring-bytes: 64MiB\n  hot-tail-bytes: 16MiB\ntopics:\n  message-bytes-max: \
         16MiB\n",
        &["w.yaml:5: topics.message-bytes-max is 16777216 and must be at most 4194304, which is \
             half of a file of the write-ahead log"],
    ),
    (
        &[],
        &[],
        "storage:\n  hot-tail-bytes: 1GiB\n",
        &["w.yaml:2: storage.hot-tail-bytes is 1073741824 and must be at most half of \
             storage.wal-ring-bytes"],
    ),
    (
        &[],
        &[],
        "topics:\n  min-insync-replicas: 4\n",
        &["w.yaml:2: topics.min-insync-replicas is 4 and must be at most 3"],
    ),
    (
        &[],
        &[],
        "memory:\n  requests-bytes-max: 8MiB\n",
        &["client.request-bytes-max is 104857600 and must be at most 8388608"],
    ),
    (
        &[],
        &[],
        "topics:\n  durability: os\n",
        &["w.yaml:2: topics.durability is os, which is not available yet"],
    ),
    // All errors are reported at once.
    (
        &["--port", "x"],
        &[("RUST_LOG", "=")],
        "admin:\n  port: y\n",
        &["--client-port=x:", "RUST_LOG==:", "w.yaml:2: admin.port: y:"],
    ),
];

#[test]
fn every_bad_value_is_refused_with_its_name_and_place_before_anything_is_touched() {
    for (args, env, file, expected) in REFUSED {
        let mut args = args.to_vec();
        if !file.is_empty() {
            args.extend(["--config", "w.yaml"]);
        }
        let Outcome { status, out, err, .. } =
            Run { args: &args, env, file: Some(file.as_bytes()) }.go();
        assert_eq!((status, out.as_str()), (2, ""), "{args:?} {env:?} {file:?}: {err}");
        for line in *expected {
            assert!(err.contains(line), "{args:?} {env:?} {file:?} wants {line:?}:\n{err}");
        }
        assert!(err.starts_with("walrusd: ") && err.contains("\n  next: "), "{err}");
    }
}

#[test]
fn a_cluster_is_joined_or_formed_by_any_kind_of_setting() {
    let kinds: [Given<'_>; 3] = [
        (&["--join", "node1:6001"], &[], ""),
        (&[], &[("WALRUS_JOIN", "node1:6001")], ""),
        (&[], &[], "cluster:\n  join: node1:6001\n"),
    ];
    let lists: [Given<'_>; 3] = [
        (&["--peers", "a:1,b:2"], &[], ""),
        (&[], &[("WALRUS_PEERS", "a:1, b:2")], ""),
        (&[], &[], "cluster:\n  peers:\n    - a:1\n    - b:2\n"),
    ];
    for (key, kinds, expected) in
        [("cluster.join", kinds, "\"node1:6001\""), ("cluster.peers", lists, "[\"a:1\",\"b:2\"]")]
    {
        for (args, env, file) in kinds {
            let mut args = args.to_vec();
            args.extend(["--config", "w.yaml"]);
            let found = one(&print(&args, env, Some(file)), key);
            assert!(found.starts_with(&format!("{expected} ")), "{found}");
        }
    }
    let Outcome { out: help, .. } = Run { args: &["--help"], env: &[], file: None }.go();
    assert!(help.contains("--join node1:6001") && help.contains("--peers 10.0.0.1"), "{help}");
}

#[test]
fn a_file_that_is_not_there_and_a_flag_that_is_unknown_are_refused() {
    let Outcome { status, err, .. } =
        Run { args: &["--config", "none.yaml"], env: &[], file: None }.go();
    assert_eq!(status, 2);
    assert!(err.contains("\"none.yaml\" (from --config) cannot be read"), "{err}");
    let Outcome { status, err, .. } = Run { args: &["--prot", "1"], env: &[], file: None }.go();
    assert_eq!(status, 2);
    assert!(err.contains("--port"), "a similar flag is named: {err}");
}

#[test]
fn a_variable_that_nobody_reads_is_told() {
    let env = [("WALRUS_RETENTION_BYTE", "1")];
    let Outcome { status, err, .. } =
        Run { args: &["config", "print"], env: &env, file: None }.go();
    assert_eq!(status, 0);
    assert!(err.contains("WALRUS_RETENTION_BYTE is set and has no effect"), "{err}");
}

#[test]
fn a_variable_that_somebody_else_reads_causes_no_warning() {
    let env = [
        ("WALRUS_ENDPOINTS", "node1:7071"),
        ("WALRUS_CONTEXT", "home"),
        ("WALRUS_HOST", "localhost"),
        // Kubernetes sets these for a service named walrus.
        ("WALRUS_SERVICE_HOST", "10.0.0.1"),
        ("WALRUS_SERVICE_PORT_CLIENTS", "9091"),
        ("WALRUS_PORT", "tcp://10.0.0.1:9091"),
        ("WALRUS_PORT_9091_TCP_ADDR", "10.0.0.1"),
    ];
    let Outcome { status, err, .. } =
        Run { args: &["config", "print"], env: &env, file: None }.go();
    assert_eq!((status, err.as_str()), (0, ""));
    let Outcome { err, .. } =
        Run { args: &["config", "print"], env: &[("WALRUS_PORT", "1")], file: None }.go();
    assert!(err.contains("WALRUS_PORT is set and has no effect"), "{err}");
}

#[test]
fn a_check_accepts_valid_settings_without_a_data_directory_or_a_port() {
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port().to_string();
    let args =
        &["config", "check", "--port", &port, "--data-dir", "data", "--log-file", "data/log"];
    let Outcome { status, out, err, .. } = Run { args, env: &[], file: None }.go();
    assert!(status == 0 && out.contains("the settings are valid"), "{out}{err}");
}

#[test]
fn a_check_rejects_what_a_start_rejects() {
    for (file, cause) in [
        ("topics: {retension-ms: 1d}", "did you mean topics.retention-ms"),
        ("client: {port: many}", "client.port"),
        ("client: {port: 7071}", "the same port"),
        ("security: {tls-dir: no-certificates}", "no-certificates"),
        ("oauth: {key-set: no-keys.json, issuer: i, audience: a}", "no-keys.json"),
        ("log: {file: nowhere/log}", "nowhere/log"),
        ("node: {rack-required: true, rack: ' '}", "give this node's zone with --rack"),
    ] {
        let run = |args| Run { args, env: &[], file: Some(file.as_bytes()) }.go();
        let check = run(&["config", "check", "--config", "w.yaml"]);
        assert!(check.status == 2 && check.err.contains(cause), "{file}: {check:?}");
        let start = run(&["--config", "w.yaml"]);
        assert!(start.status != 0 && start.err.contains(cause), "{file}: {start:?}");
    }
}

#[test]
fn a_required_rack_may_be_missing_only_for_commands_that_start_no_node() {
    let env = &[
        ("WALRUS_NODE_RACK_REQUIRED", "true"),
        ("WALRUS_NODE_GATE_ADDRESS", "node1:6001"),
        ("WALRUS_CLUSTER_REPLACE_LOST_DISK", "true"),
    ];
    for (rack, status) in [("", 2), ("a", 0)] {
        let outcome = Run { args: &["config", "check", "--rack", rack], env, file: None }.go();
        assert_eq!(outcome.status, status, "{outcome:?}");
    }
    let items = print(&[], env, None);
    assert_eq!(one(&items, "node.gate-address"), "\"node1:6001\" env WALRUS_NODE_GATE_ADDRESS");
    assert!(one(&items, "cluster.replace-lost-disk").starts_with("true env"));
}
