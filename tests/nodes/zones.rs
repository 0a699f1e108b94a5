//! A zone that was away gets its share of everything back, and nothing of it is copied meanwhile.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use walrus_testing::wait::until;
use walrus_tests::{
    Cluster, NodeSettings, folder,
    load::{Load, PARTITIONS},
};

fn get(cluster: &Cluster, path: &str) -> Value {
    cluster.node(1).admin().document(path).unwrap_or_default()
}

/// For each segment whether it is open, and whether node 4 is a replica.
fn segments(cluster: &Cluster) -> Vec<(bool, bool)> {
    let chain = |index| get(cluster, &format!("/v1/topics/zones/partitions/{index}/segments"));
    let items = (0..PARTITIONS).filter_map(|index| chain(index)["items"].as_array().cloned());
    let has_four =
        |segment: &Value| segment["members"].as_array().is_some_and(|all| all.contains(&4.into()));
    items.flatten().map(|segment| (segment["open"] == true, has_four(&segment))).collect()
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_zone_that_returns_has_a_replica_of_every_segment_again() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::with("repair: { delay-ms: 1s }\n");
    let mut cluster = Cluster::start_each(folder.path(), 4, |id| {
        let rack = if id == 4 {
            "c"
        } else if id == 3 {
            "b"
        } else {
            "a"
        };
        settings.clone().flag("--rack", rack)
    })?;
    let is_ok = |cluster: &Cluster| get(cluster, "/v1/cluster/health")["verdict"] == "ok";
    until("a voter in each zone", || is_ok(&cluster))?;
    ensure!(get(&cluster, "/v1/cluster")["group"]["voters"] == 3);
    let load = Load::with_rate(&cluster.client(), "zones", 3, 200)?;
    let roll = |cluster: &Cluster| {
        load.goes_on("before a roll")?;
        cluster.ctl(&["rollover", "zones", "--yes", "--wait"])
    };
    roll(&cluster)?;
    cluster.node_mut(4).kill()?;
    until("open segments in the other zones", || {
        segments(&cluster).iter().filter(|segment| **segment == (true, false)).count() == PARTITIONS
    })?;
    roll(&cluster)?;
    let during = segments(&cluster);
    let count = |which| during.iter().filter(|segment| **segment == which).count();
    ensure!(count((false, true)) >= PARTITIONS, "the lost zone was copied: {during:?}");
    ensure!(count((false, false)) >= PARTITIONS, "{during:?}");

    cluster.node_mut(4).restart()?;
    until("replicas in zone c", || {
        is_ok(&cluster) && segments(&cluster).iter().all(|segment| segment.1)
    })
    .with_context(|| get(&cluster, "/v1/cluster/health")["findings"].to_string())?;
    cluster.node_mut(1).kill()?;
    cluster.node_mut(2).kill()?;
    load.goes_on("without zone a")?;
    load.verify(&cluster.node(4).cluster()).map(drop)
}
