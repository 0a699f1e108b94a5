//! Nodes that wait to be told what to form, and `walrusctl` that tells them.

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{SocketAddr, TcpListener},
    path::Path,
    thread,
};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use walrus_testing::process;
use walrus_tests::{Addresses, Node, NodeSettings, folder};

use crate::tool::{World, begin, expect, run, say, shown};

/// Starts a node that is to wait, and waits until it does.
fn waiting(node: &mut Node) -> Result<()> {
    node.spawn()?;
    node.admin().until_contains("/v1/self", "\"awaits_bootstrap\":true")
}

/// A node with this id that waits for a command.
fn new_waiting(folder: &Path, id: i32) -> Result<Node> {
    let settings = NodeSettings::default().switch("--await-bootstrap");
    let mut node = Node::new(id, &folder.join(format!("n{id}")), Addresses::free(1)?[0], settings);
    waiting(&mut node)?;
    Ok(node)
}

/// An admin port that sends these responses, one on each connection, and then closes.
fn scripted_node(responses: Vec<(u16, Value)>) -> Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let address = listener.local_addr()?;
    thread::spawn(move || -> io::Result<()> {
        for (status, mut body) in responses {
            let mut stream = BufReader::new(listener.accept()?.0);
            let mut line = String::new();
            while line != "\r\n" {
                line.clear();
                if stream.read_line(&mut line)? == 0 {
                    return Ok(());
                }
            }
            body["apiVersion"] = json!(walrus_admin_api::API_VERSION);
            let body = body.to_string();
            let head = format!("HTTP/1.1 {status} x\r\nconnection: close");
            let response = format!("{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            stream.get_mut().write_all(response.as_bytes())?;
            // Closing with an unread request would reset the connection.
            stream.read_to_end(&mut Vec::new())?;
        }
        Ok(())
    });
    Ok(address)
}

#[test]
fn with_wait_a_command_outlasts_the_start_of_its_node_and_says_why_it_waits() -> Result<()> {
    let reason = "starting: reading the log";
    let starting = json!({"kind": "Self", "version": "0", "state": "starting", "reason": reason,
        "awaits_bootstrap": false, "disk_full": false});
    let mut awaiting = starting.clone();
    awaiting["awaits_bootstrap"] = json!(true);
    let mut ready = starting.clone();
    ready["state"] = json!("ready");
    ready["identity"] = json!({"node": 2, "cluster": "c", "incarnation": 1,
        "storage": "00000000-0000-0000-0000-000000000000"});
    let too_early = json!({"error": {"code": "starting", "message": reason}});
    let accepted = json!({"kind": "Form", "told": true});
    for (command, second) in
        [(&["join", "127.0.0.1:1"][..], (503, too_early)), (&["bootstrap"], (200, awaiting))]
    {
        let responses =
            vec![(200, starting.clone()), second, (200, accepted.clone()), (200, ready.clone())];
        let ran = run(scripted_node(responses)?, &[command, &["--yes", "--wait"]].concat(), b"")?;
        ensure!(ran.status == 0 && ran.err.contains(reason), "{command:?}: {ran:?}");
    }
    Ok(())
}

#[test]
fn a_node_rejects_a_wrong_address_and_takes_the_next_one() -> Result<()> {
    let first = World::new()?;
    let other_folder = folder()?;
    let folder = folder()?;
    let node = new_waiting(folder.path(), 2)?;
    let twin = new_waiting(other_folder.path(), 2)?;
    for (peer, status, part) in [
        (node.peer_address(), 6, "is this node itself"),
        (twin.peer_address(), 6, "has the same id"),
        (first.node.peer_address(), 0, "serves clients"),
    ] {
        expect(&node, &format!("join {peer} --yes --wait --timeout 1m"), status, part)?;
    }
    let own = format!("join {} --yes --wait --timeout 1m", twin.peer_address());
    expect(&twin, &own, 6, "repeat the command")?;
    expect(&twin, "bootstrap --yes --wait --timeout 1m", 0, "serves clients")
}

#[test]
fn a_repeated_join_succeeds_only_for_the_cluster_of_the_node() -> Result<()> {
    let first = World::new()?;
    let stranger = World::new()?;
    let folder = folder()?;
    let node = new_waiting(folder.path(), 2)?;
    let peer = first.node.peer_address();
    for (peer, status, part) in [
        (peer.to_string(), 0, "serves clients"),
        (peer.to_string(), 0, "nothing to do"),
        (format!("localhost:{}", peer.port()), 0, "nothing to do"),
        (stranger.node.peer_address().to_string(), 6, "already belongs"),
    ] {
        expect(&node, &format!("join {peer} --yes --wait --timeout 1m"), status, part)?;
    }
    Ok(())
}

