//! `walrusd config import` as a process. The rules of the translation are tested in
//! `crates/net/config/src/import`.

use std::{fs, net::TcpListener, process::Command};

use walrus_testing::{process, wait::eventually};

use crate::daemon_dev::Node;

const CLUSTER_ID: &str = "4L6g3nShT-eMCtK--X86sw";

fn walrusd(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_walrusd"));
    command.args(args).env_clear();
    command
}

#[test]
fn the_settings_go_to_standard_output_and_what_is_left_out_to_standard_error() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), "\u{feff}num.partitions=4\r\nnum.io.threads=8\r\n").unwrap();
    let outcome = process::run(walrusd(&["config", "import"]).arg(file.path())).unwrap();
    assert!(outcome.err.starts_with("walrusd: num.io.threads is left out: "), "{outcome:?}");
    assert!(outcome.text().unwrap().contains("topics:\n  partitions: 4  # num.partitions\n"));
}

#[test]
fn a_failure_prints_no_settings() {
    for (argument, expected) in [("--variables", "KAFKA_NODE_ID"), ("missing", "\"missing\"")] {
        let mut command = walrusd(&["config", "import", argument]);
        let outcome = process::run(command.env("KAFKA_NODE_ID", "a")).unwrap();
        assert_eq!((outcome.status, outcome.out.as_str()), (2, ""));
        assert!(outcome.err.contains(expected) && outcome.err.contains("next: "), "{outcome:?}");
    }
}

#[test]
fn three_nodes_with_the_variables_of_a_kafka_quorum_form_one_cluster_with_its_id() {
    let dir = tempfile::tempdir().unwrap();
    // The system gives these addresses to nobody else, so their ports stay free.
    let free = |host: &str| TcpListener::bind((host, 0)).unwrap().local_addr().unwrap();
    let controllers = ["127.0.60.1", "127.0.60.2", "127.0.60.3"].map(free);
    let voters = format!("0@{},1@{},2@{}", controllers[0], controllers[1], controllers[2]);
    let mut nodes = Vec::new();
    for (id, controller) in controllers.iter().enumerate() {
        let listeners = format!("PLAINTEXT://{},CONTROLLER://{controller}", free("127.0.60.4"));
        let mut import = walrusd(&["config", "import", "--variables"]);
        import.envs([
            ("CLUSTER_ID", CLUSTER_ID),
            ("KAFKA_NODE_ID", &id.to_string()),
            ("KAFKA_PROCESS_ROLES", "broker,controller"),
            ("KAFKA_LISTENERS", &listeners),
            ("KAFKA_CONTROLLER_LISTENER_NAMES", "CONTROLLER"),
            ("KAFKA_CONTROLLER_QUORUM_VOTERS", &voters),
        ]);
        let settings = process::run(import.env("KAFKA_LOG_DIRS", dir.path())).unwrap();
        let file = dir.path().join(format!("{id}.yaml"));
        fs::write(&file, settings.text().unwrap()).unwrap();
        // `--dev` only adds free ports for operators, and the line that names them.
        nodes.push(Node::spawn(walrusd(&["--dev", "--config"]).arg(file)));
    }
    let nodes: Vec<Node> = nodes.into_iter().map(Node::ready).collect();
    for node in &nodes {
        eventually("three nodes", || {
            let listed = node.get("admin", "/v1/nodes");
            anyhow::ensure!(listed["items"].as_array().map(Vec::len) == Some(3), "{listed}");
            Ok(())
        })
        .unwrap();
        let cluster = node.get("admin", "/v1/cluster").to_string();
        assert!(cluster.contains(CLUSTER_ID), "{cluster}");
    }
}

#[test]
fn a_file_in_latin_1_is_read_as_java_reads_it() {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), b"# f\xfcr uns\nbroker.rack=K\xf6ln\n").unwrap();
    let outcome = process::run(walrusd(&["config", "import"]).arg(file.path())).unwrap();
    assert!(outcome.text().unwrap().contains("Köln"));
}

#[test]
fn a_promise_that_a_node_has_run_without_is_a_finding_until_it_is_removed() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("node.yaml");
    let import = |cleaner: &str, unkept: &str| {
        let mut import = walrusd(&["config", "import", "--variables"]);
        import.env("KAFKA_LOG_DIRS", dir.path()).env("KAFKA_LISTENERS", "PLAINTEXT://127.0.0.1:0");
        import.env("KAFKA_LOG_CLEANER_ENABLE", cleaner).env("WALRUS_UNKEPT_PROMISES", unkept);
        process::run(&mut import).unwrap()
    };
    let health_with = |settings: process::Outcome| {
        fs::write(&file, settings.text().unwrap()).unwrap();
        let node = Node::spawn(walrusd(&["--dev", "--config"]).arg(&file)).ready();
        node.get("admin", "/v1/self").to_string()
    };
    assert_eq!(import("false", "").status, 2);
    assert!(health_with(import("true", "the volume")).contains("does not obey the volume"));
    assert!(health_with(import("false", "")).contains("does not obey KAFKA_LOG_CLEANER_ENABLE"));
    assert!(!health_with(import("true", "")).contains("promise_not_kept"));
    assert_eq!(import("false", "").status, 2);
}
