//! Metadata that is many times as large as the ring of its log, and a node that has to catch up.
//!
//! The scene has a cluster of its own, because the checks restore that of the scenario, and a restore
//! of such metadata needs commands that the ring rejects.

use std::{path::Path, rc::Rc, time::Duration};

use walrus_kafka_client::{ConfigChange, ResponseError};
use walrus_machines::DriveFaults;
use walrus_types::chance::Chance;

use super::site::is_ready;
use crate::{
    cluster::{Cluster, repeated},
    node::{DATA, Node},
    operator::act::{Act, eventually},
    outcome::{Failure, Rule},
    run::Run,
    scenario::{ClusterPlan, Topic, scenes::Newcomer},
};

/// These configs have no effect, and take long values.
const KEYS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
/// A command with two such values fits into the smallest ring.
const VALUE_KIB: u64 = 6;
/// The size of the metadata in rings. A leader keeps an eighth of that as log.
const RINGS: u64 = 12;

pub(super) async fn catch_up(
    run: &Rc<Run>,
    act: &Act<'_>,
    seed: u64,
    newcomer: Newcomer,
) -> Result<(), Failure> {
    let Some(ring_kib) = run.cluster.plan.metadata_ring_kib else {
        act.skip("the ring of the metadata has its usual size");
        return Ok(());
    };
    let random = &mut Chance::seeded(seed);
    let plan =
        ClusterPlan { nodes: 3, racks: Vec::new(), bucket: false, ..run.cluster.plan.clone() };
    let cluster = run.add_cluster(plan);
    Box::pin(cluster.set_up(&[])).await?;
    let topics = (RINGS * ring_kib).div_ceil(2 * VALUE_KIB);
    for number in 0..topics {
        let config = KEYS.iter().map(|key| ((*key).to_owned(), long_value(random))).collect();
        let topic = Topic { name: format!("large-{number}"), partitions: 1, replicas: 1, config };
        let create =
            async || repeated(cluster.create(&topic).await, ResponseError::TopicAlreadyExists);
        eventually(run, Rule::OperationsEnd, "a topic with long configs exists", create).await?;
    }
    let mut members = cluster.nodes();
    let away = members.swap_remove(random.index(members.len()));
    let down = if newcomer == Newcomer::Returns { Some(away.kill()) } else { None };
    for _ in 0..random.between(ring_kib, 2 * ring_kib) / VALUE_KIB {
        let topic = format!("large-{}", random.below(topics));
        let change = [ConfigChange { name: KEYS[0].to_owned(), value: Some(long_value(random)) }];
        let alter = async || {
            cluster.kafka().alter_topic(&topic, &change, false).await.map_err(|why| why.to_string())
        };
        eventually(run, Rule::OperationsEnd, "a long config is changed", alter).await?;
    }
    let node = match newcomer {
        Newcomer::Joins => cluster.join(&members[0]),
        Newcomer::Returns => away,
    };
    let drive = node.machine.drive(Path::new(DATA)).expect("a node has a data drive");
    let delay = Duration::from_millis([0, 2, 10][random.index(3)]);
    drive.set_faults(DriveFaults { delay, ..DriveFaults::default() });
    drop(down);
    act.took_effect_on(&node);
    Box::pin(has_caught_up(run, &cluster, &node)).await?;
    drive.set_faults(DriveFaults::default());
    Box::pin(cluster.healthy()).await?;
    for node in cluster.nodes() {
        node.retire();
    }
    Ok(())
}

async fn has_caught_up(run: &Run, cluster: &Cluster, node: &Node) -> Result<(), Failure> {
    let attempt = async || {
        let newest = cluster.metadata().await.ok_or("no node serves")?.applied();
        let own =
            node.inspect(|operator| async move { operator.broker.metadata().applied() }).await;
        if own >= Some(newest) && is_ready(node).await {
            return Ok(());
        }
        Err(format!("it is not ready, or has version {own:?} of {newest}"))
    };
    eventually(run, Rule::Recovery, &format!("{} has caught up", node.name()), attempt).await
}

/// A list of replicas, each as partition and node.
fn long_value(random: &mut Chance) -> String {
    // Each item has 16 bytes with its comma.
    let items = (0..VALUE_KIB * 64).map(|_| {
        format!("{}:{}", random.between(1_000_000, 9_999_999), random.between(1_000_000, 9_999_999))
    });
    items.collect::<Vec<_>>().join(",")
}
