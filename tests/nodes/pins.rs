//! A placement by hand lasts, and Metadata shows Kafka's tools where the records are.

use std::{collections::BTreeSet, fs, thread::sleep, time::Duration};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{
    Cluster, NodeSettings, folder,
    load::{Load, PARTITIONS, whole},
    raw::RawClient,
};
use walrus_wire::kafka_protocol::{
    messages::{
        AlterPartitionReassignmentsRequest, BrokerId, TopicName,
        alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    },
    protocol::StrBytes,
};

/// Several rounds of the balance.
const BALANCE_ROUNDS: Duration = Duration::from_secs(3);

fn indexes() -> impl Iterator<Item = i32> {
    (0..).take(PARTITIONS)
}

fn reassign(cluster: &Cluster, topic: &str, index: i32, nodes: &[i32]) -> Result<()> {
    let nodes = nodes.iter().copied().map(BrokerId).collect();
    let partition =
        ReassignablePartition::default().with_partition_index(index).with_replicas(Some(nodes));
    let topic = ReassignableTopic::default()
        .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
        .with_partitions(vec![partition]);
    let request = AlterPartitionReassignmentsRequest::default().with_topics(vec![topic]);
    let response =
        RawClient::connect(cluster.running_node()?.client_address())?.ask(0, &request)?;
    ensure!(response.responses[0].partitions[0].error_code == 0, "{response:?}");
    Ok(())
}

/// The leader and the replicas of a partition, as Metadata has them.
fn shown(cluster: &Cluster, topic: &str, index: i32) -> Result<(i32, Vec<i32>)> {
    let shown = cluster.partition_shown_by(cluster.running_node()?.id(), topic, index)?;
    Ok((shown.leader_id.0, shown.replica_nodes.iter().map(|node| node.0).collect()))
}

/// Waits until all partitions are on these nodes, and led by the first.
fn all_on(cluster: &Cluster, topic: &str, nodes: &[i32]) -> Result<()> {
    eventually(&format!("{topic} on {nodes:?}"), || {
        for index in indexes() {
            let shown = shown(cluster, topic, index)?;
            ensure!(shown == (nodes[0], nodes.to_vec()), "{topic}/{index}: {shown:?}");
        }
        Ok(())
    })
}

fn leaders(cluster: &Cluster, topic: &str) -> BTreeSet<i32> {
    indexes().map(|index| shown(cluster, topic, index).map_or(-1, |(leader, _)| leader)).collect()
}

