//! The gate before a node stops, the rolling restart behind it, and commands while nodes are away.

use std::{fs, time::Duration};

use anyhow::{Result, ensure};
use walrus_testing::{process, wait::until};
use walrus_tests::{Addresses, Cluster, Node, NodeSettings, folder, load::Load};

use crate::tool::{World, begin, done, expect, run, until_said};

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn nodes_restart_one_by_one_and_none_while_another_is_down() -> Result<()> {
    let folder = folder()?;
    let usual = NodeSettings::default();
    let mut cluster = Cluster::start_each(folder.path(), 3, |id| usual.clone().flag("--rack", id))?;
    cluster.wait_until_all_vote()?;
    let load = Load::start(&cluster, "orders", 3)?;
    let asked = folder.path().join("asked");
    let admin = cluster.node(1).admin_address();
    let exec = format!("echo {{node}} >> '{}'", asked.display());
    let line = |exec| ["cluster", "restart", "--yes", "--timeout", "1m", "--exec", exec];
    let controller = cluster.controller()?;
    let mut order = Vec::new();
    let mut command = begin(admin, &line(&exec))?;
    while command.try_wait()?.is_none() {
        std::thread::sleep(Duration::from_millis(50));
        let all = fs::read_to_string(&asked).unwrap_or_default();
        let Some(id) = all.lines().nth(order.len()) else { continue };
        let node = cluster.node_mut(id.parse()?);
        node.terminate()?;
        ensure!(fs::read_to_string(&asked)? == all, "it went on while n{id} was down");
        node.restart()?;
        order.push(node.id());
    }
    process::finish(command)?.text()?;
    ensure!(order.len() == 3 && order[2] == controller, "{order:?}");
    load.verify(&cluster.client())?;

    let planned = run(admin, &["cluster", "restart", "-n", "--exec", "secret {node}"], b"")?;
    ensure!(planned.err.contains("secret") && !planned.out.contains("secret"), "{planned:?}");
    let failed = run(admin, &line("false {node}"), b"")?;
    ensure!(failed.status == 1 && failed.err.matches("restarting").count() == 1, "{failed:?}");
    until_said(cluster.node(1), "impact --rack 2", "SAFE to stop n2")?;
    expect(cluster.node(1), "impact 2 3", 7, "quorum would have 1 of 3")?;
    expect(cluster.node(1), "impact 9", 3, "n9")?;
    done(cluster.node(1), "topic create strict --set min.insync.replicas=3")?;
    expect(cluster.node(1), "impact 2", 7, "min.insync.replicas: strict/0")?;
    done(cluster.node(1), "topic delete strict --yes")?;
    let down = if cluster.controller()? == 2 { 3 } else { 2 };
    cluster.node_mut(down).kill()?;
    expect(cluster.node(1), "impact 1", 7, "is down already")?;
    expect(cluster.node(1), "node may-stop", 7, "needs this node")?;
    let refused = run(admin, &line(&exec), b"")?;
    ensure!(refused.status == 6 && fs::read_to_string(&asked)?.lines().count() == 3, "{refused:?}");
    Ok(())
}

#[test]
fn an_endpoint_that_hangs_is_passed_over() -> Result<()> {
    let hung = World::new()?;
    let other = World::new()?;
    hung.node.freeze()?;
    let next = other.node.admin_address().to_string();
    let mut command = begin(
        hung.node.admin_address(),
        &["--endpoint", &next, "--answer-timeout", "1h", "node", "list"],
    )?;
    let ended = process::ended(&mut command);
    hung.node.thaw()?;
    ended?;
    ensure!(process::finish(command)?.text()?.contains(&next));
    Ok(())
}

#[test]
fn a_join_with_a_wrong_address_can_be_corrected() -> Result<()> {
    let first = World::new()?;
    let folder = folder()?;
    let waits = NodeSettings::with("cluster: {await-bootstrap: true}");
    let mut node = Node::new(2, &folder.path().join("data"), Addresses::free(1)?.remove(0), waits);
    node.spawn()?;
    until("a node that waits", || node.log().contains("waiting for walrusctl"))?;
    expect(
        &node,
        &format!("join {} --yes --wait --timeout 1s", first.node.admin_address()),
        8,
        "peer port",
    )?;
    expect(
        &node,
        &format!("join {} --yes --wait --timeout 1m", first.node.peer_address()),
        0,
        "serves clients",
    )
}
