//! `cluster.replace-lost-disk`: an empty node takes the place of the one that had its id, or waits.

use std::fs;

use anyhow::{Context as _, Result, ensure};
use walrus_testing::wait::eventually;
use walrus_tests::{
    Addresses, Cluster, Node, NodeSettings,
    files::sealed,
    folder, left_out,
    load::{self, Load},
    released,
};

const REPLACES: &str = "cluster: {replace-lost-disk: true}";

fn rolling() -> NodeSettings {
    NodeSettings::default().env("WALRUS_MAX_SEGMENT_ENTRIES", 100)
}

/// Kills the nodes together, and starts them with empty directories. The old ones are kept for
/// [`find_disk`].
fn lose_disks(cluster: &mut Cluster, ids: &[i32]) -> Result<()> {
    cluster.kill(ids.iter().copied())?;
    for &id in ids {
        let node = cluster.node_mut(id);
        fs::rename(node.data_dir(), node.data_dir().with_extension("lost"))?;
        node.edit_settings(REPLACES)?;
        node.spawn()?;
    }
    Ok(())
}

/// Starts a node with its old directory, which the cluster accepts only if it has not removed it.
fn find_disk(node: &mut Node) -> Result<()> {
    node.kill()?;
    fs::remove_dir_all(node.data_dir())?;
    fs::rename(node.data_dir().with_extension("lost"), node.data_dir())?;
    node.restart()
}

/// Waits until the node is alive and not ready, and gives this reason there and in its log.
fn waits(node: &Node, because: &str) -> Result<()> {
    let waiting = eventually(because, || {
        let ready = node.admin().get("/readyz")?;
        ensure!(ready.status == 503 && ready.body.contains(because), "{ready:?}");
        ensure!(node.admin().get("/healthz")?.status == 200, "it is not alive");
        ensure!(node.log().contains(because), "the log lacks the reason");
        Ok(())
    });
    waiting.with_context(|| node.last_words())
}

fn removals(cluster: &Cluster, through: i32) -> Result<usize> {
    let list = cluster.node(through).admin().document("/v1/operations")?;
    let items = list["items"].as_array().context("a list")?;
    Ok(items.iter().filter(|operation| operation["verb"] == "remove").count())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn the_first_of_three_comes_back_empty_and_gets_its_vote_and_its_copies_again() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &rolling())?;
    let id = cluster.shown_by(2)?.id;
    let load = Load::with_rate(&cluster.client(), "t", 3, 500)?;
    load.until_more(1_500)?;
    ensure!(!sealed(&cluster, 1).is_empty(), "there is nothing to copy");

    lose_disks(&mut cluster, &[1])?;
    // It is killed once more, in the middle of its replacement.
    eventually("the removal", || {
        ensure!(removals(&cluster, 2)? > 0, "{}", cluster.node(1).last_words());
        Ok(())
    })?;
    cluster.node_mut(1).kill()?;
    cluster.node_mut(1).restart()?;
    cluster.wait_until_all_vote()?;
    load.goes_on("after the replacement")?;
    let (history, topics) = load.stop()?;
    cluster.ctl(&["cluster", "health", "--wait", "--nodes", "3", "--timeout", "1m"])?;
    let copies = cluster.node(2).admin().document("/v1/cluster")?;
    ensure!(copies["segments"]["below_target"] == 0, "{copies}");
    ensure!(cluster.shown_by(1)?.id == id && removals(&cluster, 2)? == 1);
    let events = cluster.node(2).ctl(&["event", "list", "--kind", "operation"])?.text()?;
    ensure!(events.contains("cluster.replace-lost-disk: n1 has started with an empty"), "{events}");

    // The fence of another node needs the vote of the new one.
    cluster.node_mut(2).kill()?;
    cluster.node(1).admin().until_contains("/v1/nodes", "\"fenced\"")?;
    cluster
        .node(1)
        .admin()
        .until_document("/v1/cluster", |all| all["segments"]["leaderless"] == 0)?;
    load::read(&cluster.node(1).cluster(), &topics, &history).map(drop)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_waits_while_its_old_disk_has_the_only_copy() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &rolling())?;
    let load = Load::with_rate(&cluster.client(), "single", 1, 500)?;
    load.until_more(500)?;
    let (history, topics) = load.stop()?;
    lose_disks(&mut cluster, &[2])?;
    waits(cluster.node(2), "has the only replica")?;
    ensure!(removals(&cluster, 1)? == 0);
    find_disk(cluster.node_mut(2))?;
    load::read(&cluster.client(), &topics, &history)?;

    // Without that topic nothing depends on the disk, and the waiting node notices it by itself.
    lose_disks(&mut cluster, &[2])?;
    waits(cluster.node(2), "has the only replica")?;
    cluster.ctl(&["topic", "delete", "single", "--yes"])?;
    cluster.node_mut(2).wait_ready()
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn two_empty_nodes_of_three_wait_until_the_quorum_is_back() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &rolling())?;
    let id = cluster.shown_by(3)?.id;
    lose_disks(&mut cluster, &[1, 2])?;
    for empty in [1, 2] {
        waits(cluster.node(empty), "quorum")?;
    }
    find_disk(cluster.node_mut(2))?;
    cluster.node_mut(1).wait_ready()?;
    ensure!(cluster.shown_by(1)?.id == id && removals(&cluster, 3)? == 1);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn two_empty_nodes_of_five_are_both_replaced() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 5, &rolling())?;
    let load = Load::with_rate(&cluster.client(), "t", 5, 500)?;
    load.until_more(1_000)?;
    let (history, topics) = load.stop()?;
    lose_disks(&mut cluster, &[1, 2])?;
    for id in [1, 2] {
        cluster.node_mut(id).wait_ready()?;
    }
    cluster.wait_until_all_vote()?;
    load::read(&cluster.client(), &topics, &history).map(drop)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn founders_that_are_all_empty_create_no_cluster_while_a_later_node_runs() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &rolling())?;
    let later = cluster.join(folder.path(), 1, &rolling())?;
    let id = cluster.shown_by(later)?.id;
    lose_disks(&mut cluster, &[1, 2, 3])?;
    waits(cluster.node(1), &format!("n{later} of cluster {id} connects to this address"))
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn empty_nodes_with_the_setting_still_create_a_cluster() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::with(REPLACES))?;
    ensure!(removals(&cluster, 1)? == 0);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_second_node_with_the_same_id_replaces_neither_a_running_nor_a_restarting_one() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &rolling())?;
    let settings = NodeSettings::with(REPLACES).flag("--join", cluster.node(1).peer_address());
    let addresses = Addresses::free(1)?.remove(0);
    let mut twin = Node::new(3, &folder.path().join("twin"), addresses, settings);
    twin.spawn()?;
    waits(&twin, "n3 still counts as running")?;
    cluster.node_mut(3).kill()?;
    waits(&twin, "n3 may only be restarting")?;
    cluster.node_mut(3).restart()?;
    ensure!(removals(&cluster, 1)? == 0);
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn among_older_nodes_an_empty_node_waits_and_names_the_command() -> Result<()> {
    let folder = folder()?;
    let Some(old) = released::walrusd(folder.path())? else {
        return left_out::cannot_run("the released walrusd does not run on this machine");
    };
    let settings = NodeSettings::default().walrusd(Some(old));
    let mut cluster = Cluster::start(folder.path(), 3, &settings)?;
    cluster.node_mut(3).becomes(None);
    lose_disks(&mut cluster, &[3])?;
    waits(cluster.node(3), "too old to replace a lost disk; next: walrusctl node remove 3")
}
