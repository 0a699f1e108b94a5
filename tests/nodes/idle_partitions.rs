//! Partitions that their leader has not loaded while their replicas or configs change.

use anyhow::{Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Cluster, NodeSettings, batches, folder, raw::RawClient};
use walrus_wire::kafka_protocol::{
    messages::{
        IncrementalAlterConfigsRequest,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
    protocol::StrBytes,
};

/// Enough for each node to be a follower of some.
const TOPICS: usize = 9;
const COPY_DISABLE: &str = "remote.log.copy.disable";
const TOPIC_RESOURCE: i8 = 2;

#[test]
#[ignore = "has faults: .ci/full runs it"]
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

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn an_open_segment_from_before_a_restart_is_uploaded_if_its_upload_is_enabled_later() -> Result<()>
{
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 1, &NodeSettings::default())?;
    let bucket = format!("file://{}/bucket", folder.path().display());
    cluster.ctl(&["bucket", "add", &bucket, "--yes"])?;
    cluster.ctl(&["topic", "create", "early"])?;
    cluster.ctl(&["topic", "create", "late", "--set", &format!("{COPY_DISABLE}=true")])?;
    let mut producer = RawClient::connect(cluster.node(1).client_address())?;
    for topic in ["early", "late"] {
        batches::store(&mut producer, &batches::request(topic, "key", Some(b"value"), 0))?;
    }
    cluster.kill([1])?;
    cluster.restart([1])?;
    // This upload shows that the node has checked its partitions once since its start.
    until_uploaded(&cluster, "early")?;

    enable_upload(&cluster, "late")?;
    until_uploaded(&cluster, "late")
}

/// Uses Kafka's request, because the plan of `walrusctl topic alter` would load the partitions.
fn enable_upload(cluster: &Cluster, topic: &'static str) -> Result<()> {
    let config = AlterableConfig::default()
        .with_name(StrBytes::from_static_str(COPY_DISABLE))
        .with_value(Some(StrBytes::from_static_str("false")));
    let resource = AlterConfigsResource::default()
        .with_resource_type(TOPIC_RESOURCE)
        .with_resource_name(StrBytes::from_static_str(topic))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response = RawClient::connect(cluster.node(1).client_address())?.ask(1, &request)?;
    ensure!(response.responses[0].error_code == 0, "{response:?}");
    Ok(())
}

/// Waits until the bucket has a segment of partition 0. The request does not load the partition.
fn until_uploaded(cluster: &Cluster, topic: &str) -> Result<()> {
    let path = format!("/v1/topics/{topic}/partitions/0/segments");
    cluster.node(1).admin().until_document(&path, |chain| {
        let mut segments = chain["items"].as_array().into_iter().flatten();
        segments.any(|segment| segment["in_bucket"] == true)
    })?;
    Ok(())
}
