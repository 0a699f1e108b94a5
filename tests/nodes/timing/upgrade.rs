//! A cluster of released nodes becomes one of this version, node by node and under load, and can go
//! back until the upgrade is finished.

use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use serde_json::Value;
use walrus_testing::{http::Response, wait::until};
use walrus_tests::{
    Addresses, Cluster, Node, NodeSettings, folder, left_out,
    load::{Load, whole},
    released,
};

const NODES: usize = 3;
const TOPIC: &str = "upgraded";

/// The cluster of one test, and the released program.
struct World {
    cluster: Cluster,
    released: PathBuf,
    load: Load,
}

impl World {
    /// Three released nodes under load; `None` where they cannot run.
    fn begin(folder: &Path) -> Result<Option<Self>> {
        let Some(released) = released::walrusd(folder)? else {
            left_out::cannot_run("the released walrusd does not run on this machine")?;
            return Ok(None);
        };
        let settings = NodeSettings::default().walrusd(Some(released.clone()));
        // Rolls, retention and snapshots happen in each mixture of versions.
        let settings =
            settings.env("WALRUS_MAX_SEGMENT_BYTES", 256 << 10).env("WALRUS_MONITOR_CHECK_MS", 50);
        let cluster = Cluster::start(folder, NODES, &settings)?;
        let load = Load::start(&cluster, TOPIC, 3)?;
        load.until_more(2_000)?;
        Ok(Some(Self { cluster, released, load }))
    }

    /// Replaces the program of a node, and waits until it has all and the load continues.
    fn replace(&mut self, id: i32, released: bool) -> Result<()> {
        let node = self.cluster.node_mut(id);
        ensure!(node.terminate()?.success(), "node {id} did not stop in order:\n{}", node.log());
        node.becomes(released.then(|| self.released.clone()));
        node.restart()?;
        whole(&self.cluster, TOPIC, NODES)?;
        let took = self.load.goes_on(&format!("with another version of node {id}"))?;
        println!("node {id} is {}; acks after {took:?}", if released { "released" } else { "new" });
        Ok(())
    }

    /// What node `id` says of the levels.
    fn features(&self, id: i32) -> Result<Value> {
        self.cluster.node(id).admin().document("/v1/cluster/features")
    }

    /// Asks for the end of the upgrade.
    fn finish(&self, id: i32) -> Result<Response> {
        self.cluster.node(id).admin().post("/v1/cluster/upgrade/finish", "{}")
    }
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_cluster_is_upgraded_node_by_node_goes_back_and_is_finished_without_a_lost_record() -> Result<()>
{
    let folder = folder()?;
    let Some(mut world) = World::begin(folder.path())? else { return Ok(()) };
    for released in [false, true, false] {
        for id in [2, 3, 1] {
            world.replace(id, released)?;
            if released || id == 1 {
                continue;
            }
            // A node that was not replaced yet is named, and nothing changes.
            let Response { status, body: why, .. } = world.finish(2)?;
            ensure!(status == 409 && why.contains("n1 runs"), "{status} {why}");
        }
    }
    let before = world.features(1)?;
    ensure!(before["finalized"] == 1 && before["newest"] == 5, "{before}");
    ensure!(before["missing"] == Value::Array(vec![]), "{before}");

    // A node that goes back would ignore it.
    let setting = ["config", "set", "topics.retention-ms=30d", "--yes"];
    ensure!(
        world.cluster.ctl(&setting).is_err_and(|why| why.to_string().contains("finished upgrade"))
    );
    let register =
        r#"{"method":"POST","path":"/subjects/s/versions","body":"{\"schema\":\"[]\"}"}"#;
    let refusal = world.cluster.node(1).admin().post("/v1/schemas", register)?.body;
    ensure!(refusal.contains("upgrade"), "{refusal}");
    let worker = world.cluster.ctl(&["consume", TOPIC, "--queue", "g"]);
    ensure!(worker.is_err_and(|why| why.to_string().contains("upgrade finish")));
    let finished = world.finish(3)?;
    ensure!(finished.status == 200, "{finished:?}");
    for id in world.cluster.ids() {
        until("the new level at every node", || {
            world.features(id).is_ok_and(|found| found["finalized"] == 5)
        })?;
    }
    world.cluster.ctl(&setting)?;
    world.load.goes_on("at the new level")?;
    released_nodes_are_refused(&mut world, folder.path())?;

    let World { cluster, load, .. } = world;
    let verdict = load.verify(&cluster.client())?;
    println!("{verdict:?}");
    ensure!((verdict.refused, verdict.unknown) == (0, 0), "clients saw errors: {verdict:#?}");
    Ok(())
}

/// Neither the directory of a node can be opened by the released version, nor can such a node join.
fn released_nodes_are_refused(world: &mut World, folder: &Path) -> Result<()> {
    let node = world.cluster.node_mut(3);
    ensure!(node.terminate()?.success());
    let logged = node.log().len();
    node.becomes(Some(world.released.clone()));
    node.spawn()?;
    ensure!(!node.ended()?.success(), "the released version opened a folder of level 5");
    let why = node.log().split_off(logged);
    ensure!(why.contains("has format 5") && why.contains("\n  next: "), "{why}");
    node.becomes(None);
    node.restart()?;

    let join = NodeSettings::default().flag("--join", world.cluster.node(1).peer_address());
    let settings = join.walrusd(Some(world.released.clone()));
    let addresses = Addresses::free(1)?.remove(0);
    let mut late = Node::new(4, &folder.join("n4"), addresses, settings);
    late.spawn()?;
    ensure!(!late.ended()?.success(), "a released node joined a cluster of level 5");
    let why = late.log();
    ensure!(why.contains("feature level 5") && why.contains("start n4 with"), "{why}");
    whole(&world.cluster, TOPIC, NODES)?;
    Ok(())
}
