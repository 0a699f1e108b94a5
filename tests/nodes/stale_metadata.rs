//! A node computes a change only from metadata that has every acknowledged change.

use anyhow::{Context as _, Result, ensure};
use walrus_tests::{Cluster, NodeSettings, folder, raw::RawClient};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
        ElectLeadersRequest, IncrementalAlterConfigsRequest, TopicName,
        create_partitions_request::CreatePartitionsTopic,
        create_topics_request::CreatableTopic,
        describe_configs_request::DescribeConfigsResource,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
    protocol::StrBytes,
};

const TOPIC: &str = "orders";
const KEY: &str = "max.message.bytes";
const VALUE: &str = "65536";
const TOPIC_RESOURCE: i8 = 2;
const SET: i8 = 0;
const DELETE: i8 = 1;

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

fn creation() -> CreateTopicsRequest {
    let topic = CreatableTopic::default()
        .with_name(TopicName(text(TOPIC)))
        .with_num_partitions(1)
        .with_replication_factor(-1);
    CreateTopicsRequest::default().with_topics(vec![topic])
}

fn config_change(operation: i8) -> IncrementalAlterConfigsRequest {
    let config = AlterableConfig::default()
        .with_name(text(KEY))
        .with_config_operation(operation)
        .with_value(Some(text(VALUE)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(TOPIC_RESOURCE)
        .with_resource_name(text(TOPIC))
        .with_configs(vec![config]);
    IncrementalAlterConfigsRequest::default().with_resources(vec![resource])
}

/// Connects to a node, and creates the topic through it.
fn client_with_topic(cluster: &Cluster, node: i32) -> Result<RawClient> {
    let mut client = RawClient::connect(cluster.node(node).client_address())?;
    let created = client.ask(7, &creation())?;
    ensure!(created.topics[0].error_code == 0, "{created:?}");
    Ok(client)
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_that_lags_deletes_a_config_that_was_set_through_another_node() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    let controller = cluster.controller()?;
    let lagging = cluster.ids().into_iter().find(|id| *id != controller).context("three nodes")?;
    let mut setter = RawClient::connect(cluster.node(controller).client_address())?;
    let mut deleter = client_with_topic(&cluster, lagging)?;
    let resource = DescribeConfigsResource::default()
        .with_resource_type(TOPIC_RESOURCE)
        .with_resource_name(text(TOPIC))
        .with_configuration_keys(Some(vec![text(KEY)]));
    let describe = DescribeConfigsRequest::default().with_resources(vec![resource]);

    // The node finds the request and the new metadata at the same time, and may take either first.
    for round in 0..5 {
        cluster.node(lagging).freeze()?;
        let set = setter.ask(1, &config_change(SET))?;
        ensure!(set.responses[0].error_code == 0, "{set:?}");
        deleter.send(1, &config_change(DELETE))?;
        cluster.node(lagging).thaw()?;
        let deletion = deleter.answer::<IncrementalAlterConfigsRequest>(1)?;
        ensure!(deletion.responses[0].error_code == 0, "{deletion:?}");

        let shown = deleter.ask(4, &describe)?;
        ensure!(shown.results[0].configs[0].value != Some(text(VALUE)), "round {round}: {shown:?}");
    }
    Ok(())
}

#[test]
#[ignore = "has faults: .ci/full runs it"]
fn a_node_without_a_quorum_does_not_say_that_a_change_is_unnecessary() -> Result<()> {
    const TIMEOUT_MS: i32 = 500;
    let folder = folder()?;
    let mut cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    cluster.wait_until_all_vote()?;
    let mut client = client_with_topic(&cluster, 1)?;
    cluster.kill([2, 3])?;

    let missing = TopicName(text("missing"));
    let delete = DeleteTopicsRequest::default().with_topic_names(vec![missing]);
    let same_count = CreatePartitionsTopic::default()
        .with_name(TopicName(text(TOPIC)))
        .with_count(1)
        .with_assignments(None);
    let grow = CreatePartitionsRequest::default().with_topics(vec![same_count]);
    let elect = ElectLeadersRequest::default().with_topic_partitions(None);
    let codes = [
        client.ask(7, &creation().with_timeout_ms(TIMEOUT_MS))?.topics[0].error_code,
        client.ask(4, &delete.with_timeout_ms(TIMEOUT_MS))?.responses[0].error_code,
        client.ask(3, &grow.with_timeout_ms(TIMEOUT_MS))?.results[0].error_code,
        client.ask(2, &elect.with_timeout_ms(TIMEOUT_MS))?.error_code,
    ];
    ensure!(codes == [ResponseError::RequestTimedOut.code(); 4], "{codes:?}");
    Ok(())
}
