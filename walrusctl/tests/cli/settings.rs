//! Settings in the metadata, beside those in the files of nodes.

use anyhow::{Result, ensure};
use walrus_testing::{process, wait::until};
use walrus_tests::{Cluster, Node, NodeSettings, folder, raw::RawClient};
use walrus_wire::kafka_protocol::{
    messages::{
        ConsumerGroupHeartbeatRequest, GroupId, IncrementalAlterConfigsRequest, TopicName,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
    protocol::StrBytes,
};

use crate::tool::{World, done, expect, say, until_said, walrusctl};

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_shorter_retention_of_one_node_deletes_nothing_until_the_cluster_has_it() -> Result<()> {
    let folder = folder()?;
    let usual = NodeSettings::with("segments: {check-ms: 100}");
    let cluster = Cluster::start_each(folder.path(), 3, |id| {
        usual.clone().env("WALRUS_RETENTION_BYTES", if id == 3 { 0 } else { -1 })
    })?;
    let node = cluster.node(1);
    done(node, "topic create a --partitions 3")?;
    // When this one is empty, retention has run on every node.
    done(node, "topic create witness --partitions 3 --set retention.ms=1s")?;
    for place in ["a/0", "a/1", "a/2", "witness/0", "witness/1", "witness/2"] {
        say(node, &format!("produce {place}"), "x\n")?.text()?;
    }
    let is_empty =
        |topic| done(node, &format!("consume {topic}")).is_ok_and(|read| read.is_empty());
    until("retention", || is_empty("witness"))?;
    assert_eq!(done(node, "consume a")?, "x\nx\nx\n");
    until_said(node, "cluster health", "topics.retention-bytes is -1 on n1, n2 and 0 on n3")?;
    expect(node, "config get log.retention.bytes --node 3", 0, "other-node")?;
    expect(node, "config set topics.retention-bytes=0 --yes", 0, "a: deletes 3 records")?;
    until("retention", || is_empty("a"))?;
    until_said(node, "config get topics.retention-bytes", "cluster  n1,n2,n3")?;
    ensure!(!say(node, "cluster health", "")?.text()?.contains("retention"));
    Ok(())
}

#[test]
fn a_cluster_has_the_name_of_its_metadata_or_else_that_of_its_nodes() -> Result<()> {
    let folder = folder()?;
    let settings = NodeSettings::default().env("WALRUS_CLUSTER_NAME", "Shop EU");
    let node = &Node::start(&folder.path().join("data"), settings)?;
    expect(node, "cluster status", 0, "name        Shop EU\n")?;
    done(node, "config set cluster.name=prod --yes")?;
    until_said(node, "cluster status", "name        prod\n")?;
    expect(node, &format!("config set cluster.name={} --yes", "x".repeat(65)), 6, "up to 64")?;
    done(node, "config unset cluster.name --yes")?;
    until_said(node, "cluster status", "name        Shop EU\n")
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_setting_applies_at_once_or_says_what_it_needs() -> Result<()> {
    let folder = folder()?;
    let node = &mut Node::start(
        &folder.path().join("data"),
        NodeSettings::with("topics: {partitions: 2}"),
    )?;
    say(node, "produce old/0", "x\n")?.text()?;
    done(
        node,
        "config set topics.partitions=5 segments.entries-max=1 message.max.bytes=1KiB --yes",
    )?;
    until_said(node, "segment chain old/0", "entries")?;
    ensure!(say(node, "produce old", &"x".repeat(2_000))?.status == 1);
    node.edit_settings("failover: {lease-ms: 2s}")?;
    for (line, status, part) in [
        ("topic create a", 0, "partitions 5"),
        ("config unset topics.partitions --yes", 0, "5 -> not set"),
        ("topic create b", 0, "partitions 2"),
        ("config get failover.lease-ms", 0, "NEEDED"),
        ("config set failover.lease-ms=2s --yes", 6, "restart it"),
        ("config set topics.partitions=3 --node 1 --yes", 6, "equal on all nodes"),
        ("config set topics.partitions=0 --yes", 6, "1 to 10000"),
        ("config unset topics.partition --yes", 6, "did you mean topics.partitions"),
        ("config set walrus.version=9 --yes", 6, "not a setting"),
        ("config set groups.consumer-heartbeat-ms=50s --yes", 6, "not below"),
        ("config set consumer.heartbeat.interval.ms=50s --group g --yes", 6, "must be below"),
        ("config set topics.partitions=3", 2, "--yes"),
    ] {
        expect(node, line, status, part)?;
    }
    Ok(())
}

#[test]
fn kafka_s_configs_of_brokers_loggers_and_groups_are_settings() -> Result<()> {
    let world = World::with("groups: {offsets-partitions: 1}")?;
    let node = &world.node;
    let text = StrBytes::from_static_str;
    let mut client = RawClient::connect(node.client_address())?;
    for (kind, of, name, value, key, shown) in [
        (4, "", "log.retention.ms", "77000", "topics.retention-ms", "77000"),
        (8, "1", "walrus_frontend", "DEBUG", "log.filter", "walrus_frontend=debug"),
        (
            32,
            "g",
            "consumer.heartbeat.interval.ms",
            "7000",
            "consumer.heartbeat.interval.ms --group g",
            "7000",
        ),
    ] {
        let config = AlterableConfig::default().with_name(text(name)).with_value(Some(text(value)));
        let resource = AlterConfigsResource::default()
            .with_resource_type(kind)
            .with_resource_name(text(of))
            .with_configs(vec![config]);
        let response = client
            .ask(1, &IncrementalAlterConfigsRequest::default().with_resources(vec![resource]))?;
        ensure!(response.responses[0].error_code == 0, "{response:?}");
        expect(node, &format!("config get {key}"), 0, shown)?;
    }
    say(node, "produce a", "x\n")?.text()?;
    done(node, "consume a --group other")?;
    expect(node, "topic describe a --all-configs", 0, "77000")?;
    until("a debug line", || node.log().contains("DEBUG"))?;
    for (group, interval_ms) in [("g", 7_000), ("h", 5_000)] {
        let request = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(GroupId(text(group)))
            .with_member_id(text("m"))
            .with_rebalance_timeout_ms(1_000)
            .with_subscribed_topic_names(Some(vec![TopicName(text("a"))]))
            .with_topic_partitions(Some(Vec::new()));
        assert_eq!(client.ask(1, &request)?.heartbeat_interval_ms, interval_ms);
    }
    Ok(())
}

#[test]
fn a_context_that_was_added_is_used() -> Result<()> {
    let world = World::new()?;
    let folder = folder()?;
    let file = folder.path().join("new/config.toml");
    let add = format!("context add a.\"b --production --config {}", file.display());
    done(&world.node, &add)?;
    expect(&world.node, &add, 6, "exists already")?;
    let shown =
        process::run(walrusctl().env_clear().args(["context", "show", "--config"]).arg(file))?;
    ensure!(
        shown.out.contains(&format!("a.\"b  {}  yes", world.node.admin_address())),
        "{shown:?}"
    );
    Ok(())
}
