//! The stop gate as a lock, and the ways out of it.

use std::{
    io,
    net::{SocketAddr, TcpListener, TcpStream},
    process::Child,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use anyhow::{Result, ensure};
use walrus_testing::{
    process,
    wait::{eventually, until},
};
use walrus_tests::{Cluster, Node, NodeSettings, folder, left_out, released};

use crate::tool::{World, begin, done, expect, run, until_said};

/// Starts what a stop hook runs.
fn hook(cluster: &Cluster, id: i32) -> Result<Child> {
    begin(cluster.node(id).admin_address(), &["node", "may-stop", "--wait", "--timeout", "2m"])
}

/// Waits until one of the hooks has a yes, and returns its node.
fn next_yes(hooks: &mut Vec<(i32, Child)>) -> Result<i32> {
    let mut ended = None;
    until("a hook ends", || {
        ended = hooks.iter_mut().position(|(_, hook)| !matches!(hook.try_wait(), Ok(None)));
        ended.is_some()
    })?;
    let (id, hook) = hooks.remove(ended.expect("one has ended"));
    process::finish(hook)?.text()?;
    Ok(id)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn of_three_nodes_that_ask_at_once_one_stops_at_a_time() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    let mut hooks = Vec::new();
    for id in 1..=3 {
        hooks.push((id, hook(&cluster, id)?));
    }
    while !hooks.is_empty() {
        let id = next_yes(&mut hooks)?;
        for (other, _) in &hooks {
            let other = cluster.node(*other);
            until_said(other, "cluster health", &format!("n{} waits before it stops", other.id()))?;
            expect(other, "node may-stop", 7, "needs this node")?;
            let why = format!("n{id} has the stop lock");
            until("the log says why the node waits", || other.log().contains(&why))?;
        }
        cluster.node_mut(id).terminate()?;
        for (other, _) in &hooks {
            expect(cluster.node(*other), "node may-stop", 7, "needs this node")?;
        }
        cluster.node_mut(id).restart()?;
    }
    until_said(cluster.node(1), "event list", "the node has given the stop lock back")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_rolling_restart_and_a_hook_share_the_lock_and_commands_override_it() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    let [first, second, third] = [1, 2, 3].map(|id| cluster.node(id));
    process::finish(hook(&cluster, 1)?)?.text()?;
    until_said(second, "cluster health", "n1 has the stop lock")?;
    expect(second, "impact 2", 7, "n1 has the stop lock")?;
    for node in ["1", "2"] {
        let line = ["cluster", "restart", node, "--yes", "--timeout=2s", "--exec", "echo {node}"];
        let restart = run(third.admin_address(), &line, b"")?;
        ensure!(restart.status == 6 && restart.err.contains("stop lock"), "{restart:?}");
        ensure!(!restart.err.contains("restarting"), "{restart:?}");
    }

    expect(third, "node release 2 --confirm=2", 6, "does not wait")?;
    let waiting = hook(&cluster, 2)?;
    until_said(third, "cluster health", "n2 waits before it stops")?;
    expect(third, "node release 2 --dry-run", 0, "quorum would have 1 of 3")?;
    done(third, "node release 2 --confirm=2")?;
    process::finish(waiting)?.text()?;

    done(third, "node unlock 1 --yes")?;
    eventually("the lock of n2", || expect(third, "impact 3", 7, "n2 has the stop lock"))?;
    done(third, "node unlock 2 --yes")?;
    done(third, "node may-stop")?;
    expect(first, "node may-stop", 7, "needs this node")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_removal_of_a_lost_node_does_not_let_the_two_others_stop() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    cluster.node_mut(3).kill()?;
    eventually("the removal", || done(cluster.node(1), "node remove 3 --confirm=3 --wait"))?;
    for id in [1, 2] {
        expect(cluster.node(id), "node may-stop", 7, "needs this node")?;
    }
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn the_nodes_of_a_cluster_of_two_take_turns() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 2, &NodeSettings::default())?;
    process::finish(hook(&cluster, 1)?)?.text()?;
    expect(cluster.node(2), "node may-stop", 7, "needs this node")?;
    done(cluster.node(2), "node unlock 1 --yes")?;
    process::finish(hook(&cluster, 2)?)?.text()?;
    Ok(())
}

/// Passes connections on to `to`, as the service of a pod does, until `is_deleted`.
fn serve(service: TcpListener, to: SocketAddr, is_deleted: &AtomicBool) -> io::Result<()> {
    for client in service.incoming() {
        if is_deleted.load(Ordering::Acquire) {
            break;
        }
        let client = client?;
        let node = TcpStream::connect(to)?;
        for (mut from, mut to) in [(client.try_clone()?, node.try_clone()?), (node, client)] {
            thread::spawn(move || io::copy(&mut from, &mut to));
        }
    }
    drop(service);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_needed_node_stops_only_when_an_address_that_has_led_to_it_is_gone() -> Result<()> {
    let folder = folder()?;
    let service = TcpListener::bind("127.0.0.1:0")?;
    let address = service.local_addr()?;
    // The address of the second node leads to the first one, as a wrong setting would.
    let settings = NodeSettings::default().env("WALRUS_NODE_GATE_ADDRESS", address);
    let mut cluster = Cluster::start(folder.path(), 3, &settings)?;
    let is_deleted = Arc::new(AtomicBool::new(false));
    thread::spawn({
        let is_deleted = Arc::clone(&is_deleted);
        let to = cluster.node(1).peer_address();
        move || serve(service, to, &is_deleted)
    });
    cluster.wait_until_all_vote()?;
    cluster.node_mut(3).kill()?;
    let mut hooks = vec![(1, hook(&cluster, 1)?), (2, hook(&cluster, 2)?)];
    expect(cluster.node(1), "node may-stop --wait --timeout 15s", 8, "needs this node")?;

    is_deleted.store(true, Ordering::Release);
    ensure!(next_yes(&mut hooks)? == 1);
    ensure!(cluster.node(1).log().contains("node.gate-address no longer leads to it"));
    expect(cluster.node(2), "node may-stop", 7, "needs this node")?;
    done(cluster.node(2), "node release 2 --confirm=2")?;
    ensure!(next_yes(&mut hooks)? == 2);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn only_a_node_without_the_gate_is_called_too_old() -> Result<()> {
    let new = World::new()?;
    let unknown = run(new.node.admin_address(), &["node", "unlock", "9", "--yes"], b"")?;
    ensure!(unknown.status == 3 && !unknown.err.contains("too old"), "{unknown:?}");

    let folder = folder()?;
    let Some(program) = released::walrusd(folder.path())? else {
        return left_out::cannot_run("the released walrusd does not run on this machine");
    };
    let settings = NodeSettings::default().walrusd(Some(program));
    let old = Node::start(&folder.path().join("data"), settings)?;
    expect(&old, "node unlock 1 --yes", 3, "the node is too old for this command")
}
