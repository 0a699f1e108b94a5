//! Groups with the consumer protocol (KIP-848), with librdkafka.

use std::time::Duration;

use anyhow::{Result, ensure};
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use walrus_load::{client, topic};
use walrus_testing::wait::eventually;
use walrus_tests::{Node, NodeSettings, folder, load::Topics};

const SETTINGS: &str =
    "groups: { offsets-partitions: 2, consumer-heartbeat-ms: 100, initial-delay-ms: 0 }";

fn member(client: &client::Cluster, protocol: &str, subscription: &str) -> Result<BaseConsumer> {
    let mut config = client.admin()?;
    config
        .set("group.id", "g")
        .set("group.protocol", protocol)
        .set("topic.metadata.refresh.interval.ms", "200");
    if protocol == "classic" {
        config.set("heartbeat.interval.ms", "100");
    }
    let consumer: BaseConsumer = config.create()?;
    consumer.subscribe(&[subscription])?;
    Ok(consumer)
}

/// Polls until the members have these numbers of partitions. No partition may have two owners
/// meanwhile.
fn settle(members: &[&BaseConsumer], shares: &[usize]) -> Result<()> {
    let has_twice = |owned: &[Vec<(String, i32)>]| {
        let mut all = owned.concat();
        all.sort();
        all.windows(2).any(|pair| pair[0] == pair[1])
    };
    let owned = eventually("the assignment", || {
        for member in members {
            drop(member.poll(Duration::from_millis(10)));
        }
        let of = |member: &&BaseConsumer| {
            let list = member.assignment().unwrap_or_default();
            list.elements()
                .iter()
                .map(|element| (element.topic().to_owned(), element.partition()))
                .collect()
        };
        let owned: Vec<Vec<(String, i32)>> = members.iter().map(of).collect();
        let is_settled = owned.iter().map(Vec::len).eq(shares.iter().copied());
        ensure!(is_settled || has_twice(&owned), "expected {shares:?}, assigned {owned:?}");
        Ok(owned)
    })?;
    ensure!(!has_twice(&owned), "a partition has two owners: {owned:?}");
    Ok(())
}

#[test]
#[ignore = "takes seconds: .ci/full runs it"]
fn members_share_the_topics_of_an_expression_also_after_a_restart() -> Result<()> {
    let folder = folder()?;
    let mut node = Node::start(&folder.path().join("data"), NodeSettings::with(SETTINGS))?;
    let client = node.cluster();
    for name in ["orders-a", "other"] {
        topic::create(&client, &Topics::one(name, 4), 1, &[])?;
    }
    let first = member(&client, "consumer", "^orders-.*")?;
    settle(&[&first], &[4])?;
    let second = member(&client, "consumer", "^orders-.*")?;
    settle(&[&first, &second], &[2, 2])?;
    node.kill()?;
    node.restart()?;
    topic::create(&client, &Topics::one("orders-b", 2), 1, &[])?;
    settle(&[&first, &second], &[3, 3])?;
    drop(first);
    settle(&[&second], &[6])
}

#[test]
fn a_running_group_changes_its_protocol_in_both_directions() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::with(SETTINGS))?;
    let client = node.cluster();
    topic::create(&client, &Topics::one("t", 6), 1, &[])?;
    let old = member(&client, "classic", "t")?;
    settle(&[&old], &[6])?;
    let new = member(&client, "consumer", "t")?;
    settle(&[&old, &new], &[3, 3])?;
    drop(new);
    settle(&[&old], &[6])?;
    let other = member(&client, "classic", "t")?;
    settle(&[&old, &other], &[3, 3])
}

#[test]
fn an_expression_gets_what_it_quotes_and_the_internal_topics_that_it_names() -> Result<()> {
    let folder = folder()?;
    let node = Node::start(&folder.path().join("data"), NodeSettings::with(SETTINGS))?;
    let client = node.cluster();
    for (name, partitions) in [("shop.orders", 3), ("shop-orders", 4)] {
        topic::create(&client, &Topics::one(name, partitions), 1, &[])?;
    }
    for (pattern, partitions) in [(r"^\Qshop.\E.*", 3), ("^__consumer_off.*", 2)] {
        settle(&[&member(&client, "consumer", pattern)?], &[partitions])?;
    }
    Ok(())
}
