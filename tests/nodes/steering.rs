//! An operator moves leaders, data and votes, and sets the times of a failover.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    Cluster, NodeSettings, folder,
    load::{self, Load},
};

fn ctl(cluster: &Cluster, line: &str) -> Result<()> {
    cluster.ctl(&line.split(' ').chain(["--wait", "--timeout", "1m"]).collect::<Vec<_>>())
}

fn refused(cluster: &Cluster, line: &str, because: &str) -> Result<()> {
    let why = ctl(cluster, line).err().context("it was not refused")?.to_string();
    ensure!(why.contains(because), "{why}");
    Ok(())
}

fn items(cluster: &Cluster, path: &str) -> Vec<Value> {
    let list = cluster.node(1).admin().document(path).unwrap_or_default();
    list["items"].as_array().cloned().unwrap_or_default()
}

fn holding(cluster: &Cluster, id: usize, what: &str) -> Option<u64> {
    items(cluster, "/v1/nodes").get(id - 1)?["holding"][what].as_u64()
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn leaders_data_and_votes_go_where_an_operator_wants_them() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::default().env("WALRUS_MAX_SEGMENT_ENTRIES", 100);
    let mut cluster = Cluster::start(folder.path(), 4, &settings)?;
    cluster.wait_until_all_vote()?;
    let load = Load::with_rate(&cluster.client(), "t", 3, 500)?;
    load.until_more(2_000)?;

    let open = holding(&cluster, 2, "open");
    ctl(&cluster, "node drain 2 --leaders-only --yes")?;
    ensure!(cluster.node_mut(2).terminate()?.success());
    cluster.node_mut(2).restart()?;
    load.until_more(1_500)?;
    assert_eq!(holding(&cluster, 2, "leads"), Some(0));
    ensure!(open > Some(0) && holding(&cluster, 2, "open") > Some(0), "its replicas have moved");
    refused(&cluster, "segment move-leader t/0 2 --yes", "it is being drained")?;
    ctl(&cluster, "node undrain 2 --yes")?;
    until("leaders on n2", || holding(&cluster, 2, "leads") > Some(0))?;

    let controller = cluster.controller()?;
    let others: Vec<_> = (1..=4).filter(|id| *id != controller).map(|id| id.to_string()).collect();
    refused(&cluster, "raft voters 1 2 2 --yes", "different voters")?;
    ctl(&cluster, &format!("raft voters {} --yes", others.join(",")))?;
    let learners = || {
        let nodes = items(&cluster, "/v1/nodes").into_iter();
        nodes
            .filter(|node| node["raft"]["votes"] == false)
            .map(|node| node["node"].clone())
            .collect::<Vec<_>>()
    };
    until("three voters", || learners() == [controller])?;
    ctl(&cluster, "raft voters --automatic --yes")?;
    until("four voters", || learners().is_empty())?;
    let (history, topics) = load.stop()?;

    let open = items(&cluster, "/v1/topics/t/partitions/0/segments").pop().context("a segment")?;
    let mut replicas = open["members"].as_array().into_iter().flatten();
    let to = replicas.find(|replica| **replica != open["leader"]).context("a follower")?;
    ctl(&cluster, &format!("segment move-leader t/0 {to} --yes"))?;
    until("the new leader", || cluster.leader(1, "t", 0).is_ok_and(|leader| *to == leader))?;
    refused(&cluster, "node relieve 2 1TiB --yes", "other nodes can take")?;
    let sealed = holding(&cluster, 2, "sealed");
    ctl(&cluster, "node relieve 2 200KiB --yes")?;
    until("fewer segments on n2", || holding(&cluster, 2, "sealed") < sealed)?;
    ensure!(holding(&cluster, 2, "sealed") > Some(0), "all its segments have moved");
    load::read(&cluster.client(), &topics, &history).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_that_stops_hands_over_partitions_that_no_client_has_used() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    cluster.ctl(&["topic", "create", "t", "-p", "9", "-r", "3"])?;
    ensure!(cluster.node_mut(3).terminate()?.success());
    until("other leaders", || holding(&cluster, 3, "leads") == Some(0))?;
    ensure!(!cluster.node(1).log().contains("sealing the open segments"), "it needed a failover");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn one_unsafe_seal_takes_all_partitions_of_a_lost_node() -> Result<()> {
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    cluster.ctl(&["topic", "create", "t", "-p", "9", "-r", "1"])?;
    refused(&cluster, "segment unsafe-seal --node 3 --confirm=3", "no partition waits")?;
    cluster.node_mut(3).kill()?;
    let planned = || refused(&cluster, "segment unsafe-seal --node 3", "seals 3 of the 3");
    eventually("a plan that lacks only its confirmation", planned)?;
    ctl(&cluster, "segment unsafe-seal --node 3 --confirm=3")?;
    let is_led = |index| cluster.leader(1, "t", index).is_ok_and(|leader| leader < 3);
    until("leaders", || (0..9).all(is_led)).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_pause_within_a_longer_lease_moves_no_leader() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::with("failover: { lease-ms: 10s, election-timeout-ms: 3s }\n");
    let cluster = Cluster::start(folder.path(), 3, &settings)?;
    cluster.wait_until_all_vote()?;
    let load = Load::with_rate(&cluster.client(), "t", 3, 200)?;
    let controller = cluster.controller()?;
    let epochs = || -> BTreeSet<_> {
        items(&cluster, "/v1/nodes").iter().map(|node| node["incarnation"].as_u64()).collect()
    };
    cluster.node(controller).freeze()?;
    std::thread::sleep(std::time::Duration::from_millis(2_500));
    cluster.node(controller).thaw()?;
    load.goes_on("after the pause")?;
    assert_eq!((cluster.controller()?, epochs()), (controller, [Some(1)].into()));
    load.verify(&cluster.client()).map(drop)
}