/// The nodes that have any segment of the topic's first partitions.
fn holders(cluster: &Cluster, topic: &str, partitions: usize) -> Result<BTreeSet<i64>> {
    let mut holders = BTreeSet::new();
    for index in 0..partitions {
        let chain = cluster.ctl_json(&["segment", "chain", &format!("{topic}/{index}")])?;
        for segment in chain["items"].as_array().context("no segments")? {
            let members = segment["members"].as_array().context("no replicas")?;
            holders.extend(members.iter().filter_map(serde_json::Value::as_i64));
        }
    }
    Ok(holders)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_reassignment_outlasts_the_balance_and_a_drain_until_its_pin_is_released() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    let load = Load::with_rate(&cluster.client(), "pinned", 2, 100)?;
    load.goes_on("at the start")?;
    for index in indexes() {
        reassign(&cluster, "pinned", index, &[3, 2])?;
    }
    all_on(&cluster, "pinned", &[3, 2])?;
    sleep(BALANCE_ROUNDS);
    ensure!(holders(&cluster, "pinned", PARTITIONS)? == [2, 3].into());
    let pins = cluster.ctl_json(&["segment", "pins"])?;
    ensure!(pins["items"].as_array().map(Vec::len) == Some(PARTITIONS), "{pins}");
    let moved = cluster.node(1).ctl(&["segment", "move-leader", "pinned/0", "2", "--yes"])?;
    ensure!(moved.status != 0 && format!("{moved:?}").contains("segment unpin"), "{moved:?}");

    cluster.ctl(&["node", "drain", "3", "--yes", "--wait"])?;
    all_on(&cluster, "pinned", &[2, 1])?;
    cluster.ctl(&["node", "undrain", "3", "--yes", "--wait"])?;
    all_on(&cluster, "pinned", &[3, 2])?;

    cluster.ctl(&["segment", "unpin", "--all", "--yes"])?;
    until("the balance has moved leaders", || leaders(&cluster, "pinned").len() > 1)?;
    load.verify(&cluster.client()).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_node_that_reassignments_have_emptied_stays_empty_and_loses_its_sealed_segments() -> Result<()>
{
    let folder = folder()?;
    let in_own_rack = |id: i32| NodeSettings::default().flag("--rack", format!("zone-{id}"));
    let mut cluster = Cluster::start_each(folder.path(), 4, in_own_rack)?;
    cluster.wait_until_all_vote()?;
    let record = folder.path().join("record");
    fs::write(&record, "sealed\n")?;
    cluster.ctl(&["topic", "create", "old", "-p", "1", "-r", "3"])?;
    cluster.ctl(&["produce", "old", "--file", &record.to_string_lossy()])?;
    // A new leader takes the place of one replica, which keeps the sealed segment.
    let (_, first) = shown(&cluster, "old", 0)?;
    let outsider = (1..=4).find(|id| !first.contains(id)).context("no fourth node")?;
    let racks = format!("walrus.leader.racks=zone-{outsider}");
    cluster.ctl(&["topic", "alter", "old", "--set", &racks, "--yes"])?;
    let emptied = eventually("a node without the open segment", || {
        let (_, now) = shown(&cluster, "old", 0)?;
        first.iter().copied().find(|id| !now.contains(id)).context("all three are listed")
    })?;
    cluster.ctl(&["config", "set", "balance.enabled=false", "--yes"])?;
    ensure!(holders(&cluster, "old", 1)?.contains(&emptied.into()));

    let load = Load::with_rate(&cluster.client(), "new", 2, 100)?;
    load.goes_on("at the start")?;
    let others: Vec<i32> = first.iter().copied().filter(|id| *id != emptied).collect();
    for index in indexes() {
        reassign(&cluster, "new", index, &others)?;
    }
    cluster.ctl(&["config", "unset", "balance.enabled", "--yes"])?;
    until("the emptied node has nothing", || {
        holders(&cluster, "old", 1).is_ok_and(|all| !all.contains(&emptied.into()))
    })?;
    let pins = cluster.ctl_json(&["segment", "pins"])?;
    ensure!(pins["emptied"] == serde_json::json!([emptied]), "{pins}");
    cluster.node_mut(emptied).kill()?;
    whole(&cluster, "new", 2)?;
    load.verify(&cluster.client()).map(drop)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn leaders_return_to_their_rack_and_a_dead_node_is_missed_until_it_has_its_copies() -> Result<()> {
    let folder = folder()?;
    let in_own_rack = |id: i32| NodeSettings::default().flag("--rack", format!("zone-{id}"));
    let mut cluster = Cluster::start_each(folder.path(), 3, in_own_rack)?;
    cluster.wait_until_all_vote()?;
    let load = Load::with_rate(&cluster.client(), "zoned", 3, 100)?;
    cluster.ctl(&["topic", "alter", "zoned", "--set", "walrus.leader.racks=zone-3", "--yes"])?;
    until("node 3 leads all", || leaders(&cluster, "zoned") == [3].into())?;

    cluster.node_mut(3).kill()?;
    eventually("an open segment without node 3", || {
        cluster.ctl(&["rollover", "zoned/0", "--yes", "--wait"])?;
        let list = cluster.node(1).admin().document("/v1/partitions?topic=zoned")?;
        ensure!(list["items"][0]["members"].as_array().map(Vec::len) == Some(2), "{list}");
        Ok(())
    })?;
    load.goes_on("without node 3")?;
    let missed = cluster.partition_shown_by(1, "zoned", 0)?;
    ensure!(missed.replica_nodes.len() == 3 && missed.isr_nodes.len() == 2, "{missed:?}");
    ensure!(missed.offline_replicas == [BrokerId(3)], "{missed:?}");

    cluster.restart([3])?;
    until("node 3 leads all again", || leaders(&cluster, "zoned") == [3].into())?;
    whole(&cluster, "zoned", 3)?;
    load.verify(&cluster.client()).map(drop)
}
