//! What changes rarely: the configs of topics, the log directories and the metadata quorum.

use std::collections::BTreeSet;

use futures::future::join_all;
use walrus_kafka_client::describe::TOPICS_MAX;

use super::{Asker, for_each, owned};
use crate::facts::Facts;

/// For how long each kind of fact is used before it is asked for again.
const CONFIGS_FRESH_MS: u64 = 60_000;
const DIRECTORIES_FRESH_MS: u64 = 30_000;
const QUORUM_FRESH_MS: u64 = 10_000;
const DESCRIBE_CONFIGS: &str = "DescribeConfigs on the topic";
const DESCRIBE_CLUSTER: &str = "Describe on the cluster";

pub(super) async fn ask(asker: &Asker, facts: &mut Facts) {
    configs(asker, facts).await;
    directories(asker, facts).await;
    if facts.quorum.is_due(&(), QUORUM_FRESH_MS, facts.round) {
        let quorum = asker.ask_any(DESCRIBE_CLUSTER, asker.client.quorum_once()).await;
        facts.quorum.put((), quorum, facts.round);
    }
}

async fn configs(asker: &Asker, facts: &mut Facts) {
    let all = facts.topics.iter().map(|topic| topic.name.clone());
    let due: Vec<String> =
        all.filter(|name| facts.configs.is_due(name, CONFIGS_FRESH_MS, facts.round)).collect();
    for some in due.chunks(TOPICS_MAX) {
        let names: Vec<&str> = some.iter().map(String::as_str).collect();
        let response = asker.ask_any(DESCRIBE_CONFIGS, asker.client.configs_of_each(&names)).await;
        for (topic, seen) in for_each(owned(&names), response, DESCRIBE_CONFIGS) {
            facts.take_configs(topic, seen);
        }
    }
}

async fn directories(asker: &Asker, facts: &mut Facts) {
    let now = facts.round;
    let nodes = facts.brokers.iter().map(|broker| broker.id);
    let due = nodes.filter(|node| facts.directories.is_due(node, DIRECTORIES_FRESH_MS, now));
    let asking = due.map(async |node| {
        (node, asker.ask(node, DESCRIBE_CLUSTER, asker.client.log_directories(node)).await)
    });
    for (node, seen) in join_all(asking).await {
        facts.directories.put(node, seen, now);
    }
    // Metadata silently leaves out the topics that the user may not describe, but this response has
    // all. One of an earlier round may also have topics that were deleted since.
    let mut hidden = BTreeSet::new();
    for (node, seen) in facts.directories.iter() {
        let is_new = facts.directories.asked_at(node) == Some(now);
        for replica in seen.iter().flatten().flat_map(|directory| &directory.replicas) {
            let topic = &replica.partition.topic;
            if facts.topic(topic).is_none() && (is_new || facts.hidden_topics.contains(topic)) {
                hidden.insert(topic.clone());
            }
        }
    }
    facts.hidden_topics = hidden;
}
