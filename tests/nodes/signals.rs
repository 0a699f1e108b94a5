//! What signals do to a node: SIGHUP with a terminal and without one, and a stop that fits into what
//! `docker stop` allows.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use walrus_testing::{http::Response, wait::until};
use walrus_tests::{
    Addresses, Cluster, Node, NodeSettings, folder, program, terminal::Terminal, text::TextClient,
};

/// What Docker waits between SIGTERM and SIGKILL, unless told otherwise.
const DOCKER_STOP: Duration = Duration::from_secs(10);

#[test]
fn a_hangup_without_a_terminal_reads_the_settings_and_opens_the_log_again() -> Result<()> {
    let folder = folder()?;

    let log = folder.path().join("w.log");
    let yaml = |idle: &str, partitions: u32| {
        format!("client: {{ idle-ms: {idle} }}\ntopics: {{ partitions: {partitions} }}")
    };
    // No terminal, and SIGHUP is not ignored, wherever this test runs.
    let settings = NodeSettings::with(&yaml("1h", 1))
        .wrapped_in(["env", "--default-signal", "setsid"])
        .flag("--log-file", log.display());
    let mut node = Node::start(&folder.path().join("data"), settings)?;
    fs::rename(&log, folder.path().join("w.log.1"))?;
    node.edit_settings(&yaml("2h", 5))?;
    node.signal("HUP")?;
    let text = || fs::read_to_string(&log).unwrap_or_default();
    until("a word about the restart", || text().contains("change only with a restart"))?;
    let text = text();
    ensure!(text.contains("client.idle-ms: 3600000 -> 7200000"), "{text}");
    ensure!(text.contains("topics.partitions: 1 -> 5"), "{text}");

    node.edit_settings(&yaml("soon", 5))?;
    node.signal("HUP")?;
    let log = || fs::read_to_string(&log).unwrap_or_default();
    until("the refusal", || log().contains("keeping the current ones"))?;
    ensure!(TextClient::connect(node.client_address())?.ask(b"REGISTER on")? == b"OK");
    Ok(())
}

#[test]
fn a_node_whose_terminal_is_gone_stops_cleanly() -> Result<()> {
    let folder = folder()?;
    let at = Addresses::free(1)?.remove(0);
    let port = |at: std::net::SocketAddr| at.port().to_string();
    let data = folder.path().join("data");
    let client = port(at.client);
    let raft = port(at.peer);
    let admin = port(at.admin);
    let arguments = [
        ["--data-dir", &data.display().to_string()],
        ["--client-port", &client],
        ["--raft-port", &raft],
        ["--admin-port", &admin],
    ];
    let arguments: Vec<String> = arguments.concat().into_iter().map(str::to_owned).collect();
    let mut terminal = Terminal::start(&program("walrusd")?, &arguments, (120, 40))?;
    terminal.until("that it serves", |shows| shows.contains("kcat -C"))?;
    terminal.hang_up();
    let (status, _) = terminal.ended()?;
    ensure!(status.success(), "{status}");
    let run = fs::read_to_string(data.join("node_1/run.json"))?;
    ensure!(run.contains("\"clean\": true"), "{run}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_whose_metadata_log_fails_after_its_hand_over_ends_with_1() -> Result<()> {
    let folder = folder()?;
    let settings =
        NodeSettings::with("node: { test-hooks: true }\ntopics: { replication-factor: 1 }");
    let mut cluster = Cluster::start(folder.path(), 3, &settings)?;
    let controller = cluster.controller()?;
    let stopping = controller % 3 + 1;
    let admin = cluster.node(stopping).admin();
    admin.document("/v1/topics")?;
    // A task that never ends makes the stop last for all of `node.stop-ms`.
    ensure!(admin.post("/test/hang", "")?.status == 202);
    cluster.node(stopping).signal("TERM")?;
    // The node responds to this request until its hand-over has ended.
    until("the end of the hand-over", || {
        admin.get("/v1/topics").is_ok_and(|response| response.status != 200)
    })?;

    let fault = r#"{"disk": {"fail_next_flush": true}, "expires_ms": 60000}"#;
    ensure!(admin.post("/test/fault", fault)?.status == 200);
    // Every node flushes its metadata log for a new topic.
    let mut client = TextClient::connect(cluster.node(controller).client_address())?;
    client.send(b"REGISTER late")?;

    let status = cluster.node_mut(stopping).ended()?;
    let log = cluster.node(stopping).log();
    ensure!(status.code() == Some(1), "{status}:\n{log}");
    ensure!(log.contains("the node failed and stops"), "{log}");
    Ok(())
}

mod timing {
    use super::*;

    /// Nobody can take over what it leads, and producers wait for acks that do not come.
    #[test]
    #[ignore = "takes seconds: .ci/full runs it"]
    fn a_node_without_a_quorum_stops_before_docker_kills_it() -> Result<()> {
        let folder = folder()?;
        let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
        let clients: Vec<_> =
            cluster.ids().iter().map(|id| cluster.node(*id).client_address()).collect();
        ensure!(TextClient::connect(clients[0])?.ask(b"REGISTER kept")? == b"OK");
        let leader = cluster.leader(1, "kept", 0)?;
        for id in cluster.ids().into_iter().filter(|id| *id != leader) {
            cluster.node_mut(id).kill()?;
        }
        let at = cluster.node(leader).client_address();
        let waits = std::thread::spawn(move || -> Result<Vec<u8>> {
            TextClient::connect(at)?.ask(b"PUT kept waits")
        });
        let began = Instant::now();
        let status = cluster.node_mut(leader).terminate()?;
        let took = began.elapsed();
        ensure!(status.success(), "{status}");
        ensure!(took < DOCKER_STOP, "it took {took:?}");
        // Its connection ended with the node, or it was refused.
        drop(waits.join());
        Ok(())
    }

    /// A request to a node that does not respond does not delay the stop.
    #[test]
    #[ignore = "has faults: .ci/full runs it"]
    fn a_node_stops_cleanly_while_another_does_not_respond() -> Result<()> {
        let folder = folder()?;
        let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
        cluster.wait_until_all_vote()?;
        cluster.node(3).freeze()?;
        let Response { status, body, .. } = cluster.node(1).admin().get("/v1/gc")?;
        ensure!(status == 200, "{status}: {body}");
        let status = cluster.node_mut(1).terminate()?;
        let log = cluster.node(1).log();
        ensure!(status.success() && !log.contains("did not end in time"), "{status}:\n{log}");
        cluster.node(3).thaw()
    }
}
