//! Kafka's dynamic broker configs: defaults of topics and limits of connections.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::wait::{eventually, until};
use walrus_tests::{Cluster, Node, NodeSettings, folder, raw::RawClient};
use walrus_wire::kafka_protocol::{
    messages::{
        ApiVersionsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest,
        describe_configs_request::DescribeConfigsResource,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
    protocol::StrBytes,
};

use crate::tool::{World, done, expect, say, until_said};

const QUICK: &str = "segments: {check-ms: 100}\ngroups: {offsets-partitions: 1}\n";

/// Kafka's resource types.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// Kafka's sources of a value.
const OF_BROKER: i8 = 2;
const OF_CLUSTER: i8 = 3;
const OF_FILE: i8 = 4;
const BUILT_IN: i8 = 5;

fn text(given: &str) -> StrBytes {
    StrBytes::from_string(given.to_owned())
}

/// Sets a config of one broker, as `kafka-configs.sh --entity-name` does.
fn set_for_broker(node: &Node, id: i32, name: &str, value: &str) -> Result<()> {
    let config = AlterableConfig::default().with_name(text(name)).with_value(Some(text(value)));
    let resource = AlterConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text(&id.to_string()))
        .with_configs(vec![config]);
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
    let response = RawClient::connect(node.client_address())?.ask(1, &request)?;
    ensure!(response.responses[0].error_code == 0, "{response:?}");
    Ok(())
}

/// Checks the value of a topic config, and the values and sources of its synonyms.
fn check_synonyms(node: &Node, topic: &str, name: &str, expected: &[(&str, i8)]) -> Result<()> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(text(topic))
        .with_configuration_keys(Some(vec![text(name)]));
    let request = DescribeConfigsRequest::default()
        .with_resources(vec![resource])
        .with_include_synonyms(true);
    let response = RawClient::connect(node.client_address())?.ask(4, &request)?;
    let config = response.results[0].configs.first().context("the config is missing")?;
    let mut found = Vec::new();
    for synonym in &config.synonyms {
        found.push((synonym.value.as_deref().unwrap_or_default(), synonym.source));
    }
    ensure!(found == expected, "{name} of {topic}: {found:?}");
    ensure!((config.value.as_deref().unwrap_or_default(), config.config_source) == expected[0]);
    Ok(())
}

/// Writes two records with one key, and seals their segment.
fn write_key_twice(node: &Node, topic: &str) -> Result<()> {
    say(node, &format!("produce {topic} --key-separator :"), "k:old\nk:new\n")?.text()?;
    done(node, &format!("rollover {topic} --yes --wait")).map(drop)
}

fn has_records(node: &Node, topic: &str, count: usize) -> bool {
    done(node, &format!("consume {topic}")).is_ok_and(|read| read.lines().count() == count)
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_default_policy_is_planned_and_applies_to_the_topics_of_users_that_set_none() -> Result<()> {
    let world = World::with(QUICK)?;
    let node = &world.node;
    done(node, "topic create own --set cleanup.policy=delete")?;
    write_key_twice(node, "own")?;
    say(node, "produce inherits", "no key\n")?.text()?;
    write_key_twice(node, "inherits")?;
    done(node, "consume own --group readers")?;

    let plan = say(node, "config set log.cleanup.policy=compact --yes", "")?.printed();
    ensure!(plan.contains("inherits: 1 of its 3 records have no key"), "{plan}");
    ensure!(!plan.contains("own:") && !plan.contains("__consumer_offsets"), "{plan}");
    until("compaction", || has_records(node, "inherits", 1))?;
    ensure!(has_records(node, "own", 2));
    ensure!(say(node, "produce inherits", "no key\n")?.status == 1);
    expect(node, "topic list", 0, "compact")?;

    // Without delete in the policy a short retention has no effect, until the default returns.
    done(node, "topic alter inherits --set retention.ms=1 --yes")?;
    expect(node, "config unset log.cleanup.policy --dry-run", 0, "inherits: deletes 3 records")?;
    ensure!(has_records(node, "inherits", 1));
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn a_policy_for_one_broker_deletes_nothing_until_all_brokers_have_it() -> Result<()> {
    let folder = folder()?;
    let cluster = Cluster::start_each(folder.path(), 3, |_| NodeSettings::with(QUICK))?;
    let node = cluster.node(1);
    done(node, "topic create a --partitions 1")?;
    write_key_twice(node, "a")?;
    let leader = cluster.leader(1, "a", 0)?;
    set_for_broker(cluster.node(leader), leader, "log.cleanup.policy", "compact")?;
    until_said(node, "cluster health", &format!("compact on n{leader} and delete on"))?;
    let plan = "config set topics.cleanup-policy=delete --dry-run";
    expect(node, plan, 0, "all nodes use the empty value")?;

    // When this topic is compacted, each node has looked at all topics.
    done(node, "topic create witness --partitions 3 --set cleanup.policy=compact")?;
    for partition in 0..3 {
        write_key_twice(node, &format!("witness/{partition}"))?;
    }
    until("compaction", || has_records(node, "witness", 3))?;
    ensure!(has_records(node, "a", 2));

    for id in 1..=3 {
        set_for_broker(cluster.node(id), id, "log.cleanup.policy", "compact")?;
    }
    until("compaction", || has_records(node, "a", 1))?;
    expect(node, "config unset topics.cleanup-policy --node 2 --yes", 0, "compact -> not set")
}

#[test]
fn a_topic_shows_each_value_of_a_default_and_an_internal_one_shows_none() -> Result<()> {
    let world = World::with(&format!("{QUICK}topics: {{timestamp-type: LogAppendTime}}"))?;
    let node = &world.node;
    say(node, "produce a", "x\n")?.text()?;
    done(node, "consume a --group readers")?;
    done(node, "config set log.message.timestamp.type=CreateTime --yes")?;
    set_for_broker(node, 1, "log.message.timestamp.type", "LogAppendTime")?;
    let all = [
        ("LogAppendTime", OF_BROKER),
        ("CreateTime", OF_CLUSTER),
        ("LogAppendTime", OF_FILE),
        ("CreateTime", BUILT_IN),
    ];
    check_synonyms(node, "a", "message.timestamp.type", &all)?;
    check_synonyms(node, "__consumer_offsets", "message.timestamp.type", &all[3..])
}

#[test]
fn a_limit_for_one_broker_applies_to_the_partitions_that_it_has_loaded() -> Result<()> {
    let world = World::with(QUICK)?;
    let node = &world.node;
    say(node, "produce a", &"x".repeat(2_000))?.text()?;
    set_for_broker(node, 1, "log.segment.bytes", "1024")?;
    eventually("the roll", || {
        let chain = done(node, "segment chain a/0")?;
        ensure!(chain.contains("sealed"), "{chain}");
        Ok(())
    })
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn connections_wait_for_the_rate_and_are_closed_over_the_limit_of_their_address() -> Result<()> {
    let world = World::new()?;
    let node = &world.node;
    let connect =
        || RawClient::connect(node.client_address())?.ask(0, &ApiVersionsRequest::default());
    set_for_broker(node, 1, "max.connection.creation.rate", "2")?;
    eventually("the rate", || {
        let began = Instant::now();
        for _ in 0..4 {
            connect()?;
        }
        ensure!(began.elapsed() >= Duration::from_secs(1), "no connection has waited");
        Ok(())
    })?;
    set_for_broker(node, 1, "max.connections.per.ip.overrides", "127.0.0.1:0")?;
    until("the limit", || connect().is_err())?;
    done(node, "config unset client.connections-per-ip-overrides --node 1 --yes")?;
    eventually("a connection", || connect().map(drop))
}
