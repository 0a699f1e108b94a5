//! `walrusctl cluster resize`. The nodes of these clusters have the ids from 1 on.

use anyhow::{Context as _, Result};
use walrus_tests::{Cluster, Node, NodeSettings, folder, load::Load};

use crate::tool::{document, done, expect, until_said};

fn operations(node: &Node) -> Result<usize> {
    let list = document(node, &["op", "list", "--all"])?;
    Ok(list["items"].as_array().context("a list")?.len())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_resize_that_is_not_named_or_not_safe_as_a_whole_changes_nothing() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 5, &NodeSettings::default())?;
    let node = cluster.node(1);
    done(node, "topic create orders --replication-factor 3")?;
    for (arguments, status, part) in [
        ("6 --remove 1,9 --yes", 0, "nothing to do"),
        ("4 --yes", 6, "--remove 4,5"),
        ("4 --remove 3,4 --yes", 6, "does not name n5"),
        ("3 --remove 3,4,5 --yes", 6, "fewer than the replication factor of orders (3)"),
        ("0 --remove 1,2,3,4,5 --yes", 6, "no active node would be left"),
        ("4 --remove 4,5", 2, "--yes"),
        ("4 --remove 4,5 --yes --dry-run", 0, "remove n5 for good"),
    ] {
        expect(node, &format!("cluster resize {arguments}"), status, part)?;
    }
    let plan = document(node, &["cluster", "resize", "4", "--remove", "4,5", "--dry-run"])?;
    assert_eq!(plan["leaving"], serde_json::json!([4, 5]), "{plan}");

    cluster.node_mut(2).kill()?;
    let node = cluster.node(1);
    until_said(node, "node list", "fenced")?;
    expect(node, "cluster resize 4 --remove 4,5 --yes", 6, "n2 is to stay, and is down")?;
    assert_eq!(operations(node)?, 0);
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_resize_outlives_its_endpoint_and_the_controller_and_can_be_repeated() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::default().env("WALRUS_MAX_SEGMENT_ENTRIES", 200);
    let cluster = Cluster::start(folder.path(), 5, &settings)?;
    let load = Load::with_rate(&cluster.client(), "orders", 3, 300)?;
    load.until_more(1_500)?;
    done(cluster.node(1), "raft transfer 4 --yes --wait")?;

    let resize = "cluster resize 4 --remove 1,4,5,9 --yes --wait --timeout 1m --reason smaller";
    expect(cluster.node(4), resize, 0, "removed n4, n5; the cluster has n1, n2, n3")?;
    let node = cluster.node(1);
    expect(node, resize, 0, "nothing to do")?;
    until_said(node, "event list --kind operation", "smaller")?;
    done(node, "cluster health --wait --nodes 3 --timeout 1m")?;
    load.verify(&node.cluster()).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_resize_takes_nodes_that_are_down_first_and_follows_a_removal_that_runs() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.node_mut(3).kill()?;
    let node = cluster.node(1);
    until_said(node, "node list", "fenced")?;
    until_said(node, "cluster resize 2 --remove 2,3 --dry-run", "remove n3 for good\n  remove n2")?;
    // Without --wait the last removal is still running when the command is repeated.
    done(node, "cluster resize 2 --remove 2,3 --yes")?;
    done(node, "cluster resize 2 --remove 2,3 --yes --wait --timeout 1m")?;
    expect(node, "cluster resize 2", 0, "nothing to do")
}
