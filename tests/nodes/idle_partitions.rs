//! Partitions that their leader has not loaded while something happens to their replicas.

use anyhow::{Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Cluster, NodeSettings, batches, folder, raw::RawClient};

/// Enough for each node to be a follower of some.
const TOPICS: usize = 9;

#[test]
#[ignore = "kills a node"]
fn a_partition_that_is_first_used_after_the_death_of_its_only_follower_takes_records() -> Result<()>
{
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    let controller = cluster.controller()?;
    let follower = controller % 3 + 1;
    let mut followed = Vec::new();
    for number in 0..TOPICS {
        let topic = format!("idle-{number}");
        cluster.ctl(&["topic", "create", &topic, "--replication-factor", "2"])?;
        let leader = cluster.leader(controller, &topic, 0)?;
        let replicas = cluster.partition_shown_by(controller, &topic, 0)?.replica_nodes;
        if leader != follower && replicas.iter().any(|replica| replica.0 == follower) {
            followed.push((topic, leader));
        }
    }
    ensure!(!followed.is_empty(), "n{follower} follows no partition");

    cluster.kill([follower])?;
    // Metadata responses hide the node earlier, and a batch that comes then would load its partition.
    until("the fence", || cluster.node(controller).log().contains("broker fenced"))?;
    // The batches must arrive before the controller asks for other replicas, so all are sent at once.
    let mut connections = Vec::new();
    for (topic, leader) in &followed {
        let mut connection = RawClient::connect(cluster.node(*leader).client_address())?;
        connection.send(batches::VERSION, &batches::request(topic, "key", Some(b"first"), 0))?;
        connections.push(connection);
    }

    for (topic, _first_leader) in &followed {
        eventually(&format!("a record in {topic}"), || {
            let leader = cluster.leader(controller, topic, 0)?;
            let mut connection = RawClient::connect(cluster.node(leader).client_address())?;
            connection.send(batches::VERSION, &batches::request(topic, "key", Some(b"next"), 0))?;
            let outcome = batches::outcome(&mut connection)?;
            ensure!(outcome.error_code == 0, "{outcome:?}");
            Ok(())
        })?;
    }
    Ok(())
}