#[test]
fn health_shows_its_verdict_when_nodes_are_missing() -> Result<()> {
    let mut world = World::new()?;
    let verdict = "DEGRADED: 1 of 3 nodes have joined the cluster";
    for line in ["health --nodes 3", "health --nodes 3 --wait --timeout 300ms"] {
        let ran = say(&world.node, line, "")?;
        ensure!(ran.status == 7 && ran.out.starts_with(verdict), "{line}: {ran:?}");
    }
    let (status, health) = shown(&world.node, &["health", "--nodes", "3"])?;
    assert_eq!((status, &health["findings"][0]["code"]), (7, &json!("nodes_missing")));

    world.node.terminate()?;
    let absent = Addresses::free(1)?[0].peer;
    let peers = format!("{},{absent}", world.node.peer_address());
    world.node.configure(NodeSettings::default().flag("--peers", &peers));
    world.node.restart()?;
    expect(&world.node, "health", 7, "1 of 2 nodes have joined")
}

#[test]
fn health_with_wait_waits_for_a_node_that_awaits_bootstrap() -> Result<()> {
    let folder = folder()?;
    let node = new_waiting(folder.path(), 1)?;
    let args = ["health", "--wait", "--timeout", "1m"];
    let mut health = begin(node.admin_address(), &args)?;
    let mut progress = String::new();
    if let Some(errors) = &mut health.stderr {
        BufReader::new(errors).read_line(&mut progress)?;
    }
    expect(&node, "bootstrap --yes", 0, "accepted")?;
    let ran = process::finish(health)?;
    ensure!(ran.status == 0 && progress.contains("has no cluster yet"), "{progress}: {ran:?}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_bootstrap_with_wait_succeeds_if_its_node_starts_a_moment_later() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let late = ["sh", "-c", "sleep 1; exec \"$@\"", "sh"];
    let settings = NodeSettings::default().switch("--await-bootstrap").wrapped_in(late);
    let mut node = Node::new(1, &folder.path().join("n1"), Addresses::free(1)?[0], settings);
    node.spawn()?;
    let (status, answer) = shown(&node, &["cluster", "bootstrap", "--yes", "--wait"])?;
    assert_eq!((status, &answer["told"]), (0, &true.into()), "{answer}");
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_that_waits_founds_or_joins_as_it_is_told() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let settings = NodeSettings::default().switch("--await-bootstrap");
    let addresses = Addresses::free(2)?;
    let node =
        |id: i32, at| Node::new(id, &folder.path().join(format!("n{id}")), at, settings.clone());
    let mut first = node(1, addresses[0]);
    let mut second = node(2, addresses[1]);
    waiting(&mut first)?;
    waiting(&mut second)?;

    let (status, error) = shown(&first, &["cluster", "status"])?;
    assert_eq!((status, &error["error"]["code"]), (6, &"no_cluster".into()), "{error}");
    let (status, told) = shown(&first, &["node", "ready"])?;
    assert_eq!((status, &told["state"]), (7, &"starting".into()), "{told}");
    let (status, error) = shown(&first, &["cluster", "bootstrap"])?;
    assert_eq!(status, 2, "nobody agreed: {error}");
    // After a dry run that had sent its request, the node would not accept the next one.
    let (status, plan) = shown(&first, &["cluster", "bootstrap", "--yes", "--dry-run"])?;
    assert_eq!(status, 0, "{plan}");
    let (status, told) = shown(&first, &["cluster", "bootstrap", "--yes", "--wait"])?;
    assert_eq!((status, &told["told"]), (0, &true.into()), "{told}");
    let (status, again) = shown(&first, &["cluster", "bootstrap", "--yes"])?;
    assert_eq!((status, &again["told"], &again["cluster"]), (0, &false.into(), &told["cluster"]));

    let peer = first.peer_address().to_string();
    let (status, plan) = shown(&second, &["cluster", "join", &peer, "--yes", "--dry-run"])?;
    assert_eq!(status, 0, "{plan}");
    let (status, joined) = shown(&second, &["cluster", "join", &peer, "--yes", "--wait"])?;
    assert_eq!((status, &joined["cluster"]), (0, &told["cluster"]), "{joined}");
    assert_eq!(joined["told"], true, "the dry run has sent its request: {joined}");
    let (_, list) = shown(&first, &["node", "list"])?;
    assert_eq!(list["items"].as_array().map(Vec::len), Some(2), "{list}");

    // A folder that belongs to a cluster waits for nobody.
    second.kill()?;
    second.restart()?;
    Ok(())
}
